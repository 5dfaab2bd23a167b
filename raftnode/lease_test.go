package raftnode

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"hive/fsm"
)

// One writer counts upwards while nodes are killed, cut off and hung: nobody reads by a lease less than what was acknowledged
// before.
func TestALeaseShowsWhatWasProposedEverywhere(t *testing.T) {
	t.Parallel()
	r := newRig(t, nil)
	r.form(3)
	ctx, cancel := context.WithTimeout(testContext(t, time.Minute), tormentFor)
	defer cancel()
	var acknowledged, reads atomic.Uint64
	var wg sync.WaitGroup
	each := func(do func(context.Context, *member)) {
		for ctx.Err() == nil {
			nodes := r.members()
			short, cancel := context.WithTimeout(ctx, 2*time.Second)
			do(short, nodes[rand.IntN(len(nodes))])
			cancel()
		}
	}
	wg.Go(func() {
		next := uint64(0)
		each(func(ctx context.Context, m *member) {
			next++
			write := set("k", next)
			write.Seq = next // one that was given up does not come after the next
			if err := m.ProposeEverywhere(ctx, write); err == nil {
				acknowledged.Store(next)
			}
		})
	})
	for range 6 {
		wg.Go(func() {
			each(func(ctx context.Context, m *member) {
				least := acknowledged.Load()
				if m.ReadLease(ctx) != nil {
					return
				}
				got, err := lookup(m, "k")
				if err == nil && got < least {
					t.Errorf("%s shows %d after %d was acknowledged", m.id, got, least)
				}
				reads.Add(1)
				time.Sleep(100 * time.Microsecond)
			})
		})
	}
	for rnd := rand.New(rand.NewPCG(uint64(time.Now().UnixNano()), 1)); ctx.Err() == nil; {
		torment(ctx, r, rnd)
	}
	wg.Wait()
	t.Logf("%d written, %d reads", acknowledged.Load(), reads.Load())
	if acknowledged.Load() < 10 || reads.Load() < 100 {
		t.Error("too few to tell anything")
	}
}

// A node that is cut off delays a proposal for no longer than its lease, and then reads nothing by it.
func TestALeaseEndsWithWhatWasProposedElsewhere(t *testing.T) {
	simulate(t, nil, func(t *testing.T, r *rig) {
		r.form(3)
		ctx := testContext(t, 60*time.Second)
		away := r.follower(ctx)
		rest := r.others(away)
		if err := rest[0].ProposeEverywhere(ctx, set("k", 1)); err != nil {
			t.Fatal(err)
		}
		if err := away.ReadLease(ctx); err != nil || get(t, away, "k") != 1 {
			t.Fatalf("read by a lease: %v, %d", err, get(t, away, "k"))
		}
		r.net.split([]fsm.NodeID{away.id}, ids(rest))
		if err := away.ReadLease(ctx); err != nil {
			t.Errorf("a lease is good without its leader: %v", err)
		}
		for value := uint64(2); value < 12; value++ { // all but the first find no lease
			if err := rest[1].ProposeEverywhere(ctx, set("k", value)); err != nil {
				t.Fatal(err)
			}
		}
		short, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		if err := away.ReadLease(short); !errors.Is(err, ErrNoLeader) {
			t.Errorf("read by a lease that is over: %v", err)
		}
		r.net.heal()
		if err := away.ReadLease(ctx); err != nil || get(t, away, "k") != 11 {
			t.Errorf("after the partition: %v, %d", err, get(t, away, "k"))
		}
	})
}
