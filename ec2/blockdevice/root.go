package blockdevice

import (
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/fsm"
)

// RootDevice returns the name of a launch's root device.
//
// EC2 reserves /dev/sda1 and /dev/xvda for the root, and configurations hard-code the one that their image has in AWS.
// If the local image has the other name, such a mapping would silently add an empty disk and leave the root
// unencrypted. So it configures the root, unless the request or the image shows that a second volume is meant.
func RootDevice(image fsm.Image, asked []types.BlockDeviceMapping) string {
	other, ok := map[string]string{"/dev/sda1": "/dev/xvda", "/dev/xvda": "/dev/sda1"}[image.RootDevice]
	if !ok || slices.ContainsFunc(image.Mappings, func(m fsm.BlockMapping) bool { return m.Device == other }) {
		return image.RootDevice
	}
	root := image.RootDevice
	for _, m := range asked {
		switch name := aws.ToString(m.DeviceName); {
		case name == image.RootDevice:
			return name
		case name == other && m.NoDevice == nil && m.Ebs != nil && aws.ToString(m.Ebs.SnapshotId) == "":
			root = other
		}
	}
	return root
}

// fitRoot enlarges a root volume that is too small for a published image. Configurations choose the size for the
// publisher's AMI, which can be smaller than the disk that the publisher offers for download.
func fitRoot(image fsm.Image, root string, volumes []Volume) {
	for i, x := range volumes {
		size := int64(aws.ToInt32(x.Shape.Size))
		own := slices.ContainsFunc(image.Mappings, func(m fsm.BlockMapping) bool { return m.Snapshot == x.Snapshot.ID })
		if x.Device == root && own && size > 0 && size < x.Snapshot.Size {
			volumes[i].Requested, volumes[i].Shape.Size = size, new(int32(x.Snapshot.Size))
		}
	}
}
