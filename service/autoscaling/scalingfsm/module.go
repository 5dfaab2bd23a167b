// Package scalingfsm has the records of EC2 Auto Scaling. The rules of package fsm apply to it.
package scalingfsm

import "hive/fsm"

// Module adds the records to the state machine.
var Module = fsm.Register(fsm.Module{
	Service: "autoscaling",
	Tables: []fsm.AnyTable{
		LaunchConfigurations, ScalingGroups, ScalingMembers, ScalingActivities, ScalingParts, ScalingMessages,
	},
})
