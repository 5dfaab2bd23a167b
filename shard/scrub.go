package shard

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
)

// ScrubReport is the result of a scrub of this node.
type ScrubReport struct {
	Records int64 // read and verified
	Bytes   int64
	Rotten  int64 // records that do not match their checksum
	Missing int64 // missing shards of live blobs for which no hint is recorded
	Mended  int64 // shards
	Failed  int64 // shards that could not be mended now
	Orphans int64 // records that no blob needs: leftovers of crashes and failed writes, and writes that are running
}

// scrubbing is the state of a running scrub.
type scrubbing struct {
	s       *Store
	limit   *throttle
	report  ScrubReport
	spoiled map[slot]int64 // number of rotten records of each shard, by its first record
	wanted  map[ID]bool    // blobs with rotten records that some record refers to
	hints   map[slot]bool  // shards with rotten records that were kept for another node
	used    *census        // live blobs and known garbage

	lost map[ID]struct{} // blobs with too few shards
	gone map[ID]struct{} // those of lost that the report counts as missing
}

// Scrub reads every record of this node and compares it with its checksum. It also checks that this node has its shards
// of all live blobs. It mends rotten and missing shards.
func (s *Store) Scrub(ctx context.Context) (ScrubReport, error) { return s.scrub(ctx, nil) }

// scrub skips the segments that an interrupted scrub has verified.
func (s *Store) scrub(ctx context.Context, verified map[string]uint32) (ScrubReport, error) {
	p := &s.repair.scrub
	s.progress(p, func(p *Progress) { *p = Progress{What: "scrub", Running: true, Began: s.cfg.Now()} })
	defer s.progress(p, func(p *Progress) { p.Running = false })
	c := &scrubbing{s: s, limit: newThrottle(s.cfg.repairRate), spoiled: map[slot]int64{}, wanted: map[ID]bool{}, hints: map[slot]bool{}}
	var err error
	for _, d := range s.local.served() {
		err = errors.Join(err, c.disk(ctx, d, verified[d.Dir+d.ID]))
	}
	if err == nil {
		err = c.live(ctx)
	}
	if err == nil {
		err = c.countOrphans(ctx)
	}
	if err != nil {
		return c.report, fmt.Errorf("scrub: %w", err)
	}
	s.mendQueued(ctx)
	if err := c.countMended(ctx); err != nil {
		return c.report, fmt.Errorf("scrub: %w", err)
	}
	s.schedule.update(func(t *timetable) { t.Scrubbed, t.Verified = s.cfg.Now(), nil })
	r := c.report
	s.log.Info("scrub done", "records", r.Records, "bytes", r.Bytes, "rotten", r.Rotten,
		"missing", r.Missing, "mended", r.Mended, "failed", r.Failed, "orphans", r.Orphans)
	return r, nil
}

// countMended counts the formerly rotten shards that are now mended. It ignores shards that no record refers to, and
// hints that another keeper has delivered: they are removed as orphans.
func (c *scrubbing) countMended(ctx context.Context) error {
	owed, err := c.s.owedAmong(ctx, slices.Collect(maps.Keys(c.wanted)))
	if err != nil {
		return err
	}
	for id, records := range c.spoiled {
		needed := c.s.cfg.Live == nil || c.wanted[id.id]
		if needed && c.hints[id] {
			needed = owed[id] != ""
		}
		rotten := false
		for _, d := range c.s.local.served() {
			d.miss(id, needed)
			rotten = rotten || d.isRotten(id)
		}
		if !needed {
			c.report.Rotten -= records
			c.s.log.Info("corrupt shard is unreferenced; leaving it for garbage collection", "blob", id.id)
			continue
		}
		h, _ := c.s.local.shardHeld(id.id, id.shard())
		if h.Whole {
			c.report.Mended++
		} else if h.Records > 0 || rotten {
			c.report.Failed++
		}
	}
	return nil
}

// isRotten reports whether a record is known to be rotten.
func (d *disk) isRotten(s slot) bool {
	d.mu.RLock()
	defer d.mu.RUnlock()
	_, bad := d.rotten[s]
	return bad
}

// disk verifies a disk's segments from a number on. Damage stops the recorded progress, because a restart forgets it.
func (c *scrubbing) disk(ctx context.Context, d *drive, from uint32) error {
	rotten := c.report.Rotten
	return d.each(func(seg *segment) error {
		if seg.number < from {
			return nil
		}
		if c.report.Rotten == rotten {
			c.s.schedule.update(func(t *timetable) {
				if t.Verified == nil {
					t.Verified = map[string]uint32{}
				}
				t.Verified[d.Dir+d.ID] = seg.number
			})
		}
		return c.segment(ctx, d, seg)
	})
}

