package actions

import (
	"testing"

	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/fsm"
)

func TestAPlacementGroupIsTheSameByItsNameAndByItsID(t *testing.T) {
	needs, g := newRig(t)
	const id, theirs = "pg-0000000000000000a", "pg-0000000000000000b"
	var cmd fsm.Command
	err := g.View(func(v *fsm.View) error {
		d := fsm.NewDraft(v)
		fsm.PlacementGroups.Save(d, id, fsm.PlacementGroup{ID: id, Account: mine, Name: "apart", Strategy: fsm.PlaceSpread})
		fsm.PlacementGroups.Save(d, theirs, fsm.PlacementGroup{ID: theirs, Account: another, Name: "secret", Strategy: fsm.PlaceSpread})
		d.Tag(mine, id, []fsm.Tag{{Key: "Env", Value: "prod"}})
		cmd = d.Command()
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	must(t, g, cmd)
	const group = " EC2:placement-group/apart ec2:placementgroupname=apart ec2:placementgroupstrategy=spread ec2:resourcetag/env=prod"
	run := needs.Access("ec2")
	for _, in := range []sdk.ModifyInstancePlacementInput{{GroupName: str("apart")}, {GroupId: str(id)}} {
		in.InstanceId = str(instanceID)
		check(t, "ModifyInstancePlacement", run(alice, "ModifyInstancePlacement", &in), []string{"ec2:ModifyInstancePlacement EC2:instance/" + instanceID, "ec2:ModifyInstancePlacement" + group})
	}
	check(t, "out of the group", run(alice, "ModifyInstancePlacement", &sdk.ModifyInstancePlacementInput{InstanceId: str(instanceID), GroupName: str("")}), one("ec2:ModifyInstancePlacement EC2:instance/"+instanceID))
	for _, p := range []types.Placement{{GroupName: str("apart")}, {GroupId: str(id)}} {
		all := run(alice, "RunInstances", &sdk.RunInstancesInput{ImageId: str(imageID), Placement: &p})
		check(t, "RunInstances", all[:1], one("ec2:RunInstances EC2:instance/* ec2:placementgroup=EC2:placement-group/apart"))
		check(t, "RunInstances", all[len(all)-1:], one("ec2:RunInstances"+group))
	}
	check(t, "another account's", run(alice, "DeletePlacementGroup", &sdk.DeletePlacementGroupInput{GroupName: str("secret")}), one("ec2:DeletePlacementGroup EC2:placement-group/secret !ec2:placementgroupstrategy"))
	check(t, "tags", run(alice, "CreateTags", &sdk.CreateTagsInput{Resources: []string{id}}), one("ec2:CreateTags"+group))
	check(t, "tags of another account's", run(alice, "CreateTags", &sdk.CreateTagsInput{Resources: []string{theirs}}), one("ec2:CreateTags EC2:placement-group/*"))
	check(t, "no group", run(alice, "RunInstances", &sdk.RunInstancesInput{ImageId: str(imageID), Placement: &types.Placement{GroupName: str("")}})[:1], one("ec2:RunInstances EC2:instance/* !ec2:placementgroup"))
}
