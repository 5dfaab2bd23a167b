package shard

import (
	"sync/atomic"
	"time"
)

// pace estimates how long a read of a shard takes, from the mean and the mean deviation, as TCP estimates its
// round-trip time (RFC 6298). A read that takes much longer is hedged.
type pace struct {
	least, most time.Duration
	mean, dev   *atomic.Int64 // nanoseconds; a race between updates loses one sample
}

const leastReadHedge = 30 * time.Millisecond

func newPace(most time.Duration) pace {
	return pace{least: min(leastReadHedge, most), most: most, mean: &atomic.Int64{}, dev: &atomic.Int64{}}
}

// saw adds a sample.
func (p pace) saw(d time.Duration) {
	mean, dev := p.mean.Load(), p.dev.Load()
	diff := int64(d) - mean
	p.mean.Store(mean + diff/8)
	p.dev.Store(dev + (max(diff, -diff)-dev)/4)
}

// delay returns how long a read waits before it asks another node too.
func (p pace) delay() time.Duration {
	return min(p.most, max(p.least, time.Duration(p.mean.Load()+4*p.dev.Load())))
}
