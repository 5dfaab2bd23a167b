package alarmfsm

import (
	"fmt"

	"hive/fsm"
)

// AlarmID identifies an alarm. Requests use its name.
type AlarmID string

// Alarm is an alarm of CloudWatch on a metric.
type Alarm struct {
	fsm.Meta
	ID         AlarmID       `cbor:"1,keyasint"`
	Account    fsm.AccountID `cbor:"2,keyasint"`
	Name       string        `cbor:"3,keyasint"`
	Definition []byte        `cbor:"4,keyasint"`           // what PutMetricAlarm was asked for, in JSON, without name and tags
	Quiet      bool          `cbor:"5,keyasint,omitempty"` // its actions are disabled
	Defined    int64         `cbor:"6,keyasint"`           // Unix ms: of the last change of the definition
	State      string        `cbor:"7,keyasint"`           // OK, ALARM, INSUFFICIENT_DATA
	Reason     string        `cbor:"8,keyasint"`
	ReasonData string        `cbor:"9,keyasint,omitempty"` // JSON
	Judged     int64         `cbor:"10,keyasint"`          // Unix ms: of the last change of state or reason
	Turned     int64         `cbor:"11,keyasint"`          // Unix ms: of the last change of state
	Tags       []fsm.Tag     `cbor:"12,keyasint,omitempty"`
	Owed       []string      `cbor:"13,keyasint,omitempty"` // actions of the last change of state that are not done yet
	Before     string        `cbor:"14,keyasint,omitempty"` // the state before the last change
	History    uint64        `cbor:"15,keyasint,omitempty"` // number of its last AlarmEvent
}

// AlarmEvent is an item of an alarm's history. It is removed with its alarm.
type AlarmEvent struct {
	fsm.Meta
	Alarm   AlarmID `cbor:"1,keyasint"`
	Time    int64   `cbor:"2,keyasint"` // Unix ms
	Kind    string  `cbor:"3,keyasint"` // ConfigurationUpdate, StateUpdate, Action
	Summary string  `cbor:"4,keyasint"`
	Data    string  `cbor:"5,keyasint,omitempty"` // JSON
}

var (
	// Alarms has the alarms of all accounts. The key is AlarmKey.
	Alarms = fsm.NewTable(fsm.Schema[string, Alarm]{
		Name: "alarm", Owner: func(x *Alarm) fsm.AccountID { return x.Account }, ID: func(x *Alarm) string { return string(x.ID) }, Watch: watchAlarm,
		Is: fsm.Resource{Type: "alarm", Prefix: "alarm", Service: "cloudwatch", Quota: "alarms", Limit: 5000, Trail: "AWS::CloudWatch::Alarm"},
	})
	// AlarmEvents has the histories of all alarms.
	AlarmEvents = fsm.NewTable(fsm.Schema[string, AlarmEvent]{Name: "alarm-event"})
)

// AlarmKey returns the key of an account's alarm.
func AlarmKey(account fsm.AccountID, name string) string { return fsm.Key(string(account), name) }

// ARN returns the alarm's ARN.
func (x *Alarm) ARN(region string) string {
	return "arn:aws:cloudwatch:" + region + ":" + string(x.Account) + ":alarm:" + x.Name
}

// MaxAlarmEvents is how long an alarm's history is.
const MaxAlarmEvents = 50

func alarmEventKey(id AlarmID, number uint64) string {
	return fsm.Key(string(id), fmt.Sprintf("%016x", number))
}

// Log adds an item to the alarm's history in a decision, which must save the alarm. The oldest item goes when there are too many.
func (x *Alarm) Log(d *fsm.Draft, e AlarmEvent) {
	x.History++
	e.Alarm = x.ID
	AlarmEvents.Save(d, alarmEventKey(x.ID, x.History), e)
	if x.History > MaxAlarmEvents {
		AlarmEvents.Remove(d, alarmEventKey(x.ID, x.History-MaxAlarmEvents))
	}
}

// HistoryOf returns an alarm's history, the oldest item first.
func HistoryOf(v *fsm.View, id AlarmID) []AlarmEvent {
	return fsm.Collect(AlarmEvents.Scan(v, fsm.Key(string(id), "")))
}

// watchAlarm publishes changes of state in EventBridge's form. Source: "Alarm events and EventBridge", CloudWatch User Guide.
func watchAlarm(w *fsm.Writer, _ string, old, now *Alarm) {
	if now == nil {
		for k := range AlarmEvents.Scan(&w.View, fsm.Key(string(old.ID), "")) {
			AlarmEvents.Delete(w, k)
		}
		return
	}
	if old == nil || old.State == now.State {
		return
	}
	w.Publish(fsm.Notice{
		Source: "aws.cloudwatch", DetailType: "CloudWatch Alarm State Change", Account: now.Account, Resources: []string{now.ARN(fsm.RegionMark)},
		Detail: map[string]string{"alarmName": now.Name, "state.value": now.State, "state.reason": now.Reason, "previousState.value": old.State, "previousState.reason": old.Reason},
	})
}
