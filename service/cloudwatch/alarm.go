package cloudwatch

import (
	"bytes"
	"cmp"
	"context"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/cloudwatch"
	"github.com/aws/aws-sdk-go-v2/service/cloudwatch/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/awsd/protocol"
	"hive/fsm"
	"hive/service/cloudwatch/alarmfsm"
)

// definition is what an alarm was asked for. Its record has it in JSON, without name and tags.
type definition = sdk.PutMetricAlarmInput

// PutMetricAlarm creates an alarm on a metric, or replaces its definition. Its state stays, and its tags do.
func (s *Service) PutMetricAlarm(ctx context.Context, c *principal.Caller, in *sdk.PutMetricAlarmInput) (*sdk.PutMetricAlarmOutput, error) {
	if err := s.checkAlarm(ctx, c, in); err != nil {
		return nil, err
	}
	tags, err := s.steps.Retag(nil, adding(in.Tags))
	if err != nil {
		return nil, err
	}
	stored, err := encodeDefinition(*in)
	if err != nil {
		return nil, err
	}
	random := make([]byte, 9)
	if _, err := io.ReadFull(s.cfg.Rand, random); err != nil {
		return nil, fmt.Errorf("generate an ID: %w", err)
	}
	now := s.cfg.Clock().UnixMilli()
	err = s.steps.Change(ctx, func(d *fsm.Draft) error {
		if err := s.checkActions(d.View(), c, in); err != nil {
			return err
		}
		key := alarmfsm.AlarmKey(account(c), *in.AlarmName)
		x, exists := alarmfsm.Alarms.Read(d, key)
		summary := fmt.Sprintf("Alarm %q updated", *in.AlarmName)
		if !exists {
			summary = fmt.Sprintf("Alarm %q created", *in.AlarmName)
			x = alarmfsm.Alarm{
				ID: alarmfsm.AlarmID("alarm-" + hex.EncodeToString(random)[:17]), Account: account(c), Name: *in.AlarmName, Tags: tags,
				State: string(types.StateValueInsufficientData), Reason: "Unchecked: Initial alarm creation", Judged: now, Turned: now,
			}
		}
		x.Definition, x.Defined, x.Quiet = stored, now, in.ActionsEnabled != nil && !*in.ActionsEnabled
		x.Log(d, alarmfsm.AlarmEvent{Time: now, Kind: string(types.HistoryItemTypeConfigurationUpdate), Summary: summary})
		alarmfsm.Alarms.Save(d, key, x)
		return nil
	})
	return &sdk.PutMetricAlarmOutput{}, err
}

// encodeDefinition leaves out what was not given.
func encodeDefinition(in definition) ([]byte, error) {
	in.AlarmName, in.Tags, in.ActionsEnabled = nil, nil, nil
	raw, err := json.Marshal(in)
	if err != nil {
		return nil, err
	}
	members := map[string]json.RawMessage{}
	if err := json.Unmarshal(raw, &members); err != nil {
		return nil, err
	}
	for name, value := range members {
		if bytes.Equal(value, []byte("null")) || bytes.Equal(value, []byte(`""`)) {
			delete(members, name)
		}
	}
	return json.Marshal(members)
}

func definitionOf(x alarmfsm.Alarm) (out definition, err error) {
	if err := json.Unmarshal(x.Definition, &out); err != nil {
		return out, fmt.Errorf("definition of alarm %s: %w", x.ID, err)
	}
	return out, nil
}

// checkAlarm refuses definitions that no alarm can have.
func (s *Service) checkAlarm(ctx context.Context, c *principal.Caller, in *definition) error {
	for name, given := range map[string]bool{
		"EvaluationWindow": in.EvaluationWindow != nil, "WarmUpConfiguration": in.WarmUpConfiguration != nil, "EvaluationCriteria": in.EvaluationCriteria != nil,
		"EvaluationInterval": in.EvaluationInterval != nil, "ActionConfiguration": in.ActionConfiguration != nil, "ThresholdMetricId": in.ThresholdMetricId != nil,
	} {
		if given {
			return invalid("The parameter %s is not supported. Omit it.", name)
		}
	}
	switch {
	case in.EvaluationPeriods == nil:
		return missing("EvaluationPeriods")
	case in.Threshold == nil:
		return missing("Threshold")
	case math.IsNaN(*in.Threshold) || math.IsInf(*in.Threshold, 0):
		return invalid("The value %v for parameter Threshold is invalid: specify a finite number.", *in.Threshold)
	case in.ComparisonOperator == "":
		return missing("ComparisonOperator")
	case operators[in.ComparisonOperator] == nil:
		return invalid("The value %s for parameter ComparisonOperator is invalid: anomaly detection is not supported.", in.ComparisonOperator)
	case aws.ToInt32(in.DatapointsToAlarm) > *in.EvaluationPeriods:
		return bad("ValidationError", "The alarm must not have more DatapointsToAlarm than EvaluationPeriods.")
	case in.TreatMissingData != nil && !slices.Contains([]string{"breaching", "notBreaching", "ignore", "missing"}, *in.TreatMissingData):
		return invalid("The value %s for parameter TreatMissingData is invalid: specify breaching, notBreaching, ignore or missing.", *in.TreatMissingData)
	case in.EvaluateLowSampleCountPercentile != nil && !slices.Contains([]string{"evaluate", "ignore"}, *in.EvaluateLowSampleCountPercentile):
		return invalid("The value %s for parameter EvaluateLowSampleCountPercentile is invalid: "+
			"specify evaluate or ignore.", *in.EvaluateLowSampleCountPercentile)
	}
	queries, err := queriesOf(in)
	if err != nil {
		return err
	}
	if err := checkQueries(c.Account, queries); err != nil {
		return err
	}
	period := periodOf(queries)
	if span := period * int64(*in.EvaluationPeriods); span > 7*86400 || period < 3600 && span > 86400 {
		return bad("ValidationError", "The alarm must not evaluate more than one day of data, or seven days if its period is an hour or longer.")
	}
	_, err = s.alarmSeries(ctx, c.Account, queries, span{}) // an empty range checks the expressions without data
	return err
}

