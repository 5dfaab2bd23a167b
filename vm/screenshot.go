package vm

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"image"
	"image/jpeg"
	"io"
	"os"
	"time"

	"hive/fsm"
	"hive/vm/qmp"
)

const (
	maxPixels = 16 << 20               // more than the screen's memory has
	waking    = 500 * time.Millisecond // that a guest has to draw its screen after a key was pressed
)

// Screenshot returns a picture of an instance's screen as JPEG. With wake, a key is pressed first, for guests that have blanked it. The errors
// are those of Open.
func (a *Agent) Screenshot(ctx context.Context, id fsm.InstanceID, wake bool) ([]byte, error) {
	g, err := a.running(id)
	if err != nil {
		return nil, err
	}
	if wake {
		key := map[string]any{"keys": []any{map[string]any{"type": "qcode", "data": "shift"}}}
		if err := g.execute(ctx, "send-key", key, nil); err != nil {
			return nil, err
		}
		pause(ctx, waking)
	}
	f, err := os.CreateTemp(g.dir, "screen-")
	if err != nil {
		return nil, err
	}
	defer os.Remove(f.Name()) //nolint:errcheck // it goes with the directory otherwise
	defer f.Close()           //nolint:errcheck // only read
	if err := g.dumpScreen(ctx, f.Name()); err != nil {
		return nil, err
	}
	picture, err := readPPM(f)
	if err != nil {
		return nil, fmt.Errorf("screenshot of %s: %w", id, err)
	}
	var out bytes.Buffer
	err = jpeg.Encode(&out, picture, nil)
	return out.Bytes(), err
}

// dumpScreen has QEMU write the picture to a file that it cannot open itself.
func (g *guest) dumpScreen(ctx context.Context, name string) error {
	mon := g.monitor()
	if mon == nil {
		return ErrNotRunning
	}
	ctx, cancel := context.WithTimeout(ctx, commandTime)
	defer cancel()
	f, err := os.OpenFile(name, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	defer f.Close() //nolint:errcheck // QEMU has its own descriptor
	path, forget, err := mon.ShareFile(ctx, f)
	if err != nil {
		return err
	}
	err = mon.Execute(ctx, "screendump", map[string]any{"filename": path}, nil)
	if refused := (*qmp.Error)(nil); errors.As(err, &refused) {
		err = fmt.Errorf("%w (%s)", ErrNoScreen, refused.Desc)
	}
	return errors.Join(err, forget(context.WithoutCancel(ctx)))
}

// readPPM reads a picture as QEMU writes it: a header with the size, and three bytes for each pixel.
func readPPM(r io.Reader) (image.Image, error) {
	in := bufio.NewReader(r)
	var width, height, most int
	if _, err := fmt.Fscanf(in, "P6\n%d %d\n%d\n", &width, &height, &most); err != nil {
		return nil, err
	}
	if width < 1 || height < 1 || width > maxPixels/height || most != 255 {
		return nil, fmt.Errorf("unsupported image of %d x %d pixels with %d colors", width, height, most)
	}
	out := image.NewRGBA(image.Rect(0, 0, width, height))
	for at := 0; at < len(out.Pix); at += 4 {
		if _, err := io.ReadFull(in, out.Pix[at:at+3]); err != nil {
			return nil, err
		}
		out.Pix[at+3] = 255
	}
	return out, nil
}
