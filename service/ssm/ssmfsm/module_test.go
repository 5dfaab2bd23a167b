package ssmfsm

import (
	"testing"

	"hive/fsm"
	"hive/fsm/fsmtest"
)

func TestRecordsGoWithTheirAccount(t *testing.T) {
	fsmtest.CheckErasure(t, Module, func(d *fsm.Draft, account fsm.AccountID) {
		Parameters.Save(d, ParameterKey(account, "/a"), Parameter{ID: "param-1", Account: account, Name: "/a"})
		ParameterVersions.Save(d, parameterVersionKey("param-1", 1), ParameterVersion{Parameter: "param-1", Number: 1, ModifiedBy: string(account)})
	})
}