// queriesOf returns the queries behind an alarm. That of a plain alarm is one query.
func queriesOf(in *definition) ([]types.MetricDataQuery, error) {
	if len(in.Metrics) > 0 {
		if in.MetricName != nil || in.Namespace != nil || in.Period != nil || in.Statistic != "" || in.ExtendedStatistic != nil || len(in.Dimensions) > 0 {
			return nil, bad("ValidationError", "The alarm must have either Metrics or MetricName and its related parameters.")
		}
		shown := 0
		for _, q := range in.Metrics {
			if q.ReturnData == nil || *q.ReturnData {
				shown++
			}
		}
		if shown != 1 {
			return nil, bad("ValidationError", "The alarm must have exactly one element of Metrics with ReturnData true.")
		}
		return in.Metrics, nil
	}
	stat := string(in.Statistic)
	switch {
	case in.MetricName == nil:
		return nil, missing("MetricName")
	case in.Namespace == nil:
		return nil, missing("Namespace")
	case in.Period == nil:
		return nil, missing("Period")
	case stat == "" && in.ExtendedStatistic == nil:
		return nil, bad("MissingParameter", "Must specify either Statistics or ExtendedStatistics.")
	case stat != "" && in.ExtendedStatistic != nil:
		return nil, combination("Statistics and ExtendedStatistics cannot be specified together.")
	case stat == "":
		stat = *in.ExtendedStatistic
	}
	return []types.MetricDataQuery{{Id: aws.String("m1"), MetricStat: &types.MetricStat{
		Metric: &types.Metric{Namespace: in.Namespace, MetricName: in.MetricName, Dimensions: in.Dimensions}, Period: in.Period, Stat: &stat, Unit: in.Unit,
	}}}, nil
}

// periodOf returns the period in which the result of queries has values.
func periodOf(queries []types.MetricDataQuery) int64 {
	period := int64(0)
	for _, q := range queries {
		if q.MetricStat != nil {
			period = max(period, int64(*q.MetricStat.Period))
		} else {
			period = max(period, int64(aws.ToInt32(q.Period)))
		}
	}
	return cmp.Or(period, 60)
}

// DeleteAlarms deletes alarms. Names without an alarm make no difference if there is one with.
func (s *Service) DeleteAlarms(ctx context.Context, c *principal.Caller, in *sdk.DeleteAlarmsInput) (*sdk.DeleteAlarmsOutput, error) {
	return &sdk.DeleteAlarmsOutput{}, s.steps.Change(ctx, func(d *fsm.Draft) error {
		for _, name := range slices.Compact(slices.Sorted(slices.Values(in.AlarmNames))) {
			if _, ok := alarmfsm.Alarms.Read(d, alarmfsm.AlarmKey(account(c), name)); ok {
				alarmfsm.Alarms.Remove(d, alarmfsm.AlarmKey(account(c), name))
			}
		}
		return nil
	})
}

// EnableAlarmActions has alarms do something when their state changes.
func (s *Service) EnableAlarmActions(ctx context.Context, c *principal.Caller, in *sdk.EnableAlarmActionsInput) (*sdk.EnableAlarmActionsOutput, error) {
	return &sdk.EnableAlarmActionsOutput{}, s.quiet(ctx, c, in.AlarmNames, false)
}

// DisableAlarmActions has alarms change their state only.
func (s *Service) DisableAlarmActions(ctx context.Context, c *principal.Caller, in *sdk.DisableAlarmActionsInput) (*sdk.DisableAlarmActionsOutput, error) {
	return &sdk.DisableAlarmActionsOutput{}, s.quiet(ctx, c, in.AlarmNames, true)
}

