// Package quiet lets an idle process sleep: its network connections do not wake the Go runtime's monitor thread (sysmon), and Doze
// keeps it on one processor. UseHugePages spends memory on speed only when the process is busy.
//
// An ordinary read or write announces to the scheduler a system call that may block. In an idle process, that wakes
// the monitor, which then stays awake for a while. This causes two of about three wake-ups for a short message. A
// call on a non-blocking socket returns at once, so the scheduler need not know of it.
package quiet

import (
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"unsafe"
)

const (
	// most is the maximum number of bytes per call, because the scheduler cannot use the processor for other goroutines
	// meanwhile.
	most = 16 << 10
	// bulk is the size from which on ordinary calls serve. They move more at once, and a process that moves much is not idle.
	bulk = 4 << 10
)

// Conn is a TCP connection.
type Conn struct {
	*net.TCPConn
	raw         syscall.RawConn
	read, write half
	streaming   atomic.Bool // the last read brought much
}

// half is one direction of a connection. It keeps its buffers, so that a message needs no allocation.
type half struct {
	mu   sync.Mutex // held during Read or Write; guards the fields below
	left []byte
	done int
	err  error
	step func(fd uintptr) bool // reads into left or writes from it; returns false if it must wait
}

// New wraps conn in a Conn. It returns conn itself if that is not a TCP connection.
func New(conn net.Conn) net.Conn {
	tcp, ok := conn.(*net.TCPConn)
	if !ok || underRaceDetector {
		return conn
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return conn // already closed, which its methods report
	}
	c := &Conn{TCPConn: tcp, raw: raw}
	c.read.step, c.write.step = c.read.receive, c.write.send
	return c
}

func (c *Conn) Read(b []byte) (int, error) {
	if len(b) == 0 {
		return 0, nil
	}
	var n int
	var err error
	if c.streaming.Load() {
		n, err = c.TCPConn.Read(b)
	} else {
		n, err = c.read.run(b, c.raw.Read)
	}
	c.streaming.Store(n >= bulk)
	return n, err
}

func (c *Conn) Write(b []byte) (int, error) {
	if len(b) == 0 {
		return 0, nil
	}
	if len(b) >= bulk {
		return c.TCPConn.Write(b)
	}
	return c.write.run(b, c.raw.Write)
}

func (h *half) run(b []byte, when func(func(uintptr) bool) error) (int, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.left, h.done, h.err = b, 0, nil
	err := when(h.step)
	h.left = nil
	if err == nil {
		err = h.err
	}
	return h.done, err
}

func (h *half) receive(fd uintptr) bool {
	n, errno := call(syscall.SYS_READ, fd, h.left)
	switch {
	case errno == syscall.EAGAIN:
		return false
	case errno != 0:
		h.err = os.NewSyscallError("read", errno)
	case n == 0:
		h.err = io.EOF
	}
	h.done = n
	return true
}

func (h *half) send(fd uintptr) bool {
	for len(h.left) > 0 {
		n, errno := call(syscall.SYS_WRITE, fd, h.left)
		if errno == syscall.EAGAIN {
			return false
		}
		if errno != 0 {
			h.err = os.NewSyscallError("write", errno)
			return true
		}
		h.done += n
		h.left = h.left[n:]
	}
	return true
}

// call reads into b or writes from it, once. b must not be empty.
func call(trap, fd uintptr, b []byte) (int, syscall.Errno) {
	for {
		n, _, errno := syscall.RawSyscall(trap, fd, uintptr(unsafe.Pointer(&b[0])), uintptr(min(len(b), most)))
		if errno == 0 {
			return int(n), 0
		}
		if !errors.Is(errno, syscall.EINTR) {
			return 0, errno
		}
	}
}
