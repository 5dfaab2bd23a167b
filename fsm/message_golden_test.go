package fsm

import (
	"encoding/hex"
	"path/filepath"
	"reflect"
	"testing"
)

var (
	goldenMessage = Message{
		ID: MessageID{1}, Sent: 2, Size: 3, Group: "g", Visible: 5, Receipt: 6, Receives: 7, FirstReceive: 8, LastReceive: 9,
	}
	goldenHandle  = MessageHandle{Seq: 1, ID: MessageID{2}}
	goldenKeyed   = BlobRef{ID: BlobID{1}, Partition: 2, K: 3, M: 4, Size: 5}
	goldenNewBlob = NewBlob{goldenKeyed, []Owed{{Shard: 1, Node: "n-a", Keepers: []NodeID{"n-b"}}}}
	goldenContent = MessageContent{Key: []byte{1}, Data: []byte{2}}
)

var messageGolden = []Command{
	&SendMessages{Queue: "queue-1", Now: 3, LimitMiB: 4, Moved: true, Messages: []NewMessage{{
		Message: goldenMessage, Content: goldenContent, Once: "s1",
		Blob: &goldenNewBlob,
	}}},
	&ReceiveMessages{Queue: "queue-1", Most: 2, Now: 3, Until: 4, Receipt: 5, Once: "r1"},
	&HideMessages{Queue: "queue-1", Changes: []VisibilityChange{{goldenHandle, 3, 4}}},
	&DeleteMessages{Queue: "queue-1", Messages: []MessageHandle{goldenHandle}, Now: 3, Dropped: true},
	&PurgeMessages{Queue: "queue-1"},
	&ExpireMessages{Queue: "queue-1", Now: 2, SentBefore: 3, All: true},
	&CreateLogStream{Group: "log-group-1", Name: "s", Now: 3, Limit: 4},
	&DeleteLogStream{Group: "log-group-1", Name: "s"},
	&PutLogBatch{Group: "log-group-1", Stream: "s", First: 3, Last: 4, Now: 5, Blob: goldenNewBlob, LimitMiB: 7},
	&ExpireLogs{Group: "log-group-1", Now: 2, Before: 3, All: true},
}

func TestGoldenBytesOfTheRecordsOfServicesStay(t *testing.T) {
	tags, trusted := []Tag{{Key: "k", Value: "v"}}, []Trusted{{ARN: "arn", ID: "AIDA1"}}
	attributes := map[string]string{"k": "v"}
	head, shape := DBResource{"db-1", "1", "n", tags, 5}, DBShape{"c", 2, "v", 4, "t", 6, 7, true}
	config := DBConfig{shape, "a", "d", "u", 5, "arn", "k", "vpc-1", "z", 10, "w"}
	source := DBSource{"db-1", "n", 3, config}
	for name, record := range map[string]any{
		DBInstances.Name: DBInstance{
			Meta{}, head, config, &shape, &DBOrigin{"s", "b", 3}, "s", "p", "w", 12, true, true, true, []string{"l"}, "ca", "s",
			"secret", "p", []byte{21}, []byte{22}, "eni-1", "vol-1", "ab-1", 26, 27, "s", "p", true, true,
		},
		DBSnapshots.Name:       DBSnapshot{Meta{}, head, source, "vol-1", true, "snap-1", "s"},
		DBBackups.Name:         DBBackup{Meta{}, head, source, "b", []byte{8}, 9, 10, "s"},
		DBSubnetGroups.Name:    DBSubnetGroup{Meta{}, head, "d", "vpc-1", []SubnetID{"subnet-1"}},
		DBParameterGroups.Name: DBParameterGroup{Meta{}, head, "d", "f", map[string]DBParameter{"p": {"v", true}}},
		Secrets.Name: Secret{
			ID: "secret-1", Account: "1", Name: "n", ARN: "arn", Description: "d", KeyName: "k", Tags: tags,
			Versions: []SecretVersion{{ID: "v", Stages: []string{"s"}, Key: "k", Created: 4, Accessed: 5}},
			Created:  9, Changed: 10, Accessed: 11, Deletion: 12, Policy: "{}", Trusted: trusted,
			Owner: "rds", Rotation: &SecretRotation{true, 2, "s", "d", 5, 6, "v"},
		},
		SecretValues.Name: SecretValue{Account: "1", Sealed: []byte{2}, Binary: true, KiB: 4},
		Queues.Name: Queue{
			ID: "queue-1", Account: "1", Name: "n", Tags: tags, Created: 5, Changed: 6, Policy: "{}", Trusted: trusted,
			Moves:         []MoveTask{{"t", MoveRunning, 3, "to", []QueueID{"queue-2"}, 6, 7, 8, "f"}},
			QueueSettings: QueueSettings{20, 21, 22, 23, 24, "dead", 26, "byQueue", []string{"arn"}, true, "k", 31, true, true, true},
		},
		Topics.Name: Topic{
			ID: "topic-1", Account: "1", Name: "n", Tags: tags, Policy: "{}", Trusted: trusted, Attributes: attributes,
		},
		Subscriptions.Name: Subscription{
			ID: "subscription-1", Account: "1", Topic: "n", Protocol: "p", Endpoint: "e", Sealed: []byte{6}, Asked: 7,
			Authenticated: true, Attributes: attributes, Principal: "arn",
		},
		ScalingMessages.Name: ScalingMessage{
			Account: "1", Source: "from", Destination: "to", Role: "arn", Subject: "s", Fields: attributes, Time: 7,
		},
		LogGroups.Name: LogGroup{
			ID: "log-group-1", Account: "1", Name: "n", Tags: tags, Created: 5, Retention: 6, KMSKey: "k", Class: "c", Protected: true,
			Filters: []MetricFilter{{"f", "p", 3, "ns", "m", "1", "0", "u", attributes}},
		},
		LogPolicies.Name:     LogPolicy{Account: "1", Group: "log-group-1", Name: "n", Document: "{}", Trusted: trusted, Changed: 6, Revision: 7},
		logUsages.Name:       LogUsage{1, 2, 3},
		logStreams.Name:      LogStream{"s", 2, 3, 4, 5, 6},
		logBatches.Name:      LogBatch{"s", 2, 3, 4, 5, 6},
		backlogs.Name:        Backlog{1, 2, 3, 4, 5, 6, 7, 8},
		messageSchedule.Name: scheduled{1},
		messageOnces.Name:    MessageOnce{1, []uint64{2}, MessageID{3}, 4},
		keyedBlobs.Name:      KeyedBlob{goldenKeyed},
	} {
		if field := zeroField(reflect.ValueOf(record)); field != "" {
			t.Errorf("%s: the example does not fill %s", name, field)
		}
		checkGolden(t, filepath.Join("testdata", "records", name+".hex"), hex.EncodeToString(must(encoder.Marshal(record))))
	}
}
