package ec2

import (
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/ec2/ec2test"
	"hive/fsm"
)

func TestWhatAQuotaDoesNotAllowIsRefusedInEC2sWords(t *testing.T) {
	r := newRig(t)
	ami := r.Image()
	limit := func(name string, n int64) { r.Must(&fsm.SetQuota{Account: ec2test.AliceID, Name: name, Limit: n}) }
	launch := func(n int32) error {
		_, err := r.Client.RunInstances(t.Context(), &sdk.RunInstancesInput{
			ImageId: &ami, InstanceType: types.InstanceTypeT3Micro, MinCount: aws.Int32(n), MaxCount: aws.Int32(n),
		})
		return err
	}
	limit(fsm.QuotaVCPUs, 3)
	ec2test.WantCode(t, launch(2), "VcpuLimitExceeded") // two vCPUs each
	limit(fsm.QuotaVCPUs, 4)
	limit(fsm.QuotaInstances, 1)
	ec2test.WantCode(t, launch(2), "InstanceLimitExceeded")
	limit(fsm.QuotaInstances, 2)
	if err := launch(2); err != nil {
		t.Error(err)
	}
	limit(fsm.QuotaKeyPairs, 1)
	for i, want := range []string{"", "KeyPairLimitExceeded"} {
		_, err := r.Client.CreateKeyPair(t.Context(), &sdk.CreateKeyPairInput{KeyName: str(string(rune('a' + i))), KeyType: types.KeyTypeEd25519})
		ec2test.WantCode(t, err, want)
	}
	limit(fsm.QuotaVolumes, 3)
	_, err := r.Client.CreateVolume(t.Context(), &sdk.CreateVolumeInput{AvailabilityZone: str("us-test-1a"), Size: aws.Int32(1)})
	if err != nil {
		t.Error(err)
	}
	_, err = r.Client.CreateVolume(t.Context(), &sdk.CreateVolumeInput{AvailabilityZone: str("us-test-1a"), Size: aws.Int32(1)})
	ec2test.WantCode(t, err, "VolumeLimitExceeded")
	if _, err := r.Bob.CreateVolume(t.Context(), &sdk.CreateVolumeInput{AvailabilityZone: str("us-test-1a"), Size: aws.Int32(1)}); err != nil {
		t.Errorf("another account's quota: %v", err)
	}
}

func TestSnapshotStorageHasAQuota(t *testing.T) {
	r, ctx := newRig(t), t.Context()
	r.Must(&fsm.RaiseLevel{Level: 3}, &fsm.SetQuota{Account: ec2test.AliceID, Name: fsm.QuotaSnapshotGiB, Limit: 3})
	volume, err := r.Client.CreateVolume(ctx,
		&sdk.CreateVolumeInput{AvailabilityZone: str("us-test-1a"), Size: aws.Int32(2)})
	ec2test.WantCode(t, err, "")
	create := &sdk.CreateSnapshotInput{VolumeId: volume.VolumeId}
	first, err := r.Client.CreateSnapshot(ctx, create)
	ec2test.WantCode(t, err, "")
	_, err = r.Client.CreateSnapshot(ctx, create)
	ec2test.WantCode(t, err, "SnapshotLimitExceeded")
	_, err = r.Client.CopySnapshot(ctx,
		&sdk.CopySnapshotInput{SourceSnapshotId: first.SnapshotId, SourceRegion: str("us-test-1")})
	ec2test.WantCode(t, err, "SnapshotLimitExceeded")
	_, err = r.Client.DeleteSnapshot(ctx, &sdk.DeleteSnapshotInput{SnapshotId: first.SnapshotId})
	ec2test.WantCode(t, err, "")
	_, err = r.Client.CreateSnapshot(ctx, create)
	ec2test.WantCode(t, err, "")
}
