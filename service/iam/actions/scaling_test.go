package actions

import (
	"slices"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"hive/awsd/auth/principal"
	"hive/awsd/protocol"
	"hive/fsm"
	"hive/service/autoscaling/scalingfsm"
)

// TestAScalingGroupNeedsWhatItWillLaunch holds that nobody can have a group launch what they may not launch themselves.
func TestAScalingGroupNeedsWhatItWillLaunch(t *testing.T) {
	needs, g := newRig(t)
	described(t, g)
	var cmd fsm.Command
	if err := g.View(func(v *fsm.View) error {
		d := fsm.NewDraft(v)
		scalingfsm.ScalingGroups.Save(d, scalingfsm.ScalingGroupKey(mine, "web"), scalingfsm.ScalingGroup{ID: "asg-1", Account: mine, Name: "web", Tags: []scalingfsm.ScalingTag{{Tag: fsm.Tag{Key: "Env", Value: "prod"}}}})
		scalingfsm.ScalingMembers.Save(d, instanceID, scalingfsm.ScalingMember{Instance: instanceID, Group: "asg-1", Account: mine, GroupName: "web"})
		cmd = d.Command()
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	must(t, g, cmd)
	const of = " arn:aws:autoscaling:" + region + ":" + mine + ":autoScalingGroup:"
	const from = " ec2:launchtemplate=EC2:launch-template/" + templateID + " ec2:islaunchtemplateresource=true"
	run := needs.Access("autoscaling")
	template := &types.LaunchTemplateSpecification{LaunchTemplateName: str("web")}
	check(t, "a new group", run(alice, "CreateAutoScalingGroup", &autoscaling.CreateAutoScalingGroupInput{AutoScalingGroupName: str("new"), MaxSize: aws.Int32(9), LaunchTemplate: template, VPCZoneIdentifier: str(subnetID)}), []string{
		"autoscaling:CreateAutoScalingGroup" + of + "*:autoScalingGroupName/new autoscaling:maxsize=9",
		"ec2:RunInstances EC2:instance/* ec2:instancetype=t3.nano" + from, "ec2:RunInstances PUB:image/" + imageID + from, "ec2:RunInstances EC2:network-interface/*" + from,
		"ec2:RunInstances EC2:volume/*" + from, "ec2:RunInstances EC2:subnet/" + subnetID, "ec2:RunInstances EC2:security-group/*", "ec2:RunInstances EC2:key-pair/laptop" + from,
		"ec2:RunInstances EC2:launch-template/" + templateID, "ssm:GetParameters arn:aws:ssm:" + region + ":" + mine + ":parameter/my/image",
		"iam:CreateServiceLinkedRole IAM:role/aws-service-role/autoscaling.amazonaws.com/AWSServiceRoleForAutoScaling",
	})
	anyType := &types.MixedInstancesPolicy{LaunchTemplate: &types.LaunchTemplate{
		LaunchTemplateSpecification: template, Overrides: []types.LaunchTemplateOverrides{{InstanceRequirements: &types.InstanceRequirements{}}},
	}}
	check(t, "instance requirements", run(alice, "UpdateAutoScalingGroup", &autoscaling.UpdateAutoScalingGroupInput{AutoScalingGroupName: str("web"), MixedInstancesPolicy: anyType})[1:2],
		one("ec2:RunInstances EC2:instance/* ec2:instancetype="+principal.Undecided))
	check(t, "its size", run(alice, "UpdateAutoScalingGroup", &autoscaling.UpdateAutoScalingGroupInput{AutoScalingGroupName: str("web"), MinSize: aws.Int32(1)}),
		one("autoscaling:UpdateAutoScalingGroup"+of+"1:autoScalingGroupName/web autoscaling:minsize=1 autoscaling:resourcetag/env=prod"))
	check(t, "an instance", run(alice, "SetInstanceHealth", &autoscaling.SetInstanceHealthInput{InstanceId: str(instanceID)}), one("autoscaling:SetInstanceHealth"+of+"1:autoScalingGroupName/web"))
	check(t, "an unknown instance", run(alice, "SetInstanceHealth", &autoscaling.SetInstanceHealthInput{InstanceId: str(theirID)}), one("autoscaling:SetInstanceHealth"+of+"*:autoScalingGroupName/*"))
}

func TestALaunchConfigurationNeedsItsRoleToBePassed(t *testing.T) {
	needs, g := newRig(t)
	decide(t, g, func(d *fsm.Draft) {
		scalingfsm.LaunchConfigurations.Save(d, scalingfsm.LaunchConfigurationKey(mine, "web"), scalingfsm.LaunchConfiguration{
			ID: "lc-1", Account: mine, Name: "web", Definition: []byte(`{"IamInstanceProfile":"web-profile"}`),
		})
	})
	for _, c := range []struct {
		op, role string
		in       any
	}{
		{"CreateLaunchConfiguration", "svc/web", &autoscaling.CreateLaunchConfigurationInput{IamInstanceProfile: str("web-profile")}},
		{"CreateLaunchConfiguration", "svc/web", &autoscaling.CreateLaunchConfigurationInput{IamInstanceProfile: str(profileARN)}},
		{"CreateAutoScalingGroup", "svc/web", &autoscaling.CreateAutoScalingGroupInput{LaunchConfigurationName: str("web")}},
		{"UpdateAutoScalingGroup", "svc/web", &autoscaling.UpdateAutoScalingGroupInput{LaunchConfigurationName: str("web")}},
		{"UpdateAutoScalingGroup", "*", &autoscaling.UpdateAutoScalingGroupInput{LaunchConfigurationName: str("unseen")}},
	} {
		check(t, c.op, withAction("iam:PassRole", needs.Access("autoscaling")(alice, c.op, c.in)),
			one("iam:PassRole IAM:role/"+c.role+" iam:passedtoservice=ec2.amazonaws.com"))
	}
}

func withAction(action string, all []protocol.Access) []protocol.Access {
	return slices.DeleteFunc(slices.Clone(all), func(a protocol.Access) bool { return a.Action != action })
}
