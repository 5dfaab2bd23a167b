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

	"hive/awsd/protocol"
	"hive/ec2/ec2test"
	"hive/fsm"
	"hive/service/autoscaling/scalingfsm"
)

func TestAGroupGrowsAndShrinks(t *testing.T) {
	r := newRig(t)
	ctx, name := t.Context(), aws.String("web")
	r.create("web", 1, 4, 2, func(in *sdk.CreateAutoScalingGroupInput) {
		in.Tags = []types.Tag{{Key: aws.String("Name"), Value: aws.String("server"), PropagateAtLaunch: aws.Bool(true)}, {Key: aws.String("kept"), Value: aws.String("x")}}
	})
	r.settle()
	g := r.group("web")
	zones := map[string]int{}
	for _, i := range g.Instances {
		zones[*i.AvailabilityZone]++
		if i.LifecycleState != types.LifecycleStateInService || *i.HealthStatus != "Healthy" || *i.LaunchTemplate.LaunchTemplateName != "web" || *i.LaunchTemplate.Version != "1" || *i.InstanceType != "t3.micro" {
			t.Errorf("instance: %+v", i)
		}
		var tags []fsm.Tag
		r.View(func(v *fsm.View) { tags = fsm.TagsOf(v, *i.InstanceId) })
		if got := fmt.Sprint(tags[0], tags[len(tags)-1]); got != "{Name server} {aws:ec2launchtemplate:version 1}" || !slices.Contains(tags, fsm.Tag{Key: "aws:autoscaling:groupName", Value: "web"}) {
			t.Errorf("tags: %v", tags)
		}
	}
	if len(g.Instances) != 2 || zones["us-test-1a"] != 1 || zones["us-test-1b"] != 1 {
		t.Errorf("instances in zones: %v", zones)
	}
	at := r.Now().Format(time.RFC3339)
	want := "At " + at + " a user request created an AutoScalingGroup changing the desired capacity from 0 to 2.  At " + at +
		" an instance was started in response to a difference between desired and actual capacity, increasing the capacity from 1 to 2."
	if a := r.activities("web")[0]; *a.Cause != want || a.StatusCode != types.ScalingActivityStatusCodeSuccessful || *a.Progress != 100 {
		t.Errorf("cause: %s\nwant:  %s", *a.Cause, want)
	}

	if _, err := r.client.SetDesiredCapacity(ctx, &sdk.SetDesiredCapacityInput{AutoScalingGroupName: name, DesiredCapacity: aws.Int32(4)}); err != nil {
		t.Fatal(err)
	}
	r.settle()
	if n := len(r.group("web").Instances); n != 4 {
		t.Errorf("%d instances after growing", n)
	}
	_, err := r.client.UpdateAutoScalingGroup(ctx, &sdk.UpdateAutoScalingGroupInput{AutoScalingGroupName: name, MaxSize: aws.Int32(1)})
	if err != nil {
		t.Fatal(err)
	}
	r.settle()
	if g := r.group("web"); len(g.Instances) != 1 || *g.DesiredCapacity != 1 {
		t.Errorf("%d instances of %d after shrinking", len(g.Instances), *g.DesiredCapacity)
	}
	if a := r.activities("web")[0]; a.StatusCode != types.ScalingActivityStatusCodeSuccessful || (*a.Description)[:27] != "Terminating EC2 instance: i" {
		t.Errorf("%s %s", *a.Description, a.StatusCode)
	}

	_, err = r.client.DeleteAutoScalingGroup(ctx, &sdk.DeleteAutoScalingGroupInput{AutoScalingGroupName: name})
	ec2test.WantCode(t, err, "ResourceInUse")
	if _, err = r.client.DeleteAutoScalingGroup(ctx, &sdk.DeleteAutoScalingGroupInput{AutoScalingGroupName: name, ForceDelete: aws.Bool(true)}); err != nil {
		t.Fatal(err)
	}
	if g := r.group("web"); *g.Status != "Delete in progress" {
		t.Errorf("status %s", *g.Status)
	}
	r.settle()
	r.View(func(v *fsm.View) {
		for _, g := range scalingfsm.ScalingGroups.Scan(v, "") {
			t.Errorf("%s is left", g.Name)
		}
		for _, i := range fsm.Instances.Scan(v, "") {
			if i.State != fsm.InstanceTerminated {
				t.Errorf("%s is %s", i.ID, i.State)
			}
		}
	})
}

