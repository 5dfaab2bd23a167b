package raftnode

import (
	"fmt"
	"testing"
	"time"
)

func TestWhoeverWaitsIsServedAtOnceThoughFollowersHoldEntriesBack(t *testing.T) {
	tune := func(c *Config) { c.patience = time.Hour }
	simulate(t, tune, func(t *testing.T, r *rig) {
		r.form(3)
		ctx := testContext(t, 60*time.Second)
		lead := r.leader(ctx)
		value := uint64(0)
		// write has the leader write something, and waits until the followers hold it back.
		write := func() {
			t.Helper()
			value++
			if err := lead.Propose(ctx, set("b", value)); err != nil {
				t.Fatal(err)
			}
			for _, m := range r.others(lead) {
				for !m.applier.held.some.Load() {
					if ctx.Err() != nil {
						t.Fatalf("%s holds nothing back", m.id)
					}
					time.Sleep(time.Millisecond)
				}
				if got := get(t, m, "b"); got == value {
					t.Fatalf("%s has applied it", m.id)
				}
			}
		}
		has := func(m *member, name string, want uint64) {
			t.Helper()
			if got := get(t, m, name); got != want {
				t.Errorf("%s has %s = %d, want %d", m.id, name, got, want)
			}
		}
		for _, m := range r.others(lead) {
			write()
			if err := m.ReadIndex(ctx); err != nil {
				t.Fatal(err)
			}
			has(m, "b", value)

			write()
			if err := m.Propose(ctx, set("c", value)); err != nil {
				t.Fatal(err)
			}
			has(m, "b", value)
			has(m, "c", value)

			write()
			if err := m.Snapshot(ctx); err != nil {
				t.Fatal(err)
			}
			has(m, "b", value)
		}
		write()
		next := r.others(lead)[0]
		if err := lead.TransferLeadership(ctx, next.id); err != nil {
			t.Fatal(err)
		}
		for !next.IsLeader() {
			if ctx.Err() != nil {
				t.Fatal("it does not lead")
			}
			time.Sleep(time.Millisecond)
		}
		has(next, "b", value)
		r.compare()
	})
}

func TestFollowersApplySoonWhatNobodyWaitsFor(t *testing.T) {
	simulate(t, nil, func(t *testing.T, r *rig) {
		r.form(3)
		ctx := testContext(t, 60*time.Second)
		lead := r.leader(ctx)
		for i := range 100 {
			if err := lead.Propose(ctx, set(fmt.Sprint("b-", i), 1)); err != nil {
				t.Fatal(err)
			}
		}
		for _, m := range r.others(lead) {
			for get(t, m, "b-99") != 1 {
				if ctx.Err() != nil {
					t.Fatalf("%s has not applied it", m.id)
				}
				time.Sleep(time.Millisecond)
			}
		}
	})
}
