package ec2

import (
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/ec2/ec2test"
)

// images counts what a client's listing has.
func images(t *testing.T, client *sdk.Client, in *sdk.DescribeImagesInput) int {
	t.Helper()
	out, err := client.DescribeImages(t.Context(), in)
	if err != nil {
		t.Fatal(err)
	}
	return len(out.Images)
}

func TestADeprecatedImageIsLeftOutForOthers(t *testing.T) {
	r := newRig(t)
	ami, ctx := r.Image(), t.Context()
	if _, err := r.Client.ModifyImageAttribute(ctx, &sdk.ModifyImageAttributeInput{ImageId: &ami, LaunchPermission: &types.LaunchPermissionModifications{Add: []types.LaunchPermission{{UserId: str(ec2test.BobID)}}}}); err != nil {
		t.Fatal(err)
	}
	for _, at := range []time.Time{r.Now().Add(-time.Hour), r.Now().AddDate(11, 0, 0)} {
		_, err := r.Client.EnableImageDeprecation(ctx, &sdk.EnableImageDeprecationInput{ImageId: &ami, DeprecateAt: &at})
		ec2test.WantCode(t, err, "InvalidParameterValue")
	}
	if _, err := r.Client.EnableImageDeprecation(ctx, &sdk.EnableImageDeprecationInput{ImageId: &ami, DeprecateAt: aws.Time(r.Now().Add(time.Hour))}); err != nil {
		t.Fatal(err)
	}
	if n := images(t, r.Bob, &sdk.DescribeImagesInput{}); n != 1 {
		t.Errorf("%d images before the time", n)
	}
	r.Pass(2 * time.Hour)
	for name, x := range map[string]struct {
		client *sdk.Client
		in     *sdk.DescribeImagesInput
		want   int
	}{
		"another account": {r.Bob, &sdk.DescribeImagesInput{}, 0}, "by its id": {r.Bob, &sdk.DescribeImagesInput{ImageIds: []string{ami}}, 1},
		"included": {r.Bob, &sdk.DescribeImagesInput{IncludeDeprecated: aws.Bool(true)}, 1}, "its owner": {r.Client, &sdk.DescribeImagesInput{}, 1},
	} {
		if n := images(t, x.client, x.in); n != x.want {
			t.Errorf("%s: %d images, want %d", name, n, x.want)
		}
	}
	if _, err := r.Client.DisableImageDeprecation(ctx, &sdk.DisableImageDeprecationInput{ImageId: &ami}); err != nil || images(t, r.Bob, &sdk.DescribeImagesInput{}) != 1 {
		t.Errorf("taken back: %v", err)
	}
}

func TestADisabledImageCannotBeLaunched(t *testing.T) {
	r := newRig(t)
	ami, ctx := r.Image(), t.Context()
	if _, err := r.Client.DisableImage(ctx, &sdk.DisableImageInput{ImageId: &ami}); err != nil {
		t.Fatal(err)
	}
	_, err := r.Client.RunInstances(ctx, ec2test.LaunchInput(ami, "t3.nano", 1, 1))
	ec2test.WantCode(t, err, "InvalidAMIID.Unavailable")
	if n, all := images(t, r.Client, &sdk.DescribeImagesInput{}), images(t, r.Client, &sdk.DescribeImagesInput{IncludeDisabled: aws.Bool(true)}); n != 0 || all != 1 {
		t.Errorf("listed: %d, with disabled ones %d", n, all)
	}
	if _, err := r.Client.EnableImage(ctx, &sdk.EnableImageInput{ImageId: &ami}); err != nil {
		t.Fatal(err)
	}
	r.run(ami, "t3.nano", 1)
}

func TestAProtectedImageIsNotDeregistered(t *testing.T) {
	r := newRig(t)
	ami, ctx := r.Image(), t.Context()
	if _, err := r.Client.EnableImageDeregistrationProtection(ctx, &sdk.EnableImageDeregistrationProtectionInput{ImageId: &ami, WithCooldown: aws.Bool(true)}); err != nil {
		t.Fatal(err)
	}
	deregister := func() error {
		_, err := r.Client.DeregisterImage(ctx, &sdk.DeregisterImageInput{ImageId: &ami})
		return err
	}
	ec2test.WantCode(t, deregister(), "OperationNotPermitted")
	if _, err := r.Client.DisableImageDeregistrationProtection(ctx, &sdk.DisableImageDeregistrationProtectionInput{ImageId: &ami}); err != nil {
		t.Fatal(err)
	}
	ec2test.WantCode(t, deregister(), "OperationNotPermitted")
	r.Pass(25 * time.Hour)
	ec2test.WantCode(t, deregister(), "")
}
