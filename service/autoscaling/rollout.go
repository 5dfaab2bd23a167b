package autoscaling

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"hive/awsd/operation"
	"hive/fsm"
	"hive/service/autoscaling/scalingfsm"
	"hive/service/cloudwatch/alarmfsm"
)

// checkpointDelay is how many seconds a refresh waits at a checkpoint, unless it was asked for otherwise.
const checkpointDelay = 3600

// launchAs has this look launch the desired configuration of a refresh. The group's record keeps its own until the refresh has succeeded.
func (l *look) launchAs(x *refresh) {
	if x != nil && x.Want != nil && x.Status != rollingBack {
		l.def.LaunchTemplate, l.def.MixedInstancesPolicy = x.Want.LaunchTemplate, x.Want.MixedInstancesPolicy
		l.def.LaunchConfigurationName = nil
	}
}

// choose sets the instances that a refresh or its rollback is to replace. Launches that have failed so far may work now.
func (l *look) choose(x *refresh, replaces func(*scalingfsm.ScalingMember) bool) {
	var old, pool []fsm.InstanceID
	for _, m := range l.members {
		switch {
		case m.Ends() || !replaces(&m):
		case m.Warmed():
			pool = append(pool, m.Instance)
		default:
			old = append(old, m.Instance)
		}
	}
	x.Old, x.Pool, x.Total, x.Moved, x.Until, x.Troubled = old, pool, len(old), l.now.UnixMilli(), 0, 0
	l.Failed, l.Retry, l.edited = 0, 0, true
}

// rollOut takes the next step of a refresh: it sets the pace, marks the instances that are due, and notices the end.
func (l *look) rollOut(x *refresh) error {
	if x == nil {
		return nil
	}
	defer func() { // also for a rollback that begins in this look
		if x.goesOn() {
			l.outdated = slices.Concat(x.Old, x.Pool)
		}
	}()
	if l.suspended("InstanceRefresh") {
		return nil
	}
	l.pace = l.paceOf(x.preferences())
	l.pace.began = max(x.Began, x.Rolled)
	l.observe(x)
	next, blocked := l.candidates(x)
	quota := l.quota(x)
	done := (len(next) == 0 || quota <= 0) && len(x.Pool) == 0 && l.settled() // with all that it may do before the next checkpoint
	stuck := done && blocked && quota > 0
	now := l.now.UnixMilli()
	var err error
	switch failure := l.failure(x, stuck); {
	case failure != "":
		err = l.fail(x, failure)
	case now < x.Until:
	case x.Status == baking:
		err = l.succeed(x)
	case !done:
		if x.Until != 0 {
			x.Until, x.Reason = 0, ""
		}
		for _, id := range next[:max(min(quota, len(next)), 0)] {
			l.due[id] = refreshed
		}
	case stuck:
	case len(next) > 0 || blocked:
		err = l.reach(x)
	default:
		x.Old = nil // those that are left were to be ignored
		err = l.bake(x)
	}
	if err != nil {
		return err
	}
	return l.record(x)
}

// observe notes which old instances are gone, and whether new ones fail.
func (l *look) observe(x *refresh) {
	var left, pool []fsm.InstanceID
	troubled := l.Failed > 0
	for _, m := range l.members {
		if slices.Contains(x.Old, m.Instance) {
			left = append(left, m.Instance)
		} else if slices.Contains(x.Pool, m.Instance) {
			pool = append(pool, m.Instance)
		} else if m.Unhealthy != "" {
			troubled = true
		}
	}
	x.Pool = pool
	switch now := l.now.UnixMilli(); {
	case len(left) != len(x.Old):
		x.Old, x.Moved, x.Troubled = left, now, 0
	case x.Until != 0:
		x.Troubled = 0
	case troubled && x.Troubled == 0:
		x.Troubled = now
	}
}

// candidates returns the old instances that a refresh may replace, and whether it has to wait for others.
func (l *look) candidates(x *refresh) (next []fsm.InstanceID, blocked bool) {
	p := x.preferences()
	for _, m := range l.members {
		rests := m.State == standby && p.StandbyInstances != types.StandbyInstancesTerminate
		protected := m.Protected && p.ScaleInProtectedInstances != types.ScaleInProtectedInstancesRefresh
		switch {
		case m.Ends() || !slices.Contains(x.Old, m.Instance):
		case rests || protected:
			blocked = blocked || rests && p.StandbyInstances != types.StandbyInstancesIgnore || protected && p.ScaleInProtectedInstances != types.ScaleInProtectedInstancesIgnore
		default:
			next = append(next, m.Instance)
		}
	}
	return next, blocked
}

