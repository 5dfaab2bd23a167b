package shard

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"hive/fsm"
)

// A small shard costs less than the request and the sync that it needs. So each node has one batch of them under way from this
// one. Those that come meanwhile wait, as they would for the running sync over there, and then share a request and a sync. A shard
// that comes alone leaves at once.
const (
	// maxParcel is the longest shard that travels with others, in bytes.
	maxParcel = blockSize / 2
	// maxParcels is the size of a batch. A full one does not wait.
	maxParcels = 32
	// overtakeAfter is how long a batch may keep others waiting. Its connection may be the only one that hangs.
	overtakeAfter = 100 * time.Millisecond
)

// parcel is a record that waits for its batch.
type parcel struct {
	*Put
	ctx  context.Context //nolint:containedctx // ends when the writer has given the record up
	done func(error)
}

// courier has the small shards for one node.
type courier struct {
	mu       sync.Mutex // guards what is below
	waiting  []parcel
	carriers int       // goroutines that send batches
	left     time.Time // when the last batch left
}

// post sends a record to a node, which can be this one, and calls done with the result. It does not wait.
func (s *Store) post(node fsm.NodeID, p parcel) {
	if !p.final || p.seq > 0 || p.length > maxParcel {
		go s.deliver(node, p)
		return
	}
	known, ok := s.couriers.Load(node)
	if !ok {
		known, _ = s.couriers.LoadOrStore(node, &courier{})
	}
	c := known.(*courier) //nolint:forcetypeassert // the map has nothing else
	c.mu.Lock()
	defer c.mu.Unlock()
	c.waiting = append(c.waiting, p)
	if c.carriers == 0 || len(c.waiting)%maxParcels == 0 || time.Since(c.left) > overtakeAfter {
		c.carriers, c.left = c.carriers+1, time.Now()
		go s.carry(node, c)
	}
}

// deliver sends a record by itself.
func (s *Store) deliver(node fsm.NodeID, p parcel) {
	p.done(s.put(p.ctx, node, p.Put))
}

// carry sends batches until no parcel waits.
func (s *Store) carry(node fsm.NodeID, c *courier) {
	for {
		switch batch := c.next(); len(batch) {
		case 0:
			return
		case 1:
			s.deliver(node, batch[0])
		default:
			s.deliverAll(node, batch)
		}
	}
}

// next returns the next batch. If it is empty, the carrier has ended.
func (c *courier) next() []parcel {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := min(len(c.waiting), maxParcels)
	batch := c.waiting[:n:n]
	if c.waiting = c.waiting[n:]; len(c.waiting) == 0 {
		c.waiting = nil
	}
	if c.left = time.Now(); n == 0 {
		c.carriers--
	}
	return batch
}

// deliverAll sends records in one request. If that fails, each is sent by itself and gets an answer of its own: the cause may be
// one of them, one of several disks, or a node whose version knows no batches.
func (s *Store) deliverAll(node fsm.NodeID, batch []parcel) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(batch[0].ctx))
	defer cancel()
	var wanted atomic.Int32
	wanted.Store(int32(len(batch)))
	records := make([]*Put, len(batch))
	for i, p := range batch {
		records[i] = p.Put
		defer context.AfterFunc(p.ctx, func() {
			if wanted.Add(-1) == 0 {
				cancel()
			}
		})()
	}
	var err error
	if node == s.cfg.Node {
		err = s.local.putAll(ctx, records)
	} else {
		err = s.cfg.Peers.PutAll(ctx, node, records)
	}
	for _, p := range batch {
		switch {
		case err == nil || errors.Is(err, ErrHangs): // a disk that hangs still has the record's buffer
			p.done(err)
		case p.ctx.Err() != nil:
			p.done(p.ctx.Err())
		default:
			go s.deliver(node, p)
		}
	}
}
