package autoscaling

import (
	"encoding/json"
	"math"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"hive/service"
	"hive/service/autoscaling/scalingfsm"
)

func FuzzAdjustment(f *testing.F) {
	f.Add(int32(3), int32(math.MaxInt32), int32(0), 0.0)
	f.Add(int32(900), int32(math.MinInt32), int32(math.MaxInt32), math.NaN())
	f.Fuzz(func(t *testing.T, size, by, least int32, bound float64) {
		size = max(size, 0)
		for _, kind := range []string{"ChangeInCapacity", "PercentChangeInCapacity"} {
			if n := adjusted(size, by, kind, least); n < 0 || by >= 0 && n < size || by <= 0 && n > size {
				t.Errorf("%s of %d by %d gives %d", kind, size, by, n)
			}
		}
		steps := []types.StepAdjustment{{MetricIntervalLowerBound: &bound, ScalingAdjustment: &by}}
		if _, err := json.Marshal(steps); err != nil && checkSteps(steps) == nil {
			t.Errorf("an accepted step cannot be stored: %v", err)
		}
	})
}

func FuzzTargetTracking(f *testing.F) {
	f.Add(50.0, 80.0)
	f.Add(1e-300, -1e100)
	f.Add(math.NaN(), 1.0)
	f.Fuzz(func(t *testing.T, target, value float64) {
		config := &types.TargetTrackingConfiguration{
			TargetValue: &target,
			CustomizedMetricSpecification: &types.CustomizedMetricSpecification{
				Namespace: aws.String("Shop"), MetricName: aws.String("Load"), Statistic: types.MetricStatisticAverage,
			},
		}
		if checkTarget(config) != nil || math.IsNaN(value) {
			return
		}
		s := &Service{cfg: Config{Env: service.Env{Clock: time.Now}, Metrics: &rig{values: []float64{value}}}}
		g := &scalingfsm.ScalingGroup{Desired: 4, Definition: []byte("{}")}
		policy := &sdk.PutScalingPolicyInput{TargetTrackingConfiguration: config}
		n, _, err := s.aim(t.Context(), g, nil, &scalingfsm.ScalingPart{}, policy)
		if err != nil || n < 0 || value > target && n < g.Desired || value <= target && n > g.Desired {
			t.Errorf("%v for a target of %v: %d instances, %v", value, target, n, err)
		}
	})
}
