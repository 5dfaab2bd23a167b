// Package splittest records the logs of index groups that are split, for tests that cut these logs short. It is never
// in the binary.
package splittest

import (
	"context"
	"errors"
	"testing"

	"hive/fsm"
	"hive/fsm/fsmtest"
	"hive/index"
	"hive/index/indextest"
	"hive/node/cluster"
)

// Entry is an accepted command.
type Entry struct {
	Group   fsm.GroupID
	Index   uint64
	Command fsm.Command
}

// History has three splits: index-1 from index-0, index-2 from index-1, and index-3 from index-0. Objects are
// overwritten between their steps, each time with a larger size.
type History struct {
	Log    []Entry // of all groups, in causal order
	Groups []fsm.GroupID
	Keys   []fsm.ObjectID
	Filled int // the number of entries after which all keys exist

	control recorder
	index   *indextest.Index
}

type recorder struct {
	*fsmtest.Group
	id fsm.GroupID
	h  *History
}

func (r recorder) Propose(ctx context.Context, cmd fsm.Command) error {
	err := r.Group.Propose(ctx, cmd)
	if err == nil {
		r.h.Log = append(r.h.Log, Entry{r.id, r.Applied(), cmd})
	}
	return err
}

func (h *History) newGroup(t testing.TB, id fsm.GroupID) recorder {
	h.Groups = append(h.Groups, id)
	return recorder{h.StateAt(t, id, 0), id, h}
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// Record runs the splits.
func Record(t testing.TB) *History {
	h, ctx := &History{}, t.Context()
	control := h.newGroup(t, fsm.ControlGroup)
	x := indextest.New(t, control, h.newGroup(t, "index-0"))
	must(t, x.State("index-0").Propose(ctx, &fsm.OpenGate{Name: "bucket", Owner: "123456789012", Born: 1, Seq: 1}))
	for _, key := range "abcdefghijkl" {
		h.Keys = append(h.Keys, fsm.NewObjectID("bucket", string(key)))
	}
	h.overwrite(t, x)
	h.Filled = len(h.Log)
	h.control, h.index = control, x
	h.split(t, 0, 6)
	h.split(t, 1, 9)
	h.split(t, 0, 3)
	return h
}

// RecordMerges continues Record: index-1 is emptied and merges into index-3, then its child does, and index-4 is split
// from index-3 where index-2 began.
func RecordMerges(t testing.TB) *History {
	h := Record(t)
	h.merge(t, "index-1", "g", "h", "i")
	h.merge(t, "index-2", "j", "k", "l")
	h.split(t, 3, 9)
	return h
}

func (h *History) split(t testing.TB, source, at int) {
	x, ctx := h.index, t.Context()
	id, err := x.Router.BeginSplit(ctx, fsm.IndexGroupID(source), h.Keys[at], []fsm.NodeID{"n-test"})
	must(t, err)
	x.Attach(indextest.Replica{State: h.newGroup(t, id), Group: id})
	must(t, cluster.Update(ctx, h.control, func(d *fsm.Draft) error {
		g, _ := fsm.IndexGroups.Read(d, id)
		g.Founder = ""
		fsm.IndexGroups.Save(d, id, g)
		return nil
	}))
	for x.Step(id) != index.Finished {
		h.overwrite(t, x)
	}
}

func (h *History) merge(t testing.TB, id fsm.GroupID, keys ...string) {
	x, ctx := h.index, t.Context()
	must(t, x.State(id).Propose(ctx, &fsm.DeleteObjects{Bucket: "bucket", Born: 1, Keys: keys}))
	seen, err := x.Vacancy(ctx, id)
	must(t, err)
	must(t, x.BeginMerge(ctx, id, seen))
	for more := true; more; h.overwrite(t, x) {
		more, err = x.MergeStep(ctx)
		must(t, err)
	}
}

// overwrite writes every key that is not in transit.
func (h *History) overwrite(t testing.TB, x *indextest.Index) {
	for _, id := range h.Keys {
		for _, g := range x.Replicas() {
			err := g.View(func(v *fsm.View) error { return v.Owns(id) })
			if errors.Is(err, fsm.ErrMoved) {
				continue
			}
			must(t, err)
			bucket, key := id.Split()
			put := &fsm.PutObject{Bucket: bucket, Born: 1, Key: key}
			put.Object.Size = int64(len(h.Log))
			must(t, g.Propose(t.Context(), put))
		}
	}
}

// StateAt returns a group as it was after the first n entries of Log.
func (h *History) StateAt(t testing.TB, id fsm.GroupID, n int) *fsmtest.Group {
	class := fsm.Index
	if id == fsm.ControlGroup {
		class = fsm.Control
	}
	g := fsmtest.New(t, class)
	for _, e := range h.Log[:n] {
		if e.Group == id {
			must(t, g.Propose(t.Context(), e.Command))
		}
	}
	return g
}
