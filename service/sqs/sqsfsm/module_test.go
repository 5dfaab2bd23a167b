package sqsfsm

import (
	"testing"

	"hive/fsm"
	"hive/fsm/fsmtest"
)

func TestGoldenBytesStay(t *testing.T) {
	tags := []fsm.Tag{{Key: "k", Value: "v"}}
	trusted := []fsm.Trusted{{ARN: "arn", ID: "AIDA1"}}
	goldenMessage := Message{
		ID: MessageID{1}, Sent: 2, Size: 3, Group: "g", Visible: 5, Receipt: 6, Receives: 7, FirstReceive: 8, LastReceive: 9,
	}
	goldenHandle := MessageHandle{Seq: 1, ID: MessageID{2}}
	goldenNewBlob := fsm.NewBlob{
		Ref:  fsm.BlobRef{ID: fsm.BlobID{1}, Partition: 2, K: 3, M: 4, Size: 5},
		Owed: []fsm.Owed{{Shard: 1, Node: "n-a", Keepers: []fsm.NodeID{"n-b"}}},
	}
	goldenContent := MessageContent{Key: []byte{1}, Data: []byte{2}}
	fsmtest.CheckBytes(t, Module, []fsm.Command{
		&SendMessages{Queue: "queue-1", Now: 3, LimitMiB: 4, Moved: true, Messages: []NewMessage{{
			Message: goldenMessage, Content: goldenContent, Once: "s1",
			Blob: &goldenNewBlob,
		}}},
		&ReceiveMessages{Queue: "queue-1", Most: 2, Now: 3, Until: 4, Receipt: 5, Once: "r1"},
		&HideMessages{Queue: "queue-1", Changes: []VisibilityChange{{MessageHandle: goldenHandle, Receipt: 3, Until: 4}}},
		&DeleteMessages{Queue: "queue-1", Messages: []MessageHandle{goldenHandle}, Now: 3, Dropped: true},
		&PurgeMessages{Queue: "queue-1"},
		&ExpireMessages{Queue: "queue-1", Now: 2, SentBefore: 3, All: true},
	}, map[string]any{
		Queues.Name: Queue{
			ID: "queue-1", Account: "1", Name: "n", Tags: tags, Created: 5, Changed: 6, Policy: "{}", Trusted: trusted,
			Moves:         []MoveTask{{"t", MoveRunning, 3, "to", []QueueID{"queue-2"}, 6, 7, 8, "f"}},
			QueueSettings: QueueSettings{20, 21, 22, 23, 24, "dead", 26, "byQueue", []string{"arn"}, true, "k", 31, true, true, true},
		},
		backlogs.Name:        Backlog{1, 2, 3, 4, 5, 6, 7, 8},
		messageSchedule.Name: scheduled{1},
		messageOnces.Name:    MessageOnce{1, []uint64{2}, MessageID{3}, 4},
	})
}

func TestRecordsGoWithTheirAccount(t *testing.T) {
	fsmtest.CheckErasure(t, Module, func(d *fsm.Draft, account fsm.AccountID) {
		Queues.Save(d, QueueKey(account, "q"), Queue{ID: "queue-1", Account: account, Name: "q"})
	})
}
