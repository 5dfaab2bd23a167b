package backup

import (
	"context"
	"errors"
	"fmt"
	"time"

	"hive/internal/supervise"
	"hive/node/backup/archive"
)

// snapshotTimeout limits the attempts to get a consistent snapshot.
const snapshotTimeout = 30 * time.Second

// snapshot opens the states of all groups at a single point in time, and returns how long proposals were blocked.
//
// It opens all states and then asks the leaders whether anything has changed. If not, the states are consistent. On a
// busy cluster something always has, so it retries behind a write barrier on all members.
func (m *Manager) snapshot(ctx context.Context) (out []archive.State, held time.Duration, err error) {
	ctx, cancel := context.WithTimeout(ctx, snapshotTimeout)
	defer cancel()
	out, same, err := m.trySnapshot(ctx)
	for !same && err == nil {
		var took time.Duration
		out, same, took, err = m.snapshotBehindBarrier(ctx)
		if held += took; same || err != nil {
			break
		}
		select {
		case <-time.After(barrierTimeout): // others get their turn
		case <-ctx.Done():
			return nil, held, errors.New("the Raft groups are changing too quickly for a consistent backup: upgrade all nodes, or try again under lower load")
		}
	}
	return out, held, err
}

// snapshotBehindBarrier tries as long as changes wait.
func (m *Manager) snapshotBehindBarrier(
	ctx context.Context,
) (out []archive.State, same bool, held time.Duration, err error) {
	since := time.Now()
	release := m.raiseBarriers(ctx)
	for !same && err == nil && time.Since(since) < barrierTimeout {
		out, same, err = m.trySnapshot(ctx) // the first time, changes that were on their way may still arrive
	}
	release()
	return out, same, time.Since(since), err
}

func (m *Manager) trySnapshot(ctx context.Context) (out []archive.State, same bool, err error) {
	defer func() {
		if err != nil || !same {
			closeStates(out)
			out = nil
		}
	}()
	if err := m.catchUp(ctx); err != nil {
		return nil, false, err
	}
	for _, g := range m.cfg.Groups {
		s, err := g.Copy()
		if err != nil {
			return out, false, fmt.Errorf("state of group %s: %w", g.ID(), err)
		}
		out = append(out, archive.State{Group: g.ID(), Copy: s})
	}
	if err := m.catchUp(ctx); err != nil {
		return out, false, err
	}
	same = true
	for i, g := range m.cfg.Groups {
		same = same && g.Applied() == out[i].Index
	}
	return out, same, nil
}

func closeStates(all []archive.State) {
	for _, s := range all {
		s.Close()
	}
}

// catchUp returns once this node has everything that was acknowledged before, in all groups.
func (m *Manager) catchUp(ctx context.Context) error {
	parts := make([]func(context.Context) error, len(m.cfg.Groups))
	for i, g := range m.cfg.Groups {
		parts[i] = g.ReadIndex
	}
	return supervise.All(ctx, parts...)
}
