package shard

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"hive/fsm"
	"hive/internal/vfs"
)

// parcels makes small shards, and collects what becomes of them.
type parcels struct {
	t       *testing.T
	results chan error
	ids     []ID
}

func newParcels(t *testing.T) *parcels {
	return &parcels{t: t, results: make(chan error, 4*maxParcels)}
}

func (x *parcels) next(ctx context.Context) parcel {
	id := testID(len(x.ids) + 1)
	x.ids = append(x.ids, id)
	return parcel{makeRecord(&pools{}, id, 0, 0, true, 2000), ctx, func(err error) { x.results <- err }}
}

func (x *parcels) batch(n int) (out []parcel) {
	for range n {
		out = append(out, x.next(x.t.Context()))
	}
	return out
}

// failures waits for n results, and returns those that are errors.
func (x *parcels) failures(n int) (out []error) {
	for range n {
		if err := <-x.results; err != nil {
			out = append(out, err)
		}
	}
	return out
}

// durable counts the shards that a disk has after a loss of power.
func (x *parcels) durable(r *rig, node fsm.NodeID) (n int) {
	crashed := r.disks[node].CrashClone(nil)
	r.close(node)
	r.disks[node] = crashed
	s := r.open(node)
	for _, id := range x.ids {
		if held, _ := s.local.shardHeld(id, 0); held.Whole {
			n++
		}
	}
	return n
}

// busy makes it look as if a batch had left for a node at that time.
func busy(s *Store, node fsm.NodeID, left time.Time) *courier {
	c := &courier{carriers: 1, left: left}
	s.couriers.Store(node, c)
	return c
}

func TestShardsThatWaitForABatchShareOneSync(t *testing.T) {
	for _, to := range []fsm.NodeID{"n-a", "n-b"} {
		var syncs atomic.Int32
		r := newRig(t, 3, overHTTP, func(r *rig) {
			r.fs = func(_ fsm.NodeID, mem *vfs.Mem) vfs.FS {
				return vfs.Hooked(mem, func(op vfs.Op) error {
					if op.Name == "datasync" {
						syncs.Add(1)
					}
					return nil
				})
			}
		})
		r.put("n-a", "begins the segments", random(1, 10))
		s, x := r.stores["n-a"], newParcels(t)
		c := busy(s, to, time.Now().Add(time.Hour))
		for _, p := range x.batch(10) {
			s.post(to, p)
		}
		syncs.Store(0)
		s.carry(to, c)
		if failed := x.failures(10); len(failed) > 0 || syncs.Load() != 1 || c.carriers != 0 {
			t.Errorf("to %s: %d syncs, %d carriers left, %v", to, syncs.Load(), c.carriers, failed)
		}
		if n := x.durable(r, to); n != 10 {
			t.Errorf("%s has %d shards after a loss of power", to, n)
		}
	}
}

func TestNeitherAFullBatchNorOneBehindAHangingRequestWaits(t *testing.T) {
	r := newRig(t, 3)
	s, x := r.stores["n-a"], newParcels(t)
	busy(s, "n-b", time.Now().Add(time.Hour))
	for _, p := range x.batch(maxParcels) {
		s.post("n-b", p)
	}
	busy(s, "n-c", time.Now().Add(-2*overtakeAfter))
	s.post("n-c", x.next(t.Context()))
	if failed := x.failures(maxParcels + 1); len(failed) > 0 {
		t.Error(failed)
	}
}

// singly is a node of a version that knows no batches.
type singly struct{ Peers }

func (p singly) PutAll(ctx context.Context, node fsm.NodeID, _ []*Put) error {
	_, err := p.Peers.(HTTPPeers).ask(ctx, node, "/shard/unknown", bytesBody("x"))
	return err
}

func TestANodeThatKnowsNoBatchesGetsEachShardAndStaysInUse(t *testing.T) {
	r := newRig(t, 3, overHTTP)
	s, x := r.stores["n-a"], newParcels(t)
	s.cfg.Peers = singly{r.peers()}
	s.deliverAll("n-b", x.batch(5))
	if failed := x.failures(5); len(failed) > 0 || !s.takes("n-b") || x.durable(r, "n-b") != 5 {
		t.Errorf("%v; in use: %v", failed, s.takes("n-b"))
	}
}

func TestAShardThatIsRefusedFailsNoOtherOfItsBatch(t *testing.T) {
	transports(t, 3, func(t *testing.T, r *rig) {
		x := newParcels(t)
		batch := x.batch(5)
		r.stores["n-b"].local.buried.add(x.ids[2])
		r.stores["n-a"].deliverAll("n-b", batch)
		if failed := x.failures(5); len(failed) != 1 || x.durable(r, "n-b") != 4 {
			t.Error(failed)
		}
	})
}

func TestABatchEndsWhenAllItsWritersHaveGivenUp(t *testing.T) {
	r := newRig(t, 3)
	r.faults.set(r.faults.hung, "n-b", true)
	x := newParcels(t)
	first, giveUpFirst := context.WithCancel(t.Context())
	second, giveUpSecond := context.WithCancel(t.Context())
	giveUpFirst()
	go r.stores["n-a"].deliverAll("n-b", []parcel{x.next(first), x.next(second)})
	until(t, "the batch has left", func() bool { return r.faults.count("n-b") > 0 })
	if len(x.results) > 0 {
		t.Fatal("it has ended although a writer waits:", <-x.results)
	}
	giveUpSecond()
	if failed := x.failures(2); len(failed) != 2 || !errors.Is(failed[1], context.Canceled) {
		t.Error(failed)
	}
}
