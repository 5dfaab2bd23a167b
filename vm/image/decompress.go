package image

import (
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/klauspost/compress/zstd"
	"github.com/mikelolasagasti/xz"

	"hive/internal/vfs"
)

const (
	// A file may expand to maxRatio times its size plus expansionSlack. That admits mostly empty raw disks, and
	// bounds the time that a small file can cost.
	maxRatio       = 1000
	expansionSlack = 4 << 30
	// maxWindow bounds a decoder's memory. `xz -9` needs 64 MiB, `zstd --ultra -22` and `zstd --long` 128 MiB.
	maxWindow = 128 << 20
	// checkEvery is the output between two checks of the limits.
	checkEvery = 8 << 20
)

type decoder func(io.Reader) (io.ReadCloser, error)

// decoder returns nil for a file that is not compressed.
func (h head) decoder() decoder {
	switch {
	case h.at(0, "\x1f\x8b"):
		return func(r io.Reader) (io.ReadCloser, error) { return gzip.NewReader(r) }
	case h.at(0, "\xfd7zXZ\x00"):
		return func(r io.Reader) (io.ReadCloser, error) {
			d, err := xz.NewReader(r, maxWindow)
			return io.NopCloser(d), err
		}
	case h.at(0, "\x28\xb5\x2f\xfd"), h.at(0, "\x50\x2a\x4d\x18"): // pzstd starts with a skippable frame
		return func(r io.Reader) (io.ReadCloser, error) {
			d, err := zstd.NewReader(r, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxMemory(maxWindow))
			if err != nil {
				return nil, err
			}
			return d.IOReadCloser(), nil
		}
	}
	return nil
}

// Decompress expands a gzip, xz or zstd file into a sparse file in dir and returns its path. For other content it
// returns src. progress receives byte counts of src. No file is left after an error.
func Decompress(ctx context.Context, src, dir string, progress func(done, total int64)) (string, error) {
	if _, err := absolute(src); err != nil {
		return "", err
	}
	h, size, err := readHead(src)
	decode := h.decoder()
	if err != nil || decode == nil {
		return src, err
	}
	in, err := os.Open(src)
	if err != nil {
		return "", err
	}
	defer in.Close() //nolint:errcheck // only read
	var done int64
	plain, err := decode(&countingReader{ctx: ctx, r: in, read: func(n int64) { done += n }})
	if err != nil {
		return "", decodeError(ctx, err)
	}
	defer plain.Close() //nolint:errcheck // only read
	out, err := os.CreateTemp(dir, "decompressed-*")
	if err != nil {
		return "", err
	}
	err = copyBounded(ctx, out, plain, min(MaxSize, expansionSlack+maxRatio*size), func() { progress(done, size) })
	if err := errors.Join(err, out.Close()); err != nil {
		return "", errors.Join(err, os.Remove(out.Name()))
	}
	return out.Name(), nil
}

// copyBounded writes a decoder's output until it exceeds limit or the free space.
func copyBounded(ctx context.Context, out *os.File, plain io.Reader, limit int64, progress func()) error {
	w, buf := &sparseWriter{f: out}, make([]byte, len(zeroes))
	for {
		if err := vfs.CheckReserve(filepath.Dir(out.Name()), checkEvery); err != nil {
			return err
		}
		n, err := io.CopyBuffer(w, io.LimitReader(plain, checkEvery), buf)
		progress()
		switch {
		case err != nil || ctx.Err() != nil:
			return decodeError(ctx, err)
		case w.at > limit:
			return fmt.Errorf("%w: the file expands to more than %d GiB; if you trust it, decompress it first",
				ErrSize, limit>>30)
		case n < checkEvery:
			return out.Truncate(w.at)
		}
	}
}

func decodeError(ctx context.Context, err error) error {
	switch {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case errors.As(err, new(*fs.PathError)):
		return err
	case errors.Is(err, xz.ErrMemlimit), errors.Is(err, zstd.ErrWindowSizeExceeded),
		errors.Is(err, zstd.ErrDecoderSizeExceeded):
		return fmt.Errorf("decompression needs more than %d MiB of memory: decompress the file first", maxWindow>>20)
	}
	return fmt.Errorf("the compressed file is damaged or truncated; copy it again: %w", err)
}
