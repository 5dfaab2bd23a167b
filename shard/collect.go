package shard

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"hive/fsm"
)

// collect deletes the blobs that are garbage in the index groups that this node leads.
func (s *Store) collect(ctx context.Context, partly map[ID]struct{}) error {
	var errs []error
	for _, group := range s.cfg.Index {
		if group.Leader() {
			errs = append(errs, s.collectIn(ctx, group, partly))
		}
	}
	return errors.Join(errs...)
}

func (s *Store) collectIn(ctx context.Context, group Index, partly map[ID]struct{}) error {
	var after ID
	for {
		var rows []fsm.Garbage
		err := group.View(func(v *fsm.View) error {
			fsm.GarbageFrom(v, after, func(row fsm.Garbage) bool {
				rows = append(rows, row)
				return len(rows) < maxBatch
			})
			return nil
		})
		if err != nil || len(rows) == 0 {
			return err
		}
		after = rows[len(rows)-1].Ref.ID
		if err := s.collectRows(ctx, group, rows, partly); err != nil {
			return err
		}
	}
}

// collectRows deletes a batch of blobs with one request per node. partly remembers the blobs that only nodes which are
// down have yet to delete.
func (s *Store) collectRows(ctx context.Context, group Index, rows []fsm.Garbage, partly map[ID]struct{}) error {
	due := s.cfg.Now().Add(-s.cfg.GarbageAfter).UnixMilli()
	where := map[ID][]fsm.NodeID{}
	byNode := map[fsm.NodeID][]Deletion{}
	for _, row := range rows {
		row.Ref = s.grown(row.Ref)
		nodes, up, err := s.placesOf(row)
		if err != nil {
			return err
		}
		if _, seen := partly[row.Ref.ID]; row.Since > due || seen && !up {
			continue
		}
		where[row.Ref.ID] = nodes
		for _, node := range nodes {
			byNode[node] = append(byNode[node], Deletion{Ref: row.Ref, Shard: WholeBlob})
		}
	}
	answered := map[fsm.NodeID]bool{}
	for node, dels := range byNode {
		err := s.deleteEverywhere(ctx, []fsm.NodeID{node}, dels)
		answered[node] = err == nil
	}
	sweep := &fsm.SweepGarbage{}
	for id, nodes := range where {
		if slices.ContainsFunc(nodes, func(n fsm.NodeID) bool { return !answered[n] }) {
			if len(partly) < maxQueued {
				partly[id] = struct{}{}
			}
			continue
		}
		delete(partly, id)
		sweep.Blobs = append(sweep.Blobs, id)
	}
	if len(sweep.Blobs) == 0 {
		return ctx.Err()
	}
	slices.SortFunc(sweep.Blobs, func(a, b ID) int { return slices.Compare(a[:], b[:]) })
	if err := group.Propose(ctx, sweep); err != nil {
		return fmt.Errorf("sweep garbage: %w", err)
	}
	return nil
}

// placesOf returns every node that may have shards of a garbage blob, and whether all of them are up.
func (s *Store) placesOf(row fsm.Garbage) (nodes []fsm.NodeID, up bool, err error) {
	table, err := s.tables.get()
	if err != nil {
		return nil, false, err
	}
	p, err := table.of(row.Ref.Partition, int(row.Ref.K)+int(row.Ref.M))
	if err != nil {
		return nil, false, err
	}
	var more []fsm.NodeID
	for _, o := range row.Owed {
		more = append(more, o.Keepers...)
	}
	nodes = p.everywhere(more...)
	up = !slices.ContainsFunc(nodes, func(n fsm.NodeID) bool { return n != s.cfg.Node && !s.health.up(n) })
	return nodes, up, nil
}

