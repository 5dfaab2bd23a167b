package sns

import (
	"net/url"
	"reflect"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/sns"

	"hive/fsm"
	"hive/service/iam/actions"
	"hive/service/sns/snsfsm"
)

// permissions completes the rows of service/iam/actions/data/sns.txt.
var permissions = &actions.Rules{
	Service: "sns",
	ByARN:   topicTarget,
	Finders: map[string]actions.Finder{
		"topic": {ARN: topicByARN},
	},
	Operations: map[string]actions.Rule{
		"CreateTopic":               actions.RuleOf(createTopic),
		"GetSubscriptionAttributes": onSubscription[sdk.GetSubscriptionAttributesInput](),
		"SetSubscriptionAttributes": onSubscription[sdk.SetSubscriptionAttributesInput](),
		"Subscribe":                 actions.RuleOf(subscribe),
		"Unsubscribe":               onSubscription[sdk.UnsubscribeInput](),
	},
}

func topicByARN(v *fsm.View, owner fsm.AccountID, arn string) (actions.Record, bool) {
	x, ok := snsfsm.Topics.Get(v, snsfsm.TopicKey(owner, arn[strings.LastIndexByte(arn, ':')+1:]))
	return actions.Record{Tags: x.Tags}, ok
}

func topicTarget(r *actions.Request, arn string) actions.Target {
	return r.Exactly(r.Kind("sns", "topic"), arn)
}

func createTopic(r *actions.Request, in *sdk.CreateTopicInput) {
	x := topicTarget(r, snsfsm.TopicARN(r.Region(), r.Account(), aws.ToString(in.Name)))
	var tags []actions.Fact
	for _, t := range in.Tags {
		if tags = append(tags, actions.RequestTag(aws.ToString(t.Key), aws.ToString(t.Value))...); !x.Found { // it already has them
			x.Tags = append(x.Tags, fsm.Tag{Key: aws.ToString(t.Key), Value: aws.ToString(t.Value)})
		}
	}
	if r.Need(x, tags); len(tags) > 0 {
		r.NeedAction("sns:TagResource", x, tags)
	}
}

// subscribe leaves a URL's user out of sns:Endpoint, so that https://ours.example:x@theirs.example does not meet a
// condition on https://ours.example*.
func subscribe(r *actions.Request, in *sdk.SubscribeInput) {
	endpoint := aws.ToString(in.Endpoint)
	if u, err := url.Parse(endpoint); err == nil && u.User != nil {
		u.User = nil
		endpoint = u.String()
	}
	r.Need(topicTarget(r, aws.ToString(in.TopicArn)), actions.Key("sns:endpoint", endpoint), actions.Key("sns:protocol", actions.Given(in.Protocol)...))
}

// onSubscription is the rule of an operation on the subscription in its member SubscriptionArn, which is its topic's.
func onSubscription[In any]() actions.Rule {
	return actions.RuleOf(func(r *actions.Request, in *In) {
		given, _ := reflect.ValueOf(in).Elem().FieldByName("SubscriptionArn").Interface().(*string)
		arn := aws.ToString(given)
		r.Need(topicTarget(r, arn[:max(strings.LastIndexByte(arn, ':'), 0)]))
	})
}
