package autoscaling

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/autoscaling"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/fsm"
	"hive/service/autoscaling/scalingfsm"
)

// CreateAutoScalingGroup creates a group. Its instances follow.
func (s *Service) CreateAutoScalingGroup(ctx context.Context, c *principal.Caller, in *sdk.CreateAutoScalingGroupInput) (*sdk.CreateAutoScalingGroupOutput, error) {
	in, err := withSourcesAsTargets(*in)
	if err != nil {
		return nil, err
	}
	tags, err := s.addTags(nil, in.Tags)
	if err != nil {
		return nil, err
	}
	if strings.Contains(*in.AutoScalingGroupName, ":") {
		return nil, invalid("The name of an Auto Scaling group must not contain a colon.")
	}
	id, err := s.newID()
	if err != nil {
		return nil, err
	}
	g := scalingfsm.ScalingGroup{
		ID: scalingfsm.ScalingGroupID("asg-" + id), Account: account(c), Name: *in.AutoScalingGroupName, Min: *in.MinSize, Max: *in.MaxSize, Desired: *in.MinSize, Created: s.cfg.Clock().UnixMilli(), Tags: tags,
	}
	if in.DesiredCapacity != nil {
		g.Desired = *in.DesiredCapacity
	}
	if err := checkSizes(&g); err != nil {
		return nil, err
	}
	if g.Desired > 0 {
		g.Scaled = g.Created
		g.Why = fmt.Sprintf("At %s a user request created an AutoScalingGroup changing the desired capacity from 0 to %d.", operation.Time(g.Created).Format("2006-01-02T15:04:05Z"), g.Desired)
	}
	err = s.steps.Read(ctx, func(v *fsm.View) error {
		if err := nameIsFree(v, &g); err != nil {
			return err
		}
		g.Definition, err = s.define(v, g.Account, nil, in)
		return err
	})
	if err != nil {
		return nil, err
	}
	if err := s.tryLaunch(ctx, &g); err != nil {
		return nil, err
	}
	for _, h := range in.LifecycleHookSpecificationList { // a request that is refused must not leave a role
		if err := s.testHook(ctx, &g, h); err != nil {
			return nil, err
		}
	}
	if err := s.linkRole(ctx, g.Account); err != nil {
		return nil, err
	}
	return &sdk.CreateAutoScalingGroupOutput{}, s.steps.Change(ctx, func(d *fsm.Draft) error {
		if _, exists := scalingfsm.ScalingGroups.Read(d, g.Key()); exists {
			return nameIsFree(d.View(), &g)
		}
		for _, h := range in.LifecycleHookSpecificationList {
			if err := s.putHook(d, &g, h); err != nil {
				return err
			}
		}
		g.AsRole = fsm.LevelReached(d.View(), 3)
		scalingfsm.ScalingGroups.Save(d, g.Key(), g)
		return holdConfiguration(d, g.Account, in.LaunchConfigurationName)
	})
}

func nameIsFree(v *fsm.View, g *scalingfsm.ScalingGroup) error {
	if scalingfsm.ScalingGroups.Has(v, g.Key()) {
		return bad("AlreadyExists", "AutoScalingGroup by this name already exists - A group with the name %s already exists", g.Name)
	}
	return nil
}

func checkSizes(g *scalingfsm.ScalingGroup) error {
	switch {
	case g.Min < 0:
		return invalid("Min bound, %d, must not be negative", g.Min)
	case g.Max < g.Min:
		return invalid("Max bound, %d, must be greater than or equal to min bound, %d", g.Max, g.Min)
	case g.Desired < g.Min || g.Desired > g.Max:
		return invalid("Desired capacity:%d must be between the specified min size:%d and max size:%d", g.Desired, g.Min, g.Max)
	}
	return nil
}

// UpdateAutoScalingGroup changes what the request names. Instances that run stay as they are.
func (s *Service) UpdateAutoScalingGroup(ctx context.Context, c *principal.Caller, in *sdk.UpdateAutoScalingGroupInput) (*sdk.UpdateAutoScalingGroupOutput, error) {
	more, err := membersOf(in)
	if err != nil {
		return nil, err
	}
	defines := len(more) > 0 || in.PlacementGroup != nil
	if defines {
		var g scalingfsm.ScalingGroup
		err := s.steps.Read(ctx, func(v *fsm.View) (err error) {
			if g, err = s.groupOf(v, account(c), *in.AutoScalingGroupName); err == nil {
				g.Definition, err = s.define(v, g.Account, g.Definition, in)
			}
			return err
		})
		if err != nil {
			return nil, err
		}
		if err := s.tryLaunch(ctx, &g); err != nil {
			return nil, err
		}
	}
	return &sdk.UpdateAutoScalingGroupOutput{}, s.steps.Change(ctx, func(d *fsm.Draft) error {
		l, err := s.see(d, account(c), *in.AutoScalingGroupName)
		if err != nil {
			return err
		}
		if l.Ending {
			return bad("ScalingActivityInProgress", "AutoScalingGroup by this name is pending delete - The group %s is being deleted", l.Name)
		}
		if defines {
			if err := l.redefine(in); err != nil {
				return err
			}
		}
		if aws.ToString(in.ServiceLinkedRoleARN) != "" { // this is how an older group opts in
			l.AsRole = fsm.LevelReached(d.View(), 3)
		}
		g := l.ScalingGroup
		if in.MinSize != nil {
			g.Min = *in.MinSize
		}
		if in.MaxSize != nil {
			g.Max = *in.MaxSize
		}
		if in.DesiredCapacity != nil {
			g.Desired = *in.DesiredCapacity
		} else {
			g.Desired = max(min(g.Desired, g.Max), g.Min)
		}
		if err := checkSizes(&g); err != nil {
			return err
		}
		l.Min, l.Max, l.edited = g.Min, g.Max, true
		l.Retry = 0 // what has failed may work now
		l.resize(g.Desired, fmt.Sprintf("a user request update of AutoScalingGroup constraints to min: %d, max: %d, desired: %d", g.Min, g.Max, g.Desired))
		l.save()
		return nil
	})
}

