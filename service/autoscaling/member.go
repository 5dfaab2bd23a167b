package autoscaling

import (
	"context"
	"fmt"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"hive/awsd/auth/principal"
	"hive/fsm"
	"hive/service/autoscaling/scalingfsm"
)

const (
	healthy   = "Healthy"
	unhealthy = "Unhealthy"
	// maxNamed is how many instances one request can name.
	maxNamed = 50
	// groupTag is the tag that the instances of a group have.
	groupTag = "aws:autoscaling:groupName"
)

// ofInstance reads the group of an instance, for requests that do not name it.
func (s *Service) ofInstance(d *fsm.Draft, c *principal.Caller, id string) (*look, *scalingfsm.ScalingMember, error) {
	m, ok := scalingfsm.ScalingMembers.Get(d.View(), fsm.InstanceID(id))
	if !ok || m.Account != account(c) {
		return nil, nil, invalid("Instance Id not found - No managed instance found for instance ID: %s", id)
	}
	l, err := s.see(d, m.Account, m.GroupName)
	if err != nil {
		return nil, nil, err
	}
	found, err := l.member(id)
	return l, found, err
}

// TerminateInstanceInAutoScalingGroup terminates an instance. Another one replaces it unless the group is to be smaller.
func (s *Service) TerminateInstanceInAutoScalingGroup(
	ctx context.Context, c *principal.Caller, in *sdk.TerminateInstanceInAutoScalingGroupInput,
) (*sdk.TerminateInstanceInAutoScalingGroupOutput, error) {
	if in.InstanceId == nil {
		return nil, s.steps.Service.Missing("InstanceId")
	}
	var out types.Activity
	err := s.steps.Change(ctx, func(d *fsm.Draft) error {
		l, m, err := s.ofInstance(d, c, *in.InstanceId)
		if err != nil {
			return err
		}
		if m.Ends() {
			return bad("ScalingActivityInProgress", "Instance %s is already being terminated.", m.Instance)
		}
		was, why := l.Desired, "a user request."
		if *in.ShouldDecrementDesiredCapacity && counts(m) {
			if l.Desired <= l.Min {
				return invalid("Currently, desiredSize equals minSize (%d). Terminating instance without replacement will violate group's min size constraint. "+
					"Either set shouldDecrementDesiredCapacity flag to false or lower group's min size.", l.Min)
			}
			l.Desired, l.Scaled, l.edited = l.lessBy(m), l.now.UnixMilli(), true
			why = fmt.Sprintf("a user request, shrinking the capacity from %d to %d.", was, l.Desired)
		}
		a, err := l.end(m, l.out(why))
		if err != nil {
			return err
		}
		l.save()
		out = s.activityOut(&l.ScalingGroup, a)
		return nil
	})
	return &sdk.TerminateInstanceInAutoScalingGroupOutput{Activity: &out}, err
}

// SetInstanceHealth says how an instance is. An unhealthy one is replaced.
func (s *Service) SetInstanceHealth(ctx context.Context, c *principal.Caller, in *sdk.SetInstanceHealthInput) (*sdk.SetInstanceHealthOutput, error) {
	if *in.HealthStatus != healthy && *in.HealthStatus != unhealthy {
		return nil, invalid("Valid instance health states are: [Healthy, Unhealthy].")
	}
	return &sdk.SetInstanceHealthOutput{}, s.steps.Change(ctx, func(d *fsm.Draft) error {
		l, m, err := s.ofInstance(d, c, *in.InstanceId)
		if err != nil {
			return err
		}
		if respects := in.ShouldRespectGracePeriod == nil || *in.ShouldRespectGracePeriod; *in.HealthStatus == unhealthy && respects && l.grace(m) {
			return nil
		}
		m.Unhealthy = ""
		if *in.HealthStatus == unhealthy {
			m.Unhealthy = "a user health-check."
		}
		l.changed[m.Instance] = true
		l.save()
		return nil
	})
}

