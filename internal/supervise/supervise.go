// Package supervise keeps a panic in a background worker from ending the daemon. It quarantines the resource that
// was being handled (Do), drops the single item (Guard), or restarts the worker (Loop). It never recovers from a
// panic inside Raft or a storage engine.
//
// The context carries the Supervisor. Without one, panics propagate, so a package's own tests do not hide them.
package supervise

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"
)

const (
	minBackoff = 100 * time.Millisecond
	maxBackoff = time.Minute
	// logEvery limits how often one worker's stack is logged: a guest can send the same packet many times.
	logEvery = time.Minute
)

// Supervisor records the panics of one node.
type Supervisor struct {
	log  *slog.Logger
	wake chan struct{} // signals Run that a resource was quarantined

	mu          sync.Mutex // guards the fields below and the values in them
	failures    map[string]*Failure
	quarantined map[resourceKey]*Quarantined
	panics      int64
}

// Failure describes the panics of one worker that quarantined no resource.
type Failure struct {
	Worker string
	Count  int64
	Last   time.Time
	Cause  string // of the last panic

	logged time.Time
}

// New returns a Supervisor.
func New(log *slog.Logger) *Supervisor {
	return &Supervisor{
		log: log, wake: make(chan struct{}, 1),
		failures: map[string]*Failure{}, quarantined: map[resourceKey]*Quarantined{},
	}
}

type contextKey struct{}

// Context returns a context whose workers s supervises.
func (s *Supervisor) Context(ctx context.Context) context.Context {
	return context.WithValue(ctx, contextKey{}, s)
}

func from(ctx context.Context) *Supervisor {
	s, _ := ctx.Value(contextKey{}).(*Supervisor)
	return s
}

// Loop calls run until it returns or ctx ends, with exponential backoff after each panic. run must release its locks
// and stop its goroutines in deferred calls. Each call gets a context that ends with it.
func Loop(ctx context.Context, worker string, run func(context.Context)) {
	attempt := func() (returned bool) {
		defer Recover(ctx, worker)
		own, cancel := context.WithCancel(ctx)
		defer cancel()
		run(own)
		return true
	}
	for backoff := minBackoff; ; backoff = min(2*backoff, maxBackoff) {
		started := time.Now()
		if attempt() {
			return
		}
		if time.Since(started) > maxBackoff {
			backoff = minBackoff
		}
		select {
		case <-time.After(backoff):
		case <-ctx.Done():
			return
		}
	}
}

// Guard calls handle for one item that is not retried, such as a task or a message. It records a panic and returns
// it as a *Panic.
func Guard(ctx context.Context, worker string, handle func() error) error {
	s := from(ctx)
	if s == nil {
		return handle()
	}
	p, err := try(handle)
	if p == nil {
		return err
	}
	s.failed(worker, p)
	return p
}

// Recover is Guard for a function without a result. It must be deferred directly.
func Recover(ctx context.Context, worker string) {
	if s := from(ctx); s != nil {
		if value := recover(); value != nil {
			s.failed(worker, capture(value))
		}
	}
}

// Go calls handle in a goroutine that nobody waits for, and records a panic.
func Go(ctx context.Context, worker string, handle func()) {
	go func() {
		defer Recover(ctx, worker)
		handle()
	}()
}

func (s *Supervisor) failed(worker string, p *Panic) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f := s.failures[worker]
	if f == nil {
		f = &Failure{Worker: worker}
		s.failures[worker] = f
	}
	s.panics++
	f.Count, f.Last, f.Cause = f.Count+1, time.Now(), p.Error()
	if time.Since(f.logged) >= logEvery {
		f.logged = f.Last
		s.log.Error("a worker panicked", "worker", worker, "count", f.Count, "panic", p.value, "stack", p.stack)
	}
}

// Report is what a Supervisor has recorded since the daemon started.
type Report struct {
	Panics      int64
	Failures    []Failure     // ordered by worker
	Quarantined []Quarantined // ordered by kind and id
}

// Report returns the current report. It never waits for a disk.
func (s *Supervisor) Report() Report {
	s.mu.Lock()
	defer s.mu.Unlock()
	r := Report{Panics: s.panics}
	for _, f := range s.failures {
		r.Failures = append(r.Failures, *f)
	}
	for _, q := range s.quarantined {
		r.Quarantined = append(r.Quarantined, *q)
	}
	slices.SortFunc(r.Failures, func(a, b Failure) int { return cmp.Compare(a.Worker, b.Worker) })
	slices.SortFunc(r.Quarantined, func(a, b Quarantined) int {
		return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.ID, b.ID))
	})
	return r
}
