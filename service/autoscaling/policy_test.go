package autoscaling

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	"github.com/aws/aws-sdk-go-v2/service/cloudwatch"
	cwtypes "github.com/aws/aws-sdk-go-v2/service/cloudwatch/types"

	"hive/ec2/ec2test"
	"hive/fsm"
	"hive/service/cloudwatch/alarmfsm"
)

// TestAdjustments has the examples of "Scaling adjustment types" in the manual.
func TestAdjustments(t *testing.T) {
	for _, c := range []struct {
		size, by int32
		kind     string
		least    int32
		want     int32
	}{
		{3, 5, "ChangeInCapacity", 0, 8}, {3, -5, "ChangeInCapacity", 0, 0}, {3, 5, "ExactCapacity", 0, 5},
		{10, 10, "PercentChangeInCapacity", 0, 11}, {4, 25, "PercentChangeInCapacity", 2, 6}, {10, 127, "PercentChangeInCapacity", 0, 22},
		{10, -67, "PercentChangeInCapacity", 0, 4}, {10, 5, "PercentChangeInCapacity", 0, 11}, {10, -5, "PercentChangeInCapacity", 0, 9},
		{2_000_000_000, 2_000_000_000, "PercentChangeInCapacity", 0, 2147483647},
	} {
		if got := adjusted(c.size, c.by, c.kind, c.least); got != c.want {
			t.Errorf("%+v: %d", c, got)
		}
	}
}

func (r *rig) putPolicy(in *sdk.PutScalingPolicyInput) string {
	r.T.Helper()
	in.AutoScalingGroupName = aws.String("web")
	out, err := r.client.PutScalingPolicy(r.T.Context(), in)
	if err != nil {
		r.T.Fatal(err)
	}
	return *out.PolicyARN
}

// setAlarm has an alarm whose action is a policy.
func (r *rig) setAlarm(name, state, policy string) {
	r.T.Helper()
	def, err := json.Marshal(cloudwatch.PutMetricAlarmInput{
		AlarmActions: []string{policy}, Threshold: aws.Float64(50), Namespace: aws.String("Shop"), MetricName: aws.String("Load"), Statistic: cwtypes.StatisticAverage, Period: aws.Int32(60),
		EvaluationPeriods: aws.Int32(3),
	})
	if err != nil {
		r.T.Fatal(err)
	}
	r.View(func(v *fsm.View) {
		d := fsm.NewDraft(v)
		alarmfsm.Alarms.Save(d, alarmfsm.AlarmKey(ec2test.AliceID, name), alarmfsm.Alarm{ID: alarmfsm.AlarmID("alarm-" + name), Account: ec2test.AliceID, Name: name, Definition: def, State: state})
		r.Must(d.Command())
	})
}

func TestAlarmsHavePoliciesCarriedOut(t *testing.T) {
	r := newRig(t)
	ctx := t.Context()
	r.create("web", 0, 9, 1)
	r.settle()
	up := r.putPolicy(&sdk.PutScalingPolicyInput{
		PolicyName: aws.String("up"), PolicyType: aws.String(stepwise), AdjustmentType: aws.String("ChangeInCapacity"), EstimatedInstanceWarmup: aws.Int32(120),
		StepAdjustments: []types.StepAdjustment{
			{MetricIntervalLowerBound: aws.Float64(0), MetricIntervalUpperBound: aws.Float64(20), ScalingAdjustment: aws.Int32(1)},
			{MetricIntervalLowerBound: aws.Float64(20), ScalingAdjustment: aws.Int32(3)},
		},
	})
	r.values = []float64{70} // 20 above the threshold
	r.setAlarm("busy", "ALARM", up)
	r.Pass(5 * time.Minute)
	r.settle()
	if g := r.group("web"); *g.DesiredCapacity != 4 || !strings.Contains(*r.activities("web")[0].Cause, " a monitor alarm busy in state ALARM triggered policy up changing the desired capacity from 1 to 4.") {
		t.Errorf("%d instances, because %s", *g.DesiredCapacity, *r.activities("web")[0].Cause)
	}
	r.values = []float64{55}
	r.Pass(time.Minute)
	r.settle()
	if g := r.group("web"); *g.DesiredCapacity != 4 {
		t.Errorf("%d instances during the warm-up", *g.DesiredCapacity)
	}
	r.Pass(time.Minute)
	r.settle()
	if g := r.group("web"); *g.DesiredCapacity != 5 {
		t.Errorf("%d instances while the alarm goes on", *g.DesiredCapacity)
	}
	out, err := r.client.DescribePolicies(ctx, &sdk.DescribePoliciesInput{PolicyNames: []string{up}})
	if err != nil || len(out.ScalingPolicies) != 1 || *out.ScalingPolicies[0].Alarms[0].AlarmName != "busy" || *out.ScalingPolicies[0].MetricAggregationType != "Average" {
		t.Errorf("%+v, %v", out, err)
	}

	r.putPolicy(&sdk.PutScalingPolicyInput{PolicyName: aws.String("half"), AdjustmentType: aws.String("PercentChangeInCapacity"), ScalingAdjustment: aws.Int32(-50)})
	execute := &sdk.ExecutePolicyInput{AutoScalingGroupName: aws.String("web"), PolicyName: aws.String("half"), HonorCooldown: aws.Bool(true)}
	_, err = r.client.ExecutePolicy(ctx, execute)
	ec2test.WantCode(t, err, "ScalingActivityInProgress")
	execute.HonorCooldown = nil
	if _, err = r.client.ExecutePolicy(ctx, execute); err != nil || *r.group("web").DesiredCapacity != 3 {
		t.Errorf("%d instances, %v", *r.group("web").DesiredCapacity, err)
	}
	if _, err = r.client.DeletePolicy(ctx, &sdk.DeletePolicyInput{PolicyName: &up}); err != nil {
		t.Error(err)
	}
	_, err = r.client.DeletePolicy(ctx, &sdk.DeletePolicyInput{PolicyName: &up})
	ec2test.WantCode(t, err, "ValidationError")
}

