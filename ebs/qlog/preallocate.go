package qlog

import (
	"errors"

	"hive/internal/vfs"
)

// The sync of a file that has grown must also store its length and its new blocks. That doubles the time, or triples it with a
// journal. So a copy that is synced after every few bytes, as under a database, writes zeroes ahead of its records.
const (
	smallSync  = 64 << 10 // a sync is small if it covers at most this many new bytes
	smallSyncs = 8        // so many small syncs in a row show that more will follow
	aheadBytes = 256 << 10
	// aheadWrite is the size of one write of zeroes. After larger ones the kernel would cache the file in larger units, and
	// each small record would cost more.
	aheadWrite = 32 << 10
)

// cadence counts the small syncs of a copy.
type cadence struct {
	bytes int64 // appended as of the last sync
	small int   // syncs in a row, up to smallSyncs
}

// steady notes a sync and reports whether the last ones were all small.
func (c *cadence) steady(appended int64) bool {
	if appended-c.bytes > smallSync {
		c.small = 0
	} else {
		c.small = min(c.small+1, smallSyncs)
	}
	c.bytes = appended
	return c.small == smallSyncs
}

// writeAhead extends the last segment with zeroes, if the records of the next small sync might not fit into the file. It
// is called before a sync, with r.mu held. It changes no byte that the file has, and a scan passes over zeroes.
func (r *replica) writeAhead() error {
	if !r.cadence.steady(r.bytes.Load()) || len(r.segs) == 0 {
		return nil
	}
	s := r.segs[len(r.segs)-1]
	if s.blank || s.edits == s.synced || s.ahead >= min(int64(s.end)+smallSync, r.size) {
		return nil
	}
	size, err := s.f.Size()
	if err != nil {
		return err
	}
	s.ahead = min(int64(s.end)+smallSync+aheadBytes, r.size)
	if size < s.ahead {
		err = r.fs.fits(s.ahead-size, true)
	}
	for ; size < s.ahead && err == nil; size += aheadWrite {
		_, err = s.f.WriteAt(zeroes[:min(aheadWrite, s.ahead-size)], size)
	}
	if errors.Is(err, vfs.ErrNoSpace) {
		return nil // the records do without
	}
	return err
}
