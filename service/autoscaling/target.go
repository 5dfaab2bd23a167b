package autoscaling

import (
	"context"
	"encoding/json"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/fsm"
	"hive/service/autoscaling/scalingfsm"
)

// Targets has the target groups of load balancers, by their ARNs.
type Targets interface {
	// HasTargets tells whether an account has a target group whose targets are instances.
	HasTargets(v *fsm.View, owner fsm.AccountID, group string) bool
	// Serve adds to a decision which instances get connections by target groups, and which get none any more.
	Serve(d *fsm.Draft, owner fsm.AccountID, groups []string, serves map[fsm.InstanceID]bool)
	// TargetState returns the state of an instance in a target group: healthy, unhealthy, draining, or "" if there is nothing to say.
	TargetState(v *fsm.View, owner fsm.AccountID, group string, id fsm.InstanceID) string
}

// isTarget tells whether an instance has a state in one of the group's target groups.
func (l *look) isTarget(m *scalingfsm.ScalingMember, state string) bool {
	return slices.ContainsFunc(l.def.TargetGroupARNs, func(arn string) bool {
		return l.cfg.Targets.TargetState(l.d.View(), l.Account, arn, m.Instance) == state
	})
}

// checkTargets refuses target groups that instances cannot be registered with.
func (s *Service) checkTargets(v *fsm.View, owner fsm.AccountID, groups []string) error {
	for _, arn := range groups {
		if !s.cfg.Targets.HasTargets(v, owner, arn) {
			return invalid("Provided Target Groups may not be valid. Please ensure they exist and try again.")
		}
	}
	return nil
}

// register has the target groups follow which instances are in service.
func (l *look) register() {
	if len(l.serves) > 0 && len(l.def.TargetGroupARNs) > 0 {
		l.cfg.Targets.Serve(l.d, l.Account, l.def.TargetGroupARNs, l.serves)
	}
	clear(l.serves)
}

// failsAsTarget tells whether the group replaces an instance because load balancers find it unhealthy.
func (l *look) failsAsTarget(m *scalingfsm.ScalingMember) bool {
	return !l.grace(m) && l.unhealthyTarget(m)
}

// unhealthyTarget tells whether the group heeds load balancers, and they find an instance unhealthy. Replacements ask for each pair of instances, so the
// look keeps the answer.
func (l *look) unhealthyTarget(m *scalingfsm.ScalingMember) bool {
	if !strings.Contains(aws.ToString(l.def.HealthCheckType), "ELB") {
		return false
	}
	is, known := l.failing[m.Instance]
	if !known {
		is = l.isTarget(m, "unhealthy")
		l.failing[m.Instance] = is
	}
	return is
}

// drains tells whether an instance that is to end still has connections by load balancers. A group that is being deleted does not wait for them.
func (l *look) drains(m *scalingfsm.ScalingMember) bool {
	return !l.Ending && l.isTarget(m, "draining")
}

// AttachLoadBalancerTargetGroups registers a group's instances with further target groups, also those that come later.
func (s *Service) AttachLoadBalancerTargetGroups(
	ctx context.Context, c *principal.Caller, in *sdk.AttachLoadBalancerTargetGroupsInput,
) (*sdk.AttachLoadBalancerTargetGroupsOutput, error) {
	return &sdk.AttachLoadBalancerTargetGroupsOutput{}, s.changeTargets(ctx, c, *in.AutoScalingGroupName, func(l *look) ([]string, error) {
		out := slices.Clone(l.def.TargetGroupARNs)
		for _, arn := range in.TargetGroupARNs {
			if !slices.Contains(out, arn) {
				out = append(out, arn)
			}
		}
		return out, s.checkTargets(l.d.View(), l.Account, in.TargetGroupARNs)
	})
}

