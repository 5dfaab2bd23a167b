package raftnode

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"hive/internal/vfs"
)

func TestABurstOfManyBatchesIsReplicatedToItsEnd(t *testing.T) {
	t.Parallel()
	var slow atomic.Bool
	goOn := make(chan struct{})
	r := newRig(t, func(c *Config) {
		c.Timing = Timing{Heartbeat: 2 * time.Second, Disk: time.Hour, RPC: time.Hour}
		follower := c.Node != "n-1"
		c.FS = vfs.Hooked(vfs.OS{}, func(op vfs.Op) error {
			if follower && op.Name == "datasync" && strings.Contains(op.Path, "journal") && slow.Load() {
				<-goOn
			}
			return nil
		})
	})
	lead := r.form(2)[0] // of two followers, the one that falls behind would be noticed
	release := sync.OnceFunc(func() { close(goOn) })
	t.Cleanup(release)
	ctx := testContext(t, 50*time.Second)
	if err := lead.Propose(ctx, set("first", 1)); err != nil {
		t.Fatal(err)
	}

	const burst = 8 * maxBatch
	before := lead.live.raft.LastIndex()
	slow.Store(true)
	var failed atomic.Int64
	var all sync.WaitGroup
	for i := range burst {
		all.Go(func() {
			if lead.Propose(ctx, set(fmt.Sprint("b", i), 7)) != nil {
				failed.Add(1)
			}
		})
	}
	eventually(ctx, t, "all full rounds are in the leader's log", func() bool { return lead.live.raft.LastIndex() > before+burst-maxBatch })
	release()
	all.Wait()
	if n := failed.Load(); n > 0 {
		t.Fatalf("%d of %d proposals failed", n, burst)
	}
	r.compare()
}

func TestEntriesThatNoFollowerReceivedAreSentAgain(t *testing.T) {
	tune := func(c *Config) { c.Timing = Timing{Heartbeat: 2 * time.Second, Disk: time.Hour} }
	simulate(t, tune, func(t *testing.T, r *rig) {
		lead := r.form(3)[0]
		ctx := testContext(t, 50*time.Second)
		if err := lead.Propose(ctx, set("first", 1)); err != nil {
			t.Fatal(err)
		}
		term := lead.live.raft.CurrentTerm()

		const losses = 6
		left := r.net.lose("unlucky", losses)
		if err := lead.Propose(ctx, set("unlucky", 7)); err != nil {
			t.Fatal(err)
		}
		if n := left(); n != 0 {
			t.Errorf("only %d of %d messages were lost", losses-n, losses)
		}
		if now := lead.live.raft.CurrentTerm(); now != term {
			t.Errorf("it took an election: term %d, was %d", now, term)
		}
		r.compare()
	})
}

func TestNoRequestOnAFollowerWaitsForATimer(t *testing.T) {
	simulate(t, nil, func(t *testing.T, r *rig) {
		nodes := r.form(3)
		ctx := testContext(t, time.Minute)
		time.Sleep(5 * time.Second) // retries from the joins
		start := time.Now()
		for i := range uint64(60) {
			writer, reader := nodes[i%3], nodes[(i+1)%3]
			if err := errors.Join(writer.Propose(ctx, set("b", i)), reader.ReadIndex(ctx)); err != nil {
				t.Fatal(err)
			}
		}
		if waited := time.Since(start); waited != 0 {
			t.Errorf("requests waited %v for timers", waited)
		}
	})
}

func TestALateFollowerLearnsOfTheCommitWhenItHasTheEntry(t *testing.T) {
	var delay atomic.Int64
	tune := func(c *Config) {
		c.FS = vfs.Hooked(vfs.OS{}, func(op vfs.Op) error {
			if c.Node == "n-3" && op.Name == "datasync" {
				time.Sleep(time.Duration(delay.Swap(0)))
			}
			return nil
		})
	}
	simulate(t, tune, func(t *testing.T, r *rig) {
		late := r.form(3)[2]
		time.Sleep(time.Minute) // until the journal is idle
		delay.Store(int64(time.Microsecond))
		start := time.Now()
		err := late.Propose(testContext(t, time.Minute), set("b", 1))
		if took := time.Since(start); err != nil || took != time.Microsecond {
			t.Errorf("a write with a sync of 1µs took %v: %v", took, err)
		}
	})
}

func TestNodeThatWasAwayCatchesUpInAnIdleGroup(t *testing.T) {
	simulate(t, nil, func(t *testing.T, r *rig) {
		r.form(3)
		ctx := testContext(t, time.Hour)
		for _, away := range []time.Duration{time.Second, 30 * time.Second, 35 * time.Second} {
			lead, m := r.leader(ctx), r.follower(ctx)
			dir := r.kill(m)
			if err := lead.Propose(ctx, set("b", uint64(away))); err != nil {
				t.Fatal(err)
			}
			last := lead.live.raft.LastIndex()
			time.Sleep(away)
			back := r.start(m.id, dir, m.boot)
			time.Sleep(2 * time.Second)
			if get(t, back, "b") != uint64(away) {
				t.Errorf("away for %v: not caught up after 2 s", away)
			}
			if now := lead.live.raft.LastIndex(); now != last {
				t.Errorf("the idle log grew from %d to %d", last, now)
			}
		}
	})
}
