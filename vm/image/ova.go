package image

import (
	"archive/tar"
	"bufio"
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"strings"
)

// An OVA is a tar archive whose first file is an OVF descriptor. The manifest and the disks' files follow.
const (
	maxDescriptor = 4 << 20 // bytes of an .ovf or .mf file
	maxMembers    = 1000    // files of an appliance
	// unpackSlack is what a disk's file may have beyond the disk's capacity: headers and tables.
	unpackSlack = 64 << 20
)

// IsOVA tells whether a file is an appliance: a tar archive that begins with an .ovf descriptor. Any file that is named .ova counts as one, so that
// Unpack can say what is wrong with it.
func IsOVA(file string) (bool, error) {
	if strings.EqualFold(filepath.Ext(file), ".ova") {
		return true, nil
	}
	f, err := os.Open(file)
	if err != nil {
		return false, err
	}
	defer f.Close() //nolint:errcheck // only read
	first, err := tar.NewReader(f).Next()
	return err == nil && isDescriptor(first.Name), nil
}

func isDescriptor(name string) bool { return strings.EqualFold(filepath.Ext(name), ".ovf") }

// Unpack writes the image files of an appliance's disks to a directory and returns their names, the root disk first. It checks the whole
// archive before it writes anything, and each file against the manifest, if there is one. It calls progress, if not nil, with numbers of bytes of
// the archive. After an error, none of its files is left.
func Unpack(ctx context.Context, ova, dir string, progress func(done, total int64)) (disks []string, err error) {
	f, err := os.Open(ova)
	if err != nil {
		return nil, err
	}
	defer f.Close() //nolint:errcheck // only read
	a, err := readAppliance(f)
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			for _, name := range disks {
				err = errors.Join(err, os.Remove(name))
			}
			disks = nil
		}
	}()
	var done int64
	for i, d := range a.disks {
		out, err := os.CreateTemp(dir, fmt.Sprintf("disk%d-*", i))
		if err != nil {
			return disks, err
		}
		disks = append(disks, out.Name())
		err = a.unpack(ctx, f, d, out, func(n int64) {
			if done += n; progress != nil {
				progress(done, a.size)
			}
		})
		if err := errors.Join(err, out.Close()); err != nil {
			return disks, err
		}
	}
	return disks, nil
}

// appliance is the table of contents of an OVA.
type appliance struct {
	descriptor []byte
	disks      []packedDisk
	files      map[string]int64 // sizes
	sums       map[string]sum   // of the manifest
	size       int64            // of all disks' files
}

