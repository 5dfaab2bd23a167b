package raftnode

import (
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// logSizes knows roughly how many bytes any end of the log has. Entries that a later leader has replaced still count.
type logSizes struct {
	mu    sync.Mutex // guards parts
	parts []logPart
}

// logPart is the entries from first up to the next part.
type logPart struct {
	first   uint64
	bytes   int64
	written time.Time // the last one
}

// partBytes is the precision of logSizes.
const partBytes = 64 << 10

func (s *logSizes) add(now time.Time, logs ...*raft.Log) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, l := range logs {
		if n := len(s.parts); n == 0 || s.parts[n-1].bytes >= partBytes && s.parts[n-1].first < l.Index {
			s.parts = append(s.parts, logPart{first: l.Index})
		}
		last := &s.parts[len(s.parts)-1]
		last.bytes, last.written = last.bytes+int64(len(l.Data)+entryHead), now
	}
}

// divide returns the first entry of the newest parts that keep accepts, their bytes, and the bytes before them. The log
// begins at first. keep gets the bytes that have been accepted so far.
func (s *logSizes) divide(first uint64, keep func(kept int64, written time.Time) bool) (from uint64, kept, rest int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for len(s.parts) > 1 && s.parts[1].first <= first {
		s.parts = s.parts[1:]
	}
	for _, p := range slices.Backward(s.parts) {
		if rest == 0 && keep(kept, p.written) {
			from, kept = p.first, kept+p.bytes
		} else {
			rest += p.bytes
		}
	}
	return from, kept, rest
}
