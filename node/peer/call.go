package peer

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"sync"
	"syscall"
	"time"

	"hive/fsm"
)

// The internal HTTP API travels as calls: HTTP's requests and responses without its text, and without the goroutines that
// http.Transport has for each connection. A connection carries one call after the other. Integers are little endian.
//
//	request    4 bytes length of what follows up to the body | method | target | headers | 8 bytes length of the body | body
//	response   4 bytes length of what follows up to the body | 2 bytes status | headers | 8 bytes length of the body | body
//	string     2 bytes length | bytes
//	headers    2 bytes number | for each: name, value
//
// A response whose length is not known in advance has the length -1. Its body is a series of pieces, 4 bytes length | bytes, of
// which the last is empty.
const protoCall = "hive-call/1"

const (
	maxHead    = 64 << 10
	idleTime   = time.Minute
	maxIdle    = 128         // connections to one node
	asksAfter  = time.Second // a connection that was idle for so long may have been closed by the other node
	retryPlain = time.Minute
)

// calls is the client of the internal HTTP API. Nodes of versions that do not know calls are asked by HTTP.
type calls struct {
	port *Port
	http *http.Transport

	mu    sync.Mutex                 // guards what is below
	idle  map[fsm.NodeID][]*idleConn // the last one was used last
	plain map[fsm.NodeID]time.Time   // nodes that do not know calls, and until when that is believed
	sweep map[fsm.NodeID]*time.Timer // runs while there are idle connections
}

type idleConn struct {
	*Conn
	since time.Time
}

// RoundTrip implements http.RoundTripper.
func (c *calls) RoundTrip(req *http.Request) (*http.Response, error) {
	node := fsm.NodeID(req.URL.Host)
	if req.Body != nil && req.Body != http.NoBody && req.ContentLength <= 0 || c.knowsOnlyHTTP(node) {
		return c.http.RoundTrip(req)
	}
	ctx := req.Context()
	for {
		conn, used, err := c.take(ctx, node)
		if errors.Is(err, errOnlyHTTP) {
			return c.http.RoundTrip(req)
		}
		if err != nil {
			return nil, errors.Join(err, closeBody(req))
		}
		if trace := httptrace.ContextClientTrace(ctx); trace != nil && trace.GotConn != nil {
			trace.GotConn(httptrace.GotConnInfo{Conn: conn, Reused: used})
		}
		call := &call{of: c, node: node, conn: conn, ctx: ctx}
		call.stop = context.AfterFunc(ctx, func() { conn.Close() }) //nolint:errcheck // ends whatever is under way
		resp, sent, err := call.do(req)
		if err == nil {
			return resp, nil
		}
		call.abandon()
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		// The other node had closed the connection and has not seen the whole request.
		if again := used && !sent && rewind(req); !again {
			return nil, fmt.Errorf("%s: %w", node, err)
		}
	}
}

func closeBody(req *http.Request) error {
	if req.Body == nil {
		return nil
	}
	return req.Body.Close()
}

func rewind(req *http.Request) bool {
	if req.Body == nil || req.Body == http.NoBody {
		return true
	}
	if req.GetBody == nil {
		return false
	}
	body, err := req.GetBody()
	req.Body = body
	return err == nil
}

func (c *calls) knowsOnlyHTTP(node fsm.NodeID) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	until, ok := c.plain[node]
	return ok && time.Now().Before(until)
}

var errOnlyHTTP = errors.New("the node does not know calls")

// take returns an idle connection to a node, or a new one.
func (c *calls) take(ctx context.Context, node fsm.NodeID) (conn *Conn, used bool, err error) {
	for {
		c.mu.Lock()
		list := c.idle[node]
		if len(list) == 0 {
			c.mu.Unlock()
			break
		}
		last := list[len(list)-1]
		list[len(list)-1] = nil
		c.idle[node] = list[:len(list)-1]
		c.mu.Unlock()
		if time.Since(last.since) < asksAfter || open(last.Conn.Conn) {
			return last.Conn, true, nil
		}
		last.Close() //nolint:errcheck // the other node has closed it
	}
	any, err := c.port.dial(ctx, node, protoCall, ProtoHTTP)
	if err != nil {
		return nil, false, err
	}
	conn, ok := any.(*Conn)
	if !ok {
		c.mu.Lock()
		c.plain[node] = time.Now().Add(retryPlain)
		c.mu.Unlock()
		return nil, false, errors.Join(errOnlyHTTP, any.Close())
	}
	return conn, false, nil
}

// open reports whether the other end of an idle connection has not closed it.
func open(conn net.Conn) bool {
	tcp, ok := conn.(syscall.Conn)
	if !ok {
		return true
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return false
	}
	waits := false
	err = raw.Read(func(fd uintptr) bool {
		_, _, err := syscall.Recvfrom(int(fd), make([]byte, 1), syscall.MSG_PEEK|syscall.MSG_DONTWAIT)
		waits = errors.Is(err, syscall.EAGAIN)
		return true
	})
	return err == nil && waits
}