func TestALostInstanceIsReplaced(t *testing.T) {
	r := newRig(t)
	ctx := t.Context()
	r.create("web", 2, 2, 2, func(in *sdk.CreateAutoScalingGroupInput) { in.HealthCheckGracePeriod = aws.Int32(60) })
	r.settle()
	replaced := func(what, cause string, hurt func(id string)) {
		t.Helper()
		before := ids(r.group("web"))
		hurt(before[0])
		r.settle()
		if after := ids(r.group("web")); len(after) != 2 || slices.Contains(after, before[0]) || !slices.Contains(after, before[1]) {
			t.Errorf("%s: %v became %v", what, before, after)
		}
		for _, a := range r.activities("web") {
			if *a.Description == "Terminating EC2 instance: "+before[0] {
				if want := "At " + r.Now().Format(time.RFC3339) + " an instance was taken out of service in response to " + cause; *a.Cause != want {
					t.Errorf("%s: %s", what, *a.Cause)
				}
				return
			}
		}
		t.Errorf("%s: no activity", what)
	}
	stopped := "an EC2 health check indicating it has been terminated or stopped."
	replaced("terminated", stopped, func(id string) {
		if _, err := r.Client.TerminateInstances(ctx, &awsec2.TerminateInstancesInput{InstanceIds: []string{id}}); err != nil {
			t.Fatal(err)
		}
	})
	replaced("stopped", stopped, func(id string) {
		if _, err := r.Client.StopInstances(ctx, &awsec2.StopInstancesInput{InstanceIds: []string{id}}); err != nil {
			t.Fatal(err)
		}
	})
	r.Pass(2 * time.Minute)
	replaced("called unhealthy", "a user health-check.", func(id string) {
		if _, err := r.client.SetInstanceHealth(ctx, &sdk.SetInstanceHealthInput{InstanceId: &id, HealthStatus: aws.String("Unhealthy")}); err != nil {
			t.Fatal(err)
		}
	})
	r.Pass(2 * time.Minute)
	replaced("impaired", "an EC2 instance status checks failure.", func(id string) {
		r.impaired[fsm.InstanceID(id)] = time.Minute
		r.settle()
		if !slices.Contains(ids(r.group("web")), id) {
			t.Error("the instance had no time to recover")
		}
		r.Pass(time.Minute)
	})
}

// TestALaunchHappensOnce loses the leader after each step of a launch.
func TestALaunchHappensOnce(t *testing.T) {
	r := newRig(t)
	r.create("web", 1, 1, 1)
	r.NoError(r.scaling.reconcileAll(t.Context(), &r.seen)) // records the launch
	var a scalingfsm.ScalingActivity
	var g scalingfsm.ScalingGroup
	r.View(func(v *fsm.View) {
		for _, a = range scalingfsm.ScalingActivities.Scan(v, "") {
			g, _ = scalingfsm.ScalingGroups.Get(v, scalingfsm.ScalingGroupKey(a.Account, a.GroupName))
		}
	})
	def, err := decode(&g)
	if err != nil {
		t.Fatal(err)
	}
	tries, err := r.scaling.tries(t.Context(), &work{group: g, def: def})
	if err != nil {
		t.Fatal(err)
	}
	tries[0].ClientToken = &a.ID
	made, err := r.Launch(t.Context(), Launcher{Account: a.Account}, tries[0], nil) // its answer is lost
	if err != nil {
		t.Fatal(err)
	}
	if err := r.scaling.giveUp(t.Context(), a, scalingfsm.ActivityFailed, "late"); err != nil {
		t.Fatal(err)
	}
	r.settle()
	if got := ids(r.group("web")); len(got) != 1 || got[0] != string(made[0]) {
		t.Errorf("%v, want %v", got, made)
	}

	// What was given up is not launched by a leader that does not know it yet.
	r.create("other", 0, 1, 1)
	r.NoError(r.scaling.reconcileAll(t.Context(), &r.seen))
	r.View(func(v *fsm.View) {
		for _, a = range scalingfsm.ScalingActivities.Scan(v, fsm.Key(ec2test.AliceID, "other", "")) {
		}
	})
	if err := r.scaling.giveUp(t.Context(), a, scalingfsm.ActivityCancelled, "not needed"); err != nil {
		t.Fatal(err)
	}
	tries[0].ClientToken = &a.ID
	if made, err := r.Launch(t.Context(), Launcher{Account: a.Account}, tries[0], nil); codeOf(err) != reused {
		t.Errorf("launched %v, %v", made, err)
	}
}

