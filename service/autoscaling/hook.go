package autoscaling

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"hive/awsd/auth/principal"
	"hive/awsd/protocol"
	"hive/fsm"
	"hive/service/autoscaling/scalingfsm"
)

const (
	onLaunch    = "autoscaling:EC2_INSTANCE_LAUNCHING"
	onTerminate = "autoscaling:EC2_INSTANCE_TERMINATING"

	proceed = "CONTINUE"
	abandon = "ABANDON"

	pendingWait     = string(types.LifecycleStatePendingWait)
	terminatingWait = string(types.LifecycleStateTerminatingWait)
	midway          = string(types.ScalingActivityStatusCodeMidLifecycleAction)

	heartbeat    = 3600   // seconds, unless the hook says otherwise
	longestHooks = 172800 // seconds that heartbeats can add up to
)

// checkHook refuses what no hook can be, and completes the rest.
func checkHook(h *types.LifecycleHookSpecification) error {
	switch {
	case aws.ToString(h.LifecycleTransition) != onLaunch && aws.ToString(h.LifecycleTransition) != onTerminate:
		return invalid("Valid lifecycle transitions are: [%s, %s].", onLaunch, onTerminate)
	case aws.ToString(h.NotificationTargetARN) != "" && aws.ToString(h.RoleARN) == "":
		return invalid("'RoleARN' parameter required when 'NotificationTargetARN' parameter is specified.")
	case h.DefaultResult != nil && *h.DefaultResult != proceed && *h.DefaultResult != abandon:
		return invalid("Valid default results are: [%s, %s].", proceed, abandon)
	case h.HeartbeatTimeout != nil && (*h.HeartbeatTimeout < 30 || *h.HeartbeatTimeout > 7200):
		return invalid("The heartbeat timeout must be between 30 and 7200 seconds.")
	}
	h.DefaultResult, h.HeartbeatTimeout = cmp.Or(h.DefaultResult, aws.String(abandon)), cmp.Or(h.HeartbeatTimeout, aws.Int32(heartbeat))
	if aws.ToString(h.NotificationTargetARN) == "" {
		h.NotificationTargetARN, h.RoleARN = nil, nil
	}
	return nil
}

// testHook checks a hook, and sends a test message to its target.
func (s *Service) testHook(ctx context.Context, g *scalingfsm.ScalingGroup, h types.LifecycleHookSpecification) error {
	if err := checkHook(&h); err != nil || h.NotificationTargetARN == nil {
		return err
	}
	id, err := s.newID()
	if err != nil {
		return err
	}
	m := s.from(g, scalingfsm.ScalingMessage{
		Destination: *h.NotificationTargetARN, Role: *h.RoleARN, Subject: "Auto Scaling: test notification", Fields: s.testFields(g, id),
	})
	own := principal.AccountOf(m.Role) == string(g.Account)
	if own {
		err = s.send(ctx, &m)
	}
	if !own || protocol.IsFinal(err) {
		return invalid("Unable to publish test message to notification target %s using IAM role %s. "+
			"Please check your target and role configuration and try to put lifecycle hook again.", m.Destination, m.Role)
	}
	return err
}

// PutLifecycleHook has instances wait when they are launched or terminated, until somebody lets them go on.
func (s *Service) PutLifecycleHook(ctx context.Context, c *principal.Caller, in *sdk.PutLifecycleHookInput) (*sdk.PutLifecycleHookOutput, error) {
	var g scalingfsm.ScalingGroup
	var h types.LifecycleHookSpecification
	err := s.steps.Read(ctx, func(v *fsm.View) (err error) {
		if g, err = s.groupOf(v, account(c), *in.AutoScalingGroupName); err == nil {
			h, err = nextHook(v, &g, in)
		}
		return err
	})
	if err == nil && (in.NotificationTargetARN != nil || in.RoleARN != nil) {
		err = s.testHook(ctx, &g, h)
	}
	if err != nil {
		return nil, err
	}
	return &sdk.PutLifecycleHookOutput{}, s.steps.Change(ctx, func(d *fsm.Draft) error {
		g, err := s.group(d, c, *in.AutoScalingGroupName)
		if err != nil {
			return err
		}
		h, err := nextHook(d.View(), &g, in)
		if err != nil {
			return err
		}
		return s.putHook(d, &g, h)
	})
}

// nextHook returns a hook as a request defines it. What the request omits stays as it is.
func nextHook(v *fsm.View, g *scalingfsm.ScalingGroup, in *sdk.PutLifecycleHookInput) (h types.LifecycleHookSpecification, err error) {
	if have, ok := scalingfsm.ScalingParts.Get(v, scalingfsm.ScalingPartKey(g.Account, g.Name, scalingfsm.ScalingHook, *in.LifecycleHookName)); ok {
		h, err = read[types.LifecycleHookSpecification](&have)
	}
	return types.LifecycleHookSpecification{
		LifecycleHookName: in.LifecycleHookName, LifecycleTransition: cmp.Or(in.LifecycleTransition, h.LifecycleTransition),
		DefaultResult: cmp.Or(in.DefaultResult, h.DefaultResult), HeartbeatTimeout: cmp.Or(in.HeartbeatTimeout, h.HeartbeatTimeout),
		NotificationMetadata:  cmp.Or(in.NotificationMetadata, h.NotificationMetadata),
		NotificationTargetARN: cmp.Or(in.NotificationTargetARN, h.NotificationTargetARN), RoleARN: cmp.Or(in.RoleARN, h.RoleARN),
	}, err
}

