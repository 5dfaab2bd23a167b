package autoscaling

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"hive/awsd/operation"
	"hive/awsd/protocol"
	"hive/ec2/launchtemplate"
	"hive/fsm"
	"hive/service/autoscaling/scalingfsm"
)

// definition is what a group was asked for. Its record has it in JSON, without name, sizes and tags.
type definition = sdk.CreateAutoScalingGroupInput

const (
	maxDefinition = 64 << 10 // bytes of JSON
	maxOverrides  = 40
	onDemand      = 100 // per cent
)

// constants are what is so anyway, and the descriptions report.
var constants = operation.Constants{
	"AvailabilityZoneDistribution.CapacityDistributionStrategy":      string(types.CapacityDistributionStrategyBalancedBestEffort),
	"CapacityReservationSpecification.CapacityReservationPreference": string(types.CapacityReservationPreferenceDefault),
	"CreateAutoScalingGroupInput.DeletionProtection":                 string(types.DeletionProtectionNone),
	"CreateLaunchConfigurationInput.PlacementTenancy":                "default",
}

// decode reads a group's definition.
func decode(g *scalingfsm.ScalingGroup) (out definition, err error) {
	if err := json.Unmarshal(g.Definition, &out); err != nil {
		return out, fmt.Errorf("definition of the Auto Scaling group %s: %w", g.Name, err)
	}
	return out, nil
}

// membersOf returns the members that a request gives, by name. What has a field of its own in the record is left out.
func membersOf(in any) (map[string]json.RawMessage, error) {
	raw, err := json.Marshal(in)
	if err != nil {
		return nil, err
	}
	members := map[string]json.RawMessage{}
	if err := json.Unmarshal(raw, &members); err != nil {
		return nil, err
	}
	for name, value := range members {
		if bytes.Equal(value, []byte("null")) || bytes.Equal(value, []byte(`""`)) ||
			slices.Contains([]string{"AutoScalingGroupName", "MinSize", "MaxSize", "DesiredCapacity", "Tags", "LifecycleHookSpecificationList"}, name) {
			delete(members, name)
		}
	}
	return members, nil
}

// instead has the members that a new one replaces.
var instead = map[string][]string{
	"LaunchTemplate":          {"MixedInstancesPolicy", "LaunchConfigurationName"},
	"MixedInstancesPolicy":    {"LaunchTemplate", "LaunchConfigurationName"},
	"LaunchConfigurationName": {"LaunchTemplate", "MixedInstancesPolicy"},
	"VPCZoneIdentifier":       {"AvailabilityZones"},
	"AvailabilityZones":       {"VPCZoneIdentifier"},
}

// define checks a definition together with what changes in it, and returns it for the record.
func (s *Service) define(v *fsm.View, owner fsm.AccountID, old []byte, in any) ([]byte, error) {
	members := map[string]json.RawMessage{}
	if old != nil {
		if err := json.Unmarshal(old, &members); err != nil {
			return nil, fmt.Errorf("definition of an Auto Scaling group: %w", err)
		}
	}
	more, err := membersOf(in)
	if err != nil {
		return nil, err
	}
	if x, ok := in.(*sdk.UpdateAutoScalingGroupInput); ok && x.PlacementGroup != nil {
		delete(members, "PlacementGroup") // an empty name takes it back
	}
	for name, value := range more {
		for _, other := range instead[name] {
			if more[other] == nil {
				delete(members, other)
			}
		}
		members[name] = value
	}
	raw, err := json.Marshal(members)
	if err != nil {
		return nil, err
	}
	var d definition
	if err := json.Unmarshal(raw, &d); err != nil {
		return nil, err
	}
	if err := s.checkDefinition(v, owner, &d); err != nil {
		return nil, err
	}
	if members, err = membersOf(d); err != nil {
		return nil, err
	}
	if raw, err = json.Marshal(members); err == nil && len(raw) > maxDefinition {
		err = invalid("The definition of the group is longer than %d bytes.", maxDefinition)
	}
	if err == nil && more["ServiceLinkedRoleARN"] != nil {
		err = checkRole(v, owner, d.ServiceLinkedRoleARN)
	}
	if err == nil && more["TargetGroupARNs"] != nil {
		err = s.checkTargets(v, owner, d.TargetGroupARNs)
	}
	return raw, err
}

