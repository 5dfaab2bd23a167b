package qlog

import (
	"context"
	"net"
	"sync"
	"testing"
	"time"

	"hive/fsm"
)

// trailingConn lets a write pass only after the owner has appended twice as many bytes, or has stopped for a while. So
// the replica is slower than the writer on every host.
type trailingConn struct {
	net.Conn
	log *Log
}

func (c trailingConn) Write(p []byte) (int, error) {
	goal := c.log.r.appendedBytes() + 2*int64(len(p))
	ctx, cancel := context.WithTimeout(c.log.ctx, lagPause/2)
	defer cancel()
	if err := c.log.await(ctx, func() bool { return c.log.r.appendedBytes() >= goal }); err != nil && ctx.Err() == nil {
		return 0, err
	}
	return c.Conn.Write(p)
}

func TestANewReplicaCatchesUpWithAFasterWriter(t *testing.T) {
	const size, limit = 64 << 10, 128 << 20
	b := newBed(t, 2)
	cfg := b.config("n-a", 1)
	cfg.Replicas = []fsm.NodeID{"n-a"}
	var l *Log
	cfg.Dial = func(ctx context.Context, node fsm.NodeID) (net.Conn, error) {
		conn, err := b.dial("n-a")(ctx, node)
		return trailingConn{conn, l}, err
	}
	l, _, err := b.tryOwner(cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer b.close(l)
	for i := range joinLag / size {
		add(t, l, i, size)
	}
	mustSync(t, l)

	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	var writer sync.WaitGroup
	defer writer.Wait()
	defer cancel()
	writer.Go(func() {
		defer cancel()
		for i := 0; ctx.Err() == nil && l.r.appendedBytes() < limit; i++ {
			add(t, l, i, size)
			mustSync(t, l)
		}
	})
	if err := l.fill(ctx, b.ids()); err != nil {
		t.Fatalf("after %d MiB: %v", l.r.appendedBytes()>>20, err)
	}
	// Flushes wait for these bytes in the joint phase.
	l.mu.Lock()
	defer l.mu.Unlock()
	if behind := l.r.appendedBytes() - l.links()[0].sent; behind > 3*joinLag {
		t.Errorf("the new replica is %d MiB behind", behind>>20)
	}
}
