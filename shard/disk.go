package shard

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"hive/fsm"
	"hive/internal/vfs"
)

// disk holds this node's segments and the lookup, which maps each record to its place. The lookup is a cache: opening
// the disk builds it from the segments, or from the sidecar files beside them.
type disk struct {
	cfg    diskConfig
	counts counts

	// appendMu serializes appends, and other work that must not happen between two of them. Its holder may wait for the
	// disk, which can take for ever when the disk hangs.
	appendMu sync.Mutex
	active   *segment // nil while the disk has no room for a new segment
	newest   uint32   // highest segment number so far
	lsn      uint64
	spare    int64     // bytes above the reserve, as of asked, minus what was appended since
	asked    time.Time // when the file system was last asked for its free space

	noting sync.Mutex // serializes changes of the file that records a wound

	// mu guards the fields below. Its holder never waits for the disk. It may be taken while appendMu is held, but not
	// the other way round.
	mu       sync.RWMutex
	failed   error // the error for which appends have stopped
	segments map[uint32]*segment
	index    map[slot]place
	rotten   map[slot]bool // true: needed by a blob, as far as known
	// doubled has the segments that an interrupted compaction left behind. Some of their records exist twice. No
	// tombstone may be dropped until these segments are gone.
	doubled map[uint32]struct{}
	damage  []Damage
	wound   wound
}

// diskConfig configures a disk.
type diskConfig struct {
	fs          vfs.FS
	dir         string
	node        fsm.NodeID
	pools       *pools
	segmentSize uint32 // a segment is closed at this size
	reserve     func(vfs.Space) int64
	upgraded    func() bool // see Config.Upgraded
	now         func() time.Time
	rand        io.Reader
	log         *slog.Logger
	rotted      func(slot) // called for every record that is found rotten; must not block
}

// slot identifies a record of a blob's shard.
type slot struct {
	id ID
	n  uint32 // shard<<24 | number of the record in the shard
}

const maxSeq = 1<<24 - 1

func slotOf(id ID, shard uint8, seq uint32) slot { return slot{id, uint32(shard)<<24 | seq} }

func (s slot) shard() uint8 { return uint8(s.n >> 24) }
func (s slot) seq() uint32  { return s.n & maxSeq }

// place is the position of a record. It contains no pointers, so the garbage collector does not scan the lookup.
type place struct {
	segment uint32
	off     uint32
	bits    uint32 // payload length and placeFlags
}

const (
	placeFinal  = 1 << 31
	placeHint   = 1 << 30
	placeLength = 1<<24 - 1
)

func (p place) length() uint32 { return p.bits & placeLength }
func (p place) final() bool    { return p.bits&placeFinal != 0 }
func (p place) hint() bool     { return p.bits&placeHint != 0 }

func (p place) span() int64 {
	h := header{length: p.length()}
	return int64(h.span())
}

func placeOf(h *header, number, off uint32) place {
	p := place{segment: number, off: off, bits: h.length}
	if h.final {
		p.bits |= placeFinal
	}
	if h.kind == hintRecord {
		p.bits |= placeHint
	}
	return p
}

// Damage is an unreadable part of a segment, or a missing segment.
type Damage struct {
	Segment  uint32
	From, To int64 // bytes; zero for the whole file
	Cause    string
}

// String formats the damage for the log.
func (d Damage) String() string {
	if d.To == 0 {
		return fmt.Sprintf("segment %d: %s", d.Segment, d.Cause)
	}
	return fmt.Sprintf("segment %d, bytes %d to %d: %s", d.Segment, d.From, d.To, d.Cause)
}

// openDisk opens the segments in a directory, or creates the first one.
func openDisk(cfg diskConfig) (*disk, error) {
	d := &disk{
		cfg: cfg, segments: map[uint32]*segment{}, index: map[slot]place{},
		rotten: map[slot]bool{}, doubled: map[uint32]struct{}{},
	}
	if err := cfg.fs.MkdirAll(cfg.dir); err != nil {
		return nil, fmt.Errorf("shard directory: %w", err)
	}
	if err := d.load(); err != nil {
		return nil, errors.Join(err, d.closeSegments())
	}
	return d, nil
}

func (d *disk) path(name string) string { return d.cfg.dir + "/" + name }