func (s *Service) quiet(ctx context.Context, c *principal.Caller, names []string, quiet bool) error {
	return s.steps.Change(ctx, func(d *fsm.Draft) error {
		for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
			key := alarmfsm.AlarmKey(account(c), name)
			if x, ok := alarmfsm.Alarms.Read(d, key); ok && x.Quiet != quiet {
				x.Quiet = quiet
				alarmfsm.Alarms.Save(d, key, x)
			}
		}
		return nil
	})
}

// SetAlarmState changes the state of an alarm until it is evaluated again. Its actions are done.
func (s *Service) SetAlarmState(ctx context.Context, c *principal.Caller, in *sdk.SetAlarmStateInput) (*sdk.SetAlarmStateOutput, error) {
	if in.StateReasonData != nil && !json.Valid([]byte(*in.StateReasonData)) {
		return nil, bad("InvalidFormat", "Data was not syntactically valid JSON.")
	}
	return &sdk.SetAlarmStateOutput{}, s.steps.Change(ctx, func(d *fsm.Draft) error {
		x, ok := alarmfsm.Alarms.Read(d, alarmfsm.AlarmKey(account(c), *in.AlarmName))
		if !ok {
			return protocol.Errorf(404, "ResourceNotFound", "The alarm %s does not exist.", *in.AlarmName)
		}
		return s.turn(d, x, verdict{state: string(in.StateValue), reason: *in.StateReason, data: aws.ToString(in.StateReasonData)})
	})
}

func tagIn(t types.Tag) fsm.Tag {
	return fsm.Tag{Key: aws.ToString(t.Key), Value: aws.ToString(t.Value)}
}

func adding(tags []types.Tag) operation.TagChange {
	return operation.TagChange{Add: operation.Each(tags, tagIn)}
}

// alarmName returns the name in an alarm's ARN.
func alarmName(c *principal.Caller, arn string) (string, bool) {
	parts := strings.SplitN(arn, ":", 7)
	if len(parts) != 7 || parts[0] != "arn" || parts[2] != "cloudwatch" || parts[5] != "alarm" || parts[4] != c.Account {
		return "", false
	}
	return parts[6], true
}

func noAlarm(arn string) *protocol.Error {
	return protocol.Errorf(404, "ResourceNotFoundException", "The alarm with the ARN %s does not exist.", arn)
}

// ListTagged implements service.TagSource.
func (s *Service) ListTagged(v *fsm.View, owner fsm.AccountID, visit func(string, []fsm.Tag)) {
	for _, x := range alarmfsm.Alarms.By(v, fsm.ByAccount, string(owner)) {
		visit(x.ARN(s.cfg.Region), x.Tags)
	}
}

// Retag implements service.TagSource.
func (s *Service) Retag(ctx context.Context, c *principal.Caller, arn string, change operation.TagChange) error {
	name, ok := alarmName(c, arn)
	if !ok {
		return noAlarm(arn)
	}
	return s.steps.Change(ctx, func(d *fsm.Draft) (err error) {
		x, ok := alarmfsm.Alarms.Read(d, alarmfsm.AlarmKey(account(c), name))
		if !ok || x.ARN(s.cfg.Region) != arn {
			return noAlarm(arn)
		}
		if x.Tags, err = s.steps.Retag(x.Tags, change); err != nil {
			return err
		}
		alarmfsm.Alarms.Save(d, alarmfsm.AlarmKey(x.Account, x.Name), x)
		return nil
	})
}

// TagResource gives tags to an alarm.
func (s *Service) TagResource(ctx context.Context, c *principal.Caller, in *sdk.TagResourceInput) (*sdk.TagResourceOutput, error) {
	return &sdk.TagResourceOutput{}, s.Retag(ctx, c, *in.ResourceARN, adding(in.Tags))
}

// UntagResource takes tags from an alarm.
func (s *Service) UntagResource(ctx context.Context, c *principal.Caller, in *sdk.UntagResourceInput) (*sdk.UntagResourceOutput, error) {
	return &sdk.UntagResourceOutput{}, s.Retag(ctx, c, *in.ResourceARN, operation.TagChange{Remove: in.TagKeys})
}

// ListTagsForResource returns the tags of an alarm.
func (s *Service) ListTagsForResource(ctx context.Context, c *principal.Caller, in *sdk.ListTagsForResourceInput) (*sdk.ListTagsForResourceOutput, error) {
	out := &sdk.ListTagsForResourceOutput{Tags: []types.Tag{}}
	return out, s.steps.Read(ctx, func(v *fsm.View) error {
		name, _ := alarmName(c, *in.ResourceARN)
		x, ok := alarmfsm.Alarms.Get(v, alarmfsm.AlarmKey(account(c), name))
		if !ok {
			return noAlarm(*in.ResourceARN)
		}
		for _, t := range x.Tags {
			out.Tags = append(out.Tags, types.Tag{Key: aws.String(t.Key), Value: aws.String(t.Value)})
		}
		return nil
	})
}