// quota returns how many more instances a refresh may terminate before its next checkpoint. A rollback has no checkpoints.
func (l *look) quota(x *refresh) int {
	quota := x.Total
	if points := x.preferences().CheckpointPercentages; x.Status == refreshing && x.Passed < len(points) {
		quota = (x.Total*int(points[x.Passed]) + 99) / 100
	}
	quota -= x.Total - len(x.Old)
	for _, m := range l.members {
		if m.Ends() && slices.Contains(x.Old, m.Instance) {
			quota--
		}
	}
	return quota
}

// reach has a refresh wait at a checkpoint. One instance of a small group may pass several. The last checkpoint ends the refresh, also below 100 %.
func (l *look) reach(x *refresh) error {
	p := x.preferences()
	for x.Passed < len(p.CheckpointPercentages) && p.CheckpointPercentages[x.Passed] <= x.percentage() {
		x.Passed++
	}
	if x.Passed == len(p.CheckpointPercentages) {
		return l.bake(x)
	}
	x.Until = l.after(*cmp.Or(p.CheckpointDelay, aws.Int32(checkpointDelay)))
	x.Moved = x.Until
	x.Reason = fmt.Sprintf("Waiting at a checkpoint, with %d%% replaced, until %s.", x.percentage(), operation.Time(x.Until).Format(time.RFC3339))
	return nil
}

// after returns the moment that is some seconds from now, in Unix ms.
func (l *look) after(seconds int32) int64 { return l.now.UnixMilli() + int64(seconds)*1000 }

// bake has a refresh wait for its bake time, in which alarms can still make it fail.
func (l *look) bake(x *refresh) error {
	seconds := aws.ToInt32(x.preferences().BakeTime)
	if seconds == 0 || x.Status == rollingBack {
		return l.succeed(x)
	}
	x.Status, x.Reason, x.Until = baking, "", l.after(seconds)
	return nil
}

// succeed ends a refresh, and makes its desired configuration the group's.
func (l *look) succeed(x *refresh) error {
	if x.Status == rollingBack {
		l.finishRefresh(x, types.InstanceRefreshStatusRollbackSuccessful, x.Reason)
		return nil
	}
	l.finishRefresh(x, types.InstanceRefreshStatusSuccessful, "")
	if x.Want == nil {
		return nil
	}
	members, err := membersOf(l.def) // launchAs has changed it
	if err != nil {
		return err
	}
	l.ScalingGroup.Definition, err = json.Marshal(members)
	l.edited = true
	return err
}

// failure returns why a refresh has failed; "" if it has not. stuck says that only instances are left which it may not replace.
func (l *look) failure(x *refresh, stuck bool) string {
	for _, name := range x.alarms() {
		if a, _ := alarmfsm.Alarms.Get(l.d.View(), alarmfsm.AlarmKey(l.Account, name)); a.State == "ALARM" && x.Status != rollingBack {
			return "The alarm " + name + " is in the state ALARM."
		}
	}
	switch {
	case x.Status == baking:
	case stuck && l.now.Sub(time.UnixMilli(x.Moved)) > refreshPatience:
		return "Some instances are in Standby or protected from scale-in."
	case x.Troubled != 0 && l.now.Sub(time.UnixMilli(x.Troubled)) > refreshPatience+l.pace.warmup:
		return "New instances have failed to launch or to stay healthy for an hour. " +
			"See the group's scaling activities for details."
	}
	return ""
}

// fail ends a refresh, or rolls it back if it was asked to. The rest of the look launches the group's own configuration.
func (l *look) fail(x *refresh, reason string) (err error) {
	if l.def, err = decode(&l.ScalingGroup); err != nil {
		return err
	}
	switch {
	case x.Status == rollingBack:
		l.finishRefresh(x, types.InstanceRefreshStatusRollbackFailed, reason)
	case aws.ToBool(x.preferences().AutoRollback):
		l.rollBack(x, reason)
	default:
		l.finishRefresh(x, types.InstanceRefreshStatusFailed, reason)
	}
	return nil
}

// rollBack has the instances replaced that were launched during a refresh, unless they match the group's own configuration.
func (l *look) rollBack(x *refresh, reason string) {
	x.Status, x.Reason, x.Rolled = rollingBack, reason, l.now.UnixMilli()
	x.Undone = &types.RollbackDetails{
		RollbackReason: &reason, RollbackStartTime: operation.Time(x.Rolled), PercentageCompleteOnRollback: aws.Int32(x.percentage()), InstancesToUpdateOnRollback: aws.Int32(int32(len(x.Old))),
	}
	l.choose(x, func(m *scalingfsm.ScalingMember) bool {
		return m.Launched >= x.Began && !slices.Contains(x.Old, m.Instance) && (byAttributes(&l.def) || !l.matches(m))
	})
}

func (l *look) finishRefresh(x *refresh, status types.InstanceRefreshStatus, reason string) {
	x.Status, x.Reason, x.Ended = status, reason, l.now.UnixMilli()
}
