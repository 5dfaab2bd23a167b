package shard

import (
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"hive/internal/vfs"
)

// segment is one open segment file.
type segment struct {
	fileHeader
	f    vfs.File
	sync committer
	// refs counts the users of the file: the store itself and every reader. A compacted segment stays readable until
	// the last reader has finished.
	refs atomic.Int32

	// end is the position of the next record. It is written under disk.appendMu.
	end atomic.Uint32
	// entries are the future contents of the sidecar, for the active segment only. disk.appendMu guards them.
	entries []entry

	// disk.mu guards the fields below.
	live  int64               // bytes of live records
	tombs map[[2]uint32]int64 // bytes of tombstones, by the range of segments that they refer to
	hurt  bool                // contains bytes that are no record, before its end
}

func segmentName(number uint32) string { return fmt.Sprintf("obj.%07d.bin", number) }
func sidecarName(number uint32) string { return fmt.Sprintf("obj.%07d.idx", number) }

// segmentNumber returns the number in a file's name, and whether there is one.
func segmentNumber(name, suffix string) (uint32, bool) {
	digits, ok := strings.CutSuffix(name, suffix)
	if !ok {
		return 0, false
	}
	if digits, ok = strings.CutPrefix(digits, "obj."); !ok || len(digits) < 7 {
		return 0, false
	}
	n, err := strconv.ParseUint(digits, 10, 32)
	return uint32(n), err == nil && n > 0
}

// flush returns once the segment is durable up to its end.
func (s *segment) flush() error { return s.durable(s.end.Load(), s.f.Datasync) }

// durable returns once the segment is durable up to pos. Concurrent calls can share a sync.
func (s *segment) durable(pos uint32, sync func() error) error {
	if err := s.sync.wait(pos, s.end.Load, sync); err != nil {
		return fmt.Errorf("sync segment %d: %w", s.number, err)
	}
	return nil
}

// drop releases the segment. The last release closes the file.
func (s *segment) drop() error {
	if s.refs.Add(-1) == 0 {
		return s.f.Close()
	}
	return nil
}

// readFull reads len(b) bytes at off. It returns ErrCorrupt if the file is shorter.
func (s *segment) readFull(b []byte, off int64) error {
	n, err := s.f.ReadAt(b, off)
	return s.short(off, n, len(b), err)
}

// short returns the error of a read at off that gave n of the wanted bytes, or nil if it gave all.
func (s *segment) short(off int64, n, wanted int, err error) error {
	if n == wanted {
		return nil
	}
	if err == nil || errors.Is(err, io.EOF) {
		return fmt.Errorf("segment %d ends at %d: %w", s.number, off+int64(n), ErrCorrupt)
	}
	return fmt.Errorf("read segment %d at %d: %w", s.number, off, err)
}

// readHeader reads and verifies the header and table of the record at off. The returned bytes are a part of room.
func (s *segment) readHeader(off, length uint32, room []byte) (header, []byte, error) {
	want := header{length: length}
	b := room[:want.payloadAt()]
	if err := s.readFull(b, int64(off)); err != nil {
		return header{}, nil, err
	}
	h, err := s.parseHeader(b, off, length)
	return h, b, err
}

// readDirect is readHeader for a whole record, around the page cache. The returned bytes end with the payload.
func (s *segment) readDirect(off, length uint32, room []byte) (header, []byte, error) {
	want := header{length: length}
	n := want.payloadAt() + int(length)
	b, err := s.f.ReadDirect(room, int64(off), n)
	if err := s.short(int64(off), len(b), n, err); err != nil {
		return header{}, nil, err
	}
	h, err := s.parseHeader(b, off, length)
	return h, b, err
}

// parseHeader verifies that b begins with the header and table of the record at off.
func (s *segment) parseHeader(b []byte, off, length uint32) (header, error) {
	h, err := parse(b, at{s.nonce, s.number, off})
	if errors.Is(err, errNoRecord) || err == nil && h.length != length {
		err = fmt.Errorf("no record at %d of segment %d: %w", off, s.number, ErrCorrupt)
	}
	return h, err
}

// committer shares one fdatasync among the appends of a segment (group commit). Each append waits for a sync that began
// after its last byte was written.
//
// Every sync of a segment goes through its committer, because a failed sync is final. The kernel reports a write-back
// error only once and then marks the lost pages as clean, so the next fdatasync succeeds although the bytes are lost.
// The committer therefore returns the error to everyone who waits for bytes after the last successful sync, now and
// later.
type committer struct {
	mu      sync.Mutex // guards what is below
	synced  uint32     // the file is durable up to here
	failed  error      // error of the failed sync
	leading bool       // a sync is running
	next    *batch     // appends whose bytes the running sync may miss
}

// batch is a set of appends that wait for the same sync.
type batch struct {
	lead chan struct{} // has a token for the waiter that has to run the sync
	done chan struct{} // closed when synced
	err  error         // written before done is closed
}

// position returns up to where the file is known to be durable.
func (c *committer) position() uint32 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.synced
}

// advance records that the file is durable up to pos.
func (c *committer) advance(pos uint32) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.synced = max(c.synced, pos)
}

// wait returns once the file is durable up to pos. end returns up to where the file has been written, and flush syncs
// it.
func (c *committer) wait(pos uint32, end func() uint32, flush func() error) error {
	c.mu.Lock()
	if c.synced >= pos {
		c.mu.Unlock()
		return nil
	}
	if c.failed != nil {
		defer c.mu.Unlock()
		return c.failed
	}
	if c.next == nil {
		c.next = &batch{lead: make(chan struct{}, 1), done: make(chan struct{})}
	}
	mine := c.next
	if !c.leading {
		c.leading = true
		mine.lead <- struct{}{}
	}
	c.mu.Unlock()
	select {
	case <-mine.done:
	case <-mine.lead:
		c.run(mine, end, flush)
	}
	return mine.err
}

// run syncs for the batch mine and hands the lead to the next batch, if there is one.
func (c *committer) run(mine *batch, end func() uint32, flush func() error) {
	c.mu.Lock()
	c.next = nil // later appends wait for the next sync
	mine.err = c.failed
	c.mu.Unlock()
	covered := end()
	if mine.err == nil {
		mine.err = flush()
	}
	c.mu.Lock()
	if c.failed = mine.err; c.failed == nil {
		c.synced = max(c.synced, covered)
	}
	if c.next != nil {
		c.next.lead <- struct{}{}
	} else {
		c.leading = false
	}
	c.mu.Unlock()
	close(mine.done)
}
