package operator_test

import (
	"errors"
	"strings"
	"testing"

	"hive/fsm"
	"hive/node/admin"
	"hive/node/operator/operatortest"
)

func TestPlacesForObjectsMoveAsOperatorsWant(t *testing.T) {
	r := operatortest.New(t)
	change := func(action string, without ...fsm.NodeID) (admin.Placement, error) {
		return r.Place(t.Context(), admin.PlacementChange{Action: action, Without: without})
	}
	if _, err := change(admin.PlacementApply); err == nil || !strings.Contains(err.Error(), "wait until it has formed") {
		t.Errorf("before the cluster has formed: %v", err)
	}
	err := r.Control.Propose(t.Context(), &fsm.InstallPartitions{K: 1, Nodes: []fsm.NodeID{"n-a"}, Rows: []uint16{0}})
	if err != nil {
		t.Fatal(err)
	}
	for _, x := range []struct {
		action  string
		without []fsm.NodeID
		want    string
	}{
		{"scatter", nil, "unknown action"}, {admin.PlacementApply, []fsm.NodeID{"nobody"}, "n-nobody is not a storage node"},
		{admin.PlacementApply, []fsm.NodeID{"n-a", "n-b", "n-c"}, "join another node first"},
	} {
		if _, err := change(x.action, x.without...); err == nil || !strings.Contains(err.Error(), x.want) {
			t.Errorf("%s without %v: %v", x.action, x.without, err)
		}
	}
	for _, x := range []struct {
		action string
		state  string
		wish   fsm.Placing
	}{
		{admin.PlacementPause, admin.PlacementPaused, fsm.Placing{Paused: true}},
		{admin.PlacementResume, admin.PlacementSettled, fsm.Placing{}},
		{admin.PlacementResume, admin.PlacementSettled, fsm.Placing{}}, // again
		{admin.PlacementApply, admin.PlacementSettled, fsm.Placing{Spread: true}},
	} {
		p, err := change(x.action)
		if err != nil || p.State != x.state {
			t.Errorf("%s: %+v, %v", x.action, p, err)
		}
		if err := r.Control.View(func(v *fsm.View) error {
			got := fsm.PlacingOf(v)
			if got.Spread != x.wish.Spread || got.Paused != x.wish.Paused || len(got.Drained) > 0 {
				t.Errorf("after %s the wish is %+v", x.action, got)
			}
			return nil
		}); err != nil {
			t.Fatal(err)
		}
	}
}

// TestAChangeOfTheNodesMeanwhileRefusesNoOperator has the nodes report their disks while an operator moves places.
func TestAChangeOfTheNodesMeanwhileRefusesNoOperator(t *testing.T) {
	r := operatortest.New(t)
	err := r.Control.Propose(t.Context(), &fsm.InstallPartitions{K: 1, Nodes: []fsm.NodeID{"n-a"}, Rows: []uint16{0}})
	if err != nil {
		t.Fatal(err)
	}
	report := func(size int64) error {
		var d *fsm.Draft
		if err := r.Control.View(func(v *fsm.View) error {
			d = fsm.NewDraft(v)
			fsm.ChangePlacing(d, func(p *fsm.Placing) { p.Sizes = []fsm.NodeSize{{Node: "n-a", Bytes: size}} })
			return nil
		}); err != nil {
			return err
		}
		if err := r.Control.Propose(t.Context(), d.Command()); err != nil && !errors.Is(err, fsm.ErrConflict) {
			return err
		}
		return nil
	}
	for i := range 100 {
		nodes := make(chan error, 1)
		go func() { nodes <- errors.Join(report(int64(2*i+1)), report(int64(2*i+2))) }()
		action := []string{admin.PlacementPause, admin.PlacementResume}[i%2]
		if _, err := r.Place(t.Context(), admin.PlacementChange{Action: action}); err != nil {
			t.Fatalf("%s: %v", action, err)
		}
		if err := <-nodes; err != nil {
			t.Fatal(err)
		}
	}
}
