package ec2

import (
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/ec2/ec2test"
)

// Each of these is how EC2 words the refusal, which is not how the parameter or the resource is named elsewhere.
func TestARequestThatNamesNothingIsRefusedInTheWordsOfEC2(t *testing.T) {
	s, c := newRig(t).Client, t.Context()
	tags, nobody := []types.Tag{{Key: str("k")}}, []string{}
	for call, do := range map[string]func() error{
		"TerminateInstances": func() error {
			_, err := s.TerminateInstances(c, &sdk.TerminateInstancesInput{InstanceIds: nobody})
			return err
		},
		"StopInstances": func() error { _, err := s.StopInstances(c, &sdk.StopInstancesInput{InstanceIds: nobody}); return err },
		"StartInstances": func() error {
			_, err := s.StartInstances(c, &sdk.StartInstancesInput{InstanceIds: nobody})
			return err
		},
		"RebootInstances": func() error {
			_, err := s.RebootInstances(c, &sdk.RebootInstancesInput{InstanceIds: nobody})
			return err
		},
	} {
		ec2test.WantAnswer(t, call, do(), "InvalidParameterCombination", "No instances specified")
	}
	_, err := s.CreateTags(c, &sdk.CreateTagsInput{Resources: nobody, Tags: tags})
	ec2test.WantAnswer(t, "CreateTags", err, "MissingParameter", "The request must contain the parameter resourceIdSet")
	_, err = s.DeleteTags(c, &sdk.DeleteTagsInput{Resources: nobody, Tags: tags})
	ec2test.WantAnswer(t, "DeleteTags", err, "MissingParameter", "The request must contain the parameter resourceIdSet")
}

func TestATypeIsTaggedByOneSpecificationOnly(t *testing.T) {
	spec := types.TagSpecification{ResourceType: types.ResourceTypeVolume, Tags: []types.Tag{{Key: str("k")}}}
	_, err := newRig(t).Client.CreateVolume(t.Context(), &sdk.CreateVolumeInput{
		AvailabilityZone: str("us-test-1a"), Size: aws.Int32(1), TagSpecifications: []types.TagSpecification{spec, spec},
	})
	ec2test.WantAnswer(t, "CreateVolume", err, "InvalidParameterValue", "The same resource type may not be specified more than once in tag specifications")
}

func TestImagesThatAreNotThereAreNamedOneOrMany(t *testing.T) {
	s, c := newRig(t).Client, t.Context()
	const one, two = "ami-00000000000000001", "ami-00000000000000002"
	_, err := s.DescribeImages(c, &sdk.DescribeImagesInput{ImageIds: []string{one}})
	ec2test.WantAnswer(t, "one", err, "InvalidAMIID.NotFound", "The image id '["+one+"]' does not exist")
	_, err = s.DescribeImages(c, &sdk.DescribeImagesInput{ImageIds: []string{one, two}})
	ec2test.WantAnswer(t, "two", err, "InvalidAMIID.NotFound", "The image ids '["+one+", "+two+"]' do not exist")
}

// Clients tell untagged instances, volumes, snapshots and images by the element that is not there.
func TestWhatHasNoTagsIsDescribedWithoutThem(t *testing.T) {
	r := newRig(t)
	s, c := r.Client, t.Context()
	ami := r.Image()
	id := r.run(ami, "t3.micro", 1)
	volume, err := s.CreateVolume(c, &sdk.CreateVolumeInput{AvailabilityZone: str("us-test-1a"), Size: aws.Int32(1)})
	if err != nil || volume.Tags == nil {
		t.Errorf("CreateVolume: %v, %v", volume, err)
	}
	tagged := func() map[string][]types.Tag {
		out := map[string][]types.Tag{}
		instances, err := s.DescribeInstances(c, &sdk.DescribeInstancesInput{InstanceIds: id})
		if err != nil {
			t.Fatal(err)
		}
		out["instance"] = instances.Reservations[0].Instances[0].Tags
		volumes, err := s.DescribeVolumes(c, &sdk.DescribeVolumesInput{VolumeIds: []string{*volume.VolumeId}})
		if err != nil {
			t.Fatal(err)
		}
		out["volume"] = volumes.Volumes[0].Tags
		images, err := s.DescribeImages(c, &sdk.DescribeImagesInput{ImageIds: []string{ami}})
		if err != nil {
			t.Fatal(err)
		}
		out["image"] = images.Images[0].Tags
		snapshots, err := s.DescribeSnapshots(c, &sdk.DescribeSnapshotsInput{SnapshotIds: []string{*images.Images[0].BlockDeviceMappings[0].Ebs.SnapshotId}})
		if err != nil {
			t.Fatal(err)
		}
		out["snapshot"] = snapshots.Snapshots[0].Tags
		return out
	}
	for kind, tags := range tagged() {
		if tags != nil {
			t.Errorf("%s without tags has %v", kind, tags)
		}
	}
	if _, err := s.CreateTags(c, &sdk.CreateTagsInput{Resources: []string{id[0], *volume.VolumeId, ami}, Tags: []types.Tag{{Key: str("k"), Value: str("v")}}}); err != nil {
		t.Fatal(err)
	}
	for kind, tags := range tagged() {
		if (len(tags) == 1) == (kind == "snapshot") {
			t.Errorf("%s has %v", kind, tags)
		}
	}
}
