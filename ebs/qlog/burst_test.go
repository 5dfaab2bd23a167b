package qlog

import (
	"errors"
	"sync/atomic"
	"syscall"
	"testing"

	"hive/internal/vfs"
)

// bedThatAllocates has one node, whose file system asks allocate before it gives blocks in advance.
func bedThatAllocates(t *testing.T, allocate func() error) *bed {
	b := newBed(t, 1)
	b.stop("n-a")
	b.segment = 16 << 20
	b.nodes["n-a"].fs = vfs.Hooked(b.nodes["n-a"].fs, func(op vfs.Op) error {
		if op.Name == "allocate" {
			return allocate()
		}
		return nil
	})
	b.start("n-a")
	return b
}

func TestOnlyABurstFillsWindowsWithZeroes(t *testing.T) {
	const size = 60 << 10
	var allocations atomic.Int32
	b := bedThatAllocates(t, func() error { allocations.Add(1); return nil })
	l, _ := b.owner("n-a", 1)
	n := 0
	for ; n < 3*burstBytes/size; n++ {
		add(t, l, n, size)
		if n%16 == 3 || n%16 == 15 { // irregular, so that the log predicts none
			mustSync(t, l)
		}
		if behind := behindRecords(t, l); behind > 0 || allocations.Load() > 0 {
			t.Fatalf("with frequent syncs: %d bytes behind the records, %d allocations", behind, allocations.Load())
		}
	}
	for first := n; n < first+(burstBytes+2*burstBlocks)/size; n++ {
		add(t, l, n, size)
		behind, end := behindRecords(t, l), int64(l.r.segs[0].end)
		if behind >= burstWindow || n > first+burstBytes/size+1 && (end+behind)%burstWindow != 0 {
			t.Fatalf("record %d of a burst ends at %d, with %d bytes behind it", n-first, end, behind)
		}
	}
	if got := allocations.Load(); got < 2 || got > 3 {
		t.Errorf("%d allocations for two steps of blocks", got)
	}
	mustSync(t, l)
	b.close(l)
	l, records := b.owner("n-a", 2)
	mustHold(t, records, 0, n, size)
	b.close(l)
}

func TestABurstDoesWithoutBlocksInAdvance(t *testing.T) {
	const size, records = 64 << 10, 3 * burstBytes / (64 << 10)
	for _, refusal := range []error{syscall.EOPNOTSUPP, vfs.ErrNoSpace} {
		var asked atomic.Int32
		b := bedThatAllocates(t, func() error { asked.Add(1); return refusal })
		l, _ := b.owner("n-a", 1)
		for i := range records {
			add(t, l, i, size)
		}
		if behind := behindRecords(t, l); behind > 0 || asked.Load() != 1 {
			t.Errorf("%v: %d bytes behind the records, asked %d times", refusal, behind, asked.Load())
		}
		mustSync(t, l)
		b.close(l)
	}
}

func TestADiskThatFailsToAllocateFailsItsCopy(t *testing.T) {
	b := bedThatAllocates(t, func() error { return syscall.EIO })
	l, _ := b.owner("n-a", 1)
	add(t, l, 0, burstBytes)
	if _, err := l.Append(Write, 0, 4096, content(1, 4096)); !errors.Is(err, ErrFailed) {
		t.Errorf("the append has ended with %v", err)
	}
	l.Close() //nolint:errcheck // the copy has failed
}

func TestABurstSurvivesALossOfPowerAtEveryOperation(t *testing.T) {
	mustSurviveEveryMoment(t, burstBytes+2*burstWindow, func(t *testing.T, b *bed, w *teller) {
		l := w.form(t, b)
		w.append(l, burstBytes)
		w.append(l, 1100)
		if behindRecords(t, l) == 0 {
			t.Error("no zeroes were written")
		}
		w.sync(l)
		w.append(l, 1100) // among the zeroes
		w.sync(l)
		b.close(l)
	})
}
