package shard

import (
	"errors"
	"fmt"
	"time"

	"hive/internal/vfs"
)

// record is a record that is being written to this disk. Its header is written into its buffer.
type record = Put

// mark is the position up to which a segment must be synced for an append to be durable.
type mark struct {
	s   *segment
	pos uint32
}

// put appends a record of a shard. The lookup has it at once, and it is durable after sync(mark). If the record exists
// already and is not rotten, put does not write it again.
func (d *disk) put(r *record) (mark, error) {
	d.appendMu.Lock()
	defer d.appendMu.Unlock()
	s := slotOf(r.id, r.shard, r.seq)
	old, have := d.lookup(s)
	if have {
		if done, err := d.keep(s, old, r); done || err != nil {
			return d.tail(), err
		}
	}
	if err := d.room(int64(r.span())); err != nil {
		return mark{}, err
	}
	if have {
		if err := d.entombShard(r, old); err != nil {
			return mark{}, err
		}
	}
	p, err := d.append(r)
	if err != nil {
		return mark{}, err
	}
	d.mu.Lock()
	d.setLocked(s, p)
	d.mu.Unlock()
	return d.tail(), nil
}

// keep reports whether the existing record can stay instead of r. A hint is replaced if the shard turns out to belong
// to this node, because it would otherwise be deleted as a hint.
func (d *disk) keep(s slot, old place, r *record) (bool, error) {
	d.mu.RLock()
	_, bad := d.rotten[s]
	d.mu.RUnlock()
	if bad || old.length() != r.length || old.final() != r.final {
		return false, nil
	}
	if old.hint() && r.kind == putRecord {
		return false, nil
	}
	return true, nil // durable after a sync of the tail: closed segments were synced before the next one began
}

// room refuses a write that would leave less free space than the reserve. d.appendMu is held.
func (d *disk) room(n int64) error {
	now := d.cfg.now()
	if d.spare -= n; d.spare < asksAlways || now.Sub(d.asked) > asksEvery {
		space, err := d.cfg.fs.Space(d.cfg.dir)
		if err != nil {
			return fmt.Errorf("check free space: %w", err)
		}
		d.spare, d.asked = space.Free-d.cfg.reserve(space)-n, now
	}
	if d.spare < 0 {
		return ErrDiskFull
	}
	return nil
}

// The file system is asked for its free space at every write when little is left, and otherwise at this interval.
const (
	asksAlways = 256 << 20
	asksEvery  = 100 * time.Millisecond
)

// setLocked adds a record to the lookup or replaces it there. d.mu is held.
func (d *disk) setLocked(s slot, p place) {
	d.forgetLocked(s)
	d.index[s] = p
	d.segments[p.segment].live += p.span()
}

// forgetLocked removes a record from the lookup. d.mu is held.
func (d *disk) forgetLocked(s slot) {
	if old, ok := d.index[s]; ok {
		if seg := d.segments[old.segment]; seg != nil {
			seg.live -= old.span()
		}
		delete(d.index, s)
		delete(d.rotten, s)
	}
}

// append gives a record its sequence number and writes it. d.appendMu is held.
func (d *disk) append(r *record) (place, error) {
	d.lsn++
	r.lsn, r.seconds = d.lsn, uint32(d.cfg.now().Unix())
	return d.write(r)
}

// write writes a record to the end of the active segment, or to a new one. d.appendMu is held.
func (d *disk) write(r *record) (place, error) {
	if err := d.failure(); err != nil {
		return place{}, err
	}
	if err := d.roll(r.span()); err != nil {
		return place{}, err
	}
	seg, off := d.active, d.active.end.Load()
	r.synced = seg.sync.position()
	b := r.buf.frame(&r.header, int(seg.behind(&r.header, int64(off))-int64(off)))
	r.header.put(b, at{seg.nonce, seg.number, off}, r.sums)
	write := seg.f.WriteAt
	if streamed(r.seq, r.length) {
		write = seg.f.WriteDirect
	}
	if _, err := write(b, int64(off)); err != nil {
		return place{}, d.writeFailed(seg, err)
	}
	seg.end.Store(off + uint32(len(b)))
	d.counts.written.add(1, int64(len(b)))
	seg.entries = append(seg.entries, entryOf(&r.header, off))
	return placeOf(&r.header, seg.number, off), nil
}

// writeFailed handles a failed write. If the disk was full, it truncates the segment to its previous end. After any
// other error, or if the truncation fails, it stops all further writes.
func (d *disk) writeFailed(seg *segment, err error) error {
	if !errors.Is(err, vfs.ErrNoSpace) {
		return d.fail(err)
	}
	if cut := seg.f.Truncate(int64(seg.end.Load())); cut != nil {
		return d.fail(errors.Join(err, cut))
	}
	return fmt.Errorf("%w: %w", ErrDiskFull, err)
}

