package sqs

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	sdk "github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"

	"hive/ec2/ec2test"
	"hive/fsm"
	"hive/index"
	"hive/index/indextest"
	"hive/service/sqs/sqsfsm"
)

func TestAMessageComesBackUntilItIsDeleted(t *testing.T) {
	r := newRig(t)
	q := r.create("jobs", "DelaySeconds", "5")
	q.send("a")
	q.expect(10)
	q.counts("0 0 1")
	r.wait(5 * time.Second)
	first := q.expect(10, "a")[0]
	q.counts("0 1 0")
	r.ok(q.hide(first, 60))
	r.wait(59 * time.Second)
	q.expect(10)
	r.wait(time.Second)
	second := q.expect(10, "a")[0]
	r.equal(second.Attributes["ApproximateReceiveCount"], "2")
	r.fails("InvalidParameterValue")(q.hide(first, 0))
	r.wait(time.Second)
	r.fails("InvalidParameterValue")(q.hide(second, maxVisibility))
	r.ok(q.hide(second, 0))
	q.counts("1 0 0")
	r.ok(q.delete(first))
	r.ok(q.delete(second))
	q.counts("0 0 0")
}

func TestFIFOQueuesKeepOrderAndDropDuplicates(t *testing.T) {
	r, ctx := newRig(t), t.Context()
	q := r.create("jobs.fifo")
	q.send("a1", "b1", "a2", "a1", "a3")
	first := q.expect(2, "a1", "a2")
	q.expect(10, "b1")
	r.ok(q.delete(first[0]))
	q.expect(10)
	r.wait(30 * time.Second)
	r.fails("InvalidParameterValue")(q.delete(first[1]))
	r.fails("InvalidParameterValue")(q.hide(first[1], 10))

	attempt := &sdk.ReceiveMessageInput{QueueUrl: q.url, MaxNumberOfMessages: 10, ReceiveRequestAttemptId: aws.String("1")}
	for range 3 {
		out, err := r.ReceiveMessage(ctx, attempt)
		if r.wait(20 * time.Second); err != nil || len(out.Messages) != 3 {
			t.Fatalf("%+v, %v", out, err)
		}
	}
	again := &sdk.SendMessageInput{QueueUrl: q.url, MessageBody: aws.String("a1"), MessageGroupId: aws.String("a")}
	out, err := r.SendMessage(ctx, again)
	r.NoError(err)
	r.equal(*out.MessageId+*out.SequenceNumber, *first[0].MessageId+first[0].Attributes["SequenceNumber"])
	r.wait(5 * time.Minute)
	q.send("a1")
	q.counts("4 0 0")
}

func TestABatchReportsEachEntry(t *testing.T) {
	r, ctx := newRig(t), t.Context()
	q := r.create("jobs")
	entry := func(id, body string) types.SendMessageBatchRequestEntry {
		return types.SendMessageBatchRequestEntry{Id: &id, MessageBody: &body}
	}
	send := func(entries ...types.SendMessageBatchRequestEntry) (*sdk.SendMessageBatchOutput, error) {
		return r.SendMessageBatch(ctx, &sdk.SendMessageBatchInput{QueueUrl: q.url, Entries: entries})
	}
	half := strings.Repeat("x", maxSize/2+1)
	r.fails("EmptyBatchRequest")(send([]types.SendMessageBatchRequestEntry{}...))
	r.fails("BatchEntryIdsNotDistinct")(send(entry("1", "a"), entry("1", "b")))
	r.fails("InvalidBatchEntryId")(send(entry("a.b", "a")))
	r.fails("BatchRequestTooLong")(send(entry("1", half), entry("2", half)))
	out, err := send(entry("1", "a"), entry("2", "\x00"), entry("3", ""), entry("4", "b"))
	if err != nil || len(out.Successful) != 2 {
		t.Fatalf("%+v, %v", out, err)
	}
	r.equal(*out.Failed[0].Code+" "+*out.Failed[1].Code, "InvalidMessageContents MissingParameter")
	got := q.expect(10, "a", "b")
	deleted, err := r.DeleteMessageBatch(ctx, &sdk.DeleteMessageBatchInput{QueueUrl: q.url, Entries: []types.DeleteMessageBatchRequestEntry{
		{Id: aws.String("1"), ReceiptHandle: aws.String("x")}, {Id: aws.String("2"), ReceiptHandle: got[1].ReceiptHandle},
	}})
	r.NoError(err)
	r.equal(*deleted.Failed[0].Code+" "+*deleted.Successful[0].Id, "ReceiptHandleIsInvalid 2")
	q.counts("0 1 0")
}

