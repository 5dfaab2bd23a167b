// Package shutdown ends a node together with its guests, when its host or the whole cluster shuts down.
//
// A guest needs the replicas of its volumes until it is down. So each node first migrates or halts its own guests, and
// then keeps serving until the other nodes that shut down have done the same. The nodes ask each other directly and
// record nothing, because the quorum may already be lost.
package shutdown

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"hive/fsm"
	"hive/internal/supervise"
)

const (
	pollEvery = time.Second
	// migrateTime and the longest instances.shutdown-timeout fit into totalTime. After 30 minutes, systemd forces the
	// host's shutdown.
	migrateTime = 15 * time.Minute
	totalTime   = 27 * time.Minute
	// stagger is how much later other hosts may begin the same shutdown. A UPS does not signal them all at once.
	stagger = 30 * time.Second
)

// State is what a node tells the others.
type State struct {
	Stopping bool `json:"stopping"`
	Guests   bool `json:"guests"` // it has some that still need their volumes
}

// Peers are the other members.
type Peers interface {
	Others() []fsm.NodeID
	Alive(fsm.NodeID) bool
	State(context.Context, fsm.NodeID) (State, error)
	// ShutDown calls Begin for the whole cluster on a node.
	ShutDown(context.Context, fsm.NodeID) error
}

// Guests are those of this node.
type Guests interface {
	Running() bool
	Cordon() // keeps the scheduler from sending more
	Migrate(context.Context) error
	Halt(context.Context) error
}

// Config has the dependencies of Coordinator.
type Config struct {
	Peers  Peers
	Guests Guests
	Stop   func() // ends the daemon
	Log    *slog.Logger
}

// Coordinator runs the shutdown of one node.
type Coordinator struct {
	cfg Config

	begun   event
	general event // the cluster as a whole goes down
	halted  event
	waits   atomic.Pointer[[]fsm.NodeID]
}

// event happens at most once.
type event struct {
	done chan struct{}
	fire func()
}

func newEvent() event {
	done := make(chan struct{})
	return event{done, sync.OnceFunc(func() { close(done) })}
}

func (e event) happened() bool {
	select {
	case <-e.done:
		return true
	default:
		return false
	}
}

// New returns the Coordinator of a running node.
func New(cfg Config) *Coordinator {
	return &Coordinator{cfg: cfg, begun: newEvent(), general: newEvent(), halted: newEvent()}
}

// Begin starts this node's shutdown. If the whole cluster shuts down, no guest is migrated.
func (c *Coordinator) Begin(wholeCluster bool) {
	if wholeCluster {
		c.general.fire()
	}
	c.begun.fire()
}

// Stopping reports whether the shutdown has begun.
func (c *Coordinator) Stopping() bool { return c.begun.happened() }

// State returns this node's state.
func (c *Coordinator) State() State {
	if c.Stopping() {
		return State{Stopping: true, Guests: !c.halted.happened()}
	}
	return State{Guests: c.cfg.Guests.Running()}
}

// Waits describes the other nodes for which this one keeps serving.
func (c *Coordinator) Waits() (out []string) {
	if nodes := c.waits.Load(); nodes != nil {
		for _, node := range *nodes {
			out = append(out, fmt.Sprintf("the instances of %s to shut down", node))
		}
	}
	return out
}

// UntilGeneral runs work with a context that also ends when the cluster as a whole begins to shut down.
func (c *Coordinator) UntilGeneral(ctx context.Context, work func(context.Context) error) error {
	if c.general.happened() {
		return nil
	}
	ctx, cancel := context.WithCancel(ctx)
	var watch supervise.WaitGroup
	defer watch.Wait()
	defer cancel()
	watch.Go(func() {
		select {
		case <-c.general.done:
			cancel()
		case <-ctx.Done():
		}
	})
	return work(ctx)
}

// Run waits for Begin, carries out the shutdown and ends the daemon.
func (c *Coordinator) Run(ctx context.Context) error {
	select {
	case <-c.begun.done:
	case <-ctx.Done():
		return nil
	}
	defer c.cfg.Stop()
	c.cfg.Log.Info("shutting down with this node's instances")
	ctx, cancel := context.WithTimeout(ctx, totalTime)
	defer cancel()
	began := time.Now()
	others := c.survey(ctx, view{})
	var work supervise.WaitGroup
	defer work.Wait()
	work.Go(c.cfg.Guests.Cordon)
	work.Go(func() { c.endGuests(ctx) })
	for {
		waits := others.dependents(time.Since(began) < stagger && (c.general.happened() || others.fragile()))
		c.waits.Store(&waits)
		if len(waits) == 0 && c.halted.happened() {
			return nil
		}
		select {
		case <-time.After(pollEvery):
			others = c.survey(ctx, others)
		case <-ctx.Done():
			c.cfg.Log.Warn("the shutdown ends early", "cause", ctx.Err(), "waiting_for", waits)
			return nil
		}
	}
}

func (c *Coordinator) endGuests(ctx context.Context) {
	defer c.halted.fire()
	migrating, cancel := context.WithTimeout(ctx, migrateTime)
	defer cancel()
	if err := c.UntilGeneral(migrating, c.cfg.Guests.Migrate); err != nil {
		c.cfg.Log.Warn("some instances were not migrated and will be shut down", "err", err)
	}
	if err := c.cfg.Guests.Halt(ctx); err != nil {
		c.cfg.Log.Error("some instances did not shut down", "err", err)
	}
}

// survey asks the other nodes. A node sets its own state first, so of two that begin together, at least one sees the
// other.
func (c *Coordinator) survey(ctx context.Context, last view) view {
	others := c.cfg.Peers.Others()
	now := view{members: len(others) + 1, up: map[fsm.NodeID]State{}}
	var mu sync.Mutex
	var asking supervise.WaitGroup
	for _, node := range others {
		if !c.cfg.Peers.Alive(node) {
			continue
		}
		asking.Go(func() {
			state, err := c.cfg.Peers.State(ctx, node)
			if err != nil { // it is busy or runs an older version, unless gossip soon reports it as gone
				var known bool
				if state, known = last.up[node]; !known {
					state.Guests = true
				}
			}
			mu.Lock()
			defer mu.Unlock()
			now.up[node] = state
		})
	}
	asking.Wait()
	if now.general() {
		c.general.fire()
	}
	return now
}

// view is the result of a survey.
type view struct {
	members int // including this node
	up      map[fsm.NodeID]State
}

// staying counts the nodes that are neither down nor shutting down.
func (v view) staying() (n int) {
	for _, s := range v.up {
		if !s.Stopping {
			n++
		}
	}
	return n
}

// general reports whether no node stays, or whether several shut down and leave no majority.
func (v view) general() bool {
	n := v.staying()
	return n == 0 || n < len(v.up) && 2*n <= v.members
}

// fragile reports whether a volume can lose its quorum with this node.
func (v view) fragile() bool { return v.members == 2 || v.staying() < v.members-1 }

// dependents returns the nodes that are shutting down guests, and optionally those that may be about to.
func (v view) dependents(late bool) []fsm.NodeID {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(v.up)), func(node fsm.NodeID) bool {
		s := v.up[node]
		return !s.Guests || !s.Stopping && !late
	})
}
