package ec2

import (
	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"
)

var volumeChanges = kindOfResource{
	make: func(r *everyRig) func() []any {
		r.made(&sdk.ModifyVolumeInput{VolumeId: &r.volume, Size: aws.Int32(2)}, nil)
		locked := r.BuildSnapshot(map[int64]byte{0: 1})
		r.made(&sdk.LockSnapshotInput{SnapshotId: &locked, LockMode: types.LockModeGovernance, LockDuration: aws.Int32(1)}, nil)
		zones := []string{storageZone}
		r.made(&sdk.EnableFastSnapshotRestoresInput{SourceSnapshotIds: []string{locked}, AvailabilityZones: zones}, nil)
		volumes := types.SnapshotAttributeNameCreateVolumePermission
		return func() []any {
			return []any{
				&sdk.DescribeFastSnapshotRestoresInput{},
				&sdk.DescribeLockedSnapshotsInput{},
				&sdk.DescribeSnapshotTierStatusInput{},
				&sdk.DisableEbsEncryptionByDefaultInput{},
				&sdk.DisableFastSnapshotRestoresInput{SourceSnapshotIds: []string{locked}, AvailabilityZones: zones},
				&sdk.DisableSnapshotBlockPublicAccessInput{},
				&sdk.EnableEbsEncryptionByDefaultInput{},
				&sdk.EnableFastSnapshotRestoresInput{SourceSnapshotIds: []string{r.snapshot}, AvailabilityZones: zones},
				&sdk.EnableSnapshotBlockPublicAccessInput{State: types.SnapshotBlockPublicAccessStateBlockNewSharing},
				&sdk.GetEbsDefaultKmsKeyIdInput{},
				&sdk.GetEbsEncryptionByDefaultInput{},
				&sdk.GetSnapshotBlockPublicAccessStateInput{},
				&sdk.LockSnapshotInput{SnapshotId: &r.snapshot, LockMode: types.LockModeGovernance, LockDuration: aws.Int32(2)},
				&sdk.ModifyEbsDefaultKmsKeyIdInput{KmsKeyId: str(defaultKey)},
				&sdk.ResetEbsDefaultKmsKeyIdInput{},
				&sdk.ModifySnapshotAttributeInput{SnapshotId: &r.snapshot, Attribute: volumes, OperationType: types.OperationTypeAdd, GroupNames: []string{"all"}},
				&sdk.ResetSnapshotAttributeInput{SnapshotId: &r.snapshot, Attribute: volumes},
				&sdk.UnlockSnapshotInput{SnapshotId: &locked},
				&sdk.DescribeVolumesModificationsInput{},
				&sdk.EnableVolumeIOInput{VolumeId: &r.volume},
				&sdk.ModifyVolumeInput{VolumeId: &r.volume, Size: aws.Int32(3)},
				&sdk.ModifyVolumeAttributeInput{VolumeId: &r.volume, AutoEnableIO: &types.AttributeBooleanValue{Value: aws.Bool(true)}},
			}
		}
	},
	takesNothing: []string{
		"DisableEbsEncryptionByDefault", "DisableFastSnapshotRestores", "DisableSnapshotBlockPublicAccess", "EnableEbsEncryptionByDefault",
		"EnableFastSnapshotRestores", "EnableSnapshotBlockPublicAccess",
		"EnableVolumeIO", "GetEbsDefaultKmsKeyId", "GetEbsEncryptionByDefault", "GetSnapshotBlockPublicAccessState", "LockSnapshot",
		"ModifyEbsDefaultKmsKeyId", "ResetEbsDefaultKmsKeyId",
		"ModifySnapshotAttribute", "ModifyVolume", "ModifyVolumeAttribute", "ResetSnapshotAttribute", "UnlockSnapshot",
	},
}
