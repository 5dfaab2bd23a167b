package shard

import (
	"sync"
	"sync/atomic"
)

// buffer holds a payload, with room for a record's header in front and for padding behind. So a record is written to
// its segment and sent to other nodes without being copied. Buffers are reference-counted: call retain before handing
// one to another goroutine. The last release returns it to its pool.
type buffer struct {
	b    []byte
	pool *sync.Pool // nil: left to the garbage collector
	refs atomic.Int32
}

// newBuffer returns a buffer that belongs to no pool.
func newBuffer(n int) *buffer {
	padding := 8
	if n >= bandSize/2 {
		padding += filePage
	}
	b := &buffer{b: make([]byte, recordRoom+n+padding)}
	b.refs.Store(1)
	return b
}

// payload returns the room for a payload of n bytes.
func (b *buffer) payload(n int) []byte { return b.b[recordRoom : recordRoom+n : recordRoom+n] }

// frame returns the whole record, padded with zeroes to size bytes. The caller fills in the header.
func (b *buffer) frame(h *header, size int) []byte {
	start := recordRoom - h.payloadAt()
	end := start + size
	clear(b.b[recordRoom+int(h.length) : end])
	return b.b[start:end]
}

func (b *buffer) retain() { b.refs.Add(1) }

func (b *buffer) release() {
	switch left := b.refs.Add(-1); {
	case left == 0 && b.pool != nil:
		b.pool.Put(b)
	case left < 0:
		panic("shard: buffer released twice")
	}
}

// pools has buffers of three sizes, so that a small object does not occupy a big one.
type pools struct {
	small, block, band sync.Pool
	stages             stages
}

const smallBuffer = 4 << 10

// get returns a buffer for a payload of n bytes, at most bandSize.
func (p *pools) get(n int) *buffer {
	switch {
	case n <= smallBuffer:
		return getBuffer(&p.small, smallBuffer)
	case n <= blockSize:
		return getBuffer(&p.block, blockSize)
	default:
		return getBuffer(&p.band, bandSize)
	}
}

func getBuffer(pool *sync.Pool, size int) *buffer {
	if b, ok := pool.Get().(*buffer); ok {
		b.refs.Store(1)
		return b
	}
	b := newBuffer(size)
	b.pool = pool
	return b
}
