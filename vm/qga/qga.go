// Package qga is a client of the QEMU guest agent. It never trusts the guest: a call ends with its context, and a
// connection reads a bounded number of bytes.
package qga

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"time"
)

// maxInput is the number of bytes that a guest can send on one connection.
const maxInput = 64 << 10

// delimiter is invalid in JSON. It resets the agent's parser, and precedes the response to guest-sync-delimited.
const delimiter = 0xff

// Conn is a connection to a guest agent. It is not safe for concurrent use, and is unusable after an error.
type Conn struct {
	conn net.Conn
	in   *bufio.Reader
}

type response struct {
	Return *int64
	Error  *struct{ Desc string }
}

// Dial connects to the agent behind a unix socket, and returns once the agent has responded.
func Dial(ctx context.Context, socket string) (*Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, "unix", socket)
	if err != nil {
		return nil, err
	}
	c := newConn(conn)
	if err := c.sync(ctx); err != nil {
		return nil, errors.Join(fmt.Errorf("guest-sync-delimited: %w", err), c.Close())
	}
	return c, nil
}

func newConn(conn net.Conn) *Conn {
	return &Conn{conn, bufio.NewReader(io.LimitReader(conn, maxInput))}
}

// Close closes the connection. Frozen file systems stay frozen.
func (c *Conn) Close() error { return c.conn.Close() }

// sync skips the responses to earlier clients. The guest sees a single stream for all connections.
func (c *Conn) sync(ctx context.Context) error {
	defer c.interruptAfter(ctx)()
	id := int64(rand.Int32())
	request := fmt.Appendf([]byte{delimiter}, `{"execute":"guest-sync-delimited","arguments":{"id":%d}}`+"\n", id)
	if _, err := c.conn.Write(request); err != nil {
		return err
	}
	for {
		if _, err := c.in.ReadBytes(delimiter); err != nil {
			return err
		}
		if got, err := c.read(); err != nil || got == id {
			return err
		}
	}
}

// Freeze flushes and freezes the guest's file systems, and returns their number. After an error they can be frozen
// nevertheless, or become so later.
func (c *Conn) Freeze(ctx context.Context) (int64, error) {
	return c.execute(ctx, "guest-fsfreeze-freeze")
}

// Thaw thaws the guest's file systems, and returns how many were frozen.
func (c *Conn) Thaw(ctx context.Context) (int64, error) { return c.execute(ctx, "guest-fsfreeze-thaw") }

func (c *Conn) execute(ctx context.Context, command string) (n int64, err error) {
	defer c.interruptAfter(ctx)()
	if _, err = fmt.Fprintf(c.conn, `{"execute":%q}`+"\n", command); err == nil {
		n, err = c.read()
	}
	if err != nil {
		return 0, fmt.Errorf("%s: %w", command, err)
	}
	return n, nil
}

// read returns the number in the next response.
func (c *Conn) read() (int64, error) {
	line, err := c.in.ReadBytes('\n')
	if err != nil {
		return 0, err
	}
	var r response
	if json.Unmarshal(line, &r) != nil || r.Return == nil && r.Error == nil {
		return 0, errors.New("malformed response")
	}
	if r.Error != nil {
		return 0, fmt.Errorf("the guest agent reports %.200q", r.Error.Desc)
	}
	return *r.Return, nil
}

func (c *Conn) interruptAfter(ctx context.Context) (stop func() bool) {
	return context.AfterFunc(ctx, func() {
		_ = c.conn.SetDeadline(time.Unix(1, 0)) // fails only on a closed connection, which blocks nobody
	})
}
