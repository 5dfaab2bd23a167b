package shard

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"hive/fsm"
	"hive/internal/bubble"
	"hive/internal/vfs"
)

// several gives a node several disks, and each of them a switch for its faults.
type several struct {
	r      *rig
	node   fsm.NodeID
	disks  []*vfs.Mem
	freeze []*vfs.Freezer
	fail   []error // what every change returns
}

// withDisks gives one node several disks. Only those in hanging have a short limit for hangs, because a busy host
// stalls healthy ones for that long.
func withDisks(t *testing.T, nodes, disks int, hanging ...int) (*rig, *several) {
	x := &several{node: "n-b", fail: make([]error, disks)}
	for i := range disks {
		x.disks, x.freeze = append(x.disks, vfs.NewMem(1<<30)), append(x.freeze, &vfs.Freezer{})
		x.prepare(t, i)
	}
	r := newRig(t, nodes, func(r *rig) {
		r.tune = func(c *Config) {
			c.LostAfter, c.SegmentSize = 300*time.Millisecond, 1<<20
			if c.Node != x.node {
				return
			}
			for i := range disks {
				c.Disks = append(c.Disks, x.spec(i))
			}
			for _, i := range hanging {
				c.Disks[i].hangsAfter = 200 * time.Millisecond
			}
		}
	})
	x.r = r
	return r, x
}

func (x *several) dir(i int) string { return fmt.Sprintf("/mnt/%d", i) }

func (x *several) prepare(t *testing.T, i int) {
	t.Helper()
	if err := PrepareDisk(x.disks[i], x.dir(i), x.node, fmt.Sprint("d-", i)); err != nil {
		t.Fatal(err)
	}
}

func (x *several) spec(i int) DiskSpec {
	return DiskSpec{Dir: x.dir(i), ID: fmt.Sprint("d-", i), FS: vfs.Hooked(x.disks[i], func(op vfs.Op) error {
		if err := x.freeze[i].Before(op); err != nil {
			return err
		}
		if reads := errors.Is(x.fail[i], fs.ErrNotExist) && slices.Contains([]string{"open", "space", "list"}, op.Name); reads || slices.Contains([]string{"write", "create", "datasync"}, op.Name) {
			return x.fail[i]
		}
		return nil
	})}
}

func (x *several) store() *Store { return x.r.stores[x.node] }

// fill writes objects of several sizes.
func (x *several) fill(first, n int) objects {
	o := objects{}
	for i := first; i < first+n; i++ {
		data := random(uint64(i), sizes[i%len(sizes)])
		o[x.r.put(x.r.ids[i%len(x.r.ids)], fmt.Sprint(i), data)] = data
	}
	return o
}

// until waits for something that the store does by itself.
func until(t *testing.T, what string, done func() bool) {
	t.Helper()
	tick, deadline := time.NewTicker(5*time.Millisecond), time.After(60*time.Second)
	defer tick.Stop()
	for !done() {
		select {
		case <-tick.C:
		case <-deadline:
			t.Fatalf("waited in vain for %s", what)
		}
	}
}

func (x *several) records(i int) int {
	d, there := x.store().driveAt(x.dir(i))
	if !there {
		return 0
	}
	return d.usage().records
}

// healed waits until the node has all its shards again, with one disk given up.
func (x *several) healed(t *testing.T, out int) {
	t.Helper()
	until(t, "the disk to be given up", func() bool { return x.store().Health().Disks[len(x.disks)-1].Lost != nil })
	if h := x.store().Health(); h.Disks[len(x.disks)-1].Dir != x.dir(out) || h.Refuses != nil {
		t.Fatalf("%+v", h)
	}
	until(t, "the repair", func() bool { // the disk is reported lost just before the repair becomes due
		whole := true
		err := x.store().liveShare(t.Context(), func(ref Ref) bool {
			_, shard, err := x.store().lacking(ref)
			whole = shard < 0 && err == nil
			return whole
		})
		return err == nil && whole && x.store().local.wounded() == ""
	})
	x.r.complete()
}

func TestShardsAreSpreadOverTheDisksOfANode(t *testing.T) {
	r, x := withDisks(t, 3, 3)
	o := x.fill(0, 60)
	r.checkAll(o, r.ids...)
	for i := range x.disks {
		if n := x.records(i); n < 10 {
			t.Errorf("%d records on disk %d", n, i)
		}
	}
	for ref := range o {
		var on []string
		for _, d := range x.store().local.all() {
			if d.knows(ref.ID) {
				on = append(on, d.Dir)
			}
		}
		if len(on) != 1 {
			t.Errorf("the shard of %v is on %v", ref.ID, on)
		}
	}
	r.close(x.node)
	r.open(x.node)
	r.checkAll(o, x.node)
	r.complete()
}

func TestALostDiskCostsOnlyItsShardsAndIsRepairedAlone(t *testing.T) {
	for name, lose := range map[string]func(x *several, i int){
		"fails": func(x *several, i int) { x.fail[i] = errors.New("I/O error") },
		"hangs": func(x *several, i int) { x.freeze[i].Hang() },
		"gone":  func(x *several, i int) { x.fail[i] = fs.ErrNotExist },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel() // each waits for the looks at the disks
			var hanging []int
			if name == "hangs" {
				hanging = []int{1}
			}
			r, x := withDisks(t, 3, 3, hanging...)
			o := x.fill(0, 30)
			kept := x.records(0)
			r.run()
			lose(x, 1)
			defer x.freeze[1].Thaw()
			for i := 30; x.store().Health().Disks[len(x.disks)-1].Lost == nil; i++ { // somebody has to notice
				data := random(uint64(i), 5000)
				o[r.put("n-a", fmt.Sprint(i), data)] = data
			}
			r.settled()
			x.healed(t, 1)
			if x.records(0) < kept {
				t.Error("a disk that was not lost has fewer shards than before")
			}
			r.checkAll(o, r.ids...)
			for ref, data := range x.fill(1000, 10) {
				o[ref] = data
			}
			r.checkAll(o, x.node)
		})
	}
}

