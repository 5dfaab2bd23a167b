package qlog

import (
	"bytes"
	"errors"
	"path"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"hive/internal/vfs"
)

// Two large records fill a segment of these tests.
const (
	largeRecord  = spareRecord + 100
	spareSegment = 2*largeRecord + 2<<10
)

func bedForSpares(t *testing.T) *bed {
	b := newBed(t, 1)
	b.stop("n-a")
	b.segment = spareSegment
	b.start("n-a")
	return b
}

// sparesOf counts the spare files on a node's disk.
func sparesOf(t *testing.T, n *node) int {
	t.Helper()
	names, err := n.fs.List(path.Join("/logs", string(testVolume)))
	if err != nil {
		t.Fatal(err)
	}
	return len(slices.DeleteFunc(names, func(name string) bool { return !isSpare(name) }))
}

// fillAndCut appends records and cuts all but the last.
func fillAndCut(t *testing.T, l *Log, records, size int) {
	t.Helper()
	var at Position
	for i := range records {
		at = add(t, l, i, size)
	}
	if err := l.Cut(t.Context(), at.Seq); err != nil {
		t.Fatal(err)
	}
}

func TestLargeRecordsAreWrittenOverTheFilesOfACut(t *testing.T) {
	b := bedForSpares(t)
	l, _ := b.owner("n-a", 1)
	add(t, l, 0, largeRecord)
	add(t, l, 0, largeRecord)
	old := add(t, l, 0, largeRecord)
	fillAndCut(t, l, 5, largeRecord)
	if n := sparesOf(t, b.nodes["n-a"]); n != 2 { // the first file has the owner's small record too
		t.Fatalf("%d spares, want 2", n)
	}
	for i := range 3 {
		got, at := make([]byte, largeRecord), add(t, l, 5+i, largeRecord)
		if err := l.ReadAt(got, at, 0); err != nil || !bytes.Equal(got, content(5+i, largeRecord)) {
			t.Errorf("record %d differs, or: %v", i, err)
		}
	}
	if n := sparesOf(t, b.nodes["n-a"]); n != 0 || behindRecords(t, l) < largeRecord {
		t.Errorf("%d spares are left, and the last file has %d bytes behind its record", n, behindRecords(t, l))
	}
	if err := l.ReadAt(make([]byte, 10), old, 0); !errors.Is(err, ErrCut) {
		t.Errorf("a record that was written over: %v", err)
	}
	mustSync(t, l)
	b.lose("n-a", nil)
	b.start("n-a")
	cfg := b.config("n-a", 2)
	cfg.From = old.Seq + 5
	l, records, err := b.tryOwner(cfg)
	if err != nil {
		t.Fatal(err)
	}
	mustHold(t, records, 4, 4, largeRecord)
	b.close(l)
}

func TestAWriteToAReusedFileEndsWithAPage(t *testing.T) {
	b := bedForSpares(t)
	var end atomic.Int64
	b.stop("n-a")
	b.nodes["n-a"].fs = vfs.Hooked(b.nodes["n-a"].fs, func(op vfs.Op) error {
		if op.Name == "write" && strings.HasSuffix(op.Path, ".log") {
			end.Store(op.Off + int64(op.Len))
		}
		return nil
	})
	b.start("n-a")
	l, _ := b.owner("n-a", 1)
	if fillAndCut(t, l, 8, largeRecord); end.Load()%pageSize == 0 {
		t.Error("a write to a new file has zeroes behind it")
	}
	sizes := []int{largeRecord, 100, copyMax + 8}
	var all []Position
	for i, size := range sizes {
		if all = append(all, add(t, l, i, size)); end.Load()%pageSize != 0 {
			t.Errorf("the write of %d bytes ends at %d", size, end.Load())
		}
	}
	for i, size := range sizes {
		got := make([]byte, size)
		if err := l.ReadAt(got, all[i], 0); err != nil || !bytes.Equal(got, content(i, size)) {
			t.Errorf("record %d differs, or: %v", i, err)
		}
	}
	b.close(l)
}

