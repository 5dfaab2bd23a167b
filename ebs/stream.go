package ebs

import "time"

// stream recognises long sequential writes, such as a copy of a file or a restore. They go around the cache, because they
// would evict all that the guests of the node use, and are seldom read soon.
type stream struct {
	end   int64     // offset at which the last large write ended
	bytes int64     // written by the large writes that led there
	last  time.Time // of that write
}

const (
	// streamAfter is how many bytes of a stream still enter the cache.
	streamAfter = 4 << 20
	// streamGap is how far from the last write the next one may begin, because concurrent requests overtake each other.
	streamGap = 4 << 20
	// streamPause is how long after its last write a stream still runs.
	streamPause = 100 * time.Millisecond
)

// continues notes a write and reports whether it is part of a long stream. Small writes, such as those to the journal of
// a file system, are never part of one, and do not end it.
func (s *stream) continues(off, n int64, now time.Time) bool {
	if n < fillUnit {
		return false
	}
	if max(off-s.end, s.end-off) > streamGap {
		s.bytes = 0
	}
	s.end, s.bytes, s.last = off+n, s.bytes+n, now
	return s.bytes > streamAfter
}

// runs reports whether a long stream is being written.
func (s *stream) runs(now time.Time) bool {
	return s.bytes > streamAfter && now.Sub(s.last) < streamPause
}
