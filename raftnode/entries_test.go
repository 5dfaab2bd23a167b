package raftnode

import (
	"errors"
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"hive/fsm"
)

// entriesOf reads the whole log of a node.
func entriesOf(t *testing.T, m *member) (out []fsm.Entry) {
	t.Helper()
	until, err := m.Entries(0, func(e fsm.Entry) error { out = append(out, e); return nil })
	if err != nil || len(out) == 0 || until < out[len(out)-1].Index {
		t.Fatalf("%s: %d entries up to %d, %v", m.id, len(out), until, err)
	}
	return out
}

// TestTheLogMakesTheStateAgain applies the entries of each node, one of which was started again, to an empty state. They have the times of the
// leader on every node.
func TestTheLogMakesTheStateAgain(t *testing.T) {
	tune := func(c *Config) { c.Snapshots = Snapshots{Threshold: 1 << 20, Trailing: 5} }
	simulate(t, tune, func(t *testing.T, r *rig) {
		nodes := r.form(3)
		ctx := testContext(t, 60*time.Second)
		began := time.Now()
		for i := range 20 {
			if err := nodes[i%3].Propose(ctx, set(fmt.Sprintf("b-%d", i), uint64(i))); err != nil {
				t.Fatal(err)
			}
		}
		r.stop(nodes[2])
		nodes[2] = r.start("n-3", nodes[2].dir, "another boot")
		for _, m := range nodes {
			if err := m.ReadIndex(ctx); err != nil {
				t.Fatal(err)
			}
		}
		r.compare()
		want := entriesOf(t, nodes[0])
		for _, m := range nodes {
			got := entriesOf(t, m)
			if len(got) != len(want) {
				t.Fatalf("%s has %d entries, %s %d", m.id, len(got), nodes[0].id, len(want))
			}
			for i, e := range got {
				if e.Index != want[i].Index || !e.At.Equal(want[i].At) || e.At.Before(began) || e.At.After(time.Now()) {
					t.Errorf("%s: entry %d of %s, not %d of %s", m.id, e.Index, e.At, want[i].Index, want[i].At)
				}
			}
			state, err := fsm.Open(fsm.Config{Path: filepath.Join(t.TempDir(), "state"), Class: fsm.Index, BootID: "boot", Log: testLog(t, m.id)})
			if err != nil {
				t.Fatal(err)
			}
			if err := state.Replay(got); err != nil {
				t.Error(err)
			}
			_, made, err1 := state.Digest()
			_, sum, err2 := m.Digest(ctx)
			if err := errors.Join(err1, err2, state.Close()); err != nil || made != sum {
				t.Errorf("%s: the state differs (%v)", m.id, err)
			}
		}

		if err := nodes[0].Snapshot(ctx); err != nil {
			t.Fatal(err)
		}
		if _, err := nodes[0].Entries(0, func(fsm.Entry) error { return nil }); !errors.Is(err, ErrCut) {
			t.Errorf("the beginning of a log that was cut: %v", err)
		}
		last := want[len(want)-1].Index
		if _, err := nodes[0].Entries(last-1, func(fsm.Entry) error { return nil }); err != nil {
			t.Errorf("its end: %v", err)
		}
	})
}
