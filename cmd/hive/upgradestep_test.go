package main

import (
	"testing"

	"hive/fsm"
	"hive/node/admin"
)

func TestAnUpgradeIncludesReturnedNodesAndWaitsForNewlyDeadOnes(t *testing.T) {
	u := &upgrade{dead: []fsm.NodeID{"returned", "away"}}
	later := upgradePlan{Steps: []upgradeStep{{Node: "returned"}}, Dead: []fsm.NodeID{"away", "new"}}
	if !u.readmit(later) {
		t.Error("the returned node is left out")
	}
	s := admin.Status{Members: []admin.Member{{Node: "away", Health: "dead"}, {Node: "new", Health: "dead"}}}
	if got, want := u.unhealthy(s), "new is dead"; got != want {
		t.Errorf("the upgrade waits for %q, want %q", got, want)
	}
	if u.readmit(later) {
		t.Error("the returned node is restarted twice")
	}
}
