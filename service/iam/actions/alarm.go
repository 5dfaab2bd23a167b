package actions

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/cloudwatch"

	"hive/awsd/auth/principal"
	"hive/fsm"
)

func findAlarm(v *fsm.View, owner fsm.AccountID, name string) (record, bool) {
	x, ok := fsm.Alarms.Get(v, fsm.AlarmKey(owner, name))
	return record{tags: x.Tags}, ok
}

func alarmByARN(v *fsm.View, owner fsm.AccountID, arn string) (record, bool) {
	_, name, _ := strings.Cut(arn, ":alarm:")
	return findAlarm(v, owner, name)
}

func (r *request) alarm(name string) target {
	return r.needs.kind("monitoring", "alarm").named(r.env, name)
}

// alarmActions returns the actions for all states of an alarm.
func alarmActions(in *cloudwatch.PutMetricAlarmInput) []string {
	return slices.Concat(in.AlarmActions, in.OKActions, in.InsufficientDataActions)
}

// putMetricAlarm needs iam:CreateServiceLinkedRole for every alarm with EC2 actions, also if the role exists. Source:
// PutMetricAlarm in the CloudWatch API Reference.
func putMetricAlarm(r *request, in *cloudwatch.PutMetricAlarmInput) {
	var tags []fact
	for _, t := range in.Tags {
		tags = append(tags, requestTag(aws.ToString(t.Key), aws.ToString(t.Value))...)
	}
	x := r.alarm(aws.ToString(in.AlarmName))
	r.need(x, tags, key("cloudwatch:alarmactions", alarmActions(in)...))
	if len(tags) > 0 {
		r.needAction("cloudwatch:TagResource", x, tags)
	}
	if len(instanceActions(in)) > 0 {
		r.needLinkedRole(principal.AlarmService)
	}
	r.needInstanceActions(in)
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
func (r *request) needInstanceActions(in *cloudwatch.PutMetricAlarmInput) {
	for _, d := range in.Dimensions {
		if aws.ToString(d.Name) != "InstanceId" {
			continue
		}
		for _, action := range instanceActions(in) {
			r.needNoDeny(action, r.one("instance", d.Value))
		}
	}
}

func setAlarmState(r *request, in *cloudwatch.SetAlarmStateInput) {
	r.needTrigger(aws.ToString(in.AlarmName))
}

func enableAlarmActions(r *request, in *cloudwatch.EnableAlarmActionsInput) {
	for _, name := range in.AlarmNames {
		r.needTrigger(name)
	}
}

// needTrigger adds an alarm whose actions the request can set off.
func (r *request) needTrigger(name string) {
	r.need(r.alarm(name))
	if r.view == nil {
		return
	}
	var in cloudwatch.PutMetricAlarmInput
	x, ok := fsm.Alarms.Get(r.view, fsm.AlarmKey(r.account(), name))
	if ok && json.Unmarshal(x.Definition, &in) == nil { // an alarm that cannot be read does not act either
		r.needInstanceActions(&in)
	}
}
