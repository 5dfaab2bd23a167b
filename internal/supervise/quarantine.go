package supervise

import (
	"context"
	"time"
)

const (
	// retryAfter is how long a resource is skipped. It is retried because the cause may be outside its own record.
	retryAfter = time.Minute
	// forgetAfter releases a resource that this node no longer handles. The slowest worker runs once an hour.
	forgetAfter = 90 * time.Minute
	checkEvery  = time.Second
)

// Resource is a unit of work that can be quarantined.
type Resource struct {
	Kind string // "alarm"
	ID   string // unique in the cluster: an id, an ARN or a bucket's name

	rev     uint64
	current func() (uint64, error)
}

// Record returns a resource whose record the worker has read at revision rev. current reads the revision again, and
// returns 0 once the record is deleted. Only Run calls it, so Do may be used inside a view of the state.
func Record[ID ~string](kind string, id ID, rev uint64, current func() (uint64, error)) Resource {
	return Resource{kind, string(id), rev, current}
}

type resourceKey struct{ kind, id string }

func (r Resource) key() resourceKey { return resourceKey{r.Kind, r.ID} }

// Quarantined is a resource whose handling has panicked.
type Quarantined struct {
	Resource
	Since time.Time
	Cause string

	last time.Time // of a panic
}

// Do calls handle unless r is quarantined, and quarantines r if handle panics. It reports whether handle ran to its
// end. A quarantined resource is released when its record changes or is deleted, or when a retry does not panic.
func Do(ctx context.Context, r Resource, handle func()) bool {
	s := from(ctx)
	if s == nil {
		handle()
		return true
	}
	last, skip := s.lookup(r)
	if skip {
		return false
	}
	if p, _ := try(func() error { handle(); return nil }); p != nil {
		s.quarantine(r, p)
		return false
	}
	if !last.IsZero() {
		s.release(r, last)
	}
	return true
}

// Skips reports whether Do would skip r. A worker that chooses among resources uses it to choose another one.
func Skips(ctx context.Context, r Resource) (skip bool) {
	if s := from(ctx); s != nil {
		_, skip = s.lookup(r)
	}
	return skip
}

// lookup returns the time of r's last panic if it is quarantined.
func (s *Supervisor) lookup(r Resource) (last time.Time, skip bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	q := s.quarantined[r.key()]
	if q == nil {
		return time.Time{}, false
	}
	return q.last, q.rev == r.rev && time.Since(q.last) < retryAfter
}

func (s *Supervisor) quarantine(r Resource, p *Panic) {
	s.mu.Lock()
	defer s.mu.Unlock()
	q := s.quarantined[r.key()]
	if q == nil {
		q = &Quarantined{Since: time.Now()}
		s.quarantined[r.key()] = q
		s.log.Error("a worker panicked: resource quarantined",
			"kind", r.Kind, "id", r.ID, "panic", p.value, "stack", p.stack)
	}
	s.panics++
	q.Resource, q.Cause, q.last = r, p.Error(), time.Now()
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

// release ends a quarantine, unless the resource has panicked again after last.
func (s *Supervisor) release(r Resource, last time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if q := s.quarantined[r.key()]; q != nil && q.last.Equal(last) {
		delete(s.quarantined, r.key())
		s.log.Info("resource released from quarantine", "kind", r.Kind, "id", r.ID)
	}
}

// Run releases resources that were changed or deleted, until ctx ends. Do alone cannot: no worker visits a deleted
// resource, and a former leader visits none.
func (s *Supervisor) Run(ctx context.Context) error {
	for {
		var again <-chan time.Time
		for _, q := range s.Report().Quarantined {
			// While the state cannot be read, the resource stays quarantined.
			if rev, err := q.current(); err == nil && rev != q.rev || time.Since(q.last) > forgetAfter {
				s.release(q.Resource, q.last)
			} else if again == nil {
				again = time.After(checkEvery)
			}
		}
		select {
		case <-again:
		case <-s.wake:
		case <-ctx.Done():
			return nil
		}
	}
}
