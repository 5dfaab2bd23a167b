package shard

import (
	"context"
	"errors"
	"io/fs"
	"slices"

	"hive/internal/vfs"
)

// A store is wounded when it may lack shards without knowing which. It was empty or damaged, or it is an older copy of
// itself. A full repair must then check every live blob. The file repairName exists until that is done, because after a
// restart in the middle nothing else would show that the repair is incomplete.
const repairName = "repair"

// wound is the reason for a full repair.
type wound struct {
	cause string // "" for none
	count int    // number of wounds so far; a repair heals only those from before its start
}

// examine finds out whether the store is wounded. names are the files that existed when it was opened.
func (d *disk) examine(names []string) {
	switch {
	case len(d.damage) > 0:
		d.hurt("segment files are damaged")
	case slices.Contains(names, repairName):
		cause, err := vfs.ReadFile(d.cfg.fs, d.path(repairName))
		if err != nil || len(cause) == 0 {
			cause = []byte("an earlier repair did not finish")
		}
		d.wound = wound{string(cause), 1}
	case d.newest == 0:
		d.hurt("the store was empty")
	}
}

// hurt records that a full repair is due.
func (d *disk) hurt(cause string) {
	d.mu.Lock()
	d.wound = wound{cause, d.wound.count + 1}
	d.mu.Unlock()
	d.noting.Lock()
	defer d.noting.Unlock()
	if err := d.noteWound(cause); err != nil {
		d.cfg.log.Warn("cannot record that a full repair is pending; it will not resume after a restart",
			"dir", d.cfg.dir, "cause", err)
	}
}

func (d *disk) noteWound(cause string) error {
	f, err := d.cfg.fs.Create(d.path(repairName))
	if errors.Is(err, fs.ErrExist) {
		return nil // a repair is due, whatever the file contains
	}
	if err != nil {
		return err
	}
	_, err = f.WriteAt([]byte(cause), 0)
	return errors.Join(err, f.Close(), d.cfg.fs.SyncDir(d.cfg.dir))
}

// wounded returns the reason for a full repair.
func (d *disk) wounded() wound {
	d.mu.RLock()
	defer d.mu.RUnlock()
	return d.wound
}

// heal removes the wound that a full repair has mended, unless there is a newer one.
func (d *disk) heal(mended wound) error {
	d.noting.Lock()
	defer d.noting.Unlock()
	d.mu.Lock()
	if d.wound != mended {
		d.mu.Unlock()
		return nil
	}
	d.damage, d.wound.cause = nil, ""
	d.mu.Unlock()
	if err := d.cfg.fs.Remove(d.path(repairName)); err != nil && !vfs.IsNotExist(err) {
		return err
	}
	return d.cfg.fs.SyncDir(d.cfg.dir)
}

// Distrust starts a full repair, as after opening an empty or damaged store. It is for a store that may be an older
// copy of itself. The repair begins at once and continues after a restart. Health.Repairing is cause until it has
// ended. Distrust returns when the cause is durable, or when it cannot be made durable.
func (s *Store) Distrust(cause string) {
	s.log.Warn("shards may be missing on this node; checking all blobs", "cause", cause)
	s.local.hurt(s.stopped, cause)
	select {
	case s.repair.due <- struct{}{}:
	default:
	}
}

// hurt has the node check every live blob. One disk remembers it.
func (l *local) hurt(ctx context.Context, cause string) {
	for _, d := range l.served() {
		err := d.watch.Do(ctx, true, func() error { d.hurt(cause); return nil })
		if err == nil {
			return
		}
	}
}

// wounded returns the reason for a full repair, or "".
func (l *local) wounded() string {
	for _, d := range l.served() {
		if w := d.wounded(); w.cause != "" {
			return w.cause
		}
	}
	return ""
}

// wounds returns the wounds of all disks.
func (l *local) wounds() map[*drive]wound {
	out := map[*drive]wound{}
	for _, d := range l.served() {
		out[d] = d.wounded()
	}
	return out
}

// heal removes the wounds that a full repair has mended.
func (l *local) heal(ctx context.Context, mended map[*drive]wound) error {
	var errs []error
	for d, w := range mended {
		if !d.isOut() { // one that hangs may be given up later, and must not end all repairs
			errs = append(errs, d.watch.Do(ctx, true, func() error { return d.heal(w) }))
		}
	}
	return errors.Join(errs...)
}