// grace tells whether an instance is so new that its health does not count yet.
func (l *look) grace(m *scalingfsm.ScalingMember) bool {
	return m.State != inService || l.now.UnixMilli() < m.Since+int64(aws.ToInt32(l.def.HealthCheckGracePeriod))*1000
}

// SetInstanceProtection protects instances from being terminated when their group shrinks, or ends that.
func (s *Service) SetInstanceProtection(ctx context.Context, c *principal.Caller, in *sdk.SetInstanceProtectionInput) (*sdk.SetInstanceProtectionOutput, error) {
	return &sdk.SetInstanceProtectionOutput{}, s.changeNamed(ctx, c, *in.AutoScalingGroupName, in.InstanceIds, func(l *look, m *scalingfsm.ScalingMember) error {
		m.Protected, l.changed[m.Instance] = *in.ProtectedFromScaleIn, true
		return nil
	})
}

// changeNamed changes instances that a request names.
func (s *Service) changeNamed(ctx context.Context, c *principal.Caller, group string, ids []string, change func(*look, *scalingfsm.ScalingMember) error) error {
	ids, err := named(ids)
	if err != nil {
		return err
	}
	return s.steps.Change(ctx, func(d *fsm.Draft) error {
		l, err := s.see(d, account(c), group)
		if err != nil {
			return err
		}
		for _, id := range ids {
			m, err := l.member(id)
			if err == nil {
				err = change(l, m)
			}
			if err != nil {
				return err
			}
		}
		l.save()
		return nil
	})
}

// named returns the instances that a request names, each once.
func named(ids []string) ([]string, error) {
	ids = slices.Compact(slices.Sorted(slices.Values(ids)))
	if len(ids) == 0 || len(ids) > maxNamed {
		return nil, invalid("The request must specify 1 to %d instances.", maxNamed)
	}
	return ids, nil
}

// AttachInstances adds running instances to a group, which grows by them.
func (s *Service) AttachInstances(ctx context.Context, c *principal.Caller, in *sdk.AttachInstancesInput) (*sdk.AttachInstancesOutput, error) {
	ids, err := named(in.InstanceIds)
	if err != nil {
		return nil, err
	}
	err = s.steps.Change(ctx, func(d *fsm.Draft) error {
		l, err := s.see(d, account(c), *in.AutoScalingGroupName)
		if err != nil {
			return err
		}
		if l.Ending {
			return bad("ScalingActivityInProgress", "AutoScalingGroup by this name is pending delete - The group %s is being deleted", l.Name)
		}
		was := l.Desired
		for _, id := range ids {
			if err := l.attach(fsm.InstanceID(id)); err != nil {
				return err
			}
		}
		if l.Desired > l.Max || l.Desired < was {
			return invalid("AutoScalingGroup %s has min-size=%d, max-size=%d, and desired-size=%d. To attach %d more instance(s), please update the AutoScalingGroup sizes appropriately.", l.Name, l.Min, l.Max, was, len(ids))
		}
		l.save()
		return nil
	})
	if err != nil {
		return nil, err
	}
	s.tag(ctx, *in.AutoScalingGroupName, &fsm.AddTags{Account: account(c), Resources: ids, Tags: []fsm.Tag{{Key: groupTag, Value: *in.AutoScalingGroupName}}})
	return &sdk.AttachInstancesOutput{}, nil
}

// tag changes the tag that tells the group of instances. Nothing depends on it, so a failure does not undo what was done.
func (s *Service) tag(ctx context.Context, group string, cmd fsm.Command) {
	if err := s.steps.Group.Propose(ctx, cmd); err != nil {
		s.cfg.Log.WarnContext(ctx, "cannot tag instances with their Auto Scaling group", "group", group, "err", err)
	}
}