// redefine changes the group's definition.
func (l *look) redefine(in *sdk.UpdateAutoScalingGroupInput) (err error) {
	if err := l.checkUpdate(in); err != nil {
		return err
	}
	if l.ScalingGroup.Definition, err = l.define(l.d.View(), l.Account, l.ScalingGroup.Definition, in); err != nil {
		return err
	}
	if l.def, err = decode(&l.ScalingGroup); err != nil {
		return err
	}
	return cmp.Or(holdConfiguration(l.d, l.Account, in.LaunchConfigurationName), l.checkPool())
}

// groupOf returns an account's group.
func (s *Service) groupOf(v *fsm.View, owner fsm.AccountID, name string) (scalingfsm.ScalingGroup, error) {
	g, ok := scalingfsm.ScalingGroups.Get(v, scalingfsm.ScalingGroupKey(owner, name))
	if !ok {
		return g, invalid("AutoScalingGroup name not found - %s", name)
	}
	return g, nil
}

// DeleteAutoScalingGroup deletes a group that has no instances. With ForceDelete its instances are terminated, and then it goes.
func (s *Service) DeleteAutoScalingGroup(ctx context.Context, c *principal.Caller, in *sdk.DeleteAutoScalingGroupInput) (*sdk.DeleteAutoScalingGroupOutput, error) {
	return &sdk.DeleteAutoScalingGroupOutput{}, s.steps.Change(ctx, func(d *fsm.Draft) error {
		l, err := s.see(d, account(c), *in.AutoScalingGroupName)
		if err != nil {
			return err
		}
		launches := 0
		for range scalingfsm.ScalingActivities.ReadBy(d, fsm.ByUnfinished, string(l.ID)) {
			launches++
		}
		switch {
		case len(l.members) == 0 && launches == 0:
			scalingfsm.ScalingGroups.Remove(d, l.ScalingGroup.Key())
			return nil
		case aws.ToBool(in.ForceDelete):
			l.Ending, l.Min, l.Max = true, 0, 0
			l.resize(0, "a user request force deleted AutoScalingGroup")
			l.edited = true
			l.save()
			return nil
		case l.size() > 0 || slices.ContainsFunc(l.members, warmed):
			return bad("ResourceInUse", "You cannot delete an AutoScalingGroup while there are instances or pending Spot instance request(s) still in the group.")
		}
		return bad("ScalingActivityInProgress", "You cannot delete an AutoScalingGroup while there are scaling activities in progress for that group.")
	})
}

// SetDesiredCapacity changes the number of instances.
func (s *Service) SetDesiredCapacity(ctx context.Context, c *principal.Caller, in *sdk.SetDesiredCapacityInput) (*sdk.SetDesiredCapacityOutput, error) {
	return &sdk.SetDesiredCapacityOutput{}, s.steps.Change(ctx, func(d *fsm.Draft) error {
		l, err := s.see(d, account(c), *in.AutoScalingGroupName)
		if err != nil {
			return err
		}
		switch n := *in.DesiredCapacity; {
		case n > l.Max:
			return invalid("New SetDesiredCapacity value %d is above max value %d for the AutoScalingGroup.", n, l.Max)
		case n < l.Min:
			return invalid("New SetDesiredCapacity value %d is below min value %d for the AutoScalingGroup.", n, l.Min)
		case aws.ToBool(in.HonorCooldown) && l.cools(0):
			return bad("ScalingActivityInProgress", "Scaling activity %s is in progress and blocking this action", l.Name)
		}
		l.resize(*in.DesiredCapacity, "a user request explicitly set group desired capacity")
		l.save()
		return nil
	})
}

// cools tells whether the cooldown after the last change of size goes on. The group's own holds if seconds is 0.
func (l *look) cools(seconds int32) bool {
	if seconds == 0 {
		seconds = cooldown(&l.def)
	}
	return l.Scaled != 0 && l.now.UnixMilli() < l.Scaled+int64(seconds)*1000
}

// cooldown returns the seconds between two changes of a group's size by policies.
func cooldown(d *definition) int32 {
	if d.DefaultCooldown == nil {
		return 300
	}
	return *d.DefaultCooldown
}
