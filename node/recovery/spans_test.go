package recovery

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"hive/fsm"
	"hive/fsm/fsmtest"
	"hive/index"
	"hive/index/indextest"
	"hive/node/internal/splittest"
)

// survivors returns an index whose groups have each lost what came after their own moment of a history.
func survivors(t *testing.T, h *splittest.History, moments map[fsm.GroupID]int) *indextest.Index {
	states := map[fsm.GroupID]*fsmtest.Group{}
	for id, moment := range moments {
		states[id] = h.StateAt(t, id, moment)
	}
	x := indextest.New(t, states[fsm.ControlGroup], states["index-0"])
	for _, g := range allGroups(t, x.Router)[1:] {
		x.Attach(indextest.Replica{State: states[g.ID()], Group: g.ID()})
	}
	return x
}

func allGroups(t *testing.T, r *index.Router) []index.Group {
	groups, err := r.Groups(fsm.Span{})
	if err != nil {
		t.Fatal(err)
	}
	return groups
}

// newest returns the size of a key's surviving record, or 0. A group that has taken the key over knows better than its
// ancestors, even if it has passed the key on and has no record.
func newest(t *testing.T, groups []index.Group, id fsm.ObjectID) (size int64) {
	for _, g := range groups {
		err := g.Read(t.Context(), func(v *fsm.View) error {
			owned := v.OwnedSpan()
			inherits := g.Start <= id && below(id, nextStart(g, groups[:g.Number]))
			if inherits && (g.Parent == "" || owned.Start != "" && owned.Start <= id) {
				o, _ := fsm.Objects.Get(v.Unbounded(), id)
				size = o.Size
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return size
}

func checkOwners(t *testing.T, x *indextest.Index, want map[fsm.ObjectID]int64) {
	t.Helper()
	for id, size := range want {
		var owners []fsm.GroupID
		for _, g := range allGroups(t, x.Router) {
			err := g.Read(t.Context(), func(v *fsm.View) error {
				if v.Owns(id) == nil {
					owners = append(owners, g.ID())
				} else if fsm.Objects.Has(v.Unbounded(), id) {
					return errors.New("it has a record that it does not own")
				}
				return nil
			})
			if err != nil {
				t.Fatalf("%q in %s: %v", id, g.ID(), err)
			}
		}
		if len(owners) != 1 {
			t.Fatalf("%q is owned by %v", id, owners)
		}
		var got fsm.Object
		err := x.Do(t.Context(), id, func(g index.Group) error {
			return g.Read(t.Context(), func(v *fsm.View) error { got, _ = fsm.Objects.Get(v, id); return nil })
		})
		if err != nil || got.Size != size {
			t.Fatalf("%q has size %d, want %d (%v)", id, got.Size, size, err)
		}
	}
}

func TestEveryKeyHasOneOwnerWhereverTheLogsEnd(t *testing.T) {
	h := splittest.Record(t)
	random := rand.New(rand.NewPCG(1, 2))
	for range 150 {
		moments := map[fsm.GroupID]int{}
		for _, id := range h.Groups {
			// A group has lost everything, nothing, or some of its log.
			moments[id] = []int{0, len(h.Log), random.IntN(len(h.Log)), random.IntN(len(h.Log))}[random.IntN(4)]
		}
		moments[fsm.ControlGroup] = max(moments[fsm.ControlGroup], random.IntN(len(h.Log)))
		t.Run(fmt.Sprint(moments), func(t *testing.T) {
			x := survivors(t, h, moments)
			groups, want := allGroups(t, x.Elsewhere()), map[fsm.ObjectID]int64{}
			for _, id := range h.Keys {
				want[id] = newest(t, groups, id)
			}
			for range 2 { // the next leader repeats it
				if err := repairSpans(t.Context(), groups); err != nil {
					t.Fatal(err)
				}
				checkOwners(t, x, want)
			}
			for _, g := range groups {
				x.StepUntil(g.ID(), index.Finished)
			}
			checkOwners(t, x, want)
		})
	}
}

func TestAnUnfinishedAdoptionLeavesNoUnownedRecords(t *testing.T) {
	h := splittest.Record(t)
	at := slices.IndexFunc(h.Log, func(e splittest.Entry) bool { _, ok := e.Command.(*fsm.AdoptKeys); return ok })
	h.Log[at].Command.(*fsm.AdoptKeys).Last = false
	released := slices.IndexFunc(h.Log, func(e splittest.Entry) bool { _, ok := e.Command.(*fsm.ReleaseKeys); return ok })
	x := survivors(t, h, map[fsm.GroupID]int{fsm.ControlGroup: at, "index-0": released, "index-1": at + 1})
	groups, want := allGroups(t, x.Router), map[fsm.ObjectID]int64{}
	for _, id := range h.Keys {
		want[id] = newest(t, groups, id)
	}
	if err := repairSpans(t.Context(), groups); err != nil {
		t.Fatal(err)
	}
	checkOwners(t, x, want)
}

func TestEveryKeyHasOneOwnerWhereverTheLogsOfMergesEnd(t *testing.T) {
	h, random := splittest.RecordMerges(t), rand.New(rand.NewPCG(5, 6))
	for range 60 {
		moments, end := map[fsm.GroupID]int{}, len(h.Log)
		for _, id := range h.Groups {
			moments[id] = []int{0, end, end, random.IntN(end), end - random.IntN(end/2)}[random.IntN(5)]
		}
		moments[fsm.ControlGroup] = end - random.IntN(end*2/3)
		t.Run(fmt.Sprint(moments), func(t *testing.T) {
			x := survivors(t, h, moments)
			heirKnown := slices.ContainsFunc(allGroups(t, x.Router), func(g index.Group) bool { return g.Number == 3 })
			repairAndResume(t, x)
			want := map[fsm.ObjectID]int64{}
			for i, id := range h.Keys {
				read := func(v *fsm.View) error { o, _ := fsm.Objects.Get(v, id); want[id] = o.Size; return nil }
				err := x.Do(t.Context(), id, func(g index.Group) error { return g.Read(t.Context(), read) })
				if err == nil && heirKnown && moments["index-3"] == end && i >= 3 && i < 9 { // nothing of these is lost
					err = h.StateAt(t, "index-3", end).View(read)
				}
				if err != nil {
					t.Fatalf("%q: %v", id, err)
				}
			}
			checkOwners(t, x, want)
		})
	}
}

func repairAndResume(t *testing.T, x *indextest.Index) {
	for range 2 { // the next leader repeats it
		if err := repairMerges(t.Context(), x.Router); err != nil {
			t.Fatal(err)
		}
		if err := repairSpans(t.Context(), allGroups(t, x.Router)); err != nil {
			t.Fatal(err)
		}
	}
	for more, err := true, error(nil); more; {
		if more, err = x.MergeStep(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	for _, g := range allGroups(t, x.Router) {
		x.StepUntil(g.ID(), index.Finished)
	}
}
