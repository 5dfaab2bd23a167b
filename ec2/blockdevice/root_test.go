package blockdevice

import (
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/fsm"
)

func TestEitherReservedNameConfiguresTheRoot(t *testing.T) {
	const sda1, xvda = "/dev/sda1", "/dev/xvda"
	type request = []types.BlockDeviceMapping
	ebs := func(device, snapshot string) types.BlockDeviceMapping {
		return types.BlockDeviceMapping{DeviceName: &device, Ebs: &types.EbsBlockDevice{SnapshotId: &snapshot}}
	}
	for name, c := range map[string]struct {
		root, data string // of the image
		asked      request
		want       string
	}{
		"xvda for sda1":           {sda1, "/dev/sdf", request{ebs(xvda, "")}, xvda},
		"sda1 for xvda":           {xvda, "/dev/sdf", request{ebs(sda1, "")}, sda1},
		"a data volume":           {sda1, "/dev/sdf", request{ebs("/dev/xvdb", "")}, sda1},
		"the request has both":    {sda1, "/dev/sdf", request{ebs(xvda, ""), ebs(sda1, "")}, sda1},
		"the image has both":      {sda1, xvda, request{ebs(xvda, "")}, sda1},
		"a snapshot is specified": {sda1, "/dev/sdf", request{ebs(xvda, "snap-a")}, sda1},
		"the device is omitted":   {sda1, "/dev/sdf", request{{DeviceName: new(xvda), NoDevice: new("")}}, sda1},
	} {
		image := fsm.Image{RootDevice: c.root, Mappings: []fsm.BlockMapping{{Device: c.root}, {Device: c.data}}}
		if got := RootDevice(image, c.asked); got != c.want {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}
