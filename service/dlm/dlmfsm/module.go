// Package dlmfsm has the records of Data Lifecycle Manager. The rules of package fsm apply to it.
package dlmfsm

import "hive/fsm"

// Module adds the records to the state machine.
var Module = fsm.Register(fsm.Module{
	Service: "dlm",
	Tables:  []fsm.AnyTable{SnapshotPolicies},
})
