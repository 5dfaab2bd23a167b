package nbd

import (
	"errors"
	"fmt"
	"syscall"

	"github.com/pojntfx/go-nbd/pkg/protocol"
)

const (
	// smallMax is the largest payload that passes through the input buffer and the batch, without a buffer of its own.
	smallMax = 64 << 10
	// quickMax is the largest payload that the reader copies itself. With more, the requests behind it would have to
	// wait.
	quickMax = 1 << 20
	// quickWriteMax is the same for writes. It is about what a socket holds: the client could not send while the reader wrote more.
	quickWriteMax = 128 << 10
	// serialAfter is how many requests show that a client waits for each answer. If it changes its mind, one request waits for a flush.
	serialAfter = 16
	// drainMax is the largest payload of a refused WRITE that is received in order to keep the connection.
	drainMax = 256 << 20
)

var (
	errMagic  = errors.New("nbd: invalid request magic")
	errAbsurd = errors.New("nbd: write request is too large")
)

// refusal is the error in a request.
type refusal struct {
	code syscall.Errno
	text string
}

func refuse(code syscall.Errno, format string, args ...any) *refusal {
	return &refusal{code, fmt.Sprintf(format, args...)}
}

// transmit receives requests until the client disconnects (nil) or the connection fails.
func (c *conn) transmit() error {
	for {
		if err := c.in.fill(requestSize); err != nil {
			return err
		}
		r := parseRequest(c.in.peek(requestSize))
		c.in.skip(requestSize)
		if r.RequestMagic != protocol.TRANSMISSION_MAGIC_REQUEST {
			return errMagic
		}
		if r.Type == protocol.TRANSMISSION_TYPE_REQUEST_DISC {
			return nil
		}
		if err := c.ctx.Err(); err != nil { // the connection is broken, so its remaining requests no longer matter
			return err
		}
		if err := c.request(r); err != nil {
			return err
		}
	}
}

// request answers r or passes it to a worker. An error ends the connection.
func (c *conn) request(r request) error {
	if bad := c.check(r); bad != nil {
		return c.refused(r, bad)
	}
	c.noteOrder(r)
	switch r.Type {
	case protocol.TRANSMISSION_TYPE_REQUEST_READ:
		c.read(r)
	case protocol.TRANSMISSION_TYPE_REQUEST_WRITE:
		return c.write(r)
	case cmdFlush:
		if c.quickFlush != nil && c.quickFlush.TryFlush() {
			putSimple(c.extend(simpleSize), r.Handle, 0)
			return nil
		}
		c.hand(r, nil)
	case cmdCache:
		c.hand(r, c.get(min(int(r.Length), quickMax)))
	default:
		c.hand(r, nil)
	}
	return nil
}

// noteOrder counts a request that is a write or a flush, with no other one behind it or under way. Any other begins the count anew.
func (c *conn) noteOrder(r request) {
	if (r.Type == cmdFlush || r.Type == protocol.TRANSMISSION_TYPE_REQUEST_WRITE) && c.in.waiting() <= int(r.Length) && len(c.slots) == 0 {
		c.serial = min(c.serial+1, serialAfter)
	} else {
		c.serial = 0
	}
}

// check looks for errors in a request, in the order of the specification.
func (c *conn) check(r request) *refusal {
	flags, known := c.allowed(r.Type)
	switch {
	case !known:
		return refuse(syscall.EINVAL, "unknown command %d", r.Type)
	case r.CommandFlags&^flags != 0:
		return refuse(syscall.EINVAL, "flags %#x are not valid for command %d", r.CommandFlags&^flags, r.Type)
	case r.Type == cmdFlush:
		if r.Offset != 0 || r.Length != 0 {
			return refuse(syscall.EINVAL, "a flush must have zero offset and length")
		}
		return nil
	case c.export.ReadOnly && writes(r.Type):
		return refuse(syscall.EPERM, "the export is read-only")
	case r.Type == cmdBlockStatus && !c.allocation:
		return refuse(syscall.EINVAL, "no metadata context was selected")
	}
	return c.checkRange(r)
}

func (c *conn) checkRange(r request) *refusal {
	size, mask := uint64(size(c.export)), uint64(c.export.MinBlock-1)
	carries := r.Type == protocol.TRANSMISSION_TYPE_REQUEST_READ || r.Type == protocol.TRANSMISSION_TYPE_REQUEST_WRITE
	switch {
	case r.Length == 0:
		return refuse(syscall.EINVAL, "length must not be zero")
	case carries && r.Length > c.export.MaxPayload:
		return refuse(syscall.EINVAL, "request of %d bytes exceeds the maximum of %d", r.Length, c.export.MaxPayload)
	case r.Offset > size || uint64(r.Length) > size-r.Offset:
		code := syscall.EINVAL
		if r.Type == protocol.TRANSMISSION_TYPE_REQUEST_WRITE || r.Type == cmdWriteZeroes {
			code = syscall.ENOSPC
		}
		return refuse(code, "%d bytes at offset %d exceed the export size of %d", r.Length, r.Offset, size)
	case (r.Offset|uint64(r.Length))&mask != 0:
		return refuse(syscall.EINVAL, "offset %d or length %d is not a multiple of %d", r.Offset, r.Length, c.export.MinBlock)
	}
	return nil
}

