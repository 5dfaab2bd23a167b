package scalingfsm

import (
	"fmt"
	"strings"

	"hive/fsm"
)

// ScalingPart is something with a name that belongs to a group of EC2 Auto Scaling.
type ScalingPart struct {
	fsm.Meta
	Kind       string         `cbor:"1,keyasint"` // ScalingHook, …
	Group      ScalingGroupID `cbor:"2,keyasint"`
	Account    fsm.AccountID  `cbor:"3,keyasint"`
	GroupName  string         `cbor:"4,keyasint"`
	Name       string         `cbor:"5,keyasint"`
	ID         string         `cbor:"6,keyasint"`           // a UUID; ARNs have it
	Definition []byte         `cbor:"7,keyasint"`           // what it was asked for, in JSON
	Due        int64          `cbor:"8,keyasint,omitempty"` // Unix ms: when a scheduled action runs next
	Progress   []byte         `cbor:"9,keyasint,omitempty"` // how far an instance refresh is, in JSON
}

// Kinds of parts.
const (
	ScalingHook     = "hook"
	ScalingPolicy   = "policy"
	ScalingSchedule = "schedule"
	ScalingRefresh  = "refresh"
	ScalingNotice   = "notice" // a notification configuration
	ScalingWarmPool = "warm-pool"
)

// HookWait is a lifecycle hook that an instance waits for.
type HookWait struct {
	Name     string `cbor:"1,keyasint"`
	Token    string `cbor:"2,keyasint"`           // a UUID
	Deadline int64  `cbor:"3,keyasint"`           // Unix ms: the default result counts then
	Limit    int64  `cbor:"4,keyasint"`           // Unix ms: heartbeats do not postpone Deadline beyond
	Abandon  bool   `cbor:"5,keyasint,omitempty"` // the default result
	Metadata string `cbor:"6,keyasint,omitempty"`
}

// ScalingParts has the parts of all groups. The key is ScalingPart.Key. A part is removed with its group.
var ScalingParts = fsm.NewTable(fsm.Schema[string, ScalingPart]{Name: "scaling-part"})

// Key returns the part's key.
func (x *ScalingPart) Key() string { return ScalingPartKey(x.Account, x.GroupName, x.Kind, x.Name) }

// ScalingPartKey returns the key of a part. Without its last elements it is the beginning of the keys of several.
func ScalingPartKey(account fsm.AccountID, group string, rest ...string) string {
	return fsm.Key(append([]string{string(account), group}, rest...)...)
}

// ARN returns the ARN of a policy or a scheduled action.
func (x *ScalingPart) ARN(region string) string {
	kind, name := "scalingPolicy", "policyName"
	if x.Kind == ScalingSchedule {
		kind, name = "scheduledUpdateGroupAction", "scheduledActionName"
	}
	return fmt.Sprintf("arn:aws:autoscaling:%s:%s:%s:%s:autoScalingGroupName/%s:%s/%s", region, x.Account, kind, x.ID, x.GroupName, name, x.Name)
}

// tellHooks publishes that an instance waits for lifecycle hooks, so that somebody can act and let it go on.
// Source: "Amazon EC2 Auto Scaling event reference".
func tellHooks(w *fsm.Writer, _ fsm.InstanceID, old, now *ScalingMember) {
	if now == nil {
		return
	}
	known := map[string]bool{}
	if old != nil {
		for _, h := range old.Hooks {
			known[h.Token] = true
		}
	}
	what, transition := "launch", "autoscaling:EC2_INSTANCE_LAUNCHING"
	if now.Ends() || now.Origin == FromGroup {
		what, transition = "terminate", "autoscaling:EC2_INSTANCE_TERMINATING"
	}
	origin, destination := now.Move()
	for _, h := range now.Hooks {
		if known[h.Token] {
			continue
		}
		w.Publish(fsm.Notice{
			Source: "aws.autoscaling", DetailType: "EC2 Instance-" + what + " Lifecycle Action", Account: now.Account, Resources: []string{fsm.EC2ARN(now.Account, "instance/"+string(now.Instance))},
			Detail: map[string]string{
				"LifecycleActionToken": h.Token, "AutoScalingGroupName": now.GroupName, "LifecycleHookName": h.Name, "EC2InstanceId": string(now.Instance),
				"LifecycleTransition": transition, "NotificationMetadata": h.Metadata, "Origin": origin, "Destination": destination,
			},
		})
	}
}

// Move returns where an instance that waits for hooks comes from, and where it goes.
func (x *ScalingMember) Move() (origin, destination string) {
	place := FromGroup
	if x.Warmed() {
		place = FromWarmPool
	}
	switch {
	case x.Ends():
		return place, "EC2"
	case x.Origin != "":
		return x.Origin, place
	}
	return "EC2", place
}

// ScalingPolicyOf returns an account's policy of an ARN.
func ScalingPolicyOf(v *fsm.View, account fsm.AccountID, arn string) (ScalingPart, bool) {
	_, rest, _ := strings.Cut(arn, ":autoScalingGroupName/")
	group, name, ok := strings.Cut(rest, ":policyName/")
	if !ok {
		return ScalingPart{}, false
	}
	p, ok := ScalingParts.Get(v, ScalingPartKey(account, group, ScalingPolicy, name))
	return p, ok && strings.Contains(arn, ":"+string(account)+":scalingPolicy:"+p.ID+":")
}
