package autoscaling

import (
	"fmt"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	awsec2 "github.com/aws/aws-sdk-go-v2/service/ec2"

	"hive/ec2/ec2test"
	"hive/fsm"
	"hive/service/cloudwatch/alarmfsm"
)

// firstVersion pins a group's launch template, and gives it a grace period of a minute, which is the default warm-up.
func firstVersion(in *sdk.CreateAutoScalingGroupInput) {
	in.LaunchTemplate.Version, in.HealthCheckGracePeriod = aws.String("1"), aws.Int32(60)
}

// toSecondVersion returns a refresh of the group web.
func (r *rig) toSecondVersion(p types.RefreshPreferences) *sdk.StartInstanceRefreshInput {
	return &sdk.StartInstanceRefreshInput{AutoScalingGroupName: aws.String("web"), Preferences: &p, DesiredConfiguration: &types.DesiredConfiguration{
		LaunchTemplate: &types.LaunchTemplateSpecification{LaunchTemplateId: &r.template, Version: aws.String("2")},
	}}
}

// after lets time pass, and compares the last refresh, the group's version and those of its instances.
func (r *rig) after(wait time.Duration, want string) types.InstanceRefresh {
	r.T.Helper()
	r.Pass(wait)
	r.settle()
	out, err := r.client.DescribeInstanceRefreshes(r.T.Context(), &sdk.DescribeInstanceRefreshesInput{AutoScalingGroupName: aws.String("web")})
	r.ok(out, err)
	x, g, versions := out.InstanceRefreshes[0], r.group("web"), map[string]int{}
	for _, i := range g.Instances {
		versions[*i.LaunchTemplate.Version]++
	}
	if got := fmt.Sprintf("%s %d%%, version %s, %v", x.Status, *x.PercentageComplete, *g.LaunchTemplate.Version, versions); got != want {
		r.T.Fatalf("%s (%s), want %s", got, aws.ToString(x.StatusReason), want)
	}
	return x
}

func TestARefreshWaitsAtCheckpointsAndThenChangesTheGroup(t *testing.T) {
	r := newRig(t)
	ctx := t.Context()
	r.create("web", 0, 4, 4, firstVersion)
	r.settle()
	r.newVersion()
	for _, bad := range []types.RefreshPreferences{
		{CheckpointPercentages: []int32{50, 50}}, {CheckpointDelay: aws.Int32(1)}, {MaxHealthyPercentage: aws.Int32(120)}, {AlarmSpecification: &types.AlarmSpecification{Alarms: []string{"none"}}},
	} {
		_, err := r.client.StartInstanceRefresh(ctx, r.toSecondVersion(bad))
		ec2test.WantCode(t, err, "ValidationError")
	}
	r.ok(r.client.StartInstanceRefresh(ctx, r.toSecondVersion(types.RefreshPreferences{
		MinHealthyPercentage: aws.Int32(0), CheckpointPercentages: []int32{1, 20, 100}, CheckpointDelay: aws.Int32(600), BakeTime: aws.Int32(300),
	})))
	r.after(0, "InProgress 25%, version 1, map[1:3 2:1]")
	r.after(time.Minute, "InProgress 25%, version 1, map[1:3 2:1]")
	_, err := r.client.UpdateAutoScalingGroup(ctx, &sdk.UpdateAutoScalingGroupInput{AutoScalingGroupName: aws.String("web"), LaunchTemplate: &types.LaunchTemplateSpecification{LaunchTemplateId: &r.template}})
	ec2test.WantCode(t, err, "ValidationError")
	r.after(9*time.Minute, "InProgress 25%, version 1, map[1:3 2:1]")
	r.after(time.Minute, "InProgress 100%, version 1, map[2:4]")
	r.after(time.Minute, "Baking 100%, version 1, map[2:4]")
	r.after(5*time.Minute, "Successful 100%, version 2, map[2:4]")

	// A last checkpoint below 100 ends the refresh there.
	r.ok(r.client.StartInstanceRefresh(ctx, r.toSecondVersion(types.RefreshPreferences{CheckpointPercentages: []int32{50}, InstanceWarmup: aws.Int32(0)})))
	r.after(0, "Successful 50%, version 2, map[2:4]")
}

