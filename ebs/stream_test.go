package ebs

import "testing"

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
