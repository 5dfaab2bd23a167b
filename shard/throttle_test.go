package shard

import (
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"hive/internal/bubble"
	"hive/internal/vfs"
)

func TestAThrottleSavesNoCreditAndFollowsItsSetting(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var rate int64
		limit := newThrottle(func() int64 { return rate })
		for _, rate = range []int64{1000, 100} {
			time.Sleep(time.Hour)
			began := time.Now()
			for range rate {
				limit.wait(t.Context(), 1)
			}
			if took := time.Since(began); took < time.Second-2*maxBurst || took > time.Second {
				t.Errorf("%d bytes at as many per second took %v", rate, took)
			}
		}
	})
}

// timeRepair returns how long a node takes to rebuild 32 shards of 4 KiB if each read takes a millisecond.
func timeRepair(t *testing.T, rate int64, clients bool) (took time.Duration) {
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t, 3, func(r *rig) { r.tune = func(c *Config) { c.RepairRate = func() int64 { return rate } } })
		for i := range 32 {
			r.put("n-a", fmt.Sprint(i), random(1, 8192))
		}
		r.close("n-c")
		r.disks["n-c"] = vfs.NewMem(1 << 40)
		s := r.open("n-c")
		if clients {
			r.put("n-c", "new", random(1, 1))
		}
		r.faults.before["n-a"] = func(op string, _ *Put, _ Get) error {
			if op == "get" {
				time.Sleep(time.Millisecond)
			}
			return nil
		}
		began := time.Now()
		if err := s.Repair(t.Context()); err != nil {
			t.Fatal(err)
		}
		took = time.Since(began)
		r.complete()
	})
	return took
}

func TestARepairYieldsToClientsAndKeepsItsRate(t *testing.T) {
	if took := timeRepair(t, 1<<40, false); took != 32/idleRebuilds*time.Millisecond {
		t.Errorf("without clients: %v", took)
	}
	if took := timeRepair(t, 1<<40, true); took < 32*time.Millisecond {
		t.Errorf("with clients: %v", took)
	}
	if took := timeRepair(t, 4096, false); took.Round(time.Second) != 32*time.Second {
		t.Errorf("at one shard per second: %v", took)
	}
}

func TestARepairDoesNotHedgeOnBusyNodes(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t, 5)
		r.put("n-a", "k", random(1, 8192))
		r.close("n-c")
		r.disks["n-c"] = vfs.NewMem(1 << 40)
		var reads atomic.Int32
		for _, id := range r.ids {
			r.faults.before[id] = func(op string, _ *Put, _ Get) error {
				if op == "get" {
					reads.Add(1)
					time.Sleep(time.Second)
				}
				return nil
			}
		}
		if err := r.open("n-c").Repair(t.Context()); err != nil || reads.Load() != 3 {
			t.Errorf("%d reads, %v", reads.Load(), err)
		}
	})
}
