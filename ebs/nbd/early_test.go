package nbd_test

import (
	"sync/atomic"
	"testing"

	"hive/ebs/nbd/nbdtest"
)

// foreseeing expects a flush after every write. Its early flushes wait for a token.
type foreseeing struct {
	*nbdtest.Memory
	claims atomic.Int32
	tokens chan struct{}
}

func (d *foreseeing) ClaimFlush() bool { d.claims.Add(1); return true }
func (d *foreseeing) FlushEarly()      { <-d.tokens }

func TestOnlyAClientThatWaitsForEachAnswerGetsEarlyFlushes(t *testing.T) {
	d := &foreseeing{Memory: nbdtest.NewMemory(mib), tokens: make(chan struct{}, 1)}
	c := serve(t, one(d)).dial(t).enter("disk", false)
	defer close(d.tokens)
	write, flush := ask{cmd: cmdWrite, n: 512, data: noise(1, 512)}, ask{cmd: cmdFlush}
	claims := func(after string, want int32) {
		t.Helper()
		if got := d.claims.Load(); got != want {
			t.Fatalf("%d flushes were claimed after %s, want %d", got, after, want)
		}
	}
	alone := func() {
		for range 7 {
			c.expect(write, 0)
			c.expect(flush, 0)
		}
	}
	for range 2 {
		alone()
		c.reads(0, 512)
	}
	claims("writes between reads", 0)
	for range 2 {
		alone()
		c.send(write, write)
		c.answer()
		c.answer()
	}
	claims("writes that came together", 0)
	alone()
	c.expect(write, 0) // which is answered while the early flush still waits
	claims("sixteen requests that came alone", 1)
	d.tokens <- struct{}{}
	c.expect(flush, 0)
}
