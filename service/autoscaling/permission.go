package autoscaling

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
	"hive/service/autoscaling/scalingfsm"
	"hive/service/iam/actions"
)

// permissions completes the rows of service/iam/actions/data/autoscaling.txt.
var permissions = &actions.Rules{
	Service: "autoscaling",
	Finders: map[string]actions.Finder{
		"autoScalingGroup":    {Name: findScalingGroup},
		"launchConfiguration": {Name: findConfiguration},
	},
	Operations: map[string]actions.Rule{
		"CreateAutoScalingGroup":              actions.RuleOf(createScalingGroup),
		"CreateLaunchConfiguration":           actions.RuleOf(createConfiguration),
		"DeletePolicy":                        actions.RuleOf(deleteScalingPolicy),
		"ExecutePolicy":                       actions.RuleOf(executeScalingPolicy),
		"SetInstanceHealth":                   actions.RuleOf(setInstanceHealth),
		"StartInstanceRefresh":                actions.RuleOf(startRefresh),
		"TerminateInstanceInAutoScalingGroup": actions.RuleOf(terminateScaled),
		"UpdateAutoScalingGroup":              actions.RuleOf(updateScalingGroup),
	},
}

// findScalingGroup finds an Auto Scaling group, whose ARN has its id before its name.
func findScalingGroup(v *fsm.View, owner fsm.AccountID, name string) (actions.Record, bool) {
	g, ok := scalingfsm.ScalingGroups.Get(v, scalingfsm.ScalingGroupKey(owner, name))
	r := actions.Record{Path: strings.TrimPrefix(string(g.ID), "asg-"), Name: g.Name}
	for _, t := range g.Tags {
		r.Tags = append(r.Tags, t.Tag)
	}
	return r, ok
}

func scalingGroupTarget(r *actions.Request, name *string) actions.Target {
	return r.Named(r.Kind("autoscaling", "autoScalingGroup"), aws.ToString(name))
}

// scalingGroupOf returns the group of an instance; any while the instance is not known as one of a group.
func scalingGroupOf(r *actions.Request, instance *string) actions.Target {
	if r.View != nil {
		if m, ok := scalingfsm.ScalingMembers.Get(r.View, fsm.InstanceID(aws.ToString(instance))); ok && m.Account == r.Account() {
			return scalingGroupTarget(r, &m.GroupName)
		}
	}
	return scalingGroupTarget(r, nil)
}

func setInstanceHealth(r *actions.Request, in *autoscaling.SetInstanceHealthInput) {
	r.Need(scalingGroupOf(r, in.InstanceId))
}

func terminateScaled(r *actions.Request, in *autoscaling.TerminateInstanceInAutoScalingGroupInput) {
	r.Need(scalingGroupOf(r, in.InstanceId))
}

func createScalingGroup(r *actions.Request, in *autoscaling.CreateAutoScalingGroupInput) {
	var tags []actions.Fact
	for _, t := range in.Tags {
		tags = append(tags, actions.RequestTag(aws.ToString(t.Key), aws.ToString(t.Value))...)
	}
	var sources []string // they are target groups, so a policy that limits those holds for them too
	for _, x := range in.TrafficSources {
		sources = append(sources, aws.ToString(x.Identifier))
	}
	launches := scaledLaunches(in.LaunchTemplate, in.MixedInstancesPolicy)
	launches = append(launches, configuredLaunch(r, in.LaunchConfigurationName)...)
	r.Need(scalingGroupTarget(r, in.AutoScalingGroupName), tags, launchKeys(launches),
		actions.Key("autoscaling:launchconfigurationname", actions.Given(in.LaunchConfigurationName)...),
		sizeKeys(in.MinSize, in.MaxSize), actions.Key("autoscaling:trafficsourceidentifiers", sources...),
		actions.Key("autoscaling:targetgrouparns", slices.Concat(in.TargetGroupARNs, sources)...), placeKeys(in.VPCZoneIdentifier))
	needScaledLaunch(r, launches, scalingSites{in.VPCZoneIdentifier, in.AvailabilityZones}, in.PlacementGroup)
	needScalingRole(r, in.ServiceLinkedRoleARN)
	for _, h := range in.LifecycleHookSpecificationList {
		if role := aws.ToString(h.RoleARN); role != "" {
			r.NeedPassRole(role, principal.ScalingService)
		}
	}
	if r.LinkedRole(principal.ScalingService).Name == "" {
		r.NeedLinkedRole(principal.ScalingService)
	}
}

// needScalingRole adds iam:PassRole for a service-linked role with a custom suffix, which may have other keys.
func needScalingRole(r *actions.Request, role *string) {
	if arn := aws.ToString(role); arn != "" && arn != r.LinkedRole(principal.ScalingService).ARN {
		r.NeedPassRole(arn, principal.ScalingService)
	}
}

