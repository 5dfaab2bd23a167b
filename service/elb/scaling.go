package elb

import (
	"slices"

	"hive/fsm"
)

// The following is for Auto Scaling, which has its instances in the target groups of an account.

// Serve adds to a decision which instances get connections by target groups, and which get none any more. It leaves out groups that do not exist, and
// instances of another VPC.
func (s *Service) Serve(d *fsm.Draft, owner fsm.AccountID, groups []string, serves map[fsm.InstanceID]bool) {
	for _, arn := range groups {
		name, _ := named(arn, "targetgroup", 3)
		g, ok := fsm.TargetGroups.Read(d, fsm.BalancerKey(owner, name))
		if !ok || g.ARN(s.cfg.Region) != arn || g.Addresses {
			continue
		}
		before := g.Targets
		g.Targets = slices.Clone(g.Targets)
		s.drain(d, &g, func(t fsm.Target) bool {
			stays, told := serves[fsm.InstanceID(t.ID)]
			return told && !stays
		})
		for id, joins := range serves {
			i, _ := fsm.Instances.Get(d.View(), id)
			if !joins || i.VPC != g.VPC || len(g.Targets) >= maxTargets {
				continue
			}
			t := fsm.Target{ID: string(id), Port: g.Port}
			g.Targets = append(slices.DeleteFunc(g.Targets, func(o fsm.Target) bool { return o.ID == t.ID && o.Port == t.Port }), t)
		}
		if inOrder(g.Targets); !slices.Equal(before, g.Targets) {
			fsm.TargetGroups.Save(d, g.Key(), g)
		}
	}
}

// HasTargets tells whether an account has a target group, and whether its targets are instances.
func (s *Service) HasTargets(v *fsm.View, owner fsm.AccountID, arn string) bool {
	name, _ := named(arn, "targetgroup", 3)
	g, ok := fsm.TargetGroups.Get(v, fsm.BalancerKey(owner, name))
	return ok && g.ARN(s.cfg.Region) == arn && !g.Addresses
}

// States of an instance in a target group, for Auto Scaling. One without a state is not registered, or was not examined yet.
const (
	healthy   = "healthy"
	unhealthy = "unhealthy" // it fails health checks
	draining  = "draining"  // it was deregistered, and can still have connections
)

// TargetState returns the state of an instance in a target group. One that is registered with several ports is unhealthy if one of them is.
func (s *Service) TargetState(v *fsm.View, owner fsm.AccountID, group string, id fsm.InstanceID) (state string) {
	name, _ := named(group, "targetgroup", 3)
	g, _ := fsm.TargetGroups.Get(v, fsm.BalancerKey(owner, name))
	if g.ARN(s.cfg.Region) != group {
		return ""
	}
	examined := g.Healths(v)
	for _, t := range g.Targets {
		h, known := examined(t)
		switch {
		case t.ID != string(id) || state == unhealthy:
		case t.Draining > s.cfg.Clock().UnixMilli():
			state = draining
		case t.Draining != 0 || !known:
		case !h.Healthy:
			state = unhealthy
		case state == "":
			state = healthy
		}
	}
	return state
}