// load reads the existing segments and opens the last one for appending.
func (d *disk) load() error {
	names, err := d.cfg.fs.List(d.cfg.dir)
	if err != nil {
		return fmt.Errorf("shard directory: %w", err)
	}
	numbers, orphans := sortNames(names)
	for _, n := range orphans {
		d.harm(Damage{Segment: n, Cause: "segment file is missing, but its index file exists"})
	}
	r := newReplay(d)
	for i, n := range numbers {
		if err := r.segment(n, i == len(numbers)-1); err != nil {
			return err
		}
	}
	r.finish()
	d.newest = lastOf(numbers, orphans)
	d.examine(names)
	if d.active != nil {
		return nil
	}
	err = d.begin(nil)
	if errors.Is(err, vfs.ErrNoSpace) {
		d.cfg.log.Warn("disk is full; opening the shard store without a writable segment", "dir", d.cfg.dir)
		return nil
	}
	return err
}

func lastOf(lists ...[]uint32) (last uint32) {
	for _, l := range lists {
		for _, n := range l {
			last = max(last, n)
		}
	}
	return last
}

// sortNames returns the numbers of the segment files in a directory, and those of sidecars without a segment.
func sortNames(names []string) (numbers, orphans []uint32) {
	have := map[uint32]bool{}
	for _, name := range names {
		if n, ok := segmentNumber(name, ".bin"); ok {
			numbers = append(numbers, n)
			have[n] = true
		}
	}
	for _, name := range names {
		if n, ok := segmentNumber(name, ".idx"); ok && !have[n] {
			orphans = append(orphans, n)
		}
	}
	slices.Sort(numbers)
	return numbers, orphans
}

// harm records damage. A full repair then restores the lost records.
func (d *disk) harm(damage Damage) {
	d.damage = append(d.damage, damage)
	d.cfg.log.Error("shard store is damaged; repair will rebuild the missing shards", "dir", d.cfg.dir, "damage", damage.String())
}

// begin creates the segment after prev and makes it the active one.
func (d *disk) begin(prev *segment) error {
	number := d.newest + 1
	s := &segment{fileHeader: fileHeader{at: at{number: number}, format: plainFormat, node: d.cfg.node}, tombs: map[[2]uint32]int64{}}
	if d.cfg.upgraded() {
		s.format = pagedFormat
	}
	if prev != nil {
		s.prev, s.prevLength = prev.number, prev.end.Load()
	}
	if _, err := io.ReadFull(d.cfg.rand, s.nonce[:]); err != nil {
		return fmt.Errorf("nonce of segment %d: %w", number, err)
	}
	b := make([]byte, fileHeaderSize)
	if err := s.put(b); err != nil {
		return err
	}
	f, err := d.cfg.fs.Create(d.path(segmentName(number)))
	if err != nil {
		return fmt.Errorf("begin segment %d: %w", number, err) // nothing has changed, so the next append tries again
	}
	if err := d.establish(f, b); err != nil {
		err = fmt.Errorf("begin segment %d: %w", number, err)
		undone := errors.Join(f.Close(), d.cfg.fs.Remove(d.path(segmentName(number))))
		if undone == nil && errors.Is(err, vfs.ErrNoSpace) {
			return err
		}
		return d.fail(errors.Join(err, undone))
	}
	s.f = f
	s.refs.Store(1)
	s.end.Store(fileHeaderSize)
	s.sync.advance(fileHeaderSize)
	d.mu.Lock()
	d.segments[number] = s
	d.mu.Unlock()
	d.active, d.newest = s, number
	return nil
}

// establish makes a new segment's header and directory entry durable.
func (d *disk) establish(f vfs.File, head []byte) error {
	if _, err := f.WriteAt(head, 0); err != nil {
		return err
	}
	if err := f.Datasync(); err != nil {
		return err
	}
	return d.cfg.fs.SyncDir(d.cfg.dir)
}

// tail returns the mark of everything appended so far. d.appendMu is held.
func (d *disk) tail() mark {
	if d.active == nil {
		return mark{}
	}
	return mark{d.active, d.active.end.Load()}
}