func TestSparesAreLimited(t *testing.T) {
	for name, c := range map[string]struct {
		disk                  int64
		records, size, spares int
	}{
		"many files":              {1 << 32, 3 * maxSpares, largeRecord, maxSpares},
		"small records":           {1 << 32, 100, 4096, 0},
		"a disk with little room": {4 * maxSpares * spareSegment, 8, largeRecord, 0},
	} {
		b := bedForSpares(t)
		n := b.nodes["n-a"]
		n.fs.(*vfs.Mem).SetTotal(c.disk)
		l, _ := b.owner("n-a", 1)
		if fillAndCut(t, l, c.records, c.size); sparesOf(t, n) != c.spares {
			t.Errorf("%s: %d spares, want %d", name, sparesOf(t, n), c.spares)
		}
		b.close(l)
	}
}

func TestSmallRecordsGoIntoNewFiles(t *testing.T) {
	b := bedForSpares(t)
	l, _ := b.owner("n-a", 1)
	fillAndCut(t, l, 9, largeRecord)
	before := sparesOf(t, b.nodes["n-a"])
	for i := range 60 {
		add(t, l, i, 4096)
	}
	if after := sparesOf(t, b.nodes["n-a"]); before == 0 || after != before {
		t.Errorf("%d spares before small records, and %d after them", before, after)
	}
	b.close(l)
}

func TestNoSpareStays(t *testing.T) {
	for name, end := range map[string]func(*bed){
		"time passes": func(b *bed) {
			r, err := b.nodes["n-a"].store.replica(testVolume)
			if err != nil {
				t.Fatal(err)
			}
			r.mu.Lock()
			defer r.mu.Unlock()
			for _, s := range r.spares {
				s.expiry.Reset(time.Millisecond)
			}
		},
		"the node stops": func(b *bed) { b.stop("n-a") },
		"the node crashes": func(b *bed) {
			b.lose("n-a", nil)
			if b.start("n-a"); sparesOf(t, b.nodes["n-a"]) == 0 {
				t.Error("the crash has left no spare")
			}
			if _, err := b.nodes["n-a"].store.replica(testVolume); err != nil {
				t.Fatal(err)
			}
		},
	} {
		b := bedForSpares(t)
		l, _ := b.owner("n-a", 1)
		fillAndCut(t, l, 8, largeRecord)
		mustSync(t, l)
		b.close(l)
		disk := b.nodes["n-a"].store.disk
		if disk.spares.Load() == 0 {
			t.Fatal("the cut has left no spare")
		}
		end(b)
		eventually(t, "no spares after "+name, func() bool { return sparesOf(t, b.nodes["n-a"]) == 0 && disk.spares.Load() == 0 })
	}
}

func TestASpareThatCannotBeRemovedStopsNoLog(t *testing.T) {
	b := bedForSpares(t)
	b.stop("n-a")
	n := b.nodes["n-a"]
	n.fs = vfs.Hooked(n.fs, func(op vfs.Op) error {
		if op.Name == "remove" && isSpare(op.Path) {
			return syscall.EPERM
		}
		return nil
	})
	b.start("n-a")
	l, _ := b.owner("n-a", 1)
	fillAndCut(t, l, 8, largeRecord)
	mustSync(t, l)
	cfg := b.config("n-a", 2)
	cfg.From = l.Flushed()
	b.close(l)
	b.stop("n-a")
	b.start("n-a")
	cfg.Store = n.store
	l, records, err := b.tryOwner(cfg)
	if err != nil {
		t.Fatal(err)
	}
	mustHold(t, records, 7, 1, largeRecord)
	if sparesOf(t, n) == 0 || !strings.Contains(b.said.String(), "cannot remove a spare log file") {
		t.Errorf("%d spares are left, and the log says: %s", sparesOf(t, n), b.said.String())
	}
	b.close(l)
}

func TestRecordsOverOldOnesSurviveALossOfPowerAtEveryOperation(t *testing.T) {
	mustSurviveEveryMoment(t, spareSegment, func(t *testing.T, b *bed, w *teller) {
		l := w.form(t, b)
		for range 8 {
			w.append(l, largeRecord)
		}
		w.sync(l)
		if err := l.Cut(t.Context(), w.checkpoint(7)); err != nil { // in the middle of a file
			t.Fatal(err)
		}
		for range 3 {
			w.append(l, largeRecord)
		}
		if w.sync(l); behindRecords(t, l) < largeRecord {
			t.Error("no file was used again")
		}
		w.append(l, 500)
		w.sync(l)
		b.close(l)
	})
}