func TestStepsGoByTheAggregateOfWhatTheAlarmEvaluates(t *testing.T) {
	for aggregation, want := range map[string]int32{"Minimum": 1, "Average": 2, "Maximum": 3} {
		r := newRig(t)
		r.create("web", 0, 9, 0)
		up := r.putPolicy(&sdk.PutScalingPolicyInput{
			PolicyName: aws.String("up"), PolicyType: aws.String(stepwise), AdjustmentType: aws.String("ExactCapacity"), MetricAggregationType: &aggregation,
			StepAdjustments: []types.StepAdjustment{
				{MetricIntervalLowerBound: aws.Float64(0), MetricIntervalUpperBound: aws.Float64(10), ScalingAdjustment: aws.Int32(1)},
				{MetricIntervalLowerBound: aws.Float64(10), MetricIntervalUpperBound: aws.Float64(30), ScalingAdjustment: aws.Int32(2)},
				{MetricIntervalLowerBound: aws.Float64(30), ScalingAdjustment: aws.Int32(3)},
			},
		})
		r.values = []float64{55, 90, 56, 0} // the last one is older than the alarm's three periods
		r.setAlarm("busy", "ALARM", up)
		r.Pass(5 * time.Minute)
		r.settle()
		if got := *r.group("web").DesiredCapacity; got != want {
			t.Errorf("%s: %d instances, not %d", aggregation, got, want)
		}
	}
}

func TestAGroupTracksATarget(t *testing.T) {
	r := newRig(t)
	r.create("web", 1, 6, 2)
	r.settle()
	r.putPolicy(&sdk.PutScalingPolicyInput{PolicyName: aws.String("cpu"), PolicyType: aws.String(tracking), TargetTrackingConfiguration: &types.TargetTrackingConfiguration{
		TargetValue: aws.Float64(50), PredefinedMetricSpecification: &types.PredefinedMetricSpecification{PredefinedMetricType: types.MetricTypeASGAverageCPUUtilization},
	}})
	var sizes []int32
	for _, at := range []struct {
		after  time.Duration
		values []float64
	}{
		{time.Minute, []float64{90}},         // the group is too new
		{5 * time.Minute, []float64{90, 20}}, // 2 instances at 90 % are 4 at 45 %
		{5 * time.Minute, []float64{48, 90}}, // near the target
		{5 * time.Minute, []float64{10, 12}}, // not calm for long enough
		{5 * time.Minute, []float64{10, 30}}, // 4 at 30 % are 3 at 40 %
		{20 * time.Minute, nil},              // nothing is known
		{time.Minute, []float64{400}},        // the group has a limit
	} {
		r.values = at.values
		r.Pass(at.after)
		r.settle()
		sizes = append(sizes, *r.group("web").DesiredCapacity)
	}
	if got := fmt.Sprint(sizes); got != "[2 4 4 4 3 3 6]" {
		t.Error(got)
	}
	for what, in := range map[string]*sdk.PutScalingPolicyInput{
		"steps that overlap":  {PolicyType: aws.String(stepwise), AdjustmentType: aws.String("ChangeInCapacity"), StepAdjustments: []types.StepAdjustment{{ScalingAdjustment: aws.Int32(1)}, {ScalingAdjustment: aws.Int32(2)}}},
		"another aggregation": {PolicyType: aws.String(stepwise), AdjustmentType: aws.String("ChangeInCapacity"), MetricAggregationType: aws.String("Sum"), StepAdjustments: []types.StepAdjustment{{ScalingAdjustment: aws.Int32(1)}}},
		"no target":           {PolicyType: aws.String(tracking)},
		"no adjustment":       {AdjustmentType: aws.String("ChangeInCapacity")},
		"another type":        {PolicyType: aws.String("OtherScaling")},
		"no forecast":         {PolicyType: aws.String("PredictiveScaling")},
	} {
		in.AutoScalingGroupName, in.PolicyName = aws.String("web"), aws.String("x")
		_, err := r.client.PutScalingPolicy(t.Context(), in)
		if ec2test.WantCode(t, err, "ValidationError"); t.Failed() {
			t.Log(what)
		}
	}
}
