package scalingfsm

import (
	"fmt"
	"strings"
	"time"

	"hive/fsm"
)

// ScalingGroupID is "asg-" and a UUID, which the group's ARN has. Requests use the group's name.
type ScalingGroupID string

// ScalingGroup is a group of EC2 Auto Scaling. Its number of instances follows Desired.
type ScalingGroup struct {
	fsm.Meta
	ID         ScalingGroupID     `cbor:"1,keyasint"`
	Account    fsm.AccountID      `cbor:"2,keyasint"`
	Name       string             `cbor:"3,keyasint"`
	Definition []byte             `cbor:"4,keyasint"` // what CreateAutoScalingGroup was asked for, in JSON, without name, sizes and tags
	Min        int32              `cbor:"5,keyasint,omitempty"`
	Max        int32              `cbor:"6,keyasint,omitempty"`
	Desired    int32              `cbor:"7,keyasint,omitempty"`
	Created    int64              `cbor:"8,keyasint"` // Unix ms
	Tags       []ScalingTag       `cbor:"9,keyasint,omitempty"`
	Suspended  []SuspendedProcess `cbor:"10,keyasint,omitempty"`
	Metrics    []string           `cbor:"11,keyasint,omitempty"` // that EnableMetricsCollection named
	Ending     bool               `cbor:"12,keyasint,omitempty"` // the group is deleted once its instances have ended
	Why        string             `cbor:"13,keyasint,omitempty"` // why Desired was changed last, in AWS's words, until that is carried out
	Scaled     int64              `cbor:"14,keyasint,omitempty"` // Unix ms: when Desired was changed last; cooldowns begin then
	Failed     int                `cbor:"15,keyasint,omitempty"` // launches that have failed one after the other
	Retry      int64              `cbor:"16,keyasint,omitempty"` // Unix ms: no launch before
	History    uint64             `cbor:"17,keyasint,omitempty"` // number of its last ScalingActivity

	// AsRole says that the group launches as its service-linked role. Groups from before level 3 act as the account.
	AsRole bool `cbor:"18,keyasint,omitempty"`
}

// Statuses of activities, as the API names them.
const (
	ActivityWaits      = "WaitingForInstanceId" // a launch that has no instance yet
	ActivityPreService = "PreInService"
	ActivityInProgress = "InProgress"
	ActivitySuccessful = "Successful"
	ActivityFailed     = "Failed"
	ActivityCancelled  = "Cancelled"
)

// ScalingTag is a tag of a group.
type ScalingTag struct {
	Tag       fsm.Tag `cbor:"1,keyasint"`
	Propagate bool    `cbor:"2,keyasint,omitempty"` // new instances get it too
}

// SuspendedProcess is a process of a group that does nothing until it is resumed.
type SuspendedProcess struct {
	Name   string `cbor:"1,keyasint"` // "Launch"
	Reason string `cbor:"2,keyasint"`
}

// ScalingMember is an instance of a group. It is removed with its group, or once the instance has ended.
type ScalingMember struct {
	fsm.Meta
	Instance     fsm.InstanceID       `cbor:"1,keyasint"`
	Group        ScalingGroupID       `cbor:"2,keyasint"`
	Account      fsm.AccountID        `cbor:"3,keyasint"`
	GroupName    string               `cbor:"4,keyasint"`
	Zone         string               `cbor:"5,keyasint"`
	Type         string               `cbor:"6,keyasint"`
	Template     fsm.LaunchTemplateID `cbor:"7,keyasint,omitempty"` // that it was launched from; "" for instances that were attached
	Version      int64                `cbor:"8,keyasint,omitempty"`
	State        string               `cbor:"9,keyasint"`            // LifecycleState of the API: Pending, InService, Terminating, …
	Since        int64                `cbor:"10,keyasint"`           // Unix ms: of the last change of State
	Launched     int64                `cbor:"11,keyasint"`           // Unix ms
	Unhealthy    string               `cbor:"12,keyasint,omitempty"` // why it has to be replaced, in the words of an activity's cause; "" while it is healthy
	Protected    bool                 `cbor:"13,keyasint,omitempty"` // from scale-in
	Impaired     int64                `cbor:"14,keyasint,omitempty"` // Unix ms: since when its status checks fail
	Activity     uint64               `cbor:"15,keyasint,omitempty"` // number of the activity that its change of state belongs to
	TemplateName string               `cbor:"16,keyasint,omitempty"`
	Hooks        []HookWait           `cbor:"17,keyasint,omitempty"` // that it waits for
	Weight       int32                `cbor:"18,keyasint,omitempty"` // its capacity units; 0 in a group that counts instances
	Origin       string               `cbor:"19,keyasint,omitempty"` // FromWarmPool or FromGroup while it moves between the two

	Configuration string `cbor:"20,keyasint,omitempty"` // name of the launch configuration that it was launched from
}

