// Package ssmfsm has the records of the Parameter Store. The rules of package fsm apply to it.
package ssmfsm

import "hive/fsm"

// Module adds the records to the state machine.
var Module = fsm.Register(fsm.Module{
	Service: "ssm",
	Tables:  []fsm.AnyTable{Parameters, ParameterVersions},
	Sealed: []fsm.SealedTable{
		fsm.SealedIn(ParameterVersions, func(x *ParameterVersion) []fsm.SealedValue {
			return []fsm.SealedValue{{Value: &x.Sealed, Context: x.SealContext()}}
		}),
	},
	Resolve: func(v *fsm.View, account fsm.AccountID, name string) (string, bool) {
		image, ok := ImageBehind(v, account, name)
		return string(image), ok
	},
})
