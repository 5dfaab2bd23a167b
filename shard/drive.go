package shard

import (
	"context"
	"fmt"
	"sync/atomic"

	"hive/fsm"
	"hive/internal/vfs"
)

// drive is a disk of this node, with what watches over it. Every request to the disk goes through watch, so that the caller gets an answer
// even if the disk hangs.
type drive struct {
	*disk
	DiskSpec
	watch    *vfs.Watch
	buried   *burials     // of all disks
	state    atomic.Int32 // one of the states below
	busy     atomic.Int32 // records that are being stored
	compacts atomic.Bool  // a compaction runs
	room     atomic.Int64 // free bytes above the reserve, as of the last look
	why      string       // for which it is out of service; written before state
}

// States of a drive.
const (
	_ = iota // it serves
	// driveLeaves gets no new shards, and gives its own to the other disks.
	driveLeaves
	// driveOut was given up. Its shards count as missing, but are read where nothing else has them.
	driveOut
)

func (d *drive) isOut() bool     { return d.state.Load() == driveOut }
func (d *drive) isLeaving() bool { return d.state.Load() == driveLeaves }

// refuses returns the reason for which the disk accepts no writes.
func (d *drive) refuses() error {
	if err := d.failure(); err != nil {
		return err
	}
	return d.watch.Err(true)
}

// store stores records on a disk that does not refuse them. It retains their buffers if the disk does not finish in time.
func (d *drive) store(ctx context.Context, all ...*Put) error {
	d.busy.Add(1)
	for _, p := range all {
		p.buf.retain()
	}
	return d.watch.Wait(ctx, true, func() error {
		defer d.busy.Add(-1)
		for _, p := range all {
			defer p.buf.release()
		}
		return d.accept(all)
	})
}

// accept appends records. If one is the last of its shard it also syncs, after checking that the earlier records exist: a power failure
// may have lost them.
func (d *drive) accept(all []*Put) (err error) {
	var m mark // of the last record: a segment is synced before the next one begins
	final := false
	for _, p := range all {
		if err := d.buried.check(p.id); err != nil {
			return err
		}
		if m, err = d.put(p); err != nil {
			return err
		}
		d.room.Add(-int64(p.span()))
		if err := d.exhume(p); err != nil { // it was deleted meanwhile, perhaps before put was done
			return err
		}
		if p.final && p.seq > 0 && !d.complete(p.id, p.shard, p.seq) {
			return fmt.Errorf("shard %d of %v has gaps: %w", p.shard, p.id, ErrNotFound)
		}
		final = final || p.final
	}
	if !final {
		return d.bound(m)
	}
	return d.sync(m)
}

// maxUnsynced is how many bytes may wait for a sync, so that no sync takes long. It slows down a writer that is faster
// than the disk after each record, and not only at the end of its blob.
const maxUnsynced = 16 << 20

// bound syncs when too many bytes wait for a sync.
func (d *disk) bound(m mark) error {
	if m.s == nil || m.pos-min(m.pos, m.s.sync.position()) < maxUnsynced {
		return nil
	}
	return d.sync(m)
}

// complete reports whether the records before last exist.
func (d *disk) complete(id ID, shard uint8, last uint32) bool {
	d.mu.RLock()
	defer d.mu.RUnlock()
	for seq := range last {
		if _, ok := d.index[slotOf(id, shard, seq)]; !ok {
			return false
		}
	}
	return true
}

// erase deletes shards durably.
func (d *drive) erase(ctx context.Context, dels []deletion) error {
	return d.watch.Do(ctx, true, func() error {
		m, err := d.delete(dels)
		if err != nil {
			return err
		}
		return d.sync(m)
	})
}

// forget removes shards from the lookup only. It is for a disk that takes no tombstones any more.
func (d *disk) forget(dels []deletion) {
	for _, del := range dels {
		victims, _ := d.victims(del)
		d.mu.Lock()
		for _, v := range victims {
			d.forgetLocked(v)
		}
		d.mu.Unlock()
	}
}

// knows reports whether the disk has any shard of a blob.
func (d *disk) knows(id ID) bool {
	d.mu.RLock()
	defer d.mu.RUnlock()
	for shard := range uint8(maxShards) {
		if _, has := d.index[slotOf(id, shard, 0)]; has {
			return true
		}
	}
	return false
}

// look finds out how much room there is, and whether the disk is still the right one.
func (d *drive) look(ctx context.Context, node fsm.NodeID) error {
	return d.watch.Do(ctx, false, func() error {
		if err := d.identify(d.watch, node); err != nil {
			return err
		}
		space, err := d.cfg.fs.Space(d.cfg.dir)
		if err == nil {
			d.room.Store(space.Free - d.cfg.reserve(space))
		}
		return err
	})
}
