package alarmfsm

import (
	"encoding/hex"
	"testing"

	"hive/fsm"
	"hive/fsm/fsmtest"
)

// TestTheBytesOfAlarmsStay holds what logs and snapshots have of them. New fields must leave these bytes as they are.
func TestTheBytesOfAlarmsStay(t *testing.T) {
	for want, x := range map[string]any{
		"af0167616c61726d2d31026c31313131313131313131313103616104427b7d05f5060107624f4b08617209627b7d0a020b030c81a201616b0261760d8161780e65414c41524d0f04": Alarm{
			ID: "alarm-1", Account: "111111111111", Name: "a", Definition: []byte("{}"), Quiet: true, Defined: 1, State: "OK", Reason: "r", ReasonData: "{}", Judged: 2, Turned: 3,
			Tags: []fsm.Tag{{Key: "k", Value: "v"}}, Owed: []string{"x"}, Before: "ALARM", History: 4,
		},
		"a50167616c61726d2d310201036b537461746555706461746504617305627b7d": AlarmEvent{Alarm: "alarm-1", Time: 1, Kind: "StateUpdate", Summary: "s", Data: "{}"},
	} {
		raw, err := fsmtest.Marshal(x)
		if got := hex.EncodeToString(raw); err != nil || got != want {
			t.Errorf("%s, %v; want %s", got, err, want)
		}
	}
}

func TestAnAlarmsHistoryIsBoundedAndGoesWithIt(t *testing.T) {
	m := fsmtest.WithAccount(t)
	x := Alarm{ID: "alarm-1", Account: "111111111111", Name: "a", State: "OK"}
	m.Decide(t, func(d *fsm.Draft) {
		Alarms.Save(d, AlarmKey(x.Account, x.Name), x)
	})
	for range MaxAlarmEvents + 3 {
		m.Decide(t, func(d *fsm.Draft) {
			x, _ := Alarms.Read(d, AlarmKey("111111111111", "a"))
			x.Log(d, AlarmEvent{Kind: "StateUpdate"})
			Alarms.Save(d, AlarmKey(x.Account, x.Name), x)
		})
	}
	m.Read(t, func(v *fsm.View) {
		if n := len(HistoryOf(v, x.ID)); n != MaxAlarmEvents {
			t.Errorf("the history has %d items", n)
		}
	})
	m.Decide(t, func(d *fsm.Draft) { Alarms.Remove(d, AlarmKey(x.Account, x.Name)) })
	m.Read(t, func(v *fsm.View) {
		if n := len(HistoryOf(v, x.ID)); n != 0 {
			t.Errorf("%d items are left", n)
		}
	})
}
