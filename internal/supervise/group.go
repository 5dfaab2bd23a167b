package supervise

import (
	"context"
	"sync"
	"sync/atomic"

	"golang.org/x/sync/errgroup"
)

// WaitGroup is a sync.WaitGroup whose Wait raises the first panic of its goroutines again. The panic so reaches the
// Do, Loop or request handler that started them. The zero value suits goroutines that end by themselves; those that
// run until a context ends need Scope or a Loop of their own.
type WaitGroup struct {
	group    sync.WaitGroup
	cancel   context.CancelFunc // nil outside a Scope
	panicked atomic.Pointer[Panic]
}

// Scope returns a WaitGroup, and a context that ends when one of its goroutines panics. The caller defers Stop.
func Scope(ctx context.Context) (*WaitGroup, context.Context) {
	ctx, cancel := context.WithCancel(ctx)
	return &WaitGroup{cancel: cancel}, ctx
}

// Go calls fn in a new goroutine.
func (g *WaitGroup) Go(fn func()) {
	g.group.Go(func() {
		p, _ := try(func() error { fn(); return nil })
		if p != nil && g.panicked.CompareAndSwap(nil, p) && g.cancel != nil {
			g.cancel()
		}
	})
}

// Wait waits for all goroutines, and panics if one has.
func (g *WaitGroup) Wait() {
	g.group.Wait()
	if p := g.panicked.Swap(nil); p != nil {
		panic(p)
	}
}

// Stop ends the context of a Scope and waits. A deferred Wait alone would block a panicking caller for ever.
func (g *WaitGroup) Stop() {
	g.cancel()
	g.Wait()
}

// Group is an errgroup.Group whose Wait raises the first panic of its goroutines again.
type Group struct {
	group    *errgroup.Group
	panicked atomic.Pointer[Panic]
}

// NewGroup returns a Group whose goroutines continue when one of them fails.
func NewGroup() *Group { return &Group{group: new(errgroup.Group)} }

// WithContext returns a Group, and a context that ends with the first error or panic, or when Wait returns.
func WithContext(ctx context.Context) (*Group, context.Context) {
	group, ctx := errgroup.WithContext(ctx)
	return &Group{group: group}, ctx
}

// SetLimit makes Go wait while n goroutines run.
func (g *Group) SetLimit(n int) { g.group.SetLimit(n) }

// Go calls fn in a new goroutine.
func (g *Group) Go(fn func() error) {
	g.group.Go(func() error {
		p, err := try(fn)
		if p == nil {
			return err
		}
		g.panicked.CompareAndSwap(nil, p)
		return p
	})
}

// Wait waits for all goroutines and returns their first error. It panics if one has.
func (g *Group) Wait() error {
	err := g.group.Wait()
	if p := g.panicked.Swap(nil); p != nil {
		panic(p)
	}
	return err
}
