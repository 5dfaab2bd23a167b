package autoscaling

import (
	"cmp"
	"fmt"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	awsec2 "github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/awsd/api/autoscalingapi"
	"hive/ec2/ec2test"
	"hive/fsm"
	"hive/service/autoscaling/scalingfsm"
	"hive/service/iam/actions"
)

func TestGroupsAreListedInPagesAndByTags(t *testing.T) {
	r := newRig(t)
	ctx := t.Context()
	for _, name := range []string{"c", "a", "b"} {
		r.create(name, 0, 1, 0, func(in *sdk.CreateAutoScalingGroupInput) {
			in.Tags = []types.Tag{{Key: aws.String("of"), Value: &name, PropagateAtLaunch: aws.Bool(name == "a")}}
		})
	}
	var names []string
	pages := sdk.NewDescribeAutoScalingGroupsPaginator(r.client, &sdk.DescribeAutoScalingGroupsInput{MaxRecords: aws.Int32(2)})
	for pages.HasMorePages() {
		page, err := pages.NextPage(ctx)
		if err != nil {
			t.Fatal(err)
		}
		names = append(names, fmt.Sprint(len(page.AutoScalingGroups)))
		for _, g := range page.AutoScalingGroups {
			names = append(names, *g.AutoScalingGroupName)
		}
	}
	if got := fmt.Sprint(names); got != "[2 a b 1 c]" {
		t.Error(got)
	}
	found, err := r.client.DescribeAutoScalingGroups(ctx, &sdk.DescribeAutoScalingGroupsInput{Filters: []types.Filter{{Name: aws.String("tag:of"), Values: []string{"b"}}}})
	if err != nil || len(found.AutoScalingGroups) != 1 || *found.AutoScalingGroups[0].AutoScalingGroupName != "b" {
		t.Errorf("%+v, %v", found, err)
	}
	others, err := r.bob.DescribeAutoScalingGroups(ctx, &sdk.DescribeAutoScalingGroupsInput{AutoScalingGroupNames: []string{"a"}})
	if err != nil || len(others.AutoScalingGroups) != 0 {
		t.Errorf("bob sees %+v, %v", others, err)
	}

	change := []types.Tag{{ResourceId: aws.String("a"), ResourceType: aws.String(taggedType), Key: aws.String("more"), Value: aws.String("x"), PropagateAtLaunch: aws.Bool(true)}}
	if _, err := r.client.CreateOrUpdateTags(ctx, &sdk.CreateOrUpdateTagsInput{Tags: change}); err != nil {
		t.Fatal(err)
	}
	change[0].Key = aws.String("of")
	change[0].Value = nil
	if _, err := r.client.DeleteTags(ctx, &sdk.DeleteTagsInput{Tags: change}); err != nil {
		t.Fatal(err)
	}
	tags, err := r.client.DescribeTags(ctx, &sdk.DescribeTagsInput{Filters: []types.Filter{{Name: aws.String("propagate-at-launch"), Values: []string{"true"}}}})
	if err != nil || len(tags.Tags) != 1 || *tags.Tags[0].ResourceId+*tags.Tags[0].Key != "amore" {
		t.Errorf("%+v, %v", tags, err)
	}
	limits, err := r.client.DescribeAccountLimits(ctx, &sdk.DescribeAccountLimitsInput{})
	if err != nil || *limits.NumberOfAutoScalingGroups != 3 || *limits.MaxNumberOfAutoScalingGroups != 500 {
		t.Errorf("%+v, %v", limits, err)
	}
}