func updateScalingGroup(r *actions.Request, in *autoscaling.UpdateAutoScalingGroupInput) {
	launches := scaledLaunches(in.LaunchTemplate, in.MixedInstancesPolicy)
	launches = append(launches, configuredLaunch(r, in.LaunchConfigurationName)...)
	r.Need(scalingGroupTarget(r, in.AutoScalingGroupName), launchKeys(launches),
		actions.Key("autoscaling:launchconfigurationname", actions.Given(in.LaunchConfigurationName)...),
		sizeKeys(in.MinSize, in.MaxSize), placeKeys(in.VPCZoneIdentifier))
	sites := scalingSites{in.VPCZoneIdentifier, in.AvailabilityZones}
	if len(launches) > 0 && len(sites.subnets())+len(sites.AvailabilityZones) == 0 {
		sites = storedSites(r, in.AutoScalingGroupName)
	}
	needScaledLaunch(r, launches, sites, in.PlacementGroup)
	needScalingRole(r, in.ServiceLinkedRoleARN)
}

func startRefresh(r *actions.Request, in *autoscaling.StartInstanceRefreshInput) {
	d := actions.ValueOf(in.DesiredConfiguration)
	launches := scaledLaunches(d.LaunchTemplate, d.MixedInstancesPolicy)
	r.Need(scalingGroupTarget(r, in.AutoScalingGroupName), launchKeys(launches))
	if len(launches) > 0 {
		needScaledLaunch(r, launches, storedSites(r, in.AutoScalingGroupName), nil)
	}
}

func deleteScalingPolicy(r *actions.Request, in *autoscaling.DeletePolicyInput) {
	r.Need(groupOfPolicy(r, in.AutoScalingGroupName, in.PolicyName))
}

func executeScalingPolicy(r *actions.Request, in *autoscaling.ExecutePolicyInput) {
	r.Need(groupOfPolicy(r, in.AutoScalingGroupName, in.PolicyName))
}

// groupOfPolicy returns the group of a scaling policy. A policy's ARN decides, whichever group the request names.
func groupOfPolicy(r *actions.Request, group, policy *string) actions.Target {
	if r.View != nil {
		if p, ok := scalingfsm.ScalingPolicyOf(r.View, r.Account(), aws.ToString(policy)); ok {
			group = &p.GroupName
		}
	}
	return scalingGroupTarget(r, group)
}

// scalingSites has the members of a group's definition that say where it launches.
type scalingSites struct {
	VPCZoneIdentifier *string
	AvailabilityZones []string
}

func (s scalingSites) subnets() []string {
	return strings.Fields(strings.ReplaceAll(aws.ToString(s.VPCZoneIdentifier), ",", " "))
}

// storedSites returns the sites of a stored group. Without any, its launches need the permission for all subnets.
func storedSites(r *actions.Request, group *string) (s scalingSites) {
	if r.View != nil {
		g, ok := scalingfsm.ScalingGroups.Get(r.View, scalingfsm.ScalingGroupKey(r.Account(), aws.ToString(group)))
		if ok && json.Unmarshal(g.Definition, &s) == nil {
			return s
		}
	}
	return scalingSites{}
}

// launchKeys returns Auto Scaling's condition keys about a group's launches.
func launchKeys(launches []*ec2.RunInstancesInput) (out []actions.Fact) {
	if len(launches) == 0 {
		return nil
	}
	pinned := true
	for _, in := range launches {
		version := aws.ToString(actions.ValueOf(in.LaunchTemplate).Version)
		pinned = pinned && version != "" && !strings.HasPrefix(version, "$")
		out = append(out, actions.Key("autoscaling:instancetypes", actions.Chosen(in.InstanceType)...)...)
		out = append(out, actions.Key("autoscaling:imageid", actions.Given(in.ImageId)...)...)
	}
	if launches[0].LaunchTemplate == nil {
		return out
	}
	return append(out, actions.Fact{Key: "autoscaling:launchtemplateversionspecified", Value: strconv.FormatBool(pinned)})
}

func sizeKeys(least, most *int32) []actions.Fact {
	return append(actions.Key("autoscaling:minsize", actions.Given(least)...), actions.Key("autoscaling:maxsize", actions.Given(most)...)...)
}

func placeKeys(subnets *string) []actions.Fact {
	return actions.Key("autoscaling:vpczoneidentifiers", scalingSites{VPCZoneIdentifier: subnets}.subnets()...)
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
	return inMarkets(all, actions.ValueOf(actions.ValueOf(mixed).InstancesDistribution))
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
func needScaledLaunch(r *actions.Request, launches []*ec2.RunInstancesInput, sites scalingSites, group *string) {
	own, subnets := r.Action, sites.subnets()
	r.Action, r.Zones = actions.RunAction, sites.AvailabilityZones
	if len(launches) == 0 {
		r.NeedEach("subnet", subnets)
	}
	// Each launch and each subnet is checked at least once. All pairs would let one request cost too much.
	for i := 0; len(launches) > 0 && i < max(len(launches), len(subnets)); i++ {
		in := *launches[i%len(launches)]
		if len(subnets) > 0 {
			in.SubnetId = &subnets[i%len(subnets)]
		}
		actions.LaunchInstances(r, &in)
	}
	if aws.ToString(group) != "" {
		r.Need(r.EC2("placement-group", group))
	}
	r.Action = own
}
