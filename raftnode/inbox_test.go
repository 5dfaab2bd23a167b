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

func TestProposalsThatComeDuringARoundWaitForItAndAreAllRecorded(t *testing.T) {
	t.Parallel()
	var slow atomic.Bool
	goOn := make(chan struct{})
	r := newRig(t, func(c *Config) {
		c.Timing.Disk = time.Hour
		c.FS = vfs.Hooked(vfs.OS{}, func(op vfs.Op) error {
			if op.Name == "datasync" && strings.Contains(op.Path, "journal") && slow.Load() {
				<-goOn
			}
			return nil
		})
	})
	r.form(1)
	ctx := testContext(t, 60*time.Second)
	lead := r.leader(ctx)
	if err := lead.Propose(ctx, set("first", 1)); err != nil {
		t.Fatal(err)
	}
	box := lead.live.inbox
	state := func(recorders, queued int) func() bool {
		return func() bool {
			box.mu.Lock()
			defer box.mu.Unlock()
			return box.recorders == recorders && len(box.queue) == queued
		}
	}
	var all sync.WaitGroup
	count := 0
	propose := func(n int) {
		for range n {
			count++
			cmd := set(fmt.Sprint("b", count), 7)
			all.Go(func() {
				if err := lead.Propose(ctx, cmd); err != nil {
					t.Error(err)
				}
			})
		}
	}
	eventually(ctx, t, "the first round has ended", state(0, 0))
	slow.Store(true)
	propose(1)
	eventually(ctx, t, "a round is under way", state(1, 0))
	propose(maxBatch - 1)
	eventually(ctx, t, "the others wait", state(1, maxBatch-1))
	propose(1)
	eventually(ctx, t, "a full round has begun", state(2, 0))
	propose(3)
	eventually(ctx, t, "the last ones wait", state(2, 3))
	close(goOn)
	all.Wait()
	for i := range count {
		if got := get(t, lead, fmt.Sprint("b", i+1)); got != 7 {
			t.Errorf("proposal %d: %d", i+1, got)
		}
	}
	eventually(ctx, t, "all rounds have ended", state(0, 0))
}