// fail stops all appends. It returns the first error for which they were stopped.
func (d *disk) fail(err error) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.failed == nil {
		d.failed = fmt.Errorf("%w: %w", ErrFailed, err)
		d.cfg.log.Error("disk write failed", "dir", d.cfg.dir, "cause", err)
	}
	return d.failed
}

// failure returns the error for which appends have stopped, or nil.
func (d *disk) failure() error {
	d.mu.RLock()
	defer d.mu.RUnlock()
	return d.failed
}

// roll begins a new segment when the active one has no room for n more bytes, or when there is none. d.appendMu is
// held.
func (d *disk) roll(n int) error {
	full := d.active
	if full != nil {
		if end := full.end.Load(); int64(end)+int64(n) <= int64(d.cfg.segmentSize) || end == fileHeaderSize {
			return nil
		}
		if err := full.flush(); err != nil {
			return d.fail(err)
		}
	}
	if err := d.begin(full); err != nil {
		if errors.Is(err, vfs.ErrNoSpace) && !errors.Is(err, ErrFailed) {
			return fmt.Errorf("%w: %w", ErrDiskFull, err)
		}
		return err
	}
	if full != nil {
		d.list(full)
	}
	return nil
}

// sync returns once the marked append is durable. A failed sync ends all appends.
func (d *disk) sync(m mark) error {
	if m.s == nil {
		return nil
	}
	if err := m.s.durable(m.pos, m.s.f.Datasync); err != nil {
		return d.fail(err)
	}
	return nil
}

// reach is the range of segments with the records that a tombstone deletes.
type reach struct{ low, high uint32 }

func (r *reach) add(segment uint32) {
	if r.low == 0 || segment < r.low {
		r.low = segment
	}
	r.high = max(r.high, segment)
}

// entombShard writes a tombstone for the record at old, before the record that replaces it. d.appendMu is held.
func (d *disk) entombShard(r *record, old place) error {
	h := r.header
	h.kind, h.length, h.size, h.low, h.high = tombstone, 0, sizeUnknown, old.segment, old.segment
	return d.entomb(h)
}

// entomb appends a tombstone. d.appendMu is held.
func (d *disk) entomb(h header) error {
	p, err := d.append(&record{header: h, buf: newBuffer(0)})
	if err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	seg := d.segments[p.segment]
	seg.tombs[[2]uint32{h.low, h.high}] += p.span()
	return nil
}

// deletion names what to delete: one shard of a blob, or wholeBlob. k, m and size are as in the blob's Ref; size is
// sizeUnknown if unknown.
type deletion struct {
	id    ID
	shard uint8
	k, m  uint8
	size  int64
}

// delete appends tombstones for the records of blobs that exist here. They are durable after sync(mark).
func (d *disk) delete(dels []deletion) (mark, error) {
	d.appendMu.Lock()
	defer d.appendMu.Unlock()
	for _, del := range dels {
		victims, r := d.victims(del)
		if len(victims) == 0 {
			continue
		}
		if err := d.entombVictims(del, victims, r); err != nil {
			return mark{}, err
		}
	}
	return d.tail(), nil
}

// entombVictims writes one tombstone for all records of a blob. For a single shard it writes one per record.
func (d *disk) entombVictims(del deletion, victims []slot, r reach) error {
	h := header{kind: tombstone, shard: del.shard, k: del.k, m: del.m, id: del.id, size: sizeUnknown, low: r.low, high: r.high}
	if del.shard == wholeBlob {
		if err := d.entomb(h); err != nil {
			return err
		}
	}
	for _, v := range victims {
		if del.shard != wholeBlob {
			p, _ := d.lookup(v)
			h.seq, h.low, h.high = v.seq(), p.segment, p.segment
			if err := d.entomb(h); err != nil {
				return err
			}
		}
		d.mu.Lock()
		d.forgetLocked(v)
		d.mu.Unlock()
	}
	return nil
}

// victims returns the records that a deletion removes.
func (d *disk) victims(del deletion) (out []slot, r reach) {
	d.mu.RLock()
	defer d.mu.RUnlock()
	first, last := del.shard, del.shard
	if del.shard == wholeBlob {
		first, last = 0, uint8(min(int(del.k)+int(del.m), maxShards))-1
	}
	for shard := int(first); shard <= int(last); shard++ {
		for seq, misses := uint32(0), 0; misses < seqGap(del); seq++ {
			s := slotOf(del.id, uint8(shard), seq)
			p, ok := d.index[s]
			if !ok {
				misses++
				continue
			}
			out = append(out, s)
			r.add(p.segment)
		}
	}
	return out, r
}

// seqGap returns how many consecutive records may be missing before the search for a shard's records ends. If the size
// of the blob tells how many records there are, all of them may.
func seqGap(del deletion) int {
	if del.size >= 0 && del.k > 0 {
		return int(shape{k: int(del.k), size: del.size}.bands()) + 1
	}
	return 64
}
