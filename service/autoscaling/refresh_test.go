package autoscaling

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	awsec2 "github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/ec2/ec2test"
)

// newVersion gives the launch template another version, which launches larger instances.
func (r *rig) newVersion() string {
	r.T.Helper()
	out, err := r.Client.CreateLaunchTemplateVersion(r.T.Context(), &awsec2.CreateLaunchTemplateVersionInput{
		LaunchTemplateId: &r.template, SourceVersion: aws.String("1"), LaunchTemplateData: &ec2types.RequestLaunchTemplateData{InstanceType: ec2types.InstanceTypeT3Small},
	})
	if err != nil {
		r.T.Fatal(err)
	}
	return fmt.Sprint(*out.LaunchTemplateVersion.VersionNumber)
}

func kinds(g types.AutoScalingGroup) (out []string) {
	for _, i := range g.Instances {
		out = append(out, *i.InstanceType+" "+string(i.LifecycleState))
	}
	slices.Sort(out)
	return out
}

func TestARefreshReplacesAllInstances(t *testing.T) {
	r := newRig(t)
	ctx, web := t.Context(), aws.String("web")
	r.create("web", 0, 4, 3)
	r.settle()
	start := &sdk.StartInstanceRefreshInput{
		AutoScalingGroupName: web, Preferences: &types.RefreshPreferences{MinHealthyPercentage: aws.Int32(100), MaxHealthyPercentage: aws.Int32(130), InstanceWarmup: aws.Int32(60), SkipMatching: aws.Bool(true)},
		DesiredConfiguration: &types.DesiredConfiguration{LaunchTemplate: &types.LaunchTemplateSpecification{LaunchTemplateId: &r.template, Version: aws.String(r.newVersion())}},
	}
	begun, err := r.client.StartInstanceRefresh(ctx, start)
	if err != nil {
		t.Fatal(err)
	}
	_, err = r.client.StartInstanceRefresh(ctx, start)
	ec2test.WantCode(t, err, "InstanceRefreshInProgress")
	state := func() types.InstanceRefresh {
		t.Helper()
		out, err := r.client.DescribeInstanceRefreshes(ctx, &sdk.DescribeInstanceRefreshesInput{AutoScalingGroupName: web, InstanceRefreshIds: []string{*begun.InstanceRefreshId}})
		if err != nil || len(out.InstanceRefreshes) != 1 {
			t.Fatal(out, err)
		}
		return out.InstanceRefreshes[0]
	}
	var seen []string
	for range 4 {
		r.settle()
		x := state()
		seen = append(seen, fmt.Sprintf("%d of %d, %d %%, %s", len(r.group("web").Instances), *x.InstancesToUpdate, *x.PercentageComplete, x.Status))
		r.Pass(time.Minute)
	}
	// One more instance is launched before each is terminated.
	if got := fmt.Sprint(seen); got != "[4 of 3, 0 %, InProgress 4 of 2, 33 %, InProgress 4 of 1, 66 %, InProgress 3 of 0, 100 %, Successful]" {
		t.Error(got)
	}
	if got := fmt.Sprint(kinds(r.group("web"))); got != "[t3.small InService t3.small InService t3.small InService]" {
		t.Error(got)
	}

	// Nothing differs any more.
	begun, err = r.client.StartInstanceRefresh(ctx, start)
	if err != nil {
		t.Fatal(err)
	}
	r.settle()
	if x := state(); x.Status != types.InstanceRefreshStatusSuccessful {
		t.Errorf("%+v", x)
	}
}

