package ebs

import (
	"context"
	"errors"
	"net"
	"sync"
	"syscall"

	"hive/ebs/nbd"
	"hive/ebs/qlog"
)

// session is one guest's connection to a hub. It implements nbd.Device, and differs from the device of a volume with one guest in two ways,
// because the guest outlives the volume's owner:
//
//   - It answers only with what a majority of the log's copies has synced. A guest counts on every answered write and on everything that it
//     has read, and never learns that the owner has changed.
//   - It never answers that the volume has another owner, which the guest would see as an I/O error. It closes the connection, and the client
//     repeats its requests on the next one.
type session struct {
	device device
	hub    *hub
	seat   seat
	hangUp func() // closes the connection
	life   context.Context
	stop   context.CancelFunc
	right  right // guarded by the hub's mu

	changing sync.RWMutex // held for reading while a write of the session is on its way into the log
}

// serve speaks NBD until the connection or the session ends.
func (s *session) serve(conn net.Conn) {
	e := nbd.Export{Name: string(s.seat.Volume), Description: "volume " + string(s.seat.Volume), Device: s}
	same := e
	same.Name = "" // for clients that name no export
	server := nbd.New(nbd.Config{Exports: func() []nbd.Export { return []nbd.Export{e, same} }, Log: s.hub.v.slog.With("from", s.seat.Node)})
	server.Serve(s.life, conn)
}

// end closes the connection, and returns when no write of the session can reach the log any more.
func (s *session) end() {
	s.hangUp() // first, so that requests that are broken off get no answer
	s.stop()
	s.changing.Lock() // waits for the writes that have begun
	defer s.changing.Unlock()
}

// do runs a request once the session has the right that it needs, and waits until what it has written or seen is durable.
func (s *session) do(ctx context.Context, needs right, request func(context.Context) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(s.life, cancel)()
	err := s.await(ctx, needs)
	if err == nil {
		err = request(ctx)
	}
	if err == nil {
		err = errnoOf(s.durable(ctx, needs))
	}
	if err != nil && (errors.Is(err, syscall.ESHUTDOWN) || ctx.Err() != nil || s.hub.v.failed.Load()) {
		s.hangUp()
	}
	return err
}

// durable waits until a majority of the log's copies has every write so far. Only a write's wait counts as a flush in the metrics.
func (s *session) durable(ctx context.Context, needs right) error {
	if needs == mayWrite {
		return s.hub.v.sync(ctx)
	}
	err := s.hub.v.log.Sync(ctx)
	if errors.Is(err, qlog.ErrFailed) {
		s.hub.v.fail(err)
	}
	return err
}

// await waits until the session has a right. The rights count only under this node's lease: a node is recorded as absent a whole lease
// before its instances are given up, so an owner with a lease knows of that in time.
func (s *session) await(ctx context.Context, needs right) error {
	for {
		if err := s.hub.v.hold(ctx); err != nil {
			return errnoOf(err)
		}
		has, changed := s.hub.rightNow(s)
		switch {
		case has == noRight:
			return errnoOf(ErrNotOwner)
		case has >= needs:
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// change is do for a request that changes the volume.
func (s *session) change(ctx context.Context, request func(context.Context) error) error {
	return s.do(ctx, mayWrite, func(ctx context.Context) error {
		s.changing.RLock()
		defer s.changing.RUnlock()
		if s.life.Err() != nil {
			return errnoOf(ErrNotOwner)
		}
		return request(ctx)
	})
}

// Size returns the volume's size.
func (s *session) Size() int64 { return s.device.Size() }

// ReadAt reads.
func (s *session) ReadAt(ctx context.Context, p []byte, off int64) error {
	return s.do(ctx, mayRead, func(ctx context.Context) error { return s.device.ReadAt(ctx, p, off) })
}

// WriteAt writes, always as if with FUA.
func (s *session) WriteAt(ctx context.Context, p []byte, off int64, _ bool) error {
	return s.change(ctx, func(ctx context.Context) error { return s.device.WriteAt(ctx, p, off, false) })
}

// Zero makes a range read as zeros.
func (s *session) Zero(ctx context.Context, off, n int64, _, punch bool) error {
	return s.change(ctx, func(ctx context.Context) error { return s.device.Zero(ctx, off, n, false, punch) })
}

// Trim makes a range read as zeros.
func (s *session) Trim(ctx context.Context, off, n int64, _ bool) error {
	return s.change(ctx, func(ctx context.Context) error { return s.device.Trim(ctx, off, n, false) })
}

// Flush has nothing to wait for: every answered write is durable.
func (s *session) Flush(context.Context) error { return nil }

// Extents yields data and holes.
func (s *session) Extents(ctx context.Context, off, n int64, yield func(length int64, hole, zero bool) bool) error {
	return s.do(ctx, mayRead, func(ctx context.Context) error { return s.device.Extents(ctx, off, n, yield) })
}
