package ec2

import (
	"slices"
	"strings"

	"hive/ec2/base"
	"hive/ec2/blockdevice"
	"hive/fsm"
)

// EC2's API has no parameters for emulated devices, so these tags of an image's owner select them.
const (
	tagDiskBus  = "hive:disk-bus"
	tagNICModel = "hive:nic-model"
	tagPlatform = "hive:platform"
	tagSeed     = "hive:seed"
)

// hardwareValues has the values of each tag, the default first.
var hardwareValues = map[string][]string{
	tagDiskBus:  {"virtio", "sata"},
	tagNICModel: {"virtio", "e1000"},
	tagPlatform: {"linux", "windows"},
	tagSeed:     {"none", fsm.SeedCloudInit, fsm.SeedNuageinit},
}

// hardwareOf returns the devices that an image's tags select.
func hardwareOf(arch string, tags []fsm.Tag) (fsm.Hardware, error) {
	chosen := map[string]string{}
	for _, t := range tags {
		switch values := hardwareValues[t.Key]; {
		case values == nil || t.Value == values[0]:
		case !slices.Contains(values, t.Value):
			return fsm.Hardware{}, base.Invalid("Invalid value '%s' for the image tag %s. It must be %s or %s.",
				t.Value, t.Key, strings.Join(values[:len(values)-1], ", "), values[len(values)-1])
		case arch != base.ArchX86 && t.Key != tagSeed:
			return fsm.Hardware{}, base.Bad(base.CodeCombination,
				"The image tag %s=%s requires the architecture x86_64. Use %s for %s.", t.Key, t.Value, values[0], arch)
		default:
			chosen[t.Key] = t.Value
		}
	}
	return fsm.Hardware{
		SATA: chosen[tagDiskBus] != "", E1000: chosen[tagNICModel] != "", HyperV: chosen[tagPlatform] != "",
		Seed: chosen[tagSeed],
	}, nil
}

// imageHardware returns the devices of an image's instances. Its tags override the catalog.
func imageHardware(v *fsm.View, image fsm.Image) (fsm.Hardware, error) {
	tags := slices.Clone(fsm.TagsOf(v, string(image.ID)))
	if p := image.Publisher; p != nil && p.Seed != "" {
		tags = joinTags(tags, []fsm.Tag{{Key: tagSeed, Value: p.Seed}})
	}
	return hardwareOf(image.Arch, tags)
}

// inheritHardware returns the tags of a new image: the requested ones, and those for its source's devices that the
// request does not override.
func inheritHardware(arch string, tags []fsm.Tag, source fsm.Hardware) ([]fsm.Tag, error) {
	if source.SATA {
		tags = joinTags(tags, []fsm.Tag{{Key: tagDiskBus, Value: "sata"}})
	}
	if source.E1000 {
		tags = joinTags(tags, []fsm.Tag{{Key: tagNICModel, Value: "e1000"}})
	}
	if source.HyperV {
		tags = joinTags(tags, []fsm.Tag{{Key: tagPlatform, Value: "windows"}})
	}
	if source.Seed != "" {
		tags = joinTags(tags, []fsm.Tag{{Key: tagSeed, Value: source.Seed}})
	}
	if len(tags) > fsm.MaxResourceTags {
		return nil, base.TagLimit()
	}
	_, err := hardwareOf(arch, tags)
	return tags, err
}

// checkHardwareTags refuses tags that would keep one of an account's images from launching.
func checkHardwareTags(v *fsm.View, add *fsm.AddTags) error {
	for _, id := range add.Resources {
		if image, ok := fsm.Images.Get(v, fsm.ImageID(id)); ok && image.Account == add.Account {
			if _, err := hardwareOf(image.Arch, add.Tags); err != nil {
				return err
			}
		}
	}
	return nil
}

// launchHardware returns the devices of the instances of a launch.
func launchHardware(v *fsm.View, image fsm.Image, volumes []blockdevice.Volume) (fsm.Hardware, error) {
	h, err := imageHardware(v, image)
	h.CDROM = slices.ContainsFunc(volumes, func(x blockdevice.Volume) bool { return fsm.IsCDROM(x.Device) })
	if err == nil && h.CDROM {
		err = checkCDROM(v, image.Arch)
	}
	return h, err
}

// checkCDROM refuses a CD-ROM drive where it cannot work.
func checkCDROM(v *fsm.View, arch string) error {
	if arch != base.ArchX86 {
		return base.Bad(base.CodeCombination,
			"CD-ROM drives require the architecture x86_64. Import a disk image for %s.", arch)
	}
	if !fsm.LevelReached(v, 3) { // an older node would attach the medium as a disk
		return base.Bad(base.CodeUnsupported, "CD-ROM drives are not available until all nodes are upgraded.")
	}
	return nil
}

// checkBootSource refuses an image with nothing to boot. The root volume of an installer with an ISO can be empty.
func checkBootSource(v *fsm.View, image fsm.Image) error {
	var hasRoot, boots bool
	for _, m := range image.Mappings {
		root, cdrom := m.Device == image.RootDevice, fsm.IsCDROM(m.Device)
		if err := checkCDROM(v, image.Arch); cdrom && err != nil {
			return err
		}
		hasRoot, boots = hasRoot || root, boots || (root || cdrom) && m.Snapshot != ""
	}
	if !hasRoot || !boots {
		return badMapping("No root snapshot specified in device mapping: the root device is %s.", image.RootDevice)
	}
	return nil
}

// checkHotPlug refuses to attach or detach a volume that the instance can only get or release while it is stopped.
func checkHotPlug(i fsm.Instance, device string) error {
	switch {
	case !i.Runs() || i.Hardware.HotPlugs(device):
		return nil
	case fsm.IsCDROM(device):
		return base.Bad("IncorrectState",
			"Instance '%s' has no CD-ROM drives. Stop it before you attach its first ISO.", i.ID)
	}
	return base.Bad("IncorrectState", "Instance '%s' has SATA disks, which cannot be hot-plugged. Stop it first.", i.ID)
}
