package autoscaling

import (
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/iam"

	"hive/awsd/auth/principal"
	"hive/ec2/ec2test"
	"hive/fsm"
	"hive/service/autoscaling/scalingfsm"
)

func TestTheFirstGroupCreatesTheServiceLinkedRole(t *testing.T) {
	r := newRig(t)
	ctx, alice := t.Context(), root(ec2test.AliceID)
	get := &iam.GetRoleInput{RoleName: aws.String("AWSServiceRoleForAutoScaling")}
	if _, err := r.iam.GetRole(ctx, alice, get); codeOf(err) != "NoSuchEntity" {
		t.Fatalf("before the first group: %v", err)
	}
	r.create("web", 0, 1, 0)
	r.create("db", 0, 1, 0)
	found, err := r.iam.GetRole(ctx, alice, get)
	if err != nil || *found.Role.Arn != *r.group("web").ServiceLinkedRoleARN {
		t.Fatal(found, err)
	}

	custom := &sdk.UpdateAutoScalingGroupInput{AutoScalingGroupName: aws.String("web"), ServiceLinkedRoleARN: aws.String(*found.Role.Arn + "_web")}
	_, err = r.client.UpdateAutoScalingGroup(ctx, custom)
	ec2test.WantCode(t, err, "ValidationError")
	r.ok(r.iam.CreateServiceLinkedRole(ctx, alice, &iam.CreateServiceLinkedRoleInput{AWSServiceName: aws.String(principal.ScalingService), CustomSuffix: aws.String("web")}))
	r.ok(r.client.UpdateAutoScalingGroup(ctx, custom))
}

func TestAGroupOfAnOlderReleaseActsAsTheAccountUntilItOptsIn(t *testing.T) {
	r := newRig(t)
	r.setLevel(fsm.Level)
	r.create("web", 0, 1, 0)
	// downgrade returns the role of the group's launches, and then stores the group as 0.2.0 did.
	downgrade := func() (role string) {
		r.ok(nil, r.scaling.steps.Change(t.Context(), func(d *fsm.Draft) error {
			g, _ := scalingfsm.ScalingGroups.Read(d, scalingfsm.ScalingGroupKey(ec2test.AliceID, "web"))
			role = r.scaling.launcher(&work{group: g}).Role
			g.AsRole = false
			scalingfsm.ScalingGroups.Save(d, g.Key(), g)
			return nil
		}))
		return role
	}
	if downgrade() == "" {
		t.Error("a new group launches without its role")
	}
	for _, role := range []*string{nil, r.group("web").ServiceLinkedRoleARN} {
		r.ok(r.client.UpdateAutoScalingGroup(t.Context(), &sdk.UpdateAutoScalingGroupInput{
			AutoScalingGroupName: aws.String("web"), DefaultCooldown: aws.Int32(5), ServiceLinkedRoleARN: role,
		}))
		if got := downgrade(); got != aws.ToString(role) {
			t.Errorf("it launches as %q, want %q", got, aws.ToString(role))
		}
	}
}