// CollectOrphans deletes this node's orphans: shards that are older than OrphanAfter and whose blob no record refers
// to. Failed writes and crashes leave them behind. It returns how many records it found.
func (s *Store) CollectOrphans(ctx context.Context) (int, error) {
	if s.cfg.Live == nil {
		return 0, nil
	}
	for _, group := range s.cfg.Index {
		if err := group.ReadIndex(ctx); err != nil {
			return 0, fmt.Errorf("live blobs: %w", err)
		}
	}
	young := s.cfg.ExpiryClock().Add(-s.cfg.OrphanAfter)
	records := 0
	for _, d := range s.local.served() {
		records += d.usage().records
	}
	live := newBloom(records)
	if err := s.cfg.Live(ctx, func(ref Ref) bool { live.add(ref.ID); return ctx.Err() == nil }); err != nil {
		return 0, fmt.Errorf("live blobs: %w", err)
	}
	if err := ctx.Err(); err != nil {
		return 0, err
	}
	if err := s.keepGarbage(live); err != nil {
		return 0, err
	}
	found := 0
	var err error
	for _, d := range s.local.served() {
		err = errors.Join(err, d.each(func(seg *segment) error {
			orphans, err := s.orphansIn(d, seg, live, young)
			if err != nil || len(orphans) == 0 {
				return err
			}
			found += len(orphans)
			return d.erase(ctx, orphans)
		}))
	}
	if err != nil {
		return found, fmt.Errorf("orphans: %w", err)
	}
	if found > 0 {
		s.log.Info("orphaned shards deleted", "records", found)
	}
	return found, nil
}

// keepGarbage adds the known garbage to live, because collect deletes it.
func (s *Store) keepGarbage(live *bloom) error {
	for _, group := range s.cfg.Index {
		err := group.View(func(v *fsm.View) error {
			fsm.GarbageFrom(v, ID{}, func(row fsm.Garbage) bool { live.add(row.Ref.ID); return true })
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// orphansIn returns the orphans in a segment: records of old blobs that are not live, and old hints that no node needs
// any more.
func (s *Store) orphansIn(d *drive, seg *segment, live *bloom, young time.Time) ([]deletion, error) {
	orphans := map[slot]deletion{}
	room := make([]byte, recordRoom)
	for id, p := range d.recordsIn(seg.number) {
		of, shard := slotOf(id.id, wholeBlob, 0), uint8(wholeBlob)
		if live.has(id.id) {
			double := s.local.doubled(d, id)
			spare := double
			if !spare && p.hint() {
				needed, err := s.hintNeeded(id)
				if err != nil {
					return nil, err
				}
				spare = !needed
			}
			if !spare {
				continue
			}
			of, shard = slotOf(id.id, id.shard(), 0), id.shard()
			if double {
				orphans[of] = deletion{id: id.id, shard: shard, size: sizeUnknown}
				continue
			}
		}
		h, _, err := seg.readHeader(p.off, p.length(), room)
		if err != nil && !errors.Is(err, ErrCorrupt) {
			return nil, err
		}
		if err == nil && time.Unix(int64(h.seconds), 0).Before(young) {
			orphans[of] = deletion{id: id.id, shard: shard, k: h.k, m: h.m, size: sizeUnknown}
		}
	}
	return slices.Collect(maps.Values(orphans)), nil
}

// hintNeeded reports whether an index group still records that some node lacks the shard.
func (s *Store) hintNeeded(id slot) (needed bool, err error) {
	for _, group := range s.cfg.Index {
		err = errors.Join(err, group.View(func(v *fsm.View) error {
			row, _ := fsm.OwedOf(v, id.id)
			needed = needed || slices.ContainsFunc(row.Owed, func(o Owed) bool { return o.Shard == id.shard() })
			return nil
		}))
	}
	return needed, err
}

// bloom is a Bloom filter of blob ids with 2 bytes per id. It wrongly reports about 1 in 400 ids as members. Ids are
// random, so their own words serve as hashes.
type bloom struct{ bits []uint64 }

func newBloom(records int) *bloom { return &bloom{make([]uint64, max(1024, records/4))} }

func (b *bloom) each(id ID, fn func(word, bit uint64) bool) bool {
	for i := 0; i < 16; i += 4 {
		h := uint64(binary.LittleEndian.Uint32(id[i:])) * uint64(len(b.bits)*64) >> 32
		if !fn(h/64, 1<<(h%64)) {
			return false
		}
	}
	return true
}

func (b *bloom) add(id ID) {
	b.each(id, func(word, bit uint64) bool { b.bits[word] |= bit; return true })
}

func (b *bloom) has(id ID) bool {
	return b.each(id, func(word, bit uint64) bool { return b.bits[word]&bit != 0 })
}