// DetachLoadBalancerTargetGroups deregisters a group's instances from target groups. A repeated request succeeds: in AWS it does so while the target
// group is being removed, which takes no time here.
func (s *Service) DetachLoadBalancerTargetGroups(
	ctx context.Context, c *principal.Caller, in *sdk.DetachLoadBalancerTargetGroupsInput,
) (*sdk.DetachLoadBalancerTargetGroupsOutput, error) {
	return &sdk.DetachLoadBalancerTargetGroupsOutput{}, s.changeTargets(ctx, c, *in.AutoScalingGroupName, func(l *look) ([]string, error) {
		for _, arn := range in.TargetGroupARNs {
			if !slices.Contains(l.def.TargetGroupARNs, arn) && !s.cfg.Targets.HasTargets(l.d.View(), l.Account, arn) {
				return nil, invalid("Trying to remove Target Groups that are not part of the group")
			}
		}
		return slices.DeleteFunc(slices.Clone(l.def.TargetGroupARNs), func(arn string) bool { return slices.Contains(in.TargetGroupARNs, arn) }), nil
	})
}

// changeTargets changes which target groups a group has, and registers its instances accordingly.
func (s *Service) changeTargets(ctx context.Context, c *principal.Caller, name string, choose func(*look) ([]string, error)) error {
	return s.steps.Change(ctx, func(d *fsm.Draft) error {
		l, err := s.see(d, account(c), name)
		if err != nil {
			return err
		}
		now, err := choose(l)
		if err != nil {
			return err
		}
		before := l.def.TargetGroupARNs
		l.def.TargetGroupARNs = now
		members, err := membersOf(l.def)
		if err != nil {
			return err
		}
		if l.ScalingGroup.Definition, err = json.Marshal(members); err != nil {
			return err
		}
		if len(l.ScalingGroup.Definition) > maxDefinition {
			return invalid("The definition of the group is longer than %d bytes.", maxDefinition)
		}
		joins, leaves := map[fsm.InstanceID]bool{}, map[fsm.InstanceID]bool{}
		for _, m := range l.members {
			if m.State == inService {
				joins[m.Instance], leaves[m.Instance] = true, false
			}
		}
		s.cfg.Targets.Serve(d, l.Account, without(now, before), joins)
		s.cfg.Targets.Serve(d, l.Account, without(before, now), leaves)
		l.edited = true
		l.save()
		return nil
	})
}

// without returns the texts of a list that another one lacks.
func without(list, other []string) []string {
	return slices.DeleteFunc(slices.Clone(list), func(x string) bool { return slices.Contains(other, x) })
}

// DescribeLoadBalancerTargetGroups describes the target groups of a group.
func (s *Service) DescribeLoadBalancerTargetGroups(
	ctx context.Context, c *principal.Caller, in *sdk.DescribeLoadBalancerTargetGroupsInput,
) (*sdk.DescribeLoadBalancerTargetGroupsOutput, error) {
	rows, next, err := s.targetStates(ctx, c, in, *in.AutoScalingGroupName)
	return &sdk.DescribeLoadBalancerTargetGroupsOutput{LoadBalancerTargetGroups: rows, NextToken: next}, err
}

// targetStates returns the page of a group's target groups that a request asks for.
func (s *Service) targetStates(ctx context.Context, c *principal.Caller, in any, group string) ([]types.LoadBalancerTargetGroupState, *string, error) {
	return operation.List(ctx, s.steps, in, operation.Listing[types.LoadBalancerTargetGroupState]{
		Limits: pages, Key: func(x types.LoadBalancerTargetGroupState) string { return *x.LoadBalancerTargetGroupARN },
		Rows: func(v *fsm.View) (out []types.LoadBalancerTargetGroupState, err error) {
			l, err := s.see(fsm.NewDraft(v), account(c), group)
			if err != nil {
				return nil, err
			}
			for _, arn := range l.def.TargetGroupARNs {
				state := "Added"
				if slices.ContainsFunc(l.members, func(m scalingfsm.ScalingMember) bool {
					return s.cfg.Targets.TargetState(v, l.Account, arn, m.Instance) == "healthy"
				}) {
					state = inService
				}
				out = append(out, types.LoadBalancerTargetGroupState{LoadBalancerTargetGroupARN: &arn, State: &state})
			}
			return out, nil
		},
	})
}