func TestASuspendedProcessDoesNothing(t *testing.T) {
	r := newRig(t)
	ctx, web := t.Context(), aws.String("web")
	r.create("web", 0, 3, 1, func(in *sdk.CreateAutoScalingGroupInput) { in.NewInstancesProtectedFromScaleIn = aws.Bool(true) })
	r.settle()
	if _, err := r.client.SuspendProcesses(ctx, &sdk.SuspendProcessesInput{AutoScalingGroupName: web, ScalingProcesses: []string{"Launch"}}); err != nil {
		t.Fatal(err)
	}
	resize := func(n int32) {
		t.Helper()
		if _, err := r.client.SetDesiredCapacity(ctx, &sdk.SetDesiredCapacityInput{AutoScalingGroupName: web, DesiredCapacity: &n}); err != nil {
			t.Fatal(err)
		}
		r.settle()
	}
	resize(2)
	if g := r.group("web"); len(g.Instances) != 1 || *g.SuspendedProcesses[0].ProcessName != "Launch" || !strings.HasPrefix(*g.SuspendedProcesses[0].SuspensionReason, "User suspended at ") {
		t.Errorf("%+v", g)
	}
	measure := &sdk.EnableMetricsCollectionInput{AutoScalingGroupName: web, Granularity: aws.String("1Minute"), Metrics: []string{"GroupDesiredCapacity", "GroupInServiceInstances", "GroupTotalCapacity", "GroupTotalInstances"}}
	if _, err := r.client.EnableMetricsCollection(ctx, measure); err != nil {
		t.Fatal(err)
	}
	r.Pass(judgeEvery)
	r.settle()
	if r.sizes != "web map[GroupDesiredCapacity:2 GroupInServiceInstances:1 GroupTotalCapacity:1 GroupTotalInstances:1]" {
		t.Errorf("metrics: %s", r.sizes)
	}
	if _, err := r.client.ResumeProcesses(ctx, &sdk.ResumeProcessesInput{AutoScalingGroupName: web}); err != nil {
		t.Fatal(err)
	}
	r.settle()
	resize(0)
	if n := len(r.group("web").Instances); n != 2 {
		t.Errorf("%d of 2 protected instances are left", n)
	}
	if _, err := r.client.SetInstanceProtection(ctx, &sdk.SetInstanceProtectionInput{AutoScalingGroupName: web, InstanceIds: ids(r.group("web")), ProtectedFromScaleIn: aws.Bool(false)}); err != nil {
		t.Fatal(err)
	}
	r.settle()
	if n := len(r.group("web").Instances); n != 0 {
		t.Errorf("%d instances that are protected no more", n)
	}
}