// checkDefinition refuses what no group can have, and completes the names of launch templates.
func (s *Service) checkDefinition(v *fsm.View, owner fsm.AccountID, d *definition) error {
	codes := &s.steps.Service.Parameters
	err := constants.Supports(codes, d, "AvailabilityZones", "CapacityRebalance", "Context", "DefaultCooldown", "DefaultInstanceWarmup", "DesiredCapacityType", "HealthCheckGracePeriod", "HealthCheckType", "InstanceMaintenancePolicy",
		"LaunchConfigurationName",
		"LaunchTemplate", "MaxInstanceLifetime", "MixedInstancesPolicy", "NewInstancesProtectedFromScaleIn", "PlacementGroup", "ServiceLinkedRoleARN", "TargetGroupARNs", "TerminationPolicies", "VPCZoneIdentifier")
	if err != nil {
		return err
	}
	for name, n := range map[string]*int32{"DefaultCooldown": d.DefaultCooldown, "HealthCheckGracePeriod": d.HealthCheckGracePeriod, "DefaultInstanceWarmup": d.DefaultInstanceWarmup} {
		if n != nil && *n < 0 && (name != "DefaultInstanceWarmup" || *n != -1) {
			return invalid("%s must not be negative.", name)
		}
	}
	if n := aws.ToInt32(d.MaxInstanceLifetime); n != 0 && n < 86400 {
		return invalid("Max instance lifetime must be 0 or at least 86400 seconds.")
	}
	for _, kind := range strings.Split(aws.ToString(d.HealthCheckType), ",") {
		if !slices.Contains([]string{"", "EC2", "ELB"}, kind) {
			return invalid("Valid health check types are: [EC2, ELB].")
		}
	}
	for _, p := range d.TerminationPolicies {
		if !slices.Contains(terminationPolicies, p) {
			return invalid("Valid termination policies are: %s. %s is not one of them.", strings.Join(terminationPolicies, ", "), p)
		}
	}
	if err := checkMaintenance(d); err != nil {
		return err
	}
	if _, err := sitesOf(v, owner, d); err != nil {
		return err
	}
	if err := s.checkTemplates(v, owner, d); err != nil {
		return err
	}
	return checkRequirements(d)
}

// checkTemplates looks up the launch templates or the launch configuration of a definition.
func (s *Service) checkTemplates(v *fsm.View, owner fsm.AccountID, d *definition) error {
	switch {
	case d.LaunchConfigurationName != nil && d.LaunchTemplate == nil && d.MixedInstancesPolicy == nil:
		_, err := configurationNamed(v, owner, *d.LaunchConfigurationName)
		return err
	case d.LaunchConfigurationName != nil, d.LaunchTemplate == nil && d.MixedInstancesPolicy == nil:
		return invalid("Valid requests must contain either LaunchTemplate, LaunchConfigurationName, InstanceId or MixedInstancesPolicy parameter.")
	case d.LaunchTemplate != nil && d.MixedInstancesPolicy != nil:
		return invalid("Valid requests must contain either LaunchTemplate or MixedInstancesPolicy parameter, not both.")
	case d.LaunchTemplate != nil:
		return complete(v, owner, d.LaunchTemplate)
	}
	p := d.MixedInstancesPolicy
	if p.LaunchTemplate == nil || p.LaunchTemplate.LaunchTemplateSpecification == nil {
		return invalid("You must specify a LaunchTemplateSpecification in the MixedInstancesPolicy.")
	}
	codes := &s.steps.Service.Parameters
	if x := p.InstancesDistribution; x != nil {
		if n := x.OnDemandPercentageAboveBaseCapacity; n != nil && (*n < 0 || *n > onDemand) {
			return invalid("OnDemandPercentageAboveBaseCapacity must be 0 to %d.", onDemand)
		}
		if err := checkPrice(x.SpotMaxPrice); err != nil {
			return err
		}
		if err := constants.Supports(codes, x, "OnDemandAllocationStrategy", "OnDemandBaseCapacity", "OnDemandPercentageAboveBaseCapacity", "SpotAllocationStrategy", "SpotInstancePools", "SpotMaxPrice"); err != nil {
			return err
		}
	}
	if len(p.LaunchTemplate.Overrides) > maxOverrides {
		return invalid("A MixedInstancesPolicy can have at most %d overrides.", maxOverrides)
	}
	if err := checkWeights(p.LaunchTemplate.Overrides); err != nil {
		return err
	}
	for i := range p.LaunchTemplate.Overrides {
		o := &p.LaunchTemplate.Overrides[i]
		if err := constants.Supports(codes, o, "ImageId", "InstanceRequirements", "InstanceType", "LaunchTemplateSpecification", "WeightedCapacity"); err != nil {
			return err
		}
		if o.LaunchTemplateSpecification != nil {
			if err := completeMixed(v, owner, o.LaunchTemplateSpecification); err != nil {
				return err
			}
		}
	}
	return completeMixed(v, owner, p.LaunchTemplate.LaunchTemplateSpecification)
}

