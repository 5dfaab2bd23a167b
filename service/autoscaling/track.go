package autoscaling

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	"github.com/aws/aws-sdk-go-v2/service/cloudwatch"
	cwtypes "github.com/aws/aws-sdk-go-v2/service/cloudwatch/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/fsm"
	"hive/service/autoscaling/scalingfsm"
	"hive/service/cloudwatch/alarmfsm"
)

// Metrics reads metrics of accounts, and keeps those of groups.
type Metrics interface {
	// PutGroupMetrics keeps the values that the metrics of a group have now.
	PutGroupMetrics(ctx context.Context, account fsm.AccountID, group string, at time.Time, values map[string]float64) error
	GetMetricData(ctx context.Context, c *principal.Caller, in *cloudwatch.GetMetricDataInput) (*cloudwatch.GetMetricDataOutput, error)
}

const (
	// judgeEvery is the time between two looks at the metrics and alarms of policies.
	judgeEvery = time.Minute
	// recent is how old the last value of a metric may be. Instances without detailed monitoring have one in five minutes.
	recent = 10 * time.Minute
	// calm is how long a metric has to be well below its target until a group shrinks.
	calm = 15 * time.Minute
	// wellBelow is the part of a target that a metric must be below then.
	wellBelow  = 0.9
	maxQueries = 500 // of one request
)

// averages are the metrics of instances whose average a group can track.
var averages = map[types.MetricType]string{
	types.MetricTypeASGAverageCPUUtilization: "CPUUtilization", types.MetricTypeASGAverageNetworkIn: "NetworkIn", types.MetricTypeASGAverageNetworkOut: "NetworkOut",
}

// checkTarget refuses configurations that cannot be followed.
func checkTarget(t *types.TargetTrackingConfiguration) error {
	switch {
	case t == nil || t.TargetValue == nil || !(*t.TargetValue > 0) || math.IsInf(*t.TargetValue, 0):
		return invalid("TargetTrackingConfiguration must have a TargetValue above 0.")
	case (t.PredefinedMetricSpecification == nil) == (t.CustomizedMetricSpecification == nil):
		return invalid("Exactly one of PredefinedMetricSpecification or CustomizedMetricSpecification must be specified.")
	case tracksRequests(t):
		_, err := requestQueries(t.PredefinedMetricSpecification)
		return err
	case t.PredefinedMetricSpecification != nil && averages[t.PredefinedMetricSpecification.PredefinedMetricType] == "":
		return invalid("The predefined metric type %s is not supported.", t.PredefinedMetricSpecification.PredefinedMetricType)
	case t.CustomizedMetricSpecification != nil:
		_, err := customQueries(t.CustomizedMetricSpecification)
		return err
	}
	return nil
}

func tracksRequests(t *types.TargetTrackingConfiguration) bool {
	m := t.PredefinedMetricSpecification
	return m != nil && m.PredefinedMetricType == types.MetricTypeALBRequestCountPerTarget
}

var resourceLabel = regexp.MustCompile(`^(app/[^/]+/[^/]+)/(targetgroup/[^/]+/[^/]+)$`)

// requestQueries returns the query of ALBRequestCountPerTarget.
func requestQueries(m *types.PredefinedMetricSpecification) ([]cwtypes.MetricDataQuery, error) {
	label := resourceLabel.FindStringSubmatch(aws.ToString(m.ResourceLabel))
	if label == nil {
		return nil, invalid("ALBRequestCountPerTarget requires a ResourceLabel such as app/NAME/ID/targetgroup/NAME/ID.")
	}
	return customQueries(&types.CustomizedMetricSpecification{
		Namespace: aws.String("AWS/ApplicationELB"), MetricName: aws.String("RequestCountPerTarget"),
		Statistic: types.MetricStatisticSum, Dimensions: []types.MetricDimension{
			{Name: aws.String("LoadBalancer"), Value: &label[1]}, {Name: aws.String("TargetGroup"), Value: &label[2]},
		},
	})
}

