package autoscaling

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"hive/fsm"
	"hive/internal/reconcile"
	"hive/internal/supervise"
	"hive/service"
	"hive/service/autoscaling/scalingfsm"
)

const (
	// maxAtOnce is how many instances of a group one look launches or terminates, so that a large group does not hold up the others.
	maxAtOnce = 10
	// maxChanges is how many instances one decision changes.
	maxChanges = 100
	// maxHistory is how many finished activities a group keeps.
	maxHistory = 200
)

// Controller returns the loop that keeps all groups at their desired capacity.
func (s *Service) Controller() reconcile.Loop {
	var seen checks
	return s.cfg.Controller("auto-scaling", func(ctx context.Context) error { return s.reconcileAll(ctx, &seen) },
		scalingfsm.ScalingGroups, scalingfsm.ScalingMembers, scalingfsm.ScalingActivities, scalingfsm.ScalingParts,
		fsm.Instances, fsm.TargetGroups, fsm.TargetHealths)
}

// checks are the instances whose status checks fail, by account. They are asked for again after a while.
type checks struct {
	at     time.Time
	failed map[fsm.AccountID]map[fsm.InstanceID]time.Duration
	judged time.Time // when policies were last looked at
}

// reconcileAll brings each group nearer to what it is to be.
func (s *Service) reconcileAll(ctx context.Context, seen *checks) error {
	var all []scalingfsm.ScalingGroup
	err := s.cfg.Control.View(func(v *fsm.View) error {
		for _, g := range scalingfsm.ScalingGroups.Scan(v, "") {
			if a, ok := fsm.AccountOf(v, g.Account); ok && !a.Suspended {
				all = append(all, g)
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	if now := s.cfg.Clock(); now.Sub(seen.at).Abs() >= service.ResyncInterval/2 {
		seen.at, seen.failed = now, map[fsm.AccountID]map[fsm.InstanceID]time.Duration{}
	}
	judges := s.cfg.Clock().Sub(seen.judged).Abs() >= judgeEvery
	if judges {
		seen.judged = s.cfg.Clock()
	}
	for _, g := range all {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		current := scalingfsm.ScalingGroups.Revision(s.cfg.Control, g.Key())
		group := supervise.Record("Auto Scaling group", string(g.Account)+"/"+g.Name, g.Rev, current)
		if judges && !g.Ending { // quarantined separately, so that failed instances are still replaced
			policies := supervise.Record("scaling policies of group", group.ID, g.Rev, current)
			supervise.Do(ctx, policies, func() { s.applyPolicies(ctx, g) })
		}
		supervise.Do(ctx, group, func() { s.reconcile(ctx, g, seen) })
	}
	return nil
}

// applyPolicies publishes a group's metrics and evaluates its scaling policies.
func (s *Service) applyPolicies(ctx context.Context, g scalingfsm.ScalingGroup) {
	if err := s.measure(ctx, &g); err != nil {
		s.complain(ctx, &g, "cannot store Auto Scaling group metrics", err)
	}
	if err := s.judge(ctx, &g); err != nil {
		s.complain(ctx, &g, "cannot evaluate the scaling policies of an Auto Scaling group; will retry", err)
	}
}

// reconcile checks the health of a group's instances and brings it closer to its desired capacity.
func (s *Service) reconcile(ctx context.Context, g scalingfsm.ScalingGroup, seen *checks) {
	if _, asked := seen.failed[g.Account]; !asked {
		var err error
		if seen.failed[g.Account], err = s.cfg.Compute.Impaired(ctx, g.Account); err != nil {
			s.complain(ctx, &g, "the status checks of an Auto Scaling group's instances cannot be read", err)
		}
	}
	if err := s.converge(ctx, &g, seen.failed[g.Account]); err != nil {
		s.complain(ctx, &g, "cannot scale an Auto Scaling group to its desired capacity; will retry", err)
	}
}

// complain logs an error that is not just a change by somebody else.
func (s *Service) complain(ctx context.Context, g *scalingfsm.ScalingGroup, what string, err error) {
	if ctx.Err() == nil && !errors.Is(err, fsm.ErrConflict) && !errors.Is(err, fsm.ErrNewer) {
		s.cfg.Log.WarnContext(ctx, what, "group", g.Name, "account", g.Account, "err", err)
	}
}

// converge records what follows from the state of a group and its instances, and has it done. Both are looked at again after a change.
func (s *Service) converge(ctx context.Context, g *scalingfsm.ScalingGroup, impaired map[fsm.InstanceID]time.Duration) error {
	var cmd fsm.Command
	var todo work
	err := s.cfg.Control.View(func(v *fsm.View) error {
		d := fsm.NewDraft(v)
		l, err := s.see(d, g.Account, g.Name)
		if err != nil || l.ScalingGroup.ID != g.ID {
			return nil // it was deleted meanwhile
		}
		if err := l.follow(impaired); err != nil {
			return err
		}
		if cmd = d.Command(); cmd == nil {
			todo = l.work()
		}
		return nil
	})
	if err != nil {
		return err
	}
	if cmd != nil {
		return s.steps.Group.Propose(ctx, cmd) // the change has the group looked at again
	}
	return s.do(ctx, todo)
}

// follow decides what follows from the state.
func (l *look) follow(impaired map[fsm.InstanceID]time.Duration) error {
	x, err := l.running()
	if err != nil {
		return err
	}
	l.launchAs(x)
	l.failing = map[fsm.InstanceID]bool{}
	if !l.reweigh() {
		l.save()
		return nil
	}
	for _, m := range append([]scalingfsm.ScalingMember(nil), l.members...) {
		if err := l.followOne(m.Instance, impaired); err != nil {
			return err
		}
		if len(l.changed) >= maxChanges {
			break
		}
	}
	if err := l.schedule(); err != nil {
		return err
	}
	launches := l.launches(intoService)
	if l.Ending && len(l.members)+len(launches)+len(l.launches(intoPool)) == 0 {
		scalingfsm.ScalingGroups.Remove(l.d, l.ScalingGroup.Key())
		return nil
	}
	l.want, l.due, l.pace = l.Desired, map[fsm.InstanceID]string{}, l.paceOf(&types.RefreshPreferences{})
	if err := l.rollOut(x); err != nil {
		return err
	}
	l.maintain()
	if err := l.replace(); err != nil {
		return err
	}
	if err := l.fit(int32(len(launches))); err != nil {
		return err
	}
	if err := l.fitPool(); err != nil {
		return err
	}
	l.forget()
	l.save()
	return nil
}

// followOne follows the state of an instance.
func (l *look) followOne(id fsm.InstanceID, impaired map[fsm.InstanceID]time.Duration) error {
	m, err := l.member(string(id))
	if err != nil {
		return err
	}
	i, ok := fsm.Instances.Get(l.d.View(), id)
	gone := !ok || i.State == fsm.InstanceTerminated
	switch {
	case m.Ends() && gone:
		l.finish(m, scalingfsm.ActivitySuccessful, "")
		l.drop(id)
	case m.State == standby && gone:
		l.drop(id)
	case phase(m) == terminatingWait && l.Ending:
		l.enter(m, strings.TrimSuffix(m.State, ":Wait"))
	case phase(m) == terminatingWait, m.State == pendingWait && i.State == fsm.InstanceRunning:
		return l.release(m)
	case m.Ends(), l.starts(m, &i):
	case m.Warmed():
		return l.followWarmed(m, i, gone)
	case strings.HasPrefix(m.State, pending) && gone:
		l.finish(m, scalingfsm.ActivityFailed, "Instance became unhealthy while waiting for instance to be in InService state. Termination Reason: "+i.Reason.Code+": "+i.Reason.Message)
		l.failed()
		l.drop(id)
	case m.State == pending && i.State == fsm.InstanceRunning:
		waits, err := l.hold(m, onLaunch)
		if err != nil {
			return err
		}
		if !waits {
			l.complete(m, inService)
			return nil
		}
		l.progress(m, midway)
		l.enter(m, pendingWait)
	case m.State == inService || strings.HasPrefix(m.State, pending) && i.State != fsm.InstancePending:
		return l.check(m, i, impaired)
	}
	return nil
}

// complete ends an instance's way into service or into the warm pool.
func (l *look) complete(m *scalingfsm.ScalingMember, state string) {
	l.finish(m, scalingfsm.ActivitySuccessful, "")
	m.Origin = ""
	l.enter(m, state)
	if l.Failed > 0 || l.Retry > 0 {
		l.Failed, l.Retry, l.edited = 0, 0, true
	}
}

// check replaces an instance that is not as it should be.
func (l *look) check(m *scalingfsm.ScalingMember, i fsm.Instance, all map[fsm.InstanceID]time.Duration) error {
	if !l.suspended(checking) && m.Unhealthy == "" {
		now := l.now.UnixMilli()
		patience, impaired := all[m.Instance]
		switch {
		case i.State != fsm.InstanceRunning && i.State != fsm.InstancePending:
			m.Unhealthy, l.changed[m.Instance] = "an EC2 health check indicating it has been terminated or stopped.", true
		case !impaired && m.Impaired != 0:
			m.Impaired, l.changed[m.Instance] = 0, true
		case impaired && m.Impaired == 0:
			m.Impaired, l.changed[m.Instance] = now, true
		case impaired && now >= m.Impaired+patience.Milliseconds() && !l.grace(m):
			m.Unhealthy, l.changed[m.Instance] = "an EC2 instance status checks failure.", true
		case l.failsAsTarget(m):
			m.Unhealthy, l.changed[m.Instance] = "an ELB system health check failure.", true
		}
	}
	if m.Unhealthy == "" || l.suspended(replacing) || l.suspended(ending) {
		return nil
	}
	if l.def.InstanceMaintenancePolicy != nil && m.State == inService && i.State == fsm.InstanceRunning {
		return nil // maintain replaces it at the policy's pace
	}
	_, err := l.end(m, l.out(m.Unhealthy))
	return err
}

// launches returns the launches into the warm pool, or into service, that have no instance yet, the oldest first.
func (l *look) launches(warmed bool) (out []scalingfsm.ScalingActivity) {
	for _, a := range scalingfsm.ScalingActivities.ReadBy(l.d, fsm.ByUnfinished, string(l.ScalingGroup.ID)) {
		if a.Status == scalingfsm.ActivityWaits && a.Warmed == warmed {
			out = append(out, a)
		}
	}
	return out
}

// forget removes the oldest activities.
func (l *look) forget() {
	if !l.edited || l.History <= maxHistory {
		return
	}
	for _, a := range scalingfsm.ScalingActivities.Scan(l.d.View(), fsm.Key(string(l.Account), l.Name, "")) {
		if a.Number > l.History-maxHistory {
			return
		}
		if a.Ended != 0 {
			scalingfsm.ScalingActivities.Remove(l.d, a.Key())
		}
	}
}
