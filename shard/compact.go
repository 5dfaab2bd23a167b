package shard

import (
	"context"
	"errors"
	"fmt"
	"math"

	"hive/internal/vfs"
)

// Compaction frees the space of deleted records. It appends the live records of a segment again, with their old
// sequence numbers, syncs them, and removes the segment file. After a power failure in between, some records exist
// twice. The next start recognizes them by their equal sequence numbers (disk.doubled). A tombstone is copied as long
// as a segment exists that held a record which it deletes.

// compactable returns the closed segment whose compaction frees the most space. Candidates are segments that are at
// least half dead, damaged ones, and those that an interrupted compaction left behind. All of a candidate's records
// must be readable. The copies may use the reserve, but never more than half of the free space: Raft needs the rest.
func (d *disk) compactable(mendedHurt bool) (uint32, bool) {
	worth := d.worthCompacting(mendedHurt)
	if len(worth) == 0 {
		return 0, false
	}
	space, err := d.cfg.fs.Space(d.cfg.dir)
	if err != nil {
		d.cfg.log.Warn("skipping compaction: cannot determine free space", "cause", err)
		return 0, false
	}
	var best uint32
	most := int64(math.MinInt64)
	for n, c := range worth {
		if c.copied <= space.Free/2 && c.dead >= most {
			best, most = n, c.dead
		}
	}
	return best, best != 0
}

// candidate is how many bytes of a segment a compaction would copy, and how many it would free.
type candidate struct{ copied, dead int64 }

func (d *disk) worthCompacting(mendedHurt bool) map[uint32]candidate {
	d.appendMu.Lock()
	defer d.appendMu.Unlock()
	d.mu.RLock()
	defer d.mu.RUnlock()
	var out map[uint32]candidate
	for n, s := range d.segments {
		if s == d.active {
			continue
		}
		size := int64(s.end.Load())
		copied := s.live + d.neededTombsLocked(s)
		dead := size - copied - fileHeaderSize
		_, doubled := d.doubled[n]
		if dead*2 < size && !doubled && !(s.hurt && mendedHurt) || d.rottenInLocked(n) {
			continue
		}
		if out == nil {
			out = map[uint32]candidate{}
		}
		out[n] = candidate{copied, dead}
	}
	return out
}

// neededTombsLocked returns how many bytes of tombstones a compaction would copy. d.mu is held.
func (d *disk) neededTombsLocked(s *segment) (n int64) {
	for r, bytes := range s.tombs {
		if d.neededLocked(s.number, r[0], r[1]) {
			n += bytes
		}
	}
	return n
}

// neededLocked reports whether a tombstone in segment own, for records in segments low to high, may still be needed.
// d.mu is held.
func (d *disk) neededLocked(own, low, high uint32) bool {
	for n := range d.doubled {
		if n != own {
			return true
		}
	}
	if int64(high)-int64(low) > int64(len(d.segments)) {
		for n := range d.segments {
			if n != own && n >= low && n <= high {
				return true
			}
		}
		return false
	}
	for n := low; n <= high; n++ {
		if _, there := d.segments[n]; there && n != own {
			return true
		}
	}
	return false
}

func (d *disk) rottenInLocked(number uint32) bool {
	for s := range d.rotten {
		if d.index[s].segment == number {
			return true
		}
	}
	return false
}

// compact rewrites one closed segment. It stops without harm when it finds a rotten record, which must be mended first.
func (d *disk) compact(ctx context.Context, number uint32) error {
	s, ok := d.pin(number)
	if !ok {
		return nil
	}
	err := d.copyLive(ctx, s)
	if err == nil {
		err = d.remove(s)
	}
	return errors.Join(err, s.drop())
}

// copyLive appends the live records of s again and syncs them.
func (d *disk) copyLive(ctx context.Context, s *segment) error {
	size := int64(s.end.Load())
	records, _, err := newScanner(s, size).scan(fileHeaderSize)
	if err != nil {
		return err
	}
	d.mu.Lock()
	d.doubled[s.number] = struct{}{} // until s is removed, whatever the outcome
	d.mu.Unlock()
	buf := d.cfg.pools.get(bandSize)
	defer buf.release()
	for i := range records {
		if err := ctx.Err(); err != nil {
			return err
		}
		if err := d.copyRecord(s, &records[i], buf); err != nil {
			return fmt.Errorf("compact segment %d: %w", s.number, err)
		}
	}
	d.appendMu.Lock()
	m := d.tail()
	d.appendMu.Unlock()
	return d.sync(m)
}

// copyRecord appends a record again if it is still live.
func (d *disk) copyRecord(s *segment, f *found, buf *buffer) error {
	if f.kind == tombstone {
		return d.copyTombstone(s, f)
	}
	id := slotOf(f.id, f.shard, f.seq)
	old := placeOf(&f.header, s.number, f.off)
	if p, ok := d.lookup(id); !ok || p != old {
		return nil
	}
	b := buf.payload(int(f.length))
	if err := s.readFull(b, int64(f.off)+int64(f.payloadAt())); err != nil {
		return err
	}
	_, table, err := s.readHeader(f.off, f.length, make([]byte, recordRoom))
	if err != nil {
		return err
	}
	sums := make([]uint32, f.blocks())
	for i := range sums {
		sums[i] = blockSum(table, i)
		if checksum(b[i*blockSize:min(len(b), (i+1)*blockSize)]) != sums[i] {
			d.spoil(id, old, ErrCorrupt)
			return fmt.Errorf("record at %d: %w", f.off, ErrCorrupt)
		}
	}
	d.appendMu.Lock()
	defer d.appendMu.Unlock()
	if p, ok := d.lookup(id); !ok || p != old {
		return nil // deleted while it was read
	}
	p, err := d.write(&record{header: f.header, sums: sums, buf: buf})
	if err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.setLocked(id, p)
	return nil
}

func (d *disk) copyTombstone(s *segment, f *found) error {
	d.appendMu.Lock()
	defer d.appendMu.Unlock()
	d.mu.RLock()
	needed := d.neededLocked(s.number, f.low, f.high)
	d.mu.RUnlock()
	if !needed {
		return nil
	}
	p, err := d.write(&record{header: f.header, buf: newBuffer(0)})
	if err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.segments[p.segment].tombs[[2]uint32{f.low, f.high}] += p.span()
	return nil
}

// remove deletes a segment's files. It deletes the sidecar first, so that a sidecar without a segment always means that
// the segment was lost. It removes nothing on a disk that has failed.
func (d *disk) remove(s *segment) error {
	d.appendMu.Lock()
	defer d.appendMu.Unlock()
	for _, name := range []string{sidecarName(s.number), segmentName(s.number)} {
		if err := d.failure(); err != nil {
			return err
		}
		if err := d.cfg.fs.Remove(d.path(name)); err != nil && !vfs.IsNotExist(err) {
			return fmt.Errorf("remove %s: %w", name, err)
		}
		if err := d.cfg.fs.SyncDir(d.cfg.dir); err != nil {
			return d.fail(fmt.Errorf("remove %s: %w", name, err))
		}
	}
	d.mu.Lock()
	delete(d.segments, s.number)
	delete(d.doubled, s.number)
	d.mu.Unlock()
	return s.drop()
}
