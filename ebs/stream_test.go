package ebs

import (
	"sync/atomic"
	"testing"
	"time"
)

func TestALongSequentialWriteLeavesTheCacheToOthers(t *testing.T) {
	r := newRig(t, 1, func(c *Config) { c.CacheBytes = 16 << 20 })
	id := r.volume(1, "")
	r.attach(id, "n-a")
	d := device{r.node("n-a").find(id).v}
	write := func(p []byte, off int64) {
		t.Helper()
		if err := d.WriteAt(t.Context(), p, off, false); err != nil {
			t.Fatal(err)
		}
	}
	const hot, covered, journal = 900 << 20, 20 << 20, 800 << 20
	small, large := pattern(1, 4096), pattern(2, 1<<20)
	write(small, hot)
	write(small, covered)
	for off := int64(0); off < 32<<20; off += 1 << 20 {
		write(large, off)
		write(small, journal)
	}
	got := make([]byte, len(small))
	if !d.TryRead(got, hot) || !d.TryRead(got, journal) {
		t.Error("a small write is not in the cache any more")
	}
	if d.TryRead(got, covered) {
		t.Error("the cache has a block that the stream has written")
	}
	if err := d.ReadAt(t.Context(), got, covered); err != nil {
		t.Fatal(err)
	}
	wantBytes(t, "a block that was cached before the stream wrote it", got, large[:len(got)])
	if write(large, 500<<20); !d.TryRead(got, 500<<20) {
		t.Error("a large write elsewhere is not in the cache")
	}
}

func TestACheckpointWaitsForAStreamUntilHalfOfTheLogIsUsed(t *testing.T) {
	var passed atomic.Int64
	began := time.Now()
	r := newRig(t, 1, func(c *Config) {
		c.CheckpointAt, c.DirtyMax = 8<<20, 48<<20
		c.Clock = func() time.Time { return began.Add(time.Duration(passed.Load())) }
	})
	id := r.volume(1, "")
	r.attach(id, "n-a")
	v, off := r.node("n-a").find(id).v, int64(0)
	stream := func(mib int) {
		t.Helper()
		for range mib {
			if err := v.write(t.Context(), pattern(1, 1<<20), off, false); err != nil {
				t.Fatal(err)
			}
			off += 1 << 20
		}
	}
	if stream(23); v.wanted() || v.dirty.Load() < 23<<20 {
		t.Errorf("a checkpoint does not wait for the stream: the log has %d bytes", v.dirty.Load())
	}
	stream(1)
	eventually(t, "a checkpoint of a stream that goes on", func() bool { return v.dirty.Load() == 0 })
	stream(9)
	passed.Store(int64(streamPause))
	eventually(t, "a checkpoint after the stream", func() bool { return v.dirty.Load() == 0 })
}
