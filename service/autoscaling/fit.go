package autoscaling

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"

	"hive/fsm"
	"hive/service/autoscaling/scalingfsm"
)

// fit begins launches and terminations until the group has the size that it wants now. launches are those that have no instance yet.
func (l *look) fit(launches int32) error {
	have := l.size() + launches
	switch {
	case have < l.want && !l.Ending && !l.suspended(launching) && l.drawable() != nil:
		return l.draw(have)
	case have < l.want && !l.Ending && !l.suspended(launching) && l.now.UnixMilli() >= l.Retry:
		return l.grow(have, launches)
	case (have-launches > l.want || l.Ending) && l.victim() != nil: // launches beyond the size are cancelled
		if !l.suspended(ending) || l.Ending {
			return l.shrink()
		}
	case have >= l.want && launches == 0 && !l.Ending:
		if l.Why != "" && !slices.ContainsFunc(l.members, func(m scalingfsm.ScalingMember) bool { return counts(&m) && m.State != inService }) {
			l.Why, l.edited = "", true
		}
		return l.renew()
	}
	return nil
}

// grow begins the launches that are missing. With weights it begins one at a time, because only a launch shows which type has room.
func (l *look) grow(have, launches int32) error {
	count, step := min(l.want-have, maxAtOnce), int32(1)
	if weighted(&l.def) {
		count, step = 1-launches, l.want-have
	}
	for n := have; n < have+count; n++ {
		_, err := l.begin(scalingfsm.ScalingActivity{
			Status: scalingfsm.ActivityWaits, Description: "Launching a new EC2 instance", Cause: l.grown(n, n+step),
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// grown returns the cause of a launch.
func (l *look) grown(from, to int32) string {
	return fmt.Sprintf("%s%san instance was started in response to a difference between desired and actual capacity, increasing the capacity from %d to %d.", l.reason(), l.stamp(), from, to)
}

// shrink terminates the instances that are too many, or returns them to the warm pool.
func (l *look) shrink() error {
	for range maxAtOnce {
		size := l.size()
		m := l.victim()
		if m == nil {
			return nil
		}
		cause := l.reason() + l.out(fmt.Sprintf("a difference between desired and actual capacity, shrinking the capacity from %d to %d.", size, size-units(m)))
		var err error
		if l.reuses(m) {
			err = l.putBack(m, cause)
		} else {
			_, err = l.end(m, fmt.Sprintf("%s  %sinstance %s was selected for termination.", cause, l.stamp(), m.Instance))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// renew replaces the oldest instance that has reached its age, one at a time, in a group without a maintenance policy.
func (l *look) renew() error {
	if l.def.InstanceMaintenancePolicy != nil || aws.ToInt32(l.def.MaxInstanceLifetime) == 0 || l.suspended(ending) || l.size() == 0 {
		return nil
	}
	live := slices.DeleteFunc(slices.Clone(l.members), warmed)
	oldest := slices.MinFunc(live, func(a, b scalingfsm.ScalingMember) int { return cmp.Compare(a.Launched, b.Launched) })
	busy := slices.ContainsFunc(live, func(m scalingfsm.ScalingMember) bool { return m.State != inService })
	if busy || !l.aged(&oldest) {
		return nil
	}
	m, err := l.member(string(oldest.Instance))
	if err == nil {
		_, err = l.end(m, l.out(tooOld))
	}
	return err
}

// victim returns the instance that is terminated next. A group that is deleted terminates all, others only those that count for their size
// and are not protected, and without which it still has the capacity that it wants.
func (l *look) victim() *scalingfsm.ScalingMember {
	var from []*scalingfsm.ScalingMember
	zones, surplus := map[string]int32{}, l.size()-l.want
	for i := range l.members {
		m := &l.members[i]
		if l.Ending && !m.Ends() {
			return m
		}
		if !counts(m) {
			continue
		}
		zones[m.Zone] += units(m)
		if !m.Protected && units(m) <= surplus && (len(l.due) == 0 || l.spares(m)) {
			from = append(from, m)
		}
	}
	if len(from) == 0 {
		return nil
	}
	from = least(from, func(m *scalingfsm.ScalingMember) int64 {
		if l.due[m.Instance] != "" {
			return 0 // it would be replaced anyway
		}
		return 1
	})
	from = l.inSurplusMarket(from)
	from = least(from, func(m *scalingfsm.ScalingMember) int64 { return -int64(zones[m.Zone]) })
	policies := l.def.TerminationPolicies
	if len(policies) == 0 {
		policies = []string{"Default"}
	}
	for _, p := range policies {
		for _, rank := range l.ranks(p) {
			from = least(from, rank)
		}
	}
	return from[0]
}

// ranks returns what a termination policy goes by: instances with the lowest rank are terminated first.
// Source: "Control which Auto Scaling instances terminate during scale in", Amazon EC2 Auto Scaling User Guide.
func (l *look) ranks(policy string) []func(*scalingfsm.ScalingMember) int64 {
	templates := func(m *scalingfsm.ScalingMember) int64 {
		if !l.uses(m.Template) {
			return -1
		}
		return m.Version
	}
	configurations := func(m *scalingfsm.ScalingMember) int64 {
		if m.Configuration == "" || l.matches(m) {
			return math.MaxInt64
		}
		if x, ok := configurationOf(l.d.View(), m); ok {
			return x.Created
		}
		return 0
	}
	hour := func(m *scalingfsm.ScalingMember) int64 {
		return -(l.now.Sub(time.UnixMilli(m.Launched)) % time.Hour).Milliseconds()
	}
	switch policy {
	case "OldestInstance":
		return []func(*scalingfsm.ScalingMember) int64{func(m *scalingfsm.ScalingMember) int64 { return m.Launched }}
	case "NewestInstance":
		return []func(*scalingfsm.ScalingMember) int64{func(m *scalingfsm.ScalingMember) int64 { return -m.Launched }}
	case "OldestLaunchTemplate":
		return []func(*scalingfsm.ScalingMember) int64{templates}
	case "ClosestToNextInstanceHour":
		return []func(*scalingfsm.ScalingMember) int64{hour}
	case "OldestLaunchConfiguration":
		return []func(*scalingfsm.ScalingMember) int64{configurations}
	}
	return []func(*scalingfsm.ScalingMember) int64{configurations, templates, hour} // Default and AllocationStrategy
}

// uses tells whether the group launches from a template now.
func (l *look) uses(id fsm.LaunchTemplateID) bool {
	return slices.ContainsFunc(recipesOf(&l.def), func(r recipe) bool {
		return aws.ToString(r.template.LaunchTemplateId) == string(id)
	})
}

// least returns the instances with the lowest rank.
func least(from []*scalingfsm.ScalingMember, rank func(*scalingfsm.ScalingMember) int64) (out []*scalingfsm.ScalingMember) {
	low := rank(from[0])
	for _, m := range from {
		low = min(low, rank(m))
	}
	for _, m := range from {
		if rank(m) == low {
			out = append(out, m)
		}
	}
	return out
}
