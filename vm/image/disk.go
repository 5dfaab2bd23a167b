package image

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"sort"
	"strings"
	"syscall"
)

// BlockSize is the unit in which a machine's disks are read: that of the EBS direct APIs.
const BlockSize = 512 << 10

// Disk is a disk of a Machine.
type Disk struct {
	Name   string // for people
	Format string
	Size   int64

	segments []segment // in order; the rest is zeros
}

// segment is a range of a disk that is contiguous in a file.
type segment struct {
	Extent
	file *os.File
	from int64
}

// RawDisk returns the first size bytes of a file as a disk.
func RawDisk(f *os.File, size int64) *Disk {
	return &Disk{filepath.Base(f.Name()), Raw, size, []segment{{Extent{0, size}, f, 0}}}
}

// GiB returns the size of the smallest volume that holds the disk.
func (d *Disk) GiB() int64 { return max(1, (d.Size+1<<30-1)>>30) }

// ReadAt implements io.ReaderAt, with zeros beyond the end. It does not work for the disks of a stream.
func (d *Disk) ReadAt(p []byte, off int64) (int, error) {
	clear(p)
	end := off + int64(len(p))
	i := sort.Search(len(d.segments), func(i int) bool { return d.segments[i].Offset+d.segments[i].Length > off })
	for ; i < len(d.segments) && d.segments[i].Offset < end; i++ {
		s := d.segments[i]
		from, to := max(off, s.Offset), min(end, s.Offset+s.Length)
		// An image's last cluster may be stored in part.
		if _, err := s.file.ReadAt(p[from-off:to-off], s.from+from-s.Offset); err != nil && !errors.Is(err, io.EOF) {
			return 0, err
		}
	}
	return len(p), nil
}

// Block is a block of a machine that is not all zeros. Its receiver may keep Data.
type Block struct {
	Disk  int
	Index int64
	Data  []byte
}

// Blocks reads all disks once, in any order.
func (m *Machine) Blocks(ctx context.Context, visit func(Block) error, progress func(disk string, done, total int64)) error {
	if m.stream != nil {
		if err := m.stream.blocks(m, visit, progress); err != nil {
			return err
		}
	}
	data := make([]byte, BlockSize)
	for n, d := range m.Disks {
		var done, total int64
		for range d.blocks {
			total++
		}
		for index := range d.blocks {
			_, err := d.ReadAt(data, index*BlockSize)
			if err == nil && bytes.Count(data, []byte{0}) < len(data) {
				err = visit(Block{n, index, bytes.Clone(data)})
			}
			if err := cmp.Or(err, ctx.Err()); err != nil {
				return err
			}
			done++
			progress(d.Name, done, total)
		}
	}
	return nil
}

// blocks yields the indexes of the blocks that may have data.
func (d *Disk) blocks(yield func(int64) bool) {
	var next int64
	for _, s := range d.segments {
		for next = max(next, s.Offset/BlockSize); next*BlockSize < s.Offset+s.Length; next++ {
			if !yield(next) {
				return
			}
		}
	}
}

func isDevice(file string) bool {
	info, err := os.Stat(file)
	return err == nil && info.Mode().Type() == fs.ModeDevice
}

func (o opening) addFiles(ctx context.Context, files ...string) error {
	for _, file := range files {
		if err := o.addFile(ctx, file); err != nil {
			return fmt.Errorf("%s: %w", file, err)
		}
	}
	return nil
}

func (o opening) addFile(ctx context.Context, file string) error {
	name := filepath.Base(file)
	if isDevice(file) {
		return o.addDevice(file)
	}
	plain, err := Decompress(ctx, file, o.temp, o.step("decompressing "+name))
	if err != nil {
		return err
	}
	return o.addDisk(ctx, plain, name)
}

func (o opening) openFile(name string, flags int) (*os.File, error) {
	f, err := os.OpenFile(name, os.O_RDONLY|flags, 0)
	if err == nil {
		o.files = append(o.files, f)
	}
	return f, err
}

