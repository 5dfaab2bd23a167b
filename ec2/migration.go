package ec2

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"hive/ec2/scheduler"
	"hive/fsm"
)

// ErrNoTarget means that an instance cannot move. The text says why.
var ErrNoTarget = errors.New("the instance cannot be migrated")

// MoveTarget returns an instance that runs and the node to which it can move, with what that node can promise. want names the node; "" lets the
// scheduler choose. Errors: fsm.ErrNotFound, ErrNoTarget.
func (s *Service) MoveTarget(ctx context.Context, id fsm.InstanceID, want fsm.NodeID) (i fsm.Instance, to fsm.NodeCapacity, err error) {
	err = s.Steps.Read(ctx, func(v *fsm.View) error {
		var ok bool
		if i, ok = fsm.Instances.Get(v, id); !ok {
			return fsm.RefuseID(fsm.ErrNotFound, id)
		}
		if i.State != fsm.InstanceRunning {
			return fmt.Errorf("%w: it is %s", ErrNoTarget, i.State)
		}
		chosen := s.cluster().MigrationTarget(v, i)
		if want != "" {
			if chosen, err = s.pinnedTarget(v, i, want); err != nil {
				return err
			}
		}
		if len(chosen) == 0 {
			return fmt.Errorf("%w: %s", ErrNoTarget, s.cluster().ExplainFailure(v, i))
		}
		to = scheduler.Capacities(chosen)[0]
		return nil
	})
	return i, to, err
}

// pinnedTarget returns the node that an operator has chosen, or why it cannot be.
func (s *Service) pinnedTarget(v *fsm.View, i fsm.Instance, want fsm.NodeID) ([]scheduler.Placement, error) {
	if want == i.Node {
		return nil, fmt.Errorf("%w: it is already running on %s", ErrNoTarget, want)
	}
	at := slices.IndexFunc(s.cluster().Explain(v, i), func(f fsm.Fit) bool { return f.Node == want })
	if at < 0 {
		return nil, fmt.Errorf("%w: %s is not a member: see `hive node list`", ErrNoTarget, want)
	}
	if no := s.cluster().Explain(v, i)[at].No; no != "" {
		return nil, fmt.Errorf("%w: %s %s", ErrNoTarget, want, no)
	}
	return []scheduler.Placement{s.cluster().Pin(v, i, want)}, nil
}

// Why tells which nodes could run an instance, and why others could not. The error is fsm.ErrNotFound if there is none with that id.
func (s *Service) Why(ctx context.Context, id fsm.InstanceID) (out fsm.Fits, err error) {
	err = s.Steps.Read(ctx, func(v *fsm.View) error {
		i, ok := fsm.Instances.Get(v, id)
		if !ok {
			return fsm.RefuseID(fsm.ErrNotFound, id)
		}
		out = fsm.Fits{ID: i.ID, State: i.State, Node: i.Node, StaysDown: i.StaysDown, Absent: fsm.IsAbsent(v, i.Node), Nodes: s.cluster().Explain(v, i), GPUs: i.Devices}
		return nil
	})
	return out, err
}