// segment verifies the live records of a segment.
func (c *scrubbing) segment(ctx context.Context, d *drive, seg *segment) error {
	room := make([]byte, verifyRoom)
	for id, p := range d.recordsIn(seg.number) {
		_, err := seg.verify(p.off, p.length(), room)
		if errors.Is(err, ErrCorrupt) {
			d.spoil(id, p, err)
			whole := slotOf(id.id, id.shard(), 0)
			c.spoiled[whole]++
			c.wanted[id.id], c.hints[whole] = false, p.hint()
			c.report.Rotten++
		} else if err != nil {
			return err
		}
		c.report.Records++
		c.report.Bytes += p.span()
		d.counts.verified.add(1, p.span())
		c.s.progress(&c.s.repair.scrub, func(p *Progress) { p.Done, p.Bytes = c.report.Records, c.report.Bytes })
		if !c.limit.wait(ctx, p.span()) {
			return ctx.Err()
		}
	}
	return nil
}

// recordsIn returns the live records of a segment.
func (d *disk) recordsIn(number uint32) map[slot]place {
	d.mu.RLock()
	defer d.mu.RUnlock()
	out := map[slot]place{}
	for s, p := range d.index {
		if p.segment == number {
			out[s] = p
		}
	}
	return out
}

// live checks this node's shard of every live blob and mends it if needed.
func (c *scrubbing) live(ctx context.Context) error {
	if c.s.cfg.Live == nil {
		return nil
	}
	c.lost, c.gone = map[ID]struct{}{}, map[ID]struct{}{}
	absent := map[ID]Ref{}
	var err, failed error
	c.used, err = c.s.liveHere(ctx, func(ref Ref) bool {
		if _, rotten := c.wanted[ref.ID]; rotten {
			c.wanted[ref.ID] = true
		}
		if c.s.lacks(ref) {
			absent[ref.ID] = ref
		}
		if len(absent) == maxBatch {
			failed = c.mendAbsent(ctx, absent)
			clear(absent)
		}
		return failed == nil
	})
	if err := errors.Join(err, failed); err != nil {
		return err
	}
	if err := c.mendAbsent(ctx, absent); err != nil {
		return err
	}
	live, err := c.s.setLost(ctx, c.lost)
	for id := range c.gone {
		if _, is := live[id]; !is { // it was deleted after Live had read its record
			c.report.Missing--
			c.report.Failed--
		}
	}
	return err
}

// mendAbsent mends this node's shards of some blobs, except for those that a keeper will deliver.
func (c *scrubbing) mendAbsent(ctx context.Context, refs map[ID]Ref) error {
	owed, err := c.s.owedAmong(ctx, slices.Collect(maps.Keys(refs)))
	if err != nil {
		return err
	}
	for _, ref := range refs {
		own := slotOf(ref.ID, c.s.shardOf(ref), 0)
		if owed[own] == c.s.cfg.Node || !c.s.lacks(ref) {
			continue
		}
		_, err := c.s.RepairBlob(ctx, ref)
		_, counted := c.spoiled[own]
		if errors.Is(err, ErrLost) && len(c.lost) < maxQueued {
			if c.lost[ref.ID] = struct{}{}; !counted {
				c.gone[ref.ID] = struct{}{}
			}
		} else if err != nil {
			c.s.log.Warn("cannot repair shard", "blob", ref.ID, "cause", err)
		}
		if !counted {
			c.report.Missing++
			if err != nil {
				c.report.Failed++
			} else {
				c.report.Mended++
			}
		}
		if !c.s.giveWay(ctx, err) {
			break
		}
	}
	return ctx.Err()
}

// countOrphans counts the records that CollectOrphans will delete once they are old enough.
func (c *scrubbing) countOrphans(ctx context.Context) error {
	if c.used == nil {
		return nil
	}
	if err := c.s.keepGarbage(ctx, c.used); err != nil {
		return err
	}
	for _, d := range c.s.local.served() {
		c.report.Orphans += int64(len(d.unused(c.used.live)))
	}
	return nil
}

// shardOf returns the number of the shard that this node should have of a blob, or wholeBlob.
func (s *Store) shardOf(ref Ref) uint8 {
	p, err := s.partition(ref)
	if err != nil {
		return wholeBlob
	}
	if i := slices.Index(p.nodes, s.cfg.Node); i >= 0 {
		return uint8(i)
	}
	return wholeBlob
}

// lacks reports whether this node lacks a shard of a blob that it should have.
func (s *Store) lacks(ref Ref) bool {
	shard := s.shardOf(ref)
	if ref.Size == 0 || shard == wholeBlob {
		return false
	}
	_, whole := s.ownShard(ref, shard)
	return !whole
}
