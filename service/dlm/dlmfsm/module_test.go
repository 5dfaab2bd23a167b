package dlmfsm

import (
	"testing"

	"hive/fsm"
	"hive/fsm/fsmtest"
)

func TestRecordsGoWithTheirAccount(t *testing.T) {
	fsmtest.CheckErasure(t, Module, func(d *fsm.Draft, account fsm.AccountID) {
		SnapshotPolicies.Save(d, "policy-1", SnapshotPolicy{ID: "policy-1", Account: account})
	})
}
