package ec2

import (
	"bytes"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	ebssdk "github.com/aws/aws-sdk-go-v2/service/ebs"
	ebstypes "github.com/aws/aws-sdk-go-v2/service/ebs/types"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/ec2/ec2test"
	"hive/fsm"
)

// opens checks that the key store opens the key of a volume.
func (r *storageRig) opens(x fsm.Volume) {
	r.T.Helper()
	r.View(func(v *fsm.View) {
		if key, err := r.keys.Open(v, x.Account, fsm.VolumeKeyUse(x.Lineage), x.Key); err != nil || len(key) != fsm.VolumeKeySize {
			r.T.Errorf("the key of %s has %d bytes, %v", x.ID, len(key), err)
		}
	})
}

func TestAnEncryptedVolumeAndAllThatIsMadeOfItHaveItsKey(t *testing.T) {
	r := newStorageRig(t)
	in := &sdk.CreateVolumeInput{AvailabilityZone: str(storageZone), Size: aws.Int32(1), Encrypted: aws.Bool(true), KmsKeyId: str("alias/aws/ebs")}
	in.DryRun = aws.Bool(true)
	_, err := r.Client.CreateVolume(r.ctx, in)
	ec2test.WantCode(t, err, "DryRunOperation")
	r.View(func(v *fsm.View) {
		if fsm.KeyRings.Has(v, ec2test.AliceID) {
			t.Error("a dry run has made a key")
		}
	})
	in.DryRun = nil
	made, err := r.Client.CreateVolume(r.ctx, in)
	r.ok(err)
	x := r.VolumeRecord(*made.VolumeId)
	if !*made.Encrypted || made.KmsKeyId == nil {
		t.Errorf("%+v", made)
	}
	r.opens(x)
	in.ClientToken = nil // the SDK has written one into the request
	second, err := r.Client.CreateVolume(r.ctx, in)
	r.ok(err)
	if bytes.Equal(r.VolumeRecord(*second.VolumeId).Key, x.Key) {
		t.Error("two volumes have one key")
	}
	snap, err := r.Client.CreateSnapshot(r.ctx, &sdk.CreateSnapshotInput{VolumeId: made.VolumeId})
	r.ok(err)
	clone, err := r.Client.CreateVolume(r.ctx, &sdk.CreateVolumeInput{AvailabilityZone: str(storageZone), SnapshotId: snap.SnapshotId, Encrypted: aws.Bool(false)})
	r.ok(err)
	if !*snap.Encrypted || !*clone.Encrypted || !bytes.Equal(r.VolumeRecord(*clone.VolumeId).Key, x.Key) {
		t.Errorf("snapshot %t, clone %t", *snap.Encrypted, *clone.Encrypted)
	}
	found, err := r.Client.DescribeVolumes(r.ctx, &sdk.DescribeVolumesInput{Filters: []types.Filter{{Name: str("encrypted"), Values: []string{"true"}}}})
	r.ok(err)
	if len(found.Volumes) != 3 {
		t.Errorf("%d volumes are found as encrypted", len(found.Volumes))
	}
	_, err = r.Client.ModifySnapshotAttribute(r.ctx, &sdk.ModifySnapshotAttributeInput{SnapshotId: snap.SnapshotId, UserIds: []string{ec2test.BobID}})
	ec2test.WantCode(t, err, "InvalidParameter")
	image, err := r.Client.RegisterImage(r.ctx, ec2test.RegisterInput(*snap.SnapshotId, "encrypted"))
	r.ok(err)
	_, err = r.Client.ModifyImageAttribute(r.ctx, &sdk.ModifyImageAttributeInput{ImageId: image.ImageId, LaunchPermission: &types.LaunchPermissionModifications{
		Add: []types.LaunchPermission{{Group: types.PermissionGroupAll}},
	}})
	ec2test.WantCode(t, err, "InvalidParameter")
}

func TestAnAccountHasAllNewVolumesEncrypted(t *testing.T) {
	r := newStorageRig(t)
	plain := r.BuildSnapshot(map[int64]byte{0: 1})
	_, err := r.Client.EnableEbsEncryptionByDefault(r.ctx, &sdk.EnableEbsEncryptionByDefaultInput{})
	r.ok(err)
	got, err := r.Client.GetEbsEncryptionByDefault(r.ctx, &sdk.GetEbsEncryptionByDefaultInput{})
	r.ok(err)
	key, err := r.Client.GetEbsDefaultKmsKeyId(r.ctx, &sdk.GetEbsDefaultKmsKeyIdInput{})
	r.ok(err)
	if !*got.EbsEncryptionByDefault || *key.KmsKeyId != "alias/aws/ebs" {
		t.Errorf("%t, %s", *got.EbsEncryptionByDefault, *key.KmsKeyId)
	}
	r.opens(r.VolumeRecord(r.volume(1)))
	clone, err := r.Client.CreateVolume(r.ctx, &sdk.CreateVolumeInput{AvailabilityZone: str(storageZone), SnapshotId: &plain})
	r.ok(err)
	if x := r.VolumeRecord(*clone.VolumeId); len(x.Key) == 0 {
		t.Errorf("%+v", x)
	}
	started, err := r.EBS.StartSnapshot(r.ctx, &ebssdk.StartSnapshotInput{VolumeSize: aws.Int64(1)})
	r.ok(err)
	if started.SseType != ebstypes.SSETypeSseKms || started.KmsKeyArn == nil {
		t.Errorf("a snapshot that is written by blocks is %s", started.SseType)
	}
	instance := r.instance(fsm.InstanceRunning)
	r.View(func(v *fsm.View) {
		for _, x := range fsm.VolumesOf(v, fsm.InstanceID(instance)) {
			defer r.opens(x)
		}
	})
	if out, err := r.Bob.GetEbsEncryptionByDefault(r.ctx, &sdk.GetEbsEncryptionByDefaultInput{}); err != nil || *out.EbsEncryptionByDefault {
		t.Errorf("another account: %+v, %v", out, err)
	}
	_, err = r.Client.DisableEbsEncryptionByDefault(r.ctx, &sdk.DisableEbsEncryptionByDefaultInput{})
	r.ok(err)
	if x := r.VolumeRecord(r.volume(1)); len(x.Key) > 0 {
		t.Error("a volume is encrypted though nothing says so any more")
	}
}