// Places that an instance moves between, as events name them.
const (
	FromWarmPool = "WarmPool"
	FromGroup    = "AutoScalingGroup"
)

// Warmed tells whether the instance belongs to its group's warm pool.
func (x *ScalingMember) Warmed() bool { return strings.HasPrefix(x.State, "Warmed:") }

// Ends tells whether the instance is being terminated.
func (x *ScalingMember) Ends() bool { return strings.Contains(x.State, "Terminating") }

// ScalingActivity is an item of a group's history: one launch, termination, attachment or detachment.
type ScalingActivity struct {
	fsm.Meta
	ID          string         `cbor:"1,keyasint"` // a UUID; a launch has it as its client token
	Group       ScalingGroupID `cbor:"2,keyasint"`
	Account     fsm.AccountID  `cbor:"3,keyasint"`
	GroupName   string         `cbor:"4,keyasint"`
	Number      uint64         `cbor:"5,keyasint"`
	Began       int64          `cbor:"6,keyasint"`           // Unix ms
	Ended       int64          `cbor:"7,keyasint,omitempty"` // Unix ms; 0 while it goes on
	Status      string         `cbor:"8,keyasint"`           // StatusCode of the API
	Description string         `cbor:"9,keyasint"`
	Cause       string         `cbor:"10,keyasint"`
	Message     string         `cbor:"11,keyasint,omitempty"`
	Details     string         `cbor:"12,keyasint,omitempty"` // JSON
	Instance    fsm.InstanceID `cbor:"13,keyasint,omitempty"`
	Warmed      bool           `cbor:"14,keyasint,omitempty"` // a launch into the warm pool
}

var (
	// ScalingGroups has the groups of all accounts. The key is ScalingGroupKey.
	ScalingGroups = fsm.NewTable(fsm.Schema[string, ScalingGroup]{
		Name: "scaling-group", Owner: func(x *ScalingGroup) fsm.AccountID { return x.Account }, ID: func(x *ScalingGroup) string { return string(x.ID) }, Watch: dropScaled,
		Is: fsm.Resource{
			Type: "auto-scaling-group", Prefix: "asg", Service: "autoscaling", Quota: "auto-scaling-groups", Limit: 500, Trail: "AWS::AutoScaling::AutoScalingGroup",
			Needs: []string{"instance", "launch-template", "launch-configuration", "subnet"},
		},
	})
	// ScalingMembers has the instances of all groups.
	ScalingMembers = fsm.NewTable(fsm.Schema[fsm.InstanceID, ScalingMember]{
		Name: "scaling-member", Watch: tellHooks,
		Indexes: []fsm.TableIndex[ScalingMember]{
			{Name: fsm.ByScalingGroup, Of: func(x *ScalingMember) []string { return fsm.Under(x.Group) }},
			{Name: fsm.ByAccount, Of: func(x *ScalingMember) []string { return fsm.Under(x.Account) }},
		},
	})
	// ScalingActivities has the histories of all groups. The key is ScalingActivityKey.
	ScalingActivities = fsm.NewTable(fsm.Schema[string, ScalingActivity]{
		Name: "scaling-activity", Watch: tellActivity,
		Indexes: []fsm.TableIndex[ScalingActivity]{{Name: fsm.ByUnfinished, Of: func(x *ScalingActivity) []string {
			if x.Ended != 0 {
				return nil
			}
			return fsm.Under(x.Group)
		}}},
	})
)

