package cloudwatch

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/cloudwatch/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/awsd/protocol"
	"hive/fsm"
	"hive/service/autoscaling/scalingfsm"
	"hive/service/cloudwatch/alarmfsm"
)

// Actions does what alarms ask for.
type Actions interface {
	// Instance stops, terminates, reboots or recovers an instance of an account. done is false if it takes longer.
	Instance(ctx context.Context, account fsm.AccountID, id, what string) (done bool, err error)
	// Tell sends a message to a notification target.
	Tell(ctx context.Context, target fsm.NotificationTarget, body []byte) error
	// Publish sends a message to a topic for the alarm with an ARN.
	Publish(ctx context.Context, alarm, topic, subject string, body []byte) error
}

// patience is how long an action is tried.
const patience = 15 * time.Minute

// action is one that an ARN names: of an instance, a message to a topic or a notification target, or a scaling policy.
type action struct{ instance, topic, policy string }

// actionOf reads arn:aws:automate:REGION:ec2:stop, arn:aws:sns:REGION:ACCOUNT:TARGET and the ARNs of scaling policies.
func (s *Service) actionOf(owner fsm.AccountID, arn string) (action, error) {
	parts := strings.Split(arn, ":")
	if len(parts) < 6 || parts[0] != "arn" {
		return action{}, bad("ValidationError", "Invalid arn syntax: %s", arn)
	}
	switch {
	case parts[2] == "automate" && len(parts) == 6 && parts[4] == "ec2" && slices.Contains([]string{"stop", "terminate", "reboot", "recover"}, parts[5]):
		return action{instance: parts[5]}, nil
	case parts[2] == "sns" && len(parts) == 6 && (parts[4] == string(owner) || parts[4] == ""):
		return action{topic: parts[5]}, nil
	case parts[2] == "autoscaling" && parts[4] == string(owner) && parts[5] == "scalingPolicy":
		return action{policy: arn}, nil
	}
	return action{}, bad("ValidationError", "The action %s is not supported: specify arn:aws:automate:%s:ec2:stop, "+
		"terminate, reboot or recover, the ARN of a scaling policy, or that of a topic or a notification target, "+
		"arn:aws:sns:%s:%s:NAME.", arn, s.cfg.Region, s.cfg.Region, owner)
}

// checkActions refuses actions that could not be done.
func (s *Service) checkActions(v *fsm.View, c *principal.Caller, in *definition) error {
	for _, arn := range slices.Concat(in.AlarmActions, in.OKActions, in.InsufficientDataActions) {
		a, err := s.actionOf(account(c), arn)
		if err != nil {
			return err
		}
		if a.instance != "" {
			id := instanceOf(in)
			if i, ok := fsm.Instances.Get(v, fsm.InstanceID(id)); id == "" || !ok || i.Account != account(c) {
				return bad("ValidationError", "The action %s requires an alarm on a metric of one of your instances, with the dimension InstanceId.", arn)
			}
			continue
		}
		if a.policy != "" {
			if _, ok := scalingfsm.ScalingPolicyOf(v, account(c), arn); !ok {
				return bad("ValidationError", "The action %s does not refer to a scaling policy.", arn)
			}
			continue
		}
		if _, ok := targetOf(v, account(c), a.topic); !ok && !fsm.HasDestination(v, s.cfg.Region, account(c), arn) {
			return bad("ValidationError", "The action %s does not refer to a topic or a notification target. Create the topic first.", arn)
		}
	}
	return nil
}

func targetOf(v *fsm.View, owner fsm.AccountID, name string) (fsm.NotificationTarget, bool) {
	t, ok := fsm.NotificationTargets.Get(v, name)
	return t, ok && (t.Account == "" || t.Account == owner)
}

// instanceOf returns the instance that an alarm is about, or "".
func instanceOf(in *definition) string {
	for _, d := range in.Dimensions {
		if aws.ToString(d.Name) == "InstanceId" {
			return aws.ToString(d.Value)
		}
	}
	return ""
}

// settle does the actions that an alarm owes. Those that take longer, or fail, stay owed for a while.
func (s *Service) settle(ctx context.Context, x alarmfsm.Alarm) {
	late := s.cfg.Clock().UnixMilli()-x.Turned > patience.Milliseconds()
	for _, arn := range x.Owed {
		done, err := s.act(ctx, x, arn)
		if ctx.Err() != nil || !done && !late {
			if err != nil {
				s.cfg.Log.WarnContext(ctx, "alarm action failed; will retry", "alarm", x.Name, "account", x.Account, "action", arn, "err", err)
			}
			continue
		}
		summary := "Successfully executed action " + arn
		if err != nil || !done {
			summary = "Failed to execute action " + arn
		}
		err = s.steps.Change(ctx, func(d *fsm.Draft) error {
			now, ok := alarmfsm.Alarms.Read(d, alarmfsm.AlarmKey(x.Account, x.Name))
			i := slices.Index(now.Owed, arn)
			if !ok || now.ID != x.ID || now.Turned != x.Turned || i < 0 {
				return nil
			}
			now.Owed = slices.Delete(slices.Clone(now.Owed), i, i+1)
			now.Log(d, alarmfsm.AlarmEvent{Time: s.cfg.Clock().UnixMilli(), Kind: string(types.HistoryItemTypeAction), Summary: summary})
			alarmfsm.Alarms.Save(d, alarmfsm.AlarmKey(now.Account, now.Name), now)
			return nil
		})
		if err != nil && ctx.Err() == nil {
			s.cfg.Log.WarnContext(ctx, "cannot record a completed alarm action", "alarm", x.Name, "err", err)
		}
	}
}

