package vfs

import (
	"fmt"
	"io"
	"io/fs"
	"maps"
	"math/rand/v2"
	"path"
	"slices"
	"sync"
)

// Mem is an FS in memory that can simulate a loss of power. It is strict: a name is durable only after
// SyncDir, and bytes and size only after Datasync.
type Mem struct {
	mu      sync.Mutex // guards all fields below and every inode
	files   map[string]*inode
	dirs    map[string]bool
	durable map[string]*inode // names that survive a loss of power
	pending []nameChange      // changes since then, in order
	total   int64
	failing []syncFault
}

// inode is a file's content: the current one, and the one that would survive a loss of power.
type inode struct {
	data, synced pages
	clean        int    // everything before this offset is clean
	lost         []loss // see FailSync
}

// nameChange is the creation, replacement or removal of a name.
type nameChange struct {
	name string
	file *inode // nil: removed
}

// sector is the number of bytes that a disk writes atomically.
const sector = 512

// NewMem returns an empty file system with a capacity of total bytes.
func NewMem(total int64) *Mem {
	return &Mem{
		files: map[string]*inode{}, dirs: map[string]bool{"/": true, ".": true},
		durable: map[string]*inode{}, total: total,
	}
}

// CrashClone returns the file system after a loss of power at this moment. Without torn it has only what was synced.
// With torn it also has a random part of the rest: some of the later names, in order, and some of the unsynced
// sectors of each file.
func (m *Mem) CrashClone(torn *rand.Rand) *Mem {
	m.mu.Lock()
	defer m.mu.Unlock()
	names := maps.Clone(m.durable)
	if torn != nil {
		for _, change := range m.pending[:torn.IntN(len(m.pending)+1)] {
			setName(names, change)
		}
	}
	out := NewMem(m.total)
	out.dirs = maps.Clone(m.dirs)
	for _, name := range slices.Sorted(maps.Keys(names)) {
		data := names[name].survivor(torn)
		file := &inode{data: data, synced: data.share(), clean: data.size}
		out.files[name], out.durable[name] = file, file
	}
	return out
}

func setName(names map[string]*inode, change nameChange) {
	if change.file == nil {
		delete(names, change.name)
	} else {
		names[change.name] = change.file
	}
}

// survivor returns the file's content after a loss of power.
func (n *inode) survivor(torn *rand.Rand) pages {
	out := n.tear(torn)
	n.undo(&out)
	return out
}

func (n *inode) tear(torn *rand.Rand) pages {
	out := n.synced.share()
	if torn == nil || torn.IntN(4) == 0 {
		return out
	}
	size := out.size
	if span := n.data.size - size; span > 0 {
		size += torn.IntN(span + 1)
	} else if span < 0 {
		size += -torn.IntN(-span + 1)
	}
	out.resize(size)
	for at := 0; at < size; at += sector {
		if torn.IntN(2) == 0 && at < n.data.size && !out.shares(&n.data, at) {
			out.write(n.data.at(at, min(sector, n.data.size-at)), at)
		}
	}
	return out
}

// Flip inverts one bit of a file durably, as a failing disk would.
func (m *Mem) Flip(name string, off int64, bit uint) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	file, ok := m.files[name]
	if !ok || off >= int64(file.data.size) {
		return fmt.Errorf("flip %s at %d: %w", name, off, fs.ErrNotExist)
	}
	for _, content := range []*pages{&file.data, &file.synced} {
		var b [1]byte
		content.read(b[:], int(off))
		b[0] ^= 1 << bit
		content.write(b[:], int(off))
	}
	return nil
}

// SetTotal changes the capacity in bytes.
func (m *Mem) SetTotal(total int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.total = total
}

func (m *Mem) usedLocked() (used int64) {
	for _, file := range m.files {
		used += int64(file.data.size)
	}
	return used
}

func pathError(op, name string, err error) error { return &fs.PathError{Op: op, Path: name, Err: err} }

func (m *Mem) Create(name string) (File, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if _, ok := m.files[name]; ok {
		return nil, pathError("create", name, fs.ErrExist)
	}
	if !m.dirs[path.Dir(name)] {
		return nil, pathError("create", name, fs.ErrNotExist)
	}
	if m.usedLocked() >= m.total {
		return nil, pathError("create", name, ErrNoSpace)
	}
	file := &inode{}
	m.setLocked(nameChange{name, file})
	return &memFile{m: m, n: file, name: name}, nil
}

func (m *Mem) setLocked(change nameChange) {
	setName(m.files, change)
	m.pending = append(m.pending, change)
}

func (m *Mem) Open(name string) (File, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	file, ok := m.files[name]
	if !ok {
		return nil, pathError("open", name, fs.ErrNotExist)
	}
	return &memFile{m: m, n: file, name: name}, nil
}

// Remove implements FS. Open files stay readable.
func (m *Mem) Remove(name string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if _, ok := m.files[name]; !ok {
		return pathError("remove", name, fs.ErrNotExist)
	}
	m.setLocked(nameChange{name, nil})
	return nil
}