func (l *look) attach(id fsm.InstanceID) error {
	i, ok := fsm.Instances.Get(l.d.View(), id)
	if !ok || i.Account != l.Account {
		return invalid("Invalid Instance ID(s): [%s] specified", id)
	}
	if i.State != fsm.InstanceRunning {
		return invalid("Instance %s is not in correct state for attaching: it is %s and must be running.", id, i.State)
	}
	if m, taken := scalingfsm.ScalingMembers.Read(l.d, id); taken {
		return invalid("The instance %s is already part of Auto Scaling group %s.", id, m.GroupName)
	}
	m := scalingfsm.ScalingMember{
		Instance: id, Group: l.ScalingGroup.ID, Account: l.Account, GroupName: l.Name, Zone: i.Zone, Type: i.Type, Launched: i.Created, Protected: aws.ToBool(l.def.NewInstancesProtectedFromScaleIn),
	}
	m.Weight = l.weigh(&m)
	a, err := l.begin(scalingfsm.ScalingActivity{
		Status: scalingfsm.ActivityInProgress, Instance: id, Description: "Attaching an existing EC2 instance: " + string(id), Details: details(&m),
		Cause: fmt.Sprintf("%san instance was attached in response to a user request, increasing the capacity from %d to %d.", l.stamp(), l.Desired, l.Desired+units(&m)),
	})
	if err != nil {
		return err
	}
	l.Desired += units(&m)
	m.Activity = a.Number
	l.enter(&m, pending)
	l.members = append(l.members, m)
	return nil
}

// DetachInstances removes instances from a group. They run on.
func (s *Service) DetachInstances(ctx context.Context, c *principal.Caller, in *sdk.DetachInstancesInput) (*sdk.DetachInstancesOutput, error) {
	var gone []scalingfsm.ScalingActivity
	var g scalingfsm.ScalingGroup
	err := s.changeNamed(ctx, c, *in.AutoScalingGroupName, in.InstanceIds, func(l *look, m *scalingfsm.ScalingMember) error {
		if !l.edited { // the first instance, perhaps of another try
			gone = nil
		}
		if m.Ends() {
			return invalid("The instance %s is not in correct state for detaching: it is being terminated.", m.Instance)
		}
		if m.Warmed() {
			return invalid("The instance %s is not in correct state for detaching: it is in the warm pool.", m.Instance)
		}
		cause := l.stamp() + "instance " + string(m.Instance) + " was detached in response to a user request."
		if *in.ShouldDecrementDesiredCapacity && counts(m) {
			if l.Desired <= l.Min {
				return invalid("AutoScalingGroup %s has min-size=%d, max-size=%d, and desired-size=%d. To detach 1 instance, please update the AutoScalingGroup sizes appropriately.", l.Name, l.Min, l.Max, l.Desired)
			}
			cause = fmt.Sprintf("%sinstance %s was detached in response to a user request, shrinking the capacity from %d to %d.", l.stamp(), m.Instance, l.Desired, l.lessBy(m))
			l.Desired = l.lessBy(m)
		}
		l.finish(m, scalingfsm.ActivityCancelled, "The instance was detached.")
		a, err := l.begin(scalingfsm.ScalingActivity{
			Status: scalingfsm.ActivitySuccessful, Ended: l.now.UnixMilli(), Instance: m.Instance, Description: "Detaching EC2 instance: " + string(m.Instance), Cause: cause, Details: details(m),
		})
		if err != nil {
			return err
		}
		gone, g = append(gone, a), l.ScalingGroup
		l.drop(m.Instance)
		return nil
	})
	if err != nil {
		return nil, err
	}
	out, untag := &sdk.DetachInstancesOutput{}, &fsm.RemoveTags{Account: g.Account, Tags: []fsm.TagMatch{{Key: groupTag}}}
	for _, a := range gone {
		out.Activities = append(out.Activities, s.activityOut(&g, a))
		untag.Resources = append(untag.Resources, string(a.Instance))
	}
	s.tag(ctx, g.Name, untag)
	return out, nil
}
