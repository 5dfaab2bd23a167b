// Package drain migrates the instances of a node that an operator drains, and reports why some cannot leave.
package drain

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"sync"
	"time"

	"hive/ec2"
	"hive/fsm"
	"hive/node/internal/follow"
	"hive/vm"
)

// Control is the control group.
type Control interface {
	View(func(*fsm.View) error) error
	ReadIndex(context.Context) error
	Changed(...fsm.AnyTable) <-chan struct{}
	LeaderChanged() <-chan struct{}
}

// Scheduler chooses the target of a migration.
type Scheduler interface {
	MoveTarget(ctx context.Context, id fsm.InstanceID, want fsm.NodeID) (fsm.Instance, fsm.NodeCapacity, error)
}

// Config has the dependencies of Drainer.
type Config struct {
	Node    fsm.NodeID
	Control Control
	Log     *slog.Logger
}

// Drainer migrates this node's instances while it is being drained.
type Drainer struct {
	cfg Config

	mu       sync.Mutex // guards stays
	failures map[fsm.InstanceID]failedMove
}

// New returns a new Drainer.
func New(cfg Config) *Drainer { return &Drainer{cfg: cfg} }

// failedMove is the last attempt to migrate an instance.
type failedMove struct {
	why   string
	order uint64    // Rev of the member's record; a changed drain, such as one with --stop, gets a new attempt
	retry time.Time // no attempt before, because each may pause the guest
}

// moveBackoff is the time between two attempts to migrate an instance.
const moveBackoff = time.Minute

// Blocked returns why instances stay on this node in spite of the current drain.
func (d *Drainer) Blocked(ctx context.Context) map[fsm.InstanceID]string {
	d.mu.Lock()
	failures := maps.Clone(d.failures)
	d.mu.Unlock()
	if len(failures) == 0 {
		return nil
	}
	// The operator may have changed the drain a moment ago, through another node.
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	stale := d.cfg.Control.ReadIndex(ctx) != nil
	self, _, err := d.leavingInstances()
	out := map[fsm.InstanceID]string{}
	for id, failed := range failures {
		if stale || err != nil || failed.order == self.Rev {
			out[id] = failed.why
		}
	}
	return out
}

func (d *Drainer) recordFailure(id fsm.InstanceID, failed failedMove) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.failures == nil {
		d.failures = map[fsm.InstanceID]failedMove{}
	}
	d.failures[id] = failed
}

// due reports whether it is time for an attempt to migrate an instance.
func (d *Drainer) due(id fsm.InstanceID, order uint64) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.failures[id].order != order || time.Now().After(d.failures[id].retry)
}

// retain forgets the instances for which keep is false.
func (d *Drainer) retain(keep func(fsm.InstanceID) bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	maps.DeleteFunc(d.failures, func(id fsm.InstanceID, _ failedMove) bool { return !keep(id) })
}

// Run migrates this node's instances while it is drained, and retries failures periodically.
func (d *Drainer) Run(ctx context.Context, compute Scheduler, agent *vm.Agent) error {
	return follow.Loop("evacuation", d.cfg.Control, d.cfg.Log, func(ctx context.Context) error {
		self, leaving, err := d.leavingInstances()
		d.retain(func(id fsm.InstanceID) bool { _, ok := leaving[id]; return ok })
		for id := range leaving {
			if ctx.Err() == nil && d.due(id, self.Rev) {
				err = errors.Join(err, d.migrate(ctx, compute, agent, id, self))
			}
		}
		return err
	}, fsm.Members, fsm.Instances).Run(ctx)
}

// leavingInstances returns the instances that run here and are to leave.
func (d *Drainer) leavingInstances() (self fsm.Member, out map[fsm.InstanceID]bool, err error) {
	err = d.cfg.Control.View(func(v *fsm.View) error {
		self, _ = fsm.Members.Get(v, d.cfg.Node)
		if self.GivesInstances() {
			out = d.running(v)
		}
		return nil
	})
	return self, out, err
}

func (d *Drainer) running(v *fsm.View) map[fsm.InstanceID]bool {
	out := map[fsm.InstanceID]bool{}
	for id, i := range fsm.Instances.By(v, fsm.ByNode, string(d.cfg.Node)) {
		if i.State == fsm.InstanceRunning {
			out[id] = true
		}
	}
	return out
}

// MigrateAll tries once to migrate each running instance, without a recorded drain.
func (d *Drainer) MigrateAll(ctx context.Context, compute Scheduler, agent *vm.Agent) error {
	var running map[fsm.InstanceID]bool
	failures := d.cfg.Control.View(func(v *fsm.View) error { running = d.running(v); return nil })
	for id := range running {
		_, to, err := compute.MoveTarget(ctx, id, "")
		if err == nil {
			_, err = agent.Move(ctx, id, to, func(vm.Moving) {})
		} else if !errors.Is(err, ec2.ErrNoTarget) && !errors.Is(err, fsm.ErrNotFound) {
			return errors.Join(failures, err) // without a quorum, each further attempt would only take time
		}
		if err != nil {
			failures = errors.Join(failures, fmt.Errorf("%s: %w", id, err))
		}
	}
	return failures
}

// migrate moves an instance. If it cannot move while it runs, a drain with --stop has it shut down, and it starts on
// the other node.
func (d *Drainer) migrate(
	ctx context.Context, compute Scheduler, agent *vm.Agent, id fsm.InstanceID, self fsm.Member,
) error {
	restart := self.Instances == fsm.InstancesLeave
	_, to, err := compute.MoveTarget(ctx, id, "")
	if err == nil {
		if _, err = agent.Move(ctx, id, to, func(vm.Moving) {}); errors.Is(err, vm.ErrImmovable) && restart {
			return agent.Restart(ctx, id, to)
		}
	}
	switch {
	case err == nil, errors.Is(err, fsm.ErrNotFound), errors.Is(err, vm.ErrNotRunning), errors.Is(err, vm.ErrNotHere),
		ctx.Err() != nil:
		return nil // it is gone, or will be looked at again
	case errors.Is(err, ec2.ErrNoTarget):
		d.recordFailure(id, failedMove{why: err.Error(), order: self.Rev})
		return nil
	}
	d.recordFailure(id, failedMove{err.Error(), self.Rev, time.Now().Add(moveBackoff)})
	if errors.Is(err, vm.ErrImmovable) {
		return nil
	}
	return fmt.Errorf("%s: %w", id, err)
}
