package qlog

import (
	"errors"

	"hive/internal/vfs"
)

// The kernel caches a file in units that are as large as the write which first touches them. Records begin anywhere, so a file that grows
// record by record gets many small units, and for each the file system also reserves blocks. That takes most of a write's time. So during a
// burst of writes without a sync, a copy allocates blocks in advance, and fills the rest of a window with zeroes whenever a record enters it.
const (
	// burstBytes is how much has to be appended since the last sync. A sync writes the zeroes to the disk, so they must be few beside that.
	burstBytes  = 4 * burstWindow
	burstWindow = 256 << 10
	// burstBlocks is how much is allocated at a time. It is what an idle volume may keep unused.
	burstBlocks = 16 * burstWindow
)

// pageSize is the unit in which the kernel reads a file.
const pageSize = 4 << 10

var zeroes [burstWindow]byte

// padding returns how many zeroes are to follow n new bytes in a segment, and allocates their blocks. r.mu is held.
func (r *replica) padding(s *segment, n int) (int, error) {
	end := int64(s.end) + int64(n)
	if s.reused { // the kernel would read a page that has left memory from the disk before it changes a part of it
		return int(-end & (pageSize - 1)), nil
	}
	if end <= s.ahead || r.bytes.Load()-r.cadence.bytes < burstBytes || s.unallocated {
		return 0, nil
	}
	until := max(end, min(end+(-end&(burstWindow-1)), r.size))
	if until > s.allocated {
		from, to := max(s.allocated, int64(s.end)), max(until, min(int64(s.end)+burstBlocks, r.size))
		err := r.fs.fits(to-from, true)
		if err == nil {
			err = s.f.Allocate(from, to-from)
		}
		if errors.Is(err, vfs.ErrNoSpace) || errors.Is(err, errors.ErrUnsupported) {
			s.unallocated = true // zeroes alone would cost more than they save
			return 0, nil
		}
		if err != nil {
			return 0, err
		}
		s.allocated = to
	}
	return int(until - end), nil
}

// write writes head and then data behind the records of a segment. r.mu is held.
func (r *replica) write(s *segment, head, data []byte) error {
	n := len(head) + len(data)
	pad, err := r.padding(s, n)
	switch {
	case err != nil:
	case len(data) == 0 && pad == 0:
		_, err = s.f.WriteAt(head, int64(s.end))
	default:
		_, err = s.f.WriteParts([][]byte{head, data, zeroes[:pad]}, int64(s.end))
	}
	if err == nil && !s.reused {
		s.ahead = max(s.ahead, int64(s.end)+int64(n+pad))
	}
	return err
}