func (s *Service) putHook(d *fsm.Draft, g *scalingfsm.ScalingGroup, h types.LifecycleHookSpecification) error {
	if err := checkHook(&h); err != nil {
		return err
	}
	_, err := s.put(d, g, scalingfsm.ScalingHook, *h.LifecycleHookName, h)
	return err
}

// DeleteLifecycleHook deletes a hook. Instances that wait for it go on: those that are launched are abandoned.
func (s *Service) DeleteLifecycleHook(ctx context.Context, c *principal.Caller, in *sdk.DeleteLifecycleHookInput) (*sdk.DeleteLifecycleHookOutput, error) {
	return &sdk.DeleteLifecycleHookOutput{}, s.steps.Change(ctx, func(d *fsm.Draft) error {
		l, err := s.see(d, account(c), *in.AutoScalingGroupName)
		if err != nil {
			return err
		}
		key := scalingfsm.ScalingPartKey(l.Account, l.Name, scalingfsm.ScalingHook, *in.LifecycleHookName)
		if _, ok := scalingfsm.ScalingParts.Read(d, key); !ok {
			return invalid("No Lifecycle Hook found with name %s", *in.LifecycleHookName)
		}
		scalingfsm.ScalingParts.Remove(d, key)
		for i := range l.members {
			m := &l.members[i]
			for j := range m.Hooks {
				if h := &m.Hooks[j]; h.Name == *in.LifecycleHookName {
					h.Deadline, h.Abandon, l.changed[m.Instance] = l.now.UnixMilli(), !m.Ends(), true
				}
			}
		}
		l.save()
		return nil
	})
}

// DescribeLifecycleHooks describes the hooks of a group.
func (s *Service) DescribeLifecycleHooks(ctx context.Context, c *principal.Caller, in *sdk.DescribeLifecycleHooksInput) (*sdk.DescribeLifecycleHooksOutput, error) {
	all, _, err := s.parts(ctx, c, in, scalingfsm.ScalingHook, in.AutoScalingGroupName, in.LifecycleHookNames)
	if err != nil {
		return nil, err
	}
	out, err := describe(all, func(p *scalingfsm.ScalingPart, h *types.LifecycleHook) {
		h.AutoScalingGroupName, h.GlobalTimeout = &p.GroupName, aws.Int32(min(longestHooks, 100**h.HeartbeatTimeout))
	})
	return &sdk.DescribeLifecycleHooksOutput{LifecycleHooks: out}, err
}

// hold has an instance wait for the hooks of a transition, and reports whether there are any.
func (l *look) hold(m *scalingfsm.ScalingMember, transition string) (bool, error) {
	m.Hooks = nil
	for _, p := range partsOf(l.d.View(), &l.ScalingGroup, scalingfsm.ScalingHook) {
		h, err := read[types.LifecycleHookSpecification](&p)
		if err != nil {
			return false, err
		}
		if *h.LifecycleTransition != transition {
			continue
		}
		token, err := l.newID()
		if err != nil {
			return false, err
		}
		if h.NotificationTargetARN != nil {
			l.asked[token] = h
		}
		after := func(seconds int32) int64 { return l.now.Add(time.Duration(seconds) * time.Second).UnixMilli() }
		m.Hooks = append(m.Hooks, scalingfsm.HookWait{
			Name: p.Name, Token: token, Deadline: after(*h.HeartbeatTimeout), Limit: after(min(longestHooks, 100**h.HeartbeatTimeout)), Abandon: *h.DefaultResult == abandon, Metadata: aws.ToString(h.NotificationMetadata),
		})
	}
	return len(m.Hooks) > 0, nil
}

// ask sends the messages of the hooks that an instance has begun to wait for.
func (l *look) ask(m *scalingfsm.ScalingMember) {
	origin, destination := m.Move()
	for _, wait := range m.Hooks {
		h, ok := l.asked[wait.Token]
		if !ok {
			continue
		}
		delete(l.asked, wait.Token)
		fields := map[string]string{
			"LifecycleHookName": wait.Name, "LifecycleActionToken": wait.Token, "LifecycleTransition": *h.LifecycleTransition,
			"EC2InstanceId": string(m.Instance), "Origin": origin, "Destination": destination, "RequestId": wait.Token,
		}
		if wait.Metadata != "" {
			fields["NotificationMetadata"] = wait.Metadata
		}
		l.post(l.d, &l.ScalingGroup, wait.Token, scalingfsm.ScalingMessage{
			Destination: *h.NotificationTargetARN, Role: *h.RoleARN, Fields: fields,
			Subject: "Auto Scaling: lifecycle action for instance " + string(m.Instance) + " in progress",
		})
	}
}

