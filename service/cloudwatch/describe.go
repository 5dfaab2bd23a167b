package cloudwatch

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/cloudwatch"
	"github.com/aws/aws-sdk-go-v2/service/cloudwatch/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/fsm"
	"hive/service/cloudwatch/alarmfsm"
)

// DescribeAlarms describes the account's alarms, in order of name.
func (s *Service) DescribeAlarms(ctx context.Context, c *principal.Caller, in *sdk.DescribeAlarmsInput) (*sdk.DescribeAlarmsOutput, error) {
	out := &sdk.DescribeAlarmsOutput{MetricAlarms: []types.MetricAlarm{}, CompositeAlarms: []types.CompositeAlarm{}}
	switch {
	case len(in.AlarmNames) > 0 && in.AlarmNamePrefix != nil:
		return nil, combination("The parameters AlarmNames and AlarmNamePrefix are mutually exclusive and you have specified more than one.")
	case in.ChildrenOfAlarmName != nil || in.ParentsOfAlarmName != nil:
		return out, nil // without composite alarms, no alarm has parents or children
	case len(in.AlarmTypes) > 0 && !slices.Contains(in.AlarmTypes, types.AlarmTypeMetricAlarm):
		return out, nil
	}
	page, err := s.steps.Page(in.NextToken, in.MaxRecords, 50)
	if err != nil {
		return nil, err
	}
	err = s.steps.Read(ctx, func(v *fsm.View) error {
		var rows []alarmfsm.Alarm
		var shown []types.MetricAlarm
		for _, x := range alarmfsm.Alarms.Scan(v, alarmfsm.AlarmKey(account(c), aws.ToString(in.AlarmNamePrefix))) {
			if len(in.AlarmNames) > 0 && !slices.Contains(in.AlarmNames, x.Name) || in.StateValue != "" && string(in.StateValue) != x.State {
				continue
			}
			rows = append(rows, x)
		}
		if in.ActionPrefix != nil {
			rows = slices.DeleteFunc(rows, func(x alarmfsm.Alarm) bool {
				d, err := definitionOf(x)
				all := slices.Concat(d.AlarmActions, d.OKActions, d.InsufficientDataActions)
				return err != nil || !slices.ContainsFunc(all, func(a string) bool { return strings.HasPrefix(a, *in.ActionPrefix) })
			})
		}
		rows, out.NextToken = operation.Cut(page, rows, func(x alarmfsm.Alarm) string { return x.Name })
		for _, x := range rows {
			a, err := s.alarmOut(x)
			if err != nil {
				return err
			}
			shown = append(shown, a)
		}
		out.MetricAlarms = append(out.MetricAlarms[:0], shown...)
		return nil
	})
	return out, err
}

func (s *Service) alarmOut(x alarmfsm.Alarm) (types.MetricAlarm, error) {
	d, err := definitionOf(x)
	return types.MetricAlarm{
		AlarmName: &x.Name, AlarmArn: aws.String(x.ARN(s.cfg.Region)), ActionsEnabled: aws.Bool(!x.Quiet), AlarmConfigurationUpdatedTimestamp: operation.Time(x.Defined),
		StateValue: types.StateValue(x.State), StateReason: &x.Reason, StateReasonData: operation.Optional(x.ReasonData), StateUpdatedTimestamp: operation.Time(x.Judged), StateTransitionedTimestamp: operation.Time(x.Turned),
		AlarmDescription: d.AlarmDescription, AlarmActions: texts(d.AlarmActions), OKActions: texts(d.OKActions), InsufficientDataActions: texts(d.InsufficientDataActions),
		MetricName: d.MetricName, Namespace: d.Namespace, Statistic: d.Statistic, ExtendedStatistic: d.ExtendedStatistic, Dimensions: append([]types.Dimension{}, d.Dimensions...),
		Period: d.Period, Unit: d.Unit, EvaluationPeriods: d.EvaluationPeriods, DatapointsToAlarm: d.DatapointsToAlarm, Threshold: d.Threshold,
		ComparisonOperator: d.ComparisonOperator, TreatMissingData: d.TreatMissingData, EvaluateLowSampleCountPercentile: d.EvaluateLowSampleCountPercentile, Metrics: d.Metrics,
	}, err
}

