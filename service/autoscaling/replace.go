package autoscaling

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"hive/fsm"
	"hive/service/autoscaling/scalingfsm"
)

// Causes of replacements, besides those of health checks.
const (
	tooOld    = "reaching the maximum instance lifetime."
	refreshed = "an instance refresh."
)

// checkMaintenance refuses an instance maintenance policy that no group can have, and removes one that the request clears.
func checkMaintenance(d *definition) error {
	p := d.InstanceMaintenancePolicy
	switch {
	case p == nil:
		return nil
	case p.MinHealthyPercentage == nil || p.MaxHealthyPercentage == nil:
		return invalid("Both MinHealthyPercentage and MaxHealthyPercentage must be specified.")
	case *p.MinHealthyPercentage == -1 && *p.MaxHealthyPercentage == -1:
		d.InstanceMaintenancePolicy = nil
		return nil
	}
	return checkPercentages(*p.MinHealthyPercentage, *p.MaxHealthyPercentage)
}

func checkPercentages(least, most int32) error {
	if least < 0 || least > 100 || most < 100 || most > least+100 {
		return invalid("MinHealthyPercentage must be 0 to 100, MaxHealthyPercentage must be 100 to 200, and their difference cannot be greater than 100.")
	}
	return nil
}

// pace says how fast instances are replaced.
type pace struct {
	least, most int32         // capacity that must stay ready, and that the group may have
	launchFirst bool          // if no instance can be replaced within these bounds, most is exceeded; otherwise least is undercut
	warmup      time.Duration // after which an instance in service is ready
	began       int64         // Unix ms: instances that were in service before are ready
}

// paceOf returns the pace of a refresh with these preferences. The group's maintenance policy has the defaults.
func (l *look) paceOf(p *types.RefreshPreferences) pace {
	policy := cmp.Or(l.def.InstanceMaintenancePolicy, &types.InstanceMaintenancePolicy{})
	share := func(percent int32) int32 { return int32(int64(l.Desired) * int64(percent) / 100) }
	out := pace{least: l.Desired - share(100-*cmp.Or(p.MinHealthyPercentage, policy.MinHealthyPercentage, aws.Int32(90))), most: l.Desired}
	if most := cmp.Or(p.MaxHealthyPercentage, policy.MaxHealthyPercentage); most != nil {
		out.most, out.launchFirst = max(l.Desired+share(*most-100), l.Desired), true // max guards against an overflow
	}
	for _, seconds := range []*int32{p.InstanceWarmup, l.def.DefaultInstanceWarmup, l.def.HealthCheckGracePeriod} {
		if seconds != nil && *seconds >= 0 {
			out.warmup = time.Duration(*seconds) * time.Second
			break
		}
	}
	return out
}

// ready tells whether an instance counts for the capacity that replacements must keep. A new one that fails as a target does not, even in its grace period.
func (l *look) ready(m *scalingfsm.ScalingMember) bool {
	switch {
	case m.State != inService:
		return false
	case m.Since < l.pace.began || l.due[m.Instance] == refreshed:
		return true
	case l.now.Sub(time.UnixMilli(m.Since)) < l.pace.warmup:
		return false
	}
	return !l.grace(m) || !l.unhealthyTarget(m) // afterwards, health checks deal with it
}

// settled tells whether the group has its capacity, and no instance is on its way in or out.
func (l *look) settled() bool {
	return l.size() >= l.Desired && !slices.ContainsFunc(l.members, func(m scalingfsm.ScalingMember) bool { return m.State != standby && !m.Warmed() && !l.ready(&m) })
}

// spares tells whether enough capacity stays ready without an instance.
func (l *look) spares(m *scalingfsm.ScalingMember) bool {
	if !l.ready(m) {
		return true
	}
	left := -units(m)
	for i := range l.members {
		if l.ready(&l.members[i]) {
			left += units(&l.members[i])
		}
	}
	return left >= l.pace.least
}

// maintain marks the instances that the group's maintenance policy replaces: unhealthy ones, and those that have reached their age.
func (l *look) maintain() {
	if l.def.InstanceMaintenancePolicy == nil {
		return
	}
	for _, m := range l.members {
		switch {
		case m.State != inService:
		case m.Unhealthy != "" && !l.suspended(replacing):
			l.due[m.Instance] = m.Unhealthy
		case l.aged(&m) && l.due[m.Instance] == "":
			l.due[m.Instance] = tooOld
		}
	}
}

// aged tells whether an instance has reached the maximum instance lifetime.
func (l *look) aged(m *scalingfsm.ScalingMember) bool {
	age := time.Duration(aws.ToInt32(l.def.MaxInstanceLifetime)) * time.Second
	return age != 0 && l.cfg.ExpiryClock().Sub(time.UnixMilli(m.Launched)) >= age
}

// replace terminates the instances that are due, as far as the group can spare them. For the others it raises the capacity that the group wants, so
// that fit launches their successors first.
func (l *look) replace() error {
	if len(l.due) == 0 || l.suspended(ending) || l.Ending {
		return nil
	}
	force := !l.pace.launchFirst && l.settled() // a small group is replaced one by one
	ended, waiting, lightest := 0, int32(0), int32(math.MaxInt32)
	for _, m := range l.dueMembers() {
		if ended < maxAtOnce && (l.spares(m) || force && ended == 0) {
			if _, err := l.end(m, l.out(l.due[m.Instance])); err != nil {
				return err
			}
			ended++
		} else if counts(m) {
			waiting, lightest = waiting+units(m), min(lightest, units(m))
		}
	}
	if waiting > 0 && l.pace.launchFirst {
		l.want = max(l.Desired+min(l.pace.most-l.Desired, waiting), l.pace.least+lightest)
	}
	return nil
}

// dueMembers returns the instances that are due, the unhealthy ones first. The others are in an order that keeps the
// zones balanced.
func (l *look) dueMembers() []*scalingfsm.ScalingMember {
	var sick, others []*scalingfsm.ScalingMember
	capacity := map[string]int32{}
	for i := range l.members {
		m := &l.members[i]
		if counts(m) {
			capacity[m.Zone] += units(m)
		}
		switch {
		case l.due[m.Instance] == "":
		case m.Unhealthy != "":
			sick = append(sick, m)
		default:
			others = append(others, m)
		}
	}
	before := map[fsm.InstanceID]int32{} // its zone's capacity when its turn comes
	for _, m := range slices.Concat(sick, others) {
		before[m.Instance] = capacity[m.Zone]
		capacity[m.Zone] -= units(m)
	}
	slices.SortStableFunc(others, func(a, b *scalingfsm.ScalingMember) int {
		return cmp.Compare(before[b.Instance], before[a.Instance])
	})
	return append(sick, others...)
}
