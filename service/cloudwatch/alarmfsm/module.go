// Package alarmfsm has the records of CloudWatch's alarms. The rules of package fsm apply to it.
package alarmfsm

import "hive/fsm"

// Module adds the records to the state machine.
var Module = fsm.Register(fsm.Module{
	Service: "cloudwatch",
	Tables:  []fsm.AnyTable{Alarms, AlarmEvents},
})
