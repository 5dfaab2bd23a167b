package autoscaling

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"hive/fsm"
	"hive/service/autoscaling/scalingfsm"
)

// States of instances in a group.
const (
	pending     = string(types.LifecycleStatePending)
	inService   = string(types.LifecycleStateInService)
	terminating = string(types.LifecycleStateTerminating)
)

// look is a group with its instances in a decision. Its methods change them, and save records what has changed.
type look struct {
	*Service
	scalingfsm.ScalingGroup
	d       *fsm.Draft
	now     time.Time
	def     definition
	pool    *types.WarmPoolConfiguration // nil without a warm pool
	members []scalingfsm.ScalingMember
	changed map[fsm.InstanceID]bool
	serves  map[fsm.InstanceID]bool                     // instances that come into service or leave it
	topics  map[string][]string                         // see topicsOf
	asked   map[string]types.LifecycleHookSpecification // by token: the new waits for hooks with a target
	edited  bool                                        // the group's record

	// Only the controller sets the following.
	want     int32                     // capacity that the group is to have now: more than Desired while it launches before it terminates
	due      map[fsm.InstanceID]string // instances that are to be replaced, with the cause
	outdated []fsm.InstanceID          // instances that a refresh replaces, now or later
	failing  map[fsm.InstanceID]bool   // see unhealthyTarget
	pace     pace
}

// see reads a group. The decision is refused if the group or one of its instances changes meanwhile.
func (s *Service) see(d *fsm.Draft, owner fsm.AccountID, name string) (*look, error) {
	g, ok := scalingfsm.ScalingGroups.Read(d, scalingfsm.ScalingGroupKey(owner, name))
	if !ok {
		return nil, invalid("AutoScalingGroup name not found - %s", name)
	}
	l := &look{Service: s, ScalingGroup: g, d: d, now: s.cfg.Clock(), changed: map[fsm.InstanceID]bool{}, serves: map[fsm.InstanceID]bool{}}
	l.asked = map[string]types.LifecycleHookSpecification{}
	for _, m := range scalingfsm.ScalingMembers.ReadBy(d, fsm.ByScalingGroup, string(g.ID)) {
		l.members = append(l.members, m)
	}
	var err error
	if l.pool, err = poolOf(scalingfsm.ScalingParts.Read(d, poolKey(&g))); err != nil {
		return nil, err
	}
	if l.topics, err = topicsOf(d.View(), &g); err != nil {
		return nil, err
	}
	l.def, err = decode(&g)
	return l, err
}

// save records what has changed.
func (l *look) save() {
	for _, m := range l.members {
		if l.changed[m.Instance] {
			scalingfsm.ScalingMembers.Save(l.d, m.Instance, m)
			l.ask(&m)
		}
	}
	if l.edited {
		scalingfsm.ScalingGroups.Save(l.d, l.ScalingGroup.Key(), l.ScalingGroup)
	}
	l.register()
}

// stamp begins a sentence of a cause.
func (l *look) stamp() string { return "At " + l.now.UTC().Format(time.RFC3339) + " " }

// begin adds an activity to the history.
func (l *look) begin(a scalingfsm.ScalingActivity) (scalingfsm.ScalingActivity, error) {
	id, err := l.newID()
	if err != nil {
		return a, err
	}
	a.ID, a.Began, l.edited = id, l.now.UnixMilli(), true
	return l.Log(l.d, a), nil
}

// finish ends the activity that an instance's change of state belongs to.
func (l *look) finish(m *scalingfsm.ScalingMember, status, message string) {
	a, ok := scalingfsm.ScalingActivities.Read(l.d, scalingfsm.ScalingActivityKey(l.Account, l.Name, m.Activity))
	if ok && a.Ended == 0 {
		a.Ended, a.Status, a.Message = l.now.UnixMilli(), status, message
		scalingfsm.ScalingActivities.Save(l.d, a.Key(), a)
		l.announce(&a)
	}
	m.Activity = 0
}

