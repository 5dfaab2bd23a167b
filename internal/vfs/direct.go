package vfs

import (
	"errors"
	"os"
	"strconv"
	"sync"
	"time"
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
func aligned(b []byte) []byte { return b[toBoundary(address(b)):] }

func address(b []byte) int64 { return int64(uintptr(unsafe.Pointer(&b[0]))) }

// toBoundary returns the distance from a position to the next page boundary, which is 0 at a boundary.
func toBoundary(pos int64) int { return int(-pos & int64(alignment-1)) }

// directWrite is the most that is copied for one direct write.
const directWrite = 512 << 10

// The bytes of a write are copied into these buffers, unless their pages in memory are those of the file.
var directBuffers = sync.Pool{New: func() any {
	return (*[directWrite]byte)(aligned(make([]byte, directWrite+alignment)))
}}

// errNotDirect means that a call has to go through the page cache.
var errNotDirect = errors.New("no direct I/O on this file")

// directKept is how long a file keeps its descriptor with O_DIRECT. It does not keep it for good, because a store has a file open for each
// of its segments.
const directKept = time.Second

// directFile is the second descriptor of a file, with O_DIRECT.
type directFile struct {
	mu    sync.Mutex // guards what is below
	f     *os.File   // nil while it is closed
	users int
	idle  *time.Timer // closes f; nil before the first use
	ended bool        // the file was closed
	err   error       // of closing f
}

// open returns the descriptor, or errNotDirect. The caller calls done afterwards. It opens the file through /proc, because the file may
// have lost its name.
func (d *directFile) open(cached *os.File) (*os.File, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.ended {
		return nil, os.ErrClosed
	}
	if d.f == nil { // cached stays open, because Close waits for d.mu
		fd, err := unix.Open("/proc/self/fd/"+strconv.Itoa(int(cached.Fd())), unix.O_RDWR|unix.O_DIRECT|unix.O_CLOEXEC, 0)
		if err != nil {
			return nil, errNotDirect // whatever the reason is, the descriptor that is open already can do the work
		}
		d.f = os.NewFile(uintptr(fd), cached.Name())
	}
	d.users++
	return d.f, nil
}

// done ends a use of the descriptor.
func (d *directFile) done() {
	d.mu.Lock()
	defer d.mu.Unlock()
	switch d.users--; {
	case d.users > 0 || d.ended:
	case d.idle == nil:
		d.idle = time.AfterFunc(directKept, d.closeIdle)
	default:
		d.idle.Reset(directKept)
	}
}

func (d *directFile) closeIdle() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.users == 0 {
		d.closeLocked()
	}
}

// end closes the descriptor for good. It returns the errors of all the times that it was closed.
func (d *directFile) end() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.ended = true; d.idle != nil {
		d.idle.Stop()
	}
	d.closeLocked()
	return d.err
}

func (d *directFile) closeLocked() {
	if d.f != nil {
		d.f, d.err = nil, errors.Join(d.err, d.f.Close())
	}
}

// direct runs op on the descriptor with O_DIRECT.
func (o *osFile) direct(op func(fd int) (int, error)) (n int, err error) {
	f, err := o.uncached.open(o.f)
	if err != nil {
		return 0, err
	}
	defer o.uncached.done()
	conn, err := f.SyscallConn()
	if err != nil {
		return 0, err
	}
	control := conn.Control(func(fd uintptr) {
		for err = unix.EINTR; errors.Is(err, unix.EINTR); {
			n, err = op(int(fd))
		}
		if errors.Is(err, unix.EINVAL) { // some file systems accept the flag and refuse the transfer
			err = errNotDirect
		}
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
	var buf *[directWrite]byte
	if len(p) > done && toBoundary(address(p[done:])) != 0 {
		buf = directBuffers.Get().(*[directWrite]byte) //nolint:forcetypeassert // the pool has nothing else
		defer directBuffers.Put(buf)
	}
	for len(p)-done >= alignment {
		pages := p[done : done+(len(p)-done)&^(alignment-1)]
		if buf != nil {
			pages = buf[:copy(buf[:], pages)]
		}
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