// customQueries returns the queries of a customized metric.
func customQueries(m *types.CustomizedMetricSpecification) (out []cwtypes.MetricDataQuery, err error) {
	if len(m.Metrics) == 0 {
		if m.Namespace == nil || m.MetricName == nil || m.Statistic == "" {
			return nil, invalid("CustomizedMetricSpecification must have either Metrics, or Namespace, MetricName and Statistic.")
		}
		stat := &cwtypes.MetricStat{Metric: &cwtypes.Metric{Namespace: m.Namespace, MetricName: m.MetricName}, Period: cmp.Or(m.Period, aws.Int32(60)), Stat: aws.String(string(m.Statistic)), Unit: cwtypes.StandardUnit(aws.ToString(m.Unit))}
		for _, d := range m.Dimensions {
			stat.Metric.Dimensions = append(stat.Metric.Dimensions, cwtypes.Dimension{Name: d.Name, Value: d.Value})
		}
		return []cwtypes.MetricDataQuery{{Id: aws.String("m1"), MetricStat: stat}}, nil
	}
	raw, err := json.Marshal(m.Metrics) // both services have types of their own for the same structure
	if err == nil {
		err = json.Unmarshal(raw, &out)
	}
	for i := range out {
		if s := out[i].MetricStat; s != nil && s.Period == nil {
			s.Period = aws.Int32(60)
		}
	}
	return out, err
}

// alarm is an alarm of CloudWatch with what it was asked for.
type alarm struct {
	alarmfsm.Alarm
	def cloudwatch.PutMetricAlarmInput
}

// callers returns the alarms that have a policy carried out in some state.
func callers(v *fsm.View, p *scalingfsm.ScalingPart, region string) (out []alarm) {
	arn := p.ARN(region)
	for _, x := range alarmfsm.Alarms.Scan(v, alarmfsm.AlarmKey(p.Account, "")) {
		a := alarm{Alarm: x}
		if err := json.Unmarshal(x.Definition, &a.def); err == nil && slices.Contains(slices.Concat(a.def.AlarmActions, a.def.OKActions, a.def.InsufficientDataActions), arn) {
			out = append(out, a)
		}
	}
	return out
}

// calls tells whether the alarm has a policy carried out in its present state.
func (a *alarm) calls(arn string) bool {
	return !a.Quiet && slices.Contains(map[string][]string{"ALARM": a.def.AlarmActions, "OK": a.def.OKActions, "INSUFFICIENT_DATA": a.def.InsufficientDataActions}[a.State], arn)
}

// latest returns the average, the minimum or the maximum of the last values of an alarm's metric: of as many as the alarm evaluates.
func (s *Service) latest(ctx context.Context, a *alarm, aggregation string) (float64, bool, error) {
	queries, d := a.def.Metrics, &a.def
	if len(queries) == 0 {
		queries = []cwtypes.MetricDataQuery{{Id: aws.String("m1"), MetricStat: &cwtypes.MetricStat{
			Metric: &cwtypes.Metric{Namespace: d.Namespace, MetricName: d.MetricName, Dimensions: d.Dimensions}, Period: d.Period, Stat: cmp.Or(operation.Optional(string(d.Statistic)), d.ExtendedStatistic), Unit: d.Unit,
		}}}
	}
	periods := max(int(aws.ToInt32(d.EvaluationPeriods)), 1)
	values, err := s.values(ctx, a.Account, queries, max(recent, time.Duration(periods+2)*time.Duration(aws.ToInt32(d.Period))*time.Second))
	if err != nil || len(values) == 0 || len(values[0]) == 0 {
		return 0, false, err
	}
	last := values[0][:min(periods, len(values[0]))]
	switch aggregation {
	case "Minimum":
		return slices.Min(last), true, nil
	case "Maximum":
		return slices.Max(last), true, nil
	}
	sum := 0.0
	for _, value := range last {
		sum += value
	}
	return sum / float64(len(last)), true, nil
}

