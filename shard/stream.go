package shard

import (
	"sync"
	"sync/atomic"

	"hive/internal/vfs"
)

// streamed reports whether a record goes around the page cache. The first record of a shard does not: small objects and
// the beginning of large ones are read from memory. Nor does a short last one, which is not worth a transfer of its own.
func streamed(seq, length uint32) bool { return seq > 0 && length >= bandSize/2 }

// stage has room for a whole record that is read around the page cache.
type stage struct{ b []byte }

// maxStages bounds the memory of stages to 33 MiB. Further readers go through the page cache.
const maxStages = 64

// stages lends stages to readers.
type stages struct {
	pool sync.Pool
	lent atomic.Int32
}

// get returns a stage, or nil if all are in use.
func (s *stages) get() *stage {
	if s.lent.Add(1) > maxStages {
		s.lent.Add(-1)
		return nil
	}
	if free, ok := s.pool.Get().(*stage); ok {
		return free
	}
	return &stage{make([]byte, vfs.DirectRoom(recordRoom+bandSize))}
}

// put takes back what get has returned.
func (s *stages) put(free *stage) {
	if free != nil {
		s.pool.Put(free)
		s.lent.Add(-1)
	}
}
