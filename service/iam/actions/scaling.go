package actions

import (
	"encoding/json"
	"slices"
	"strconv"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/awsd/auth/principal"
	"hive/ec2/launchtemplate"
	"hive/fsm"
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
	launches := scaledLaunches(in.LaunchTemplate, in.MixedInstancesPolicy)
	launches = append(launches, r.configuredLaunch(in.LaunchConfigurationName)...)
	r.need(r.scalingGroup(in.AutoScalingGroupName), tags, launchKeys(launches),
		key("autoscaling:launchconfigurationname", given(in.LaunchConfigurationName)...),
		sizeKeys(in.MinSize, in.MaxSize), key("autoscaling:trafficsourceidentifiers", sources...),
		key("autoscaling:targetgrouparns", slices.Concat(in.TargetGroupARNs, sources)...), placeKeys(in.VPCZoneIdentifier))
	r.needScaledLaunch(launches, scalingSites{in.VPCZoneIdentifier, in.AvailabilityZones}, in.PlacementGroup)
	r.needScalingRole(in.ServiceLinkedRoleARN)
	for _, h := range in.LifecycleHookSpecificationList {
		if role := aws.ToString(h.RoleARN); role != "" {
			r.needPassRole(role, principal.ScalingService)
		}
	}
	if r.linkedRole(principal.ScalingService).name == "" {
		r.needLinkedRole(principal.ScalingService)
	}
}

// needScalingRole adds iam:PassRole for a service-linked role with a custom suffix, which may have other keys.
func (r *request) needScalingRole(role *string) {
	if arn := aws.ToString(role); arn != "" && arn != r.linkedRole(principal.ScalingService).arn {
		r.needPassRole(arn, principal.ScalingService)
	}
}

func updateScalingGroup(r *request, in *autoscaling.UpdateAutoScalingGroupInput) {
	launches := scaledLaunches(in.LaunchTemplate, in.MixedInstancesPolicy)
	launches = append(launches, r.configuredLaunch(in.LaunchConfigurationName)...)
	r.need(r.scalingGroup(in.AutoScalingGroupName), launchKeys(launches),
		key("autoscaling:launchconfigurationname", given(in.LaunchConfigurationName)...),
		sizeKeys(in.MinSize, in.MaxSize), placeKeys(in.VPCZoneIdentifier))
	sites := scalingSites{in.VPCZoneIdentifier, in.AvailabilityZones}
	if len(launches) > 0 && len(sites.subnets())+len(sites.AvailabilityZones) == 0 {
		sites = r.sitesOf(in.AutoScalingGroupName)
	}
	r.needScaledLaunch(launches, sites, in.PlacementGroup)
	r.needScalingRole(in.ServiceLinkedRoleARN)
}

func startRefresh(r *request, in *autoscaling.StartInstanceRefreshInput) {
	d := valueOf(in.DesiredConfiguration)
	launches := scaledLaunches(d.LaunchTemplate, d.MixedInstancesPolicy)
	r.need(r.scalingGroup(in.AutoScalingGroupName), launchKeys(launches))
	if len(launches) > 0 {
		r.needScaledLaunch(launches, r.sitesOf(in.AutoScalingGroupName), nil)
	}
}

func deleteScalingPolicy(r *request, in *autoscaling.DeletePolicyInput) {
	r.need(r.groupOfPolicy(in.AutoScalingGroupName, in.PolicyName))
}

func executeScalingPolicy(r *request, in *autoscaling.ExecutePolicyInput) {
	r.need(r.groupOfPolicy(in.AutoScalingGroupName, in.PolicyName))
}

// groupOfPolicy returns the group of a scaling policy. A policy's ARN decides, whichever group the request names.
func (r *request) groupOfPolicy(group, policy *string) target {
	if r.view != nil {
		if p, ok := fsm.ScalingPolicyOf(r.view, r.account(), aws.ToString(policy)); ok {
			group = &p.GroupName
		}
	}
	return r.scalingGroup(group)
}