// ScalingGroupKey returns the key of an account's group.
func ScalingGroupKey(account fsm.AccountID, name string) string {
	return fsm.Key(string(account), name)
}

// ScalingActivityKey returns the key of an activity. It sorts by number.
func ScalingActivityKey(account fsm.AccountID, group string, number uint64) string {
	return fsm.Key(string(account), group, fmt.Sprintf("%016x", number))
}

// Key returns the group's key.
func (x *ScalingGroup) Key() string { return ScalingGroupKey(x.Account, x.Name) }

// Key returns the activity's key.
func (x *ScalingActivity) Key() string { return ScalingActivityKey(x.Account, x.GroupName, x.Number) }

// ScalingGroupARN returns a group's ARN.
func (x *ScalingGroup) ARN(region string) string {
	return "arn:aws:autoscaling:" + region + ":" + string(x.Account) + ":autoScalingGroup:" + string(x.ID)[len("asg-"):] + ":autoScalingGroupName/" + x.Name
}

// Log adds an activity to the group's history in a decision, which must save the group.
func (x *ScalingGroup) Log(d *fsm.Draft, a ScalingActivity) ScalingActivity {
	x.History++
	a.Group, a.Account, a.GroupName, a.Number = x.ID, x.Account, x.Name, x.History
	ScalingActivities.Save(d, a.Key(), a)
	return a
}

// dropScaled removes what belongs to a deleted group.
func dropScaled(w *fsm.Writer, _ string, old, now *ScalingGroup) {
	if now != nil {
		return
	}
	for _, x := range fsm.Collect(ScalingMembers.By(&w.View, fsm.ByScalingGroup, string(old.ID))) {
		ScalingMembers.Delete(w, x.Instance)
	}
	for _, x := range fsm.Collect(ScalingActivities.Scan(&w.View, fsm.Key(string(old.Account), old.Name, ""))) {
		ScalingActivities.Delete(w, x.Key())
	}
	for _, x := range fsm.Collect(ScalingParts.Scan(&w.View, ScalingPartKey(old.Account, old.Name, ""))) {
		ScalingParts.Delete(w, x.Key())
	}
}

// tellActivity publishes the ends of launches and terminations. Source: "Amazon EC2 Auto Scaling event reference".
func tellActivity(w *fsm.Writer, _ string, old, now *ScalingActivity) {
	if now == nil || now.Ended == 0 || old != nil && old.Ended != 0 {
		return
	}
	what, result := "", "Unsuccessful"
	switch {
	case strings.HasPrefix(now.Description, "Launching"):
		what = "Launch"
	case strings.HasPrefix(now.Description, "Terminating"):
		what = "Terminate"
	default:
		return
	}
	if now.Status == ActivitySuccessful {
		result = "Successful"
	}
	at := func(ms int64) string { return time.UnixMilli(ms).UTC().Format("2006-01-02T15:04:05.000Z") }
	w.Publish(fsm.Notice{
		Source: "aws.autoscaling", DetailType: "EC2 Instance " + what + " " + result, Account: now.Account,
		Resources: []string{fsm.EC2ARN(now.Account, "instance/"+string(now.Instance))},
		Detail: map[string]string{
			"ActivityId": now.ID, "AutoScalingGroupName": now.GroupName, "Cause": now.Cause, "Description": now.Description, "EC2InstanceId": string(now.Instance),
			"StartTime": at(now.Began), "EndTime": at(now.Ended), "RequestId": now.ID, "StatusCode": now.Status, "StatusMessage": now.Message,
		},
	})
}
