package autoscaling

import (
	"cmp"
	"context"
	"math"
	"slices"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	"github.com/aws/aws-sdk-go-v2/service/cloudwatch"
	cwtypes "github.com/aws/aws-sdk-go-v2/service/cloudwatch/types"

	"hive/awsd/auth/principal"
	"hive/ec2/launchtemplate"
	"hive/fsm"
	"hive/service/autoscaling/scalingfsm"
)

const (
	day             = 24 * time.Hour
	forecastDays    = 14 // of history behind a forecast
	forecastAhead   = 2 * day
	maxForecastSpan = 30 * day
	// capacityMetric is published for every group with a predictive policy.
	capacityMetric = "GroupInServiceCapacity"
)

// pairedMetrics has the scaling metric of each predefined pair.
var pairedMetrics = map[types.PredefinedMetricPairType]types.MetricType{
	types.PredefinedMetricPairTypeASGCPUUtilization: types.MetricTypeASGAverageCPUUtilization,
	types.PredefinedMetricPairTypeASGNetworkIn:      types.MetricTypeASGAverageNetworkIn,
	types.PredefinedMetricPairTypeASGNetworkOut:     types.MetricTypeASGAverageNetworkOut,
	types.PredefinedMetricPairTypeALBRequestCount:   types.MetricTypeALBRequestCountPerTarget,
}

// checkPrediction refuses a configuration that cannot be followed, and fills in its defaults.
func checkPrediction(c *types.PredictiveScalingConfiguration) error {
	switch {
	case c == nil || len(c.MetricSpecifications) != 1 || !(aws.ToFloat64(c.MetricSpecifications[0].TargetValue) > 0):
		return invalid("A policy of type %s must have one metric specification with a TargetValue above 0.", predictive)
	case aws.ToInt32(c.SchedulingBufferTime) > 3600:
		return invalid("A policy of type %s must have a SchedulingBufferTime of at most 3600.", predictive)
	}
	c.Mode = cmp.Or(c.Mode, types.PredictiveScalingModeForecastOnly)
	_, err := scalingQueries("", &c.MetricSpecifications[0])
	return err
}

// scalingQueries returns the queries of the metric that a predictive policy keeps at its target.
func scalingQueries(group string, m *types.PredictiveScalingMetricSpecification) (
	out []cwtypes.MetricDataQuery, err error,
) {
	var named types.PredefinedMetricSpecification
	switch pair, one := m.PredefinedMetricPairSpecification, m.PredefinedScalingMetricSpecification; {
	case m.CustomizedScalingMetricSpecification != nil:
		err = launchtemplate.Convert(m.CustomizedScalingMetricSpecification.MetricDataQueries, &out)
		return out, err
	case pair != nil:
		named.PredefinedMetricType, named.ResourceLabel = pairedMetrics[pair.PredefinedMetricType], pair.ResourceLabel
	case one != nil:
		named.PredefinedMetricType, named.ResourceLabel = types.MetricType(one.PredefinedMetricType), one.ResourceLabel
	default:
		return nil, invalid("A policy of type %s must have a scaling metric or a metric pair.", predictive)
	}
	if name := averages[named.PredefinedMetricType]; name != "" {
		return groupQueries("AWS/EC2", name, group)
	}
	if out, err = requestQueries(&named); err != nil {
		return nil, err
	}
	out[0].ReturnData = new(false)
	return append(out, cwtypes.MetricDataQuery{Id: new("perMinute"), Expression: new(*out[0].Id + "/60")}), nil
}

func capacityQueries(group string, m *types.PredictiveScalingMetricSpecification) (
	out []cwtypes.MetricDataQuery, err error,
) {
	if custom := m.CustomizedCapacityMetricSpecification; custom != nil {
		err = launchtemplate.Convert(custom.MetricDataQueries, &out)
		return out, err
	}
	return groupQueries("AWS/AutoScaling", capacityMetric, group)
}

func groupQueries(namespace, name, group string) ([]cwtypes.MetricDataQuery, error) {
	return customQueries(&types.CustomizedMetricSpecification{
		Namespace: &namespace, MetricName: &name, Statistic: types.MetricStatisticAverage,
		Dimensions: []types.MetricDimension{{Name: new("AutoScalingGroupName"), Value: &group}},
	})
}

// hourly has values by the Unix time at which their hour begins.
type hourly map[int64]float64

// history returns the values behind the forecasts from a time on.
func (s *Service) history(
	ctx context.Context, owner fsm.AccountID, queries []cwtypes.MetricDataQuery, from time.Time,
) (hourly, error) {
	start, end := from.Add(-forecastDays*day).Truncate(time.Hour), s.cfg.Clock().Truncate(time.Hour)
	if last := from.Add(maxForecastSpan); last.Before(end) {
		end = last
	}
	if !start.Before(end) {
		return nil, nil
	}
	for _, q := range queries {
		if q.MetricStat != nil {
			q.MetricStat.Period = aws.Int32(3600)
		}
	}
	found, err := s.cfg.Metrics.GetMetricData(ctx, principal.RootOf(string(owner), s.cfg.Region),
		&cloudwatch.GetMetricDataInput{StartTime: &start, EndTime: &end, MetricDataQueries: queries})
	if err != nil {
		return nil, err
	}
	out := hourly{}
	for _, r := range found.MetricDataResults {
		for i, at := range r.Timestamps {
			out[at.Unix()] = r.Values[i]
		}
	}
	return out, nil
}

