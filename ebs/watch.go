package ebs

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"hive/fsm"
	"hive/internal/tick"
)

// watch does the work that follows from the state until ctx ends.
func (m *Manager) watch(ctx context.Context) {
	for ctx.Err() == nil {
		changed := m.cfg.Control.Changed(fsm.Volumes, fsm.Snapshots, fsm.Instances, fsm.Members)
		if err := m.look(ctx); err != nil && ctx.Err() == nil {
			m.cfg.Log.Warn("cannot reconcile volumes; will retry", "cause", err)
		}
		select {
		case <-ctx.Done():
		case <-tick.After(m.cfg.Tick):
		case <-changed:
		}
	}
}

// work is a task that follows from the state.
type work struct {
	name string // only one task of a name runs at a time
	do   func(context.Context) error
}

// look starts the tasks that are due and not yet running.
func (m *Manager) look(ctx context.Context) error {
	var todo []work
	logs, filled, err := m.logs.Volumes()
	if err != nil {
		return err
	}
	err = m.cfg.Control.View(func(v *fsm.View) error {
		for _, o := range m.opened() {
			if x, ok := fsm.Volumes.Get(v, o.v.id); !ok || x.Generation != o.v.generation || o.v.failed.Load() {
				todo = append(todo, work{"close " + string(o.v.id), func(ctx context.Context) error {
					if err := m.abandon(ctx, o); err != nil || ok {
						return err
					}
					return m.removeLog(ctx, o.v.id) // at once, because writes may be waiting for its space
				}})
			}
		}
		for _, x := range fsm.Volumes.By(v, fsm.ByNode, string(m.cfg.Node)) {
			todo = append(append(todo, m.settling(v, x)...), m.sharing(v, x)...)
		}
		todo = append(todo, m.freezing(v)...)
		todo = append(todo, m.moving(v)...)
		todo = append(todo, m.emptying(v, filled)...)
		for _, id := range logs {
			if !fsm.Volumes.Has(v, id) {
				todo = append(todo, work{"log " + string(id), func(ctx context.Context) error { return m.removeLog(ctx, id) }})
			}
		}
		m.forgetLocks(func(id fsm.VolumeID) bool { return !fsm.Volumes.Has(v, id) })
		return nil
	})
	for _, w := range todo {
		m.start(ctx, w)
	}
	return err
}

// start runs a task in the background, unless one of that name is running.
func (m *Manager) start(ctx context.Context, w work) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.busy[w.name] || m.ended {
		return
	}
	m.busy[w.name] = true
	m.work.Go(func() {
		if err := w.do(ctx); err != nil && ctx.Err() == nil {
			m.cfg.Log.Warn("cannot reconcile volume; will retry", "work", w.name, "cause", err)
		}
		m.mu.Lock()
		defer m.mu.Unlock()
		delete(m.busy, w.name)
	})
}

// abandon closes a volume that has another owner, was deleted or has failed.
func (m *Manager) abandon(ctx context.Context, o *opened) error {
	unlock, err := m.lock(ctx, o.v.id)
	if err != nil {
		return err
	}
	defer unlock()
	if m.find(o.v.id) != o {
		return nil
	}
	o.v.fail(ErrNotOwner)
	m.shut(o)
	return nil
}

// settling returns a task for a volume that this node has to settle: it is out of service, and its log is not yet in
// its map, or is to move to another node.
func (m *Manager) settling(v *fsm.View, x fsm.Volume) []work {
	if !x.Dirty && x.Move == nil || m.find(x.ID) != nil || fsm.VolumeInService(v, x) || m.settler(x) != m.cfg.Node {
		return nil
	}
	return []work{{"settle " + string(x.ID), func(ctx context.Context) error { return m.settleVolume(ctx, x) }}}
}

// settler returns the node that has to settle a volume: its owner or, if that is down, the first other node with a copy
// of the log that is alive.
func (m *Manager) settler(x fsm.Volume) fsm.NodeID {
	if x.Owner != "" && m.cfg.Alive(x.Owner) {
		return x.Owner
	}
	if i := slices.IndexFunc(x.Replicas, m.cfg.Alive); i >= 0 {
		return x.Replicas[i]
	}
	return ""
}