func TestGroupsThatCannotBeAreRefused(t *testing.T) {
	r := newRig(t)
	ctx := t.Context()
	r.create("web", 0, 1, 0)
	incomplete, err := r.Client.CreateLaunchTemplate(ctx, &awsec2.CreateLaunchTemplateInput{LaunchTemplateName: aws.String("incomplete"), LaunchTemplateData: &ec2types.RequestLaunchTemplateData{InstanceType: ec2types.InstanceTypeT3Micro}})
	if err != nil {
		t.Fatal(err)
	}
	template := func(id string) func(*sdk.CreateAutoScalingGroupInput) {
		return func(in *sdk.CreateAutoScalingGroupInput) {
			in.LaunchTemplate = &types.LaunchTemplateSpecification{LaunchTemplateId: &id}
		}
	}
	for _, c := range []struct {
		words  string
		change func(*sdk.CreateAutoScalingGroupInput)
	}{
		{"AlreadyExists: AutoScalingGroup by this name already exists - A group with the name web already exists", func(in *sdk.CreateAutoScalingGroupInput) { in.AutoScalingGroupName = aws.String("web") }},
		{"ValidationError: Max bound, 1, must be greater than or equal to min bound, 2", func(in *sdk.CreateAutoScalingGroupInput) { in.MinSize = aws.Int32(2) }},
		{"ValidationError: Desired capacity:5 must be between the specified min size:0 and max size:1", func(in *sdk.CreateAutoScalingGroupInput) { in.DesiredCapacity = aws.Int32(5) }},
		{"ValidationError: At least one Availability Zone or VPC Subnet is required.", func(in *sdk.CreateAutoScalingGroupInput) { in.AvailabilityZones = nil }},
		{"ValidationError: Invalid availability zone: [mars-1a]. " + fsm.ZoneHint, func(in *sdk.CreateAutoScalingGroupInput) { in.AvailabilityZones = []string{"mars-1a"} }},
		{"ValidationError: The subnet ID 'subnet-0' does not exist", func(in *sdk.CreateAutoScalingGroupInput) { in.VPCZoneIdentifier = aws.String("subnet-0") }},
		{"ValidationError: Valid requests must contain either LaunchTemplate, LaunchConfigurationName, InstanceId or MixedInstancesPolicy parameter.", func(in *sdk.CreateAutoScalingGroupInput) { in.LaunchTemplate = nil }},
		{"ValidationError: You must use a valid fully-formed launch template. The specified launch template, with template ID lt-0123456789abcdef0, does not exist.", template("lt-0123456789abcdef0")},
		{"ValidationError: You must use a valid fully-formed launch template. The request must contain the parameter ImageId", template(*incomplete.LaunchTemplate.LaunchTemplateId)},
		{"ValidationError: Launch configuration name not found - Launch configuration x not found", configuredAs("x")},
		{"ValidationError: You must use a valid fully-formed launch template. The Placement Group 'x' is unknown.", func(in *sdk.CreateAutoScalingGroupInput) { in.PlacementGroup = aws.String("x") }},
		{"ValidationError: Both MinHealthyPercentage and MaxHealthyPercentage must be specified.", func(in *sdk.CreateAutoScalingGroupInput) {
			in.InstanceMaintenancePolicy = &types.InstanceMaintenancePolicy{MinHealthyPercentage: aws.Int32(90)}
		}},
		{"ValidationError: OnDemandPercentageAboveBaseCapacity must be 0 to 100.", func(in *sdk.CreateAutoScalingGroupInput) {
			in.MixedInstancesPolicy = &types.MixedInstancesPolicy{LaunchTemplate: &types.LaunchTemplate{LaunchTemplateSpecification: in.LaunchTemplate}, InstancesDistribution: &types.InstancesDistribution{OnDemandPercentageAboveBaseCapacity: aws.Int32(101)}}
			in.LaunchTemplate = nil
		}},
		{"ValidationError: Valid requests must contain either LaunchTemplate or MixedInstancesPolicy parameter, not both.", func(in *sdk.CreateAutoScalingGroupInput) {
			in.MixedInstancesPolicy = &types.MixedInstancesPolicy{LaunchTemplate: &types.LaunchTemplate{LaunchTemplateSpecification: in.LaunchTemplate}}
		}},
		{"ValidationError: The definition of the group is longer than 65536 bytes.", func(in *sdk.CreateAutoScalingGroupInput) {
			in.TargetGroupARNs = []string{strings.Repeat("x", maxDefinition)}
		}},
		{"ValidationError: The name of an Auto Scaling group must not contain a colon.", func(in *sdk.CreateAutoScalingGroupInput) { in.AutoScalingGroupName = aws.String("a:b") }},
	} {
		in := &sdk.CreateAutoScalingGroupInput{
			AutoScalingGroupName: aws.String("new"), MinSize: aws.Int32(0), MaxSize: aws.Int32(1), AvailabilityZones: []string{"us-test-1a"}, LaunchTemplate: &types.LaunchTemplateSpecification{LaunchTemplateId: &r.template},
		}
		c.change(in)
		_, err := r.client.CreateAutoScalingGroup(ctx, in)
		code, message, _ := strings.Cut(c.words, ": ")
		ec2test.WantAnswer(t, message, err, code, message)
	}
	r.View(func(v *fsm.View) {
		if n := fsm.UsedOf(v, ec2test.AliceID, scalingfsm.ScalingGroups.Is.Quota); n != 1 {
			t.Errorf("there are %d groups", n)
		}
	})
}