func TestARefreshThatFailsIsRolledBack(t *testing.T) {
	r := newRig(t)
	ctx := t.Context()
	r.create("web", 0, 2, 2, firstVersion)
	r.settle()
	r.newVersion()
	alarm := func(state string) {
		var cmd fsm.Command
		r.View(func(v *fsm.View) {
			d := fsm.NewDraft(v)
			alarmfsm.Alarms.Save(d, alarmfsm.AlarmKey(ec2test.AliceID, "errors"), alarmfsm.Alarm{ID: "alarm-1", Account: ec2test.AliceID, Name: "errors", Definition: []byte("{}"), State: state})
			cmd = d.Command()
		})
		r.Must(cmd)
	}
	alarm("OK")
	start := r.toSecondVersion(types.RefreshPreferences{AutoRollback: aws.Bool(true), AlarmSpecification: &types.AlarmSpecification{Alarms: []string{"errors"}}})
	r.ok(r.client.StartInstanceRefresh(ctx, start))
	r.after(0, "InProgress 50%, version 1, map[1:1 2:1]")
	alarm("ALARM")
	r.after(time.Second, "RollbackInProgress 100%, version 1, map[1:2]")
	if x := r.after(time.Minute, "RollbackSuccessful 100%, version 1, map[1:2]"); *x.RollbackDetails.PercentageCompleteOnRollback != 50 {
		t.Errorf("%+v", x.RollbackDetails)
	}

	// Launches that fail cost one instance, not all.
	alarm("OK")
	r.noRoomFor("")
	refuse := r.before
	r.before = func(in *awsec2.RunInstancesInput) error {
		if *in.LaunchTemplate.Version == "2" {
			return refuse(in)
		}
		return nil
	}
	r.ok(r.client.StartInstanceRefresh(ctx, start))
	r.after(0, "InProgress 50%, version 1, map[1:1]")
	r.after(time.Hour, "InProgress 50%, version 1, map[1:1]")
	r.after(2*time.Minute, "RollbackInProgress 100%, version 1, map[1:2]")
	r.after(time.Minute, "RollbackSuccessful 100%, version 1, map[1:2]")

	// Nobody knows what the latest version was before.
	r.ok(r.client.UpdateAutoScalingGroup(ctx, &sdk.UpdateAutoScalingGroupInput{
		AutoScalingGroupName: aws.String("web"), LaunchTemplate: &types.LaunchTemplateSpecification{LaunchTemplateId: &r.template, Version: aws.String("$Latest")},
	}))
	_, err := r.client.StartInstanceRefresh(ctx, start)
	ec2test.WantCode(t, err, "ValidationError")
}

func TestARefreshThatLaunchesFirstKeepsEveryZone(t *testing.T) {
	r := newRig(t)
	r.create("web", 0, 4, 2, firstVersion)
	r.settle()
	r.newVersion()
	for range 4 { // the order of the instances' IDs is random
		r.Pass(time.Minute)
		r.ok(r.client.StartInstanceRefresh(t.Context(), r.toSecondVersion(types.RefreshPreferences{
			MinHealthyPercentage: aws.Int32(100), MaxHealthyPercentage: aws.Int32(150),
		})))
		for range 3 {
			r.settle()
			zones := map[string]int{}
			for _, i := range r.group("web").Instances {
				zones[*i.AvailabilityZone]++
			}
			if len(zones) != 2 {
				t.Fatalf("instances by zone: %v", zones)
			}
			r.Pass(time.Minute)
		}
		r.after(0, "Successful 100%, version 2, map[2:2]")
	}
}
