package rdsfsm

import "hive/fsm"

// DBSubnetGroup has the subnets in which a DB instance may be placed.
type DBSubnetGroup struct {
	fsm.Meta
	DBResource
	Description string         `cbor:"6,keyasint"`
	VPC         fsm.VPCID      `cbor:"7,keyasint"`
	Subnets     []fsm.SubnetID `cbor:"8,keyasint"` // some may have been deleted
}

// DBParameterGroup has the parameters that differ from the defaults of a family.
type DBParameterGroup struct {
	fsm.Meta
	DBResource
	Description string                 `cbor:"6,keyasint"`
	Family      string                 `cbor:"7,keyasint"` // "postgres17"
	Parameters  map[string]DBParameter `cbor:"8,keyasint,omitempty"`
}

// DBParameter is the value of a parameter.
type DBParameter struct {
	Value    string `cbor:"1,keyasint"`
	Deferred bool   `cbor:"2,keyasint,omitempty"` // until the next reboot
}

// Tables of groups. The key is DBResource.Key.
var (
	DBSubnetGroups = fsm.NewTable(fsm.Schema[string, DBSubnetGroup]{
		Name:  "db-subnet-group",
		Owner: func(x *DBSubnetGroup) fsm.AccountID { return x.Account }, ID: func(x *DBSubnetGroup) string { return x.ID },
		Is: fsm.Resource{Type: "db-subnet-group", Prefix: "dbsubnets", Service: "rds", Quota: "db-subnet-groups", Limit: 50},
	})
	DBParameterGroups = fsm.NewTable(fsm.Schema[string, DBParameterGroup]{
		Name:  "db-parameter-group",
		Owner: func(x *DBParameterGroup) fsm.AccountID { return x.Account }, ID: func(x *DBParameterGroup) string { return x.ID },
		Is: fsm.Resource{Type: "db-parameter-group", Prefix: "dbparams", Service: "rds", Quota: "db-parameter-groups", Limit: 50},
	})
)