// settleVolume opens a volume, writes its log into its map and releases it.
func (m *Manager) settleVolume(ctx context.Context, x fsm.Volume) error {
	o, err := m.takeToSettle(ctx, x)
	if o == nil || err != nil {
		return err
	}
	if x.Move != nil { // without the lock, so that the volume can be attached meanwhile
		err = m.moveLog(ctx, o)
	}
	unlock, failed := m.lock(ctx, x.ID)
	if failed != nil {
		return errors.Join(err, failed)
	}
	defer unlock()
	if m.find(x.ID) == o && !o.leaving && o.export == nil {
		m.leave(o)
	}
	return err
}

// takeToSettle opens a volume that is out of service and freezes its pending snapshots. It returns nil if another node was
// faster.
func (m *Manager) takeToSettle(ctx context.Context, x fsm.Volume) (*opened, error) {
	unlock, err := m.lock(ctx, x.ID)
	if err != nil {
		return nil, err
	}
	defer unlock()
	if m.find(x.ID) != nil {
		return nil, nil
	}
	if x.Owner != m.cfg.Node {
		if err := m.take(ctx, x); err != nil {
			if errors.Is(err, fsm.ErrConflict) || errors.Is(err, fsm.ErrInUse) {
				return nil, nil
			}
			return nil, err
		}
		x.Generation++
	}
	o, err := m.acquire(ctx, x.ID, x.Generation)
	if errors.Is(err, ErrNotOwner) || errors.Is(err, ErrNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	for _, id := range m.pendingOf(x.ID) {
		if err := o.v.freeze(ctx, id); err != nil {
			return nil, err
		}
	}
	return o, nil
}

// pendingOf returns the snapshots of a volume that are not yet frozen.
func (m *Manager) pendingOf(id fsm.VolumeID) (out []fsm.SnapshotID) {
	err := m.cfg.Control.View(func(v *fsm.View) error {
		for _, s := range fsm.Snapshots.By(v, fsm.ByVolume, string(id)) {
			if s.State == fsm.SnapshotPending && !s.Direct {
				out = append(out, s.ID)
			}
		}
		return nil
	})
	if err != nil {
		return nil // the state is being closed, and so is the manager
	}
	return out
}

// freezing returns tasks for the pending snapshots that this node has to freeze or complete.
func (m *Manager) freezing(v *fsm.View) (out []work) {
	for _, s := range fsm.Snapshots.By(v, fsm.ByState, fsm.SnapshotPending) {
		if s.Direct || s.Deferred(v) {
			continue
		}
		x, there := fsm.Volumes.Get(v, s.Volume)
		o := m.find(s.Volume)
		switch {
		case !there || !x.Dirty:
			if m.cfg.Leader() {
				found := subject{Snapshot: s, volume: x, there: there}
				out = append(out, work{"complete " + string(s.ID), func(ctx context.Context) error { return m.completeAtRest(ctx, found) }})
			}
		case o != nil && o.v.generation == x.Generation && !o.v.failed.Load() && !slices.Contains(o.v.marks(), s.ID):
			out = append(out, work{"freeze " + string(s.ID), func(ctx context.Context) error { return m.freezeHere(ctx, o, s.ID) }})
		}
	}
	return out
}

// freezeHere freezes a snapshot of an open volume, unless the snapshot has been completed in the meantime.
func (m *Manager) freezeHere(ctx context.Context, o *opened, id fsm.SnapshotID) error {
	if pending, err := isPending(m.cfg.Control, id); err != nil || !pending {
		return err
	}
	if err := m.freezeSet(ctx, o, id); err != nil && !o.v.failed.Load() {
		return err
	}
	return nil
}

// removeLog removes this node's copy of a volume's log once the volume is known to be deleted.
func (m *Manager) removeLog(ctx context.Context, id fsm.VolumeID) error {
	unlock, err := m.lock(ctx, id)
	if err != nil {
		return err
	}
	defer unlock()
	if m.find(id) != nil {
		return nil // the volume must be closed first
	}
	if _, err := m.record(ctx, id); !errors.Is(err, ErrNotFound) {
		return err
	}
	if err := m.logs.Remove(id); err != nil {
		return fmt.Errorf("remove the log of %s: %w", id, err)
	}
	m.cfg.Log.Info("removed the log of a deleted volume", "volume", id)
	return nil
}
