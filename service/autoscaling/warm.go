package autoscaling

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"hive/awsd/protocol"
	"hive/fsm"
	"hive/service/autoscaling/scalingfsm"
)

// States of instances in a warm pool. Those of terminations are the group's, with the prefix.
const (
	warmedPrefix  = "Warmed:"
	warmedPending = string(types.LifecycleStateWarmedPending)
	warmedWait    = string(types.LifecycleStateWarmedPendingWait)
	warmedProceed = string(types.LifecycleStateWarmedPendingProceed) // it is being stopped
	warmedStopped = string(types.LifecycleStateWarmedStopped)
	warmedRunning = string(types.LifecycleStateWarmedRunning)
)

// Where a launch goes.
const intoPool, intoService = true, false

// startPatience is how long an instance from the warm pool is started again if it does not stay up.
const startPatience = 2 * time.Minute

// phase returns an instance's state without the prefix of warm pools.
func phase(m *scalingfsm.ScalingMember) string { return strings.TrimPrefix(m.State, warmedPrefix) }

// pooled tells whether an instance counts for the size of the warm pool.
func pooled(m *scalingfsm.ScalingMember) bool { return m.Warmed() && !m.Ends() }

// poolDesired returns how many instances the warm pool should have.
func (l *look) poolDesired() int32 {
	if p := l.pool; p != nil && p.Status == "" && !l.Ending {
		return max(*p.MinSize, *cmp.Or(p.MaxGroupPreparedCapacity, &l.Max)-l.Desired)
	}
	return 0
}

// poolLacks returns how many instances the warm pool lacks; less than 0 if it has too many.
func (l *look) poolLacks() int32 {
	n := l.poolDesired()
	for _, m := range l.members {
		if pooled(&m) {
			n--
		}
	}
	return n
}

