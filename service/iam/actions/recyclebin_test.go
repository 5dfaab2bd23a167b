package actions

import (
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/rbin"
	"github.com/aws/aws-sdk-go-v2/service/rbin/types"

	"hive/fsm"
)

func TestRulesAndRetainedResourcesHaveTheirTags(t *testing.T) {
	needs, g := newRig(t)
	tags := []fsm.Tag{{Key: "Env", Value: "prod"}}
	var cmd fsm.Command
	if err := g.View(func(v *fsm.View) error {
		d := fsm.NewDraft(v)
		fsm.RetentionRules.Save(d, "rbin-1", fsm.RetentionRule{ID: "rbin-1", Account: mine, Type: "volume", Days: 1, Tags: tags})
		cmd = d.Command()
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	must(t, g, cmd)
	must(t, g, &fsm.CreateVolume{Volume: fsm.Volume{ID: "vol-bin", Account: mine, Size: 1, Lineage: "vol-bin", Replicas: []fsm.NodeID{"n-a"}}, Tags: tags})
	must(t, g, &fsm.DeleteVolume{ID: "vol-bin", Account: mine, Recycle: 1})
	const rule = "arn:aws:rbin:" + region + ":" + mine + ":rule/"
	run := needs.Access("rbin")
	create, creates := &rbin.CreateRuleInput{ResourceType: "EBS_VOLUME"}, "rbin:CreateRule "+rule+"* rbin:request/resourcetype=EBS_VOLUME"
	check(t, "a new rule", run(alice, "CreateRule", create), one(creates))
	create.LockConfiguration = &types.LockConfiguration{UnlockDelay: &types.UnlockDelay{UnlockDelayUnit: "DAYS"}}
	check(t, "a locked one", run(alice, "CreateRule", create), []string{creates, "rbin:LockRule " + rule + "* rbin:attribute/resourcetype=EBS_VOLUME"})
	check(t, "its end", run(alice, "DeleteRule", &rbin.DeleteRuleInput{Identifier: str("1")}),
		one("rbin:DeleteRule "+rule+"1 aws:resourcetag/env=prod rbin:attribute/resourcetype=EBS_VOLUME"))
	check(t, "a restore", needs.Access("ec2")(alice, "RestoreVolumeFromRecycleBin", &ec2.RestoreVolumeFromRecycleBinInput{VolumeId: str("vol-bin")}),
		one("ec2:RestoreVolumeFromRecycleBin arn:aws:ec2:"+region+":"+mine+":volume/vol-bin aws:resourcetag/env=prod ec2:resourcetag/env=prod"))
}
