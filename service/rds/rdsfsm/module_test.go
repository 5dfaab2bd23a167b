package rdsfsm

import (
	"testing"

	"hive/fsm"
	"hive/fsm/fsmtest"
)

func TestGoldenBytesStay(t *testing.T) {
	tags := []fsm.Tag{{Key: "k", Value: "v"}}
	head := DBResource{"db-1", "1", "n", tags, 5}
	shape := DBShape{"c", 2, "v", 4, "t", 6, 7, true}
	config := DBConfig{shape, "a", "d", "u", 5, "arn", "k", "vpc-1", "z", 10, "w"}
	source := DBSource{"db-1", "n", 3, config}
	fsmtest.CheckBytes(t, Module, nil, map[string]any{
		DBInstances.Name: DBInstance{
			fsm.Meta{}, head, config, &shape, &DBOrigin{"s", "b", 3}, "s", "p", "w", 12, true, true, true, []string{"l"}, "ca", "s",
			"secret", "p", []byte{21}, []byte{22}, "eni-1", "vol-1", "ab-1", 26, 27, "s", "p", true, true, false, "",
		},
		DBSnapshots.Name:       DBSnapshot{fsm.Meta{}, head, source, "vol-1", true, "snap-1", "s"},
		DBBackups.Name:         DBBackup{fsm.Meta{}, head, source, "b", []byte{8}, 9, 10, "s"},
		DBSubnetGroups.Name:    DBSubnetGroup{fsm.Meta{}, head, "d", "vpc-1", []fsm.SubnetID{"subnet-1"}},
		DBParameterGroups.Name: DBParameterGroup{fsm.Meta{}, head, "d", "f", map[string]DBParameter{"p": {"v", true}}},
	})
}

func TestRecordsGoWithTheirAccount(t *testing.T) {
	fsmtest.CheckErasure(t, Module, func(d *fsm.Draft, account fsm.AccountID) {
		head := func(id string) DBResource { return DBResource{ID: id, Account: account, Name: "n"} }
		DBInstances.Save(d, fsm.Key(string(account), "n"), DBInstance{DBResource: head("db-1")})
		DBSnapshots.Save(d, fsm.Key(string(account), "n"), DBSnapshot{DBResource: head("dbsnap-1")})
		DBBackups.Save(d, fsm.Key(string(account), "n"), DBBackup{DBResource: head("ab-1")})
		DBSubnetGroups.Save(d, fsm.Key(string(account), "n"), DBSubnetGroup{DBResource: head("dbsubnets-1")})
		DBParameterGroups.Save(d, fsm.Key(string(account), "n"), DBParameterGroup{DBResource: head("dbparams-1")})
	})
}
