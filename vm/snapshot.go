package vm

import (
	"context"
	"fmt"
	"time"

	"hive/fsm"
)

// snapshotTime limits how long a reboot attempt or a termination waits for the snapshots of an image.
const snapshotTime = 2 * time.Minute

// deferredSnapshots returns the pending snapshots for which CreateImage has requested a reboot of the guest.
func (g *guest) deferredSnapshots() (ids []fsm.SnapshotID, err error) {
	err = g.a.cfg.Control.View(func(v *fsm.View) error {
		for id, s := range fsm.Snapshots.By(v, fsm.ByState, fsm.SnapshotPending) {
			if s.AfterShutdown == g.id && s.Deferred(v) {
				ids = append(ids, id)
			}
		}
		return nil
	})
	return ids, err
}

// takeSnapshots takes the deferred snapshots. It precedes every reset and start of the guest, and is idempotent.
func (g *guest) takeSnapshots(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, snapshotTime)
	defer cancel()
	ids, err := g.deferredSnapshots()
	for _, id := range ids {
		if err := g.a.cfg.Volumes.Freeze(ctx, id); err != nil {
			return fmt.Errorf("snapshot %s: %w", id, err)
		}
	}
	return err
}

// completeSnapshots takes the deferred snapshots and waits for them, because a termination deletes their volumes.
func (g *guest) completeSnapshots(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, snapshotTime)
	defer cancel()
	if err := g.takeSnapshots(ctx); err != nil {
		return err
	}
	for {
		changed := g.a.cfg.Control.Changed(fsm.Snapshots)
		ids, err := g.deferredSnapshots()
		if len(ids) == 0 {
			return err
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return fmt.Errorf("snapshot %s: %w", ids[0], context.Cause(ctx))
		}
	}
}
