package sns

import (
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/sns"
	"github.com/aws/aws-sdk-go-v2/service/sns/types"

	"hive/fsm"
	"hive/service/sns/snsfsm"
)

const raw = "RawMessageDelivery"

func TestBadInputChangesNothing(t *testing.T) {
	r, ctx := newRig(t), t.Context()
	topic, fifo, queue := r.topic("news", "DisplayName", "News"), r.topic("orders.fifo"), r.queue("q")
	for name, attributes := range map[string]map[string]string{
		"a b": nil, "a.fifo": nil, "a": pairs("FifoTopic", "true"), "b": pairs("Colour", "red"), "c": pairs("Policy", "{}"),
		"d": pairs("DisplayName", "a\r\nBcc: b"), "news": pairs("DisplayName", "Other"),
		"e": pairs("DeliveryPolicy", `{"http":{"defaultHealthyRetryPolicy":{"minDelayTarget":0}}}`),
	} {
		r.fails("InvalidParameter")(r.CreateTopic(ctx, &sdk.CreateTopicInput{Name: &name, Attributes: attributes}))
	}
	for _, x := range [][]string{
		{"sms", "+15555550100"}, {"http", "https://a.test"}, {"http", "http://me:secret@a.test"}, {"email", "a@a.test"},
		{"sqs", queue + ".fifo"}, {"sqs", "arn:aws:sqs:us-test-1:999999999999:q"}, {"sqs", queue, "FilterPolicy", `{"a":1}`},
		{"sqs", queue, "RedrivePolicy", `{"deadLetterTargetArn":"` + queue + `2"}`},
	} {
		r.fails("InvalidParameter")(r.subscribe(topic, x[0], x[1], x[2:]...))
	}
	r.fails("InvalidParameter")(r.subscribe(fifo, "https", "https://a.test"))
	body := aws.String("a")
	for _, in := range []*sdk.PublishInput{
		{TopicArn: topic, Message: aws.String(strings.Repeat("a", maxSize+1))}, {TopicArn: fifo, Message: body},
		{TopicArn: topic, Message: body, Subject: aws.String("a\nb")}, {PhoneNumber: aws.String("+15555550100"), Message: body},
		{TopicArn: topic, Message: aws.String(`{"sqs":"a"}`), MessageStructure: aws.String("json")},
	} {
		r.fails("InvalidParameter")(r.Publish(ctx, in))
	}
	r.fails("InvalidParameter")(r.PublishBatch(ctx, &sdk.PublishBatchInput{TopicArn: fifo, PublishBatchRequestEntries: []types.PublishBatchRequestEntry{
		{Id: aws.String("1"), Message: body}, {Id: aws.String("2"), Message: body, MessageGroupId: body},
	}}))
	r.fails("NotFound")(r.Publish(ctx, &sdk.PublishInput{TopicArn: aws.String(*topic + "2"), Message: body}))
	topics, err := r.ListTopics(ctx, nil)
	r.NoError(err)
	subscriptions, err := r.ListSubscriptions(ctx, nil)
	r.NoError(err)
	queued, err := r.service.cfg.Messages.Survey(ctx, "")
	r.NoError(err)
	r.equal([]int{len(topics.Topics), len(subscriptions.Subscriptions), len(queued)}, "[2 0 0]")
}

func TestEachQueueGetsWhatItsFilterPasses(t *testing.T) {
	r := newRig(t)
	topic := r.topic("orders")
	r.ok(r.subscribe(topic, "sqs", r.queue("all")))
	r.ok(r.subscribe(topic, "sqs", r.queue("large"), raw, "true", "FilterPolicy", `{"total":[{"numeric":[">",100]}]}`))
	r.ok(r.subscribe(topic, "sqs", r.queue("eu"), raw, "true", "FilterPolicyScope", scopeBody, "FilterPolicy", `{"to":{"in":["eu"]}}`))
	const eu = `{"to":{"in":"eu"}}`
	r.ok(r.Publish(t.Context(), &sdk.PublishInput{
		TopicArn: topic, Message: aws.String("<text>"), Subject: aws.String("Order"),
		MessageAttributes: map[string]types.MessageAttributeValue{"total": {DataType: aws.String("Number"), StringValue: aws.String("1e3")}},
	}))
	r.publish(topic, eu)
	r.deliverAfter(0)
	r.expect("eu", eu)
	large, all := r.take("large"), r.take("all")
	if len(large) != 1 || len(all) != 2 {
		t.Fatalf("%d and %d messages", len(large), len(all))
	}
	r.equal(*large[0].Body+*large[0].MessageAttributes["total"].StringValue, "<text>1e3")
	e := r.verify(*all[0].Body)
	r.equal([]any{e.Subject, e.Message, e.MessageAttributes}, "[Order <text> map[total:{Number 1e3}]]")
	r.equal(r.open(e.UnsubscribeURL), 403)
}

func TestAFIFOTopicKeepsItsOrderThroughAnOutage(t *testing.T) {
	r := newRig(t)
	topic := r.topic("orders.fifo")
	r.ok(r.subscribe(topic, "sqs", r.queue("q.fifo"), raw, "true"))
	r.queuesDown.Store(true)
	r.publish(topic, "1", "2", "1")
	r.deliverAfter(0)
	r.queuesDown.Store(false)
	r.publish(topic, "3")
	r.deliverAfter(0)
	r.expect("q.fifo")
	r.deliverAfter(time.Second)
	r.expect("q.fifo", "1", "2", "3")
}

func TestAMessageForAMissingQueueIsADeadLetter(t *testing.T) {
	r := newRig(t)
	topic, dead := r.topic("news"), r.queue("dead")
	r.ok(r.subscribe(topic, "sqs", dead+"2", raw, "true", "RedrivePolicy", `{"deadLetterTargetArn":"`+dead+`"}`))
	r.publish(topic, "a")
	r.deliverAfter(0)
	r.expect("dead", "a")
	counts := map[string]int{}
	for c, n := range r.service.counts.Take() {
		counts[strings.TrimPrefix(c.Name, "NumberOf")] = n
	}
	r.equal(counts, "map[MessagesPublished:1 NotificationsFailed:1 NotificationsRedrivenToDlq:1]")
}

func TestTheSweeperRemovesWhatNobodyWillRead(t *testing.T) {
	r, ctx := newRig(t), t.Context()
	gone, stays := r.topic("gone"), r.topic("stays")
	r.ok(r.subscribe(gone, "https", "https://a.test"))
	r.ok(r.subscribe(stays, "https", "https://a.test"))
	r.publish(gone, "a")
	r.publish(stays, "b")
	r.ok(r.DeleteTopic(ctx, &sdk.DeleteTopicInput{TopicArn: gone}))
	r.passed.Add(confirmFor + 1)
	r.NoError(r.service.sweep(ctx))
	left, err := r.service.cfg.Messages.Survey(ctx, "")
	r.NoError(err)
	if len(left) != 1 || left[0].Backlog.Count != 1 {
		t.Errorf("%+v", left)
	}
	r.NoError(r.Group.View(func(v *fsm.View) error { r.equal(snsfsm.Subscriptions.Count(v), 0); return nil }))
}
