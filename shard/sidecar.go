package shard

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"

	"hive/internal/vfs"
)

// A sidecar, obj.0000124.idx, lists the records of the segment beside it, so that a start does not have to read the
// segment. It is written when the segment or the store is closed. It is discarded if anything in it is wrong. Integers
// are little endian.
//
//	 0  8  "hiveidx\n"
//	 8  4  format, 1
//	12  4  number of the segment
//	16  8  nonce of the segment
//	24  4  position up to which the segment is listed
//	28  4  number of entries
//	32  .. entries of 48 bytes, in the order of positions
//	 .  4  CRC32C of everything before
//
//	entry:  0 16 blob id     16 4 shard<<24 | record   20 4 position   24 4 payload length
//	       28  1 kind        29 1 flags: 1 final       30 2 zero       32 8 sequence number
//	       40  4 low         44 4 high
const (
	sidecarFormat = 1
	sidecarHeader = 32
	entrySize     = 48
)

var sidecarMagic = []byte("hiveidx\n")

// entry is the part of a record's header that the lookup needs.
type entry struct {
	slot      slot
	kind      recordKind
	final     bool
	off       uint32
	length    uint32
	lsn       uint64
	low, high uint32
}

func entryOf(h *header, off uint32) entry {
	return entry{
		slot: slotOf(h.id, h.shard, h.seq), kind: h.kind, final: h.final, off: off,
		length: h.length, lsn: h.lsn, low: h.low, high: h.high,
	}
}

// place returns the place of the entry's record.
func (e *entry) place(number uint32) place {
	return placeOf(&header{kind: e.kind, final: e.final, length: e.length}, number, e.off)
}

func (e *entry) encode(b []byte) {
	le := binary.LittleEndian
	copy(b, e.slot.id[:])
	le.PutUint32(b[16:], e.slot.n)
	le.PutUint32(b[20:], e.off)
	le.PutUint32(b[24:], e.length)
	b[28] = byte(e.kind)
	if e.final {
		b[29] = 1
	}
	le.PutUint64(b[32:], e.lsn)
	le.PutUint32(b[40:], e.low)
	le.PutUint32(b[44:], e.high)
}

func decodeEntry(b []byte) entry {
	le := binary.LittleEndian
	return entry{
		slot: slot{ID(b[:16]), le.Uint32(b[16:])}, off: le.Uint32(b[20:]), length: le.Uint32(b[24:]),
		kind: recordKind(b[28]), final: b[29] == 1, lsn: le.Uint64(b[32:]), low: le.Uint32(b[40:]), high: le.Uint32(b[44:]),
	}
}

// list writes a segment's sidecar. If that fails, it logs that the next start has to read the segment.
func (d *disk) list(s *segment) {
	if err := d.writeSidecar(s); err != nil {
		d.cfg.log.Warn("cannot write segment index; the segment will be scanned at the next start", "segment", s.number, "cause", err)
	}
}

// writeSidecar writes the sidecar of a segment whose entries are in memory. It does not sync, because a torn sidecar is
// discarded.
func (d *disk) writeSidecar(s *segment) error {
	le := binary.LittleEndian
	b := make([]byte, sidecarHeader+len(s.entries)*entrySize+4)
	copy(b, sidecarMagic)
	le.PutUint32(b[8:], sidecarFormat)
	le.PutUint32(b[12:], s.number)
	copy(b[16:], s.nonce[:])
	le.PutUint32(b[24:], s.end.Load())
	le.PutUint32(b[28:], uint32(len(s.entries)))
	for i := range s.entries {
		s.entries[i].encode(b[sidecarHeader+i*entrySize:])
	}
	le.PutUint32(b[len(b)-4:], checksum(b[:len(b)-4]))
	name := d.path(sidecarName(s.number))
	if err := d.cfg.fs.Remove(name); err != nil && !vfs.IsNotExist(err) {
		return fmt.Errorf("replace sidecar: %w", err)
	}
	f, err := d.cfg.fs.Create(name)
	if err != nil {
		return fmt.Errorf("write sidecar: %w", err)
	}
	if _, err = f.WriteAt(b, 0); err != nil {
		return fmt.Errorf("write sidecar: %w", errors.Join(err, f.Close(), d.cfg.fs.Remove(name)))
	}
	return f.Close()
}

var (
	// errSidecar means that a sidecar does not match its segment.
	errSidecar = errors.New("index file does not match its segment")
	// errCut means that a segment is shorter than its sidecar says.
	errCut = errors.New("the file is truncated")
)

// readSidecar returns the listed records of a segment and the position up to which they are listed. If it returns
// errSidecar or fs.ErrNotExist, the segment itself must be read.
func (d *disk) readSidecar(s *segment, size int64) ([]entry, uint32, error) {
	b, err := vfs.ReadFile(d.cfg.fs, d.path(sidecarName(s.number)))
	if err != nil {
		return nil, 0, err
	}
	return parseSidecar(b, s.at, size)
}

func parseSidecar(b []byte, of at, size int64) ([]entry, uint32, error) {
	le := binary.LittleEndian
	if len(b) < sidecarHeader+4 || !bytes.Equal(b[:8], sidecarMagic) || le.Uint32(b[8:]) != sidecarFormat ||
		le.Uint32(b[len(b)-4:]) != checksum(b[:len(b)-4]) {
		return nil, 0, errSidecar
	}
	covered, count := le.Uint32(b[24:]), int64(le.Uint32(b[28:]))
	if le.Uint32(b[12:]) != of.number || !bytes.Equal(b[16:24], of.nonce[:]) ||
		int64(len(b)) != sidecarHeader+count*entrySize+4 || covered < fileHeaderSize {
		return nil, 0, errSidecar
	}
	if int64(covered) > size {
		return nil, covered, errCut
	}
	entries := make([]entry, count)
	for i := range entries {
		entries[i] = decodeEntry(b[sidecarHeader+i*entrySize:])
		if e := &entries[i]; e.length > bandSize || int64(e.off)+e.place(of.number).span() > int64(covered) {
			return nil, 0, errSidecar
		}
	}
	return entries, covered, nil
}
