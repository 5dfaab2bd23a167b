package recovery

import (
	"fmt"
	"testing"

	"hive/fsm"
	"hive/fsm/fsmtest"
	"hive/node/admin"
	"hive/service/logs/logsfsm"
	"hive/service/sqs/sqsfsm"
)

func TestAPlanNamesTheQueuesAndLogsOfADiscardedGroup(t *testing.T) {
	g := fsmtest.WithAccount(t)
	g.Decide(t, func(d *fsm.Draft) {
		q := sqsfsm.Queue{ID: "queue-1", Account: fsmtest.Account, Name: "orders"}
		sqsfsm.Queues.Save(d, sqsfsm.QueueKey(q.Account, q.Name), q)
		l := logsfsm.LogGroup{ID: "lg-1", Account: fsmtest.Account, Name: "/a/b"}
		logsfsm.LogGroups.Save(d, l.Key(), l)
	})
	at := fsm.NewObjectID("aaa", "")
	rows := []admin.RecoveryGroup{{LostKeys: &admin.KeyRange{}}, {LostKeys: &admin.KeyRange{}}}
	g.Read(t, func(v *fsm.View) {
		addLostData(v, rows, []fsm.IndexGroup{{Span: fsm.Span{End: at}}, {Number: 1, Span: fsm.Span{Start: at}}})
	})
	want := fmt.Sprintf(`[messages of queue "orders" of account %s log events of log group "/a/b" of account %[1]s] []`, fsmtest.Account)
	if got := fmt.Sprint(rows[0].LostData, rows[1].LostData); got != want {
		t.Error(got)
	}
}
