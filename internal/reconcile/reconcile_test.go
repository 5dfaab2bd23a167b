package reconcile

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"hive/internal/bubble"
	"hive/internal/supervise"
)

// harness runs a loop for 25 seconds of fake time.
type harness struct {
	start  time.Time
	log    strings.Builder
	report supervise.Report
}

func (h *harness) now() float64 { return time.Since(h.start).Seconds() }

// at returns a source of events at the given seconds. As with the state, a subscriber sees only later events.
func (h *harness) at(seconds ...float64) func() <-chan struct{} {
	return func() <-chan struct{} {
		event := make(chan struct{})
		if i := slices.IndexFunc(seconds, func(s float64) bool { return s > h.now() }); i >= 0 {
			time.AfterFunc(time.Duration((seconds[i]-h.now())*float64(time.Second)), func() { close(event) })
		}
		return event
	}
}

// expect checks the seconds at which passes start. l.Reconcile, if set, is the first pass; all others succeed.
func (h *harness) expect(t *testing.T, l Loop, want ...float64) {
	t.Helper()
	var got []float64
	first := l.Reconcile
	l.Name, l.Log = "widgets", slog.New(slog.NewTextHandler(&h.log, nil))
	l.Reconcile = func(ctx context.Context) error {
		if got = append(got, h.now()); len(got) == 1 && first != nil {
			return first(ctx)
		}
		return nil
	}
	bubble.Test(t, func(t *testing.T) {
		h.start = time.Now()
		supervisor := supervise.New(l.Log)
		ctx, cancel := context.WithTimeout(supervisor.Context(t.Context()), 25*time.Second)
		defer cancel()
		if err := RunAll(ctx, l); err != nil || h.now() != 25 {
			t.Errorf("returned %v after %v s, want nil after 25 s", err, h.now())
		}
		h.report = supervisor.Report()
	})
	if !slices.Equal(got, want) {
		t.Errorf("passes at %v s, want %v", got, want)
	}
}

func TestPassesFollowTimersAndEvents(t *testing.T) {
	var h harness
	h.expect(t, Loop{}, 0)
	h.expect(t, Loop{Interval: 10 * time.Second}, 0, 10, 20)
	h.expect(t, Loop{Interval: 10 * time.Second, Changed: h.at(3), Wake: h.at(4)}, 0, 3, 4, 14, 24)
	h.expect(t, Loop{Changed: h.at(1, 2, 3, 24), Debounce: 5 * time.Second}, 0, 6)
	wait := -7 * time.Second
	h.expect(t, Loop{Next: func() time.Duration { wait += 7 * time.Second; return wait }}, 0, 0, 7, 21)
}

func TestAChangeDuringAPassIsNotLost(t *testing.T) {
	var h harness
	slow := func(context.Context) error { time.Sleep(2 * time.Second); return nil }
	h.expect(t, Loop{Changed: h.at(1), Reconcile: slow}, 0, 2)
}

func TestAFollowerResetsInsteadOfReconciling(t *testing.T) {
	var h harness
	var resets []float64
	h.expect(t, Loop{
		Interval: 10 * time.Second,
		Leader:   func() bool { return h.now() != 10 },
		Reset:    func() { resets = append(resets, h.now()) },
	}, 0, 20)
	if !slices.Equal(resets, []float64{0, 10}) {
		t.Errorf("resets at %v s", resets)
	}
}

func TestAFailedPassIsLoggedAndRetried(t *testing.T) {
	var h harness
	fail := func(context.Context) error { return errors.New("broken") }
	h.expect(t, Loop{Reconcile: fail, Changed: h.at(1)}, 0, 1)
	h.expect(t, Loop{Reconcile: fail, Changed: h.at(1, 6), Retry: 5 * time.Second}, 0, 5, 6)
	h.expect(t, Loop{Reconcile: fail, Wake: h.at(1), Retry: 5 * time.Second}, 0, 1)
	h.expect(t, Loop{Reconcile: func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() }}, 0)
	if log := h.log.String(); strings.Count(log, "worker=widgets err=broken") != 3 || strings.Count(log, "\n") != 3 {
		t.Errorf("want three failures and nothing about the shutdown:\n%s", log)
	}
}

func TestAPanicResetsAndRestartsTheLoop(t *testing.T) {
	var h harness
	resets := 0
	h.expect(t, Loop{Reconcile: func(context.Context) error { panic("bug") }, Reset: func() { resets++ }}, 0, 0.1)
	if f := h.report.Failures; resets != 2 || len(f) != 1 || f[0].Worker != "widgets" {
		t.Errorf("%d resets, failures %+v", resets, f)
	}
}
