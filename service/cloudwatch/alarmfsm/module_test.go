package alarmfsm

import (
	"testing"

	"hive/fsm"
	"hive/fsm/fsmtest"
)

func TestRecordsGoWithTheirAccount(t *testing.T) {
	fsmtest.CheckErasure(t, Module, func(d *fsm.Draft, account fsm.AccountID) {
		Alarms.Save(d, AlarmKey(account, "a"), Alarm{ID: "alarm-1", Account: account, Name: "a"})
		AlarmEvents.Save(d, alarmEventKey("alarm-1", 1), AlarmEvent{Alarm: "alarm-1", Summary: string(account)})
	})
}
