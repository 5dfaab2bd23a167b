package shard

import (
	"errors"
	"fmt"
	"io"
)

// diskPieces reads a shard from this node's segments.
type diskPieces struct {
	d        *disk
	id       ID
	shard    uint8
	pos, end int64 // in the shard

	places  []place // the places of the records from first on
	first   uint32
	pinned  map[uint32]*segment
	current uint32 // record whose header and table of checksums are in table
	table   []byte
	loaded  bool
	stages  []*buffer // for records that are read around the page cache
	stage   *buffer   // the one that has the current record
	payload []byte    // of the current record, if it is in stage
	whole   bool      // the last piece was a whole block,
	sum     uint32    // and this is its checksum
}

// open starts to read bytes from..to of a shard. It returns ErrNotFound if this node does not have all of them, and
// ErrCorrupt if some are known to be rotten. The segments stay open until Close, even if the blob is deleted.
func (d *disk) open(id ID, shard uint8, from, to int64) (*diskPieces, error) {
	r := &diskPieces{d: d, id: id, shard: shard, pos: from, end: to, first: uint32(from / bandSize)}
	last := uint32((to - 1) / bandSize)
	d.mu.RLock()
	defer d.mu.RUnlock()
	for seq := r.first; seq <= last; seq++ {
		s := slotOf(id, shard, seq)
		p, ok := d.index[s]
		if !ok || min(to, int64(seq+1)*bandSize) > int64(seq)*bandSize+int64(p.length()) {
			return nil, errors.Join(fmt.Errorf("shard %d of %v: %w", shard, id, ErrNotFound), r.Close())
		}
		if _, bad := d.rotten[s]; bad {
			return nil, errors.Join(fmt.Errorf("shard %d of %v: %w", shard, id, ErrCorrupt), r.Close())
		}
		r.pinLocked(p.segment)
		r.places = append(r.places, p)
	}
	return r, nil
}

func (r *diskPieces) pinLocked(number uint32) {
	if _, have := r.pinned[number]; have {
		return
	}
	s := r.d.segments[number]
	s.refs.Add(1)
	if r.pinned == nil {
		r.pinned = make(map[uint32]*segment, 1)
	}
	r.pinned[number] = s
}

// Close releases the segments and the stages.
func (r *diskPieces) Close() error {
	var errs []error
	for _, s := range r.pinned {
		errs = append(errs, s.drop())
	}
	for _, stage := range r.stages {
		r.d.cfg.pools.stages.put(stage)
	}
	r.pinned, r.stages, r.stage, r.payload = nil, nil, nil, nil
	return errors.Join(errs...)
}

// Next reads and verifies the next block.
func (r *diskPieces) Next(buf []byte) ([]byte, error) {
	b, err := r.next(buf)
	if err != nil || r.payload == nil {
		return b, err
	}
	return buf[recordRoom:][:copy(buf[recordRoom:], b)], nil
}

// borrow is Next without its copy: the block of a streamed record stays in its stage. The caller releases the piece's buffer. At least
// pieceHead bytes of it lie in front of the block.
func (r *diskPieces) borrow(room int) (piece, error) {
	buf := r.d.cfg.pools.get(room)
	b, err := r.next(buf.b)
	if err != nil {
		buf.release()
		return piece{}, err
	}
	if r.payload != nil {
		buf.release()
		buf = r.stage
		buf.retain()
	}
	return piece{b, buf}, nil
}

// next returns the next block: in the stage if payload is set, and otherwise in buf.
func (r *diskPieces) next(buf []byte) ([]byte, error) {
	if r.pos >= r.end {
		return nil, io.EOF
	}
	seq := uint32(r.pos / bandSize)
	p := r.places[seq-r.first]
	b, err := r.block(buf, seq, p)
	if errors.Is(err, ErrCorrupt) {
		r.d.spoil(slotOf(r.id, r.shard, seq), p, err)
	}
	return b, err
}

// block reads and verifies the block at r.pos. It returns the requested part of it.
func (r *diskPieces) block(buf []byte, seq uint32, p place) ([]byte, error) {
	s := r.pinned[p.segment]
	at := r.pos - int64(seq)*bandSize // position in the payload
	i := int(at / blockSize)
	n := min(blockSize, int(p.length())-i*blockSize)
	if !r.loaded || r.current != seq {
		if err := r.load(buf, s, seq, p); err != nil {
			return nil, err
		}
	}
	head := header{length: p.length()}
	if len(buf) < recordRoom+n {
		return nil, io.ErrShortBuffer
	}
	block := buf[recordRoom : recordRoom+n]
	if r.payload != nil {
		block = r.payload[i*blockSize:][:n]
	} else if err := s.readFull(block, int64(p.off)+int64(head.payloadAt()+i*blockSize)); err != nil {
		return nil, err
	}
	if r.sum = blockSum(r.table, i); checksum(block) != r.sum {
		return nil, fmt.Errorf("block %d of the record at %d of segment %d: %w", i, p.off, s.number, ErrCorrupt)
	}
	skip := int(at) - i*blockSize
	block = block[skip:min(n, skip+int(r.end-r.pos))]
	r.pos, r.whole = r.pos+int64(len(block)), len(block) == n
	r.d.counts.read.add(0, int64(len(block)))
	return block, nil
}

// sumOf returns the checksum of the piece that Next has just returned.
func (r *diskPieces) sumOf(piece []byte) uint32 {
	if r.whole {
		return r.sum
	}
	return checksum(piece)
}

// load reads the header and the table of checksums of a record. A streamed record comes with its payload.
func (r *diskPieces) load(buf []byte, s *segment, seq uint32, p place) error {
	r.loaded, r.payload = false, nil
	read, room := s.readHeader, buf[:recordRoom]
	if r.streams(seq, p) {
		read, room = s.readDirect, r.stage.b
	}
	h, b, err := read(p.off, p.length(), room)
	if err != nil {
		return err
	}
	if h.id != r.id || h.shard != r.shard || h.seq != seq {
		return fmt.Errorf("unexpected record at %d of segment %d: %w", p.off, s.number, ErrCorrupt)
	}
	r.table = append(r.table[:0], b[:h.payloadAt()]...)
	if len(b) > h.payloadAt() {
		r.payload = b[h.payloadAt():]
	}
	r.current, r.loaded = seq, true
	r.d.counts.read.add(1, 0)
	return nil
}

// streams reports whether the record is read around the page cache: all of it is wanted, and there is a stage for it.
func (r *diskPieces) streams(seq uint32, p place) bool {
	start := int64(seq) * bandSize
	if !streamed(seq, p.length()) || r.pos > start || r.end < start+int64(p.length()) {
		return false
	}
	for _, r.stage = range r.stages {
		if r.stage.refs.Load() == 1 { // no block in it is borrowed
			return true
		}
	}
	if r.stage = r.d.cfg.pools.stages.get(); r.stage != nil {
		r.stages = append(r.stages, r.stage)
	}
	return r.stage != nil
}
