package raftnode

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"hive/fsm"
)

func TestKilledLeaderIsReplacedWithinSeconds(t *testing.T) {
	simulate(t, nil, func(t *testing.T, r *rig) {
		r.form(3)
		ctx := testContext(t, 60*time.Second)
		var times []time.Duration
		for i := range uint64(3) {
			old := r.leader(ctx)
			if err := old.Propose(ctx, set("b", 2*i+1)); err != nil {
				t.Fatal(err)
			}
			dir := r.kill(old)
			killed := time.Now()
			next := r.leader(ctx)
			times = append(times, time.Since(killed))
			if err := next.ReadIndex(ctx); err != nil || get(t, next, "b") != 2*i+1 {
				t.Fatalf("the acknowledged write is gone: %v", err)
			}
			if err := r.follower(ctx).Propose(ctx, set("b", 2*i+2)); err != nil {
				t.Fatal(err)
			}
			back := r.start(old.id, dir, old.boot)
			if err := back.ReadIndex(ctx); err != nil || get(t, back, "b") != 2*i+2 {
				t.Fatalf("the node that was away does not catch up: %v", err)
			}
		}
		t.Logf("new leaders after %v", times)
		slices.Sort(times)
		if times[1] > 5*time.Second { // one in three may meet a disk that others keep busy
			t.Errorf("new leaders after %v", times)
		}
		r.compare()
	})
}

func TestProposalsSurviveTheLeaderBeingKilled(t *testing.T) {
	t.Parallel()
	r := newRig(t, nil)
	r.form(3)
	ctx := testContext(t, 60*time.Second)
	old := r.leader(ctx)
	others := r.others(old)
	var wg sync.WaitGroup
	var done atomic.Int64
	for i := range 16 {
		wg.Go(func() {
			for j := range 40 {
				name := fmt.Sprintf("b-%d-%d", i, j)
				if err := others[i%2].Propose(ctx, set(name, 1)); err != nil {
					t.Errorf("%s: %v", name, err)
				}
				done.Add(1)
			}
		})
	}
	for done.Load() < 100 {
		select {
		case <-others[0].Changed():
		case <-ctx.Done():
			t.Fatal("proposals do not get through")
		}
	}
	r.kill(old)
	wg.Wait()
	r.compare()
}

func TestMinorityRefusesWritesAndStrongReads(t *testing.T) {
	simulate(t, nil, func(t *testing.T, r *rig) {
		r.form(3)
		ctx := testContext(t, 60*time.Second)
		old := r.leader(ctx)
		rest := r.others(old)
		if err := old.Propose(ctx, set("b", 1)); err != nil {
			t.Fatal(err)
		}
		r.net.split([]fsm.NodeID{old.id}, ids(rest))
		short, cancel := context.WithTimeout(ctx, 1500*time.Millisecond)
		defer cancel()
		if err := old.ReadIndex(short); !errors.Is(err, ErrNoLeader) {
			t.Errorf("strong read in the minority: %v", err)
		}
		short, cancel = context.WithTimeout(ctx, time.Second)
		defer cancel()
		if err := old.Propose(short, set("b", 9)); !errors.Is(err, ErrNoLeader) && !errors.Is(err, ErrUnknownOutcome) {
			t.Errorf("write in the minority: %v", err)
		}
		if err := rest[0].Propose(ctx, set("b", 2)); err != nil {
			t.Fatalf("write in the majority: %v", err)
		}
		if got := get(t, old, "b"); got != 1 {
			t.Errorf("the minority's own state has moved: %d", got)
		}
		r.net.heal()
		if err := old.ReadIndex(ctx); err != nil || get(t, old, "b") != 2 {
			t.Errorf("after the partition: %v", err)
		}
		r.compare()
	})
}

func TestWriteInFlightWhenTheLeaderIsCutOffIsMadeOnce(t *testing.T) {
	simulate(t, nil, func(t *testing.T, r *rig) {
		r.form(3)
		ctx := testContext(t, 60*time.Second)
		old := r.leader(ctx)
		rest := r.others(old)
		r.net.split([]fsm.NodeID{old.id}, ids(rest))
		// The old leader still thinks that it leads: the entry goes into its log and nowhere else.
		result := make(chan error, 1)
		go func() { result <- old.Propose(ctx, &fsm.OpenGate{Name: "once", Born: 1, Seq: 5}) }()
		if err := rest[0].Propose(ctx, set("other", 1)); err != nil {
			t.Fatal(err)
		}
		r.net.heal()
		if err := <-result; err != nil {
			t.Fatalf("proposed at a leader that lost: %v", err)
		}
		if got := get(t, old, "once"); got != 1 {
			t.Errorf("acknowledged and not there: %d", got)
		}
		r.compare()
	})
}