func (c *calls) give(node fsm.NodeID, conn *Conn) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.idle[node]) >= maxIdle || c.sweep == nil {
		conn.Close() //nolint:errcheck // nothing is under way
		return
	}
	c.idle[node] = append(c.idle[node], &idleConn{conn, time.Now()})
	if c.sweep[node] == nil {
		c.sweep[node] = time.AfterFunc(idleTime, func() { c.closeIdle(node) })
	}
}

// closeIdle closes a node's connections that were idle for idleTime.
func (c *calls) closeIdle(node fsm.NodeID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	list, old := c.idle[node], 0
	for old < len(list) && time.Since(list[old].since) >= idleTime {
		list[old].Close() //nolint:errcheck // nothing is under way
		old++
	}
	c.idle[node] = append([]*idleConn(nil), list[old:]...)
	if old == len(list) {
		delete(c.idle, node)
		delete(c.sweep, node)
	} else if c.sweep != nil {
		c.sweep[node].Reset(idleTime - time.Since(list[old].since))
	}
}

// end closes all idle connections. Those in use are closed after their call.
func (c *calls) end() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, timer := range c.sweep {
		timer.Stop()
	}
	for _, list := range c.idle {
		for _, conn := range list {
			conn.Close() //nolint:errcheck // nothing is under way
		}
	}
	c.idle, c.sweep = nil, nil
	c.http.CloseIdleConnections()
}

// call is one request and its response.
type call struct {
	of   *calls
	node fsm.NodeID
	conn *Conn
	ctx  context.Context //nolint:containedctx // of the request, which its body outlives
	stop func() bool     // ends the watch over ctx; false when the connection was closed
}

func (c *call) abandon() {
	c.stop()
	c.conn.Close() //nolint:errcheck // it has failed, or its rest is not wanted
}

// do sends the request and reads the response up to its body. sent is false if the other node cannot have received the whole
// request.
func (c *call) do(req *http.Request) (resp *http.Response, sent bool, err error) {
	w := gather{conn: c.conn}
	w.begin()
	w.text(req.Method)
	w.text(req.URL.RequestURI())
	w.headers(req.Header)
	w.length(max(req.ContentLength, 0))
	w.headEnds()
	if req.Body != nil {
		_, err = io.Copy(&w, req.Body)
		err = errors.Join(err, req.Body.Close())
	}
	if err == nil {
		err = w.flush()
	}
	if err != nil {
		return nil, false, err
	}
	head, err := readHead(c.conn)
	if err != nil {
		return nil, true, err
	}
	status := int(head.number())
	resp = &http.Response{
		StatusCode: status, Status: http.StatusText(status), Proto: "HTTP/1.1", ProtoMajor: 1, ProtoMinor: 1,
		Header: head.headers(), Request: req,
	}
	resp.ContentLength = head.length()
	if head.bad {
		return nil, true, errBroken
	}
	body := &callBody{call: c, left: resp.ContentLength}
	resp.Body = body
	if body.left == 0 {
		body.finish()
		resp.Body = http.NoBody
	}
	return resp, true, nil
}

// callBody is the body of a response.
type callBody struct {
	*call
	left  int64 // bytes to come, of the present piece if the length is unknown; -1 before its first piece
	piece bool  // the length is unknown
	ended bool
	err   error
}

// Read reads at most to the end of the body.
func (b *callBody) Read(p []byte) (int, error) {
	if b.err != nil || len(p) == 0 {
		return 0, b.err
	}
	if b.left < 0 || b.piece && b.left == 0 {
		var size [4]byte
		if _, b.err = io.ReadFull(b.conn, size[:]); b.err != nil {
			return 0, b.failed()
		}
		if b.piece, b.left = true, int64(binary.LittleEndian.Uint32(size[:])); b.left == 0 {
			b.finish()
			return 0, b.err
		}
	}
	n, err := b.conn.Read(p[:min(int64(len(p)), b.left)])
	if b.left -= int64(n); b.left == 0 && !b.piece {
		b.finish()
	} else if err != nil {
		b.err = err
		return n, b.failed()
	}
	return n, nil
}

func (b *callBody) failed() error {
	if err := b.ctx.Err(); err != nil {
		b.err = err
	} else if errors.Is(b.err, io.EOF) {
		b.err = io.ErrUnexpectedEOF
	}
	return b.err
}

// finish gives the connection back.
func (b *callBody) finish() {
	b.err = io.EOF
	if b.ended {
		return
	}
	if b.ended = true; b.stop() {
		b.of.give(b.node, b.conn)
	} else {
		b.conn.Close() //nolint:errcheck // the context has ended after the last byte
	}
}

// Close closes the connection unless the whole body was read.
func (b *callBody) Close() error {
	if !b.ended {
		b.ended = true
		b.abandon()
	}
	if b.err == nil {
		b.err = net.ErrClosed
	}
	return nil
}