// values returns what queries find in the time up to now, the newest value first.
func (s *Service) values(ctx context.Context, owner fsm.AccountID, queries []cwtypes.MetricDataQuery, within time.Duration) (out [][]float64, err error) {
	now := s.cfg.Clock()
	period := int64(60)
	for _, q := range queries {
		if q.MetricStat != nil {
			period = max(period, int64(*q.MetricStat.Period))
		}
	}
	start := time.Unix(now.Add(-within).Unix()/period*period, 0) // the same periods as an alarm's
	for some := range slices.Chunk(queries, maxQueries) {
		found, err := s.cfg.Metrics.GetMetricData(ctx, principal.RootOf(string(owner), s.cfg.Region), &cloudwatch.GetMetricDataInput{StartTime: &start, EndTime: &now, MetricDataQueries: some})
		if err != nil {
			return nil, err
		}
		for _, r := range found.MetricDataResults {
			out = append(out, r.Values)
		}
	}
	return out, nil
}

// tracked returns the last value of the metric that a group follows, and its highest one while the group could have become smaller. ok is false
// if it has none.
func (s *Service) tracked(ctx context.Context, g *scalingfsm.ScalingGroup, members []scalingfsm.ScalingMember, t *types.TargetTrackingConfiguration) (last, high float64, ok bool, err error) {
	var queries []cwtypes.MetricDataQuery
	if m := t.CustomizedMetricSpecification; m != nil {
		if queries, err = customQueries(m); err != nil {
			return 0, 0, false, err
		}
	} else if tracksRequests(t) {
		if queries, err = requestQueries(t.PredefinedMetricSpecification); err != nil {
			return 0, 0, false, err
		}
	} else {
		for i, m := range members {
			queries = append(queries, cwtypes.MetricDataQuery{Id: aws.String("m" + strconv.Itoa(i)), MetricStat: &cwtypes.MetricStat{
				Metric: &cwtypes.Metric{
					Namespace: aws.String("AWS/EC2"), MetricName: aws.String(averages[t.PredefinedMetricSpecification.PredefinedMetricType]),
					Dimensions: []cwtypes.Dimension{{Name: aws.String("InstanceId"), Value: aws.String(string(m.Instance))}},
				}, Period: aws.Int32(60), Stat: aws.String("Average"),
			}})
		}
	}
	if len(queries) == 0 {
		return 0, 0, false, nil
	}
	values, err := s.values(ctx, g.Account, queries, calm)
	n := 0.0
	for _, of := range values {
		if len(of) > 0 {
			n, last, high = n+1, last+of[0], high+slices.Max(of)
		}
	}
	return last / n, high / n, n > 0, err
}

