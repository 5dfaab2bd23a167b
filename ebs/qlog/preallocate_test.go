package qlog

import (
	"path"
	"testing"

	"hive/internal/vfs"
)

// behindRecords returns how many bytes the owner's last file has behind its records.
func behindRecords(t *testing.T, l *Log) int64 {
	t.Helper()
	l.r.mu.Lock()
	defer l.r.mu.Unlock()
	s := l.r.segs[len(l.r.segs)-1]
	b, err := vfs.ReadFile(l.r.fs, path.Join(l.r.dir, segmentName(s.number)))
	if err != nil {
		t.Fatal(err)
	}
	return int64(len(b)) - int64(s.end)
}

// bedWithLargeSegments has one node.
func bedWithLargeSegments(t *testing.T) *bed {
	b := newBed(t, 1)
	b.stop("n-a")
	b.segment = 16 << 20
	b.start("n-a")
	return b
}

func TestOnlySmallSyncsWriteZeroesAhead(t *testing.T) {
	for size, ahead := range map[int]bool{4096: true, 2 * smallSync: false} {
		b := bedWithLargeSegments(t)
		l, _ := b.owner("n-a", 1)
		for i := range 100 {
			add(t, l, i, size)
			mustSync(t, l)
			n := behindRecords(t, l)
			if i >= smallSyncs && (ahead && n < smallSync || !ahead && n > 0) || n > smallSync+aheadBytes {
				t.Fatalf("after %d syncs of %d bytes, the file has %d bytes behind its records", i+1, size, n)
			}
		}
		b.lose("n-a", nil)
		b.start("n-a")
		l, records := b.owner("n-a", 2)
		mustHold(t, records, 0, 100, size)
		b.close(l)
	}
}

func TestZeroesAheadTakeNoRoomFromRecords(t *testing.T) {
	b := bedWithLargeSegments(t)
	b.nodes["n-a"].fs.(*vfs.Mem).SetTotal(256 << 10)
	l, _ := b.owner("n-a", 1)
	for i := range 3 * smallSyncs {
		add(t, l, i, 1000)
		mustSync(t, l)
	}
	if n := behindRecords(t, l); n > 0 {
		t.Errorf("%d bytes of zeroes on a disk that is nearly full", n)
	}
	b.close(l)
}

func TestRecordsAmongZeroesSurviveALossOfPowerAtEveryOperation(t *testing.T) {
	mustSurviveEveryMoment(t, 16<<10, func(t *testing.T, b *bed, w *teller) {
		l, most := w.form(t, b), int64(0)
		for range 2 * smallSyncs { // the last records are in a second file
			w.append(l, 1100)
			w.sync(l)
			most = max(most, behindRecords(t, l))
		}
		if most == 0 {
			t.Error("no zeroes were written")
		}
		b.close(l)
	})
}
