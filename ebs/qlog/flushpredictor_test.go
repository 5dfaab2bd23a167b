package qlog

import (
	"errors"
	"syscall"
	"testing"

	"hive/internal/vfs"
)

// wanted returns up to which record the copies were asked to sync.
func wanted(l *Log) uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.want
}

func TestASyncBeginsBeforeAFlushThatIsDue(t *testing.T) {
	for _, nodes := range []int{1, 3} {
		b := newBed(t, nodes)
		l, _ := b.owner("n-a", 1)
		n := 0
		next := func() uint64 { n++; return add(t, l, n-1, 500).Seq }
		for range steadyAfter + 1 { // the owner's first record makes the first distance longer
			next()
			next()
			mustSync(t, l)
			mustSync(t, l) // a flush without a write does not count
		}
		if seq := next(); wanted(l) >= seq {
			t.Errorf("%d nodes: a sync began after one record, and flushes come after two", nodes)
		}
		seq := next()
		eventually(t, "a sync that nobody asked for", func() bool { return l.Flushed() == seq })

		for _, id := range b.ids() {
			b.lose(id, nil)
		}
		for _, id := range b.ids() {
			b.start(id)
		}
		l, records := b.owner("n-a", 2)
		mustHold(t, records, 0, n, 500)
		b.close(l)
	}
}

func TestAWrongPredictionCostsOneSync(t *testing.T) {
	b := newBed(t, 1)
	l, _ := b.owner("n-a", 1)
	for i := range steadyAfter + 1 {
		add(t, l, i, 500)
		mustSync(t, l)
	}
	early := 0
	for _, records := range []int{9, 1, 1, 3, 2, 2, 2, 5, 1} {
		for i := range records {
			if seq := add(t, l, i, 500).Seq; wanted(l) == seq {
				early++
			}
		}
		mustSync(t, l)
	}
	if early != 1 {
		t.Errorf("%d syncs began before their flush, want 1", early)
	}
	b.close(l)
}

// steadyLog has had flushes behind each of its records, which have 500 bytes.
func steadyLog(t *testing.T, b *bed) *Log {
	l, _ := b.owner("n-a", 1)
	for i := range steadyAfter + 1 {
		if l.ClaimSync() {
			t.Fatalf("a sync can be claimed after %d flushes", i)
		}
		add(t, l, i, 500)
		mustSync(t, l)
	}
	return l
}

func TestAClaimedSyncIsLeftToTheCaller(t *testing.T) {
	b := newBed(t, 1)
	l := steadyLog(t, b)
	const records = steadyAfter + 4
	for i := steadyAfter + 1; i < records; i++ {
		if !l.ClaimSync() || l.ClaimSync() {
			t.Fatalf("the sync of record %d cannot be claimed exactly once", i)
		}
		if seq := add(t, l, i, 500).Seq; wanted(l) == seq {
			t.Fatal("the append has begun the sync")
		}
		if i == records-1 && l.TrySync() {
			t.Fatal("a flush succeeds before any sync")
		}
		if l.SyncHere(); !l.TrySync() {
			t.Fatal("a flush would wait after the sync")
		}
	}
	b.lose("n-a", nil)
	b.start("n-a")
	l, got := b.owner("n-a", 2)
	mustHold(t, got, 0, records, 500)
	b.close(l)
}

func TestASyncWithOtherCopiesCannotBeClaimed(t *testing.T) {
	b := newBed(t, 3)
	l := steadyLog(t, b)
	if l.ClaimSync() {
		t.Error("the caller would wait for a disk that the majority does not need")
	}
	b.close(l)
}

func TestTheFlushReportsTheFailureOfAClaimedSync(t *testing.T) {
	b := newBed(t, 1)
	l := steadyLog(t, b)
	if !l.ClaimSync() {
		t.Fatal("the sync cannot be claimed")
	}
	b.nodes["n-a"].fs.(*vfs.Mem).FailSync("*.log", syscall.EIO)
	add(t, l, 0, 500)
	l.SyncHere()
	if err := l.Sync(t.Context()); l.TrySync() || !errors.Is(err, ErrFailed) {
		t.Errorf("a flush after a failed sync: %v", err)
	}
	b.close(l)
}