func (m *Mem) Rename(oldName, newName string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	file, ok := m.files[oldName]
	if !ok {
		return pathError("rename", oldName, fs.ErrNotExist)
	}
	m.setLocked(nameChange{newName, file})
	m.setLocked(nameChange{oldName, nil})
	return nil
}

func (m *Mem) List(dir string) (names []string, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.dirs[dir] {
		return nil, pathError("list", dir, fs.ErrNotExist)
	}
	for name := range m.files {
		if path.Dir(name) == dir {
			names = append(names, path.Base(name))
		}
	}
	for name := range m.dirs {
		if path.Dir(name) == dir && name != dir {
			names = append(names, path.Base(name))
		}
	}
	slices.Sort(names)
	return names, nil
}

func (m *Mem) MkdirAll(dir string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	for ; !m.dirs[dir]; dir = path.Dir(dir) {
		m.dirs[dir] = true
	}
	return nil
}

func (m *Mem) SyncDir(dir string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.dirs[dir] {
		return pathError("sync", dir, fs.ErrNotExist)
	}
	m.pending = slices.DeleteFunc(m.pending, func(change nameChange) bool {
		if path.Dir(change.name) != dir {
			return false
		}
		setName(m.durable, change)
		return true
	})
	return nil
}

func (m *Mem) Space(string) (Space, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return Space{Total: m.total, Free: max(0, m.total-m.usedLocked())}, nil
}

// memFile is an open file of a Mem.
type memFile struct {
	m    *Mem
	n    *inode
	name string // name with which it was opened

	closed bool // guarded by m.mu
}

func (f *memFile) lock(op string) error {
	f.m.mu.Lock()
	if f.closed {
		f.m.mu.Unlock()
		return pathError(op, "memory file", fs.ErrClosed)
	}
	return nil
}

func (f *memFile) ReadAt(p []byte, off int64) (int, error) {
	if err := f.lock("read"); err != nil {
		return 0, err
	}
	defer f.m.mu.Unlock()
	if off >= int64(f.n.data.size) {
		return 0, io.EOF
	}
	n := f.n.data.read(p, int(off))
	if n < len(p) {
		return n, io.EOF
	}
	return n, nil
}

// WriteAt writes as much as there is space for, and returns ErrNoSpace if that is not everything.
func (f *memFile) WriteAt(p []byte, off int64) (int, error) {
	if err := f.lock("write"); err != nil {
		return 0, err
	}
	defer f.m.mu.Unlock()
	end := off + int64(len(p))
	if grow := end - int64(f.n.data.size); grow > 0 {
		room := f.m.total - f.m.usedLocked()
		f.n.clean = min(f.n.clean, int(off), f.n.data.size)
		if short := grow - max(0, room); short > 0 {
			n := max(0, int64(len(p))-short)
			f.growLocked(off + n)
			f.n.rewrite(int(off), int(off+n))
			f.n.data.write(p[:n], int(off))
			return int(n), ErrNoSpace
		}
		f.growLocked(end)
	}
	f.n.clean = min(f.n.clean, int(off))
	f.n.rewrite(int(off), int(end))
	return f.n.data.write(p, int(off)), nil
}

func (f *memFile) WriteParts(parts [][]byte, off int64) (int, error) {
	return f.WriteAt(slices.Concat(parts...), off)
}

func (f *memFile) WriteDirect(p []byte, off int64) (int, error) { return f.WriteAt(p, off) }

func (f *memFile) ReadDirect(buf []byte, off int64, n int) ([]byte, error) {
	return readCached(f, buf, off, n)
}

func (f *memFile) growLocked(size int64) {
	if size > int64(f.n.data.size) {
		f.n.data.resize(int(size))
	}
}

// Allocate has nothing to do, because memory has no blocks.
func (f *memFile) Allocate(int64, int64) error { return nil }

func (f *memFile) Truncate(size int64) error {
	if err := f.lock("truncate"); err != nil {
		return err
	}
	defer f.m.mu.Unlock()
	f.n.clean = min(f.n.clean, int(size), f.n.data.size)
	if size < int64(f.n.data.size) {
		f.n.rewrite(int(size), f.n.data.size)
	}
	f.n.data.resize(int(size))
	return nil
}

func (f *memFile) Size() (int64, error) {
	if err := f.lock("stat"); err != nil {
		return 0, err
	}
	defer f.m.mu.Unlock()
	return int64(f.n.data.size), nil
}

func (f *memFile) Datasync() error {
	if err := f.lock("sync"); err != nil {
		return err
	}
	defer f.m.mu.Unlock()
	if f.n.clean < f.n.data.size {
		if err := f.m.syncFaultLocked(f.name); err != nil {
			f.n.lose()
			return pathError("sync", f.name, err)
		}
	}
	f.n.synced.follow(&f.n.data, f.n.clean)
	f.n.undo(&f.n.synced)
	f.n.clean = f.n.data.size
	return nil
}

// Close implements File. A second call returns nil.
func (f *memFile) Close() error {
	f.m.mu.Lock()
	defer f.m.mu.Unlock()
	f.closed = true
	return nil
}
