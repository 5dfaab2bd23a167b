package logs

import (
	"reflect"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/cloudwatchlogs"

	"hive/fsm"
	"hive/service/iam/actions"
	"hive/service/logs/logsfsm"
)

// permissions completes the rows of service/iam/actions/data/logs.txt.
var permissions = &actions.Rules{
	Service: "logs",
	ByARN:   func(r *actions.Request, arn string) actions.Target { return logStreamTarget(r, arn, "") },
	Finders: map[string]actions.Finder{
		"log-group": {ARN: logGroupByARN},
	},
	Operations: map[string]actions.Rule{
		"AssociateKmsKey":               onLogGroup[sdk.AssociateKmsKeyInput](),
		"CreateLogGroup":                actions.RuleOf(createLogGroup),
		"CreateLogStream":               onLogGroup[sdk.CreateLogStreamInput](),
		"DeleteLogGroup":                onLogGroup[sdk.DeleteLogGroupInput](),
		"DeleteLogStream":               onLogGroup[sdk.DeleteLogStreamInput](),
		"DeleteMetricFilter":            onLogGroup[sdk.DeleteMetricFilterInput](),
		"DeleteRetentionPolicy":         onLogGroup[sdk.DeleteRetentionPolicyInput](),
		"DescribeLogGroups":             onLogGroup[sdk.DescribeLogGroupsInput](),
		"DescribeLogStreams":            onLogGroup[sdk.DescribeLogStreamsInput](),
		"DescribeMetricFilters":         onLogGroup[sdk.DescribeMetricFiltersInput](),
		"DisassociateKmsKey":            onLogGroup[sdk.DisassociateKmsKeyInput](),
		"FilterLogEvents":               onLogGroup[sdk.FilterLogEventsInput](),
		"GetLogEvents":                  onLogGroup[sdk.GetLogEventsInput](),
		"ListTagsForResource":           onLogGroup[sdk.ListTagsForResourceInput](),
		"ListTagsLogGroup":              onLogGroup[sdk.ListTagsLogGroupInput](),
		"PutLogEvents":                  onLogGroup[sdk.PutLogEventsInput](),
		"PutLogGroupDeletionProtection": onLogGroup[sdk.PutLogGroupDeletionProtectionInput](),
		"PutMetricFilter":               onLogGroup[sdk.PutMetricFilterInput](),
		"PutRetentionPolicy":            onLogGroup[sdk.PutRetentionPolicyInput](),
		"TagLogGroup":                   tagLogGroup,
		"TagResource":                   tagLogResource,
		"UntagLogGroup":                 untagLogGroup,
		"UntagResource":                 untagLogResource,
	},
}

func logGroupByARN(v *fsm.View, owner fsm.AccountID, arn string) (actions.Record, bool) {
	x, ok := logsfsm.LogGroupByARN(v, owner, arn)
	return actions.Record{Tags: x.Tags}, ok
}

// logStreamTarget returns a stream of the group with a name or an ARN. As in AWS, the group itself is its stream "".
func logStreamTarget(r *actions.Request, group, stream string) actions.Target {
	if !strings.HasPrefix(group, "arn:") {
		group = logsfsm.LogGroupARN(r.Region(), r.Account(), group)
	}
	return r.Exactly(r.Kind("logs", "log-group"), group+":log-stream:"+stream)
}

// onLogGroup is the rule of an operation on the group or the stream that its input names. The handlers refuse an input with
// two names for the group.
func onLogGroup[In any](keys ...func(*In) []actions.Fact) actions.Rule {
	return actions.RuleOf(func(r *actions.Request, in *In) {
		text := func(names ...string) (all string) {
			for _, name := range names {
				if f := reflect.ValueOf(in).Elem().FieldByName(name); f.IsValid() && !f.IsNil() && all == "" {
					all = f.Elem().String()
				}
			}
			return all
		}
		var facts []actions.Fact
		for _, of := range keys {
			facts = append(facts, of(in)...)
		}
		r.Need(logStreamTarget(r, text("LogGroupName", "LogGroupIdentifier", "ResourceIdentifier", "ResourceArn"), text("LogStreamName")), facts)
	})
}

func createLogGroup(r *actions.Request, in *sdk.CreateLogGroupInput) {
	x, tags := logStreamTarget(r, aws.ToString(in.LogGroupName), ""), actions.MappedTags(in.Tags)
	if r.Need(x, tags); len(tags) > 0 {
		r.NeedAction("logs:TagResource", x, tags)
	}
}

var (
	tagLogGroup      = onLogGroup(func(in *sdk.TagLogGroupInput) []actions.Fact { return actions.MappedTags(in.Tags) })
	tagLogResource   = onLogGroup(func(in *sdk.TagResourceInput) []actions.Fact { return actions.MappedTags(in.Tags) })
	untagLogGroup    = onLogGroup(func(in *sdk.UntagLogGroupInput) []actions.Fact { return actions.Key("aws:tagkeys", in.Tags...) })
	untagLogResource = onLogGroup(func(in *sdk.UntagResourceInput) []actions.Fact { return actions.Key("aws:tagkeys", in.TagKeys...) })
)
