package autoscaling

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	"github.com/aws/aws-sdk-go-v2/service/cloudwatch"
	cwtypes "github.com/aws/aws-sdk-go-v2/service/cloudwatch/types"

	"hive/awsd/auth/principal"
	"hive/ec2/ec2test"
	"hive/fsm"
	"hive/service/autoscaling/scalingfsm"
)

// oneBusyHour has the metrics of a group whose two instances were at 90% for an hour.
type oneBusyHour struct {
	Metrics
	at time.Time
}

func (m oneBusyHour) GetMetricData(
	_ context.Context, _ *principal.Caller, in *cloudwatch.GetMetricDataInput,
) (*cloudwatch.GetMetricDataOutput, error) {
	value := map[string]float64{"CPUUtilization": 90, capacityMetric: 2}[*in.MetricDataQueries[0].MetricStat.Metric.MetricName]
	return &cloudwatch.GetMetricDataOutput{
		MetricDataResults: []cwtypes.MetricDataResult{{Timestamps: []time.Time{m.at}, Values: []float64{value}}},
	}, nil
}

func TestAPredictivePolicyScalesOutBeforeYesterdaysPeak(t *testing.T) {
	r, ctx := newRig(t), t.Context()
	r.setLevel(3)
	peak := r.Now().Truncate(time.Hour).Add(time.Hour)
	r.scaling.cfg.Metrics = oneBusyHour{r, peak.Add(-day)}
	r.create("web", 0, 3, 1)
	c := &types.PredictiveScalingConfiguration{MetricSpecifications: []types.PredictiveScalingMetricSpecification{{
		TargetValue:                       new(50.0),
		PredefinedMetricPairSpecification: &types.PredictiveScalingPredefinedMetricPair{PredefinedMetricType: "ASGCPUUtilization"},
	}}}
	want := func(mode types.PredictiveScalingMode, desired, most int32) {
		t.Helper()
		c.Mode = mode
		r.ok(r.client.PutScalingPolicy(ctx, &sdk.PutScalingPolicyInput{
			AutoScalingGroupName: new("web"), PolicyName: new("p"), PolicyType: new(predictive), PredictiveScalingConfiguration: c,
		}))
		var g scalingfsm.ScalingGroup
		r.View(func(v *fsm.View) {
			g, _ = scalingfsm.ScalingGroups.Get(v, scalingfsm.ScalingGroupKey(ec2test.AliceID, "web"))
		})
		r.scaling.applyPolicies(ctx, g)
		if g := r.group("web"); *g.DesiredCapacity != desired || *g.MaxSize != most {
			t.Errorf("%d of at most %d, want %d of %d", *g.DesiredCapacity, *g.MaxSize, desired, most)
		}
	}
	want("ForecastAndScale", 1, 3)
	r.Pass(peak.Sub(r.Now()) - time.Minute)
	want("ForecastOnly", 1, 3)
	want("ForecastAndScale", 3, 3)
	c.MaxCapacityBreachBehavior, c.MaxCapacityBuffer = "IncreaseMaxCapacity", aws.Int32(50)
	want("ForecastAndScale", 4, 6)
	if r.sizes != "web map[GroupInServiceCapacity:0]" {
		t.Errorf("published %s", r.sizes)
	}
	out, err := r.client.GetPredictiveScalingForecast(ctx, &sdk.GetPredictiveScalingForecastInput{
		AutoScalingGroupName: new("web"), PolicyName: new("p"), StartTime: &peak, EndTime: new(peak.Add(5 * day)),
	})
	if r.NoError(err); !slices.Equal(out.CapacityForecast.Values, []float64{4, 4}) {
		t.Errorf("forecast %+v", out.CapacityForecast)
	}
}

func TestAForecastPrefersTheSameWeekday(t *testing.T) {
	now := time.Date(2030, 1, 20, 9, 0, 0, 0, time.UTC)
	past := hourly{now.Add(-day).Unix(): 100, now.Add(-7 * day).Unix(): 10, now.Add(-14 * day).Unix(): 20}
	if got, _ := past.forecast(now.Add(time.Minute)); got != 15 {
		t.Errorf("%v, want 15", got)
	}
}
