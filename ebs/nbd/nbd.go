// Package nbd serves block devices over the NBD protocol. It supports the fixed newstyle handshake, simple and
// structured replies, and many concurrent requests on each connection. It uses the protocol package of
// github.com/pojntfx/go-nbd.
//
// The package never stores data and knows no volumes. It does not authenticate clients: everyone who can open the
// socket can use the exports.
package nbd

import (
	"context"
	"errors"
	"log/slog"
	"math/bits"
	"net"
	"sync"
	"syscall"
	"time"
)

// Device is the block device of an export. Its methods must be safe for concurrent use. The server has checked that
// offsets and lengths, in bytes, are inside of [0,Size) and multiples of 512.
//
// A context ends when the client has disconnected or when the server's time to end is over. A method may then return
// early, because the client has not received a reply.
//
// The client receives the errors syscall.Errno EIO, ENOSPC, EPERM, EINVAL and ESHUTDOWN (found by errors.As) as they
// are, and all others as EIO.
type Device interface {
	// Size returns the device's length, a multiple of 512. It may grow.
	Size() int64
	ReadAt(ctx context.Context, p []byte, off int64) error
	// WriteAt must not keep p after it returns. With fua, the bytes must then be durable.
	WriteAt(ctx context.Context, p []byte, off int64, fua bool) error
	// Zero makes n bytes read as zero. With punch they may become a hole: the client did not set NBD_CMD_FLAG_NO_HOLE.
	// It must be fast for any n, because the server announces that to clients.
	Zero(ctx context.Context, off, n int64, fua, punch bool) error
	// Trim is a hint that n bytes are no longer needed. The device decides what they read as.
	Trim(ctx context.Context, off, n int64, fua bool) error
	// Flush returns when every write that was answered before the call, on any connection, is durable.
	Flush(ctx context.Context) error
	// Extents describes n bytes from off on, in order and without gaps: which are holes, and which read as zero. It
	// stops when yield returns false. An extent may extend beyond off+n.
	Extents(ctx context.Context, off, n int64, yield func(length int64, hole, zero bool) bool) error
}

// Quick is implemented by devices that can sometimes answer from memory without waiting. TryRead and TryWrite return
// false if they would have to wait. They must have no effect then, and the request goes to a worker.
type Quick interface {
	TryRead(p []byte, off int64) bool
	TryWrite(p []byte, off int64) bool
}

// QuickFlusher is implemented by devices that can tell without waiting whether everything is durable already. If
// TryFlush returns false, Flush is called.
type QuickFlusher interface {
	TryFlush() bool
}

// EarlyFlusher is implemented by devices that predict flushes. It is used for a client that has sent only writes and flushes for a
// while, each after the answer to the one before. The connection's reader then has nothing else to do, and no other thread need be woken.
type EarlyFlusher interface {
	// ClaimFlush reports whether a flush will probably follow the next write. If so, the device leaves its beginning to the caller.
	ClaimFlush() bool
	// FlushEarly tries to make all writes durable. The flush that follows reports a failure.
	FlushEarly()
}

// Export is a device with its name and properties.
type Export struct {
	Name, Description string // at most 4096 bytes each, UTF-8
	Device            Device
	ReadOnly          bool
	MinBlock          uint32 // alignment of offsets and lengths in bytes, a power of two from 512 on; 0 is 512
	PreferredBlock    uint32 // a power of two; 0 is 4096, or MinBlock if that is more
	MaxPayload        uint32 // maximum length of one READ or WRITE; 0 is 32 MiB
}

// Config configures a Server.
type Config struct {
	// Exports returns the present exports. It is called each time that a client lists or chooses exports.
	Exports func() []Export
	// Workers is how many requests of one connection may wait in the device at the same time; 0 is 128. Requests that
	// need no waiting do not use a worker.
	Workers int
	Log     *slog.Logger
	// MultiConn tells clients that they may spread requests over several connections. That is safe for a device that
	// fulfils the contract of Device.Flush: a flush on one connection covers the writes answered on all.
	MultiConn bool
	// Handshake is how long a client may take to choose its export; 0 is 30 s.
	Handshake time.Duration
	// Drain is how long running requests, and clients that read the replies, have after Run's context has ended; 0 is
	// 10 s.
	Drain time.Duration
}

// Server serves exports to NBD clients.
type Server struct {
	cfg  Config
	pool pool

	mu    sync.Mutex // guards the fields below
	conns map[*conn]struct{}
	idle  chan struct{} // closed while there is no connection
}

