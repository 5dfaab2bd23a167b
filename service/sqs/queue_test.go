package sqs

import (
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/sqs"

	"hive/ec2/ec2test"
	"hive/fsm"
	"hive/service/sqs/sqsfsm"
)

func TestCreatingAQueueAgainComparesWhatTheRequestSpecifies(t *testing.T) {
	r := newRig(t)
	q := r.create("jobs", "VisibilityTimeout", "60")
	r.equal(*q.url, r.endpoint+"/"+ec2test.Alice.Account+"/jobs")
	r.create("jobs")
	r.create("jobs", "VisibilityTimeout", "060", "DelaySeconds", "0")
	in := &sdk.CreateQueueInput{QueueName: &q.name, Attributes: pairs("VisibilityTimeout", "30")}
	r.fails("QueueAlreadyExists")(r.CreateQueue(t.Context(), in))
	in.Attributes, in.Tags = nil, pairs("team", "blue")
	r.fails("QueueAlreadyExists")(r.CreateQueue(t.Context(), in))
	for _, name := range []string{"", "a b", "a.fifo", "a/b", strings.Repeat("a", 81)} {
		r.fails("InvalidParameterValue")(r.CreateQueue(t.Context(), &sdk.CreateQueueInput{QueueName: &name}))
	}
}

func TestInvalidAttributesChangeNothing(t *testing.T) {
	r := newRig(t)
	q, fifo, closed := r.create("jobs"), r.create("a.fifo"), r.create("closed", "RedriveAllowPolicy", `{"redrivePermission":"denyAll"}`)
	for code, all := range map[string][][]string{
		"InvalidAttributeName": {
			{"Color", "red"}, {"ContentBasedDeduplication", "true"}, {"QueueArn", "x"},
			{"SqsManagedSseEnabled", "true", "KmsMasterKeyId", managedKey},
		},
		"InvalidAttributeValue": {
			{"VisibilityTimeout", "43201"}, {"MaximumMessageSize", "1023"}, {"MessageRetentionPeriod", "x"},
			{"SqsManagedSseEnabled", "yes"}, {"FifoQueue", "true"}, {"Policy", "{"},
		},
		"InvalidParameterValue": {
			{"RedrivePolicy", "x"}, {"RedrivePolicy", redrive(q.arn(), 1)}, {"RedrivePolicy", redrive(fifo.arn(), 1)},
			{"RedrivePolicy", redrive(closed.arn(), 1)}, {"RedrivePolicy", redrive(q.arn()+"2", 1)},
			{"RedriveAllowPolicy", `{"redrivePermission":"byQueue"}`},
		},
	} {
		for _, attributes := range all {
			r.fails(code)(q.set(append(attributes, "DelaySeconds", "5")...))
		}
	}
	r.equal(q.attributes()["DelaySeconds"], "0")
	r.fails("InvalidAttributeValue")(fifo.set("FifoThroughputLimit", "perMessageGroupId"))
}

func TestPermissionsEditThePolicy(t *testing.T) {
	r, ctx := newRig(t), t.Context()
	q := r.create("jobs")
	own := `{"Sid":"own","Effect":"Deny","Principal":"*","Action":"sqs:PurgeQueue","Resource":"*"}`
	r.ok(q.set("Policy", `{"Statement": `+own+`}`))
	add := &sdk.AddPermissionInput{
		QueueUrl: q.url, Label: aws.String("more"), Actions: []string{"SendMessage"}, AWSAccountIds: []string{ec2test.Alice.Account},
	}
	r.ok(r.AddPermission(ctx, add))
	r.fails("InvalidParameterValue")(r.AddPermission(ctx, add))
	if got := q.attributes()["Policy"]; !strings.Contains(got, own) || !strings.Contains(got, `"Action":"SQS:SendMessage"`) {
		t.Errorf("the policy is %s", got)
	}
	for _, label := range []string{"own", "more"} {
		r.ok(r.RemovePermission(ctx, &sdk.RemovePermissionInput{QueueUrl: q.url, Label: &label}))
	}
	r.equal(q.attributes()["Policy"], "")
}

