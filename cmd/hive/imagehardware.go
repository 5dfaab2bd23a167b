package main

import (
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"github.com/urfave/cli/v2"
)

const (
	virtio     = "virtio"
	busSATA    = "sata"
	modelE1000 = "e1000"
)

// hardwareOptions selects the devices of an image's instances.
type hardwareOptions struct{ diskBus, nicModel string }

func (h *hardwareOptions) flags() []cli.Flag {
	return []cli.Flag{
		&cli.StringFlag{Name: "disk-bus", Value: virtio, Destination: &h.diskBus,
			Usage: "`BUS` of the disks: virtio, or sata for a system without virtio drivers"},
		&cli.StringFlag{Name: "nic-model", Value: virtio, Destination: &h.nicModel,
			Usage: "`MODEL` of the network interfaces: virtio or e1000"},
	}
}

// check rejects before an upload what the registration would reject after it.
func (h hardwareOptions) check(arch string) error {
	switch {
	case h.diskBus != virtio && h.diskBus != busSATA:
		return usagef("invalid --disk-bus %q: expected virtio or sata", h.diskBus)
	case h.nicModel != virtio && h.nicModel != modelE1000:
		return usagef("invalid --nic-model %q: expected virtio or e1000", h.nicModel)
	case arch != "x86_64" && h.tags() != nil:
		return usagef("--disk-bus sata and --nic-model e1000 require x86_64: use virtio for %s", arch)
	}
	return nil
}

// tags returns the image tags that select the devices.
func (h hardwareOptions) tags() []types.TagSpecification {
	var tags []types.Tag
	if h.diskBus == busSATA {
		tags = append(tags, types.Tag{Key: new("hive:disk-bus"), Value: &h.diskBus})
	}
	if h.nicModel == modelE1000 {
		tags = append(tags, types.Tag{Key: new("hive:nic-model"), Value: &h.nicModel})
	}
	if tags == nil {
		return nil
	}
	return []types.TagSpecification{{ResourceType: types.ResourceTypeImage, Tags: tags}}
}
