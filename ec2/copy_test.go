package ec2

import (
	"errors"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/ec2/ec2test"
	"hive/fsm"
)

func TestACopyOfAnImageSharesItsData(t *testing.T) {
	r := newRig(t)
	ctx := t.Context()
	ami := r.Image()
	in := &sdk.CopyImageInput{Name: str("copy"), SourceImageId: &ami, SourceRegion: str(ec2test.Region), ClientToken: str("once")}
	made, err := r.Client.CopyImage(ctx, in)
	if err != nil {
		t.Fatal(err)
	}
	if again, err := r.Client.CopyImage(ctx, in); err != nil || *again.ImageId != *made.ImageId {
		t.Errorf("sent again: %+v, %v", again, err)
	}
	if _, err := r.Client.DeregisterImage(ctx, &sdk.DeregisterImageInput{ImageId: &ami, DeleteAssociatedSnapshots: aws.Bool(true)}); err != nil {
		t.Fatal(err)
	}
	out, err := r.Client.DescribeImages(ctx, &sdk.DescribeImagesInput{Filters: []types.Filter{{Name: str("source-image-id"), Values: []string{ami}}}})
	if err != nil || len(out.Images) != 1 || *out.Images[0].ImageId != *made.ImageId || *out.Images[0].SourceImageRegion != ec2test.Region {
		t.Fatalf("%+v, %v", out, err)
	}
	r.View(func(v *fsm.View) {
		x, ok := fsm.Snapshots.Get(v, fsm.SnapshotID(*out.Images[0].BlockDeviceMappings[0].Ebs.SnapshotId))
		if !ok || x.State != fsm.SnapshotCompleted || x.Lineage != "vol-0123456789abcdef0" || x.Size != 2 {
			t.Errorf("the copied snapshot: %+v", x)
		}
	})
	r.run(*made.ImageId, "t3.nano", 1)
	// A copy can have the name of its original, which then stays taken until both are gone.
	twin, err := r.Client.CopyImage(ctx, &sdk.CopyImageInput{Name: str("copy"), SourceImageId: made.ImageId, SourceRegion: str(ec2test.Region)})
	if err != nil {
		t.Fatal(err)
	}
	named := func(want string) {
		t.Helper()
		r.View(func(v *fsm.View) {
			if x, _ := fsm.ImageNamed(v, ec2test.AliceID, "copy"); string(x.ID) != want {
				t.Errorf("the name belongs to %q, want %q", x.ID, want)
			}
		})
	}
	named(*made.ImageId)
	for i, id := range []*string{made.ImageId, twin.ImageId} {
		if _, err := r.Client.DeregisterImage(ctx, &sdk.DeregisterImageInput{ImageId: id}); err != nil {
			t.Fatal(err)
		}
		named([]string{*twin.ImageId, ""}[i])
	}

	_, err = r.Client.CopyImage(ctx, &sdk.CopyImageInput{Name: str("other"), SourceImageId: made.ImageId, SourceRegion: str("eu-west-1")})
	ec2test.WantCode(t, err, "SnapshotCopyUnsupported.InterRegion")
	_, err = r.Bob.CopyImage(ctx, &sdk.CopyImageInput{Name: str("other"), SourceImageId: made.ImageId, SourceRegion: str(ec2test.Region)})
	ec2test.WantCode(t, err, "InvalidAMIID.NotFound")
}