// asksForSpot reports whether a group that is large enough has Spot Instances by its distribution.
func asksForSpot(d *definition) bool {
	share := distributionOf(d).OnDemandPercentageAboveBaseCapacity
	return share != nil && *share < onDemand
}

// completeMixed is complete for a mixed instances policy, whose descriptions always name a version.
func completeMixed(v *fsm.View, owner fsm.AccountID, t *types.LaunchTemplateSpecification) error {
	if t.Version == nil {
		t.Version = aws.String(launchtemplate.Default)
	}
	return complete(v, owner, t)
}

// complete gives a reference to a launch template its id and its name. As in AWS, it gets no version that it was not given: Terraform would find a
// difference in every plan.
func complete(v *fsm.View, owner fsm.AccountID, t *types.LaunchTemplateSpecification) error {
	id, name := t.LaunchTemplateId, t.LaunchTemplateName
	if id != nil {
		name = nil // a definition that is changed has both
	}
	x, err := launchtemplate.Find(v, owner, id, name)
	if err == nil {
		_, err = launchtemplate.Version(v, x, aws.ToString(t.Version))
	}
	if err != nil {
		return malformed(err)
	}
	t.LaunchTemplateId, t.LaunchTemplateName = aws.String(string(x.ID)), aws.String(x.Name)
	return nil
}

// malformed puts EC2's error about a launch template into the words of Auto Scaling.
func malformed(err error) error {
	if e := (*protocol.Error)(nil); errors.As(err, &e) && e.Status < 500 {
		return invalid("You must use a valid fully-formed launch template. %s", e.Message)
	}
	return err
}

// site is a place for instances: a subnet, or the default subnet of a zone.
type site struct {
	zone   string
	subnet fsm.SubnetID // "" for the default one
}

// sitesOf returns the places of a definition, in its order.
func sitesOf(v *fsm.View, owner fsm.AccountID, d *definition) ([]site, error) {
	var out []site
	for _, id := range strings.Split(aws.ToString(d.VPCZoneIdentifier), ",") {
		if id = strings.TrimSpace(id); id == "" {
			continue
		}
		x, ok := fsm.Subnets.Get(v, fsm.SubnetID(id))
		if !ok || x.Account != owner {
			return nil, invalid("The subnet ID '%s' does not exist", id)
		}
		out = append(out, site{x.Zone, x.ID})
	}
	zones := fsm.Zones(v)
	for _, zone := range d.AvailabilityZones {
		if !slices.Contains(zones, zone) {
			return nil, invalid("Invalid availability zone: [%s]. %s", zone, fsm.ZoneHint)
		}
		switch {
		case aws.ToString(d.VPCZoneIdentifier) == "":
			out = append(out, site{zone: zone})
		case !slices.ContainsFunc(out, func(x site) bool { return x.zone == zone }):
			return nil, invalid("The availability zones of the specified subnets and the AutoScalingGroup do not match")
		}
	}
	if len(out) == 0 {
		return nil, invalid("At least one Availability Zone or VPC Subnet is required.")
	}
	return out, nil
}

func zonesOf(sites []site) (out []string) {
	for _, x := range sites {
		out = append(out, x.zone)
	}
	slices.Sort(out)
	return slices.Compact(out)
}