// judge has the policies of a group carried out that its alarms and metrics ask for.
func (s *Service) judge(ctx context.Context, g *scalingfsm.ScalingGroup) error {
	var policies []scalingfsm.ScalingPart
	var members []scalingfsm.ScalingMember
	called := map[string][]alarm{}
	err := s.cfg.Control.View(func(v *fsm.View) error {
		policies = partsOf(v, g, scalingfsm.ScalingPolicy)
		for _, p := range policies {
			called[p.Name] = slices.DeleteFunc(callers(v, &p, s.cfg.Region), func(a alarm) bool { return !a.calls(p.ARN(s.cfg.Region)) })
		}
		for _, m := range scalingfsm.ScalingMembers.By(v, fsm.ByScalingGroup, string(g.ID)) {
			if m.State == inService {
				members = append(members, m)
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	want, why := int32(-1), ""
	var forecast int32
	var unpredicted error // it must not keep the other policies from reacting
	for _, p := range policies {
		x, err := read[sdk.PutScalingPolicyInput](&p)
		if err != nil {
			return err
		}
		switch {
		case x.Enabled != nil && !*x.Enabled:
		case *x.PolicyType == predictive:
			n, err := s.predict(ctx, &p, x.PredictiveScalingConfiguration)
			forecast, unpredicted = max(forecast, n), errors.Join(unpredicted, err)
		case *x.PolicyType == tracking:
			n, reason, err := s.aim(ctx, g, members, &p, &x)
			if err != nil {
				return err
			}
			if n > want { // of several policies, the one that wants most instances decides
				want, why = n, reason
			}
		case len(called[p.Name]) > 0:
			if err := s.answer(ctx, &p, &x, &called[p.Name][0]); err != nil {
				return err
			}
		}
	}
	if want < 0 || want == g.Desired {
		return unpredicted
	}
	err = s.steps.Change(ctx, func(d *fsm.Draft) error {
		l, err := s.see(d, g.Account, g.Name)
		if err != nil || l.ScalingGroup.ID != g.ID || l.Desired != g.Desired || l.Ending || l.suspended(alarmed) {
			return err
		}
		l.resize(max(min(max(want, forecast), l.Max), l.Min), why)
		l.save()
		return nil
	})
	return errors.Join(err, unpredicted)
}

// alarmed is the process that follows alarms and metrics.
const alarmed = "AlarmNotification"

// answer carries out a policy that an alarm asks for, again each minute as long as the alarm stays in its state, except while the group cools.
func (s *Service) answer(ctx context.Context, p *scalingfsm.ScalingPart, x *sdk.PutScalingPolicyInput, a *alarm) error {
	breach := 0.0
	if *x.PolicyType == stepwise {
		value, ok, err := s.latest(ctx, a, aws.ToString(x.MetricAggregationType))
		if err != nil || !ok || a.def.Threshold == nil {
			return err
		}
		breach = value - *a.def.Threshold
	}
	return s.steps.Change(ctx, func(d *fsm.Draft) error {
		now, ok := scalingfsm.ScalingParts.Read(d, p.Key())
		l, err := s.see(d, p.Account, p.GroupName)
		if err != nil || !ok || now.ID != p.ID || l.Ending || l.suspended(alarmed) || l.now.Sub(time.UnixMilli(l.Scaled)) < l.warmup(x) {
			return err
		}
		l.carryOut(x, breach, fmt.Sprintf("a monitor alarm %s in state %s triggered policy %s", a.Name, a.State, p.Name))
		return nil
	})
}

// aim returns the size by which a metric would come to its target, and why.
func (s *Service) aim(ctx context.Context, g *scalingfsm.ScalingGroup, members []scalingfsm.ScalingMember, p *scalingfsm.ScalingPart, x *sdk.PutScalingPolicyInput) (int32, string, error) {
	l := look{ScalingGroup: *g, now: s.cfg.Clock()}
	var err error
	if l.def, err = decode(g); err != nil {
		return 0, "", err
	}
	since := l.now.Sub(time.UnixMilli(g.Scaled))
	if since < l.warmup(x) {
		return g.Desired, "", nil
	}
	t := x.TargetTrackingConfiguration
	last, high, ok, err := s.tracked(ctx, g, members, t)
	if err != nil || !ok {
		return g.Desired, "", err
	}
	value := last
	if last <= *t.TargetValue {
		if value = high; high >= wellBelow**t.TargetValue || since < calm || aws.ToBool(t.DisableScaleIn) {
			return g.Desired, "", nil
		}
	}
	l.members = members
	n := math.Ceil(float64(max(l.size(), 1)) * value / *t.TargetValue)
	why := fmt.Sprintf("the target tracking policy %s, whose metric was %.4g for a target of %.4g,", p.Name, value, *t.TargetValue)
	if last > *t.TargetValue {
		return max(g.Desired, int32(min(n, math.MaxInt32/2))), why, nil
	}
	return min(g.Desired, int32(max(n, 0))), why, nil
}
