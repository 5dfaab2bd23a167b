package sns

import (
	"fmt"
	"testing"
	"time"

	"hive/internal/mailer"

	sdk "github.com/aws/aws-sdk-go-v2/service/sns"
)

func TestNotificationsWaitInTheirTopicWhileDisksAreFull(t *testing.T) {
	r := newRig(t)
	topic := r.topic("news.fifo")
	for i := range 2 * maxFailed {
		r.ok(r.subscribe(topic, "sqs", r.queue(fmt.Sprint("q", i, ".fifo")), "RawMessageDelivery", "true"))
	}
	r.publish(topic, "a", "b")
	r.full.Store(true)
	for range 30 {
		r.deliverAfter(time.Minute)
	}
	r.full.Store(false)
	r.deliverAfter(time.Minute)
	for i := range 2 * maxFailed {
		r.expect(fmt.Sprint("q", i, ".fifo"), "a", "b")
	}
}

func TestASlowFanOutContinuesWhereItsTurnEnded(t *testing.T) {
	r := newRig(t)
	r.service.turn = 0
	topic := r.topic("news")
	for i := range 3 * subscribersAtOnce {
		r.ok(r.subscribe(topic, "sqs", r.queue(fmt.Sprint("q", i)), "RawMessageDelivery", "true"))
	}
	r.publish(topic, "once")
	r.deliverAfter(0)
	for i := range 3 * subscribersAtOnce {
		r.expect(fmt.Sprint("q", i), "once")
	}
}

func TestAStrangerGetsFewInvitations(t *testing.T) {
	r := newRig(t)
	r.mail = mailer.Server{URL: "smtp://127.0.0.1:1", From: "cloud@hive.test"} // nothing is delivered
	invite := func(topic, address string) (any, error) {
		arn := r.topic(topic)
		defer func() { r.ok(r.DeleteTopic(t.Context(), &sdk.DeleteTopicInput{TopicArn: arn})) }()
		return r.subscribe(arn, "email", address)
	}
	for i := range maxMailboxInvitations {
		r.ok(invite(fmt.Sprint("t", i/maxRepeatedInvitation), fmt.Sprint("ann+", i, "@example.com")))
		if i == maxRepeatedInvitation {
			r.fails("SubscriptionLimitExceeded")(invite("t0", "ann@example.com"))
		}
	}
	r.fails("SubscriptionLimitExceeded")(invite("other", "A.nn@example.com"))
	r.ok(invite("other", "bob@example.com"))
	r.passed.Add(invitationsFor + 1)
	r.ok(invite("other", "ann@example.com"))
}

func TestATopicHasFewFilterPoliciesAndEachCanChange(t *testing.T) {
	r := newRig(t)
	topic, queue := r.topic("news"), r.queue("q")
	first, err := r.subscribe(topic, "sqs", queue, "FilterPolicy", `{"k":[1]}`, "RawMessageDelivery", "true")
	r.NoError(err)
	for i := range maxFiltersOfTopic - 1 {
		r.ok(r.subscribe(topic, "sqs", fmt.Sprint(queue, i), "FilterPolicy", `{"k":[1]}`))
	}
	r.fails("FilterPolicyLimitExceeded")(r.subscribe(topic, "sqs", queue+"x", "FilterPolicy", `{"k":[1]}`))
	r.publish(topic, "before")
	r.deliverAfter(0)
	r.ok(r.SetSubscriptionAttributes(t.Context(), &sdk.SetSubscriptionAttributesInput{
		SubscriptionArn: first.SubscriptionArn, AttributeName: new("FilterPolicy"), AttributeValue: new(`{"k":[{"exists":false}]}`),
	}))
	r.publish(topic, "after")
	r.deliverAfter(0)
	r.expect("q", "after")
}