func TestAllNodesKilledAtOnceKeepEveryAcknowledgedWrite(t *testing.T) {
	t.Parallel()
	for _, power := range []bool{false, true} {
		t.Run(map[bool]string{false: "processes", true: "power"}[power], func(t *testing.T) {
			r := newRig(t, nil)
			nodes := r.form(3)
			ctx := testContext(t, 60*time.Second)
			var acked sync.Map
			var count atomic.Int64
			writing, stop := context.WithCancel(ctx)
			var wg sync.WaitGroup
			for i := range 12 {
				wg.Go(func() {
					for j := uint64(1); writing.Err() == nil; j++ {
						name := fmt.Sprintf("b-%d", i)
						if nodes[i%3].Propose(writing, set(name, j)) == nil {
							acked.Store(name, j)
							count.Add(1)
						}
					}
				})
			}
			for count.Load() < 300 {
				<-nodes[0].Changed()
			}
			boot := "boot"
			if power {
				boot = "another boot" // the state files cannot be believed
			}
			dirs := make([]string, len(nodes))
			for i, m := range nodes {
				dirs[i] = r.kill(m)
			}
			stop()
			wg.Wait()
			for i, m := range nodes {
				nodes[i] = r.start(m.id, dirs[i], boot)
			}
			for _, m := range nodes {
				if err := m.ReadIndex(ctx); err != nil {
					t.Fatal(err)
				}
				<-m.Ready()
				acked.Range(func(name, value any) bool {
					if got := get(t, m, name.(string)); got < value.(uint64) {
						t.Errorf("%s: %s is %d, %d was acknowledged", m.id, name, got, value)
					}
					return true
				})
			}
			r.compare()
		})
	}
}

func TestNodeThatComesBackAtAnotherAddressIsFound(t *testing.T) {
	simulate(t, nil, func(t *testing.T, r *rig) {
		nodes := r.form(3)
		ctx := testContext(t, 30*time.Second)
		r.stop(nodes[2]) // each start has new listeners
		back := r.start("n-3", nodes[2].dir, "boot")
		if err := back.Propose(ctx, set("b", 3)); err != nil {
			t.Fatal(err)
		}
		r.compare()
	})
}

func TestLaggingNodeIsGivenASnapshot(t *testing.T) {
	tune := func(c *Config) { c.Snapshots = Snapshots{Threshold: 1 << 20, Trailing: 5} }
	simulate(t, tune, func(t *testing.T, r *rig) {
		nodes := r.form(3)
		ctx := testContext(t, 60*time.Second)
		r.stop(nodes[2])
		for i := range 60 {
			if err := nodes[0].Propose(ctx, set(fmt.Sprintf("b-%d", i), 1)); err != nil {
				t.Fatal(err)
			}
		}
		for _, m := range nodes[:2] {
			if err := m.Snapshot(ctx); err != nil {
				t.Fatal(err)
			}
			if first, err := m.store.FirstIndex(); err != nil || first < 40 {
				t.Fatalf("the log still begins at %d: %v", first, err)
			}
		}
		back := r.start("n-3", nodes[2].dir, "boot")
		if err := back.ReadIndex(ctx); err != nil || get(t, back, "b-59") != 1 {
			t.Fatalf("%v", err)
		}
		back.until(ctx, t, func(s Status) bool { return s.Snapshot > 0 })
		r.compare()
		// It starts again from what it was given.
		r.stop(back)
		again := r.start("n-3", back.dir, "another boot")
		if err := again.ReadIndex(ctx); err != nil {
			t.Fatal(err)
		}
		r.compare()
	})
}

func TestNewNodeJoinsBySnapshot(t *testing.T) {
	tune := func(c *Config) { c.Snapshots = Snapshots{Threshold: 1 << 20, Trailing: 5} }
	simulate(t, tune, func(t *testing.T, r *rig) {
		nodes := r.form(1)
		ctx := testContext(t, 60*time.Second)
		for i := range 60 {
			if err := nodes[0].Propose(ctx, set(fmt.Sprintf("b-%d", i), 1)); err != nil {
				t.Fatal(err)
			}
		}
		if err := nodes[0].Snapshot(ctx); err != nil {
			t.Fatal(err)
		}
		r.start("n-2", filepath.Join(t.TempDir(), "n-2"), "boot")
		r.join(ctx, nodes[0], "n-2")
		r.compare()
	})
}

