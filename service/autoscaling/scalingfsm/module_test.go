package scalingfsm

import (
	"testing"

	"hive/fsm"
	"hive/fsm/fsmtest"
)

func TestGoldenBytesStay(t *testing.T) {
	attributes := map[string]string{"k": "v"}
	fsmtest.CheckBytes(t, Module, nil, map[string]any{
		ScalingMessages.Name: ScalingMessage{
			Account: "1", Source: "from", Destination: "to", Role: "arn", Subject: "s", Fields: attributes, Time: 7,
		},
	})
}

func TestRecordsGoWithTheirAccount(t *testing.T) {
	fsmtest.CheckErasure(t, Module, func(d *fsm.Draft, account fsm.AccountID) {
		ScalingGroups.Save(d, ScalingGroupKey(account, "g"), ScalingGroup{ID: "asg-1", Account: account, Name: "g"})
		ScalingMembers.Save(d, "i-1", ScalingMember{Instance: "i-1", Group: "asg-1", Account: account, GroupName: "g"})
		ScalingActivities.Save(d, ScalingActivityKey(account, "g", 1), ScalingActivity{ID: "1", Group: "asg-1", Account: account, GroupName: "g", Number: 1})
		ScalingParts.Save(d, ScalingPartKey(account, "g", ScalingHook, "h"), ScalingPart{Kind: ScalingHook, Group: "asg-1", Account: account, GroupName: "g", Name: "h"})
		LaunchConfigurations.Save(d, LaunchConfigurationKey(account, "c"), LaunchConfiguration{ID: "lc-1", Account: account})
		ScalingMessages.Save(d, fsm.Key(string(account), "1"), ScalingMessage{Account: account})
	})
}