func TestALaunchThatFailsIsToldAndTriedAgain(t *testing.T) {
	r := newRig(t)
	r.before = func(*awsec2.RunInstancesInput) error {
		return protocol.Errorf(400, "InstanceLimitExceeded", "You have too many.")
	}
	r.create("web", 1, 1, 1)
	r.settle()
	a := r.activities("web")
	if len(a) != 1 || a[0].StatusCode != types.ScalingActivityStatusCodeFailed || *a[0].StatusMessage != "You have too many. Launching EC2 instance failed." {
		t.Fatalf("%+v", a)
	}
	r.Pass(retryFirst)
	r.settle()
	r.Pass(retryFirst) // the next wait is twice as long
	r.settle()
	if n := len(r.activities("web")); n != 2 {
		t.Errorf("%d launches have failed, want 2", n)
	}
	r.before = nil
	r.Pass(retryFirst)
	r.settle()
	if n := len(r.group("web").Instances); n != 1 {
		t.Errorf("%d instances", n)
	}
}

// TestOverridesAreTriedInOrder has no room for the first type in the first zone.
func TestOverridesAreTriedInOrder(t *testing.T) {
	r := newRig(t)
	var tried []string
	r.before = func(in *awsec2.RunInstancesInput) error {
		tried = append(tried, string(in.InstanceType)+" "+*in.Placement.AvailabilityZone)
		if in.InstanceType == ec2types.InstanceTypeT3Medium {
			return protocol.Errorf(500, noCapacity, "full")
		}
		return nil
	}
	r.create("mixed", 1, 1, 1, func(in *sdk.CreateAutoScalingGroupInput) {
		in.MixedInstancesPolicy = &types.MixedInstancesPolicy{LaunchTemplate: &types.LaunchTemplate{
			LaunchTemplateSpecification: in.LaunchTemplate, Overrides: []types.LaunchTemplateOverrides{
				{InstanceType: aws.String("r5.4xlarge")}, // larger than any node
				{InstanceType: aws.String("t3.medium")}, {InstanceType: aws.String("t3.small")},
			},
		}}
		in.LaunchTemplate = nil
	})
	r.settle()
	if got := fmt.Sprint(tried); got != "[r5.4xlarge us-test-1a t3.medium us-test-1a t3.small us-test-1a]" {
		t.Error(got)
	}
	if g := r.group("mixed"); *g.Instances[0].InstanceType != "t3.small" || len(g.MixedInstancesPolicy.LaunchTemplate.Overrides) != 3 {
		t.Errorf("%+v", g)
	}
}

