package logsfsm

import (
	"testing"

	"hive/fsm"
	"hive/fsm/fsmtest"
)

func TestGoldenBytesStay(t *testing.T) {
	tags := []fsm.Tag{{Key: "k", Value: "v"}}
	trusted := []fsm.Trusted{{ARN: "arn", ID: "AIDA1"}}
	attributes := map[string]string{"k": "v"}
	goldenNewBlob := fsm.NewBlob{
		Ref:  fsm.BlobRef{ID: fsm.BlobID{1}, Partition: 2, K: 3, M: 4, Size: 5},
		Owed: []fsm.Owed{{Shard: 1, Node: "n-a", Keepers: []fsm.NodeID{"n-b"}}},
	}
	fsmtest.CheckBytes(t, Module, []fsm.Command{
		&CreateLogStream{Group: "log-group-1", Name: "s", Now: 3, Limit: 4},
		&DeleteLogStream{Group: "log-group-1", Name: "s"},
		&PutLogBatch{Group: "log-group-1", Stream: "s", First: 3, Last: 4, Now: 5, Blob: goldenNewBlob, LimitMiB: 7},
		&ExpireLogs{Group: "log-group-1", Now: 2, Before: 3, All: true},
	}, map[string]any{
		LogGroups.Name: LogGroup{
			ID: "log-group-1", Account: "1", Name: "n", Tags: tags, Created: 5, Retention: 6, KMSKey: "k", Class: "c", Protected: true,
			Filters: []MetricFilter{{"f", "p", 3, "ns", "m", "1", "0", "u", attributes}},
		},
		LogPolicies.Name: LogPolicy{Account: "1", Group: "log-group-1", Name: "n", Document: "{}", Trusted: trusted, Changed: 6, Revision: 7},
		logUsages.Name:   LogUsage{1, 2, 3},
		logStreams.Name:  LogStream{"s", 2, 3, 4, 5, 6},
		logBatches.Name:  LogBatch{"s", 2, 3, 4, 5, 6},
	})
}

func TestRecordsGoWithTheirAccount(t *testing.T) {
	fsmtest.CheckErasure(t, Module, func(d *fsm.Draft, account fsm.AccountID) {
		LogGroups.Save(d, LogGroupKey(account, "g"), LogGroup{ID: "log-group-1", Account: account, Name: "g"})
		LogPolicies.Save(d, fsm.Key(string(account), "", "p"), LogPolicy{Account: account, Name: "p"})
	})
}