func TestAttributesAreCheckedAndSelected(t *testing.T) {
	r, ctx := newRig(t), t.Context()
	q := r.create("jobs")
	type attributes = map[string]types.MessageAttributeValue
	text := func(kind, value string) types.MessageAttributeValue {
		return types.MessageAttributeValue{DataType: &kind, StringValue: &value}
	}
	send := func(all attributes) (*sdk.SendMessageOutput, error) {
		return r.SendMessage(ctx, &sdk.SendMessageInput{QueueUrl: q.url, MessageBody: aws.String("a"), MessageAttributes: all})
	}
	for _, all := range []attributes{
		{"a..b": text("String", "x")}, {"AWS.x": text("String", "x")}, {"a": text("Text", "x")}, {"a": text("String", "")},
		{"a": text("Number", "1x")}, {"a": text("Binary", "x")}, {"a": text("String", "\x01")},
	} {
		r.fails("InvalidParameterValue")(send(all))
	}
	r.ok(send(attributes{"a.b": text("Number.int", "1"), "a.c": {DataType: aws.String("Binary"), BinaryValue: []byte{0}}, "b": text("String", "x")}))
	out, err := r.ReceiveMessage(ctx, &sdk.ReceiveMessageInput{QueueUrl: q.url, MessageAttributeNames: []string{"a.*"}})
	r.NoError(err)
	m := out.Messages[0]
	if len(m.MessageAttributes) != 2 || len(m.MessageAttributes["a.c"].BinaryValue) != 1 || m.Attributes != nil {
		t.Errorf("%+v", m)
	}
	r.equal(*m.MD5OfMessageAttributes, "1bb4de6a3a6ed59c4cb672d7c07d8f08") // as moto computes it
}

// query sends a request as clients of the query protocol do: to the queue's URL.
func (q testQueue) query(form string) string {
	q.T.Helper()
	ctx, sum := q.T.Context(), sha256.Sum256([]byte(form))
	req, err := http.NewRequestWithContext(ctx, "POST", *q.url, strings.NewReader(form))
	q.NoError(err)
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	key := aws.Credentials{AccessKeyID: "AKIAALICE", SecretAccessKey: "secret"}
	q.NoError(v4.NewSigner().SignHTTP(ctx, key, req, hex.EncodeToString(sum[:]), "sqs", ec2test.Region, time.Now()))
	answer, err := http.DefaultClient.Do(req)
	q.NoError(err)
	defer answer.Body.Close()
	body, err := io.ReadAll(answer.Body)
	q.NoError(err)
	return string(body)
}

func TestTheQueryProtocolKeepsAnExplicitZero(t *testing.T) {
	q := newRig(t).create("jobs", "DelaySeconds", "60", "ReceiveMessageWaitTimeSeconds", "20")
	const receive = "Action=ReceiveMessage&VisibilityTimeout=0&WaitTimeSeconds=0&AttributeName.1=ApproximateReceiveCount"
	for _, step := range [][2]string{
		{receive, `<ReceiveMessageResult(/>|></)`},
		{"Action=SendMessage&DelaySeconds=0&MessageBody=%3Ca%0D&MessageAttribute.1.Name=n" +
			"&MessageAttribute.1.Value.DataType=String&MessageAttribute.1.Value.StringValue=v", `<SendMessageResult><MD5OfMessageBody>`},
		{receive, `<Body>&lt;a&#(xD|13);</Body><Attribute><Name>ApproximateReceiveCount</Name><Value>1</Value></Attribute></Message>`},
		{receive + "&MessageAttributeName.1=All", `<Value>2</Value>.*<MessageAttribute><Name>n</Name><Value><DataType>String<`},
		{receive + "&MaxNumberOfMessages=0", `<Code>InvalidParameterValue</Code>`},
		{"Action=SendMessage", `<Code>MissingParameter</Code>`},
	} {
		if got := q.query(step[0]); !regexp.MustCompile(step[1]).MatchString(got) {
			t.Errorf("%s: %s", step[0], got)
		}
	}
}

