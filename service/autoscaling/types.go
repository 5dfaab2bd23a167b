package autoscaling

import (
	"context"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/fsm"
	"hive/service/autoscaling/scalingfsm"
)

// DescribeAccountLimits returns how many groups and launch configurations the account has and can have.
func (s *Service) DescribeAccountLimits(ctx context.Context, c *principal.Caller, _ *sdk.DescribeAccountLimitsInput) (*sdk.DescribeAccountLimitsOutput, error) {
	out := &sdk.DescribeAccountLimitsOutput{}
	return out, s.steps.Read(ctx, func(v *fsm.View) error {
		quota := scalingfsm.ScalingGroups.Is.Quota
		out.MaxNumberOfAutoScalingGroups, out.NumberOfAutoScalingGroups = aws.Int32(int32(fsm.QuotaOf(v, account(c), quota))), aws.Int32(int32(fsm.UsedOf(v, account(c), quota)))
		quota = scalingfsm.LaunchConfigurations.Is.Quota
		out.MaxNumberOfLaunchConfigurations = aws.Int32(int32(fsm.QuotaOf(v, account(c), quota)))
		out.NumberOfLaunchConfigurations = aws.Int32(int32(fsm.UsedOf(v, account(c), quota)))
		return nil
	})
}

// DescribeTerminationPolicyTypes returns the rules by which a group can choose the instances that it terminates.
func (s *Service) DescribeTerminationPolicyTypes(
	context.Context, *principal.Caller, *sdk.DescribeTerminationPolicyTypesInput,
) (*sdk.DescribeTerminationPolicyTypesOutput, error) {
	return &sdk.DescribeTerminationPolicyTypesOutput{TerminationPolicyTypes: terminationPolicies}, nil
}

// DescribeAdjustmentTypes returns the ways in which a policy can change a group's size.
func (s *Service) DescribeAdjustmentTypes(context.Context, *principal.Caller, *sdk.DescribeAdjustmentTypesInput) (*sdk.DescribeAdjustmentTypesOutput, error) {
	return &sdk.DescribeAdjustmentTypesOutput{AdjustmentTypes: operation.Each(adjustmentTypes, func(name string) types.AdjustmentType {
		return types.AdjustmentType{AdjustmentType: &name}
	})}, nil
}

// DescribeAutoScalingNotificationTypes returns the events that a group can tell of.
func (s *Service) DescribeAutoScalingNotificationTypes(
	context.Context, *principal.Caller, *sdk.DescribeAutoScalingNotificationTypesInput,
) (*sdk.DescribeAutoScalingNotificationTypesOutput, error) {
	return &sdk.DescribeAutoScalingNotificationTypesOutput{AutoScalingNotificationTypes: notificationTypes}, nil
}

// DescribeScalingProcessTypes returns the processes that can be suspended.
func (s *Service) DescribeScalingProcessTypes(context.Context, *principal.Caller, *sdk.DescribeScalingProcessTypesInput) (*sdk.DescribeScalingProcessTypesOutput, error) {
	return &sdk.DescribeScalingProcessTypesOutput{Processes: operation.Each(processes, func(name string) types.ProcessType { return types.ProcessType{ProcessName: &name} })}, nil
}

// DescribeMetricCollectionTypes returns the metrics that a group can have.
func (s *Service) DescribeMetricCollectionTypes(
	context.Context, *principal.Caller, *sdk.DescribeMetricCollectionTypesInput,
) (*sdk.DescribeMetricCollectionTypesOutput, error) {
	return &sdk.DescribeMetricCollectionTypesOutput{
		Metrics:       operation.Each(metrics, func(name string) types.MetricCollectionType { return types.MetricCollectionType{Metric: &name} }),
		Granularities: []types.MetricGranularityType{{Granularity: aws.String(minuteLong)}},
	}, nil
}

// DescribeLifecycleHookTypes returns the changes of an instance that a hook can hold up.
func (s *Service) DescribeLifecycleHookTypes(context.Context, *principal.Caller, *sdk.DescribeLifecycleHookTypesInput) (*sdk.DescribeLifecycleHookTypesOutput, error) {
	return &sdk.DescribeLifecycleHookTypesOutput{LifecycleHookTypes: []string{"autoscaling:EC2_INSTANCE_LAUNCHING", "autoscaling:EC2_INSTANCE_TERMINATING"}}, nil
}
