package operator_test

import (
	"slices"
	"strings"
	"testing"

	"hive/fsm"
	"hive/node/admin"
	"hive/node/operator"
	"hive/node/operator/operatortest"
)

func TestAChangeOfMembershipIsForecastAndRefused(t *testing.T) {
	for name, c := range map[string]struct {
		ch    admin.Change
		dead  fsm.NodeID
		held  operator.Holdings
		line  string
		want  string // text of the refusal; "" for none
		wrong string // text of the error
	}{
		"two of three go on":        {ch: admin.Change{Action: admin.Demote, Node: "c"}, line: "3 voters (3 alive, quorum 2) -> 2 voters"},
		"quorum would be lost":      {ch: admin.Change{Action: admin.Demote, Node: "n-c"}, dead: "n-b", want: "would lose its quorum"},
		"a dead voter":              {ch: admin.Change{Action: admin.Promote, Node: "c"}, dead: "n-c", want: "n-c is unreachable"},
		"unknown node":              {ch: admin.Change{Action: admin.Demote, Node: "z"}, wrong: "n-z is not a member"},
		"unknown change":            {ch: admin.Change{Action: "bless", Node: "c"}, wrong: `unknown change "bless"`},
		"unknown group":             {ch: admin.Change{Action: admin.TransferLeadership, Group: "index-9"}, wrong: `group "index-9" not found`},
		"leadership to a dead node": {ch: admin.Change{Action: admin.TransferLeadership, Node: "c"}, dead: "n-c", want: "n-c is unreachable"},
		"shards are elsewhere too":  {ch: admin.Change{Action: admin.RemoveNode, Node: "c"}, held: operator.Holdings{Partitions: 5, Of: 16}, line: "5 of 16 partitions", want: "--force"},
		"by force":                  {ch: admin.Change{Action: admin.RemoveNode, Node: "c", Force: true}, held: operator.Holdings{Partitions: 5, Of: 16}},
		"the only shards, by force": {ch: admin.Change{Action: admin.RemoveNode, Node: "c", Force: true}, held: operator.Holdings{Partitions: 5, Needed: 2, Of: 16}, want: "lose the objects of 2 partitions"},
	} {
		t.Run(name, func(t *testing.T) {
			r := operatortest.New(t)
			r.Nodes.Dead[c.dead], r.Blobs.Held = true, c.held
			effect, err := r.Forecast(t.Context(), c.ch)
			switch {
			case c.wrong != "":
				if err == nil || !strings.Contains(err.Error(), c.wrong) {
					t.Errorf("got %v, want %s", err, c.wrong)
				}
			case err != nil:
				t.Error(err)
			case (effect.Refused == "") != (c.want == "") || !strings.Contains(effect.Refused, c.want) || !strings.Contains(strings.Join(effect.Lines, "\n"), c.line):
				t.Errorf("got %+v", effect)
			}
			if c.want == "" && c.wrong == "" {
				return
			}
			err = r.Change(t.Context(), c.ch, func(p admin.Progress) { t.Errorf("told %+v", p) })
			if err == nil || !strings.Contains(err.Error(), c.want+c.wrong) {
				t.Errorf("carried out: %v", err)
			}
			if got := r.Changes(t, operatortest.First); len(got) > 0 {
				t.Errorf("the trail has %q", got)
			}
		})
	}
}

func TestAChangeOfMembershipIsCarriedOutStepByStep(t *testing.T) {
	r := operatortest.New(t)
	r.Follow(t)
	change := func(ch admin.Change) (steps []string) {
		t.Helper()
		if err := r.Change(t.Context(), ch, func(p admin.Progress) { steps = append(steps, p.Step) }); err != nil {
			t.Fatalf("%+v: %v", ch, err)
		}
		return steps
	}
	const recorded = "recorded in a new settings epoch"
	if got, want := change(admin.Change{Action: admin.Demote, Node: "c"}),
		[]string{recorded, "control: n-c is a nonvoter", "index-0: n-c is a nonvoter", "done"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	if got, want := change(admin.Change{Action: admin.TransferLeadership, Node: "b", Group: "index-0"}), []string{"index-0: n-b is the leader", "done"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	if got, want := change(admin.Change{Action: admin.RemoveNode, Node: "c"}),
		[]string{recorded, "control: n-c was removed from the group", "index-0: n-c was removed from the group", "n-c is no longer a member", "done"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	if got, want := r.Changes(t, operatortest.First), []string{"DemoteNode", "TransferLeadership", "RemoveNode"}; !slices.Equal(got, want) {
		t.Errorf("the trail has %q, want %q", got, want)
	}
}

func TestATransferIsRepeatedIfAnotherNodeWinsTheElection(t *testing.T) {
	t.Parallel()
	r := operatortest.New(t)
	g := r.Groups[0]
	g.Upset = "n-c"
	err := r.Change(t.Context(), admin.Change{Action: admin.TransferLeadership, Node: "b"}, func(admin.Progress) {})
	if leader, _ := g.Leader(); err != nil || leader != "n-b" {
		t.Errorf("the leader is %s, want n-b: %v", leader, err)
	}
}
