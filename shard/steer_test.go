package shard

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"testing"
	"time"

	"hive/fsm"
	"hive/internal/bubble"
	"hive/internal/vfs"
)

func (r *rig) fillDisks(nodes ...fsm.NodeID) {
	for _, node := range nodes {
		r.disks[node].SetTotal(0)
	}
	r.clock.advance(time.Second)
}

func lowOnSpace(nodes ...fsm.NodeID) func(*rig) {
	return func(r *rig) {
		r.tune = func(c *Config) { c.LowOnSpace = func(n fsm.NodeID) bool { return slices.Contains(nodes, n) } }
	}
}

// putAs adds blobs to o, which must get the profile.
func (r *rig) putAs(o objects, want Profile) {
	r.t.Helper()
	for _, n := range []int{2 << 20, 1, 4096, 5000, 70_000, 200_000} {
		data := random(uint64(len(o)), n)
		ref := r.put("n-a", fmt.Sprint(len(o)), data)
		if got := (Profile{ref.K, ref.M}); got != want {
			r.t.Fatalf("a blob has %v, want %v", got, want)
		}
		o[ref] = data
	}
}

// checkWithoutAny reads the blobs without each set of n nodes.
func (r *rig) checkWithoutAny(n int, o objects) {
	r.t.Helper()
	for down := range slotSet(1) << len(r.ids) {
		if down.len() != n {
			continue
		}
		up := down.omit(r.ids)
		for _, id := range r.ids {
			r.faults.set(r.faults.down, id, !slices.Contains(up, id))
		}
		r.checkAll(o, up[0])
		for _, id := range (^down).omit(r.ids) {
			r.faults.set(r.faults.down, id, false)
			r.stores[up[0]].health.restore(id)
		}
	}
}

func TestWritesAvoidFullNodesWithFullRedundancy(t *testing.T) {
	for _, c := range []struct {
		nodes, full int
		want        Profile
	}{{3, 1, Profile{1, 1}}, {5, 1, Profile{2, 2}}, {5, 2, Profile{1, 2}}, {7, 1, Profile{3, 2}}} {
		t.Run(fmt.Sprintf("%d of %d", c.full, c.nodes), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				r, o := newRig(t, c.nodes), objects{}
				r.fillDisks(r.ids[:c.full]...)
				r.putAs(o, c.want)
				if _, err := r.stores["n-a"].Admit(t.Context(), 1<<20); err != nil {
					t.Errorf("an upload through the full node: %v", err)
				}
				r.complete()
				r.checkWithoutAny(int(c.want.M), o)
				for _, disk := range r.disks {
					disk.SetTotal(1 << 40)
				}
				time.Sleep(fullFor)
				r.putAs(o, ProfileFor(c.nodes))
			})
		})
	}
}

func TestAVolumeChunkAvoidsAFullNodeWithoutHints(t *testing.T) {
	transports(t, 5, func(t *testing.T, r *rig) {
		r.fillDisks("n-c")
		data := random(1, 4<<20)
		ref, owed, err := r.stores["n-a"].WriteAround(t.Context(), "k", bytes.NewReader(data), -1)
		if err != nil || len(owed) > 0 || ref.M != 2 {
			t.Fatal(ref, owed, err)
		}
		r.check("n-c", ref, data)
	})
}

func TestAStreamThatMeetsAFullNodeSucceedsWhenRetried(t *testing.T) {
	r := newRig(t, 5)
	r.fillDisks("n-c")
	for _, want := range []error{ErrDiskFull, nil} {
		stream := io.MultiReader(bytes.NewReader(random(1, 100)))
		if _, _, err := r.stores["n-a"].Write(t.Context(), "k", stream, 100); !errors.Is(err, want) {
			t.Fatalf("got %v, want %v", err, want)
		}
	}
}

func TestNodesThatAreLowOnSpaceAreTheLastResort(t *testing.T) {
	r := newRig(t, 5, lowOnSpace("n-a", "n-b", "n-c"))
	r.putAs(objects{}, Profile{3, 2})
}

func TestNoBlobIsNarrowDuringAnUpgrade(t *testing.T) {
	r := newRig(t, 5, lowOnSpace("n-b"))
	r.formAt(narrowLevel-1, r.ids...)
	r.putAs(objects{}, Profile{3, 2})
}

func TestNarrowBlobsAreRepairedRestoredAndCollected(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r, o := newRig(t, 5, lowOnSpace("n-b")), objects{}
		r.putAs(o, Profile{2, 2})
		wipe := func(id fsm.NodeID) *Store {
			r.close(id)
			r.disks[id] = vfs.NewMem(1 << 40)
			return r.open(id)
		}
		if err := wipe("n-c").Repair(t.Context()); err != nil {
			t.Fatal(err)
		}
		r.rot("n-d")
		if report, err := r.stores["n-d"].Scrub(t.Context()); err != nil || report.Mended != int64(len(o)) {
			t.Fatalf("%+v, %v", report, err)
		}
		r.complete()

		for _, id := range r.ids[1:] {
			wipe(id)
		}
		for ref, data := range o {
			key, err := r.stores["n-a"].KeyOf(t.Context(), ref)
			if err := errors.Join(err, r.stores["n-a"].WriteAgain(t.Context(), ref, key, bytes.NewReader(data))); err != nil {
				t.Fatal(err)
			}
			if got := load(t, r.control).partitionOf(key, ref.K); got != ref.Partition {
				t.Errorf("the records name partition %d, the reference %d", got, ref.Partition)
			}
		}
		r.checkWithoutAny(2, o)

		for i := range len(o) {
			r.remove(fmt.Sprint(i))
		}
		r.clock.advance(time.Minute)
		r.run()
		r.complete()
	})
}

func TestNarrowBlobsAreHandedOff(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t, 5, lowOnSpace("n-b"))
		r.faults.set(r.faults.down, "n-c", true)
		r.putAs(objects{}, Profile{2, 2})
		r.faults.set(r.faults.down, "n-c", false)
		r.run()
		r.settled()
		r.dropped()
		r.complete()
	})
}

// A grown cluster has its oldest and fullest nodes in the first slots of every partition.
func TestNarrowBlobsGrowAndMove(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r, o := newRig(t, 3, lowOnSpace("n-b")), objects{}
		r.formAt(narrowLevel, r.ids...)
		r.putAs(o, Profile{1, 1})
		r.add("n-d")
		r.add("n-e")
		r.grow()
		r.fillPlaces()
		r.putAs(o, Profile{2, 2})
		r.checkWithoutAny(2, o)
		r.add("n-f")
		r.spread(r.ids, []fsm.NodeID{"n-c"}, func() { r.checkAll(o, "n-a") })
		for _, s := range r.stores {
			if _, err := s.Leave(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		r.complete()
		r.checkWithoutAny(2, o)
	})
}

func TestEveryPartitionAndSlotSetHasItsOwnNumber(t *testing.T) {
	for count := 16; count <= 1<<15; count *= 2 {
		table := &Table{Partitioning: fsm.Partitioning{Count: uint16(count)}}
		for skipped := range slotSet(32) {
			if count > Partitions && !table.canSkip(skipped) {
				continue
			}
			for _, part := range []int{0, 5, count - 1} {
				row, set := table.split(table.partitionOf(hashKey("k").steered(part, count, skipped), 2))
				if row != part || set != skipped {
					t.Fatalf("partition %d of %d without %b became %d without %b", part, count, skipped, row, set)
				}
			}
		}
	}
}
