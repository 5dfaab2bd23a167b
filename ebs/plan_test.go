package ebs

import (
	"slices"
	"testing"

	"hive/fsm"
	"hive/fsm/fsmtest"
)

// planned has volumes on the given nodes, and returns the plans for them.
func planned(t *testing.T, hosts []Host, limit int, volumes ...fsm.Volume) (plans []*fsm.PlanLogMove, care LogCare) {
	t.Helper()
	g := fsmtest.New(t, fsm.Control)
	for _, x := range volumes {
		move := x.Move
		x.Move, x.Account, x.Size, x.Type, x.Lineage = nil, account, 1, "gp3", string(x.ID)
		if err := g.Propose(t.Context(), &fsm.CreateVolume{Volume: x}); err != nil {
			t.Fatal(err)
		}
		if move != nil {
			if err := g.Propose(t.Context(), &fsm.PlanLogMove{ID: x.ID, Move: move}); err != nil {
				t.Fatal(err)
			}
		}
	}
	if err := g.View(func(v *fsm.View) error { plans, care = PlanMoves(v, hosts, limit); return nil }); err != nil {
		t.Fatal(err)
	}
	return plans, care
}

func on(id string, nodes ...fsm.NodeID) fsm.Volume {
	return fsm.Volume{ID: fsm.VolumeID("vol-" + id), Replicas: nodes}
}

func TestPlansForLogs(t *testing.T) {
	host := func(id, zone string, edit ...func(*Host)) Host {
		h := Host{ID: fsm.NodeID(id), Zone: zone, Alive: true}
		for _, e := range edit {
			e(&h)
		}
		return h
	}
	lost := func(h *Host) { h.Alive, h.Lost = false, true }
	away := func(h *Host) { h.Alive = false }
	drained := func(h *Host) { h.Drained = true }
	full := func(h *Host) { h.Full = true }
	moving := func(x fsm.Volume, to, from fsm.NodeID) fsm.Volume {
		x.Move = &fsm.LogMove{To: to, From: from}
		return x
	}
	for name, c := range map[string]struct {
		hosts   []Host
		volumes []fsm.Volume
		want    []fsm.LogMove // the zero value: the plan is dropped
		care    LogCare
	}{
		"all is well":               {[]Host{host("a", "x"), host("b", "x"), host("c", "x"), host("d", "x")}, []fsm.Volume{on("1", "a", "b", "c")}, nil, LogCare{}},
		"away for a while":          {[]Host{host("a", "x"), host("b", "x", away), host("c", "x"), host("d", "x")}, []fsm.Volume{on("1", "a", "b", "c")}, nil, LogCare{}},
		"another zone first":        {[]Host{host("a", "x"), host("b", "y"), host("c", "z", lost), host("d", "x"), host("e", "z")}, []fsm.Volume{on("1", "a", "b", "c")}, []fsm.LogMove{{To: "e", From: "c"}}, LogCare{Lacking: 1, Moving: 1}},
		"the cluster has grown":     {[]Host{host("a", "x"), host("b", "x"), host("c", "y")}, []fsm.Volume{on("1", "a")}, []fsm.LogMove{{To: "c"}}, LogCare{Lacking: 1, Moving: 1}},
		"a removed node":            {[]Host{host("a", "x"), host("b", "x"), host("d", "x")}, []fsm.Volume{on("1", "a", "b", "c")}, []fsm.LogMove{{To: "d", From: "c"}}, LogCare{Lacking: 1, Moving: 1}},
		"a drained node":            {[]Host{host("a", "x"), host("b", "x"), host("c", "x", drained), host("d", "x")}, []fsm.Volume{on("1", "a", "b", "c")}, []fsm.LogMove{{To: "d", From: "c"}}, LogCare{Leaving: 1, Moving: 1}},
		"a lost one before it":      {[]Host{host("a", "x", drained), host("b", "x"), host("c", "x", lost), host("d", "x")}, []fsm.Volume{on("1", "a", "b", "c")}, []fsm.LogMove{{To: "d", From: "c"}}, LogCare{Lacking: 1, Moving: 1}},
		"no room":                   {[]Host{host("a", "x"), host("b", "x"), host("c", "x", lost), host("d", "x", full)}, []fsm.Volume{on("1", "a", "b", "c")}, nil, LogCare{Lacking: 1, Homeless: 1}},
		"no majority":               {[]Host{host("a", "x"), host("b", "x", lost), host("c", "x", lost), host("d", "x")}, []fsm.Volume{on("1", "a", "b", "c")}, nil, LogCare{Lacking: 1, Waiting: 1}},
		"on its way":                {[]Host{host("a", "x"), host("b", "x"), host("c", "x", lost), host("d", "x")}, []fsm.Volume{moving(on("1", "a", "b", "c"), "d", "c")}, nil, LogCare{Lacking: 1, Moving: 1}},
		"the new node dies as well": {[]Host{host("a", "x"), host("b", "x"), host("c", "x", lost), host("d", "x", away), host("e", "x")}, []fsm.Volume{moving(on("1", "a", "b", "c"), "d", "c")}, []fsm.LogMove{{To: "e", From: "c"}}, LogCare{Lacking: 1, Moving: 1}},
		"it is back":                {[]Host{host("a", "x"), host("b", "x"), host("c", "x"), host("d", "x")}, []fsm.Volume{moving(on("1", "a", "b", "c"), "d", "c")}, []fsm.LogMove{{}}, LogCare{}},
		"fewer nodes than before":   {[]Host{host("a", "x"), host("b", "x", drained)}, []fsm.Volume{on("1", "a", "b")}, []fsm.LogMove{{From: "b"}}, LogCare{Leaving: 1, Moving: 1}},
		"no more than two at a time": {[]Host{host("a", "x"), host("b", "x"), host("d", "x"), host("e", "x")},
			[]fsm.Volume{on("1", "a", "b", "c"), on("2", "a", "b", "c"), on("3", "a", "b", "c")}, []fsm.LogMove{{From: "c"}, {From: "c"}}, LogCare{Lacking: 3, Moving: 2}},
	} {
		t.Run(name, func(t *testing.T) {
			plans, care := planned(t, c.hosts, 2, c.volumes...)
			var got []fsm.LogMove
			for _, p := range plans {
				m := fsm.LogMove{}
				if p.Move != nil {
					m = *p.Move
				}
				got = append(got, m)
			}
			if len(c.want) == 2 { // they are spread over the two nodes
				if len(got) != 2 || got[0].To == got[1].To {
					t.Fatalf("%+v", got)
				}
				got[0].To, got[1].To = "", ""
			}
			if !slices.Equal(got, c.want) || care != c.care {
				t.Errorf("%+v %+v, want %+v %+v", got, care, c.want, c.care)
			}
		})
	}
}
