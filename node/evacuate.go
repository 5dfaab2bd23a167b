package node

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"sync"
	"time"

	"hive/ec2"
	"hive/fsm"
	"hive/vm"
)

// evacuation is what this node knows of the instances that it is to give away.
type evacuation struct {
	mu    sync.Mutex
	stays map[fsm.InstanceID]failedMove
}

// failedMove is the last attempt to migrate an instance.
type failedMove struct {
	why   string
	order uint64    // Rev of the member's record; a changed drain, such as one with --stop, gets a new attempt
	retry time.Time // no attempt before, because each may pause the guest
}

// moveBackoff is the time between two attempts to migrate an instance.
const moveBackoff = time.Minute

// stayReasons returns why instances stay on this node in spite of the current drain.
func (n *Node) stayReasons() map[fsm.InstanceID]string {
	n.leaving.mu.Lock()
	stays := maps.Clone(n.leaving.stays)
	n.leaving.mu.Unlock()
	if len(stays) == 0 {
		return nil
	}
	// The operator may have changed the drain a moment ago, through another node.
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	stale := n.control.ReadIndex(ctx) != nil
	self, _, err := n.leavingInstances()
	out := map[fsm.InstanceID]string{}
	for id, failed := range stays {
		if stale || err != nil || failed.order == self.Rev {
			out[id] = failed.why
		}
	}
	return out
}

func (e *evacuation) note(id fsm.InstanceID, failed failedMove) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.stays == nil {
		e.stays = map[fsm.InstanceID]failedMove{}
	}
	e.stays[id] = failed
}

// due reports whether it is time for an attempt to migrate an instance.
func (e *evacuation) due(id fsm.InstanceID, order uint64) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.stays[id].order != order || time.Now().After(e.stays[id].retry)
}

// retain forgets the instances for which keep is false.
func (e *evacuation) retain(keep func(fsm.InstanceID) bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	maps.DeleteFunc(e.stays, func(id fsm.InstanceID, _ failedMove) bool { return !keep(id) })
}

// evacuate gives the instances of this node to others while an operator wishes that. Those that cannot move are tried again from time to time.
func (n *Node) evacuate(compute *ec2.Service, agent *vm.Agent) func(context.Context) error {
	return func(ctx context.Context) error {
		return n.follow(ctx, "instances cannot leave this node", []fsm.AnyTable{fsm.Members, fsm.Instances}, func(ctx context.Context) error {
			self, leaving, err := n.leavingInstances()
			n.leaving.retain(func(id fsm.InstanceID) bool { _, ok := leaving[id]; return ok })
			for id := range leaving {
				if ctx.Err() == nil && n.leaving.due(id, self.Rev) {
					err = errors.Join(err, n.giveAway(ctx, compute, agent, id, self))
				}
			}
			return err
		})
	}
}

// leavingInstances returns the instances that run here and are to leave.
func (n *Node) leavingInstances() (self fsm.Member, out map[fsm.InstanceID]bool, err error) {
	out = map[fsm.InstanceID]bool{}
	err = n.control.View(func(v *fsm.View) error {
		self, _ = fsm.Members.Get(v, n.cfg.Node)
		if !self.GivesInstances() {
			return nil
		}
		for id, i := range fsm.Instances.By(v, fsm.ByNode, string(n.cfg.Node)) {
			if i.State == fsm.InstanceRunning {
				out[id] = true
			}
		}
		return nil
	})
	return self, out, err
}

// giveAway moves an instance. If it cannot move while it runs, a drain with --stop has it shut down, and it starts on the other node.
func (n *Node) giveAway(ctx context.Context, compute *ec2.Service, agent *vm.Agent, id fsm.InstanceID, self fsm.Member) error {
	restart := self.Instances == fsm.InstancesLeave
	_, to, err := compute.MoveTarget(ctx, id, "")
	if err == nil {
		if _, err = agent.Move(ctx, id, to, func(vm.Moving) {}); errors.Is(err, vm.ErrImmovable) && restart {
			return agent.Restart(ctx, id, to)
		}
	}
	switch {
	case err == nil, errors.Is(err, fsm.ErrNotFound), errors.Is(err, vm.ErrNotRunning), errors.Is(err, vm.ErrNotHere), ctx.Err() != nil:
		return nil // it is gone, or will be looked at again
	case errors.Is(err, ec2.ErrNoTarget):
		n.leaving.note(id, failedMove{why: err.Error(), order: self.Rev})
		return nil
	}
	n.leaving.note(id, failedMove{err.Error(), self.Rev, time.Now().Add(moveBackoff)})
	if errors.Is(err, vm.ErrImmovable) {
		return nil
	}
	return fmt.Errorf("%s: %w", id, err)
}
