package raftnode

import (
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
	t.Parallel()
	r := newRig(t, func(c *Config) { c.Timing = Timing{Heartbeat: 2 * time.Second, Disk: time.Hour} })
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
}
