package shard

import (
	"fmt"
	"sync"
)

// burials remembers the blobs that were deleted last. A write that was cancelled, or that went on without this node, can
// reach it after the deletion. Its shards would stay for a day as orphans. Blob ids are never used again.
type burials struct {
	mu          sync.Mutex // guards the fields below
	now, before map[ID]struct{}
}

// buriedMax is how many blobs one of the two generations has.
const buriedMax = 1 << 16

func (b *burials) add(id ID) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.now == nil || len(b.now) >= buriedMax {
		b.now, b.before = map[ID]struct{}{}, b.now
	}
	b.now[id] = struct{}{}
}

// check returns an error if a blob was deleted.
func (b *burials) check(id ID) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	_, now := b.now[id]
	_, before := b.before[id]
	if now || before {
		return fmt.Errorf("%v was deleted before its shard arrived: %w", id, ErrNotFound)
	}
	return nil
}

// exhume returns an error if a blob was deleted, and deletes what was stored of it.
func (d *drive) exhume(p *Put) error {
	err := d.buried.check(p.id)
	if err == nil {
		return nil
	}
	if _, failed := d.delete([]deletion{{id: p.id, shard: wholeBlob, k: p.k, m: p.m, size: sizeUnknown}}); failed != nil {
		return failed
	}
	return err
}