// scalingSites has the members of a group's definition that say where it launches.
type scalingSites struct {
	VPCZoneIdentifier *string
	AvailabilityZones []string
}

func (s scalingSites) subnets() []string {
	return strings.Fields(strings.ReplaceAll(aws.ToString(s.VPCZoneIdentifier), ",", " "))
}

// sitesOf returns the sites of a stored group. Without any, its launches need the permission for all subnets.
func (r *request) sitesOf(group *string) (s scalingSites) {
	if r.view != nil {
		g, ok := fsm.ScalingGroups.Get(r.view, fsm.ScalingGroupKey(r.account(), aws.ToString(group)))
		if ok && json.Unmarshal(g.Definition, &s) == nil {
			return s
		}
	}
	return scalingSites{}
}

// launchKeys returns Auto Scaling's condition keys about a group's launches.
func launchKeys(launches []*ec2.RunInstancesInput) (out []fact) {
	if len(launches) == 0 {
		return nil
	}
	pinned := true
	for _, in := range launches {
		version := aws.ToString(valueOf(in.LaunchTemplate).Version)
		pinned = pinned && version != "" && !strings.HasPrefix(version, "$")
		out = append(out, key("autoscaling:instancetypes", chosen(in.InstanceType)...)...)
		out = append(out, key("autoscaling:imageid", given(in.ImageId)...)...)
	}
	if launches[0].LaunchTemplate == nil {
		return out
	}
	return append(out, fact{"autoscaling:launchtemplateversionspecified", strconv.FormatBool(pinned)})
}

func sizeKeys(least, most *int32) []fact {
	return append(key("autoscaling:minsize", given(least)...), key("autoscaling:maxsize", given(most)...)...)
}

func placeKeys(subnets *string) []fact {
	return key("autoscaling:vpczoneidentifiers", scalingSites{VPCZoneIdentifier: subnets}.subnets()...)
}

// scaledLaunches returns a launch for each launch template and override of a group.
func scaledLaunches(
	template *types.LaunchTemplateSpecification, mixed *types.MixedInstancesPolicy,
) []*ec2.RunInstancesInput {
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
	return inMarkets(all, valueOf(valueOf(mixed).InstancesDistribution))
}

// inMarkets returns the launches once for each purchase option that a distribution uses.
func inMarkets(launches []*ec2.RunInstancesInput, d types.InstancesDistribution) (out []*ec2.RunInstancesInput) {
	share := d.OnDemandPercentageAboveBaseCapacity
	if share == nil || *share >= 100 {
		return launches
	}
	for _, in := range launches {
		spot := *in
		spot.InstanceMarketOptions = launchtemplate.SpotMarket(d.SpotMaxPrice)
		if out = append(out, &spot); *share > 0 || aws.ToInt32(d.OnDemandBaseCapacity) > 0 {
			out = append(out, in)
		}
	}
	return out
}

// needScaledLaunch adds that the caller may launch instances as the group will. The group launches them later for the account, so whoever
// chooses its launch template could otherwise use images, subnets and roles that are not theirs to use.
func (r *request) needScaledLaunch(launches []*ec2.RunInstancesInput, sites scalingSites, group *string) {
	own, subnets := r.action, sites.subnets()
	r.action, r.zones = runAction, sites.AvailabilityZones
	if len(launches) == 0 {
		r.needEach("subnet", subnets)
	}
	// Each launch and each subnet is checked at least once. All pairs would let one request cost too much.
	for i := 0; len(launches) > 0 && i < max(len(launches), len(subnets)); i++ {
		in := *launches[i%len(launches)]
		if len(subnets) > 0 {
			in.SubnetId = &subnets[i%len(subnets)]
		}
		launchInstances(r, &in)
	}
	if aws.ToString(group) != "" {
		r.need(r.one("placement-group", group))
	}
	r.action = own
}
