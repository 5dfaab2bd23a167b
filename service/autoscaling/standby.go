package autoscaling

import (
	"context"
	"fmt"

	sdk "github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/service/autoscaling/scalingfsm"
)

const standby = string(types.LifecycleStateStandby)

// moved is what happens to instances that enter or leave standby.
type moved struct {
	gone []scalingfsm.ScalingActivity
	of   scalingfsm.ScalingGroup
}

func (x *moved) out(s *Service) []types.Activity {
	return operation.Each(x.gone, func(a scalingfsm.ScalingActivity) types.Activity { return s.activityOut(&x.of, a) })
}

// note records the move of an instance.
func (x *moved) note(l *look, m *scalingfsm.ScalingMember, what, cause string) error {
	if !l.edited { // the first instance, perhaps of another try
		x.gone = nil
	}
	a, err := l.begin(scalingfsm.ScalingActivity{
		Status: scalingfsm.ActivitySuccessful, Ended: l.now.UnixMilli(), Instance: m.Instance, Description: "Moving EC2 instance " + what + ": " + string(m.Instance), Details: details(m),
		Cause: l.stamp() + "instance " + string(m.Instance) + " was moved " + cause,
	})
	x.gone, x.of = append(x.gone, a), l.ScalingGroup
	return err
}

// EnterStandby takes instances out of service without ending them. Others replace them unless the group is to be smaller.
func (s *Service) EnterStandby(ctx context.Context, c *principal.Caller, in *sdk.EnterStandbyInput) (*sdk.EnterStandbyOutput, error) {
	var x moved
	err := s.changeNamed(ctx, c, *in.AutoScalingGroupName, in.InstanceIds, func(l *look, m *scalingfsm.ScalingMember) error {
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
	err := s.changeNamed(ctx, c, *in.AutoScalingGroupName, in.InstanceIds, func(l *look, m *scalingfsm.ScalingMember) error {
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
