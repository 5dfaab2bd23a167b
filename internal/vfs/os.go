package vfs

import (
	"errors"
	"fmt"
	"os"
	"path"
	"sync"

	"golang.org/x/sys/unix"
)

// OS is the FS of the operating system.
type OS struct{}

// Create implements FS, with mode 0600.
func (OS) Create(name string) (File, error) {
	f, err := os.OpenFile(name, os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return nil, noSpace(err)
	}
	return &osFile{f: f}, nil
}

func (OS) Open(name string) (File, error) {
	f, err := os.OpenFile(name, os.O_RDWR, 0)
	if err != nil {
		return nil, err
	}
	return &osFile{f: f}, nil
}

func (OS) Remove(name string) error { return os.Remove(name) }

func (OS) Rename(oldName, newName string) error { return noSpace(os.Rename(oldName, newName)) }

func (OS) List(dir string) ([]string, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	names := make([]string, len(entries))
	for i, e := range entries {
		names[i] = e.Name()
	}
	return names, nil
}

// MkdirAll implements FS, with mode 0700.
func (o OS) MkdirAll(dir string) error {
	if st, err := os.Stat(dir); err == nil && st.IsDir() {
		return nil
	}
	parent := path.Dir(dir)
	if parent != dir {
		if err := o.MkdirAll(parent); err != nil {
			return err
		}
	}
	if err := os.Mkdir(dir, 0o700); err != nil && !errors.Is(err, os.ErrExist) {
		return noSpace(err)
	}
	return o.SyncDir(parent)
}

func (OS) SyncDir(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	return noSpace(errors.Join(d.Sync(), d.Close()))
}

// Space implements FS with statfs(2).
func (OS) Space(dir string) (Space, error) {
	var st unix.Statfs_t
	if err := unix.Statfs(dir, &st); err != nil {
		return Space{}, fmt.Errorf("statfs %s: %w", dir, err)
	}
	return SpaceOf(st), nil
}

// SpaceOf converts the result of statfs(2). Like the percentage of df(1), it leaves out the blocks that the file system
// reserves for root, which are neither used nor available.
func SpaceOf(st unix.Statfs_t) Space {
	return Space{
		Total: int64(st.Blocks-st.Bfree+st.Bavail) * st.Bsize,
		Free:  int64(st.Bavail) * st.Bsize,
		ID:    uint64(uint32(st.Fsid.Val[0]))<<32 | uint64(uint32(st.Fsid.Val[1])),
	}
}

// osFile is an open file of the operating system.
type osFile struct {
	f        *os.File
	uncached directFile

	close sync.Once
	err   error
}

func (o *osFile) ReadAt(p []byte, off int64) (int, error) { return o.f.ReadAt(p, off) }

func (o *osFile) WriteAt(p []byte, off int64) (int, error) {
	n, err := o.f.WriteAt(p, off)
	return n, noSpace(err)
}

func (o *osFile) WriteParts(parts [][]byte, off int64) (done int, err error) {
	conn, err := o.f.SyscallConn()
	if err != nil {
		return 0, err
	}
	control := conn.Control(func(fd uintptr) {
		for err = unix.EINTR; errors.Is(err, unix.EINTR); {
			done, err = unix.Pwritev(int(fd), parts, off)
		}
	})
	if err := errors.Join(control, err); err != nil {
		return 0, noSpace(&os.PathError{Op: "write", Path: o.f.Name(), Err: err})
	}
	at := 0
	for _, p := range parts { // after a short write, WriteAt does the rest or tells why it cannot be done
		if at += len(p); at > done {
			n, err := o.WriteAt(p[len(p)-(at-done):], off+int64(done))
			if done += n; err != nil {
				return done, err
			}
		}
	}
	return done, nil
}

func (o *osFile) Allocate(off, n int64) error {
	return o.control(func(fd int) error { return unix.Fallocate(fd, unix.FALLOC_FL_KEEP_SIZE, off, n) })
}

func (o *osFile) Truncate(size int64) error { return noSpace(o.f.Truncate(size)) }

func (o *osFile) Size() (int64, error) {
	st, err := o.f.Stat()
	if err != nil {
		return 0, err
	}
	return st.Size(), nil
}

func (o *osFile) Datasync() error { return o.control(unix.Fdatasync) }

// control makes a system call with the file's descriptor, again if a signal interrupts it.
func (o *osFile) control(call func(fd int) error) error {
	conn, err := o.f.SyscallConn()
	if err != nil {
		return err
	}
	var failed error
	err = conn.Control(func(fd uintptr) {
		for failed = unix.EINTR; errors.Is(failed, unix.EINTR); {
			failed = call(int(fd))
		}
	})
	return noSpace(errors.Join(err, failed))
}

// Close closes the file. Further calls return the first result.
func (o *osFile) Close() error {
	o.close.Do(func() { o.err = errors.Join(o.uncached.end(), o.f.Close()) })
	return o.err
}

func noSpace(err error) error {
	if errors.Is(err, unix.ENOSPC) || errors.Is(err, unix.EDQUOT) {
		return fmt.Errorf("%w: %w", ErrNoSpace, err)
	}
	return err
}