// progress changes the status of that activity.
func (l *look) progress(m *scalingfsm.ScalingMember, status string) {
	a, ok := scalingfsm.ScalingActivities.Read(l.d, scalingfsm.ScalingActivityKey(l.Account, l.Name, m.Activity))
	if ok && a.Ended == 0 {
		a.Status = status
		scalingfsm.ScalingActivities.Save(l.d, a.Key(), a)
	}
}

// enter changes the state of an instance.
func (l *look) enter(m *scalingfsm.ScalingMember, state string) {
	if m.State == inService || state == inService {
		l.serves[m.Instance] = state == inService
	}
	m.State, m.Since, l.changed[m.Instance] = state, l.now.UnixMilli(), true
}

// drop removes an instance from the group.
func (l *look) drop(id fsm.InstanceID) {
	l.changed[id], l.serves[id] = true, false
	l.members = slices.DeleteFunc(l.members, func(m scalingfsm.ScalingMember) bool { return m.Instance == id })
	scalingfsm.ScalingMembers.Remove(l.d, id)
}

// size is the group's capacity: the units of the instances that count for it.
func (l *look) size() (n int32) {
	for _, m := range l.members {
		if counts(&m) {
			n += units(&m)
		}
	}
	return n
}

func counts(m *scalingfsm.ScalingMember) bool {
	return m.State == inService || strings.HasPrefix(m.State, pending)
}

// out returns the cause of a termination.
func (l *look) out(why string) string {
	return l.stamp() + "an instance was taken out of service in response to " + why
}

// end has an instance terminated.
func (l *look) end(m *scalingfsm.ScalingMember, cause string) (scalingfsm.ScalingActivity, error) {
	if strings.HasPrefix(phase(m), pending) {
		l.finish(m, scalingfsm.ActivityCancelled,
			"The instance was taken out of service before it reached the InService state.")
	}
	state, status := terminating, scalingfsm.ActivityInProgress
	m.Hooks, m.Origin = nil, ""
	if i, ok := fsm.Instances.Get(l.d.View(), m.Instance); ok && i.State != fsm.InstanceTerminated && i.State != fsm.InstanceShuttingDown && !l.Ending {
		waits, err := l.hold(m, onTerminate)
		if err != nil {
			return scalingfsm.ScalingActivity{}, err
		}
		if waits {
			state, status = terminatingWait, midway
		}
	}
	a, err := l.begin(scalingfsm.ScalingActivity{Status: status, Instance: m.Instance, Description: "Terminating EC2 instance: " + string(m.Instance), Cause: cause, Details: details(m)})
	if err != nil {
		return a, err
	}
	if m.Warmed() {
		state = warmedPrefix + state
	}
	m.Activity = a.Number
	l.enter(m, state)
	return a, nil
}

// resize changes the desired capacity. why precedes "changing the desired capacity".
func (l *look) resize(desired int32, why string) {
	if desired == l.Desired {
		return
	}
	l.Why = fmt.Sprintf("%s%s changing the desired capacity from %d to %d.", l.stamp(), why, l.Desired, desired)
	l.Desired, l.Scaled, l.edited = desired, l.now.UnixMilli(), true
	l.Failed, l.Retry = 0, 0
}

// reason returns why the group has the size that it is to have, for the cause of an activity.
func (l *look) reason() string {
	if l.Why == "" {
		return ""
	}
	return l.Why + "  "
}

// suspended tells whether a process of the group is suspended.
func (l *look) suspended(process string) bool {
	return slices.ContainsFunc(l.Suspended, func(p scalingfsm.SuspendedProcess) bool { return p.Name == process })
}

// member returns an instance of the group.
func (l *look) member(id string) (*scalingfsm.ScalingMember, error) {
	for i := range l.members {
		if string(l.members[i].Instance) == id {
			return &l.members[i], nil
		}
	}
	return nil, invalid("The instance %s is not part of Auto Scaling group %s.", id, l.Name)
}

func details(m *scalingfsm.ScalingMember) string {
	return fmt.Sprintf(`{"Availability Zone":%q}`, m.Zone)
}