// close syncs, writes the sidecar of the last segment and closes the files.
func (d *disk) close() error {
	d.appendMu.Lock()
	defer d.appendMu.Unlock()
	var err error
	if d.failure() == nil && d.active != nil {
		if err = d.active.flush(); err == nil {
			d.list(d.active)
		}
	}
	d.mu.Lock()
	d.failed = ErrClosed
	d.mu.Unlock()
	return errors.Join(err, d.closeSegments())
}

func (d *disk) closeSegments() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	var errs []error
	for _, s := range d.segments {
		errs = append(errs, s.drop())
	}
	clear(d.segments)
	clear(d.index)
	return errors.Join(errs...)
}

// pin keeps a segment open until drop.
func (d *disk) pin(number uint32) (*segment, bool) {
	d.mu.RLock()
	defer d.mu.RUnlock()
	s, ok := d.segments[number]
	if ok {
		s.refs.Add(1)
	}
	return s, ok
}

// each calls fn with every segment, oldest first. It skips segments that have been removed in the meantime.
func (d *disk) each(fn func(*segment) error) error {
	d.mu.RLock()
	numbers := slices.Sorted(maps.Keys(d.segments))
	d.mu.RUnlock()
	for _, n := range numbers {
		s, ok := d.pin(n)
		if !ok {
			continue
		}
		if err := errors.Join(fn(s), s.drop()); err != nil {
			return err
		}
	}
	return nil
}

// lookup returns the place of a record.
func (d *disk) lookup(s slot) (place, bool) {
	d.mu.RLock()
	defer d.mu.RUnlock()
	p, ok := d.index[s]
	return p, ok
}

// holds returns the shards of a blob that this node has.
func (d *disk) holds(id ID) (out []Held) {
	room := make([]byte, recordRoom)
	for shard := range uint8(maxShards) {
		h, first := d.shardHeld(id, shard)
		if h.Records == 0 {
			continue
		}
		h.Whole = h.Whole && d.durable(id, shard, h.Records)
		if s, ok := d.pin(first.segment); ok {
			head, _, err := s.readHeader(first.off, first.length(), room)
			if err != nil {
				d.spoil(slotOf(id, shard, 0), first, err)
				h.Whole = false
			}
			h.Key = head.key
			if err := s.drop(); err != nil {
				d.cfg.log.Error("close segment", "segment", first.segment, "cause", err)
			}
		}
		out = append(out, h)
	}
	return out
}

// shardHeld describes a shard as the lookup has it, synced or not. It also returns the place of its first record.
func (d *disk) shardHeld(id ID, shard uint8) (h Held, first place) {
	d.mu.RLock()
	defer d.mu.RUnlock()
	h.Shard = shard
	for seq := uint32(0); ; seq++ {
		s := slotOf(id, shard, seq)
		p, ok := d.index[s]
		if _, bad := d.rotten[s]; !ok || bad {
			return h, first
		}
		if seq == 0 {
			first = p
		}
		h.Records++
		h.Hint, h.Whole = p.hint(), p.final()
	}
}

// durable reports whether the first records of a shard, as many as given, have been synced.
func (d *disk) durable(id ID, shard uint8, records uint32) bool {
	d.mu.RLock()
	defer d.mu.RUnlock()
	for seq := range records {
		p, ok := d.index[slotOf(id, shard, seq)]
		s := d.segments[p.segment]
		if !ok || s == nil || int64(s.sync.position()) < int64(p.off)+p.span() {
			return false
		}
	}
	return true
}

// spoil marks a record as rotten. It counts as missing from then on.
func (d *disk) spoil(s slot, p place, cause error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.index[s] != p {
		return // replaced in the meantime
	}
	if _, known := d.rotten[s]; known {
		return
	}
	d.rotten[s] = true
	d.cfg.log.Error("stored shard is corrupt", "blob", s.id, "shard", s.shard(), "record", s.seq(),
		"segment", p.segment, "offset", p.off, "cause", cause)
	if d.cfg.rotted != nil {
		d.cfg.rotted(s)
	}
}

// usage summarizes the contents of the store.
type usage struct {
	segments, records, rotten int
	bytes, live               int64
}

func (d *disk) usage() (u usage) {
	d.mu.RLock()
	defer d.mu.RUnlock()
	u.segments, u.records, u.rotten = len(d.segments), len(d.index), len(d.rotten)
	for _, s := range d.segments {
		u.bytes += int64(s.end.Load())
		u.live += s.live
	}
	return u
}