// New creates a server. It does nothing before Run.
func New(cfg Config) *Server {
	if cfg.Workers <= 0 {
		cfg.Workers = 128
	}
	if cfg.Handshake <= 0 {
		cfg.Handshake = 30 * time.Second
	}
	if cfg.Drain <= 0 {
		cfg.Drain = 10 * time.Second
	}
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	s := &Server{cfg: cfg, conns: map[*conn]struct{}{}, idle: make(chan struct{})}
	close(s.idle)
	return s
}

// Run accepts connections from l until ctx ends. It then closes l, answers the requests that it has received, closes
// the connections and returns nil. It may run for several listeners at the same time. It returns an error if accepting
// fails.
func (s *Server) Run(ctx context.Context, l net.Listener) error {
	ctx, cancel := context.WithCancel(ctx)
	var all sync.WaitGroup
	closed := make(chan error, 1)
	defer func() {
		cancel()
		all.Wait()
	}()
	context.AfterFunc(ctx, func() { closed <- l.Close() })
	for {
		nc, err := l.Accept()
		switch {
		case err == nil:
			c := s.open(nc)
			all.Go(func() { s.serve(ctx, c) })
		case ctx.Err() != nil:
			return <-closed
		case !passing(err):
			cancel()
			return errors.Join(err, <-closed)
		default:
			s.cfg.Log.Warn("nbd: cannot accept", "error", err)
			select {
			case <-time.After(100 * time.Millisecond):
			case <-ctx.Done():
			}
		}
	}
}

// Serve serves one connection like Run, and closes it. It returns when the last request has returned from the device.
func (s *Server) Serve(ctx context.Context, nc net.Conn) { s.serve(ctx, s.open(nc)) }

// passing reports whether accepting may succeed later, because the process or the system is short of a resource.
func passing(err error) bool {
	for _, e := range []syscall.Errno{syscall.EMFILE, syscall.ENFILE, syscall.ENOBUFS, syscall.ENOMEM, syscall.ECONNABORTED} {
		if errors.Is(err, e) {
			return true
		}
	}
	return false
}

// Connections returns how many clients are connected, including those in the handshake. A client that has disconnected
// counts until its last request has returned from the device.
func (s *Server) Connections() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.conns)
}

// Renew ends the connections whose export has grown since, after their running requests. The protocol tells a client the
// size only at the beginning of a connection, so the client has to connect again.
func (s *Server) Renew() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for c := range s.conns {
		if c.serving && c.told.Load() < size(c.export) {
			_ = c.nc.SetReadDeadline(time.Now()) // fails only if the connection is closed already
		}
	}
}

// Idle waits until there is no connection. It returns ctx's error if ctx ends first.
func (s *Server) Idle(ctx context.Context) error {
	s.mu.Lock()
	idle := s.idle
	s.mu.Unlock()
	select {
	case <-idle:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (s *Server) open(nc net.Conn) *conn {
	c := newConn(s, nc)
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.conns) == 0 {
		s.idle = make(chan struct{})
	}
	s.conns[c] = struct{}{}
	return c
}

func (s *Server) remove(c *conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.conns, c)
	close(c.gone)
	if len(s.conns) == 0 {
		close(s.idle)
	}
}

// exports returns the configured exports with defaults filled in.
func (s *Server) exports() []Export {
	all := s.cfg.Exports()
	out := make([]Export, len(all))
	for i, e := range all {
		e.MinBlock = max(e.MinBlock, sector)
		if bits.OnesCount32(e.MinBlock) != 1 {
			e.MinBlock = 1 << bits.Len32(e.MinBlock) // the next power of two is a valid multiple
		}
		if e.PreferredBlock == 0 {
			e.PreferredBlock = 4096
		}
		e.PreferredBlock = max(e.PreferredBlock, e.MinBlock)
		if e.MaxPayload == 0 || e.MaxPayload > maxPayload {
			e.MaxPayload = maxPayload
		}
		e.MaxPayload = max(e.MaxPayload&^(e.MinBlock-1), e.MinBlock)
		out[i] = e
	}
	return out
}

// export finds an export by its exact name.
func (s *Server) export(name string) (Export, bool) {
	for _, e := range s.exports() {
		if e.Name == name {
			return e, true
		}
	}
	return Export{}, false
}

// afterPredecessors waits for earlier connections to the same export whose clients have disconnected. Otherwise, a
// remaining write of a dead client could overwrite data that its successor has written since.
func (s *Server) afterPredecessors(ctx context.Context, c *conn) error {
	s.mu.Lock()
	var wait []*conn
	for other := range s.conns {
		if other != c && other.serving && other.export.Name == c.export.Name && (other.ending.Load() || hungUp(other.nc)) {
			wait = append(wait, other)
		}
	}
	s.mu.Unlock()
	for _, other := range wait {
		select {
		case <-other.gone:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	s.mu.Lock()
	c.serving = true
	s.mu.Unlock()
	return nil
}
