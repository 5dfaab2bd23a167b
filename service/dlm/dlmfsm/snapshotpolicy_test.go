package dlmfsm

import (
	"encoding/hex"
	"testing"

	"hive/fsm"
	"hive/fsm/fsmtest"
)

// TestTheBytesOfSnapshotPoliciesStay holds what logs and snapshots have of them. New fields must leave these bytes as they are.
func TestTheBytesOfSnapshotPoliciesStay(t *testing.T) {
	const want = "ac0168706f6c6963792d31026c31313131313131313131313103616404617205f506616607427b7d0866564f4c554d4509010a020b81a201616b0261760c81a3010302040305"
	raw, err := fsmtest.Marshal(SnapshotPolicy{
		ID: "policy-1", Account: "111111111111", Description: "d", Role: "r", Enabled: true, Failure: "f", Details: []byte("{}"), Default: "VOLUME", Created: 1, Modified: 2,
		Tags: []fsm.Tag{{Key: "k", Value: "v"}}, Runs: []PolicyRun{{Due: 3, Tries: 4, Retry: 5}},
	})
	if got := hex.EncodeToString(raw); err != nil || got != want {
		t.Errorf("%s, %v; want %s", got, err, want)
	}
}

func TestAPolicyTellsOnceThatItHasFailed(t *testing.T) {
	m := fsmtest.WithAccount(t)
	x := SnapshotPolicy{ID: "policy-1", Account: "111111111111"}
	for _, failure := range []string{"", "no role", "still no role", ""} {
		x.Failure = failure
		m.Decide(t, func(d *fsm.Draft) { SnapshotPolicies.Save(d, x.ID, x) })
	}
	var told []fsm.Notice
	m.Read(t, func(v *fsm.View) {
		for _, n := range fsm.Notices(v, 2, 10) {
			told = append(told, n.Notice)
		}
	})
	if len(told) != 1 || told[0].Detail["cause"] != "no role" {
		t.Errorf("told %+v", told)
	}
}
