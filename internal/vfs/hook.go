package vfs

import "fmt"

// Op is an operation on a file system, passed to a hook before it runs.
type Op struct {
	Name string // create, open, read, write, allocate, truncate, datasync, remove, rename, list, mkdir, syncdir, space
	Path string // as given; for a rename, "old -> new"
	Off  int64  // of read, write and allocate; for truncate, the size
	Len  int
	// Direct is set for a read or write around the page cache.
	Direct bool
}

// String returns the operation as it appears in golden files.
func (o Op) String() string {
	switch o.Name {
	case "read", "write":
		return fmt.Sprintf("%s %s %d+%d", o.Name, o.Path, o.Off, o.Len)
	case "truncate":
		return fmt.Sprintf("%s %s %d", o.Name, o.Path, o.Off)
	default:
		return o.Name + " " + o.Path
	}
}

// Hooked calls before in front of each operation on fsys. If before returns an error, the operation returns it and
// does not run. The hook may block, to simulate a slow disk. It runs in the operation's goroutine.
func Hooked(fsys FS, before func(Op) error) FS { return hooked{fsys, before} }

type hooked struct {
	fs     FS
	before func(Op) error
}

func (h hooked) do(name, path string) error { return h.before(Op{Name: name, Path: path}) }

func (h hooked) file(op, name string, open func(string) (File, error)) (File, error) {
	if err := h.do(op, name); err != nil {
		return nil, err
	}
	f, err := open(name)
	if err != nil {
		return nil, err
	}
	return hookedFile{f, h, name}, nil
}

func (h hooked) Create(name string) (File, error) { return h.file("create", name, h.fs.Create) }
func (h hooked) Open(name string) (File, error)   { return h.file("open", name, h.fs.Open) }

func (h hooked) Remove(name string) error {
	if err := h.do("remove", name); err != nil {
		return err
	}
	return h.fs.Remove(name)
}

func (h hooked) Rename(oldName, newName string) error {
	if err := h.do("rename", oldName+" -> "+newName); err != nil {
		return err
	}
	return h.fs.Rename(oldName, newName)
}

func (h hooked) List(dir string) ([]string, error) {
	if err := h.do("list", dir); err != nil {
		return nil, err
	}
	return h.fs.List(dir)
}

func (h hooked) MkdirAll(dir string) error {
	if err := h.do("mkdir", dir); err != nil {
		return err
	}
	return h.fs.MkdirAll(dir)
}

func (h hooked) SyncDir(dir string) error {
	if err := h.do("syncdir", dir); err != nil {
		return err
	}
	return h.fs.SyncDir(dir)
}

func (h hooked) Space(dir string) (Space, error) {
	if err := h.do("space", dir); err != nil {
		return Space{}, err
	}
	return h.fs.Space(dir)
}

type hookedFile struct {
	File
	h    hooked
	name string
}

func (f hookedFile) ReadAt(p []byte, off int64) (int, error) {
	if err := f.h.before(Op{"read", f.name, off, len(p), false}); err != nil {
		return 0, err
	}
	return f.File.ReadAt(p, off)
}

func (f hookedFile) WriteAt(p []byte, off int64) (int, error) {
	if err := f.h.before(Op{"write", f.name, off, len(p), false}); err != nil {
		return 0, err
	}
	return f.File.WriteAt(p, off)
}

func (f hookedFile) WriteParts(parts [][]byte, off int64) (int, error) {
	n := 0
	for _, p := range parts {
		n += len(p)
	}
	if err := f.h.before(Op{"write", f.name, off, n, false}); err != nil {
		return 0, err
	}
	return f.File.WriteParts(parts, off)
}

func (f hookedFile) ReadDirect(buf []byte, off int64, n int) ([]byte, error) {
	if err := f.h.before(Op{"read", f.name, off, n, true}); err != nil {
		return nil, err
	}
	return f.File.ReadDirect(buf, off, n)
}

func (f hookedFile) WriteDirect(p []byte, off int64) (int, error) {
	if err := f.h.before(Op{"write", f.name, off, len(p), true}); err != nil {
		return 0, err
	}
	return f.File.WriteDirect(p, off)
}

func (f hookedFile) Allocate(off, n int64) error {
	if err := f.h.before(Op{Name: "allocate", Path: f.name, Off: off}); err != nil {
		return err
	}
	return f.File.Allocate(off, n)
}

func (f hookedFile) Truncate(size int64) error {
	if err := f.h.before(Op{Name: "truncate", Path: f.name, Off: size}); err != nil {
		return err
	}
	return f.File.Truncate(size)
}

func (f hookedFile) Datasync() error {
	if err := f.h.do("datasync", f.name); err != nil {
		return err
	}
	return f.File.Datasync()
}