func TestACopyOfAPlainSnapshotIsEncrypted(t *testing.T) {
	r := newRig(t)
	ctx := t.Context()
	ami := r.Image()
	const from = "snap-0123456789abcdef0"
	out, err := r.Client.CopySnapshot(ctx, &sdk.CopySnapshotInput{SourceSnapshotId: str(from), SourceRegion: str(ec2test.Region), Encrypted: aws.Bool(true), Description: str("safe")})
	if err != nil {
		t.Fatal(err)
	}
	see := func(id string) types.Snapshot {
		t.Helper()
		found, err := r.Client.DescribeSnapshots(ctx, &sdk.DescribeSnapshotsInput{SnapshotIds: []string{id}})
		if err != nil || len(found.Snapshots) != 1 {
			t.Fatalf("%+v, %v", found, err)
		}
		return found.Snapshots[0]
	}
	if x := see(*out.SnapshotId); x.State != types.SnapshotStatePending || !*x.Encrypted || *x.VolumeSize != 2 || *x.Description != "safe" || *x.VolumeId != noVolume {
		t.Errorf("at first: %+v", x)
	}
	image, err := r.Client.CopyImage(ctx, &sdk.CopyImageInput{Name: str("safe"), SourceImageId: &ami, SourceRegion: str(ec2test.Region), Encrypted: aws.Bool(true)})
	if err != nil {
		t.Fatal(err)
	}
	state := func() types.ImageState {
		t.Helper()
		images, err := r.Client.DescribeImages(ctx, &sdk.DescribeImagesInput{ImageIds: []string{*image.ImageId}})
		if err != nil || len(images.Images) != 1 {
			t.Fatalf("%+v, %v", images, err)
		}
		return images.Images[0].State
	}
	if got := state(); got != types.ImageStatePending {
		t.Errorf("the image is %s while its snapshot is copied", got)
	}
	r.service.cfg.Storage = &ec2test.Storage{Control: r.Group, Broken: errors.New("out of order")}
	if err := r.service.encryptCopies(ctx); err == nil {
		t.Error("a copy that cannot be made is not reported")
	}
	r.service.cfg.Storage = &ec2test.Storage{Control: r.Group}
	if err := r.service.encryptCopies(ctx); err != nil {
		t.Fatal(err)
	}
	if x := see(*out.SnapshotId); x.State != types.SnapshotStateCompleted || !*x.Encrypted {
		t.Errorf("at last: %+v", x)
	}
	if got := state(); got != types.ImageStateAvailable {
		t.Errorf("the image is %s when its snapshot is copied", got)
	}
	if _, err := r.Client.EnableEbsEncryptionByDefault(ctx, &sdk.EnableEbsEncryptionByDefaultInput{}); err != nil {
		t.Fatal(err)
	}
	out, err = r.Client.CopySnapshot(ctx, &sdk.CopySnapshotInput{SourceSnapshotId: str(from), SourceRegion: str(ec2test.Region)})
	if err != nil || !*see(*out.SnapshotId).Encrypted {
		t.Errorf("the account encrypts everything, but not this copy: %v", err)
	}
}

func TestASnapshotIsCopied(t *testing.T) {
	r := newRig(t)
	r.Image()
	const from = "snap-0123456789abcdef0"
	out, err := r.Client.CopySnapshot(t.Context(), &sdk.CopySnapshotInput{SourceSnapshotId: str(from), SourceRegion: str(ec2test.Region), TagSpecifications: []types.TagSpecification{
		{ResourceType: types.ResourceTypeSnapshot, Tags: []types.Tag{{Key: str("k"), Value: str("v")}}},
	}})
	if err != nil || len(out.Tags) != 1 {
		t.Fatalf("%+v, %v", out, err)
	}
	found, err := r.Client.DescribeSnapshots(t.Context(), &sdk.DescribeSnapshotsInput{SnapshotIds: []string{*out.SnapshotId}})
	if err != nil || *found.Snapshots[0].VolumeId != noVolume || len(found.Snapshots[0].Tags) != 1 || *found.Snapshots[0].VolumeSize != 2 ||
		aws.ToString(found.Snapshots[0].Description) != "" { // a configuration without one must not see one appear
		t.Errorf("%+v, %v", found, err)
	}
	_, err = r.Bob.CopySnapshot(t.Context(), &sdk.CopySnapshotInput{SourceSnapshotId: str(from), SourceRegion: str(ec2test.Region)})
	ec2test.WantCode(t, err, "InvalidSnapshot.NotFound")
	_, err = r.Client.CopySnapshot(t.Context(), &sdk.CopySnapshotInput{SourceSnapshotId: str(from), SourceRegion: str("eu-west-1")})
	ec2test.WantCode(t, err, "SnapshotCopyUnsupported.InterRegion")
}
