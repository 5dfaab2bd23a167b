package nbd

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"
)

// These limits bound the memory of one connection: the buffers of its waiting requests, its input buffer, and at most
// three batches.
const (
	inFlight  = 64 << 20
	inputSize = 256 << 10
	batchSize = 80 << 10 // one reply of smallMax bytes, or some twenty small ones
	batches   = 3
)

// conn is a client's connection. Its reader, which is the goroutine of serve, receives requests and answers those that
// need no waiting. It passes the others to workers.
type conn struct {
	srv  *Server
	nc   net.Conn
	gone chan struct{} // closed when the connection and all its requests have ended

	serving bool         // in the transmission phase; guarded by srv.mu
	ending  atomic.Bool  // no more requests are received
	told    atomic.Int64 // the export's size that the client knows

	// These are set by the handshake.
	export     Export
	quick      Quick        // nil if the device does not implement it
	quickFlush QuickFlusher // nil if the device does not implement it
	earlyFlush EarlyFlusher // likewise
	structured bool
	allocation bool // base:allocation was chosen

	in     input
	out    output
	batch  []byte      // replies of the reader that are not yet sent
	free   chan []byte // for the next batches; nil elements are not yet allocated
	serial int         // writes and flushes in a row that came alone, up to serialAfter
	budget budget
	slots  chan struct{} // has one element for each request in a worker
	work   sync.WaitGroup
	ctx    context.Context // context of the requests
	cancel context.CancelFunc
	failed atomic.Bool // the device has failed and that was logged
}

func newConn(s *Server, nc net.Conn) *conn {
	c := &conn{srv: s, nc: nc, gone: make(chan struct{})}
	c.in = input{src: nc, before: c.flush, buf: make([]byte, 4<<10)}
	return c
}

// serve runs a connection until ctx ends or the client disconnects.
func (s *Server) serve(ctx context.Context, c *conn) {
	defer s.remove(c)
	c.ctx, c.cancel = context.WithCancel(context.WithoutCancel(ctx))
	ended := make(chan struct{})
	stop := context.AfterFunc(ctx, func() {
		defer close(ended)
		c.drain()
	})
	defer func() {
		if !stop() {
			<-ended
		}
	}()
	defer c.cancel() // ends the wait in drain
	err := c.handshake(ctx)
	if err != nil {
		if !errors.Is(err, errNoExport) {
			s.cfg.Log.Debug("nbd: no handshake", "error", err)
		}
		c.close()
		return
	}
	log := s.cfg.Log.With("export", c.export.Name)
	log.Info("nbd: client connected", "structured", c.structured)
	c.start()
	c.finish(c.transmit(), log)
}

// drain ends a connection after Run's context has ended. It receives no more requests and sets short deadlines.
func (c *conn) drain() {
	now := time.Now()
	if err := errors.Join(c.nc.SetReadDeadline(now), c.nc.SetWriteDeadline(now.Add(c.srv.cfg.Drain))); err != nil {
		return // closed already
	}
	select {
	case <-time.After(c.srv.cfg.Drain):
		c.cancel()
	case <-c.ctx.Done():
	}
}

// start creates what only the transmission phase needs.
func (c *conn) start() {
	c.quick, _ = c.export.Device.(Quick)
	c.quickFlush, _ = c.export.Device.(QuickFlusher)
	c.earlyFlush, _ = c.export.Device.(EarlyFlusher)
	big := make([]byte, inputSize)
	c.in.w = copy(big, c.in.buf[c.in.r:c.in.w])
	c.in.r, c.in.buf = 0, big
	c.free = make(chan []byte, batches)
	for range batches {
		c.free <- nil
	}
	c.newBatch()
	c.budget = budget{limit: inFlight, less: make(chan struct{}, 1)}
	c.slots = make(chan struct{}, c.srv.cfg.Workers)
	c.out = output{nc: c.nc, written: c.written, broken: c.broken}
}

func (c *conn) newBatch() {
	if c.batch = <-c.free; c.batch == nil {
		c.batch = make([]byte, 0, batchSize)
	}
}

// flush sends the batch.
func (c *conn) flush() {
	if len(c.batch) > 0 {
		c.send(reply{})
	}
}

// send sends the reader's own replies, then r.
func (c *conn) send(r reply) {
	r.batch = c.batch
	c.out.send(r)
	c.newBatch()
}

// written releases the memory of a reply.
func (c *conn) written(r reply) {
	if r.buf != nil {
		c.put(r.buf)
	}
	if r.batch != nil {
		c.free <- r.batch[:0]
	}
}

// broken closes a connection that cannot be written to.
func (c *conn) broken(error) {
	c.cancel()
	c.close()
}

// close closes the connection, which may be closed already. Nobody can act on an error of closing a socket, so it is
// ignored.
func (c *conn) close() {
	if err := c.nc.Close(); err != nil && !errors.Is(err, net.ErrClosed) {
		c.srv.cfg.Log.Debug("nbd: closing", "error", err)
	}
}

// get returns a buffer for n bytes. It waits until the connection's budget has room. Only the reader calls it.
func (c *conn) get(n int) *buffer {
	b := c.srv.pool.get(n)
	if size := len(b.full); !c.budget.try(size) {
		c.flush()
		c.budget.take(size)
	}
	return b
}

func (c *conn) put(b *buffer) {
	size := len(b.full)
	c.srv.pool.put(b)
	c.budget.give(size)
}

// finish answers the running requests, unless the client is gone, and closes the connection. err is the reason for
// which no more requests are received.
func (c *conn) finish(err error, log *slog.Logger) {
	c.ending.Store(true)
	if err != nil && !errors.Is(err, os.ErrDeadlineExceeded) && (!errors.Is(err, io.EOF) || closed(c.nc)) {
		c.cancel()
	}
	c.flush()
	c.work.Wait()
	c.close()
	switch {
	case err == nil, errors.Is(err, os.ErrDeadlineExceeded):
		log.Info("nbd: client disconnected")
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF), errors.Is(err, net.ErrClosed):
		log.Info("nbd: connection lost")
	default:
		log.Info("nbd: connection lost", "error", err)
	}
}

// tell logs the first error of the device on this connection. A failing device would cause many more.
func (c *conn) tell(r request, err error) {
	if c.ctx.Err() == nil && c.failed.CompareAndSwap(false, true) {
		c.srv.cfg.Log.Error("nbd: request failed; further failures for this client will not be logged", "export", c.export.Name,
			"command", r.Type, "offset", r.Offset, "length", r.Length, "error", err)
	}
}