// texts makes a list that is in the answer even if it is empty.
func texts(all []string) []string { return append([]string{}, all...) }

// DescribeAlarmsForMetric describes the alarms on one metric.
func (s *Service) DescribeAlarmsForMetric(ctx context.Context, c *principal.Caller, in *sdk.DescribeAlarmsForMetricInput) (*sdk.DescribeAlarmsForMetricOutput, error) {
	want, err := seriesOf(c.Account, &types.Metric{Namespace: in.Namespace, MetricName: in.MetricName, Dimensions: in.Dimensions})
	if err != nil {
		return nil, err
	}
	out := &sdk.DescribeAlarmsForMetricOutput{MetricAlarms: []types.MetricAlarm{}}
	return out, s.steps.Read(ctx, func(v *fsm.View) error {
		out.MetricAlarms = out.MetricAlarms[:0]
		for _, x := range alarmfsm.Alarms.Scan(v, alarmfsm.AlarmKey(account(c), "")) {
			a, err := s.alarmOut(x)
			if err != nil {
				return err
			}
			if a.MetricName == nil || in.Statistic != "" && in.Statistic != a.Statistic || in.ExtendedStatistic != nil && *in.ExtendedStatistic != aws.ToString(a.ExtendedStatistic) ||
				in.Period != nil && *in.Period != *a.Period || in.Unit != "" && in.Unit != a.Unit {
				continue
			}
			if has, err := seriesOf(c.Account, &types.Metric{Namespace: a.Namespace, MetricName: a.MetricName, Dimensions: a.Dimensions}); err == nil && has.Same(want) {
				out.MetricAlarms = append(out.MetricAlarms, a)
			}
		}
		return nil
	})
}

// event is an item of a history with the name of its alarm.
type event struct {
	alarmfsm.AlarmEvent
	name, key string
}

// DescribeAlarmHistory returns what has happened to alarms, the newest first unless the caller asks for the other order.
func (s *Service) DescribeAlarmHistory(ctx context.Context, c *principal.Caller, in *sdk.DescribeAlarmHistoryInput) (*sdk.DescribeAlarmHistoryOutput, error) {
	if in.AlarmContributorId != nil {
		return nil, invalid("The parameter AlarmContributorId is not supported. Omit it.")
	}
	page, err := s.steps.Page(in.NextToken, in.MaxRecords, 100)
	if err != nil {
		return nil, err
	}
	var rows []event
	err = s.steps.Read(ctx, func(v *fsm.View) error {
		rows = nil
		for _, x := range alarmfsm.Alarms.Scan(v, alarmfsm.AlarmKey(account(c), "")) {
			if in.AlarmName != nil && *in.AlarmName != x.Name {
				continue
			}
			for _, e := range alarmfsm.HistoryOf(v, x.ID) {
				if at := time.UnixMilli(e.Time); in.HistoryItemType != "" && string(in.HistoryItemType) != e.Kind || in.StartDate != nil && at.Before(*in.StartDate) || in.EndDate != nil && at.After(*in.EndDate) {
					continue
				}
				rows = append(rows, event{e, x.Name, historyKey(e, x.Name, in.ScanBy == types.ScanByTimestampAscending)})
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	slices.SortStableFunc(rows, func(a, b event) int { return strings.Compare(a.key, b.key) })
	out := &sdk.DescribeAlarmHistoryOutput{AlarmHistoryItems: []types.AlarmHistoryItem{}}
	rows, out.NextToken = operation.Cut(page, rows, func(e event) string { return e.key })
	for _, e := range rows {
		out.AlarmHistoryItems = append(out.AlarmHistoryItems, types.AlarmHistoryItem{
			AlarmName: &e.name, AlarmType: types.AlarmTypeMetricAlarm, Timestamp: operation.Time(e.Time), HistoryItemType: types.HistoryItemType(e.Kind), HistorySummary: &e.Summary, HistoryData: operation.Optional(e.Data),
		})
	}
	return out, nil
}

// historyKey orders items by time, and tells those of the same time apart.
func historyKey(e alarmfsm.AlarmEvent, name string, ascending bool) string {
	at := e.Time
	if !ascending {
		at = 1<<62 - at
	}
	return fmt.Sprintf("%016x %s %016x %s", at, name, e.Rev, e.Kind)
}
