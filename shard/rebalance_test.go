package shard

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"hive/fsm"
)

func everybody(fsm.NodeID) bool { return true }

// spread moves places until nothing is left to do. It calls meanwhile while the new nodes do not have their shards yet.
func (r *rig) spread(members []fsm.NodeID, drained []fsm.NodeID, meanwhile func()) {
	r.t.Helper()
	var nodes []Node
	for _, m := range members {
		nodes = append(nodes, Node{ID: m})
	}
	for {
		table := load(r.t, r.control)
		plan, busy := PlanMoves(table, nodes, Spreading{Even: true, Drained: drained, Free: everybody})
		if !busy {
			return
		}
		r.propose(r.control, plan)
		meanwhile()
		r.fillPlaces()
	}
}

func TestObjectsMoveToNewNodesAndAwayFromOthers(t *testing.T) {
	r := newRig(t, 3)
	r.form(r.ids...)
	o := objects{}
	write := func(when string) {
		for i, n := range sizes {
			data := random(uint64(len(o)), n)
			o[r.put("n-a", fmt.Sprint(when, i), data)] = data
		}
	}
	write("before")
	for _, id := range []fsm.NodeID{"n-d", "n-e"} {
		r.add(id)
	}

	// This write begins with the old places, and its blob has no record before the new nodes have looked for their shards.
	late, from, to := random(99, 5<<20), bytes.NewBuffer(nil), make(chan struct{})
	from.Write(late)
	begun := make(chan struct{})
	done := make(chan func())
	go func() {
		ref, owed, err := r.stores["n-b"].Write(context.Background(), "b/late", io.MultiReader(io.LimitReader(from, 2<<20), &gate{begun, to}, from), int64(len(late)))
		done <- func() {
			if err != nil {
				t.Error(err)
				return
			}
			r.record("late", ref, owed)
			o[ref] = late
		}
	}()
	<-begun
	round := 0
	r.spread(r.ids, nil, func() {
		write(fmt.Sprint("round", round))
		r.checkAll(o, "n-b", "n-d")
		round++
	})
	close(to)
	(<-done)()
	write("after")
	for node, n := range load(t, r.control).Load() {
		if n < 9 || n > 10 { // 48 places on 5 nodes
			t.Errorf("%s has %d places", node, n)
		}
	}
	r.spread(r.ids, []fsm.NodeID{"n-a"}, func() { write("drained") })
	if n := load(t, r.control).Load()["n-a"]; n != 0 {
		t.Errorf("%d places are left on the drained node", n)
	}
	r.run()
	r.settled()
	for _, id := range r.ids {
		if _, err := r.stores[id].Leave(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	r.complete()
	r.checkAll(o, r.ids...)
}

// gate is a reader without bytes that ends when it is opened.
type gate struct{ reached, open chan struct{} }

func (g *gate) Read([]byte) (int, error) {
	close(g.reached)
	<-g.open
	return 0, io.EOF
}

func TestMovingEndsWithZonesApartAndAnEvenLoad(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var all []Node
		for i := range rapid.IntRange(3, 12).Draw(t, "nodes") {
			all = append(all, Node{ID: fsm.NodeID(fmt.Sprintf("n-%02d", i)), Zone: rapid.SampledFrom([]string{"a", "b", "c"}).Draw(t, "zone")})
		}
		first := all[:rapid.IntRange(3, len(all)).Draw(t, "first")]
		plan, err := PlanTable(first, Profile{2, 1}, 128)
		if err != nil {
			t.Fatal(err)
		}
		table := tableOf(plan)
		want := Spreading{Even: true, Free: everybody}
		if len(all) > 3 && rapid.Bool().Draw(t, "drain") {
			want.Drained = []fsm.NodeID{all[rapid.IntRange(0, len(all)-1).Draw(t, "drained")].ID}
		}
		moves, after := Forecast(table, all, want)
		made := 0
		for {
			cmd, _ := PlanMoves(table, all, want)
			if cmd == nil {
				break
			}
			for _, m := range cmd.Moves {
				changed := 0
				for i, old := range table.Rows[m.Partition].Nodes {
					if m.Nodes[i] != old {
						changed++
					}
				}
				if changed != 1 {
					t.Fatalf("%v becomes %v", table.Rows[m.Partition].Nodes, m.Nodes)
				}
				table.Rows[m.Partition].Nodes = m.Nodes
				made++
			}
		}
		if made != moves {
			t.Errorf("%d moves, and %d were told", made, moves)
		}
		zones, per := map[string]int{}, map[fsm.NodeID]string{}
		for _, n := range all {
			per[n.ID] = n.Zone
			if !slices.Contains(want.Drained, n.ID) {
				zones[n.Zone]++
			}
		}
		load := table.Load()
		for _, n := range want.Drained {
			if load[n] > 0 || after[n] > 0 {
				t.Errorf("%s keeps %d places", n, load[n])
			}
		}
		for _, row := range table.Rows {
			in := map[string]int{}
			for _, n := range row.Nodes {
				in[per[n]]++
			}
			if len(in) < min(3, len(zones)) {
				t.Fatalf("%v is in the zones %v of %v", row.Nodes, in, zones)
			}
		}
		if len(zones) > 1 {
			return // zones of different sizes have nodes of different load
		}
		least, most := 128*3, 0
		for _, n := range all {
			if !slices.Contains(want.Drained, n.ID) {
				least, most = min(least, load[n.ID]), max(most, load[n.ID])
			}
		}
		if most-least > 1 {
			t.Errorf("between %d and %d places: %v", least, most, load)
		}
	})
}