func TestLeaderThatHangsFailsNoProposal(t *testing.T) {
	simulate(t, nil, func(t *testing.T, r *rig) {
		r.form(3)
		ctx := testContext(t, 60*time.Second)
		old := r.leader(ctx)
		others := r.others(old)
		if err := others[0].Propose(ctx, set("warm", 1)); err != nil { // there are connections
			t.Fatal(err)
		}
		resume := r.net.hang(old.id)
		began := time.Now()
		var wg sync.WaitGroup
		for i := range 16 {
			wg.Go(func() {
				if err := others[i%2].Propose(ctx, set(fmt.Sprintf("b-%d", i), 1)); err != nil {
					t.Errorf("proposal %d: %v", i, err)
				}
				if err := others[i%2].ReadIndex(ctx); err != nil {
					t.Errorf("read %d: %v", i, err)
				}
			})
		}
		wg.Wait()
		if took := time.Since(began); took > 10*time.Second {
			t.Errorf("it took %v", took)
		}
		resume()
		r.compare()
	})
}

func TestFollowerThatHangsDelaysNothing(t *testing.T) {
	t.Parallel()
	r := newRig(t, nil)
	r.form(3)
	ctx := testContext(t, 60*time.Second)
	hung := r.follower(ctx)
	resume := r.net.hang(hung.id)
	began := time.Now()
	for i := range 20 {
		for _, m := range r.others(hung) {
			if err := m.Propose(ctx, set(fmt.Sprintf("b-%d", i), 1)); err != nil {
				t.Fatal(err)
			}
			if err := m.ReadIndex(ctx); err != nil {
				t.Fatal(err)
			}
		}
	}
	if took := time.Since(began); took > 5*time.Second {
		t.Errorf("it took %v", took)
	}
	resume()
	r.compare()
}

func TestNonvoterDoesNotStandForAMajority(t *testing.T) {
	simulate(t, nil, func(t *testing.T, r *rig) {
		r.form(3)
		ctx := testContext(t, 60*time.Second)
		lead := r.leader(ctx)
		extra := r.start("n-4", filepath.Join(t.TempDir(), "n-4"), "boot")
		if err := lead.AddNonvoter(ctx, "n-4"); err != nil {
			t.Fatal(err)
		}
		if err := lead.WaitCaughtUp(ctx, "n-4", nil); err != nil {
			t.Fatal(err)
		}
		side := []*member{lead, extra}
		var rest []fsm.NodeID
		for _, m := range r.others(lead) {
			if m != extra {
				rest = append(rest, m.id)
			}
		}
		r.net.split(ids(side), rest)
		for _, m := range side { // at once, while the leader believes in itself
			short, cancel := context.WithTimeout(ctx, 300*time.Millisecond)
			if err := m.ReadIndex(short); !errors.Is(err, ErrNoLeader) {
				t.Errorf("%s reads with one voter of three: %v", m.id, err)
			}
			cancel()
		}
		r.net.heal()
		r.compare()
	})
}

func TestFiveNodesGoOnWithThreeAndStopWithTwo(t *testing.T) {
	simulate(t, nil, func(t *testing.T, r *rig) {
		r.form(5)
		ctx := testContext(t, 60*time.Second)
		var dirs []string
		var dead []*member
		for range 2 {
			m := r.leader(ctx)
			dirs, dead = append(dirs, r.kill(m)), append(dead, m)
			if err := r.leader(ctx).Propose(ctx, set("b", uint64(len(dead)))); err != nil {
				t.Fatal(err)
			}
		}
		third := r.follower(ctx)
		dirs, dead = append(dirs, r.kill(third)), append(dead, third)
		for _, m := range r.members() {
			short, cancel := context.WithTimeout(ctx, 500*time.Millisecond)
			if err := m.ReadIndex(short); !errors.Is(err, ErrNoLeader) {
				t.Errorf("%s reads with two of five: %v", m.id, err)
			}
			cancel()
		}
		for i, m := range dead {
			r.start(m.id, dirs[i], "another boot")
		}
		for _, m := range r.members() {
			if err := m.ReadIndex(ctx); err != nil || get(t, m, "b") != 2 {
				t.Errorf("%s: %v", m.id, err)
			}
		}
		r.compare()
	})
}
