// Package fair shares a limited resource among tenants. It never takes back what it has granted.
package fair

import (
	"container/list"
	"context"
	"sync"
)

type tenantKey struct{}

// WithTenant returns a context whose use of resources counts for the named tenant. All contexts without a name count
// as one tenant.
func WithTenant(ctx context.Context, name string) context.Context {
	return context.WithValue(ctx, tenantKey{}, name)
}

// Tenant returns the name that WithTenant has given to a context.
func Tenant(ctx context.Context) string {
	name, _ := ctx.Value(tenantKey{}).(string)
	return name
}

// maxHeldPerFree limits a tenant to this multiple of what it leaves free, like the dynamic thresholds of a switch's
// shared buffer. One tenant can hold 7/8 of the capacity and two 7/15 each, so another can start even if they stall.
const maxHeldPerFree = 7

// Semaphore is a weighted semaphore with max-min fairness: the waiting tenant that holds the least goes first. Each
// tenant's requests are granted in order.
type Semaphore struct {
	mu       sync.Mutex // guards the fields below
	free     int64
	held     map[string]int64      // by tenant, without zeros
	queues   map[string]*list.List // of *waiter by tenant, without empty ones
	arrivals uint64
}

type waiter struct {
	tenant  string
	n       int64
	arrival uint64
	element *list.Element
	granted chan struct{}
}

// NewSemaphore returns a Semaphore with the given number of units.
func NewSemaphore(capacity int64) *Semaphore {
	return &Semaphore{free: capacity, held: map[string]int64{}, queues: map[string]*list.List{}}
}

// Acquire waits for n units for ctx's tenant, or returns ctx's error. n must not exceed the capacity. Calls of release
// after the first have no effect.
func (s *Semaphore) Acquire(ctx context.Context, n int64) (release func(), err error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	tenant := Tenant(ctx)
	if w := s.takeOrEnqueue(tenant, n); w != nil {
		select {
		case <-w.granted:
		case <-ctx.Done():
			s.cancel(w)
			return nil, ctx.Err()
		}
	}
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.chargeLocked(tenant, -n)
		n = 0
		s.dispatchLocked()
	}, nil
}

// takeOrEnqueue returns nil if it took the units.
func (s *Semaphore) takeOrEnqueue(tenant string, n int64) *waiter {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.queues) == 0 && s.fitsLocked(tenant, n) {
		s.chargeLocked(tenant, n)
		return nil
	}
	if s.queues[tenant] == nil {
		s.queues[tenant] = list.New()
	}
	s.arrivals++
	w := &waiter{tenant: tenant, n: n, arrival: s.arrivals, granted: make(chan struct{})}
	w.element = s.queues[tenant].PushBack(w)
	s.dispatchLocked()
	return w
}

func (s *Semaphore) cancel(w *waiter) {
	s.mu.Lock()
	defer s.mu.Unlock()
	select {
	case <-w.granted:
		s.chargeLocked(w.tenant, -w.n)
	default:
		s.dequeueLocked(w)
	}
	s.dispatchLocked()
}

// dispatchLocked stops at the first request that does not fit, so that small requests cannot starve a large one.
func (s *Semaphore) dispatchLocked() {
	for w := s.nextLocked(); w != nil && s.fitsLocked(w.tenant, w.n); w = s.nextLocked() {
		s.dequeueLocked(w)
		s.chargeLocked(w.tenant, w.n)
		close(w.granted)
	}
}

func (s *Semaphore) nextLocked() (next *waiter) {
	var least int64
	for tenant, queue := range s.queues {
		w, held := queue.Front().Value.(*waiter), s.held[tenant] //nolint:forcetypeassert // queues have nothing else
		if next == nil || held < least || held == least && w.arrival < next.arrival {
			next, least = w, held
		}
	}
	return next
}

func (s *Semaphore) fitsLocked(tenant string, n int64) bool {
	return s.held[tenant] <= maxHeldPerFree*(s.free-n)
}

func (s *Semaphore) chargeLocked(tenant string, n int64) {
	s.free -= n
	if s.held[tenant] += n; s.held[tenant] == 0 {
		delete(s.held, tenant)
	}
}

func (s *Semaphore) dequeueLocked(w *waiter) {
	queue := s.queues[w.tenant]
	if queue.Remove(w.element); queue.Len() == 0 {
		delete(s.queues, w.tenant)
	}
}
