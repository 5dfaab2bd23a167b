// Package vfs abstracts the file system for code whose data must survive crashes. One implementation uses the
// operating system. The other is in memory and simulates faults: loss of power, a full disk, a disk that hangs,
// failed syncs and bit rot. The package never caches and never retries.
package vfs

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
)

// FS is a file system. Names are slash-separated paths. Errors wrap fs.ErrNotExist, fs.ErrExist and ErrNoSpace.
type FS interface {
	// Create creates a file for reading and writing. The file must not exist. The name survives a loss of power only
	// after SyncDir of its directory.
	Create(name string) (File, error)
	// Open opens an existing file for reading and writing.
	Open(name string) (File, error)
	// Remove removes a file. The removal is durable only after SyncDir.
	Remove(name string) error
	// Rename renames oldName and replaces newName if it exists. The change is durable only after SyncDir.
	Rename(oldName, newName string) error
	// List returns the names in a directory, in order.
	List(dir string) ([]string, error)
	// MkdirAll creates a directory and its parents, and syncs each parent that it changed.
	MkdirAll(dir string) error
	// SyncDir makes the names in a directory durable.
	SyncDir(dir string) error
	// Space returns the capacity and the free space of dir's file system.
	Space(dir string) (Space, error)
}

// File is an open file. It is safe for concurrent use.
type File interface {
	io.ReaderAt
	io.WriterAt
	io.Closer
	// WriteParts is WriteAt for bytes that lie in several places (pwritev(2)).
	WriteParts(parts [][]byte, off int64) (int, error)
	// WriteDirect is WriteAt for many bytes that should not fill the page cache. It waits for the disk, but the bytes
	// are durable only after Datasync.
	WriteDirect(p []byte, off int64) (int, error)
	// ReadDirect reads n bytes at off, around the page cache. It returns them as a part of buf, which has DirectRoom(n)
	// bytes. If it returns fewer, the error says why.
	ReadDirect(buf []byte, off int64, n int) ([]byte, error)
	// Allocate gives a range its blocks in advance, also behind the end. Neither the size nor a byte changes. It returns
	// errors.ErrUnsupported if the file system cannot do that.
	Allocate(off, n int64) error
	Truncate(size int64) error
	Size() (int64, error)
	// Datasync makes the file's bytes and size durable (fdatasync(2)).
	Datasync() error
}

// Space is in bytes.
type Space struct {
	Total int64  // used and free
	Free  int64  // available to this process
	ID    uint64 // of the file system on this host; 0 if unknown
}

// Reserve returns how many bytes of a file system must stay free: 1 GiB, or 2 % if that is more, but at most 10 %.
// Writes of objects and volumes stop at this limit. Deletions may use the reserve, because they free space. The rest
// belongs to Raft, without which nothing can be deleted.
func Reserve(s Space) int64 { return min(max(1<<30, s.Total/50), s.Total/10) }

// CheckReserve returns ErrNoSpace if n more bytes in a directory of the host would use the reserve.
func CheckReserve(dir string, n int64) error {
	space, err := OS{}.Space(dir)
	if err == nil && space.Free-n < Reserve(space) {
		err = fmt.Errorf("%w: free up space in %s", ErrNoSpace, dir)
	}
	return err
}

// ErrNoSpace means that the file system is full.
var ErrNoSpace = errors.New("no space left on the file system")

func ReadFile(fsys FS, name string) ([]byte, error) {
	f, err := fsys.Open(name)
	if err != nil {
		return nil, err
	}
	size, err := f.Size()
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	out := make([]byte, size)
	if _, err := f.ReadAt(out, 0); err != nil && !errors.Is(err, io.EOF) {
		return nil, errors.Join(err, f.Close())
	}
	return out, f.Close()
}

// IsNotExist tells whether err means that a file does not exist.
func IsNotExist(err error) bool { return errors.Is(err, fs.ErrNotExist) }
