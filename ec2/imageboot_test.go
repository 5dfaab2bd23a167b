package ec2

import (
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/ec2/ec2test"
)

func TestWhatARegistrationDoesNotSayOfTheImageStaysUnsaid(t *testing.T) {
	r := newStorageRig(t)
	snap := r.BuildSnapshot(map[int64]byte{0: 1})
	for _, c := range []struct {
		mode types.BootModeValues
		ena  *bool
		boot types.InstanceBootModeValues // of its instances
	}{
		{"", nil, types.InstanceBootModeValuesLegacyBios},
		{types.BootModeValuesLegacyBios, aws.Bool(false), types.InstanceBootModeValuesLegacyBios},
		{types.BootModeValuesUefi, aws.Bool(true), types.InstanceBootModeValuesUefi},
		{types.BootModeValuesUefiPreferred, aws.Bool(true), types.InstanceBootModeValuesUefi},
	} {
		t.Run("boot mode "+string(c.mode), func(t *testing.T) {
			in := ec2test.RegisterInput(snap, "boots by "+string(c.mode))
			in.BootMode, in.EnaSupport = c.mode, c.ena
			made, err := r.Client.RegisterImage(r.ctx, in)
			r.ok(err)
			images, err := r.Client.DescribeImages(r.ctx, &sdk.DescribeImagesInput{ImageIds: []string{*made.ImageId}})
			r.ok(err)
			if x := images.Images[0]; x.BootMode != c.mode || aws.ToBool(x.EnaSupport) != aws.ToBool(c.ena) {
				t.Errorf("the image has boot mode %q and ENA %v, was registered with %q and %v", x.BootMode, *x.EnaSupport, c.mode, c.ena)
			}
			attribute, err := r.Client.DescribeImageAttribute(r.ctx, &sdk.DescribeImageAttributeInput{ImageId: made.ImageId, Attribute: types.ImageAttributeNameBootMode})
			r.ok(err)
			if got := aws.ToString(attribute.BootMode.Value); got != string(c.mode) {
				t.Errorf("the attribute bootMode is %q", got)
			}
			ids := r.run(*made.ImageId, "t3.nano", 1)
			out, err := r.Client.DescribeInstances(r.ctx, &sdk.DescribeInstancesInput{
				InstanceIds: ids, Filters: []types.Filter{{Name: str("current-instance-boot-mode"), Values: []string{string(c.boot)}}},
			})
			r.ok(err)
			if len(out.Reservations) != 1 {
				t.Fatalf("no instance boots by %s", c.boot)
			}
			if i := out.Reservations[0].Instances[0]; i.BootMode != c.mode || i.CurrentInstanceBootMode != c.boot {
				t.Errorf("the instance has boot mode %q and boots by %q", i.BootMode, i.CurrentInstanceBootMode)
			}
		})
	}
}
