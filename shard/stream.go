package shard

import (
	"sync"
	"sync/atomic"

	"hive/internal/vfs"
)

// streamed reports whether a record goes around the page cache. The first record of a shard does not: small objects and
// the beginning of large ones are read from memory. Nor does a short last one, which is not worth a transfer of its own.
func streamed(seq, length uint32) bool { return seq > 0 && length >= bandSize/2 }

// maxStages bounds the memory of stages to 33 MiB. Further readers go through the page cache.
const maxStages = 64

// stages lends stages to readers. A stage is a buffer for a whole record that is read around the page cache.
type stages struct {
	pool sync.Pool
	lent atomic.Int32
}

// get returns a stage, or nil if all are in use.
func (s *stages) get() *buffer {
	if s.lent.Add(1) > maxStages {
		s.lent.Add(-1)
		return nil
	}
	return getBuffer(&s.pool, vfs.DirectRoom(bandSize))
}

// put takes back what get has returned. After a read that has ended early, blocks in it may still be borrowed.
func (s *stages) put(stage *buffer) {
	stage.release()
	s.lent.Add(-1)
}