// addDevice detects no format, because the guest has written all of a device.
func (o opening) addDevice(name string) error {
	if filepath.Ext(name) == "."+QCOW2 {
		return fmt.Errorf("%w: copy a qcow2 image on a block device to a file with `qemu-img convert`", ErrFormat)
	}
	f, err := o.openFile(name, os.O_EXCL)
	if errors.Is(err, syscall.EBUSY) {
		return errors.New("the device is in use: unmount it, or import a snapshot of it")
	} else if err != nil {
		return err
	}
	size, err := f.Seek(0, io.SeekEnd)
	o.Disks = append(o.Disks, RawDisk(f, size))
	return cmp.Or(err, checkSize(size))
}

func (o opening) addDisk(ctx context.Context, file, name string) error {
	if len(o.Disks) > maxAllowedDisks {
		return fmt.Errorf("the machine has more than %d disks", maxAllowedDisks)
	}
	d := &Disk{Name: name}
	o.Disks = append(o.Disks, d)
	h, size, err := readHead(file)
	if err != nil {
		return err
	}
	// A guest can write a descriptor to the start of its raw disk, but cannot choose the file's name and size.
	if h.isDescriptor() && size <= maxDescriptor && strings.EqualFold(filepath.Ext(file), ".vmdk") {
		return o.appendExtents(ctx, d, file)
	}
	return o.appendImage(ctx, d, file)
}

// appendImage extends a disk by the content of an image. It converts only those that cannot be read in place.
func (o opening) appendImage(ctx context.Context, d *Disk, file string) error {
	info, err := new(Tool).Probe(ctx, file)
	if err != nil {
		return err
	}
	d.Format = info.Format
	if info.Format == Raw {
		return o.appendRaw(d, file, Extent{0, info.VirtualSize})
	}
	if info.Format == QCOW2 || info.Format == VMDK {
		if mapped, err := o.appendMapped(ctx, d, file, file, info); mapped || err != nil {
			return err
		}
	}
	raw := filepath.Join(o.temp, fmt.Sprintf("converted%d.raw", len(o.files)))
	if err := new(Tool).ToRaw(ctx, file, raw, o.step("converting "+d.Name)); err != nil {
		return err
	}
	return o.appendRaw(d, raw, Extent{0, info.VirtualSize})
}

// appendRaw extends a disk by a range of a file.
func (o opening) appendRaw(d *Disk, file string, part Extent) error {
	f, err := o.openFile(file, 0)
	if err != nil {
		return err
	}
	if size, err := f.Seek(0, io.SeekEnd); err != nil || size+Sector <= part.Offset+part.Length {
		return cmp.Or(err, errTruncated(file))
	}
	for e, err := range Extents(f) {
		if err != nil {
			return err
		}
		if from, to := max(e.Offset, part.Offset), min(e.Offset+e.Length, part.Offset+part.Length); from < to {
			d.segments = append(d.segments, segment{Extent{d.Size + from - part.Offset, to - from}, f, from})
		}
	}
	d.Size += part.Length
	return nil
}

func errTruncated(file string) error {
	return fmt.Errorf("%w: %q is truncated; copy it again", ErrFormat, filepath.Base(file))
}

// appendMapped asks qemu-img where an image has its data in a file. It returns false if any of that is compressed.
func (o opening) appendMapped(ctx context.Context, d *Disk, image, file string, info Info) (bool, error) {
	image, err := absolute(image)
	if err != nil {
		return false, err
	}
	f, err := o.openFile(file, 0)
	if err != nil {
		return false, err
	}
	out, err := new(Tool).run(ctx, image, "map", "--output=json", "-f", info.Format, "--", image)
	if err != nil {
		return false, err
	}
	var ranges []struct {
		Start, Length int64
		Zero          bool
		Offset        *int64
	}
	if err := json.Unmarshal(out, &ranges); err != nil {
		return false, fmt.Errorf("qemu-img map: %w", err)
	}
	all := d.segments
	for _, r := range ranges {
		switch {
		case r.Zero:
		case r.Offset == nil:
			return false, nil
		default:
			all = append(all, segment{Extent{d.Size + r.Start, r.Length}, f, *r.Offset})
		}
	}
	d.segments, d.Size = all, d.Size+info.VirtualSize
	return true, nil
}
