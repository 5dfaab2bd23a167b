// Package reconcile runs level-triggered control loops. A pass reads the desired state and acts on the difference; it
// is never told what changed. The package elects no leader and fences no former one: leadership can move during a
// pass, so a pass must be idempotent and its writes conditional.
package reconcile

import (
	"context"
	"log/slog"
	"time"

	"hive/internal/supervise"
)

// Loop describes a control loop. Name, Log and Reconcile are required. One goroutine calls all of its functions.
type Loop struct {
	Name string // of the worker, in the log and in the supervisor's reports
	Log  *slog.Logger

	// Reconcile is one pass. It should handle each resource inside supervise.Do. Its error is logged.
	Reconcile func(context.Context) error
	// Leader restricts passes to the node on which it returns true. Nil means every node.
	Leader func() bool
	// Reset discards what passes keep in memory. It is called at the start, after a panic, and instead of a pass on
	// a follower.
	Reset func()

	// Changed and Wake return channels that trigger the next pass: Changed for the state, Wake for other events such
	// as a new leader. Both are called before a pass, so no event during the pass is lost.
	Changed, Wake func() <-chan struct{}
	// Debounce delays a triggered pass, so that a burst of events causes only one.
	Debounce time.Duration

	// Interval is the time from the end of a pass to the next one if nothing triggers it. Zero means never.
	Interval time.Duration
	// Next replaces Interval where it varies. It is called before each wait, and zero means at once.
	Next func() time.Duration
	// Retry, if set, limits the wait after a failed pass. Changed is ignored during that wait, so that a pass which
	// writes and then fails does not spin.
	Retry time.Duration
}

// Run reconciles at once and then as l describes, until ctx ends. After a panic it restarts with backoff. It always
// returns nil; the result gives it the signature of a worker.
func (l Loop) Run(ctx context.Context) error {
	supervise.Loop(ctx, l.Name, func(ctx context.Context) {
		l.reset()
		for ctx.Err() == nil {
			changed, wake := subscribe(l.Changed), subscribe(l.Wake)
			var retry <-chan time.Time
			if failed := l.pass(ctx); failed && l.Retry > 0 {
				changed, retry = nil, time.After(l.Retry)
			}
			select {
			case <-changed:
				l.debounce(ctx)
			case <-wake:
				l.debounce(ctx)
			case <-retry:
			case <-l.timer():
			case <-ctx.Done():
			}
		}
	})
	return nil
}

// RunAll runs loops concurrently until ctx ends. Like Run, it always returns nil.
func RunAll(ctx context.Context, loops ...Loop) error {
	all := supervise.NewGroup()
	for _, l := range loops {
		all.Go(func() error { return l.Run(ctx) })
	}
	return all.Wait()
}

func (l Loop) pass(ctx context.Context) (failed bool) {
	if l.Leader != nil && !l.Leader() {
		l.reset()
		return false
	}
	err := l.Reconcile(ctx)
	if err != nil && ctx.Err() == nil {
		l.Log.WarnContext(ctx, "reconciliation failed and will be retried", "worker", l.Name, "err", err)
	}
	return err != nil
}

func (l Loop) reset() {
	if l.Reset != nil {
		l.Reset()
	}
}

func (l Loop) timer() <-chan time.Time {
	switch {
	case l.Next != nil:
		return time.After(l.Next())
	case l.Interval > 0:
		return time.After(l.Interval)
	}
	return nil
}

func (l Loop) debounce(ctx context.Context) {
	select {
	case <-time.After(l.Debounce):
	case <-ctx.Done():
	}
}

func subscribe(source func() <-chan struct{}) <-chan struct{} {
	if source == nil {
		return nil
	}
	return source()
}
