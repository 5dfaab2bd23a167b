package messages

import (
	"context"
	"strings"
	"sync"
	"time"

	"hive/fsm"
	"hive/index"
	"hive/internal/reconcile"
	"hive/internal/supervise"
	"hive/service/sqs/sqsfsm"
)

// Consumer is a service's own consumer of many queues.
type Consumer struct {
	Name    string // of the worker
	Prefix  string // of the IDs of its queues
	Workers int    // for each queue
	// Handle receives and handles some messages of a queue, and reports whether there were any.
	Handle func(context.Context, sqsfsm.QueueID) (more bool, err error)
}

const (
	// dispatchEvery is how soon a consumer notices a message whose delay or visibility timeout has ended.
	dispatchEvery = time.Second
	// dispatchDebounce and dispatchRest bound the cost of looking while other queues of the group are busy.
	dispatchDebounce = 5 * time.Millisecond
	dispatchRest     = 20
)

// Dispatch runs a consumer on the due messages in the index groups that this node leads, until ctx ends. It sleeps while
// the consumer's queues are empty.
func (s *Store) Dispatch(ctx context.Context, c Consumer) error {
	return s.cfg.Router.RunOnReplicas(ctx, func(ctx context.Context, g index.Replica) error {
		work, ctx := supervise.Scope(ctx)
		defer work.Stop()
		d := &dispatcher{Store: s, Consumer: c, group: g, start: work.Go, running: map[sqsfsm.QueueID]int{}}
		return reconcile.Loop{
			Name: c.Name, Log: s.cfg.Log, Leader: g.IsLeader, Wake: g.LeaderChanged, Debounce: dispatchDebounce,
			Reconcile: func(context.Context) error { return d.pass(ctx) }, // workers outlive a pass
			Reset:     func() { d.pending = false },
			Changed: func() <-chan struct{} {
				if !g.IsLeader() {
					return nil
				}
				return g.Changed(sqsfsm.BacklogTable)
			},
			Next: func() time.Duration {
				if d.pending {
					return dispatchEvery
				}
				return time.Hour
			},
		}.Run(ctx)
	})
}

type dispatcher struct {
	*Store
	Consumer
	group   index.Replica
	start   func(func())
	pending bool // a queue has messages, or that is not known

	mu      sync.Mutex // guards the field below
	running map[sqsfsm.QueueID]int
}

func (d *dispatcher) pass(ctx context.Context) error {
	began, pending := time.Now(), false
	var due []sqsfsm.QueueID
	err := d.group.View(func(v *fsm.View) error {
		for q, b := range sqsfsm.QueuesAfter(v, sqsfsm.QueueID(d.Prefix)) {
			if !strings.HasPrefix(string(q), d.Prefix) {
				break
			}
			if pending = pending || b.Count > 0; b.Count > 0 && len(sqsfsm.DueLanes(v, q, d.now(), 1)) > 0 {
				due = append(due, q)
			}
		}
		return nil
	})
	d.pending = pending || err != nil
	for _, q := range due {
		if d.count(q, 1) {
			d.start(func() { defer d.count(q, -1); d.work(ctx, q) })
		}
	}
	sleep(ctx, min(dispatchRest*time.Since(began), dispatchEvery))
	return err
}

// count changes the number of a queue's workers, unless that would be too many.
func (d *dispatcher) count(q sqsfsm.QueueID, by int) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.running[q]+by > d.Workers {
		return false
	}
	if d.running[q] += by; d.running[q] == 0 {
		delete(d.running, q)
	}
	return true
}

func (d *dispatcher) work(ctx context.Context, q sqsfsm.QueueID) {
	for more := true; more && ctx.Err() == nil && d.group.IsLeader(); {
		err := supervise.Guard(ctx, d.Name, func() (err error) {
			more, err = d.Handle(ctx, q)
			return err
		})
		if err != nil && ctx.Err() == nil {
			d.cfg.Log.Warn("messages are delayed; will retry", "queue", q, "err", err)
			sleep(ctx, dispatchEvery)
			return
		}
	}
}

func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
}