// pastLoad returns a group's load: the scaling metric, which is an average over the group, times its capacity.
func (s *Service) pastLoad(
	ctx context.Context, p *scalingfsm.ScalingPart, m *types.PredictiveScalingMetricSpecification, from time.Time,
) (hourly, error) {
	fetch := func(queries []cwtypes.MetricDataQuery, err error) (hourly, error) {
		if err != nil {
			return nil, err
		}
		return s.history(ctx, p.Account, queries, from)
	}
	average, err := fetch(scalingQueries(p.GroupName, m))
	if err != nil {
		return nil, err
	}
	load, err := fetch(capacityQueries(p.GroupName, m))
	for at := range load {
		load[at] *= average[at]
	}
	return load, err
}

// forecast returns the mean of the same hour on the same weekday, or on all days while there is less than a week.
func (h hourly) forecast(at time.Time) (float64, bool) {
	for _, step := range []time.Duration{7 * day, day} {
		var sum, n float64
		for ago := step; ago <= forecastDays*day; ago += step {
			if value, ok := h[at.Add(-ago).Truncate(time.Hour).Unix()]; ok {
				sum, n = sum+value, n+1
			}
		}
		if n > 0 {
			return sum / n, true
		}
	}
	return 0, false
}

// capacityFor returns the capacity that keeps the scaling metric at its target under a load.
func capacityFor(load float64, m *types.PredictiveScalingMetricSpecification) int32 {
	if !(load > 0) {
		return 0
	}
	return int32(min(math.Ceil(load / *m.TargetValue), math.MaxInt32/2))
}

// predict raises a group's capacity to the forecast of a policy, and returns that forecast.
func (s *Service) predict(ctx context.Context, p *scalingfsm.ScalingPart, c *types.PredictiveScalingConfiguration) (int32, error) {
	if c.Mode != types.PredictiveScalingModeForecastAndScale {
		return 0, nil
	}
	now, m := s.cfg.Clock(), &c.MetricSpecifications[0]
	past, err := s.pastLoad(ctx, p, m, now)
	current, _ := past.forecast(now)
	next, _ := past.forecast(now.Add(time.Duration(*cmp.Or(c.SchedulingBufferTime, aws.Int32(300))) * time.Second))
	floor := capacityFor(max(current, next), m)
	if err != nil || floor == 0 {
		return 0, err
	}
	return floor, s.steps.Change(ctx, func(d *fsm.Draft) error {
		still, _ := scalingfsm.ScalingParts.Read(d, p.Key())
		l, err := s.see(d, p.Account, p.GroupName)
		if err != nil || still.Rev != p.Rev || l.Ending || l.suspended(alarmed) {
			return err
		}
		most := floor + int32(int64(floor)*int64(aws.ToInt32(c.MaxCapacityBuffer))/100)
		if most > l.Max && c.MaxCapacityBreachBehavior == types.PredictiveScalingMaxCapacityBreachBehaviorIncreaseMaxCapacity {
			l.Max, l.edited = most, true
		}
		l.resize(max(l.Desired, min(floor, l.Max)), "the predictive scaling policy "+p.Name)
		l.save()
		return nil
	})
}

// publishedMetrics returns the metrics that were enabled for a group, and the one that its forecasts need.
func publishedMetrics(v *fsm.View, g *scalingfsm.ScalingGroup) ([]string, error) {
	for _, p := range partsOf(v, g, scalingfsm.ScalingPolicy) {
		if x, err := read[sdk.PutScalingPolicyInput](&p); err != nil || *x.PolicyType == predictive {
			return append(slices.Clip(g.Metrics), capacityMetric), err
		}
	}
	return g.Metrics, nil
}

// GetPredictiveScalingForecast returns the hourly forecasts of a predictive policy.
func (s *Service) GetPredictiveScalingForecast(
	ctx context.Context, c *principal.Caller, in *sdk.GetPredictiveScalingForecastInput,
) (*sdk.GetPredictiveScalingForecastOutput, error) {
	var p scalingfsm.ScalingPart
	var x sdk.PutScalingPolicyInput
	err := s.steps.Read(ctx, func(v *fsm.View) (err error) {
		if p, err = s.policy(v, c, in.AutoScalingGroupName, *in.PolicyName); err == nil {
			x, err = read[sdk.PutScalingPolicyInput](&p)
		}
		return err
	})
	now := s.cfg.Clock()
	switch span := in.EndTime.Sub(*in.StartTime); {
	case err != nil:
		return nil, err
	case *x.PolicyType != predictive:
		return nil, invalid("The request must name a policy of type %s.", predictive)
	case span <= 0 || span > maxForecastSpan:
		return nil, invalid("The request must have an EndTime up to 30 days after its StartTime.")
	}
	m := &x.PredictiveScalingConfiguration.MetricSpecifications[0]
	past, err := s.pastLoad(ctx, &p, m, *in.StartTime)
	if err != nil {
		return nil, err
	}
	times, loads, capacities := []time.Time{}, []float64{}, []float64{}
	for at := in.StartTime.Truncate(time.Hour); at.Before(*in.EndTime); at = at.Add(time.Hour) {
		if load, ok := past.forecast(at); ok && !at.Before(*in.StartTime) && at.Sub(now) < forecastAhead {
			times, loads = append(times, at), append(loads, load)
			capacities = append(capacities, float64(capacityFor(load, m)))
		}
	}
	return &sdk.GetPredictiveScalingForecastOutput{
		CapacityForecast: &types.CapacityForecast{Timestamps: times, Values: capacities},
		LoadForecast:     []types.LoadForecast{{MetricSpecification: m, Timestamps: times, Values: loads}},
		UpdateTime:       new(now.Truncate(time.Hour)),
	}, nil
}