// fitPool brings the warm pool to its size. It waits for the group to have its own, because instances may move between the two.
func (l *look) fitPool() error {
	if l.pool == nil || l.Ending {
		return nil
	}
	deleted := l.pool.Status == types.WarmPoolStatusPendingDelete
	if deleted && l.poolIsEmpty() {
		scalingfsm.ScalingParts.Remove(l.d, poolKey(&l.ScalingGroup))
		return nil
	}
	fits := l.size() >= l.want && l.victim() == nil
	if deleted || !l.suspended(ending) {
		if err := l.trimPool(fits || deleted || l.suspended(launching)); err != nil {
			return err
		}
	}
	if !fits || l.suspended(launching) || l.now.UnixMilli() < l.Retry {
		return nil
	}
	for range min(l.poolLacks()-int32(len(l.launches(intoPool))), maxAtOnce) {
		_, err := l.begin(scalingfsm.ScalingActivity{
			Status: scalingfsm.ActivityWaits, Warmed: true, Description: "Launching a new EC2 instance into warm pool",
			Cause: l.stamp() + "an instance was launched in response to a difference between the warm pool's desired and actual size.",
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// trimPool terminates the instances of the warm pool that are aged or that a refresh replaces. With surplus it also terminates those that are too
// many, unfinished ones first.
func (l *look) trimPool(surplus bool) error {
	for range maxAtOnce {
		why := refreshed
		i := slices.IndexFunc(l.members, func(m scalingfsm.ScalingMember) bool {
			return pooled(&m) && (l.aged(&m) || slices.Contains(l.outdated, m.Instance))
		})
		if i >= 0 && l.aged(&l.members[i]) {
			why = tooOld
		}
		if i < 0 && surplus && l.poolLacks() < 0 {
			why = "a difference between the warm pool's desired and actual size."
			if i = slices.IndexFunc(l.members, func(m scalingfsm.ScalingMember) bool { return strings.HasPrefix(m.State, warmedPending) }); i < 0 {
				i = slices.IndexFunc(l.members, func(m scalingfsm.ScalingMember) bool { return pooled(&m) })
			}
		}
		if i < 0 {
			return nil
		}
		if _, err := l.end(&l.members[i], l.out(why)); err != nil {
			return err
		}
	}
	return nil
}

// drawable returns the instance of the warm pool that goes into service next: one that is prepared, in the zone with the least capacity. It returns nil if
// there is none.
func (l *look) drawable() *scalingfsm.ScalingMember {
	if l.pool == nil || l.pool.Status != "" {
		return nil
	}
	var from []*scalingfsm.ScalingMember
	zones := map[string]int64{}
	for i := range l.members {
		switch m := &l.members[i]; {
		case counts(m):
			zones[m.Zone]++
		case (m.State == warmedStopped || m.State == warmedRunning) && m.Unhealthy == "" && !slices.Contains(l.outdated, m.Instance):
			from = append(from, m)
		}
	}
	if len(from) == 0 {
		return nil
	}
	return least(from, func(m *scalingfsm.ScalingMember) int64 { return zones[m.Zone] })[0]
}

// draw moves instances from the warm pool into the group, whose capacity is have, until it has what it wants.
func (l *look) draw(have int32) error {
	for n := have; n < min(l.want, have+maxAtOnce); n++ {
		m := l.drawable()
		if m == nil {
			return nil
		}
		a, err := l.begin(scalingfsm.ScalingActivity{
			Status: scalingfsm.ActivityPreService, Instance: m.Instance, Description: "Launching a new EC2 instance from warm pool: " + string(m.Instance), Details: details(m), Cause: l.grown(n, n+1),
		})
		if err != nil {
			return err
		}
		m.Activity, m.Origin, m.Protected = a.Number, scalingfsm.FromWarmPool, aws.ToBool(l.def.NewInstancesProtectedFromScaleIn)
		l.enter(m, pending)
	}
	return nil
}

// reuses tells whether an instance returns to the warm pool when the group shrinks.
func (l *look) reuses(m *scalingfsm.ScalingMember) bool {
	return l.pool != nil && l.pool.InstanceReusePolicy != nil && aws.ToBool(l.pool.InstanceReusePolicy.ReuseOnScaleIn) && l.poolLacks() > 0 &&
		m.State == inService && m.Unhealthy == "" && !l.aged(m) && !slices.Contains(l.outdated, m.Instance)
}

// putBack moves an instance into the warm pool. The hooks of terminations hold it up, as in AWS.
func (l *look) putBack(m *scalingfsm.ScalingMember, cause string) error {
	a, err := l.begin(scalingfsm.ScalingActivity{
		Status: scalingfsm.ActivityInProgress, Instance: m.Instance, Description: "Moving EC2 instance to warm pool: " + string(m.Instance), Details: details(m), Cause: cause,
	})
	if err != nil {
		return err
	}
	m.Activity, m.Origin = a.Number, scalingfsm.FromGroup
	return l.prepare(m, onTerminate)
}

// prepare has an instance wait for hooks on its way into the warm pool.
func (l *look) prepare(m *scalingfsm.ScalingMember, transition string) error {
	waits, err := l.hold(m, transition)
	if waits {
		l.progress(m, midway)
		l.enter(m, warmedWait)
	} else {
		l.enter(m, warmedProceed)
	}
	return err
}

// followWarmed follows the state of an instance that counts for the warm pool.
func (l *look) followWarmed(m *scalingfsm.ScalingMember, i fsm.Instance, gone bool) error {
	runs, stopped := i.State == fsm.InstanceRunning, i.State == fsm.InstanceStopped
	why := m.Unhealthy
	switch {
	case gone:
		if strings.HasPrefix(m.State, warmedPending) {
			l.finish(m, scalingfsm.ActivityFailed, "The instance was terminated while entering the warm pool. "+
				"Termination Reason: "+i.Reason.Code+": "+i.Reason.Message)
			l.failed()
		}
		l.drop(m.Instance)
	case why != "", i.State == fsm.InstancePending, i.State == fsm.InstanceShuttingDown:
	case m.State == warmedPending && runs:
		return l.prepare(m, onLaunch)
	case m.State == warmedWait && runs:
		return l.release(m)
	case m.State == warmedProceed && stopped:
		l.complete(m, warmedStopped)
	case m.State == warmedProceed && runs && !l.poolStops():
		l.complete(m, warmedRunning)
	case m.State == warmedProceed, m.State == warmedStopped && stopped, m.State == warmedRunning && runs:
	case !l.suspended(checking):
		why = "an EC2 health check indicating that it was started or stopped in the warm pool."
	}
	if gone || why == "" || l.suspended(replacing) || l.suspended(ending) {
		return nil
	}
	if strings.HasPrefix(m.State, warmedPending) {
		l.failed()
	}
	_, err := l.end(m, l.out(why))
	return err
}

func (l *look) poolStops() bool {
	return l.pool != nil && l.pool.PoolState == types.WarmPoolStateStopped
}

// starts tells whether an instance has left the warm pool and has yet to be started.
func (l *look) starts(m *scalingfsm.ScalingMember, i *fsm.Instance) bool {
	return m.State == pending && m.Origin == scalingfsm.FromWarmPool && i.State == fsm.InstanceStopped && l.now.Sub(time.UnixMilli(m.Since)) < startPatience
}

// turned handles the result of starting or stopping a member. One that EC2 has refused is terminated.
func (s *Service) turned(ctx context.Context, was scalingfsm.ScalingMember, err error) error {
	e := (*protocol.Error)(nil)
	if !errors.As(err, &e) || e.Status >= http.StatusInternalServerError && e.Code != noCapacity {
		return err
	}
	return s.steps.Change(ctx, func(d *fsm.Draft) error {
		if now, ok := scalingfsm.ScalingMembers.Read(d, was.Instance); !ok || now.State != was.State || now.Activity != was.Activity {
			return nil
		}
		l, err := s.see(d, was.Account, was.GroupName)
		if err != nil {
			return err
		}
		m, err := l.member(string(was.Instance))
		if err != nil {
			return err
		}
		l.finish(m, scalingfsm.ActivityFailed, e.Message)
		if m.Warmed() { // the next one would fail to stop, too
			l.failed()
		}
		if _, err := l.end(m, l.out(fmt.Sprintf("a failure to start or stop it: %s.", e.Code))); err != nil {
			return err
		}
		l.save()
		return nil
	})
}
