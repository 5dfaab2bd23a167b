package vfs

import (
	"errors"
	"os"
	"strconv"
	"sync"
	"unsafe"

	"golang.org/x/sys/unix"
)

// alignment is what O_DIRECT needs of offsets, lengths and addresses. Whole pages suit every disk, and a direct write
// then shares no page with a cached one.
var alignment = os.Getpagesize()

// DirectRoom returns the size of the buffer that ReadDirect needs for n bytes: the buffer, the offset and the end are
// each rounded to a page.
func DirectRoom(n int) int { return n + 3*alignment }

// aligned returns b from its first page boundary on.
func aligned(b []byte) []byte { return b[toBoundary(int64(uintptr(unsafe.Pointer(&b[0])))):] }

// toBoundary returns the distance from a position to the next page boundary, which is 0 at a boundary.
func toBoundary(pos int64) int { return int(-pos & int64(alignment-1)) }

// directWrite is the most that one direct write moves.
const directWrite = 512 << 10

// The bytes of a write are copied into these buffers, because they begin anywhere in a page of the file.
var directBuffers = sync.Pool{New: func() any {
	return (*[directWrite]byte)(aligned(make([]byte, directWrite+alignment)))
}}

// errNotDirect means that a call has to go through the page cache.
var errNotDirect = errors.New("no direct I/O on this file")

// direct runs op on a second descriptor of the file, with O_DIRECT. It opens that for each call, which costs little
// beside a large transfer, while a store has a file open for each of its segments. It opens it through /proc, because the
// file may have lost its name.
func (o *osFile) direct(op func(fd int) (int, error)) (n int, err error) {
	conn, err := o.f.SyscallConn()
	if err != nil {
		return 0, err
	}
	control := conn.Control(func(cached uintptr) {
		var fd int
		if fd, err = unix.Open("/proc/self/fd/"+strconv.Itoa(int(cached)), unix.O_RDWR|unix.O_DIRECT|unix.O_CLOEXEC, 0); err != nil {
			err = errNotDirect // whatever the reason is, the descriptor that is open already can do the work
			return
		}
		for err = unix.EINTR; errors.Is(err, unix.EINTR); {
			n, err = op(fd)
		}
		if errors.Is(err, unix.EINVAL) { // some file systems accept the flag and refuse the transfer
			err = errNotDirect
		}
		err = errors.Join(err, unix.Close(fd))
	})
	return max(n, 0), errors.Join(control, err)
}

// WriteDirect writes the whole pages of p with O_DIRECT, and the bytes in front of them and behind them through the
// page cache.
func (o *osFile) WriteDirect(p []byte, off int64) (int, error) {
	done, err := o.WriteAt(p[:min(toBoundary(off), len(p))], off)
	if err != nil {
		return done, err
	}
	buf := directBuffers.Get().(*[directWrite]byte) //nolint:forcetypeassert // the pool has nothing else
	defer directBuffers.Put(buf)
	for len(p)-done >= alignment {
		pages := buf[:copy(buf[:], p[done:done+(len(p)-done)&^(alignment-1)])]
		n, err := o.direct(func(fd int) (int, error) { return unix.Pwrite(fd, pages, off+int64(done)) })
		done += n
		if err != nil && !errors.Is(err, errNotDirect) {
			return done, noSpace(&os.PathError{Op: "write", Path: o.f.Name(), Err: err})
		}
		if n < len(pages) {
			break // the cached write does the rest, or tells why it cannot be done
		}
	}
	n, err := o.WriteAt(p[done:], off+int64(done))
	return done + n, err
}

// ReadDirect reads the pages that have the n bytes with O_DIRECT.
func (o *osFile) ReadDirect(buf []byte, off int64, n int) ([]byte, error) {
	head := int(off & int64(alignment-1))
	pages := aligned(buf)[:head+n+toBoundary(off+int64(n))]
	got, err := o.direct(func(fd int) (int, error) { return unix.Pread(fd, pages, off-int64(head)) })
	if err != nil && !errors.Is(err, errNotDirect) {
		return nil, &os.PathError{Op: "read", Path: o.f.Name(), Err: err}
	}
	if got >= head+n {
		return pages[head : head+n], nil
	}
	return readCached(o, buf, off, n) // which also tells the end of the file from an error
}

// readCached is ReadDirect by way of ReadAt.
func readCached(f File, buf []byte, off int64, n int) ([]byte, error) {
	got, err := f.ReadAt(buf[:n], off)
	return buf[:got], err
}