// release lets an instance go on whose hooks are all over.
func (l *look) release(m *scalingfsm.ScalingMember) error {
	for _, h := range m.Hooks {
		if l.now.UnixMilli() < h.Deadline {
			continue
		}
		if h.Abandon && !m.Ends() {
			return l.abandoned(m, h, "Heartbeat Timeout")
		}
		m.Hooks = slices.DeleteFunc(slices.Clone(m.Hooks), func(o scalingfsm.HookWait) bool { return o.Token == h.Token })
		l.changed[m.Instance] = true
	}
	switch {
	case len(m.Hooks) > 0:
	case m.Ends():
		l.enter(m, strings.TrimSuffix(m.State, ":Wait"))
	case m.Warmed():
		l.enter(m, warmedProceed)
	default:
		l.complete(m, inService)
	}
	return nil
}

// abandoned has an instance terminated that was not to be put into service.
func (l *look) abandoned(m *scalingfsm.ScalingMember, h scalingfsm.HookWait, why string) error {
	l.finish(m, scalingfsm.ActivityCancelled, "Instance failed to complete user's Lifecycle Action: Lifecycle Action with token "+h.Token+" was abandoned: "+why)
	l.failed()
	_, err := l.end(m, l.out("a lifecycle action that was abandoned."))
	return err
}

// waited is how a request names a hook that an instance waits for: by the instance or by the token.
type waited struct{ group, hook, instance, token *string }

// waiting finds the hook that a request means, and has change decide about it.
func (s *Service) waiting(ctx context.Context, c *principal.Caller, x waited, change func(l *look, m *scalingfsm.ScalingMember, h int) error) error {
	return s.steps.Change(ctx, func(d *fsm.Draft) error {
		l, err := s.see(d, account(c), *x.group)
		if err != nil {
			return err
		}
		for i := range l.members {
			m := &l.members[i]
			for j, h := range m.Hooks {
				if h.Name == *x.hook && (x.token != nil && h.Token == *x.token || x.token == nil && aws.ToString(x.instance) == string(m.Instance)) {
					if err := change(l, m, j); err != nil {
						return err
					}
					l.save()
					return nil
				}
			}
		}
		if x.token != nil {
			return invalid("No active Lifecycle Action found with token %s", *x.token)
		}
		return invalid("No active Lifecycle Action found with instance ID %s", aws.ToString(x.instance))
	})
}

// CompleteLifecycleAction lets an instance go on, or has it terminated.
func (s *Service) CompleteLifecycleAction(ctx context.Context, c *principal.Caller, in *sdk.CompleteLifecycleActionInput) (*sdk.CompleteLifecycleActionOutput, error) {
	if r := strings.ToUpper(*in.LifecycleActionResult); r != proceed && r != abandon {
		return nil, invalid("Valid lifecycle action results are: [%s, %s].", proceed, abandon)
	}
	return &sdk.CompleteLifecycleActionOutput{}, s.waiting(ctx, c, waited{in.AutoScalingGroupName, in.LifecycleHookName, in.InstanceId, in.LifecycleActionToken}, func(l *look, m *scalingfsm.ScalingMember, h int) error {
		if strings.EqualFold(*in.LifecycleActionResult, abandon) {
			if !m.Ends() {
				return l.abandoned(m, m.Hooks[h], "Lifecycle Action Completed with ABANDON Result")
			}
			m.Hooks = m.Hooks[:1] // a termination waits for no other hook either
			h = 0
		}
		m.Hooks, l.changed[m.Instance] = slices.Delete(slices.Clone(m.Hooks), h, h+1), true
		return l.release(m)
	})
}

// RecordLifecycleActionHeartbeat gives an instance more time.
func (s *Service) RecordLifecycleActionHeartbeat(ctx context.Context, c *principal.Caller, in *sdk.RecordLifecycleActionHeartbeatInput) (*sdk.RecordLifecycleActionHeartbeatOutput, error) {
	return &sdk.RecordLifecycleActionHeartbeatOutput{}, s.waiting(ctx, c, waited{in.AutoScalingGroupName, in.LifecycleHookName, in.InstanceId, in.LifecycleActionToken}, func(l *look, m *scalingfsm.ScalingMember, h int) error {
		p, _ := scalingfsm.ScalingParts.Get(l.d.View(), scalingfsm.ScalingPartKey(l.Account, l.Name, scalingfsm.ScalingHook, m.Hooks[h].Name))
		def, err := read[types.LifecycleHookSpecification](&p)
		if err != nil {
			return err
		}
		m.Hooks = slices.Clone(m.Hooks)
		m.Hooks[h].Deadline = min(m.Hooks[h].Limit, l.now.Add(time.Duration(*def.HeartbeatTimeout)*time.Second).UnixMilli())
		l.changed[m.Instance] = true
		return nil
	})
}
