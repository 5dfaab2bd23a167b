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

func TestNestedVirtualizationIsOptIn(t *testing.T) {
	r := newStorageRig(t)
	r.Must(&fsm.RaiseLevel{Level: 4})
	image := r.Image()
	run := func(size types.InstanceType, nested types.NestedVirtualizationSpecification) (*sdk.RunInstancesOutput, error) {
		return r.Client.RunInstances(r.ctx, &sdk.RunInstancesInput{
			ImageId: &image, InstanceType: size, MinCount: aws.Int32(1), MaxCount: aws.Int32(1),
			CpuOptions: &types.CpuOptionsRequest{NestedVirtualization: nested},
		})
	}
	_, err := run("t3.nano", "yes")
	ec2test.WantCode(t, err, "InvalidParameterValue")
	_, err = run("t4g.nano", "enabled")
	ec2test.WantCode(t, err, "InvalidParameterCombination")
	for _, c := range []struct {
		asked, first, then types.NestedVirtualizationSpecification
	}{
		{"", "disabled", "enabled"}, {"enabled", "enabled", "disabled"},
	} {
		out, err := run("t3.nano", c.asked)
		r.ok(err)
		id := *out.Instances[0].InstanceId
		first := r.rig.instance(id).CpuOptions.NestedVirtualization
		r.Observe(id, fsm.InstanceRunning)
		r.stop(id)
		_, err = r.Client.ModifyInstanceCpuOptions(r.ctx,
			&sdk.ModifyInstanceCpuOptionsInput{InstanceId: &id, NestedVirtualization: c.then})
		r.ok(err)
		if then := r.rig.instance(id).CpuOptions.NestedVirtualization; first != c.first || then != c.then {
			t.Errorf("got %s and %s, want %+v", first, then, c)
		}
	}
}