// TestSubnetsJoinTheInterfacesOfATemplate launches from a template that describes the network interface, which then has to name the subnet.
func TestSubnetsJoinTheInterfacesOfATemplate(t *testing.T) {
	r := newRig(t)
	ctx := t.Context()
	if err := r.ec2.EnsureDefaultVPC(ctx, ec2test.AliceID); err != nil {
		t.Fatal(err)
	}
	subnets, err := r.Client.DescribeSubnets(ctx, &awsec2.DescribeSubnetsInput{Filters: []ec2types.Filter{{Name: aws.String("availability-zone"), Values: []string{"us-test-1b"}}}})
	if err != nil || len(subnets.Subnets) != 1 {
		t.Fatal(subnets, err)
	}
	subnet := subnets.Subnets[0].SubnetId
	made, err := r.Client.CreateLaunchTemplateVersion(ctx, &awsec2.CreateLaunchTemplateVersionInput{LaunchTemplateId: &r.template, SourceVersion: aws.String("1"), LaunchTemplateData: &ec2types.RequestLaunchTemplateData{
		NetworkInterfaces: []ec2types.LaunchTemplateInstanceNetworkInterfaceSpecificationRequest{{DeviceIndex: aws.Int32(0), AssociatePublicIpAddress: aws.Bool(false), Description: aws.String("first")}},
	}})
	if err != nil {
		t.Fatal(made, err)
	}
	r.create("web", 0, 2, 1, func(in *sdk.CreateAutoScalingGroupInput) {
		in.AvailabilityZones, in.VPCZoneIdentifier, in.LaunchTemplate.Version = nil, subnet, aws.String("$Latest")
	})
	r.settle()
	g := r.group("web")
	out, err := r.Client.DescribeInstances(ctx, &awsec2.DescribeInstancesInput{InstanceIds: ids(g)})
	if err != nil {
		t.Fatal(err)
	}
	nic := out.Reservations[0].Instances[0].NetworkInterfaces[0]
	if *nic.SubnetId != *subnet || *nic.Description != "first" || fmt.Sprint(g.AvailabilityZones) != "[us-test-1b]" || *g.Instances[0].LaunchTemplate.Version != "2" {
		t.Errorf("%+v in %+v", nic, g)
	}
}

func TestTerminationPolicies(t *testing.T) {
	now := time.Unix(1_000_000, 0)
	members := func() []scalingfsm.ScalingMember {
		at := func(minutes int) int64 { return now.Add(-time.Duration(minutes) * time.Minute).UnixMilli() }
		return []scalingfsm.ScalingMember{
			{Instance: "i-old", Zone: "a", State: inService, Template: "lt-1", Version: 3, Launched: at(130)},
			{Instance: "i-former", Zone: "a", State: inService, Template: "lt-1", Version: 2, Launched: at(100)},
			{Instance: "i-new", Zone: "a", State: inService, Template: "lt-1", Version: 3, Launched: at(59)},
			{Instance: "i-other", Zone: "b", State: inService, Template: "lt-1", Version: 1, Launched: at(200)},
		}
	}
	for policy, want := range map[string]string{
		"Default": "i-former", "OldestInstance": "i-old", "NewestInstance": "i-new", "OldestLaunchTemplate": "i-former", "AllocationStrategy": "i-former", "ClosestToNextInstanceHour": "i-new",
	} {
		l := &look{now: now, members: members(), def: definition{TerminationPolicies: []string{policy}, LaunchTemplate: &types.LaunchTemplateSpecification{LaunchTemplateId: aws.String("lt-1")}}}
		if got := l.victim(); string(got.Instance) != want {
			t.Errorf("%s: %s, want %s", policy, got.Instance, want)
		}
		for i := range l.members[:3] {
			l.members[i].Protected = true
		}
		if got := l.victim(); got.Instance != "i-other" {
			t.Errorf("%s: %s is protected", policy, got.Instance)
		}
	}
}

func TestAGroupTellsNoVersionThatItWasNotGiven(t *testing.T) {
	r := newRig(t)
	r.create("web", 1, 1, 1)
	r.settle()
	if g := r.group("web"); g.LaunchTemplate.Version != nil || *g.Instances[0].LaunchTemplate.Version != "1" {
		t.Errorf("the group has %+v, and its instance %+v", g.LaunchTemplate, g.Instances[0].LaunchTemplate)
	}
}
