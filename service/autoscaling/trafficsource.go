package autoscaling

import (
	"context"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
)

// targetGroup is the only type of traffic source here. So a group's traffic sources and its target groups are one list with two names.
const targetGroup = "elbv2"

// checkSourceType refuses other types of traffic sources.
func checkSourceType(kind *string) error {
	if k := aws.ToString(kind); k != "" && k != targetGroup {
		return invalid("Traffic sources of type '%s' are not supported: use a target group, with the type '%s'.", k, targetGroup)
	}
	return nil
}

// targetGroupsOf returns the ARNs of traffic sources.
func targetGroupsOf(sources []types.TrafficSourceIdentifier) (arns []string, err error) {
	for _, x := range sources {
		if err := checkSourceType(x.Type); err != nil {
			return nil, err
		}
		arns = append(arns, aws.ToString(x.Identifier))
	}
	return arns, nil
}

// withSourcesAsTargets returns the request for a group with its traffic sources as target groups.
func withSourcesAsTargets(in definition) (*definition, error) {
	if len(in.TrafficSources) == 0 {
		return &in, nil
	}
	if len(in.TargetGroupARNs) > 0 {
		return nil, invalid("Valid requests must contain either TrafficSources or TargetGroupARNs, not both.")
	}
	var err error
	in.TargetGroupARNs, err = targetGroupsOf(in.TrafficSources)
	in.TrafficSources = nil
	return &in, err
}

// AttachTrafficSources is AttachLoadBalancerTargetGroups by its newer name.
func (s *Service) AttachTrafficSources(ctx context.Context, c *principal.Caller, in *sdk.AttachTrafficSourcesInput) (*sdk.AttachTrafficSourcesOutput, error) {
	if err := constants.Supports(&s.steps.Service.Parameters, in, "AutoScalingGroupName", "TrafficSources"); err != nil {
		return nil, err
	}
	arns, err := targetGroupsOf(in.TrafficSources)
	if err == nil {
		_, err = s.AttachLoadBalancerTargetGroups(ctx, c, &sdk.AttachLoadBalancerTargetGroupsInput{AutoScalingGroupName: in.AutoScalingGroupName, TargetGroupARNs: arns})
	}
	return &sdk.AttachTrafficSourcesOutput{}, err
}

// DetachTrafficSources is DetachLoadBalancerTargetGroups by its newer name.
func (s *Service) DetachTrafficSources(ctx context.Context, c *principal.Caller, in *sdk.DetachTrafficSourcesInput) (*sdk.DetachTrafficSourcesOutput, error) {
	arns, err := targetGroupsOf(in.TrafficSources)
	if err == nil {
		_, err = s.DetachLoadBalancerTargetGroups(ctx, c, &sdk.DetachLoadBalancerTargetGroupsInput{AutoScalingGroupName: in.AutoScalingGroupName, TargetGroupARNs: arns})
	}
	return &sdk.DetachTrafficSourcesOutput{}, err
}

// DescribeTrafficSources describes the target groups of a group.
func (s *Service) DescribeTrafficSources(ctx context.Context, c *principal.Caller, in *sdk.DescribeTrafficSourcesInput) (*sdk.DescribeTrafficSourcesOutput, error) {
	if err := checkSourceType(in.TrafficSourceType); err != nil {
		return nil, err
	}
	rows, next, err := s.targetStates(ctx, c, in, *in.AutoScalingGroupName)
	return &sdk.DescribeTrafficSourcesOutput{NextToken: next, TrafficSources: operation.Each(rows, func(x types.LoadBalancerTargetGroupState) types.TrafficSourceState {
		return types.TrafficSourceState{Identifier: x.LoadBalancerTargetGroupARN, State: x.State, Type: aws.String(targetGroup)}
	})}, err
}
