package autoscaling

import (
	"context"
	"fmt"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/fsm"
)

const standby = string(types.LifecycleStateStandby)

// moved is what happens to instances that enter or leave standby.
type moved struct {
	gone []fsm.ScalingActivity
	of   fsm.ScalingGroup
}

func (x *moved) out(s *Service) []types.Activity {
	return operation.Each(x.gone, func(a fsm.ScalingActivity) types.Activity { return s.activityOut(&x.of, a) })
}

// note records the move of an instance.
func (x *moved) note(l *look, m *fsm.ScalingMember, what, cause string) error {
	if !l.edited { // the first instance, perhaps of another try
		x.gone = nil
	}
	a, err := l.begin(fsm.ScalingActivity{
		Status: fsm.ActivitySuccessful, Ended: l.now.UnixMilli(), Instance: m.Instance, Description: "Moving EC2 instance " + what + ": " + string(m.Instance), Details: details(m),
		Cause: l.stamp() + "instance " + string(m.Instance) + " was moved " + cause,
	})
	x.gone, x.of = append(x.gone, a), l.ScalingGroup
	return err
}

// EnterStandby takes instances out of service without ending them. Others replace them unless the group is to be smaller.
func (s *Service) EnterStandby(ctx context.Context, c *principal.Caller, in *sdk.EnterStandbyInput) (*sdk.EnterStandbyOutput, error) {
	var x moved
	err := s.changeNamed(ctx, c, *in.AutoScalingGroupName, in.InstanceIds, func(l *look, m *fsm.ScalingMember) error {
		if m.State != inService {
			return invalid("The instance %s is not in correct state for standby: it is %s.", m.Instance, m.State)
		}
		cause := "to standby in response to a user request."
		if *in.ShouldDecrementDesiredCapacity {
			if l.Desired <= l.Min {
				return invalid("AutoScalingGroup %s has min-size=%d, max-size=%d, and desired-size=%d. To place into standby 1 instance, please update the AutoScalingGroup sizes appropriately.", l.Name, l.Min, l.Max, l.Desired)
			}
			cause = fmt.Sprintf("to standby in response to a user request, shrinking the capacity from %d to %d.", l.Desired, l.lessBy(m))
		}
		if err := x.note(l, m, "to Standby", cause); err != nil {
			return err
		}
		if *in.ShouldDecrementDesiredCapacity {
			l.Desired = l.lessBy(m)
		}
		l.enter(m, standby)
		return nil
	})
	return &sdk.EnterStandbyOutput{Activities: x.out(s)}, err
}

// ExitStandby puts instances back into service. The group grows by them.
func (s *Service) ExitStandby(ctx context.Context, c *principal.Caller, in *sdk.ExitStandbyInput) (*sdk.ExitStandbyOutput, error) {
	var x moved
	err := s.changeNamed(ctx, c, *in.AutoScalingGroupName, in.InstanceIds, func(l *look, m *fsm.ScalingMember) error {
		if m.State != standby {
			return invalid("The instance %s is not in Standby.", m.Instance)
		}
		if l.Desired > l.Max-units(m) {
			return invalid("AutoScalingGroup %s has min-size=%d, max-size=%d, and desired-size=%d. To take out of standby 1 instance, please update the AutoScalingGroup sizes appropriately.", l.Name, l.Min, l.Max, l.Desired)
		}
		if err := x.note(l, m, "out of Standby", fmt.Sprintf("out of standby in response to a user request, increasing the capacity from %d to %d.", l.Desired, l.Desired+units(m))); err != nil {
			return err
		}
		l.Desired += units(m)
		m.Activity = 0
		l.enter(m, pending)
		return nil
	})
	return &sdk.ExitStandbyOutput{Activities: x.out(s)}, err
}

var notificationTypes = []string{
	"autoscaling:EC2_INSTANCE_LAUNCH", "autoscaling:EC2_INSTANCE_LAUNCH_ERROR", "autoscaling:EC2_INSTANCE_TERMINATE", "autoscaling:EC2_INSTANCE_TERMINATE_ERROR", "autoscaling:TEST_NOTIFICATION",
}

// PutNotificationConfiguration records whom a group is to tell of what. Nothing is sent: events tell the same.
func (s *Service) PutNotificationConfiguration(
	ctx context.Context, c *principal.Caller, in *sdk.PutNotificationConfigurationInput,
) (*sdk.PutNotificationConfigurationOutput, error) {
	names, err := chosen(in.NotificationTypes, notificationTypes, "notification type")
	if err != nil {
		return nil, err
	}
	return &sdk.PutNotificationConfigurationOutput{}, s.steps.Change(ctx, func(d *fsm.Draft) error {
		g, err := s.group(d, c, *in.AutoScalingGroupName)
		if err == nil {
			_, err = s.put(d, &g, fsm.ScalingNotice, *in.TopicARN, names)
		}
		return err
	})
}

// DeleteNotificationConfiguration deletes what PutNotificationConfiguration has recorded.
func (s *Service) DeleteNotificationConfiguration(
	ctx context.Context, c *principal.Caller, in *sdk.DeleteNotificationConfigurationInput,
) (*sdk.DeleteNotificationConfigurationOutput, error) {
	return &sdk.DeleteNotificationConfigurationOutput{}, s.remove(ctx, c, *in.AutoScalingGroupName, fsm.ScalingNotice, *in.TopicARN, "Notification configuration not found: %s")
}

// DescribeNotificationConfigurations returns a row for each type of each recorded configuration.
func (s *Service) DescribeNotificationConfigurations(
	ctx context.Context, c *principal.Caller, in *sdk.DescribeNotificationConfigurationsInput,
) (*sdk.DescribeNotificationConfigurationsOutput, error) {
	rows, next, err := operation.List(ctx, s.steps, in, operation.Listing[types.NotificationConfiguration]{
		Limits: pages, Key: func(x types.NotificationConfiguration) string {
			return fsm.Key(*x.AutoScalingGroupName, *x.TopicARN, *x.NotificationType)
		},
		Rows: func(v *fsm.View) (rows []types.NotificationConfiguration, err error) {
			for _, g := range fsm.ScalingGroups.Scan(v, fsm.ScalingGroupKey(account(c), "")) {
				if !among(in.AutoScalingGroupNames, g.Name) {
					continue
				}
				for _, p := range partsOf(v, &g, fsm.ScalingNotice) {
					names, err := read[[]string](&p)
					if err != nil {
						return nil, err
					}
					for _, name := range names {
						rows = append(rows, types.NotificationConfiguration{AutoScalingGroupName: &g.Name, TopicARN: aws.String(p.Name), NotificationType: &name})
					}
				}
			}
			return rows, nil
		},
	})
	return &sdk.DescribeNotificationConfigurationsOutput{NextToken: next, NotificationConfigurations: operation.Each(rows, func(x types.NotificationConfiguration) types.NotificationConfiguration { return x })}, err
}
