package ec2

import (
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/ec2/ec2test"
	"hive/fsm"
)

var recycledResources = kindOfResource{
	make: func(r *everyRig) func() []any {
		for _, kind := range []string{"volume", "snapshot", "image"} {
			r.retain(fsm.RetentionRule{Type: kind, Days: 7, Match: []fsm.TagMatch{{Key: "retained"}}})
		}
		volume, snapshot, image := r.storageRig.volume(1), r.BuildSnapshot(nil), &sdk.RegisterImageOutput{}
		r.made(ec2test.RegisterInput(r.used, "retained"), image)
		r.made(&sdk.CreateTagsInput{Resources: []string{volume, snapshot, *image.ImageId}, Tags: []types.Tag{{Key: str("retained"), Value: str("")}}}, nil)
		r.made(&sdk.DeleteVolumeInput{VolumeId: &volume}, nil)
		r.made(&sdk.DeleteSnapshotInput{SnapshotId: &snapshot}, nil)
		r.made(&sdk.DeregisterImageInput{ImageId: image.ImageId}, nil)
		return func() []any {
			return []any{
				&sdk.ListImagesInRecycleBinInput{ImageIds: []string{*image.ImageId}},
				&sdk.ListSnapshotsInRecycleBinInput{SnapshotIds: []string{snapshot}},
				&sdk.ListVolumesInRecycleBinInput{VolumeIds: []string{volume}},
				&sdk.RestoreImageFromRecycleBinInput{ImageId: image.ImageId},
				&sdk.RestoreSnapshotFromRecycleBinInput{SnapshotId: &snapshot},
				&sdk.RestoreVolumeFromRecycleBinInput{VolumeId: &volume},
			}
		}
	},
	takesNothing: []string{
		"ListImagesInRecycleBin", "ListSnapshotsInRecycleBin", "ListVolumesInRecycleBin",
		"RestoreImageFromRecycleBin", "RestoreSnapshotFromRecycleBin", "RestoreVolumeFromRecycleBin",
	},
}
