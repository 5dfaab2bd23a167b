package shard

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"slices"
	"testing"

	"hive/fsm"
)

// addCold gives the cluster cold partitions on all its nodes.
func (r *rig) addCold() {
	r.t.Helper()
	var nodes []Node
	for _, m := range r.ids {
		nodes = append(nodes, Node{ID: m})
	}
	table := load(r.t, r.control)
	profile, ok := table.ColdProfile(nodes)
	plan, err := PlanCold(table, nodes, profile)
	if !ok || err != nil {
		r.t.Fatal(ok, err)
	}
	r.propose(r.control, plan)
}

// putCold writes cold blobs of all sizes.
func (r *rig) putCold(o objects, name string) {
	r.t.Helper()
	for i, n := range sizes {
		key, data := fmt.Sprint(name, i), random(uint64(len(o)), n)
		ref, owed, err := r.stores["n-a"].WriteCold(r.t.Context(), "b/"+key, bytes.NewReader(data), int64(n))
		if err != nil {
			r.t.Fatal(err)
		}
		r.record(key, ref, owed)
		o[ref] = data
	}
}

func TestTheColdProfileSurvivesWhatTheOtherDoes(t *testing.T) {
	for _, c := range []struct {
		zones []int // their nodes
		want  string
	}{
		{[]int{7}, ""}, {[]int{8}, "RS(6,2)"}, {[]int{4, 4}, "RS(6,2)"}, {[]int{2, 2, 2, 2}, "RS(6,2)"},
		{[]int{3, 3, 2}, ""}, {[]int{3, 3, 3}, "RS(6,3)"}, {[]int{9, 2, 1}, ""}, {[]int{4, 3, 2, 1}, "RS(6,3)"},
	} {
		var nodes []Node
		for zone, n := range c.zones {
			for range n {
				nodes = append(nodes, Node{ID: fsm.NodeID(fmt.Sprint("n-", len(nodes))), Zone: fmt.Sprint(zone)})
			}
		}
		first, err := PlanTable(nodes, ProfileFor(len(nodes)), 64)
		if err != nil {
			t.Fatal(err)
		}
		table := tableOf(first)
		p, ok := table.ColdProfile(nodes)
		if ok != (c.want != "") || ok && p.String() != c.want {
			t.Errorf("zones of %v: %v, %v, want %q", c.zones, p, ok, c.want)
		}
		if !ok || len(c.zones) < 3 {
			continue
		}
		plan, err := PlanCold(table, nodes, p)
		if err != nil {
			t.Fatal(err)
		}
		zoneOf := map[fsm.NodeID]string{}
		for _, n := range nodes {
			zoneOf[n.ID] = n.Zone
		}
		for row := range slices.Chunk(plan.Rows, int(p.K+p.M)) {
			in := map[string]uint8{}
			for _, n := range row {
				in[zoneOf[plan.Nodes[n]]]++
			}
			if most := slices.Max(slices.Collect(maps.Values(in))); most > p.M {
				t.Fatalf("zones of %v: one has %d shards of %v", c.zones, most, p)
			}
		}
	}
}

func TestColdBlobsTakeLessRoomAndSurviveTwoLosses(t *testing.T) {
	r := newRig(t, 8)
	r.form(r.ids...)
	s, data := r.stores["n-a"], random(1, 6<<20)
	used := func() (n int64) {
		for _, s := range r.stores {
			n += s.Used()
		}
		return n
	}
	hot := r.put("n-a", "hot", data)
	if _, _, err := s.WriteCold(t.Context(), "b/k", bytes.NewReader(data), -1); !errors.Is(err, ErrNoTable) || s.HasCold() || s.Cools(hot) {
		t.Fatalf("without cold partitions: %v", err)
	}
	r.addCold()
	before := used()
	cold, owed, err := s.WriteCold(t.Context(), "b/cold", bytes.NewReader(data), int64(len(data)))
	if err != nil {
		t.Fatal(err)
	}
	r.record("cold", cold, owed)
	if was, is := float64(before)/float64(len(data)), float64(used()-before)/float64(len(data)); was < 1.66 || is < 1.33 || is > 1.35 {
		t.Errorf("%.2f bytes for each byte became %.2f", was, is)
	}
	if !s.HasCold() || !s.Cools(hot) || s.Cools(cold) || s.Cools(r.put("n-a", "small", data[:smallestCold-1])) {
		t.Error("only large blobs that are not cold yet are to be written again")
	}
	table := load(t, r.control)
	for _, ref := range []Ref{hot, cold} { // a rotten record is mended by what the headers of its shard say
		d := r.stores[table.Rows[ref.Partition].Nodes[0]].local.served()[0]
		if got, ok := d.refOf(slotOf(ref.ID, 0, 0), table); !ok || got != ref {
			t.Errorf("the records of %+v say %+v", ref, got)
		}
	}

	o := objects{hot: data, cold: data}
	r.putCold(o, "before")
	for _, id := range []fsm.NodeID{"n-c", "n-h"} {
		r.faults.set(r.faults.down, id, true)
	}
	r.putCold(o, "meanwhile")
	r.checkAll(o, "n-b")
	gone := func(ids ...fsm.NodeID) int {
		return table.LostWithout(func(id fsm.NodeID) bool { return slices.Contains(ids, id) })
	}
	if two, three := gone("n-c", "n-h"), gone("n-c", "n-h", "n-a"); two != 0 || three < int(table.Count) {
		t.Errorf("%d partitions are lost with two nodes, and %d with three", two, three)
	}
}

func TestColdPlacesAreFilledAndSpreadByThemselves(t *testing.T) {
	r := newRig(t, 8)
	r.form(r.ids...)
	r.addCold()
	o := objects{}
	r.putCold(o, "before")
	r.leave("n-h")
	r.close("n-h")
	r.ids = r.ids[:7]
	for _, id := range []fsm.NodeID{"n-i", "n-j", "n-k"} {
		r.add(id)
	}
	for r.fill(r.ids...) {
		r.fillPlaces()
	}
	r.spread(r.ids, nil, func() { r.putCold(o, fmt.Sprint("moving", len(o))) })
	table := load(t, r.control)
	for tier, places := range table.tiers() {
		all := slices.Collect(maps.Values(places))
		if len(all) != len(r.ids) || slices.Max(all)-slices.Min(all) > 1 {
			t.Errorf("the places of tier %d: %v", tier, places)
		}
	}
	r.run()
	r.settled()
	for _, id := range r.ids {
		if _, err := r.stores[id].Leave(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	r.complete()
	r.checkAll(o, "n-k")
}
