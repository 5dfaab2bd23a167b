package fsm_test

import (
	"testing"

	"hive/fsm"
	"hive/service/rds/rdsfsm"
)

// TestARestoredClusterHasItsRecordsAndNoneOfItsNodes applies Refound to a cluster in which an instance runs.
func TestARestoredClusterHasItsRecordsAndNoneOfItsNodes(t *testing.T) {
	s := newEC2State(t)
	s.must(launch("1", "172.31.0.4"))
	before := s.instance("i-1")
	if !before.Runs() {
		t.Fatalf("%+v", before)
	}
	db := rdsfsm.DBInstance{DBResource: rdsfsm.DBResource{ID: "db-1", Account: ec2Account, Name: "shop"}, Status: "available"}
	s.decide(func(d *fsm.Draft) { rdsfsm.DBInstances.Save(d, db.Key(), db) })
	s.must(&fsm.Recover{Era: 7, Settings: fsm.Settings{Epoch: 3}})
	s.must(&fsm.Refound{Cluster: fsm.Cluster{ID: "c-2", TargetSize: 2, Created: 5}, Member: fsm.Member{ID: "n-new"}, Token: fsm.Token{ID: "new"}})
	s.refused(&fsm.Refound{Cluster: fsm.Cluster{ID: "c-2"}}, fsm.ErrExists)
	if i := s.instance("i-1"); i.State != fsm.InstanceStopped || i.Node != "n-new" || i.Account != ec2Account {
		t.Errorf("%+v", i)
	}
	err := s.View(func(v *fsm.View) error {
		if c, _ := fsm.TheCluster(v); c.ID != "c-2" || !c.Formed || c.Era != 0 {
			t.Errorf("%+v", c)
		}
		if fsm.Members.Count(v) != 1 || !fsm.Members.Has(v, "n-new") || fsm.Tokens.Count(v) != 1 || !fsm.Tokens.Has(v, "new") {
			t.Error("members or tokens of the old cluster are left")
		}
		if x, _ := rdsfsm.DBInstances.Get(v, db.Key()); x.Status != rdsfsm.DBStopping {
			t.Errorf("the DB instance is %q", x.Status)
		}
		for _, x := range fsm.Volumes.Scan(v, "") {
			if len(x.Replicas) != 1 || x.Replicas[0] != "n-new" || x.Owner != "" || x.Dirty {
				t.Errorf("%+v", x)
			}
		}
		return nil
	})
	if err != nil {
		t.Error(err)
	}
}
