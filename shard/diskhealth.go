package shard

import (
	"errors"
	"time"

	"hive/internal/vfs"
)

// Health is the condition of this node's disk and shards, for the operator.
type Health struct {
	// Refuses is the reason for which the disk accepts no writes: ErrFailed, ErrDiskFull, ErrHangs, or nil.
	Refuses error
	// HangsSince is the time since which the disk has not answered, or zero if it answers.
	HangsSince time.Time
	// Free and Total are bytes of the file system, or zero if unknown. When Free reaches Reserve, the store accepts no
	// more objects, but deletions and Raft go on.
	Free, Total, Reserve int64
	// Repairing is the reason for a full repair, which checks every live blob: "the store was empty", or the cause
	// given to Distrust. It is "" when nothing is known to be missing.
	Repairing string
	// Repair is the progress of that repair, or the result of the last one.
	Repair Progress
	// Unmendable is the number of live blobs with too few shards left. The last full repair or scrub of this node
	// counted them.
	Unmendable int
	// Rotten is the number of this node's shards that do not match their checksum and are not yet mended.
	Rotten  int
	Disks   []DiskHealth
	Overdue []Overdue
}

// DiskHealth is the condition of one disk of this node.
type DiskHealth struct {
	Dir, ID string
	// Lost is the reason for which the disk is out of service, or nil. Its shards are made again on the others.
	Lost                 error
	Refuses              error // why it accepts no writes, or nil
	HangsSince           time.Time
	Leaving              bool  // it gives its shards to the others
	Shards               int64 // bytes of its shards
	Free, Total, Reserve int64 // as in Health
	Shared               bool  // another disk has the same file system
}

// Health describes this node only. It does not wait for a disk that hangs.
func (s *Store) Health() Health {
	h := Health{Refuses: s.local.refuses(), Repairing: s.local.wounded(), Overdue: s.overdue()}
	s.repair.mu.Lock()
	h.Repair, h.Unmendable = s.repair.full, len(s.repair.lost)
	s.repair.mu.Unlock()
	seen := map[uint64]bool{}
	full := true
	for _, d := range s.local.all() {
		one, on := s.diskHealth(d)
		h.Disks = append(h.Disks, one)
		if one.Lost != nil {
			continue
		}
		h.Rotten += d.rottenShards()
		full = full && errors.Is(one.Refuses, ErrDiskFull)
		if h.Refuses != nil && h.HangsSince.IsZero() {
			h.HangsSince = one.HangsSince
		}
		h.Disks[len(h.Disks)-1].Shared = on != 0 && seen[on]
		if on == 0 || !seen[on] {
			h.Free, h.Total, h.Reserve = h.Free+one.Free, h.Total+one.Total, h.Reserve+one.Reserve
		}
		seen[on] = true
	}
	if h.Refuses == nil && full {
		h.Refuses = ErrDiskFull
	}
	for _, a := range s.absent.list() {
		h.Disks = append(h.Disks, DiskHealth{Dir: a.Dir, ID: a.ID, Lost: a.error, Leaving: a.Leaving})
	}
	return h
}

// diskHealth returns the condition of a disk, and the number of its file system, or 0.
func (s *Store) diskHealth(d *drive) (h DiskHealth, on uint64) {
	h = DiskHealth{Dir: d.Dir, ID: d.ID, Refuses: d.refuses(), HangsSince: d.watch.Since(), Leaving: d.isLeaving(), Shards: d.usage().live}
	if d.isOut() {
		h.Lost = errors.New(d.why)
		return h, 0
	}
	var space vfs.Space
	err := d.watch.Do(s.stopped, false, func() (err error) { space, err = d.cfg.fs.Space(d.cfg.dir); return err })
	if err != nil {
		if h.Refuses == nil {
			h.Refuses = err
		}
		return h, 0
	}
	h.Free, h.Total, h.Reserve = space.Free, space.Total, d.cfg.reserve(space)
	if h.Refuses == nil && h.Free < h.Reserve {
		h.Refuses = ErrDiskFull
	}
	return h, space.ID
}

// Trouble returns the reason for which this node's disk accepts no writes: ErrDiskFull, ErrFailed, ErrHangs, or nil.
func (s *Store) Trouble() error { return s.Health().Refuses }

// rottenShards counts the shards with a rotten record. It leaves out shards that no blob needs, because the collection
// of orphans removes them.
func (d *disk) rottenShards() int {
	d.mu.RLock()
	defer d.mu.RUnlock()
	shards := make(map[slot]struct{}, len(d.rotten))
	for s, missed := range d.rotten {
		if missed {
			shards[slotOf(s.id, s.shard(), 0)] = struct{}{}
		}
	}
	return len(shards)
}

// miss records whether any blob needs a shard with rotten records.
func (d *disk) miss(shard slot, missed bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for s := range d.rotten {
		if s.id == shard.id && s.shard() == shard.shard() {
			d.rotten[s] = missed
		}
	}
}

// Used returns how many bytes the records of this node have that are still needed.
func (s *Store) Used() (bytes int64) {
	for _, d := range s.local.served() {
		bytes += d.usage().live
	}
	return bytes
}
