package ec2

import (
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/ec2/ec2test"
)

func TestAnAccountBlocksNewPublicImages(t *testing.T) {
	r := newRig(t)
	ctx := t.Context()
	image := r.Image()
	set := func(op types.OperationType) error {
		_, err := r.Client.ModifyImageAttribute(ctx, &sdk.ModifyImageAttributeInput{
			ImageId: &image, Attribute: str("launchPermission"), OperationType: op, UserGroups: []string{"all"},
		})
		return err
	}
	state := func(client *sdk.Client, want string) {
		t.Helper()
		out, err := client.GetImageBlockPublicAccessState(ctx, &sdk.GetImageBlockPublicAccessStateInput{})
		if err != nil || *out.ImageBlockPublicAccessState != want {
			t.Errorf("%+v, %v; want %s", out, err, want)
		}
	}
	block := func() {
		t.Helper()
		if _, err := r.Client.EnableImageBlockPublicAccess(ctx, &sdk.EnableImageBlockPublicAccessInput{ImageBlockPublicAccessState: "block-new-sharing"}); err != nil {
			t.Fatal(err)
		}
	}
	state(r.Client, "unblocked")
	block()
	state(r.Client, "block-new-sharing")
	state(r.Bob, "unblocked")
	ec2test.WantCode(t, set(types.OperationTypeAdd), "OperationNotPermitted")
	if _, err := r.Client.DisableImageBlockPublicAccess(ctx, &sdk.DisableImageBlockPublicAccessInput{}); err != nil {
		t.Fatal(err)
	}
	ec2test.WantCode(t, set(types.OperationTypeAdd), "")
	block()
	ec2test.WantCode(t, set(types.OperationTypeAdd), "") // it is public already
	ec2test.WantCode(t, set(types.OperationTypeRemove), "")
	ec2test.WantCode(t, set(types.OperationTypeAdd), "OperationNotPermitted")
}

func TestAnAccountAllowsSerialConsoles(t *testing.T) {
	r := newRig(t)
	ctx := t.Context()
	enabled := func() bool {
		t.Helper()
		out, err := r.Client.GetSerialConsoleAccessStatus(ctx, &sdk.GetSerialConsoleAccessStatusInput{})
		if err != nil {
			t.Fatal(err)
		}
		if out.ManagedBy != types.ManagedByAccount {
			t.Errorf("managed by %q", out.ManagedBy)
		}
		return *out.SerialConsoleAccessEnabled
	}
	if enabled() {
		t.Error("a new account allows them")
	}
	_, err := r.Client.EnableSerialConsoleAccess(ctx, &sdk.EnableSerialConsoleAccessInput{DryRun: aws.Bool(true)})
	ec2test.WantCode(t, err, "DryRunOperation")
	if _, err := r.Client.EnableSerialConsoleAccess(ctx, &sdk.EnableSerialConsoleAccessInput{}); err != nil || !enabled() {
		t.Errorf("after it was enabled: %v, %v", enabled(), err)
	}
	if _, err := r.Client.DisableSerialConsoleAccess(ctx, &sdk.DisableSerialConsoleAccessInput{}); err != nil || enabled() {
		t.Errorf("after it was disabled: %v, %v", enabled(), err)
	}
}
