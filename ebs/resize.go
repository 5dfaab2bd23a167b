package ebs

import (
	"context"
	"fmt"

	"hive/fsm"
)

// fit gives an open volume the size of its record. The caller holds the volume's lock.
//
// A snapshot has the size that the volume had when it was begun. It must not contain what the guest writes behind that
// size, because a larger clone would show these bytes instead of zeros. So such snapshots are frozen first, also when a
// new owner opens a volume that has grown before.
func (m *Manager) fit(ctx context.Context, o *opened) error {
	var size int64
	var smaller []fsm.SnapshotID
	err := m.cfg.Control.View(func(v *fsm.View) error {
		x, ok := fsm.Volumes.Get(v, o.v.id)
		if !ok {
			return fmt.Errorf("volume %s: %w", o.v.id, ErrNotFound)
		}
		size = x.Size << 30
		for _, s := range fsm.Snapshots.By(v, fsm.ByVolume, string(o.v.id)) {
			if s.State == fsm.SnapshotPending && !s.Direct && s.Size < x.Size {
				smaller = append(smaller, s.ID)
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	for _, id := range smaller {
		if err := o.v.freeze(ctx, id); err != nil {
			return fmt.Errorf("snapshot %s of %s before resizing: %w", id, o.v.id, err)
		}
	}
	if size > o.v.size.Load() {
		o.v.size.Store(size)
		o.v.slog.Info("volume resized", "bytes", size)
		m.sizeCache()
	}
	if o.export != nil {
		o.export.Size = size
		o.export.server.Renew()
	}
	return nil
}