func (s *Service) act(ctx context.Context, x alarmfsm.Alarm, arn string) (done bool, err error) {
	a, err := s.actionOf(x.Account, arn)
	if err != nil {
		return true, err
	}
	d, err := definitionOf(x)
	if err != nil {
		return true, err
	}
	if a.instance != "" {
		return s.cfg.Actions.Instance(ctx, x.Account, instanceOf(&d), a.instance)
	}
	if a.policy != "" {
		return true, nil // Auto Scaling reads the state of alarms by itself, for as long as it lasts
	}
	return s.tell(ctx, x, &d, arn, a.topic)
}

// tell sends an alarm's message to the topic with an ARN, or else to the notification target with its name.
func (s *Service) tell(ctx context.Context, x alarmfsm.Alarm, d *definition, arn, name string) (done bool, err error) {
	body, err := s.message(x, d)
	if err != nil {
		return true, err
	}
	var target fsm.NotificationTarget
	var isTopic, isTarget bool
	err = s.cfg.Control.View(func(v *fsm.View) error {
		isTopic = fsm.HasDestination(v, s.cfg.Region, x.Account, arn)
		target, isTarget = targetOf(v, x.Account, name)
		return nil
	})
	switch {
	case err != nil:
	case isTopic:
		subject := fmt.Sprintf(`%s: "%s" in %s`, x.State, x.Name, s.cfg.Region)
		err = s.cfg.Actions.Publish(ctx, x.ARN(s.cfg.Region), arn, subject, body)
	case isTarget:
		err = s.cfg.Actions.Tell(ctx, target, body)
	default:
		return true, fmt.Errorf("the topic or notification target %s no longer exists", name)
	}
	return err == nil || protocol.IsFinal(err), err
}

// snsStatistics are the names of statistics in messages.
var snsStatistics = map[types.Statistic]string{
	types.StatisticSampleCount: "SAMPLE_COUNT", types.StatisticAverage: "AVERAGE", types.StatisticSum: "SUM", types.StatisticMinimum: "MINIMUM", types.StatisticMaximum: "MAXIMUM",
}

// message is what CloudWatch sends to topics.
func (s *Service) message(x alarmfsm.Alarm, d *definition) ([]byte, error) {
	dimensions := []map[string]*string{}
	for _, x := range d.Dimensions {
		dimensions = append(dimensions, map[string]*string{"name": x.Name, "value": x.Value})
	}
	trigger := map[string]any{
		"MetricName": d.MetricName, "Namespace": d.Namespace, "Unit": operation.Optional(string(d.Unit)), "Dimensions": dimensions, "Period": d.Period,
		"StatisticType": "Statistic", "Statistic": snsStatistics[d.Statistic],
		"EvaluationPeriods": d.EvaluationPeriods, "DatapointsToAlarm": d.DatapointsToAlarm, "ComparisonOperator": d.ComparisonOperator, "Threshold": d.Threshold,
		"TreatMissingData": aws.ToString(d.TreatMissingData), "Metrics": d.Metrics,
	}
	if d.ExtendedStatistic != nil {
		trigger["StatisticType"], trigger["ExtendedStatistic"] = "ExtendedStatistic", *d.ExtendedStatistic
	}
	return json.Marshal(map[string]any{
		"AlarmName": x.Name, "AlarmDescription": d.AlarmDescription, "AWSAccountId": x.Account,
		"AlarmConfigurationUpdatedTimestamp": time.UnixMilli(x.Defined).UTC().Format("2006-01-02T15:04:05.000-0700"),
		"NewStateValue":                      x.State, "NewStateReason": x.Reason,
		"StateChangeTime": time.UnixMilli(x.Turned).UTC().Format("2006-01-02T15:04:05.000-0700"),
		"Region":          s.cfg.Region, "AlarmArn": x.ARN(s.cfg.Region),
		"OldStateValue": x.Before, "OKActions": texts(d.OKActions), "AlarmActions": texts(d.AlarmActions), "InsufficientDataActions": texts(d.InsufficientDataActions), "Trigger": trigger,
	})
}