// TestAnUpdateReplacesWhatItNames changes a group step by step, and back.
func TestAnUpdateReplacesWhatItNames(t *testing.T) {
	r := newRig(t)
	ctx := t.Context()
	if _, err := r.Client.CreatePlacementGroup(ctx, &awsec2.CreatePlacementGroupInput{GroupName: aws.String("near"), Strategy: ec2types.PlacementStrategyCluster}); err != nil {
		t.Fatal(err)
	}
	r.create("web", 0, 1, 1, func(in *sdk.CreateAutoScalingGroupInput) {
		in.DefaultInstanceWarmup, in.PlacementGroup = aws.Int32(30), aws.String("near")
	})
	r.settle()
	made, err := r.Client.DescribeInstances(ctx, &awsec2.DescribeInstancesInput{})
	if err != nil || *made.Reservations[0].Instances[0].Placement.GroupName != "near" || *r.group("web").PlacementGroup != "near" {
		t.Errorf("%+v, %v", made, err)
	}
	if _, err := r.client.UpdateAutoScalingGroup(ctx, &sdk.UpdateAutoScalingGroupInput{AutoScalingGroupName: aws.String("web"), PlacementGroup: aws.String("")}); err != nil || r.group("web").PlacementGroup != nil {
		t.Errorf("the placement group stays: %v", err)
	}
	spec := &types.LaunchTemplateSpecification{LaunchTemplateName: aws.String("web"), Version: aws.String("1")}
	for _, step := range []struct {
		in   *sdk.UpdateAutoScalingGroupInput
		want string
	}{
		{&sdk.UpdateAutoScalingGroupInput{DefaultInstanceWarmup: aws.Int32(-1), HealthCheckGracePeriod: aws.Int32(5)}, "template without a version, mixed false, [us-test-1a us-test-1b], warm-up 0, grace 5"},
		{&sdk.UpdateAutoScalingGroupInput{MixedInstancesPolicy: &types.MixedInstancesPolicy{LaunchTemplate: &types.LaunchTemplate{LaunchTemplateSpecification: spec}}}, "template , mixed true, [us-test-1a us-test-1b], warm-up 0, grace 5"},
		{&sdk.UpdateAutoScalingGroupInput{LaunchTemplate: spec, AvailabilityZones: []string{"us-test-1b"}}, "template 1, mixed false, [us-test-1b], warm-up 0, grace 5"},
	} {
		step.in.AutoScalingGroupName = aws.String("web")
		if _, err := r.client.UpdateAutoScalingGroup(ctx, step.in); err != nil {
			t.Fatal(err)
		}
		g := r.group("web")
		version := ""
		if g.LaunchTemplate != nil {
			version = cmp.Or(aws.ToString(g.LaunchTemplate.Version), "without a version")
		}
		if got := fmt.Sprintf("template %s, mixed %v, %v, warm-up %d, grace %d", version, g.MixedInstancesPolicy != nil, g.AvailabilityZones, aws.ToInt32(g.DefaultInstanceWarmup), *g.HealthCheckGracePeriod); got != step.want {
			t.Errorf("%s, want %s", got, step.want)
		}
	}
	_, err = r.client.UpdateAutoScalingGroup(ctx, &sdk.UpdateAutoScalingGroupInput{AutoScalingGroupName: aws.String("none"), MinSize: aws.Int32(0)})
	ec2test.WantAnswer(t, "an unknown group", err, "ValidationError", "AutoScalingGroup name not found - none")
}

func TestTheAuditTrailNamesGroups(t *testing.T) {
	r := newRig(t)
	r.create("web", 0, 1, 0)
	needs := actions.New(ec2test.Region, r.Group.View, permissions).Access("autoscaling")(ec2test.Alice, "DeleteAutoScalingGroup", &sdk.DeleteAutoScalingGroupInput{AutoScalingGroupName: aws.String("web")})
	arn := *r.group("web").AutoScalingGroupARN
	if needs[0].Resource != arn {
		t.Errorf("the permission is for %s, and the group is %s", needs[0].Resource, arn)
	}
	if kind, name := autoscalingapi.API().Service.Resource(strings.SplitN(arn, ":", 6)[5]); kind != "AWS::AutoScaling::AutoScalingGroup" || name != "web" {
		t.Errorf("%s %s", kind, name)
	}
}
