package raftnode

import (
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// The state depends on the time of an entry, for example where a locked version is removed. So a replay must see the
// same time.
func TestTheLogKeepsTheTimeOfAnEntry(t *testing.T) {
	m, err := newRig(t, nil).open("n1", t.TempDir(), "boot")
	if err != nil {
		t.Fatal(err)
	}
	defer m.Close() //nolint:errcheck // nothing reads it again
	at := time.UnixMilli(1_700_000_000_123)
	if err := m.store.StoreLog(&raft.Log{Index: 1, Term: 1, Type: raft.LogNoop, AppendedAt: at}); err != nil {
		t.Fatal(err)
	}
	var got raft.Log
	if err := m.store.GetLog(1, &got); err != nil || !got.AppendedAt.Equal(at) {
		t.Errorf("%v, want %v: %v", got.AppendedAt, at, err)
	}
}

func TestEntriesHaveTheTimeOfTheLeadersClockOnAllNodes(t *testing.T) {
	var clocks atomic.Int64
	r := newRig(t, func(c *Config) {
		at := time.Unix(999+clocks.Add(1), 0) // another one for each node
		c.Clock = func() time.Time { return at }
	})
	nodes, ctx := r.form(3), testContext(t, time.Minute)
	if err := nodes[0].Propose(ctx, set("a", 1)); err != nil {
		t.Fatal(err)
	}
	index, times := nodes[0].Applied(), map[int64]bool{}
	for _, m := range nodes {
		var got raft.Log
		if err := errors.Join(m.ReadIndex(ctx), m.store.GetLog(index, &got)); err != nil {
			t.Fatal(err)
		}
		times[got.AppendedAt.Unix()] = true
	}
	if len(times) != 1 || !times[1000] && !times[1001] && !times[1002] {
		t.Errorf("the entry has the times %v", times)
	}
}
