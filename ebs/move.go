package ebs

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"hive/fsm"
)

// moving returns tasks for the volumes in service that this node has open and whose log is to move to another node.
func (m *Manager) moving(v *fsm.View) (out []work) {
	for _, o := range m.opened() {
		x, ok := fsm.Volumes.Get(v, o.v.id)
		if ok && x.Move != nil && x.Generation == o.v.generation && fsm.VolumeInService(v, x) && !o.v.failed.Load() {
			out = append(out, work{"move the log of " + string(x.ID), func(ctx context.Context) error { return m.moveLog(ctx, o) }})
		}
	}
	return out
}

// renewMove makes sure that no earlier opening of a volume can change its nodes any more: a proposal of a process that was
// killed may still be on its way. It returns the volume's record after that.
func (m *Manager) renewMove(ctx context.Context, x fsm.Volume) (fsm.Volume, error) {
	for x.Move != nil {
		err := m.cfg.Control.Propose(ctx, &fsm.PlanLogMove{ID: x.ID, Moves: x.Moves, Move: x.Move})
		if err != nil && !errors.Is(err, fsm.ErrConflict) {
			return x, fmt.Errorf("renew the plan for the log of %s: %w", x.ID, err)
		}
		now, failed := m.record(ctx, x.ID)
		switch {
		case failed != nil:
			return x, failed
		case now.Generation != x.Generation:
			return x, fmt.Errorf("volume %s: %w", x.ID, ErrNotOwner)
		case err == nil:
			return now, nil
		}
		x = now
	}
	return x, nil
}

// moveLog carries out the planned change of the nodes that keep an open volume's log.
func (m *Manager) moveLog(ctx context.Context, o *opened) error {
	x, err := m.record(ctx, o.v.id)
	if err != nil || x.Move == nil || x.Generation != o.v.generation {
		return err
	}
	planned, stop := context.WithCancel(ctx)
	defer stop()
	go m.stopWhenReplaced(planned, stop, x)
	err = o.v.log.Change(planned, x.Move.After(x.Replicas), func(context.Context) ([]fsm.NodeID, error) { return m.finishMove(ctx, x) })
	if planned.Err() != nil && ctx.Err() == nil {
		return nil // there is another plan, or none
	}
	return err
}

// stopWhenReplaced calls stop when the plan in x is no longer the present one.
func (m *Manager) stopWhenReplaced(ctx context.Context, stop func(), x fsm.Volume) {
	for ctx.Err() == nil {
		changed := m.cfg.Control.Changed(fsm.Volumes)
		err := m.cfg.Control.View(func(v *fsm.View) error {
			if now, ok := fsm.Volumes.Get(v, x.ID); !ok || now.Moves > x.Moves || now.Generation > x.Generation {
				stop()
			}
			return nil
		})
		if err != nil {
			stop() // the state is being closed, and so is the manager
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
}

// finishMove records the planned nodes. It returns those that the record has once nothing can change them behind the back of
// the volume's owner, and tries until then.
func (m *Manager) finishMove(ctx context.Context, x fsm.Volume) ([]fsm.NodeID, error) {
	for wait := retryMin; ; wait = min(2*wait, retryMax) {
		err := m.cfg.Control.Propose(ctx, &fsm.FinishLogMove{ID: x.ID, Generation: x.Generation, Moves: x.Moves})
		now, failed := m.record(ctx, x.ID)
		switch {
		case errors.Is(failed, ErrNotFound), failed == nil && now.Generation != x.Generation:
			return nil, fmt.Errorf("volume %s: %w", x.ID, ErrNotOwner)
		case failed == nil && now.Moves != x.Moves:
			return now.Replicas, nil
		case ctx.Err() != nil:
			return nil, ctx.Err()
		}
		m.cfg.Log.Warn("cannot record the new log replicas of a volume; will retry", "volume", x.ID, "cause", errors.Join(err, failed))
		select {
		case <-time.After(wait):
		case <-ctx.Done():
		}
	}
}

// needsLog reports whether a volume needs the copy of its log on this node.
func (m *Manager) needsLog(x fsm.Volume) bool {
	return x.Owner == m.cfg.Node || slices.Contains(x.Replicas, m.cfg.Node) || x.Move != nil && x.Move.To == m.cfg.Node
}

// emptying returns tasks for the log copies here that volumes do not need any more.
func (m *Manager) emptying(v *fsm.View, filled []fsm.VolumeID) (out []work) {
	for _, id := range filled {
		if x, ok := fsm.Volumes.Get(v, id); ok && !m.needsLog(x) && m.find(id) == nil {
			out = append(out, work{"log " + string(id), func(ctx context.Context) error { return m.emptyLog(ctx, id) }})
		}
	}
	return out
}

// emptyLog empties a log copy, unless it has become needed since.
func (m *Manager) emptyLog(ctx context.Context, id fsm.VolumeID) error {
	unlock, err := m.lock(ctx, id)
	if err != nil {
		return err
	}
	defer unlock()
	uses, err := m.logs.Uses(id) // before the record is read: an owner that begins to use the copy later has a newer one
	if err != nil || m.find(id) != nil {
		return err
	}
	x, err := m.record(ctx, id)
	if errors.Is(err, ErrNotFound) {
		return nil // it is removed as a whole
	}
	if err != nil || m.needsLog(x) {
		return err
	}
	if err := m.logs.Empty(id, uses); err != nil {
		return fmt.Errorf("empty the log of %s: %w", id, err)
	}
	m.cfg.Log.Info("cleared a log replica that moved to another node", "volume", id)
	return nil
}
