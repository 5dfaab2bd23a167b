package index

import (
	"context"
	"errors"

	"hive/fsm"
	"hive/internal/supervise"
)

// maxParallel limits the groups that Each visits at once.
const maxParallel = 32

// Each calls fn for every group that can have keys of a span, including those that splits create meanwhile, and returns
// the first error. Calls are concurrent, but a source's ends before its new group's begins. So a record that has left a
// group during its call is in a later one. A call that returns fsm.ErrMoved is repeated.
func (r *Router) Each(ctx context.Context, span fsm.Span, fn func(context.Context, Group) error) error {
	return r.each(ctx, span, maxParallel, fn)
}

// EachInOrder is Each without concurrent calls.
func (r *Router) EachInOrder(ctx context.Context, span fsm.Span, fn func(context.Context, Group) error) error {
	return r.each(ctx, span, 1, fn)
}

func (r *Router) each(ctx context.Context, span fsm.Span, parallel int, fn func(context.Context, Group) error) error {
	visited := map[fsm.GroupID]bool{}
	for {
		next, err := r.unvisited(ctx, span, visited)
		if err != nil || len(next) == 0 {
			return err
		}
		if err := visit(ctx, next, parallel, fn); err != nil {
			return err
		}
		for _, g := range next {
			visited[g.id] = true
		}
	}
}

// unvisited returns the groups whose turn it is, by the current directory.
func (r *Router) unvisited(ctx context.Context, span fsm.Span, visited map[fsm.GroupID]bool) (next []Group, err error) {
	if err := patiently(ctx, r.cfg.Control.ReadIndex); err != nil {
		return nil, err
	}
	all, err := r.Groups(span)
	waiting := map[fsm.GroupID]bool{}
	for _, g := range all { // a source has the lower number
		if waiting[g.id] = !visited[g.id]; waiting[g.id] && !waiting[g.Source] {
			next = append(next, g)
		}
	}
	return next, err
}

func visit(ctx context.Context, groups []Group, parallel int, fn func(context.Context, Group) error) error {
	one := func(ctx context.Context, g Group) error {
		err := whileMoving(ctx, func(bool) error { return fn(ctx, g) })
		if _, refused := errors.AsType[*fsm.Error](err); err != nil && !refused && g.Retired() {
			return nil // it was empty, and its replicas are being deleted
		}
		return err
	}
	if min(parallel, len(groups)) == 1 {
		for _, g := range groups {
			if err := one(ctx, g); err != nil {
				return err
			}
		}
		return nil
	}
	all, ctx := supervise.WithContext(ctx)
	all.SetLimit(parallel)
	for _, g := range groups {
		all.Go(func() error { return one(ctx, g) })
	}
	return all.Wait()
}
