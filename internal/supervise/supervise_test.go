package supervise

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"hive/internal/bubble"
	"hive/raftnode"
)

// supervised runs a test with a running Supervisor and a fake clock.
func supervised(t *testing.T, test func(context.Context, *testing.T, *Supervisor)) {
	bubble.Test(t, func(t *testing.T) {
		s := New(slog.New(slog.DiscardHandler))
		go s.Run(t.Context()) //nolint:errcheck // it always returns nil
		test(s.Context(t.Context()), t, s)
	})
}

func crash() { panic("bad index") }

func unchanged(id string) Resource {
	return Record("alarm", id, 1, func() (uint64, error) { return 1, nil })
}

func TestAPanicQuarantinesOnlyItsResource(t *testing.T) {
	for name, handle := range map[string]func(){
		"directly":       crash,
		"in a WaitGroup": func() { var g WaitGroup; g.Go(crash); g.Wait() },
		"in a Group": func() {
			g := NewGroup()
			g.Go(func() error { crash(); return nil })
			t.Errorf("Wait returned %v", g.Wait())
		},
	} {
		supervised(t, func(ctx context.Context, t *testing.T, s *Supervisor) {
			for range 3 {
				if Do(ctx, unchanged("bad"), handle) || !Do(ctx, unchanged("good"), func() {}) {
					t.Errorf("%s: the wrong resource was handled", name)
				}
			}
			r := s.Report()
			if r.Panics != 1 || len(r.Quarantined) != 1 || !strings.HasSuffix(r.Quarantined[0].Cause, ".crash: bad index") {
				t.Errorf("%s: %+v", name, r)
			}
		})
	}
}

func TestAQuarantineEnds(t *testing.T) {
	var rev atomic.Uint64
	read := func() Resource {
		return Record("alarm", "a", rev.Load(), func() (uint64, error) { return rev.Load(), nil })
	}
	for name, cause := range map[string]func(context.Context){
		"changed":           func(ctx context.Context) { rev.Store(2); Do(ctx, read(), func() {}) },
		"deleted":           func(context.Context) { rev.Store(0); time.Sleep(2 * checkEvery) },
		"retried":           func(ctx context.Context) { time.Sleep(retryAfter); Do(ctx, read(), func() {}) },
		"handled elsewhere": func(context.Context) { time.Sleep(forgetAfter) },
	} {
		supervised(t, func(ctx context.Context, t *testing.T, s *Supervisor) {
			rev.Store(1)
			Do(ctx, read(), crash)
			if time.Sleep(retryAfter / 2); !Skips(ctx, read()) {
				t.Errorf("%s: released too early", name)
			}
			if cause(ctx); len(s.Report().Quarantined) > 0 {
				t.Errorf("%s: still quarantined", name)
			}
		})
	}
}

func TestAWorkerRestartsWithBackoffAfterItsGoroutinesHaveEnded(t *testing.T) {
	supervised(t, func(ctx context.Context, t *testing.T, s *Supervisor) {
		var starts []time.Duration
		first := time.Now()
		Loop(ctx, "alarms", func(ctx context.Context) {
			starts = append(starts, time.Since(first))
			work, ctx := Scope(ctx)
			defer work.Stop()
			work.Go(func() { <-ctx.Done() })
			switch len(starts) {
			case 1:
				crash()
			case 2:
				work.Go(crash)
				<-ctx.Done()
			}
		})
		if !slices.Equal(starts, []time.Duration{0, minBackoff, 3 * minBackoff}) {
			t.Errorf("started at %v", starts)
		}
		if f := s.Report().Failures; len(f) != 1 || f[0].Worker != "alarms" || f[0].Count != 2 {
			t.Errorf("%+v", f)
		}
	})
}

func TestSingleItemsAreRecorded(t *testing.T) {
	supervised(t, func(ctx context.Context, t *testing.T, s *Supervisor) {
		Go(ctx, "dns", crash)
		err := Guard(ctx, "imports", func() error { crash(); return nil })
		synctest.Wait()
		if _, ok := errors.AsType[*Panic](err); !ok || len(s.Report().Failures) != 2 {
			t.Errorf("%v, %+v", err, s.Report())
		}
	})
}

func TestAPanicInAStorageEngineIsNotRecovered(t *testing.T) {
	supervised(t, func(ctx context.Context, t *testing.T, s *Supervisor) {
		defer func() {
			if recover() == nil || s.Report().Panics > 0 {
				t.Errorf("it was recovered: %+v", s.Report())
			}
		}()
		Loop(ctx, "lifecycle", func(ctx context.Context) {
			Do(ctx, unchanged("a"), func() { (*raftnode.Group)(nil).Applied() })
		})
	})
}
