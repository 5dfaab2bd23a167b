package archive

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"hive/fsm"
	"hive/node/internal/splittest"
)

// saveSplits writes a backup from before the splits, and their log with an entry each second by skewed clocks.
func saveSplits(t *testing.T, splits *splittest.History, skew map[fsm.GroupID]time.Duration) *Opened {
	dir, key := Directory(t.TempDir()), newKey(t)
	h := newHistory(t, dir, key, began)
	h.index = 0
	h.begin()
	saveGroups(t, dir, key, began, splits.StateAt(t, fsm.ControlGroup, 0), splits.StateAt(t, "index-0", splits.Filled))
	for _, e := range splits.Log {
		raw, err := fsm.EncodeCommand(e.Command)
		h.check(err)
		h.now = h.now.Add(time.Second)
		number := h.log.Include(e.Group)
		h.check(h.log.Add(number, fsm.Entry{Index: e.Index, At: h.now.Add(skew[e.Group]), Data: raw}, nil))
		h.log.Reached(number, e.Index)
	}
	h.segment(0)
	b, err := Open(t.Context(), dir, Latest, key)
	h.check(err)
	return b
}

// replayedTo returns the last applied index of each group at a moment.
func replayedTo(t *testing.T, b *Opened, splits *splittest.History, to time.Time) map[fsm.GroupID]uint64 {
	machines := map[fsm.GroupID]*fsm.Machine{}
	for _, id := range splits.Groups {
		machines[id] = splits.StateAt(t, id, splits.Filled).Machine
	}
	states := func(id fsm.GroupID) (*fsm.Machine, error) { return machines[id], nil }
	if _, err := b.Replay(t.Context(), to, states, func(string) {}); err != nil {
		t.Fatal(err)
	}
	applied := map[fsm.GroupID]uint64{}
	for id, m := range machines {
		applied[id] = m.Applied()
	}
	return applied
}

func TestNoStepOfASplitIsRestoredWithoutItsCause(t *testing.T) {
	splits, random := splittest.RecordMerges(t), rand.New(rand.NewPCG(3, 4))
	for range 30 {
		skew := map[fsm.GroupID]time.Duration{}
		for _, id := range splits.Groups {
			skew[id] = time.Duration(random.IntN(120)-60) * time.Second
		}
		to := began.Add(time.Duration(random.IntN(len(splits.Log))) * time.Second)
		t.Run(fmt.Sprint(skew), func(t *testing.T) {
			b := saveSplits(t, splits, skew)
			cut, whole := replayedTo(t, b, splits, to), replayedTo(t, b, splits, began.Add(time.Hour))
			var cause splittest.Entry
			for _, e := range splits.Log {
				if whole[e.Group] < e.Index {
					t.Fatalf("entry %d of %s is never restored", e.Index, e.Group)
				}
				switch e.Command.(type) {
				case *fsm.ReleaseKeys:
					cause = e
				case *fsm.AdoptKeys, *fsm.DropKeys:
					if cut[e.Group] >= e.Index && cut[cause.Group] < cause.Index {
						t.Errorf("%T in %s without %T in %s", e.Command, e.Group, cause.Command, cause.Group)
					}
					cause = e
				}
			}
		})
	}
}

func TestARenameBetweenGroupsIsRestoredInItsOrder(t *testing.T) {
	splits := splittest.Record(t)
	start := len(splits.Log)
	rename := fsm.RenameAttempt{ID: "attempt", Rename: fsm.Rename{Bucket: "bucket", Born: 1, From: "a", To: "z"}}
	source, destination := splits.StateAt(t, "index-0", start), splits.StateAt(t, "index-2", start)
	var content fsm.ObjectContent
	err := source.View(func(v *fsm.View) error { content = fsm.ContentOf(v, rename.Source()); return nil })
	if err != nil {
		t.Fatal(err)
	}
	rename.FromRev = content.Object.Rev
	commit := &fsm.CommitRename{RenameAttempt: rename, Content: content}
	end := &fsm.EndRename{Source: rename.Source(), ID: rename.ID, Committed: true}
	from, to := source.Applied(), destination.Applied()
	splits.Log = append(splits.Log,
		splittest.Entry{Group: "index-0", Index: from + 1, Command: &fsm.BeginRename{RenameAttempt: rename}},
		splittest.Entry{Group: "index-2", Index: to + 1, Command: commit},
		splittest.Entry{Group: "index-0", Index: from + 2, Command: end},
		splittest.Entry{Group: "index-2", Index: to + 2, Command: commit}, // repetitions have no effect
		splittest.Entry{Group: "index-0", Index: from + 3, Command: end})
	for _, c := range []struct {
		skew, seconds int // of the destination's clock, and since the start of the rename
		from, to      uint64
	}{{-10, 0, 0, 0}, {10, 11, 1, 0}, {-10, 20, 3, 2}, {10, 20, 3, 2}} {
		b := saveSplits(t, splits, map[fsm.GroupID]time.Duration{"index-2": time.Duration(c.skew) * time.Second})
		cut := replayedTo(t, b, splits, began.Add(time.Duration(start+c.seconds)*time.Second))
		if cut["index-0"] != from+c.from || cut["index-2"] != to+c.to {
			t.Errorf("%+v: the groups went from %d and %d to %v", c, from, to, cut)
		}
	}
}

func TestABackupWithoutOneOfItsGroupsIsDamaged(t *testing.T) {
	splits := splittest.Record(t)
	b := saveSplits(t, splits, nil)
	if err := splits.StateAt(t, fsm.ControlGroup, splits.Filled+1).View(b.CheckGroups); err != nil {
		t.Errorf("the group is not founded yet: %v", err)
	}
	if err := splits.StateAt(t, fsm.ControlGroup, splits.Filled+2).View(b.CheckGroups); !errors.Is(err, ErrDamaged) {
		t.Errorf("the group is founded: %v", err)
	}
}

func TestEntriesThatARecoveryGaveUpAreNotRestored(t *testing.T) {
	dir, key := Directory(t.TempDir()), newKey(t)
	h := newHistory(t, dir, key, began)
	h.begin()
	h.segment(5)
	h.cfg.Era, h.index = 1, 2
	if h.open(); len(h.log.Groups()) > 0 {
		t.Fatal("the log continues in another era")
	}
	h.begin()
	h.save(key)
	h.segment(1)
	if n, err := accountsAt(t, dir, key, h.now); err != nil || n != 3 {
		t.Errorf("%d accounts, want 3 (%v)", n, err)
	}
}