func TestARefreshIsRolledBackOrCancelled(t *testing.T) {
	r := newRig(t)
	ctx, web := t.Context(), aws.String("web")
	r.create("web", 0, 4, 2, firstVersion)
	r.settle()
	_, err := r.client.CancelInstanceRefresh(ctx, &sdk.CancelInstanceRefreshInput{AutoScalingGroupName: web})
	ec2test.WantCode(t, err, "ActiveInstanceRefreshNotFound")
	start := func(want *types.DesiredConfiguration) {
		t.Helper()
		if _, err := r.client.StartInstanceRefresh(ctx, &sdk.StartInstanceRefreshInput{AutoScalingGroupName: web, DesiredConfiguration: want}); err != nil {
			t.Fatal(err)
		}
		r.settle()
	}
	start(&types.DesiredConfiguration{LaunchTemplate: &types.LaunchTemplateSpecification{LaunchTemplateId: &r.template, Version: aws.String(r.newVersion())}})
	if got := fmt.Sprint(kinds(r.group("web"))); got != "[t3.micro InService t3.small InService]" {
		t.Errorf("one by one: %s", got)
	}
	r.Pass(time.Second)
	if _, err := r.client.RollbackInstanceRefresh(ctx, &sdk.RollbackInstanceRefreshInput{AutoScalingGroupName: web}); err != nil {
		t.Fatal(err)
	}
	r.settle()
	r.Pass(10 * time.Minute)
	r.settle()
	out, err := r.client.DescribeInstanceRefreshes(ctx, &sdk.DescribeInstanceRefreshesInput{AutoScalingGroupName: web})
	if got := fmt.Sprint(kinds(r.group("web"))); err != nil || got != "[t3.micro InService t3.micro InService]" || out.InstanceRefreshes[0].Status != types.InstanceRefreshStatusRollbackSuccessful {
		t.Errorf("rolled back: %s, %s, %v", got, out.InstanceRefreshes[0].Status, err)
	}

	start(nil)
	_, err = r.client.RollbackInstanceRefresh(ctx, &sdk.RollbackInstanceRefreshInput{AutoScalingGroupName: web})
	ec2test.WantCode(t, err, "IrreversibleInstanceRefresh")
	if _, err := r.client.CancelInstanceRefresh(ctx, &sdk.CancelInstanceRefreshInput{AutoScalingGroupName: web}); err != nil {
		t.Fatal(err)
	}
	before := ids(r.group("web"))
	r.Pass(time.Hour)
	r.settle()
	if after := ids(r.group("web")); !slices.Equal(before, after) {
		t.Errorf("%v became %v", before, after)
	}
}

func TestStandbyAndAttachment(t *testing.T) {
	r := newRig(t)
	ctx, web := t.Context(), aws.String("web")
	r.create("web", 1, 2, 1)
	r.settle()
	id := ids(r.group("web"))[0]
	_, err := r.client.EnterStandby(ctx, &sdk.EnterStandbyInput{AutoScalingGroupName: web, InstanceIds: []string{id}, ShouldDecrementDesiredCapacity: aws.Bool(true)})
	ec2test.WantCode(t, err, "ValidationError")
	entered, err := r.client.EnterStandby(ctx, &sdk.EnterStandbyInput{AutoScalingGroupName: web, InstanceIds: []string{id}, ShouldDecrementDesiredCapacity: aws.Bool(false)})
	if err != nil || *entered.Activities[0].Description != "Moving EC2 instance to Standby: "+id {
		t.Fatal(entered, err)
	}
	r.settle()
	if got := states(r.group("web")); got != "map[InService:1 Standby:1]" {
		t.Errorf("in standby: %s", got)
	}
	if _, err := r.client.ExitStandby(ctx, &sdk.ExitStandbyInput{AutoScalingGroupName: web, InstanceIds: []string{id}}); err != nil {
		t.Fatal(err)
	}
	r.settle()
	if g := r.group("web"); states(g) != "map[InService:2]" || *g.DesiredCapacity != 2 {
		t.Errorf("back: %s of %d", states(g), *g.DesiredCapacity)
	}

	detached, err := r.client.DetachInstances(ctx, &sdk.DetachInstancesInput{AutoScalingGroupName: web, InstanceIds: []string{id}, ShouldDecrementDesiredCapacity: aws.Bool(true)})
	if err != nil || *detached.Activities[0].Description != "Detaching EC2 instance: "+id {
		t.Fatal(detached, err)
	}
	r.settle()
	if got := ids(r.group("web")); len(got) != 1 || got[0] == id {
		t.Errorf("after detaching %s: %v", id, got)
	}
	attach := &sdk.AttachInstancesInput{AutoScalingGroupName: web, InstanceIds: []string{id}}
	_, err = r.bob.AttachInstances(ctx, attach)
	ec2test.WantCode(t, err, "ValidationError")
	if _, err := r.client.AttachInstances(ctx, attach); err != nil {
		t.Fatal(err)
	}
	_, err = r.client.AttachInstances(ctx, attach)
	ec2test.WantCode(t, err, "ValidationError")
	r.settle()
	if g := r.group("web"); states(g) != "map[InService:2]" || *g.DesiredCapacity != 2 {
		t.Errorf("attached: %s of %d", states(g), *g.DesiredCapacity)
	}
	if _, err := r.client.TerminateInstanceInAutoScalingGroup(ctx, &sdk.TerminateInstanceInAutoScalingGroupInput{InstanceId: &id, ShouldDecrementDesiredCapacity: aws.Bool(true)}); err != nil {
		t.Fatal(err)
	}
	r.settle()
	if got := ids(r.group("web")); len(got) != 1 || got[0] == id {
		t.Errorf("after terminating %s: %v", id, got)
	}
}
