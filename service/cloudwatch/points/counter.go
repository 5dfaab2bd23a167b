package points

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"hive/internal/reconcile"
)

// Counter is a metric of one resource of a service.
type Counter struct{ Account, Resource, Name, Unit string }

// Counters collects what a service counts on this node. CloudWatch adds up the counts of a minute and of all nodes.
type Counters struct {
	namespace, dimension string
	first                chan struct{} // signals that there is a count again

	mu  sync.Mutex // guards the field below
	all map[Counter]int
}

// NewCounters returns counters whose resources are the values of a dimension.
func NewCounters(namespace, dimension string) *Counters {
	return &Counters{namespace: namespace, dimension: dimension, first: make(chan struct{}, 1), all: map[Counter]int{}}
}

// Add adds to a counter.
func (c *Counters) Add(to Counter, n int) {
	if n == 0 {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.all[to] += n
	select {
	case c.first <- struct{}{}:
	default:
	}
}

// Take returns the counts and resets them.
func (c *Counters) Take() map[Counter]int {
	c.mu.Lock()
	defer c.mu.Unlock()
	all := c.all
	c.all = map[Counter]int{}
	return all
}

// collectFor is how long counts wait in memory.
const collectFor = 20 * time.Second

// Loop returns the worker that stores the counts. It sleeps while there are none.
func (c *Counters) Loop(name string, log *slog.Logger, now func() time.Time, put func(context.Context, []Point) error) reconcile.Loop {
	store := func(ctx context.Context) error {
		var out []Point
		for x, n := range c.Take() {
			out = append(out, Point{
				Series: Series{Account: x.Account, Namespace: c.namespace, Name: x.Name, Dimensions: []Dimension{{c.dimension, x.Resource}}},
				Unit:   x.Unit, Time: now().Unix(), Set: Sampled([]Value{{Value: float64(n), Count: 1}}),
			})
		}
		if len(out) == 0 {
			return nil
		}
		if err := put(ctx, out); !errors.Is(err, ErrOneCopy) {
			return err
		}
		return nil
	}
	return reconcile.Loop{Name: name, Log: log, Reconcile: store, Debounce: collectFor, Wake: func() <-chan struct{} { return c.first }}
}
