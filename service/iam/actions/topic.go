package actions

import (
	"net/url"
	"reflect"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/sns"

	"hive/fsm"
)

func topicByARN(v *fsm.View, owner fsm.AccountID, arn string) (record, bool) {
	x, ok := fsm.Topics.Get(v, fsm.TopicKey(owner, arn[strings.LastIndexByte(arn, ':')+1:]))
	return record{tags: x.Tags}, ok
}

func (r *request) topic(arn string) target { return r.needs.kind("sns", "topic").exactly(r.env, arn) }

func createTopic(r *request, in *sdk.CreateTopicInput) {
	x := r.topic(fsm.TopicARN(r.needs.region, r.account(), aws.ToString(in.Name)))
	var tags []fact
	for _, t := range in.Tags {
		if tags = append(tags, requestTag(aws.ToString(t.Key), aws.ToString(t.Value))...); !x.found { // it already has them
			x.tags = append(x.tags, fsm.Tag{Key: aws.ToString(t.Key), Value: aws.ToString(t.Value)})
		}
	}
	if r.need(x, tags); len(tags) > 0 {
		r.needAction("sns:TagResource", x, tags)
	}
}

// subscribe leaves a URL's user out of sns:Endpoint, so that https://ours.example:x@theirs.example does not meet a
// condition on https://ours.example*.
func subscribe(r *request, in *sdk.SubscribeInput) {
	endpoint := aws.ToString(in.Endpoint)
	if u, err := url.Parse(endpoint); err == nil && u.User != nil {
		u.User = nil
		endpoint = u.String()
	}
	r.need(r.topic(aws.ToString(in.TopicArn)), key("sns:endpoint", endpoint), key("sns:protocol", given(in.Protocol)...))
}

// onSubscription is the rule of an operation on the subscription in its member SubscriptionArn, which is its topic's.
func onSubscription[In any]() rule {
	return rule{reflect.TypeFor[In](), func(r *request, in any) {
		given, _ := reflect.ValueOf(in).Elem().FieldByName("SubscriptionArn").Interface().(*string)
		arn := aws.ToString(given)
		r.need(r.topic(arn[:max(strings.LastIndexByte(arn, ':'), 0)]))
	}}
}
