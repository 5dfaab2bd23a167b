package qlog

import (
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"

	"hive/internal/vfs"
)

// segment is one file of a copy. The copy's lock guards the fields, except where noted.
type segment struct {
	fileHeader // immutable once the segment is in use
	f          vfs.File

	offs   []uint32 // offset of the record first+i; 0 if it is damaged
	end    uint32   // offset of the next record
	ahead  int64    // up to where zeroes were written behind the records
	blank  bool     // neither header could be read: the file has to be written again
	reused bool     // the file was a spare, so it has old bytes behind the records

	allocated   int64 // up to where a burst has allocated blocks
	unallocated bool  // that has failed, and is not tried again for this file

	edits, synced uint64 // number of writes to the file, and how many of them a sync has covered
}

func segmentName(number uint32) string { return fmt.Sprintf("%010d.log", number) }

// segmentNumber returns the number in a file's name, and whether it is the name of a segment.
func segmentNumber(name string) (uint32, bool) {
	digits, ok := strings.CutSuffix(name, ".log")
	if !ok || len(digits) != 10 {
		return 0, false
	}
	n, err := strconv.ParseUint(digits, 10, 32)
	return uint32(n), err == nil && n > 0
}

// next returns the sequence number after the segment's last record.
func (s *segment) next() uint64 { return s.first + uint64(len(s.offs)) }

// until returns an upper limit for the end of the records from index i on.
func (s *segment) until(i int) uint32 {
	for _, off := range s.offs[i:] {
		if off != 0 {
			return off
		}
	}
	return s.end
}

// readFull reads len(b) bytes at off. It reports a shorter file as damage.
func (s *segment) readFull(b []byte, off int64) error {
	n, err := s.f.ReadAt(b, off)
	switch {
	case n == len(b):
		return nil
	case err == nil || errors.Is(err, io.EOF):
		return fmt.Errorf("segment %d ends at %d: %w", s.number, off+int64(n), errHole)
	default:
		return fmt.Errorf("read segment %d at %d: %w", s.number, off, err)
	}
}

// record is a whole record in a segment's bytes.
type record struct {
	header
	at uint32
}

// gap is a range of bytes between whole records that contains unreadable records. If to is 0, it extends to the end of
// the file.
type gap struct {
	first, last uint64 // sequence numbers of the missing records
	at, to      uint32
}

// scanned is the result of scanning a segment's bytes.
type scanned struct {
	records []record
	gaps    []gap
	end     uint32 // end of the last whole record
}

// scan finds every whole record in a segment's bytes. Sequence numbers grow by one, and terms never decrease. Bytes
// between whole records form a gap. The caller handles those behind the last record.
func scan(b []byte, fh fileHeader, after term) scanned {
	out := scanned{end: recordsAt}
	expect := fh.first
	for pos := recordsAt; pos < len(b); {
		h, err := parse(b[pos:], fh.nonce, uint32(pos))
		if err != nil || h.seq < expect || h.seq-expect > uint64(pos)/headerSize || h.term.compare(after) < 0 {
			pos += 8
			continue
		}
		if _, whole := h.dataOf(b[pos:]); !whole {
			pos = min(pos+h.span(), len(b)) // skip its data, which may contain anything; its sequence number becomes part of a gap
			continue
		}
		if h.seq > expect {
			out.gaps = append(out.gaps, gap{expect, h.seq - 1, out.end, uint32(pos)})
		}
		out.records = append(out.records, record{h, uint32(pos)})
		expect, after = h.seq+1, h.term
		pos += h.span()
		out.end = uint32(pos)
	}
	return out
}
