package messages

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"hive/fsm"
	"hive/index"
	"hive/internal/reconcile"
	"hive/internal/supervise"
	"hive/service/sqs/sqsfsm"
)

const (
	// watchEvery is how soon a long poll notices a message that came through another node, or whose time has come.
	watchEvery = 25 * time.Millisecond
	// watchCostPerQueue stretches that interval, so that thousands of idle queues take a few percent of a core.
	watchCostPerQueue = 100 * time.Microsecond
	// watchTimeout keeps a group without a leader from delaying the others for long.
	watchTimeout = time.Second
)

// waiters are the long polls of this node.
type waiters struct {
	first chan struct{} // signals that there is a waiter again

	mu      sync.Mutex                         // guards the field below
	byQueue map[sqsfsm.QueueID][]chan struct{} // oldest first
}

func newWaiters() *waiters {
	return &waiters{first: make(chan struct{}, 1), byQueue: map[sqsfsm.QueueID][]chan struct{}{}}
}

func (w *waiters) add(q sqsfsm.QueueID) chan struct{} {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.byQueue) == 0 {
		select {
		case w.first <- struct{}{}:
		default:
		}
	}
	woken := make(chan struct{})
	w.byQueue[q] = append(w.byQueue[q], woken)
	return woken
}

func (w *waiters) remove(q sqsfsm.QueueID, woken chan struct{}) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.setLocked(q, slices.DeleteFunc(w.byQueue[q], func(c chan struct{}) bool { return c == woken }))
}

// wake ends up to n waits for a queue. To wake all would send each of them to the leader for one message.
func (w *waiters) wake(q sqsfsm.QueueID, n int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	all := w.byQueue[q]
	n = min(n, len(all))
	for _, woken := range all[:n] {
		close(woken)
	}
	w.setLocked(q, all[n:])
}

func (w *waiters) setLocked(q sqsfsm.QueueID, all []chan struct{}) {
	if w.byQueue[q] = all; len(all) == 0 {
		delete(w.byQueue, q)
	}
}

func (w *waiters) counts() map[sqsfsm.QueueID]int {
	w.mu.Lock()
	defer w.mu.Unlock()
	counts := make(map[sqsfsm.QueueID]int, len(w.byQueue))
	for q, all := range w.byQueue {
		counts[q] = len(all)
	}
	return counts
}

func (w *waiters) pause() time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.byQueue) == 0 {
		return time.Hour
	}
	return max(watchEvery, time.Duration(len(w.byQueue))*watchCostPerQueue)
}

// Await blocks until a queue probably has a message to receive. It reports false if ctx ends first.
func (s *Store) Await(ctx context.Context, q sqsfsm.QueueID) bool {
	woken := s.waiting.add(q)
	select {
	case <-woken:
		return true
	case <-ctx.Done():
		s.waiting.remove(q, woken)
		return false
	}
}

// Watcher returns the loop that wakes this node's waiters. It sleeps while there are none.
func (s *Store) Watcher() reconcile.Loop {
	return reconcile.Loop{
		Name: "queue-watcher", Log: s.cfg.Log, Reconcile: s.watch, Next: s.waiting.pause,
		Wake: func() <-chan struct{} { return s.waiting.first },
	}
}

type watchRequest struct {
	Waiters map[sqsfsm.QueueID]int
	Now     int64
}

// watchQuery returns how many waiters of each queue have something to do. That includes finding a queue that has moved.
var watchQuery = index.NewQuery("messages.watch", func(v *fsm.View, req watchRequest) (map[sqsfsm.QueueID]int, error) {
	due := map[sqsfsm.QueueID]int{}
	for q, n := range req.Waiters {
		if v.Owns(sqsfsm.QueueObject(q)) == nil {
			n = len(sqsfsm.DueLanes(v, q, req.Now, n))
		}
		if n > 0 {
			due[q] = n
		}
	}
	return due, nil
})

// watch asks each index group once, however many queues and waiters it has.
func (s *Store) watch(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, watchTimeout)
	defer cancel()
	groups, waiting := map[fsm.GroupID]index.Group{}, map[fsm.GroupID]map[sqsfsm.QueueID]int{}
	for q, n := range s.waiting.counts() {
		err := s.cfg.Router.Do(ctx, sqsfsm.QueueObject(q), func(g index.Group) error {
			if waiting[g.ID()] == nil {
				groups[g.ID()], waiting[g.ID()] = g, map[sqsfsm.QueueID]int{}
			}
			waiting[g.ID()][q] = n
			return nil
		})
		if err != nil {
			return err
		}
	}
	asking := supervise.NewGroup()
	for g := range maps.Values(groups) {
		asking.Go(func() error {
			due, err := watchQuery.Peek(ctx, g, watchRequest{waiting[g.ID()], s.now()})
			if err != nil { // each waiter asks for itself, and gets the error if it lasts
				due = waiting[g.ID()]
			}
			for q, n := range due {
				s.waiting.wake(q, n)
			}
			return nil
		})
	}
	return asking.Wait()
}