// readAppliance reads the descriptor and the manifest, and skips everything else.
func readAppliance(f *os.File) (*appliance, error) {
	a := &appliance{files: map[string]int64{}}
	var descriptor string
	var sums []sum
	err := members(f, func(name string, size int64, r io.Reader) error {
		if strings.HasPrefix(name, "._") {
			return nil // macOS's tar stores extended attributes in such files
		}
		if _, twice := a.files[name]; twice {
			return fmt.Errorf("%w: the appliance has two files named %.100q", ErrAppliance, name)
		}
		a.files[name] = size
		switch {
		case descriptor == "" && !isDescriptor(name):
			return fmt.Errorf("%w: the first file of an .ova must be its .ovf descriptor, not %.100q; pack them in this order: .ovf, .mf, disks", ErrAppliance, name)
		case descriptor == "":
			descriptor = name
			text, err := readText(name, size, r)
			if err != nil {
				return err
			}
			a.descriptor = text
			a.disks, err = readOVF(text)
			return err
		case strings.EqualFold(filepath.Ext(name), ".mf"):
			text, err := readText(name, size, r)
			if err != nil {
				return err
			}
			listed, err := readManifest(name, text)
			sums = append(sums, listed...)
			return err
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	if descriptor == "" {
		return nil, fmt.Errorf("%w: the .ova is empty", ErrAppliance)
	}
	for i := range a.disks {
		d := &a.disks[i]
		d.name = a.resolve(d.name)
		size, ok := a.files[d.name]
		if !ok {
			return nil, fmt.Errorf("%w: the disk %.100q is missing from the .ova; export the appliance again", ErrAppliance, d.name)
		}
		a.size += size
	}
	if err := a.assign(sums); err != nil {
		return nil, err
	}
	return a, a.verify(descriptor, bytes.NewReader(a.descriptor))
}

// resolve returns the name of the file that a descriptor or a manifest refers to. References are URIs (DSP0243), but
// most programs do not escape them.
func (a *appliance) resolve(reference string) string {
	name := path.Clean(reference)
	if _, ok := a.files[name]; ok {
		return name
	}
	if plain, err := url.PathUnescape(name); err == nil {
		return plain
	}
	return name
}

// members calls each for the files of an archive, in order. It refuses what no appliance has: links, directories, devices, and paths to
// elsewhere.
func members(f *os.File, each func(name string, size int64, r io.Reader) error) error {
	if _, err := f.Seek(0, io.SeekStart); err != nil {
		return err
	}
	for archive, n := tar.NewReader(f), 0; ; n++ {
		h, err := archive.Next()
		switch {
		case errors.Is(err, io.EOF):
			return nil
		case errors.Is(err, io.ErrUnexpectedEOF):
			return fmt.Errorf("%w: the .ova is truncated; copy it again", ErrAppliance)
		case err != nil:
			return fmt.Errorf("%w: the .ova is corrupt: %w", ErrAppliance, err)
		case n == maxMembers:
			return fmt.Errorf("%w: the .ova has more than %d files", ErrAppliance, maxMembers)
		case h.Typeflag != tar.TypeReg:
			return fmt.Errorf("%w: %.100q in the .ova is not a regular file", ErrUnsafe, h.Name)
		}
		name, err := memberName(h.Name)
		if err != nil {
			return err
		}
		if err := each(name, h.Size, archive); err != nil {
			return err
		}
	}
}

func readText(name string, size int64, r io.Reader) ([]byte, error) {
	if size > maxDescriptor {
		return nil, fmt.Errorf("%w: %.100q is %d bytes (maximum %d)", ErrSize, name, size, maxDescriptor)
	}
	text, err := io.ReadAll(r)
	if err != nil {
		return nil, fmt.Errorf("%w: the .ova is truncated in %.100q; copy it again", ErrAppliance, name)
	}
	return text, nil
}

// verify compares a file with the manifest. It reads nothing if the manifest does not have the file.
func (a *appliance) verify(name string, r io.Reader) error {
	want, ok := a.sums[name]
	if !ok {
		return nil
	}
	h := want.hash()
	if _, err := io.Copy(h, r); err != nil {
		return err
	}
	return want.compare(name, h)
}

// unpack writes a disk's file. OVF allows that it is compressed by gzip; its first bytes tell that.
func (a *appliance) unpack(ctx context.Context, f *os.File, d packedDisk, out *os.File, read func(n int64)) error {
	errFound := errors.New("found")
	err := members(f, func(name string, _ int64, r io.Reader) error {
		if name != d.name {
			return nil
		}
		want, listed := a.sums[name]
		h := want.hash()
		counted := &countingReader{ctx: ctx, r: r, read: read}
		packed := bufio.NewReaderSize(io.TeeReader(counted, h), 1<<20)
		if err := expand(packed, d, out); err != nil {
			return err
		}
		if _, err := io.Copy(io.Discard, packed); err != nil { // what gzip has left
			return err
		}
		if listed {
			if err := want.compare(name, h); err != nil {
				return err
			}
		}
		return errFound
	})
	switch {
	case errors.Is(err, errFound):
		return nil
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, gzip.ErrChecksum) || errors.Is(err, gzip.ErrHeader):
		return fmt.Errorf("%w: the disk %.100q is corrupt; copy or export the appliance again: %w", ErrAppliance, d.name, err)
	}
	return err
}

func expand(packed *bufio.Reader, d packedDisk, out *os.File) error {
	var r io.Reader = packed
	if magic, err := packed.Peek(2); err == nil && magic[0] == 0x1f && magic[1] == 0x8b {
		unzipped, err := gzip.NewReader(packed)
		if err != nil {
			return err
		}
		r = unzipped
	}
	limit := d.capacity + d.capacity/64 + unpackSlack
	n, err := copySparse(out, io.LimitReader(r, limit+1))
	if err == nil && n > limit {
		err = fmt.Errorf("%w: the file %.100q is larger than the disk's capacity of %d bytes", ErrSize, d.name, d.capacity)
	}
	return err
}

// copySparse copies to a new file and leaves holes where there are only zeroes.
func copySparse(f *os.File, r io.Reader) (int64, error) {
	n, err := io.CopyBuffer(&sparseWriter{f: f}, r, make([]byte, len(zeroes)))
	return n, errors.Join(err, f.Truncate(n))
}

var zeroes [64 << 10]byte

type sparseWriter struct {
	f  *os.File
	at int64
}

func (w *sparseWriter) Write(p []byte) (n int, err error) {
	n = len(p)
	if n > len(zeroes) || !bytes.Equal(p, zeroes[:n]) {
		n, err = w.f.WriteAt(p, w.at)
	}
	w.at += int64(n)
	return n, err
}

// countingReader tells how much was read, and stops when ctx ends.
type countingReader struct {
	ctx  context.Context //nolint:containedctx // of the call that reads
	r    io.Reader
	read func(n int64)
}

func (c *countingReader) Read(p []byte) (int, error) {
	if err := c.ctx.Err(); err != nil {
		return 0, err
	}
	n, err := c.r.Read(p)
	c.read(int64(n))
	return n, err
}
