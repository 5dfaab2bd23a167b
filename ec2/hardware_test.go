package ec2

import (
	"context"
	"slices"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/ec2/ec2test"
	"hive/fsm"
)

func (r *storageRig) instanceRecord(id string) (i fsm.Instance) {
	r.View(func(v *fsm.View) { i, _ = fsm.Instances.Get(v, fsm.InstanceID(id)) })
	return i
}

func hardwareTags(bus string) []types.TagSpecification {
	return []types.TagSpecification{{ResourceType: types.ResourceTypeImage, Tags: []types.Tag{
		{Key: str(tagDiskBus), Value: &bus}, {Key: str(tagNICModel), Value: str("e1000")},
	}}}
}

func TestImagesInheritEmulatedDevicesButNoISO(t *testing.T) {
	r := newStorageRig(t)
	in := ec2test.RegisterInput(r.BuildSnapshot(nil), "installer")
	in.BootMode = ""
	in.BlockDeviceMappings[0].DeviceName = str("/dev/sr0")
	refused := func(code string) {
		t.Helper()
		_, err := r.Client.RegisterImage(r.ctx, in)
		ec2test.WantCode(t, err, code)
	}
	refused("UnsupportedOperation") // during an upgrade
	r.Must(&fsm.RaiseLevel{Level: 3})
	refused("InvalidBlockDeviceMapping") // no root volume
	in.BlockDeviceMappings = append(in.BlockDeviceMappings,
		types.BlockDeviceMapping{DeviceName: in.RootDeviceName, Ebs: &types.EbsBlockDevice{VolumeSize: aws.Int32(2)}})
	in.Architecture = "arm64"
	refused("InvalidParameterCombination")
	in.Architecture, in.TagSpecifications = "x86_64", hardwareTags("ide")
	refused("InvalidParameterValue")
	in.TagSpecifications = hardwareTags("sata")
	installer, err := r.Client.RegisterImage(r.ctx, in)
	r.ok(err)
	_, err = r.Client.CreateTags(r.ctx, &sdk.CreateTagsInput{
		Resources: []string{*installer.ImageId}, Tags: hardwareTags("ide")[0].Tags,
	})
	ec2test.WantCode(t, err, "InvalidParameterValue")

	launch := func(image *string, want fsm.Hardware) *string {
		t.Helper()
		id := r.run(*image, "t3.nano", 1)[0]
		if r.Observe(id, fsm.InstanceRunning); r.instanceRecord(id).Hardware != want {
			t.Errorf("%+v, want %+v", r.instanceRecord(id).Hardware, want)
		}
		return &id
	}
	id := launch(installer.ImageId, fsm.Hardware{SATA: true, E1000: true, CDROM: true})
	create := &sdk.CreateImageInput{InstanceId: id, Name: str("installed"), NoReboot: new(true)}
	made, err := r.Client.CreateImage(r.ctx, create)
	r.ok(err)
	copied, err := r.Client.CopyImage(r.ctx, &sdk.CopyImageInput{
		SourceImageId: made.ImageId, Name: str("copy"), SourceRegion: str(ec2test.Region),
	})
	r.ok(err)
	launch(copied.ImageId, fsm.Hardware{SATA: true, E1000: true})
	create.Name, create.TagSpecifications = str("with drivers"), hardwareTags("virtio")
	made, err = r.Client.CreateImage(r.ctx, create)
	r.ok(err)
	launch(made.ImageId, fsm.Hardware{E1000: true})
}