// allowed returns the flags that a command may have. Every command may have FUA, because the server offers it.
func (c *conn) allowed(command uint16) (flags uint16, known bool) {
	switch command {
	case protocol.TRANSMISSION_TYPE_REQUEST_READ:
		if c.structured {
			return cmdFlagFUA | cmdFlagDF, true
		}
		return cmdFlagFUA, true
	case protocol.TRANSMISSION_TYPE_REQUEST_WRITE, cmdFlush, cmdTrim, cmdCache:
		return cmdFlagFUA, true
	case cmdWriteZeroes:
		return cmdFlagFUA | cmdFlagNoHole | cmdFlagFastZero, true
	case cmdBlockStatus:
		return cmdFlagFUA | cmdFlagReqOne, true
	}
	return 0, false
}

func writes(command uint16) bool {
	return command == protocol.TRANSMISSION_TYPE_REQUEST_WRITE || command == cmdTrim || command == cmdWriteZeroes
}

// refused answers an invalid request. It receives the request's payload, so that the connection can continue. If the
// payload is absurdly long, it ends the connection instead.
func (c *conn) refused(r request, bad *refusal) error {
	write := r.Type == protocol.TRANSMISSION_TYPE_REQUEST_WRITE
	if write && r.Length <= drainMax {
		if err := c.in.discard(r.n()); err != nil {
			return err
		}
	}
	answer := c.errorReply(r, bad.code, bad.text)
	c.room(len(answer))
	c.batch = append(c.batch, answer...)
	if write && r.Length > drainMax {
		return errAbsurd
	}
	return nil
}

func (c *conn) errorReply(r request, code syscall.Errno, text string) []byte {
	if c.structured {
		return appendError(nil, r.Handle, code, text)
	}
	p := make([]byte, simpleSize)
	putSimple(p, r.Handle, uint32(code))
	return p
}

// room makes sure that the batch has room for n more bytes.
func (c *conn) room(n int) {
	if len(c.batch)+n > cap(c.batch) {
		c.flush()
	}
}

// extend lengthens the batch by n bytes and returns these.
func (c *conn) extend(n int) []byte {
	c.room(n)
	at := len(c.batch)
	c.batch = c.batch[:at+n]
	return c.batch[at:]
}

func (c *conn) headSize() int {
	if c.structured {
		return dataHeadSize
	}
	return simpleSize
}

// putRead writes the header of a successful read's data.
func (c *conn) putRead(p []byte, r request) {
	if c.structured {
		putData(p, replyFlagDone, r.Handle, r.off(), int(r.Length))
	} else {
		putSimple(p, r.Handle, 0)
	}
}

func (c *conn) read(r request) {
	n, head := int(r.Length), c.headSize()
	if c.quick != nil && n <= smallMax {
		p := c.extend(head + n)
		if c.quick.TryRead(p[head:], r.off()) {
			c.putRead(p, r)
			return
		}
		c.batch = c.batch[:len(c.batch)-len(p)]
	}
	b := c.get(n)
	if c.quick != nil && n > smallMax && n <= quickMax && c.quick.TryRead(b.p, r.off()) {
		c.putRead(c.extend(head), r)
		c.send(reply{parts: [][]byte{b.p}, buf: b})
		return
	}
	c.hand(r, b)
}

// write receives the payload and writes it, or passes it to a worker. Writes with FUA always go to a worker.
func (c *conn) write(r request) error {
	n := int(r.Length)
	try := c.quick != nil && !r.fua()
	if try && n <= smallMax {
		if err := c.in.fill(n); err != nil {
			return midway(err, true)
		}
		early := c.earlyFlush != nil && c.serial == serialAfter && c.in.waiting() == n && c.earlyFlush.ClaimFlush()
		if c.quick.TryWrite(c.in.peek(n), r.off()) {
			c.in.skip(n)
			putSimple(c.extend(simpleSize), r.Handle, 0)
			if early {
				c.flush()
				c.earlyFlush.FlushEarly()
			}
			return nil
		}
	}
	b := c.get(n)
	if err := c.in.full(b.p); err != nil {
		c.put(b)
		return err
	}
	if try && n > smallMax && n <= quickWriteMax && c.quick.TryWrite(b.p, r.off()) {
		c.put(b)
		putSimple(c.extend(simpleSize), r.Handle, 0)
		return nil
	}
	c.hand(r, b)
	return nil
}

// hand passes a request to a worker. It waits while all workers are busy.
func (c *conn) hand(r request, b *buffer) {
	select {
	case c.slots <- struct{}{}:
	default:
		c.flush()
		c.slots <- struct{}{}
	}
	c.work.Go(func() {
		answer := c.perform(r, b)
		<-c.slots // released before sending, so that a slow client does not occupy workers
		c.out.send(answer)
	})
}
