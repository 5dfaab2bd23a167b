package ec2

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"hive/fsm"
)

// ErrNoTarget means that an instance cannot move. The text says why.
var ErrNoTarget = errors.New("the instance cannot move")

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
		chosen := s.placeAgain(v, i, i.Node)
		if want != "" {
			if chosen, err = s.theTarget(v, i, want); err != nil {
				return err
			}
		}
		if len(chosen) == 0 {
			return fmt.Errorf("%w: %s", ErrNoTarget, s.whyNowhere(v, i))
		}
		to = capacities(chosen)[0]
		return nil
	})
	return i, to, err
}

// theTarget returns the node that an operator has chosen, or why it cannot be.
func (s *Service) theTarget(v *fsm.View, i fsm.Instance, want fsm.NodeID) ([]spot, error) {
	if want == i.Node {
		return nil, fmt.Errorf("%w: it runs on %s already", ErrNoTarget, want)
	}
	at := slices.IndexFunc(s.fits(v, i), func(f fsm.Fit) bool { return f.Node == want })
	if at < 0 {
		return nil, fmt.Errorf("%w: %s is not a member: see `hive node list`", ErrNoTarget, want)
	}
	if no := s.fits(v, i)[at].No; no != "" {
		return nil, fmt.Errorf("%w: %s %s", ErrNoTarget, want, no)
	}
	n := s.node(want)
	return []spot{{NodeInfo: n, gpus: gpusFor(v, i).of(n)}}, nil
}
