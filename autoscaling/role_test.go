package autoscaling

import (
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/iam"

	"hive/ec2/ec2test"
)

func TestTheFirstGroupCreatesTheServiceLinkedRole(t *testing.T) {
	r := newRig(t)
	ctx, alice := t.Context(), root(ec2test.AliceID)
	get := &iam.GetRoleInput{RoleName: aws.String(defaultRole)}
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
	r.ok(r.iam.CreateServiceLinkedRole(ctx, alice, &iam.CreateServiceLinkedRoleInput{AWSServiceName: aws.String(serviceName), CustomSuffix: aws.String("web")}))
	r.ok(r.client.UpdateAutoScalingGroup(ctx, custom))
}
