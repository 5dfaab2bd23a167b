package qlog

import (
	"context"
	"errors"
	"path"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"hive/fsm"
	"hive/internal/vfs"
)

// eventually waits for a condition whose change is not signalled.
func eventually(t testing.TB, what string, ok func() bool) {
	t.Helper()
	look, deadline := time.NewTicker(time.Millisecond), time.After(60*time.Second)
	defer look.Stop()
	for !ok() {
		select {
		case <-look.C:
		case <-deadline:
			t.Fatalf("waited in vain for %s", what)
		}
	}
}

// fillUp appends until the disk has no room for more, and returns the number of records.
func fillUp(t *testing.T, l *Log, from int) int {
	t.Helper()
	for i := from; ; i++ {
		_, err := l.Append(Write, int64(i)*4096, 1000, content(i, 1000))
		if errors.Is(err, vfs.ErrNoSpace) {
			return i - from
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

func TestGuestsWritesStopAboveTheReserve(t *testing.T) {
	b := newBed(t, 1)
	mem := b.nodes["n-a"].fs.(*vfs.Mem)
	mem.SetTotal(1 << 20)
	l, _ := b.owner("n-a", 1)
	n := fillUp(t, l, 0)
	space, err := mem.Space("/logs")
	if err != nil {
		t.Fatal(err)
	}
	used := space.Total - space.Free
	if left := space.Free - vfs.Reserve(space); left < used*shareForMaps*9/10 || left > used*shareForMaps*12/10 {
		t.Errorf("%d bytes of log leave %d above the reserve", used, left)
	}
	// Records that do not come from a guest are still accepted, and so is a trim, which frees space. So a volume on a
	// full disk can be opened and checkpointed.
	for _, kind := range []Kind{16, Trim} {
		if _, err := l.Append(kind, 0, 512, nil); err != nil {
			t.Errorf("kind %d: %v", kind, err)
		}
	}
	mustSync(t, l)
	b.close(l)
	mem.SetTotal(used * 10 / 9) // the reserve begins at what is used
	l, records := b.owner("n-a", 2)
	mustHold(t, records[:n], 0, n, 1000)
	if _, err := l.Append(Trim, 0, 512, nil); !errors.Is(err, vfs.ErrNoSpace) {
		t.Errorf("a trim within the reserve: %v", err)
	}
	mem.SetTotal(1 << 20)
	if err := l.Cut(t.Context(), l.r.end()); err != nil {
		t.Fatal(err)
	}
	if more := fillUp(t, l, n); more < n/2 {
		t.Errorf("%d records were given up, and there is room for %d", n, more)
	}
	b.close(l)
}

func TestAFullDiskCollectsNoEmptyFiles(t *testing.T) {
	b := newBed(t, 1)
	mem := b.nodes["n-a"].fs.(*vfs.Mem)
	l, _ := b.owner("n-a", 1)
	for i := range 15 {
		add(t, l, i, 1000)
	}
	space, err := mem.Space("/logs")
	if err != nil {
		t.Fatal(err)
	}
	mem.SetTotal(space.Total - space.Free + 100) // full, whatever the reserve is
	for range 20 {
		if _, err := l.Append(16, 0, 8000, content(0, 8000)); !errors.Is(err, vfs.ErrNoSpace) {
			t.Fatal(err)
		}
	}
	if names, err := mem.List("/logs/" + string(testVolume)); err != nil || len(names) > 3 {
		t.Errorf("%v %v", names, err)
	}
	mem.SetTotal(1 << 30)
	add(t, l, 15, 1000)
	mustSync(t, l)
	b.close(l)
	l, records := b.owner("n-a", 2)
	mustHold(t, records, 0, 16, 1000)
	b.close(l)
}

// copyOf returns the owner's description of a node's copy.
func copyOf(l *Log, node fsm.NodeID) Copy {
	copies, _ := l.Health()
	for _, c := range copies {
		if c.Node == node {
			return c
		}
	}
	return Copy{}
}

func TestGuestsWritesLeaveRoomForSmallObjects(t *testing.T) {
	b := newBed(t, 1)
	mem := b.nodes["n-a"].fs.(*vfs.Mem)
	mem.SetTotal(1 << 20)
	l, _ := b.owner("n-a", 1)
	add(t, l, 0, 1000)
	objects, err := mem.Create("/objects")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := objects.WriteAt(make([]byte, 905<<10), 0); err != nil { // 118 KiB are left, of which 102 are the reserve
		t.Fatal(err)
	}
	if _, err := l.Append(Write, 4096, 1000, content(1, 1000)); !errors.Is(err, vfs.ErrNoSpace) {
		t.Errorf("a write into the room for small objects: %v", err)
	}
	mem.SetTotal(1<<20 + 64<<10)
	add(t, l, 1, 1000)
	b.close(l)
}

func TestAFullCopyStopsNobodyAndCatchesUp(t *testing.T) {
	b := newBed(t, 3)
	l, _ := b.owner("n-a", 1)
	full := b.nodes["n-c"].fs.(*vfs.Mem)
	full.SetTotal(8 << 10)
	for i := range 100 {
		add(t, l, i, 1000)
		mustSync(t, l)
	}
	eventually(t, "the full copy to be told of", func() bool {
		c := copyOf(l, "n-c")
		return !c.Since.IsZero() && c.Cause != nil && strings.Contains(c.Cause.Error(), "no space")
	})
	if space, err := full.Space("/logs"); err != nil || space.Free < vfs.Reserve(space) {
		t.Errorf("%+v %v", space, err)
	}
	full.SetTotal(1 << 30)
	eventually(t, "the copy to have all", func() bool { c := copyOf(l, "n-c"); return c.Since.IsZero() && c.Behind == 0 })
	b.close(l)
	b.stop("n-b") // the copy that was full decides with one other
	l, records := b.owner("n-c", 2)
	mustHold(t, records, 0, 100, 1000)
	b.close(l)
}

func TestACopyWhoseDiskHangsStopsNobodyAndGathersNothing(t *testing.T) {
	t.Parallel()
	b := newBed(t, 3)
	var disk vfs.Freezer
	b.stop("n-c")
	b.nodes["n-c"].fs = vfs.Hooked(b.nodes["n-c"].fs, disk.Before)
	b.start("n-c")
	defer disk.Thaw()
	l, _ := b.owner("n-a", 1)
	add(t, l, 0, 1000)
	mustSync(t, l)
	eventually(t, "all copies to have the first", func() bool { return copyOf(l, "n-c").Since.IsZero() })
	disk.Freeze()
	for i := range 50 {
		add(t, l, i+1, 1000)
		mustSync(t, l)
	}
	store := b.nodes["n-c"].store
	eventually(t, "the disk to be known to hang", func() bool { return !store.Hangs().IsZero() })
	if since := copyOf(l, "n-c").Since; since.IsZero() {
		t.Error("the owner does not know that the copy owes a sync")
	}
	held := disk.Waiting()
	for range 20 { // each connection finds the disk hanging
		b.part("n-a", "n-c", true)
		b.part("n-a", "n-c", false)
		eventually(t, "the copy to refuse", func() bool {
			c := copyOf(l, "n-c").Cause
			return c != nil && strings.Contains(c.Error(), vfs.ErrHangs.Error())
		})
	}
	if now := disk.Waiting(); now > held {
		t.Errorf("%d operations waited for the disk, then %d", held, now)
	}
	disk.Thaw()
	eventually(t, "the copy to have all", func() bool { c := copyOf(l, "n-c"); return c.Since.IsZero() && c.Behind == 0 })
	if !store.Hangs().IsZero() {
		t.Error("the disk hangs still")
	}
	b.close(l)
}

func TestAnOwnerWhoseDiskHangsGoesOnWhenItAnswers(t *testing.T) {
	t.Parallel()
	b := newBed(t, 3)
	var disk vfs.Freezer
	b.stop("n-a")
	b.nodes["n-a"].fs = vfs.Hooked(b.nodes["n-a"].fs, disk.Before)
	b.start("n-a")
	defer disk.Thaw()
	l, _ := b.owner("n-a", 1)
	add(t, l, 0, 1000)
	disk.Freeze()
	mustSync(t, l) // the others are a majority
	appended := make(chan error, 1)
	go func() {
		_, err := l.Append(Write, 4096, 1000, content(1, 1000))
		appended <- err
	}()
	eventually(t, "the append to wait", func() bool { return disk.Waiting() > 0 })
	eventually(t, "the disk to be known to hang", func() bool { return !b.nodes["n-a"].store.Hangs().IsZero() })
	l.Health() // waits for no disk
	if _, _, err := b.tryOwner(b.config("n-a", 2)); !errors.Is(err, vfs.ErrHangs) {
		t.Errorf("another opening: %v", err)
	}
	disk.Thaw()
	if err := <-appended; err != nil {
		t.Fatal(err)
	}
	mustSync(t, l)
	b.close(l)
	l, records := b.owner("n-b", 2)
	mustHold(t, records, 0, 2, 1000)
	b.close(l)
}

// The kernel reports a failed sync only once and then believes that everything is on the disk. Whichever sync in the
// life of a log fails, all records that were reported as synced survive a restart of the process and then a power
// failure.
func TestNoSyncedRecordIsLostByAnySyncThatFails(t *testing.T) {
	failed := errors.New("input/output error")
	for nth := 1; ; nth++ {
		b := newBed(t, 1)
		mem := b.nodes["n-a"].fs.(*vfs.Mem)
		var syncs atomic.Int64
		b.stop("n-a")
		b.nodes["n-a"].fs = vfs.Hooked(mem, func(op vfs.Op) error {
			if op.Name == "datasync" && int(syncs.Add(1)) == nth {
				mem.FailSync(path.Base(op.Path), failed)
			}
			return nil
		})
		b.start("n-a")
		sure, generation := 0, uint64(0)
		restart := func() {
			b.stop("n-a")
			b.start("n-a")
		}
		for range 3 { // of which one may be ended by the fault
			generation++
			l, records, err := b.tryOwner(b.config("n-a", generation))
			if err != nil {
				if !errors.Is(err, ErrFailed) {
					t.Fatalf("sync %d: %v", nth, err)
				}
				restart()
				continue
			}
			if len(records) < sure {
				t.Fatalf("sync %d: %d records, %d were synced", nth, len(records), sure)
			}
			sure = len(records)
			for i := sure; i < len(records)+20; i++ {
				if _, err = l.Append(Write, int64(i)*4096, 1500, content(i, 1500)); err == nil && i%3 == 0 {
					err = l.Sync(context.Background())
				}
				if err != nil {
					break
				}
				if i%3 == 0 {
					sure = i + 1
				}
			}
			if err != nil && !errors.Is(err, ErrFailed) {
				t.Fatalf("sync %d: %v", nth, err)
			}
			b.close(l)
			restart()
		}
		b.stop("n-a")
		b.nodes["n-a"].fs = mem.CrashClone(nil)
		b.start("n-a")
		l, records := b.owner("n-a", generation+1)
		if len(records) < sure {
			t.Fatalf("sync %d failed: %d records are left of %d that were synced", nth, len(records), sure)
		}
		mustHold(t, records, 0, len(records), 1500)
		b.close(l)
		if int(syncs.Load()) < nth {
			if nth < 30 {
				t.Errorf("only %d syncs were made to fail", nth)
			}
			return
		}
	}
}

// A promise whose sync has failed exists only in the kernel's memory. It must not be trusted.
func TestAPromiseIsDurableAlsoAfterAFailedSync(t *testing.T) {
	b := newBed(t, 1)
	mem := b.nodes["n-a"].fs.(*vfs.Mem)
	install := func(gen uint64) error {
		r, err := b.nodes["n-a"].store.replica(testVolume)
		if err != nil {
			t.Fatal(err)
		}
		_, err = r.install(&session{term: term{gen, 1}, kill: func() {}})
		return err
	}
	if err := install(1); err != nil {
		t.Fatal(err)
	}
	mem.FailSync(stateName+"*", errors.New("input/output error"))
	if err := install(2); !errors.Is(err, ErrFailed) {
		t.Fatal(err)
	}
	b.stop("n-a")
	b.start("n-a")
	if err := install(2); err != nil {
		t.Fatal(err)
	}
	b.lose("n-a", nil)
	b.start("n-a")
	r, err := b.nodes["n-a"].store.replica(testVolume)
	if err != nil {
		t.Fatal(err)
	}
	if got := r.promised(); got.gen != 2 {
		t.Errorf("the promise is %+v", got)
	}
}