// A handoff and a repair can bring the same shard at the same time.
func TestConcurrentWritesOfAShardUseOneDisk(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r, x := withDisks(t, 3, 3)
		ref := r.put("n-a", "key", random(1, 5000))
		s := x.store()
		if err := s.local.delete(t.Context(), []Deletion{{Ref: ref, Shard: s.shardOf(ref)}}); err != nil {
			t.Fatal(err)
		}
		for _, disk := range x.freeze {
			disk.Hang()
		}
		for range 2 {
			go func() {
				if _, err := s.RepairBlob(t.Context(), ref); err != nil {
					t.Error(err)
				}
			}()
			synctest.Wait()
		}
		for _, disk := range x.freeze {
			disk.Thaw()
		}
		synctest.Wait()
		r.complete()
	})
}

func TestNothingIsWrittenBelowAMissingMount(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r, x := withDisks(t, 3, 3)
		o := x.fill(0, 30)
		r.close(x.node)
		mounted := x.disks[2]
		x.disks[2] = vfs.NewMem(1 << 30) // the directory below the mount
		r.open(x.node)
		h := x.store().Health()
		if d := h.Disks[2]; !errors.Is(d.Lost, ErrAbsent) || !strings.Contains(h.Repairing, x.dir(2)) {
			t.Fatalf("%+v", h)
		}
		r.run()
		x.healed(t, 2)
		r.checkAll(o, r.ids...)
		if names, err := x.disks[2].List("/"); len(names) > 0 || err == nil && len(names) > 0 {
			t.Errorf("below the mount: %v", names)
		}
		// Objects are deleted, and then the disk comes back with its old shards.
		for i := range 10 {
			r.remove(fmt.Sprint(i))
		}
		live := map[ID]bool{}
		if err := r.live(t.Context(), nil, func(ref Ref) bool { live[ref.ID] = true; return true }); err != nil {
			t.Fatal(err)
		}
		for ref := range o {
			if !live[ref.ID] {
				delete(o, ref)
			}
		}
		r.clock.advance(time.Minute)
		until(t, "the garbage to be collected", func() (none bool) {
			err := r.index.View(func(v *fsm.View) error {
				none = true
				fsm.GarbageFrom(v, ID{}, func(fsm.Garbage) bool { none = false; return false })
				return nil
			})
			return err == nil && none
		})
		x.disks[2] = mounted
		if err := x.store().AddDisk(x.spec(2), false); err != nil {
			t.Fatal(err)
		}
		r.checkAll(o, r.ids...)
		r.clock.advance(25 * time.Hour)
		if _, err := x.store().CollectOrphans(t.Context()); err != nil {
			t.Fatal(err)
		}
		r.complete() // neither deleted shards nor second copies are left
		r.checkAll(o, r.ids...)
	})
}

func TestADiskThatIsRemovedIsEmptiedFirst(t *testing.T) {
	r, x := withDisks(t, 1+2, 2)
	o := x.fill(0, 30)
	done := make(chan error)
	go func() { done <- x.store().RemoveDisk(t.Context(), x.dir(0)) }()
	for ref, data := range x.fill(100, 20) { // writes go on
		o[ref] = data
	}
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	if names, err := x.disks[0].List(x.dir(0)); len(names) > 0 || err != nil {
		t.Errorf("left on the disk: %v %v", names, err)
	}
	if err := x.store().MayLeave(x.dir(1)); err == nil {
		t.Error("the last disk may be removed")
	}
	r.checkAll(o, r.ids...)
	r.complete()
}

func TestAFullDiskLeavesItsNewShardsToTheOthers(t *testing.T) {
	r, x := withDisks(t, 3, 2)
	x.disks[0].SetTotal(3 << 20)
	o := objects{}
	for i := range 20 {
		data := random(uint64(i), 1<<20)
		o[r.put("n-a", fmt.Sprint(i), data)] = data
		r.clock.advance(time.Second)
	}
	r.checkAll(o, r.ids...)
	r.complete()
}

func TestADiskThatHangsWhileTheNodeStartsIsLeftOut(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r, x := withDisks(t, 3, 2)
		o := x.fill(0, 10)
		r.close(x.node)
		x.freeze[1].Hang()
		defer x.freeze[1].Thaw()
		r.open(x.node)
		if d := x.store().Health().Disks[1]; !errors.Is(d.Lost, ErrHangs) {
			t.Errorf("%+v", d)
		}
		r.checkAll(o, r.ids...)
	})
}

func TestSwappedDisksAreNoticed(t *testing.T) {
	r, x := withDisks(t, 3, 2)
	r.close(x.node)
	x.disks[0], x.disks[1] = x.disks[1], x.disks[0]
	r.open(x.node)
	for _, d := range x.store().Health().Disks {
		if !errors.Is(d.Lost, ErrAbsent) { // each in its own directory, so the simulated one is not there
			t.Errorf("%+v", d)
		}
	}
	if err := x.store().Trouble(); !errors.Is(err, ErrFailed) {
		t.Errorf("a node without disks: %v", err)
	}
	other := vfs.NewMem(1 << 30)
	if err := PrepareDisk(other, "/mnt", "n-x", "d-x"); err != nil {
		t.Fatal(err)
	}
	if err := PrepareDisk(other, "/mnt", "n-b", "d-b"); !errors.Is(err, ErrOtherDisk) {
		t.Errorf("a disk of another node: %v", err)
	}
}
