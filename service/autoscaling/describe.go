package autoscaling

import (
	"cmp"
	"context"
	"strconv"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/fsm"
	"hive/service/autoscaling/scalingfsm"
)

// pages are the limits of MaxRecords.
var pages = operation.Limits{Least: 1, Most: 100, Usual: 50}

// row is a group with its instances.
type row struct {
	scalingfsm.ScalingGroup
	def     definition
	members []scalingfsm.ScalingMember
	zones   []string
	pool    *types.WarmPoolConfiguration
	pooled  int32 // instances in the warm pool
}

func plainTags(g *scalingfsm.ScalingGroup) []fsm.Tag {
	out := make([]fsm.Tag, len(g.Tags))
	for i, t := range g.Tags {
		out[i] = t.Tag
	}
	return out
}

// DescribeAutoScalingGroups describes the account's groups, in order of name.
func (s *Service) DescribeAutoScalingGroups(ctx context.Context, c *principal.Caller, in *sdk.DescribeAutoScalingGroupsInput) (*sdk.DescribeAutoScalingGroupsOutput, error) {
	rows, next, err := operation.List(ctx, s.steps, in, operation.Listing[row]{
		Filters: operation.Filters[row]{Tags: func(r row) []fsm.Tag { return plainTags(&r.ScalingGroup) }},
		Limits:  pages, Key: func(r row) string { return r.Name },
		Rows: func(v *fsm.View) (rows []row, err error) {
			for _, g := range scalingfsm.ScalingGroups.Scan(v, scalingfsm.ScalingGroupKey(account(c), "")) {
				if !among(in.AutoScalingGroupNames, g.Name) {
					continue
				}
				r := row{ScalingGroup: g}
				if r.def, err = decode(&g); err != nil {
					return nil, err
				}
				r.zones = r.def.AvailabilityZones
				if sites, err := sitesOf(v, g.Account, &r.def); err == nil { // a subnet may be gone
					r.zones = zonesOf(sites)
				}
				if r.pool, err = poolOf(scalingfsm.ScalingParts.Get(v, poolKey(&g))); err != nil {
					return nil, err
				}
				for _, m := range scalingfsm.ScalingMembers.By(v, fsm.ByScalingGroup, string(g.ID)) {
					if m.Warmed() {
						r.pooled++
					} else if in.IncludeInstances == nil || *in.IncludeInstances {
						r.members = append(r.members, m)
					}
				}
				rows = append(rows, r)
			}
			return rows, nil
		},
	})
	return &sdk.DescribeAutoScalingGroupsOutput{NextToken: next, AutoScalingGroups: operation.Each(rows, s.groupOut)}, err
}

func (s *Service) groupOut(r row) types.AutoScalingGroup {
	g, d := r.ScalingGroup, r.def
	out := types.AutoScalingGroup{
		AutoScalingGroupName: &g.Name, AutoScalingGroupARN: aws.String(g.ARN(s.cfg.Region)), CreatedTime: operation.Time(g.Created), MinSize: &g.Min, MaxSize: &g.Max, DesiredCapacity: &g.Desired,
		AvailabilityZones: append([]string{}, r.zones...), VPCZoneIdentifier: aws.String(aws.ToString(d.VPCZoneIdentifier)),
		DefaultCooldown: aws.Int32(cooldown(&d)), DefaultInstanceWarmup: d.DefaultInstanceWarmup, InstanceMaintenancePolicy: d.InstanceMaintenancePolicy, DesiredCapacityType: d.DesiredCapacityType,
		HealthCheckType: cmp.Or(d.HealthCheckType, aws.String("EC2")), HealthCheckGracePeriod: cmp.Or(d.HealthCheckGracePeriod, new(int32)),
		LaunchConfigurationName: d.LaunchConfigurationName,
		LaunchTemplate:          d.LaunchTemplate, MixedInstancesPolicy: d.MixedInstancesPolicy, MaxInstanceLifetime: d.MaxInstanceLifetime, CapacityRebalance: d.CapacityRebalance, Context: d.Context, PlacementGroup: d.PlacementGroup,
		NewInstancesProtectedFromScaleIn: cmp.Or(d.NewInstancesProtectedFromScaleIn, new(bool)), TerminationPolicies: d.TerminationPolicies,
		ServiceLinkedRoleARN:         cmp.Or(d.ServiceLinkedRoleARN, aws.String(defaultRoleARN(g.Account))),
		AvailabilityZoneDistribution: &types.AvailabilityZoneDistribution{CapacityDistributionStrategy: types.CapacityDistributionStrategyBalancedBestEffort},
		TargetGroupARNs:              append([]string{}, d.TargetGroupARNs...), LoadBalancerNames: []string{}, TrafficSources: []types.TrafficSourceIdentifier{},
		Instances: operation.Each(r.members, instanceOut), EnabledMetrics: metricsOut(&g), SuspendedProcesses: []types.SuspendedProcess{},
		Tags: operation.Each(g.Tags, func(t scalingfsm.ScalingTag) types.TagDescription { return tagOut(g.Name, t) }),
	}
	if aws.ToInt32(out.DefaultInstanceWarmup) < 0 {
		out.DefaultInstanceWarmup = nil // a request takes it back so
	}
	if len(out.TerminationPolicies) == 0 {
		out.TerminationPolicies = []string{"Default"}
	}
	for _, arn := range d.TargetGroupARNs {
		out.TrafficSources = append(out.TrafficSources, types.TrafficSourceIdentifier{Identifier: aws.String(arn), Type: aws.String(targetGroup)})
	}
	for _, p := range g.Suspended {
		out.SuspendedProcesses = append(out.SuspendedProcesses, types.SuspendedProcess{ProcessName: &p.Name, SuspensionReason: &p.Reason})
	}
	if r.pool != nil {
		out.WarmPoolConfiguration, out.WarmPoolSize = r.pool, &r.pooled
	}
	if g.Ending {
		out.Status = aws.String("Delete in progress")
	}
	return out
}

