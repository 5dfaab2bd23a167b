package autoscaling

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"hive/ec2/ec2test"
	"hive/fsm"
)

// ok fails the test if a call has failed.
func (r *rig) ok(_ any, err error) {
	r.T.Helper()
	if err != nil {
		r.T.Fatal(err)
	}
}

func percentages(least, most int32) *types.InstanceMaintenancePolicy {
	return &types.InstanceMaintenancePolicy{MinHealthyPercentage: &least, MaxHealthyPercentage: &most}
}

// maintained gives a group a maintenance policy, a warm-up of a minute, and instances that live for a day.
func maintained(least, most int32) func(*sdk.CreateAutoScalingGroupInput) {
	return func(in *sdk.CreateAutoScalingGroupInput) {
		in.InstanceMaintenancePolicy, in.DefaultInstanceWarmup, in.MaxInstanceLifetime = percentages(least, most), aws.Int32(60), aws.Int32(86400)
	}
}

// turnover returns, minute by minute, how many of the instances that a group has now are left, and how many others it has.
func (r *rig) turnover(name string, minutes int) string {
	r.T.Helper()
	old := ids(r.group(name))
	var seen []string
	for range minutes {
		r.settle()
		now := ids(r.group(name))
		fresh := len(without(now, old))
		seen = append(seen, fmt.Sprintf("%d+%d", len(now)-fresh, fresh))
		r.Pass(time.Minute)
	}
	return fmt.Sprint(seen)
}

func TestAMaintenancePolicySetsThePaceOfReplacements(t *testing.T) {
	r := newRig(t)
	ctx, web := t.Context(), aws.String("web")
	r.create("web", 0, 4, 4, maintained(100, 150))
	r.settle()
	r.Pass(24 * time.Hour)
	if got := r.turnover("web", 3); got != "[4+2 2+4 0+4]" {
		t.Errorf("by age, launching first: %s", got)
	}

	r.ok(r.client.UpdateAutoScalingGroup(ctx, &sdk.UpdateAutoScalingGroupInput{AutoScalingGroupName: web, InstanceMaintenancePolicy: percentages(50, 100)}))
	r.ok(r.client.StartInstanceRefresh(ctx, &sdk.StartInstanceRefreshInput{AutoScalingGroupName: web}))
	if got := r.turnover("web", 3); got != "[2+2 0+4 0+4]" {
		t.Errorf("by a refresh, terminating first: %s", got)
	}

	for _, p := range []*types.InstanceMaintenancePolicy{percentages(10, 150), percentages(-1, 120), percentages(90, 99)} {
		_, err := r.client.UpdateAutoScalingGroup(ctx, &sdk.UpdateAutoScalingGroupInput{AutoScalingGroupName: web, InstanceMaintenancePolicy: p})
		ec2test.WantCode(t, err, "ValidationError")
	}
	if p := r.group("web").InstanceMaintenancePolicy; p == nil || *p.MinHealthyPercentage != 50 {
		t.Errorf("after refusals: %+v", p)
	}
	r.ok(r.client.UpdateAutoScalingGroup(ctx, &sdk.UpdateAutoScalingGroupInput{AutoScalingGroupName: web, InstanceMaintenancePolicy: percentages(-1, -1)}))
	if p := r.group("web").InstanceMaintenancePolicy; p != nil {
		t.Errorf("cleared: %+v", p)
	}
}

func TestAnUnhealthyInstanceStaysUntilItsSuccessorIsReady(t *testing.T) {
	r := newRig(t)
	r.create("web", 0, 2, 2, maintained(100, 110))
	r.settle()
	r.Pass(time.Minute)
	sick := ids(r.group("web"))[0]
	r.ok(r.client.SetInstanceHealth(t.Context(), &sdk.SetInstanceHealthInput{InstanceId: &sick, HealthStatus: aws.String(unhealthy)}))
	if got := r.turnover("web", 2); got != "[2+1 1+1]" || slices.Contains(ids(r.group("web")), sick) {
		t.Errorf("%s, with %v", got, ids(r.group("web")))
	}

	// Nobody waits for an instance that does not run.
	r.ok(nil, r.Terminate(t.Context(), ec2test.AliceID, fsm.InstanceID(ids(r.group("web"))[0])))
	if got := r.turnover("web", 1); got != "[1+1]" {
		t.Error(got)
	}
}

func TestASuccessorThatFailsAsATargetIsNotReady(t *testing.T) {
	r := newRig(t)
	r.create("warm", 0, 1, 1) // its launch makes the default VPC
	r.settle()
	targets := r.balance("web")
	r.create("web", 0, 1, 1, maintained(100, 200), func(in *sdk.CreateAutoScalingGroupInput) {
		in.TargetGroupARNs, in.HealthCheckType, in.HealthCheckGracePeriod = []string{targets}, aws.String("ELB"), aws.Int32(600)
	})
	r.settle()
	old := ids(r.group("web"))
	r.Pass(24 * time.Hour)
	r.settle()
	successor := without(ids(r.group("web")), old)[0]
	r.examine("web", successor, false)
	r.Pass(time.Minute)
	r.settle()
	if got := states(r.group("web")); got != "map[InService:2]" {
		t.Errorf("after the warm-up: %s", got)
	}
	r.examine("web", successor, true)
	r.settle()
	if got := states(r.group("web")); got != "map[InService:1 Terminating:1]" {
		t.Errorf("once it is healthy: %s", got)
	}
}
