package endpoint

import (
	"errors"
	"testing"

	"hive/fsm"
	"hive/fsm/fsmtest"
	"hive/node/cluster"
)

func TestWhichNodesAreEligible(t *testing.T) {
	api := []string{cluster.CapAPI}
	for name, c := range map[string]struct {
		member            fsm.Member
		standby, eligible bool
	}{
		"API node":                {member: fsm.Member{Caps: api}, eligible: true},
		"last API node, drained":  {member: fsm.Member{Caps: api, Drained: true}, eligible: true},
		"storage node":            {member: fsm.Member{Caps: []string{cluster.CapS3}}},
		"API node of the standby": {member: fsm.Member{Caps: api}, standby: true},
	} {
		g := fsmtest.New(t, fsm.Control)
		c.member.ID = "n-1"
		err := g.Propose(t.Context(), &fsm.InitCluster{
			Cluster: fsm.Cluster{ID: "c-test", TargetSize: 1, Restored: fsm.Restoration{Standby: c.standby}},
			Member:  c.member, Token: fsm.Token{ID: "token"},
		})
		var got Candidacy
		err = errors.Join(err, g.View(func(v *fsm.View) error {
			got = CandidacyOf(v, cluster.Tuning{}, "n-1", func(fsm.NodeID) bool { return true })
			return nil
		}))
		if err != nil || got.Eligible != c.eligible {
			t.Errorf("%s: %+v, %v", name, got, err)
		}
	}
}