func TestEmulatedDevicesChangeOnlyWhileStopped(t *testing.T) {
	r := newStorageRig(t)
	r.Must(&fsm.RaiseLevel{Level: 3})
	in := ec2test.RegisterInput(r.BuildSnapshot(nil), "legacy")
	in.Architecture, in.TagSpecifications = "arm64", hardwareTags("sata")
	_, err := r.Client.RegisterImage(r.ctx, in)
	ec2test.WantCode(t, err, "InvalidParameterCombination")
	in.Architecture = "x86_64"
	image, err := r.Client.RegisterImage(r.ctx, in)
	r.ok(err)
	r.AMI = *image.ImageId
	id, disk, medium := r.RunOn(0, "t3.nano"), r.volume(1), r.volume(1)
	nic, err := r.Client.CreateNetworkInterface(r.ctx, &sdk.CreateNetworkInterfaceInput{
		SubnetId: str(string(r.instanceRecord(id).Subnet)),
	})
	r.ok(err)
	var attachment *sdk.AttachNetworkInterfaceOutput
	attach := func() (errs [3]error) {
		_, errs[0] = r.Client.AttachVolume(r.ctx, &sdk.AttachVolumeInput{
			InstanceId: &id, VolumeId: &disk, Device: str("/dev/sdf"),
		})
		_, errs[1] = r.Client.AttachVolume(r.ctx, &sdk.AttachVolumeInput{
			InstanceId: &id, VolumeId: &medium, Device: str("/dev/sr0"),
		})
		attachment, errs[2] = r.Client.AttachNetworkInterface(r.ctx, &sdk.AttachNetworkInterfaceInput{
			InstanceId: &id, NetworkInterfaceId: nic.NetworkInterface.NetworkInterfaceId, DeviceIndex: aws.Int32(1),
		})
		return errs
	}
	for _, err := range attach() {
		ec2test.WantCode(t, err, "IncorrectState")
	}
	r.Observe(id, fsm.InstanceStopped)
	for _, err := range attach() {
		r.ok(err)
	}
	_, err = r.Client.StartInstances(r.ctx, &sdk.StartInstancesInput{InstanceIds: []string{id}})
	r.ok(err)
	_, err = r.Client.DetachVolume(r.ctx, &sdk.DetachVolumeInput{VolumeId: &disk})
	ec2test.WantCode(t, err, "IncorrectState")
	_, err = r.Client.DetachNetworkInterface(r.ctx, &sdk.DetachNetworkInterfaceInput{
		AttachmentId: attachment.AttachmentId,
	})
	ec2test.WantCode(t, err, "IncorrectState")
	_, err = r.Client.DetachVolume(r.ctx, &sdk.DetachVolumeInput{VolumeId: &medium})
	r.ok(err)
}

func TestCreateImageRebootsUnlessToldNotTo(t *testing.T) {
	r := newStorageRig(t)
	r.Must(&fsm.RaiseLevel{Level: 3})
	id := r.instance(fsm.InstanceRunning)
	_, err := r.Client.CreateImage(r.ctx, &sdk.CreateImageInput{InstanceId: &id, Name: str("live"), NoReboot: new(true)})
	r.ok(err)
	in := &sdk.CreateImageInput{InstanceId: &id, Name: str("clean")}
	made, err := r.Client.CreateImage(r.ctx, in)
	r.ok(err)
	_, err = r.Client.CreateImage(r.ctx, in)
	ec2test.WantCode(t, err, "InvalidAMIName.Duplicate")
	deferred := func() (is bool) {
		r.View(func(v *fsm.View) {
			image, _ := fsm.Images.Get(v, fsm.ImageID(*made.ImageId))
			snapshot, _ := fsm.Snapshots.Get(v, image.Mappings[0].Snapshot)
			is = snapshot.Deferred(v)
		})
		return is
	}
	if reboots := r.instanceRecord(id).Reboots; reboots != 1 || !deferred() {
		t.Errorf("%d reboots, deferred: %t", reboots, deferred())
	}
	if r.Observe(id, fsm.InstanceStopped); deferred() {
		t.Error("the snapshot waits for a stopped instance")
	}
}

func TestSnapshotsAreTakenBetweenFreezeAndThaw(t *testing.T) {
	r := newStorageRig(t)
	id := r.instance(fsm.InstanceRunning)
	var taken []int // at each freeze and thaw
	var refusal error
	note := func() { taken = append(taken, r.Storage.Freezes) }
	r.service.cfg.FreezeGuest = func(context.Context, fsm.Instance) (func(), error) { note(); return note, refusal }
	snapshot := func(dry bool) error {
		_, err := r.Client.CreateSnapshots(r.ctx, &sdk.CreateSnapshotsInput{
			InstanceSpecification: &types.InstanceSpecification{InstanceId: &id}, DryRun: &dry,
		})
		return err
	}
	ec2test.WantCode(t, snapshot(true), "DryRunOperation")
	r.ok(snapshot(false))
	r.Storage.Broken = errBroken
	ec2test.WantCode(t, snapshot(false), "Unavailable")
	r.Storage.Broken, refusal = nil, errBroken
	r.ok(snapshot(false)) // crash-consistent
	if !slices.Equal(taken, []int{0, 1, 1, 2, 2}) {
		t.Error(taken)
	}
}
