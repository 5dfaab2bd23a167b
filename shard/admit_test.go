package shard

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"hive/internal/bubble"
	"hive/internal/fair"
)

func TestUploadsAreAdmittedAsFarAsMemoryGoes(t *testing.T) {
	r := newRig(t, 3, func(r *rig) { r.tune = func(c *Config) { c.Memory = 64 << 20 } })
	s := r.stores["n-a"]
	var releases []func()
	for {
		release, err := s.Admit(t.Context(), 1<<30)
		if errors.Is(err, ErrBusy) {
			break
		}
		if err != nil {
			t.Fatal(err)
		}
		releases = append(releases, release)
	}
	if len(releases) < 10 {
		t.Fatalf("only %d", len(releases))
	}
	data := random(1, 3<<20)
	r.check("n-a", r.put("n-a", "k", data), data) // one that was admitted goes on
	releases[0]()
	releases[0]()
	release, err := s.Admit(t.Context(), -1)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := s.Admit(t.Context(), 1<<30); !errors.Is(err, ErrBusy) {
		t.Fatalf("released twice, admitted twice: %v", err)
	}
	release()
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := s.Admit(ended, 1<<30); !errors.Is(err, context.Canceled) {
		t.Fatal(err)
	}
}

func TestAFullNodeRefusesUploadsBeforeTheirBody(t *testing.T) {
	r := newRig(t, 2) // the other node alone would give no redundancy
	r.disks["n-b"].SetTotal(0)
	if _, err := r.stores["n-b"].Admit(t.Context(), 1); !errors.Is(err, ErrDiskFull) {
		t.Fatal(err)
	}
	r.disks["n-b"].SetTotal(1 << 40)
	release, err := r.stores["n-b"].Admit(t.Context(), 1)
	if err != nil {
		t.Fatal(err)
	}
	release()
}

func TestAFloodOfUploadsLeavesAnotherTenantHalf(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newRig(t, 5).stores["n-a"]
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		var wg sync.WaitGroup
		var done [2]atomic.Int64
		for i, clients := range []int{200, 30} { // both always have a queue, so the order of goroutines does not matter
			ctx := fair.WithTenant(ctx, fmt.Sprint(i))
			for range clients {
				wg.Go(func() {
					for ctx.Err() == nil {
						if release, err := s.Admit(ctx, 1<<30); err == nil {
							time.Sleep(100 * time.Millisecond)
							done[i].Add(1)
							release()
						}
					}
				})
			}
			synctest.Wait()
		}
		wg.Wait()
		if flood, other := done[0].Load(), done[1].Load(); other < 800 || other*100 < 45*(flood+other) {
			t.Errorf("200 clients completed %d uploads, and another tenant's 30 clients %d", flood, other)
		}
	})
}

func TestStalledDownloadsLeaveAnotherTenantMemory(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t, 3, func(r *rig) { r.tune = func(c *Config) { c.Memory = 1 } })
		data := random(1, 2<<20)
		ref := r.put("n-a", "k", data)
		ctx, cancel := context.WithTimeout(fair.WithTenant(t.Context(), "flood"), time.Second)
		defer cancel()
		for {
			body, err := r.stores["n-a"].Read(ctx, ref, 0, -1)
			if errors.Is(err, context.DeadlineExceeded) {
				break
			}
			if err != nil {
				t.Fatal(err)
			}
			defer body.Close()
		}
		r.check("n-a", r.put("n-a", "other", data), data)
	})
}
