package vfs

import (
	"errors"
	"io"
	"io/fs"
	"time"
)

// Meter counts what happens on a file system. Its methods must return at once.
type Meter interface {
	Moved(read, written int) // bytes
	Synced(took time.Duration)
	Failed() // an operation, for a reason other than a name that exists or does not, or the end of a file
}

// Metered returns fsys with a Meter.
func Metered(fsys FS, m Meter) FS { return metered{fsys, m} }

type metered struct {
	FS
	m Meter
}

func (f metered) saw(err error) error {
	if err != nil && !errors.Is(err, io.EOF) && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, fs.ErrExist) {
		f.m.Failed()
	}
	return err
}

func (f metered) file(file File, err error) (File, error) {
	if f.saw(err) != nil {
		return nil, err
	}
	return meteredFile{file, f}, nil
}

func (f metered) Create(name string) (File, error)     { return f.file(f.FS.Create(name)) }
func (f metered) Open(name string) (File, error)       { return f.file(f.FS.Open(name)) }
func (f metered) Remove(name string) error             { return f.saw(f.FS.Remove(name)) }
func (f metered) Rename(oldName, newName string) error { return f.saw(f.FS.Rename(oldName, newName)) }
func (f metered) MkdirAll(dir string) error            { return f.saw(f.FS.MkdirAll(dir)) }

func (f metered) List(dir string) ([]string, error) {
	names, err := f.FS.List(dir)
	return names, f.saw(err)
}

func (f metered) Space(dir string) (Space, error) {
	space, err := f.FS.Space(dir)
	return space, f.saw(err)
}

func (f metered) SyncDir(dir string) error {
	return f.synced(func() error { return f.FS.SyncDir(dir) })
}

func (f metered) synced(sync func() error) error {
	began := time.Now()
	err := f.saw(sync())
	f.m.Synced(time.Since(began))
	return err
}

type meteredFile struct {
	File
	on metered
}

func (f meteredFile) ReadAt(p []byte, off int64) (int, error) {
	n, err := f.File.ReadAt(p, off)
	f.on.m.Moved(n, 0)
	return n, f.on.saw(err)
}

func (f meteredFile) WriteAt(p []byte, off int64) (int, error) {
	n, err := f.File.WriteAt(p, off)
	f.on.m.Moved(0, n)
	return n, f.on.saw(err)
}

func (f meteredFile) WriteParts(parts [][]byte, off int64) (int, error) {
	n, err := f.File.WriteParts(parts, off)
	f.on.m.Moved(0, n)
	return n, f.on.saw(err)
}

func (f meteredFile) ReadDirect(buf []byte, off int64, n int) ([]byte, error) {
	b, err := f.File.ReadDirect(buf, off, n)
	f.on.m.Moved(len(b), 0)
	return b, f.on.saw(err)
}

func (f meteredFile) WriteDirect(p []byte, off int64) (int, error) {
	n, err := f.File.WriteDirect(p, off)
	f.on.m.Moved(0, n)
	return n, f.on.saw(err)
}

func (f meteredFile) Truncate(size int64) error { return f.on.saw(f.File.Truncate(size)) }
func (f meteredFile) Datasync() error           { return f.on.synced(f.File.Datasync) }
