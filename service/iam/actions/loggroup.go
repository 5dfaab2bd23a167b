package actions

import (
	"reflect"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/cloudwatchlogs"

	"hive/fsm"
)

func logGroupByARN(v *fsm.View, owner fsm.AccountID, arn string) (record, bool) {
	x, ok := fsm.LogGroupByARN(v, owner, arn)
	return record{tags: x.Tags}, ok
}

// logStream returns a stream of the group with a name or an ARN. As in AWS, the group itself is its stream "".
func (r *request) logStream(group, stream string) target {
	if !strings.HasPrefix(group, "arn:") {
		group = fsm.LogGroupARN(r.needs.region, r.account(), group)
	}
	return r.needs.kind("logs", "log-group").exactly(r.env, group+":log-stream:"+stream)
}

// onLogGroup is the rule of an operation on the group or the stream that its input names. The handlers refuse an input with
// two names for the group.
func onLogGroup[In any](keys ...func(*In) []fact) rule {
	return ruleOf(func(r *request, in *In) {
		text := func(names ...string) (all string) {
			for _, name := range names {
				if f := reflect.ValueOf(in).Elem().FieldByName(name); f.IsValid() && !f.IsNil() && all == "" {
					all = f.Elem().String()
				}
			}
			return all
		}
		var facts []fact
		for _, of := range keys {
			facts = append(facts, of(in)...)
		}
		r.need(r.logStream(text("LogGroupName", "LogGroupIdentifier", "ResourceIdentifier", "ResourceArn"), text("LogStreamName")), facts)
	})
}

func createLogGroup(r *request, in *sdk.CreateLogGroupInput) {
	x, tags := r.logStream(aws.ToString(in.LogGroupName), ""), mappedTags(in.Tags)
	if r.need(x, tags); len(tags) > 0 {
		r.needAction("logs:TagResource", x, tags)
	}
}

var (
	tagLogGroup      = onLogGroup(func(in *sdk.TagLogGroupInput) []fact { return mappedTags(in.Tags) })
	tagLogResource   = onLogGroup(func(in *sdk.TagResourceInput) []fact { return mappedTags(in.Tags) })
	untagLogGroup    = onLogGroup(func(in *sdk.UntagLogGroupInput) []fact { return key("aws:tagkeys", in.Tags...) })
	untagLogResource = onLogGroup(func(in *sdk.UntagResourceInput) []fact { return key("aws:tagkeys", in.TagKeys...) })
)