func instanceOut(m scalingfsm.ScalingMember) types.Instance {
	return types.Instance{
		InstanceId: aws.String(string(m.Instance)), AvailabilityZone: &m.Zone, InstanceType: &m.Type, LifecycleState: types.LifecycleState(m.State), HealthStatus: aws.String(healthOf(&m)),
		ProtectedFromScaleIn: &m.Protected, LaunchTemplate: templateOut(&m), WeightedCapacity: weightOut(&m),
		LaunchConfigurationName: operation.Optional(m.Configuration),
	}
}

func healthOf(m *scalingfsm.ScalingMember) string {
	if m.Unhealthy != "" {
		return unhealthy
	}
	return healthy
}

func templateOut(m *scalingfsm.ScalingMember) *types.LaunchTemplateSpecification {
	if m.Template == "" {
		return nil
	}
	return &types.LaunchTemplateSpecification{LaunchTemplateId: aws.String(string(m.Template)), LaunchTemplateName: operation.Optional(m.TemplateName), Version: aws.String(strconv.FormatInt(m.Version, 10))}
}

// DescribeAutoScalingInstances describes the instances of the account's groups.
func (s *Service) DescribeAutoScalingInstances(ctx context.Context, c *principal.Caller, in *sdk.DescribeAutoScalingInstancesInput) (*sdk.DescribeAutoScalingInstancesOutput, error) {
	rows, next, err := operation.List(ctx, s.steps, in, operation.Listing[scalingfsm.ScalingMember]{
		Limits: operation.Limits{Least: 1, Most: 50, Usual: 50}, Key: func(m scalingfsm.ScalingMember) string { return string(m.Instance) },
		Rows: func(v *fsm.View) (rows []scalingfsm.ScalingMember, err error) {
			for _, m := range scalingfsm.ScalingMembers.By(v, fsm.ByAccount, c.Account) {
				if among(in.InstanceIds, string(m.Instance)) {
					rows = append(rows, m)
				}
			}
			return rows, nil
		},
	})
	return &sdk.DescribeAutoScalingInstancesOutput{NextToken: next, AutoScalingInstances: operation.Each(rows, func(m scalingfsm.ScalingMember) types.AutoScalingInstanceDetails {
		return types.AutoScalingInstanceDetails{
			InstanceId: aws.String(string(m.Instance)), AutoScalingGroupName: &m.GroupName, AvailabilityZone: &m.Zone, InstanceType: &m.Type, LifecycleState: &m.State,
			HealthStatus: aws.String(map[string]string{healthy: "HEALTHY", unhealthy: "UNHEALTHY"}[healthOf(&m)]), ProtectedFromScaleIn: &m.Protected, LaunchTemplate: templateOut(&m),
			WeightedCapacity: weightOut(&m), LaunchConfigurationName: operation.Optional(m.Configuration),
		}
	})}, err
}
