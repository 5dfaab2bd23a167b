package main

import (
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"github.com/urfave/cli/v2"

	"hive/fsm"
)

const (
	virtio     = "virtio"
	busSATA    = "sata"
	modelE1000 = "e1000"
)

// hardwareOptions selects the devices of an image's instances.
type hardwareOptions struct {
	diskBus, nicModel, seed string
	windows                 bool
}

func (h *hardwareOptions) flags() []cli.Flag {
	return []cli.Flag{
		&cli.StringFlag{Name: "disk-bus", Value: virtio, Destination: &h.diskBus,
			Usage: "`BUS` of the disks: virtio, or sata for a system without virtio drivers"},
		&cli.StringFlag{Name: "nic-model", Value: virtio, Destination: &h.nicModel,
			Usage: "`MODEL` of the network interfaces: virtio or e1000"},
		&cli.BoolFlag{Name: "windows", Destination: &h.windows, Usage: "give instances the Hyper-V enlightenments"},
		&cli.StringFlag{Name: "seed", Destination: &h.seed,
			Usage: "give instances a NoCloud seed disk for `PROGRAM`: cloud-init or nuageinit"},
	}
}

// check rejects before an upload what the registration would reject after it.
func (h hardwareOptions) check(arch string) error {
	switch {
	case h.diskBus != virtio && h.diskBus != busSATA:
		return usagef("invalid --disk-bus %q: expected virtio or sata", h.diskBus)
	case h.nicModel != virtio && h.nicModel != modelE1000:
		return usagef("invalid --nic-model %q: expected virtio or e1000", h.nicModel)
	case h.seed != "" && h.seed != fsm.SeedCloudInit && h.seed != fsm.SeedNuageinit:
		return usagef("invalid --seed %q: expected cloud-init or nuageinit", h.seed)
	case arch != "x86_64" && h.windows:
		return usagef("--windows requires x86_64: omit it for %s", arch)
	case arch != "x86_64" && (h.diskBus != virtio || h.nicModel != virtio):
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
	if h.windows {
		tags = append(tags, types.Tag{Key: new("hive:platform"), Value: new("windows")})
	}
	if h.seed != "" {
		tags = append(tags, types.Tag{Key: new("hive:seed"), Value: &h.seed})
	}
	if tags == nil {
		return nil
	}
	return []types.TagSpecification{{ResourceType: types.ResourceTypeImage, Tags: tags}}
}
