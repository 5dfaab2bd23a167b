package actions

import (
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/fsm"
	"hive/iam/principal"
)

// findScalingGroup finds an Auto Scaling group, whose ARN has its id before its name.
func findScalingGroup(v *fsm.View, owner fsm.AccountID, name string) (record, bool) {
	g, ok := fsm.ScalingGroups.Get(v, fsm.ScalingGroupKey(owner, name))
	r := record{path: strings.TrimPrefix(string(g.ID), "asg-"), name: g.Name}
	for _, t := range g.Tags {
		r.tags = append(r.tags, t.Tag)
	}
	return r, ok
}

func (r *request) scalingGroup(name *string) target {
	return r.needs.kind("autoscaling", "autoScalingGroup").named(r.env, aws.ToString(name))
}

// scalingGroupOf returns the group of an instance; any while the instance is not known as one of a group.
func (r *request) scalingGroupOf(instance *string) target {
	if r.view != nil {
		if m, ok := fsm.ScalingMembers.Get(r.view, fsm.InstanceID(aws.ToString(instance))); ok && m.Account == r.account() {
			return r.scalingGroup(&m.GroupName)
		}
	}
	return r.scalingGroup(nil)
}

func setInstanceHealth(r *request, in *autoscaling.SetInstanceHealthInput) {
	r.need(r.scalingGroupOf(in.InstanceId))
}

func terminateScaled(r *request, in *autoscaling.TerminateInstanceInAutoScalingGroupInput) {
	r.need(r.scalingGroupOf(in.InstanceId))
}

func createScalingGroup(r *request, in *autoscaling.CreateAutoScalingGroupInput) {
	var tags []fact
	for _, t := range in.Tags {
		tags = append(tags, requestTag(aws.ToString(t.Key), aws.ToString(t.Value))...)
	}
	var sources []string // they are target groups, so a policy that limits those holds for them too
	for _, x := range in.TrafficSources {
		sources = append(sources, aws.ToString(x.Identifier))
	}
	r.need(r.scalingGroup(in.AutoScalingGroupName), tags, sizeKeys(in.MinSize, in.MaxSize), key("autoscaling:trafficsourceidentifiers", sources...),
		key("autoscaling:targetgrouparns", slices.Concat(in.TargetGroupARNs, sources)...), placeKeys(in.VPCZoneIdentifier))
	r.needScaledLaunch(in.LaunchTemplate, in.MixedInstancesPolicy, in.VPCZoneIdentifier, in.PlacementGroup)
}

func updateScalingGroup(r *request, in *autoscaling.UpdateAutoScalingGroupInput) {
	r.need(r.scalingGroup(in.AutoScalingGroupName), sizeKeys(in.MinSize, in.MaxSize), placeKeys(in.VPCZoneIdentifier))
	r.needScaledLaunch(in.LaunchTemplate, in.MixedInstancesPolicy, in.VPCZoneIdentifier, in.PlacementGroup)
}

func startRefresh(r *request, in *autoscaling.StartInstanceRefreshInput) {
	r.need(r.scalingGroup(in.AutoScalingGroupName))
	if d := in.DesiredConfiguration; d != nil {
		r.needScaledLaunch(d.LaunchTemplate, d.MixedInstancesPolicy, nil, nil)
	}
}

func sizeKeys(least, most *int32) []fact {
	return append(key("autoscaling:minsize", given(least)...), key("autoscaling:maxsize", given(most)...)...)
}

func placeKeys(subnets *string) []fact {
	if aws.ToString(subnets) == "" {
		return nil
	}
	return key("autoscaling:vpczoneidentifiers", strings.Split(*subnets, ",")...)
}

// needScaledLaunch adds that the caller may launch instances as the group will. The group launches them later for the account, so whoever
// chooses its launch template could otherwise use images, subnets and roles that are not theirs to use.
func (r *request) needScaledLaunch(template *types.LaunchTemplateSpecification, mixed *types.MixedInstancesPolicy, subnets, group *string) {
	var all []*ec2.RunInstancesInput
	add := func(t *types.LaunchTemplateSpecification, o types.LaunchTemplateOverrides) {
		if o.InstanceRequirements != nil {
			o.InstanceType = aws.String(principal.Undecided)
		}
		if t != nil {
			all = append(all, &ec2.RunInstancesInput{ImageId: o.ImageId, InstanceType: ec2types.InstanceType(aws.ToString(o.InstanceType)), LaunchTemplate: &ec2types.LaunchTemplateSpecification{
				LaunchTemplateId: t.LaunchTemplateId, LaunchTemplateName: t.LaunchTemplateName, Version: t.Version,
			}})
		}
	}
	add(template, types.LaunchTemplateOverrides{})
	if mixed != nil && mixed.LaunchTemplate != nil {
		usual := mixed.LaunchTemplate.LaunchTemplateSpecification
		for _, o := range mixed.LaunchTemplate.Overrides {
			if o.LaunchTemplateSpecification != nil {
				add(o.LaunchTemplateSpecification, o)
			} else {
				add(usual, o)
			}
		}
		if len(mixed.LaunchTemplate.Overrides) == 0 {
			add(usual, types.LaunchTemplateOverrides{})
		}
	}
	own := r.action
	r.action = "ec2:RunInstances"
	for _, in := range all {
		launchInstances(r, in)
	}
	if aws.ToString(subnets) != "" {
		r.needEach("subnet", strings.Split(*subnets, ","))
	}
	if aws.ToString(group) != "" {
		r.need(r.one("placement-group", group))
	}
	r.action = own
}
