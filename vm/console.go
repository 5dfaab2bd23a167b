package vm

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"hive/fsm"
	"hive/vm/qemu"
	"hive/vm/qmp"
)

// QEMU keeps the serial console in a ring buffer in memory, so its size is bounded even while no daemon runs. The
// agent moves the buffer to a file of bounded size every few seconds and before it ends QEMU. If QEMU itself dies,
// the output since the last move is lost. A file that QEMU appends to would grow without bound while no daemon runs,
// and punching holes into it does not work on every file system.
const (
	// ConsoleBytes is how much console output is returned, the same as on EC2.
	ConsoleBytes = 64 << 10
	consoleMax   = 4 * ConsoleBytes // size at which the older part of the file is dropped
	consoleEvery = 10 * time.Second
)

// Console returns the last 64 KiB of an instance's serial console and the time at which it was last read from QEMU.
// It also works after the instance has ended. It returns ErrNotHere if the node has no such instance.
func (a *Agent) Console(ctx context.Context, id fsm.InstanceID) ([]byte, time.Time, error) {
	a.mu.Lock()
	g := a.guests[id]
	a.mu.Unlock()
	if g == nil {
		here := false
		err := a.cfg.Control.View(func(v *fsm.View) error {
			i, ok := fsm.Instances.Get(v, id)
			here = ok && i.Node == a.cfg.Node
			return nil
		})
		if err != nil {
			return nil, time.Time{}, err
		}
		if !here {
			return nil, time.Time{}, fmt.Errorf("%s: %w", id, ErrNotHere)
		}
		return readConsole(filepath.Join(a.cfg.Dir, string(id), consoleFile))
	}
	if g.monitor() != nil {
		if err := g.drainConsole(ctx); err != nil {
			g.log.Debug("cannot read console output from QEMU", "err", err) // the file's content is returned
		}
	}
	g.console.Lock()
	defer g.console.Unlock()
	return readConsole(g.file(consoleFile))
}

// readConsole reads the end of a console's file. A missing file is an empty console.
func readConsole(file string) ([]byte, time.Time, error) {
	f, err := os.Open(file)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, time.Time{}, nil
	}
	if err != nil {
		return nil, time.Time{}, err
	}
	defer f.Close() //nolint:errcheck // only read
	info, err := f.Stat()
	if err != nil {
		return nil, time.Time{}, err
	}
	if _, err := f.Seek(max(0, info.Size()-ConsoleBytes), io.SeekStart); err != nil {
		return nil, time.Time{}, err
	}
	raw, err := io.ReadAll(io.LimitReader(f, ConsoleBytes))
	return raw, info.ModTime(), err
}

// keepConsole drains the console on a best-effort basis.
func (g *guest) keepConsole(ctx context.Context) {
	g.drained = g.a.cfg.Clock()
	if g.monitor() == nil {
		return
	}
	if err := g.drainConsole(ctx); err != nil {
		g.log.Debug("cannot read console output from QEMU", "err", err) // QEMU may have ended; the file has the earlier output
	}
}

// drainConsole moves the ring buffer's content to the console's file.
func (g *guest) drainConsole(ctx context.Context) error {
	if g.onLine() != nil {
		return nil // the line keeps what is printed
	}
	g.console.Lock()
	defer g.console.Unlock()
	args := map[string]any{"device": qemu.SerialRing, "size": qemu.RingSize, "format": "base64"}
	var encoded string
	err := g.execute(ctx, "ringbuf-read", args, &encoded)
	if refused := (*qmp.Error)(nil); errors.As(err, &refused) && g.onLine() == nil {
		return errors.Join(err, g.ringSerial(ctx)) // a daemon has ended while somebody was connected
	}
	if err != nil || encoded == "" {
		return err
	}
	text, err := base64.StdEncoding.DecodeString(encoded)
	if err != nil {
		return err
	}
	return appendConsole(g.file(consoleFile), text)
}

// appendConsole appends text to a console's file and drops the older part when the file gets too long.
func appendConsole(file string, text []byte) error {
	f, err := os.OpenFile(file, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(text[max(0, len(text)-ConsoleBytes):])
	info, statErr := f.Stat()
	if err = errors.Join(err, statErr, f.Close()); err != nil || info.Size() <= consoleMax {
		return err
	}
	last, _, err := readConsole(file)
	if err != nil {
		return err
	}
	if err := os.WriteFile(file+".new", last, 0o600); err != nil {
		return err
	}
	return os.Rename(file+".new", file)
}

// keepEarlier puts what the guest has printed on its former node before what it has printed here.
func (g *guest) keepEarlier(_ context.Context, text []byte) error {
	g.console.Lock()
	defer g.console.Unlock()
	here, _, err := readConsole(g.file(consoleFile))
	if err != nil {
		return err
	}
	if err := os.WriteFile(g.file(consoleFile)+".new", append(text[max(0, len(text)-ConsoleBytes):], here...), 0o600); err != nil {
		return err
	}
	return os.Rename(g.file(consoleFile)+".new", g.file(consoleFile))
}

// logMax bounds the size of QEMU's log. A guest may be able to make QEMU log without end.
const logMax = 1 << 20

// boundLog truncates QEMU's log when it is too long. QEMU opened it for appending.
func (g *guest) boundLog() {
	info, err := os.Stat(g.file(logFile))
	if err == nil && info.Size() > logMax {
		err = os.Truncate(g.file(logFile), 0)
	}
	if err != nil {
		g.log.Warn("QEMU's log", "err", err)
	}
}
