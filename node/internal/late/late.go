// Package late hands a node's services to components that start before them.
package late

import (
	"context"
	"errors"
	"sync/atomic"
	"time"
)

// Value holds a service while it runs.
type Value[T any] struct{ atomic.Pointer[T] }

// ErrNotServing means that the node's services are not running.
var ErrNotServing = errors.New("this node's services are not running yet: try again in a moment")

// startTimeout is how long an operator's command waits for the services of a node that has just started.
const startTimeout = 30 * time.Second

// Wait returns the service, waiting for it if the node has just started.
func (v *Value[T]) Wait(ctx context.Context) (*T, error) {
	limit := time.After(startTimeout)
	tick := time.NewTicker(50 * time.Millisecond)
	defer tick.Stop()
	for {
		if s := v.Load(); s != nil {
			return s, nil
		}
		select {
		case <-tick.C:
		case <-limit:
			return nil, ErrNotServing
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}
