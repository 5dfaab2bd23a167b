package ec2

import (
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/ec2/ec2test"
	"hive/fsm"
)

func TestAnInstanceHasFewerProcessorsThanItsType(t *testing.T) {
	r := newStorageRig(t)
	out, err := r.Client.RunInstances(r.ctx, &sdk.RunInstancesInput{
		ImageId: str(r.Image()), InstanceType: types.InstanceTypeC5Xlarge, MinCount: aws.Int32(1), MaxCount: aws.Int32(1),
		CpuOptions: &types.CpuOptionsRequest{ThreadsPerCore: aws.Int32(1)},
	})
	r.ok(err)
	id := *out.Instances[0].InstanceId
	has := func(cores, threads int32, counted int) {
		t.Helper()
		if got := r.rig.instance(id).CpuOptions; *got.CoreCount != cores || *got.ThreadsPerCore != threads {
			t.Errorf("%d cores with %d threads, want %d with %d", *got.CoreCount, *got.ThreadsPerCore, cores, threads)
		}
		r.View(func(v *fsm.View) {
			if i, _ := fsm.Instances.Get(v, fsm.InstanceID(id)); i.GuestVCPUs() != int(cores*threads) || i.VCPUs != counted {
				t.Errorf("the guest has %d vCPUs, and %d count", i.GuestVCPUs(), i.VCPUs)
			}
		})
	}
	modify := func(cores int32) error {
		_, err := r.Client.ModifyInstanceCpuOptions(r.ctx, &sdk.ModifyInstanceCpuOptionsInput{InstanceId: &id, CoreCount: &cores})
		return err
	}
	has(2, 1, 4)
	r.Observe(id, fsm.InstanceRunning)
	ec2test.WantCode(t, modify(1), "IncorrectInstanceState")
	r.stop(id)
	ec2test.WantCode(t, modify(0), "InvalidParameterValue")
	ec2test.WantCode(t, modify(3), "InvalidParameterValue")
	r.ok(modify(1))
	has(1, 1, 4)
	_, err = r.Client.ModifyInstanceAttribute(r.ctx, &sdk.ModifyInstanceAttributeInput{InstanceId: &id, InstanceType: &types.AttributeValue{Value: str("t3.nano")}})
	r.ok(err)
	has(1, 2, 2)
}
