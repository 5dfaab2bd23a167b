package image

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// ToRaw converts a disk image to a sparse raw file of the image's VirtualSize. It detects the format from the
// content. It calls progress, if not nil, in order and from one goroutine, with numbers of bytes of VirtualSize. dst
// appears, or is replaced, only when it is complete. If ctx ends or an error occurs, no partial file is left.
func (t *Tool) ToRaw(ctx context.Context, src, dst string, progress func(done, total int64)) error {
	_, err := t.ToRawAs(ctx, src, "", dst, progress)
	return err
}

// ToRawAs is like ToRaw for an image of the named format, as in ProbeAs. It also returns the image's Info.
func (t *Tool) ToRawAs(ctx context.Context, src, format, dst string, progress func(done, total int64)) (Info, error) {
	info, err := t.ProbeAs(ctx, src, format)
	if err != nil {
		return Info{}, err
	}
	from, err := absolute(src)
	if err != nil {
		return Info{}, err
	}
	to, err := filepath.Abs(dst)
	if err != nil {
		return Info{}, err
	}
	part, err := os.CreateTemp(filepath.Dir(to), filepath.Base(to)+".part-*")
	if err != nil {
		return Info{}, err
	}
	err = part.Close()
	if err == nil {
		err = t.convert(ctx, info, from, part.Name(), progress)
	}
	if err == nil {
		err = pad(part.Name(), info.VirtualSize)
	}
	if err == nil {
		err = os.Rename(part.Name(), to)
	}
	if err != nil {
		if gone := os.Remove(part.Name()); gone != nil && !errors.Is(gone, fs.ErrNotExist) {
			err = errors.Join(err, gone)
		}
		return Info{}, err
	}
	return info, nil
}

// convert makes a raw file of an image. It kills qemu-img when ctx ends.
func (t *Tool) convert(ctx context.Context, info Info, from, to string, progress func(done, total int64)) error {
	options, name := source(from, info.Format, info.vbox)
	return t.runConvert(ctx, info.VirtualSize, progress, []string{from, to},
		append(append([]string{"-O", Raw, "-S", "4k"}, options...), "--", name, to)...)
}

// runConvert runs "qemu-img convert" for a disk of size bytes.
func (t *Tool) runConvert(
	ctx context.Context, size int64, progress func(done, total int64), files []string, words ...string,
) error {
	cmd, err := t.command(ctx, files, append([]string{"convert", "-p"}, words...)...)
	if err != nil {
		return err
	}
	var complaints bytes.Buffer
	cmd.Stderr = &complaints
	out, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	follow(out, size, progress)
	if err := cmd.Wait(); err != nil {
		return failure(ctx, err, complaints.String())
	}
	return nil
}

// follow parses qemu-img's progress: "    (12.34/100%)" and a carriage return for each step.
func follow(out io.Reader, total int64, progress func(done, total int64)) {
	lines := bufio.NewScanner(out)
	lines.Split(func(data []byte, atEOF bool) (int, []byte, error) {
		if i := bytes.IndexByte(data, '\r'); i >= 0 {
			return i + 1, data[:i], nil
		}
		if atEOF && len(data) > 0 {
			return len(data), data, nil
		}
		return 0, nil, nil
	})
	for lines.Scan() {
		number, _, ok := strings.Cut(strings.TrimPrefix(strings.TrimSpace(lines.Text()), "("), "/100%)")
		percent, err := strconv.ParseFloat(number, 64)
		if ok && err == nil && progress != nil {
			progress(min(int64(percent/100*float64(total)), total), total)
		}
	}
	_, _ = io.Copy(io.Discard, out) // on a line in another format; keeps qemu-img from blocking
}

// pad extends the file to the size of the disk and syncs it.
func pad(file string, size int64) error {
	f, err := os.OpenFile(file, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	st, err := f.Stat()
	if err == nil && st.Size() > size {
		err = fmt.Errorf("%w: the converted disk is %d bytes, expected %d", ErrSize, st.Size(), size)
	}
	if err == nil {
		err = f.Truncate(size)
	}
	return errors.Join(err, f.Sync(), f.Close())
}