func TestTheLargestMessageFitsHoweverItIsEscaped(t *testing.T) {
	q := newRig(t).create("jobs")
	q.query("Action=SendMessage&MessageBody=" + strings.Repeat("%C3%A9", maxSize/2))
	q.expect(1, strings.Repeat("é", maxSize/2))
	q.fails("InvalidParameterValue")(q.SendMessage(t.Context(), &sdk.SendMessageInput{
		QueueUrl: q.url, MessageBody: aws.String(strings.Repeat("x", maxSize+1)),
	}))
}

func TestMessagesAreEncryptedUnlessTheQueueSaysOtherwise(t *testing.T) {
	r := newRig(t)
	for _, encrypted := range []bool{true, false} {
		q := r.create(fmt.Sprint(encrypted), "SqsManagedSseEnabled", fmt.Sprint(encrypted))
		q.send("hunter2")
		r.NoError(r.index.State(fsm.IndexGroupID(0)).View(func(v *fsm.View) error {
			if stored, _ := sqsfsm.MessageContentOf(v, q.record().ID, 1); strings.Contains(string(stored.Data), "hunter2") == encrypted {
				t.Errorf("%s stores %q", q.name, stored.Data)
			}
			return nil
		}))
		r.ok(q.set("SqsManagedSseEnabled", fmt.Sprint(!encrypted)))
		q.expect(1, "hunter2")
	}
}

func TestALostBlobHoldsUpOnlyItsMessageGroup(t *testing.T) {
	r := newRig(t)
	q := r.create("jobs.fifo")
	q.send(strings.Repeat("a", 9000), "a2", "b1")
	r.blobs.Away.Store(true)
	r.blobs.Stored.Clear()
	q.expect(10, "b1")
}

func TestABlobThatIsLostForGoodHoldsUpNothing(t *testing.T) {
	r := newRig(t)
	q := r.create("jobs.fifo")
	q.send(strings.Repeat("a", 9000), "a2")
	r.blobs.Stored.Clear()
	q.expect(1, "a2")
}

// The node has no replica, so it learns of everything by asking.
func TestALongPollFollowsItsQueueThroughASplit(t *testing.T) {
	r := newRigAt(t, (*indextest.Index).Elsewhere)
	q, large := r.create("jobs.fifo"), strings.Repeat("b", 9000)
	q.send("a1", "a2", large)
	r.ok(q.hide(q.expect(1, "a1")[0], 600))
	held := q.expect(1, large)[0]
	polled := make(chan *sdk.ReceiveMessageOutput)
	go func() {
		out, err := r.ReceiveMessage(t.Context(), &sdk.ReceiveMessageInput{QueueUrl: q.url, WaitTimeSeconds: 20})
		if err != nil {
			t.Error(err)
		}
		polled <- out
	}()
	for id, step := r.index.BeginSplit(sqsfsm.QueueObject(q.record().ID)), index.Begun; step != index.Finished; {
		step = r.index.Step(id)
		found := 0
		r.NoError(r.index.KeyedBlobs(t.Context(), nil, func(fsm.BlobRef) bool { found++; return true }))
		if found == 0 {
			t.Errorf("the blob is not live after step %d", step)
		}
	}
	r.wait(30 * time.Second)
	if out := <-polled; out == nil || len(out.Messages) != 1 || *out.Messages[0].MessageId != *held.MessageId {
		t.Errorf("%+v", out)
	}
	q.send("a1") // still a duplicate
	q.counts("1 2 0")
}
