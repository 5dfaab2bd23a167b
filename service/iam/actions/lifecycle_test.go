package actions

import (
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/dlm"

	"hive/fsm"
	"hive/service/dlm/dlmfsm"
)

func TestALifecyclePolicyNeedsItsRole(t *testing.T) {
	needs, g := newRig(t)
	var cmd fsm.Command
	if err := g.View(func(v *fsm.View) error {
		d := fsm.NewDraft(v)
		dlmfsm.SnapshotPolicies.Save(d, "policy-1", dlmfsm.SnapshotPolicy{ID: "policy-1", Account: mine, Tags: []fsm.Tag{{Key: "Env", Value: "prod"}}})
		cmd = d.Command()
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	must(t, g, cmd)
	const role = "arn:aws:iam::" + mine + ":role/dlm"
	const arn = "arn:aws:dlm:" + region + ":" + mine + ":policy/policy-1"
	const pass = "iam:PassRole " + role + " iam:passedtoservice=dlm.amazonaws.com"
	run := needs.Access("dlm")
	check(t, "a new policy", run(alice, "CreateLifecyclePolicy", &dlm.CreateLifecyclePolicyInput{ExecutionRoleArn: str(role), Tags: map[string]string{"Team": "a"}}),
		[]string{"dlm:CreateLifecyclePolicy * aws:requesttag/team=a aws:tagkeys=Team", pass})
	check(t, "its state", run(alice, "UpdateLifecyclePolicy", &dlm.UpdateLifecyclePolicyInput{PolicyId: str("policy-1"), State: "DISABLED"}),
		one("dlm:UpdateLifecyclePolicy "+arn+" aws:resourcetag/env=prod"))
	check(t, "its role", run(alice, "UpdateLifecyclePolicy", &dlm.UpdateLifecyclePolicyInput{PolicyId: str("policy-1"), ExecutionRoleArn: str(role)}),
		[]string{"dlm:UpdateLifecyclePolicy " + arn + " aws:resourcetag/env=prod", pass})
	check(t, "its tags", run(alice, "UntagResource", &dlm.UntagResourceInput{ResourceArn: str(arn), TagKeys: []string{"Env"}}),
		one("dlm:UntagResource "+arn+" aws:tagkeys=Env aws:resourcetag/env=prod"))
}