func TestANewQueueHasNoMessagesOfADeletedOne(t *testing.T) {
	r := newRig(t)
	q := r.create("jobs")
	q.send("old", strings.Repeat("x", 9000))
	handle := q.expect(1, "old")[0]
	r.ok(r.DeleteQueue(t.Context(), &sdk.DeleteQueueInput{QueueUrl: q.url}))
	r.fails("NonExistentQueue")(q.delete(handle))
	r.create("jobs").expect(10)
	r.fails("ReceiptHandleIsInvalid")(q.delete(handle))
	r.sweep()
	r.NoError(r.index.State(fsm.IndexGroupID(0)).View(func(v *fsm.View) error {
		if left, ok := fsm.FirstStored(v); ok {
			t.Errorf("a record of %q is left", left)
		}
		return nil
	}))
}

func TestMessagesExpireButNotByAClockInDoubt(t *testing.T) {
	r := newRig(t)
	swept, read := r.create("swept", "MessageRetentionPeriod", "60"), r.create("read", "MessageRetentionPeriod", "60")
	swept.send("a")
	read.send("a")
	r.wait(time.Hour)
	r.doubted.Store(time.Hour.Milliseconds())
	r.sweep()
	swept.counts("1 0 0")
	r.doubted.Store(0)
	read.send("b")
	read.expect(1, "b")
	r.sweep()
	swept.counts("0 0 0")
}

func TestAPurgeEndsEveryMessageBeforeIt(t *testing.T) {
	r := newRig(t)
	q := r.create("jobs")
	q.send("a", "b")
	q.expect(1, "a")
	r.ok(r.PurgeQueue(t.Context(), &sdk.PurgeQueueInput{QueueUrl: q.url}))
	q.counts("0 0 0")
	q.send("c")
	r.NoError(r.service.cfg.Messages.Purge(t.Context(), q.record().ID)) // as if the request had run out of time
	q.send("d")
	q.expect(10, "d")
}

func TestTheSweeperPublishesMetricsAndRestsWithoutQueues(t *testing.T) {
	r := newRig(t)
	if r.sweep(); r.sweeper.unused == nil {
		t.Error("the sweeper does not rest")
	}
	q := r.create("jobs")
	r.sweep()
	q.send("a", "b", "c", "d")
	r.wait(7 * time.Second)
	r.ok(q.delete(q.expect(2, "a", "b")[0]))
	r.sweep()
	for name, want := range map[string]float64{
		"NumberOfMessagesSent": 4, "NumberOfMessagesReceived": 2, "NumberOfMessagesDeleted": 1,
		"ApproximateNumberOfMessagesVisible": 2, "ApproximateNumberOfMessagesNotVisible": 1, "ApproximateAgeOfOldestMessage": 7,
	} {
		if r.metrics[name] != want {
			t.Errorf("%s is %v, want %v", name, r.metrics[name], want)
		}
	}
}

func TestABacklogEndsAtItsQuotaOrAtAFullDisk(t *testing.T) {
	r := newRig(t)
	q, body := r.create("jobs"), strings.Repeat("x", maxSize)
	in := &sdk.SendMessageInput{QueueUrl: q.url, MessageBody: &body}
	r.lowOnSpace.Store(true)
	for range 16 {
		q.send(body)
	}
	r.fails("ServiceUnavailable")(r.SendMessage(t.Context(), in))
	r.lowOnSpace.Store(false)
	r.Must(&fsm.SetQuota{Account: q.record().Account, Name: sqsfsm.QuotaQueueMiB, Limit: 16})
	r.fails("OverLimit")(r.SendMessage(t.Context(), in))
	if n := r.blobs.Count(); n != 16 {
		t.Errorf("%d blobs for 16 messages", n)
	}
	r.ok(q.delete(q.expect(1, body)[0]))
	q.send(body)
}
