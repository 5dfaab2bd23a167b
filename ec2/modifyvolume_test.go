package ec2

import (
	"fmt"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/ec2/ec2test"
	"hive/fsm"
)

// modification asks for the last modification of a volume.
func (r *storageRig) modification(id string) types.VolumeModification {
	r.T.Helper()
	out, err := r.Client.DescribeVolumesModifications(r.ctx, &sdk.DescribeVolumesModificationsInput{VolumeIds: []string{id}})
	r.ok(err)
	return out.VolumesModifications[0]
}

func TestAVolumeGrowsWhileItsGuestRuns(t *testing.T) {
	r := newStorageRig(t)
	id, instance := r.volume(4), r.instance(fsm.InstanceRunning)
	_, err := r.Client.DescribeVolumesModifications(r.ctx, &sdk.DescribeVolumesModificationsInput{VolumeIds: []string{id}})
	ec2test.WantCode(t, err, "InvalidVolumeModification.NotFound")
	_, err = r.Client.AttachVolume(r.ctx, &sdk.AttachVolumeInput{VolumeId: &id, InstanceId: &instance, Device: str("/dev/sdf")})
	r.ok(err)
	grow := func(to int32) error {
		_, err := r.Client.ModifyVolume(r.ctx, &sdk.ModifyVolumeInput{VolumeId: &id, Size: &to})
		return err
	}
	r.ok(grow(6))
	if m := r.modification(id); m.ModificationState != types.VolumeModificationStateModifying || *m.Progress != 0 || m.EndTime != nil || *m.OriginalSize != 4 || *m.TargetSize != 6 {
		t.Errorf("%+v", m)
	}
	ec2test.WantCode(t, grow(7), "IncorrectModificationState")
	r.Must(&fsm.SetVolumeResized{ID: fsm.VolumeID(id), Generation: r.VolumeRecord(id).Generation, Size: 6, Now: 5})
	if m := r.modification(id); m.ModificationState != types.VolumeModificationStateCompleted || *m.Progress != 100 || m.EndTime == nil {
		t.Errorf("%+v", m)
	}
	r.ok(grow(7)) // at once: there is nothing to wait for
	r.Observe(instance, fsm.InstanceStopped)
	if m := r.modification(id); m.ModificationState != types.VolumeModificationStateCompleted {
		t.Errorf("the instance has stopped, and its volume is %s", m.ModificationState)
	}
}

func TestAVolumeKeepsWhatAModificationLeavesOut(t *testing.T) {
	r := newStorageRig(t)
	for _, c := range []struct {
		in   sdk.ModifyVolumeInput
		want string // type, size, IOPS, throughput; or an error code
	}{
		{sdk.ModifyVolumeInput{Size: aws.Int32(200)}, "gp3 200 4000 500"},
		{sdk.ModifyVolumeInput{Iops: aws.Int32(5000)}, "gp3 100 5000 500"},
		{sdk.ModifyVolumeInput{Throughput: aws.Int32(600)}, "gp3 100 4000 600"},
		{sdk.ModifyVolumeInput{VolumeType: "gp2"}, "gp2 100 300 0"},
		{sdk.ModifyVolumeInput{VolumeType: "io1"}, "io1 100 3000 0"},
		{sdk.ModifyVolumeInput{VolumeType: "st1", Size: aws.Int32(125)}, "st1 125 0 0"},
		{sdk.ModifyVolumeInput{VolumeType: "st1"}, "InvalidParameterValue"},
		{sdk.ModifyVolumeInput{Size: aws.Int32(99)}, "InvalidParameterValue"},
		{sdk.ModifyVolumeInput{Throughput: aws.Int32(1001)}, "InvalidParameterValue"},
		{sdk.ModifyVolumeInput{VolumeType: "gp2", Iops: aws.Int32(3000)}, "InvalidParameterCombination"},
		{sdk.ModifyVolumeInput{}, "InvalidParameterCombination"},
		{sdk.ModifyVolumeInput{MultiAttachEnabled: aws.Bool(true)}, "InvalidParameterCombination"},
	} {
		made, err := r.Client.CreateVolume(r.ctx, &sdk.CreateVolumeInput{
			AvailabilityZone: str(storageZone), Size: aws.Int32(100), VolumeType: "gp3", Iops: aws.Int32(4000), Throughput: aws.Int32(500),
		})
		r.ok(err)
		c.in.VolumeId = made.VolumeId
		if _, err := r.Client.ModifyVolume(r.ctx, &c.in); err != nil {
			ec2test.WantCode(t, err, c.want)
			continue
		}
		x := r.VolumeRecord(*made.VolumeId)
		if got := fmt.Sprint(x.Type, " ", x.Size, x.IOPS, x.Throughput); got != c.want {
			t.Errorf("%+v: %s, want %s", c.in, got, c.want)
		}
		if m := r.modification(*made.VolumeId); m.ModificationState != types.VolumeModificationStateCompleted || *m.OriginalIops != 4000 {
			t.Errorf("%+v", m)
		}
	}
}

func TestAVolumeCannotGrowBeyondTheQuotaOnStorage(t *testing.T) {
	r := newStorageRig(t)
	id := r.volume(4)
	r.Must(&fsm.SetQuota{Account: ec2test.AliceID, Name: fsm.QuotaVolumeGiB, Limit: 10})
	_, err := r.Client.ModifyVolume(r.ctx, &sdk.ModifyVolumeInput{VolumeId: &id, Size: aws.Int32(11)})
	ec2test.WantCode(t, err, "VolumeLimitExceeded")
	_, err = r.Client.ModifyVolume(r.ctx, &sdk.ModifyVolumeInput{VolumeId: &id, Size: aws.Int32(10)})
	r.ok(err)
}

func TestTheAttributeOfAVolumeIsToldAgain(t *testing.T) {
	r := newStorageRig(t)
	id := r.volume(1)
	for _, want := range []bool{true, true, false} {
		_, err := r.Client.ModifyVolumeAttribute(r.ctx, &sdk.ModifyVolumeAttributeInput{VolumeId: &id, AutoEnableIO: &types.AttributeBooleanValue{Value: &want}})
		r.ok(err)
		got, err := r.Client.DescribeVolumeAttribute(r.ctx, &sdk.DescribeVolumeAttributeInput{VolumeId: &id, Attribute: types.VolumeAttributeNameAutoEnableIO})
		r.ok(err)
		if *got.AutoEnableIO.Value != want {
			t.Errorf("set to %t, told %t", want, *got.AutoEnableIO.Value)
		}
	}
	_, err := r.Client.ModifyVolumeAttribute(r.ctx, &sdk.ModifyVolumeAttributeInput{VolumeId: &id})
	ec2test.WantCode(t, err, "MissingParameter")
	_, err = r.Client.EnableVolumeIO(r.ctx, &sdk.EnableVolumeIOInput{VolumeId: &id})
	r.ok(err)
	_, err = r.Bob.EnableVolumeIO(r.ctx, &sdk.EnableVolumeIOInput{VolumeId: &id})
	ec2test.WantCode(t, err, "InvalidVolume.NotFound")
}
