package ec2

import (
	"regexp"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/awsd/protocol"
	"hive/ec2/base"
	"hive/ec2/blockdevice"
	"hive/fsm"
)

// deviceName matches the names that a volume can be attached under. Source: "Device names for volumes on Amazon EC2 instances".
var deviceName = regexp.MustCompile(`^(/dev/)?(sd[a-z]([1-9]|1[0-5])?|xvd[a-z]|xvd[a-d][a-z])$`)

// validDevice reports whether a name is that of a disk or of a CD-ROM drive.
func validDevice(name string) bool { return deviceName.MatchString(name) || fsm.IsCDROM(name) }

func badMapping(format string, args ...any) *protocol.Error {
	return base.Bad("InvalidBlockDeviceMapping", format, args...)
}

// volumesOf returns the volumes of a launch, each of which can be made.
func volumesOf(v *fsm.View, l *launch, image fsm.Image) ([]blockdevice.Volume, error) {
	seen := map[string]bool{}
	for _, m := range l.devices {
		if err := checkMapping(m, image.RootDevice, seen); err != nil {
			return nil, err
		}
	}
	out := blockdevice.OfLaunch(v, image, l.devices, base.Account(l.caller))
	for _, d := range out {
		if err := checkVolume(d); err != nil {
			return nil, err
		}
	}
	if len(out) > maxAttachments {
		return nil, errAttachments()
	}
	return out, nil
}

func errAttachments() *protocol.Error {
	return base.Bad("AttachmentLimitExceeded", "You've reached the limit on the number of Amazon EBS volumes or network interfaces that can be attached to a single instance: %d.", maxAttachments)
}

// checkMapping refuses a mapping whose form is wrong. seen has the devices of the mappings before it.
func checkMapping(m types.BlockDeviceMapping, root string, seen map[string]bool) error {
	name := aws.ToString(m.DeviceName)
	switch {
	case name == "":
		return base.Missing("BlockDeviceMapping.DeviceName")
	case !validDevice(name):
		return badMapping("Invalid device name %s", name)
	case seen[name]:
		return badMapping("The device '%s' is used in more than one block-device mapping", name)
	case m.NoDevice != nil && name == root:
		return badMapping("The root device '%s' cannot be omitted", name)
	case m.NoDevice == nil && m.Ebs == nil && m.VirtualName == nil:
		return badMapping("The device '%s' must specify Ebs, NoDevice or VirtualName", name)
	}
	seen[name] = true
	if m.NoDevice != nil || m.Ebs == nil {
		return nil
	}
	if err := constants.Supports(m.Ebs, "DeleteOnTermination", "Iops", "SnapshotId", "Throughput", "VolumeSize", "VolumeType", "Encrypted", "KmsKeyId"); err != nil {
		return err
	}
	if err := keyWishOf(m.Ebs.Encrypted, m.Ebs.KmsKeyId).check(); err != nil {
		return err
	}
	if id := aws.ToString(m.Ebs.SnapshotId); id != "" {
		return base.CheckID("snap", id)
	}
	return nil
}

// checkVolume refuses a volume that cannot be made.
func checkVolume(d blockdevice.Volume) error {
	switch {
	case d.Snapshot.ID == "" && d.Shape.Size == nil:
		return base.Bad(base.CodeMissing, "The request must contain the parameter size or snapshotId")
	case d.Snapshot.ID != "" && d.Snapshot.Account == "":
		return base.NotFound(string(d.Snapshot.ID))
	case d.Snapshot.ID != "" && d.Snapshot.State != fsm.SnapshotCompleted:
		return base.Incomplete(d.Snapshot)
	}
	return shapeVolume(&fsm.Volume{Snapshot: d.Snapshot.ID}, d.Shape, d.Snapshot.Size)
}
