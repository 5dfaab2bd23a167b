package scalingfsm

import (
	"encoding/hex"
	"testing"

	"hive/fsm"
	"hive/fsm/fsmtest"
)

// TestTheBytesOfScalingGroupsStay holds what logs and snapshots have of them. New fields must leave these bytes as they are.
func TestTheBytesOfScalingGroupsStay(t *testing.T) {
	for want, x := range map[string]any{
		"a501616102616203616304417b0501": LaunchConfiguration{
			ID: "a", Account: "b", Name: "c", Definition: []byte("{"), Created: 1,
		},
		"b101656173672d31026c313131313131313131313131036377656204427b7d05010603070208040981a201a201616b02617602f50a81a201664c61756e63680261720b816c47726f75704d696e53697a650cf50d61770e050f0610071108": ScalingGroup{
			ID: "asg-1", Account: "111111111111", Name: "web", Definition: []byte("{}"), Min: 1, Max: 3, Desired: 2, Created: 4, Tags: []ScalingTag{{Tag: fsm.Tag{Key: "k", Value: "v"}, Propagate: true}},
			Suspended: []SuspendedProcess{{Name: "Launch", Reason: "r"}}, Metrics: []string{"GroupMinSize"}, Ending: true, Why: "w", Scaled: 5, Failed: 6, Retry: 7, History: 8,
		},
		"b10163692d3102656173672d31036c313131313131313131313131046377656205617a066874332e6d6963726f07646c742d310802096750656e64696e670a030b040c61750df50e050f061061741181a601616802616b0307040805f506616d": ScalingMember{
			Instance: "i-1", Group: "asg-1", Account: "111111111111", GroupName: "web", Zone: "z", Type: "t3.micro", Template: "lt-1", Version: 2, State: "Pending", Since: 3, Launched: 4,
			Unhealthy: "u", Protected: true, Impaired: 5, Activity: 6, TemplateName: "t", Hooks: []HookWait{{Name: "h", Token: "k", Deadline: 7, Limit: 8, Abandon: true, Metadata: "m"}},
		},
		"ad01617502656173672d31036c3131313131313131313131310463776562050106020703086a5375636365737366756c0961640a61630b616d0c627b7d0d63692d31": ScalingActivity{
			ID: "u", Group: "asg-1", Account: "111111111111", GroupName: "web", Number: 1, Began: 2, Ended: 3, Status: ActivitySuccessful, Description: "d", Cause: "c", Message: "m", Details: "{}", Instance: "i-1",
		},
		"ab01600260036004600560066009600a000b00120213685761726d506f6f6c":                                     ScalingMember{Weight: 2, Origin: FromWarmPool},
		"aa016002600360046005000600086009600a600ef5":                                                         ScalingActivity{Warmed: true},
		"a90164686f6f6b02656173672d31036c313131313131313131313131046377656205616806617507427b7d080109427b7d": ScalingPart{Kind: ScalingHook, Group: "asg-1", Account: "111111111111", GroupName: "web", Name: "h", ID: "u", Definition: []byte("{}"), Due: 1, Progress: []byte("{}")},
	} {
		raw, err := fsmtest.Marshal(x)
		if got := hex.EncodeToString(raw); err != nil || got != want {
			t.Errorf("%s, %v; want %s", got, err, want)
		}
	}
}

func TestWhatBelongsToAScalingGroupGoesWithIt(t *testing.T) {
	m := fsmtest.WithAccount(t)
	g := ScalingGroup{ID: "asg-1", Account: "111111111111", Name: "web"}
	other := ScalingGroup{ID: "asg-2", Account: "111111111111", Name: "web-2"}
	m.Decide(t, func(d *fsm.Draft) {
		for i, g := range []ScalingGroup{g, other} {
			ScalingGroups.Save(d, g.Key(), g)
			id := fsm.InstanceID([]string{"i-1", "i-2"}[i])
			ScalingMembers.Save(d, id, ScalingMember{Instance: id, Group: g.ID, Account: g.Account, GroupName: g.Name})
		}
	})
	m.Decide(t, func(d *fsm.Draft) {
		for _, key := range []string{g.Key(), other.Key()} {
			x, _ := ScalingGroups.Read(d, key)
			x.Log(d, ScalingActivity{ID: "a", Status: ActivityWaits})
			ScalingGroups.Save(d, key, x)
		}
	})
	m.Decide(t, func(d *fsm.Draft) { ScalingGroups.Remove(d, g.Key()) })
	m.Read(t, func(v *fsm.View) {
		var left []string
		for _, x := range ScalingMembers.Scan(v, "") {
			left = append(left, string(x.Instance))
		}
		for _, x := range ScalingActivities.Scan(v, "") {
			left = append(left, x.GroupName)
		}
		if len(left) != 2 || left[0] != "i-2" || left[1] != "web-2" {
			t.Errorf("left: %v", left)
		}
	})
}

func TestHooksTellWhereAnInstanceMoves(t *testing.T) {
	for want, m := range map[string]ScalingMember{
		"EC2 AutoScalingGroup":      {State: "Pending:Wait"},
		"EC2 WarmPool":              {State: "Warmed:Pending:Wait"},
		"WarmPool AutoScalingGroup": {State: "Pending:Wait", Origin: FromWarmPool},
		"AutoScalingGroup WarmPool": {State: "Warmed:Pending:Wait", Origin: FromGroup},
		"AutoScalingGroup EC2":      {State: "Terminating:Wait"},
		"WarmPool EC2":              {State: "Warmed:Terminating:Wait"},
	} {
		if origin, destination := m.Move(); origin+" "+destination != want {
			t.Errorf("%s: from %s to %s, want %s", m.State, origin, destination, want)
		}
	}
}
