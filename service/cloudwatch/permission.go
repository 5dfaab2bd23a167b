package cloudwatch

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/cloudwatch"

	"hive/awsd/auth/principal"
	"hive/fsm"
	"hive/service/cloudwatch/alarmfsm"
	"hive/service/iam/actions"
)

// permissions completes the rows of service/iam/actions/data/monitoring.txt.
var permissions = &actions.Rules{
	Service: "monitoring",
	Finders: map[string]actions.Finder{
		"alarm": {Name: findAlarm, ARN: alarmByARN},
	},
	Operations: map[string]actions.Rule{
		"EnableAlarmActions": actions.RuleOf(enableAlarmActions),
		"PutMetricAlarm":     actions.RuleOf(putMetricAlarm),
		"SetAlarmState":      actions.RuleOf(setAlarmState),
	},
}

func findAlarm(v *fsm.View, owner fsm.AccountID, name string) (actions.Record, bool) {
	x, ok := alarmfsm.Alarms.Get(v, alarmfsm.AlarmKey(owner, name))
	return actions.Record{Tags: x.Tags}, ok
}

func alarmByARN(v *fsm.View, owner fsm.AccountID, arn string) (actions.Record, bool) {
	_, name, _ := strings.Cut(arn, ":alarm:")
	return findAlarm(v, owner, name)
}

func alarmTarget(r *actions.Request, name string) actions.Target {
	return r.Named(r.Kind("monitoring", "alarm"), name)
}

// alarmActions returns the actions for all states of an alarm.
func alarmActions(in *cloudwatch.PutMetricAlarmInput) []string {
	return slices.Concat(in.AlarmActions, in.OKActions, in.InsufficientDataActions)
}

// putMetricAlarm needs iam:CreateServiceLinkedRole for every alarm with EC2 actions, also if the role exists. Source:
// PutMetricAlarm in the CloudWatch API Reference.
func putMetricAlarm(r *actions.Request, in *cloudwatch.PutMetricAlarmInput) {
	var tags []actions.Fact
	for _, t := range in.Tags {
		tags = append(tags, actions.RequestTag(aws.ToString(t.Key), aws.ToString(t.Value))...)
	}
	x := alarmTarget(r, aws.ToString(in.AlarmName))
	r.Need(x, tags, actions.Key("cloudwatch:alarmactions", alarmActions(in)...))
	if len(tags) > 0 {
		r.NeedAction("cloudwatch:TagResource", x, tags)
	}
	if len(instanceActions(in)) > 0 {
		r.NeedLinkedRole(principal.AlarmService)
	}
	needInstanceActions(r, in)
}

// instanceActions returns the permissions that correspond to an alarm's EC2 actions.
func instanceActions(in *cloudwatch.PutMetricAlarmInput) (out []string) {
	for _, arn := range alarmActions(in) {
		parts := strings.Split(arn, ":")
		if len(parts) != 6 || parts[2] != "automate" {
			continue
		}
		switch parts[5] {
		case "terminate":
			out = append(out, "ec2:TerminateInstances")
		case "reboot":
			out = append(out, "ec2:RebootInstances")
		case "recover":
			out = append(out, "ec2:StopInstances", "ec2:StartInstances")
		default:
			out = append(out, "ec2:StopInstances")
		}
	}
	return out
}

// needInstanceActions keeps a caller from having an alarm do to an instance what the caller is denied.
func needInstanceActions(r *actions.Request, in *cloudwatch.PutMetricAlarmInput) {
	for _, d := range in.Dimensions {
		if aws.ToString(d.Name) != "InstanceId" {
			continue
		}
		for _, action := range instanceActions(in) {
			r.NeedNoDeny(action, r.EC2("instance", d.Value))
		}
	}
}

func setAlarmState(r *actions.Request, in *cloudwatch.SetAlarmStateInput) {
	needTrigger(r, aws.ToString(in.AlarmName))
}

func enableAlarmActions(r *actions.Request, in *cloudwatch.EnableAlarmActionsInput) {
	for _, name := range in.AlarmNames {
		needTrigger(r, name)
	}
}

// needTrigger adds an alarm whose actions the request can set off.
func needTrigger(r *actions.Request, name string) {
	r.Need(alarmTarget(r, name))
	if r.View == nil {
		return
	}
	var in cloudwatch.PutMetricAlarmInput
	x, ok := alarmfsm.Alarms.Get(r.View, alarmfsm.AlarmKey(r.Account(), name))
	if ok && json.Unmarshal(x.Definition, &in) == nil { // an alarm that cannot be read does not act either
		needInstanceActions(r, &in)
	}
}
