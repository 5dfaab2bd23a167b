package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"github.com/urfave/cli/v2"

	"hive/fsm"
)

func isoInstallCommand() *cli.Command {
	var t imageTarget
	var hardware hardwareOptions
	return &cli.Command{
		Name: "install", Usage: "launch an instance with an empty root volume and an ISO", ArgsUsage: "ISO",
		Description: `ISO is the name or snapshot ID of an uploaded ISO. Run the installer on the instance's Screen tab in
the web console. The instance boots from the ISO until its root volume is bootable.
` + imageTargetHelp + `
Examples:
  hive iso install debian-13-netinst --name web
  hive iso install windows-11 --drivers virtio-win --size 64 --secure-boot --tpm`,
		Flags: slices.Concat([]cli.Flag{
			&cli.StringFlag{Name: "name", Usage: "`NAME` of the instance"},
			&cli.StringFlag{Name: "drivers", Usage: "`ISO` for the second CD-ROM drive"},
			&cli.IntFlag{Name: "size", Value: 32, Usage: "size of the root volume in `GIB`"},
			&cli.StringFlag{Name: "type", Value: "t3.medium", Usage: "instance `TYPE`"},
			&cli.StringFlag{Name: "subnet", Usage: "subnet `ID` (default: one of the default VPC)"},
			&cli.StringSliceFlag{Name: "security-group", Usage: "security group `ID` (default: the VPC's default group)"},
			&cli.StringFlag{Name: "key-name", Usage: "`NAME` of a key pair, for a system that reads instance metadata"},
			&cli.StringFlag{Name: "boot-mode", Value: bootUEFI, Usage: "boot `MODE`: uefi or legacy-bios"},
			&cli.BoolFlag{Name: "tpm", Usage: "enable TPM 2.0; requires uefi"},
			&cli.BoolFlag{Name: "secure-boot", Usage: "enable Secure Boot with Microsoft's keys; requires uefi"},
		}, hardware.flags(), t.flags()),
		Action: isoAction(&t, 1, func(c *cli.Context, client imageClient) error {
			in, err := installerImage(c, hardware)
			if err != nil {
				return err
			}
			media, err := client.media(c.Context, c.Args().First(), c.String("drivers"))
			if err != nil {
				return err
			}
			in.BlockDeviceMappings = append(in.BlockDeviceMappings, media...)
			return launchInstaller(c, client, in)
		}),
	}
}

// installerImage returns the image that the flags describe, without its ISOs.
func installerImage(c *cli.Context, hardware hardwareOptions) (*ec2.RegisterImageInput, error) {
	boot, size := c.String("boot-mode"), c.Int("size")
	switch {
	case boot != bootUEFI && boot != bootBIOS:
		return nil, usagef("invalid --boot-mode %q: expected %s or %s", boot, bootUEFI, bootBIOS)
	case boot == bootBIOS && (c.Bool("tpm") || c.Bool("secure-boot")):
		return nil, usagef("--tpm and --secure-boot require boot mode %s", bootUEFI)
	case size < 1 || size > math.MaxInt32:
		return nil, usagef("invalid --size %d: expected a number of GiB, such as 32", size)
	}
	const root, arch = "/dev/sda1", "x86_64"
	empty := &types.EbsBlockDevice{VolumeSize: new(int32(size)), VolumeType: types.VolumeTypeGp3}
	in := &ec2.RegisterImageInput{
		Name: new("iso-installer-" + rand.Text()), Architecture: arch, BootMode: types.BootModeValues(boot),
		RootDeviceName: new(root), EnaSupport: new(true), TagSpecifications: hardware.tags(),
		BlockDeviceMappings: []types.BlockDeviceMapping{{DeviceName: new(root), Ebs: empty}},
	}
	if c.Bool("tpm") {
		in.TpmSupport = types.TpmSupportValuesV20
	}
	if c.Bool("secure-boot") {
		keys, err := microsoftKeys(arch)
		if err != nil {
			return nil, err
		}
		in.UefiData = &keys
	}
	return in, hardware.check(arch)
}

// media returns the mappings of ISOs to CD-ROM drives. An empty name leaves its drive empty.
func (i imageClient) media(ctx context.Context, names ...string) (out []types.BlockDeviceMapping, err error) {
	for drive, name := range names {
		if name == "" {
			continue
		}
		found, err := i.isosNamed(ctx, name)
		switch {
		case err != nil:
			return nil, err
		case len(found) == 0:
			return nil, fmt.Errorf("ISO %q not found: see `hive iso list`, or add it with `hive iso upload`", name)
		case len(found) > 1:
			return nil, fmt.Errorf("%d ISOs are named %q: specify a snapshot ID", len(found), name)
		}
		out = append(out, types.BlockDeviceMapping{
			DeviceName: new(fmt.Sprintf("/dev/sr%d", drive)),
			Ebs:        &types.EbsBlockDevice{SnapshotId: &found[0].Snapshot, VolumeType: types.VolumeTypeGp3},
		})
	}
	return out, nil
}

// launchInstaller launches an instance from an image that exists only for that call.
func launchInstaller(c *cli.Context, client imageClient, image *ec2.RegisterImageInput) (err error) {
	registered, err := client.ec2.RegisterImage(c.Context, image)
	if err != nil {
		return err
	}
	defer func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(c.Context), abandonWithin)
		defer cancel()
		if _, left := client.ec2.DeregisterImage(ctx, &ec2.DeregisterImageInput{ImageId: registered.ImageId}); left != nil {
			err = errors.Join(err, fmt.Errorf("deregister temporary image %s: %w", aws.ToString(registered.ImageId), left))
		}
	}()
	in := &ec2.RunInstancesInput{
		ImageId: registered.ImageId, InstanceType: types.InstanceType(c.String("type")),
		MinCount: aws.Int32(1), MaxCount: aws.Int32(1), KeyName: optional(c.String("key-name")),
		SubnetId: optional(c.String("subnet")), SecurityGroupIds: c.StringSlice("security-group"),
	}
	if name := c.String("name"); name != "" {
		tags := []types.Tag{{Key: new("Name"), Value: &name}}
		in.TagSpecifications = []types.TagSpecification{{ResourceType: types.ResourceTypeInstance, Tags: tags}}
	}
	launched, err := client.ec2.RunInstances(c.Context, in)
	if err != nil {
		return err
	}
	id, out := aws.ToString(launched.Instances[0].InstanceId), outputOf(c)
	out.say("run the installer on the instance's Screen tab in the web console, and then `hive iso eject %s`", id)
	return out.answer(map[string]string{"instance_id": id}, func(w io.Writer) { fmt.Fprintln(w, id) })
}

func isoEjectCommand() *cli.Command {
	var t imageTarget
	return &cli.Command{
		Name: "eject", Usage: "empty the CD-ROM drives of an instance", ArgsUsage: "INSTANCE", Flags: t.flags(),
		Description: `Detaches the volumes in the drives, and deletes those that would be deleted with the instance. The
uploaded ISOs remain.
` + imageTargetHelp + `
Examples:
  hive iso eject i-0123456789abcdef0`,
		Action: isoAction(&t, 1, runISOEject),
	}
}

func runISOEject(c *cli.Context, client imageClient) error {
	id := c.Args().First()
	found, err := client.ec2.DescribeInstances(c.Context, &ec2.DescribeInstancesInput{InstanceIds: []string{id}})
	if err != nil {
		return err
	}
	if len(found.Reservations) == 0 {
		return fmt.Errorf("instance %q not found", id)
	}
	ejected := []string{}
	for _, m := range found.Reservations[0].Instances[0].BlockDeviceMappings {
		if device := aws.ToString(m.DeviceName); fsm.IsCDROM(device) {
			if err := client.eject(c.Context, id, m.Ebs); err != nil {
				return fmt.Errorf("eject %s from %s: %w", aws.ToString(m.Ebs.VolumeId), device, err)
			}
			ejected = append(ejected, device)
		}
	}
	return outputOf(c).answer(map[string][]string{"ejected": ejected}, func(w io.Writer) {
		for _, device := range ejected {
			fmt.Fprintln(w, "ejected", device)
		}
		if len(ejected) == 0 {
			fmt.Fprintln(w, id, "has no ISO")
		}
	})
}

// ejectWithin is the time limit for the instance's node to release a medium.
const ejectWithin = 2 * time.Minute

func (i imageClient) eject(ctx context.Context, instance string, medium *types.EbsInstanceBlockDevice) error {
	_, err := i.ec2.DetachVolume(ctx, &ec2.DetachVolumeInput{VolumeId: medium.VolumeId, InstanceId: &instance})
	if err != nil || !aws.ToBool(medium.DeleteOnTermination) {
		return err
	}
	waiter := ec2.NewVolumeAvailableWaiter(i.ec2, func(o *ec2.VolumeAvailableWaiterOptions) {
		o.MinDelay, o.MaxDelay = time.Second, time.Second
	})
	in := &ec2.DescribeVolumesInput{VolumeIds: []string{aws.ToString(medium.VolumeId)}}
	if err := waiter.Wait(ctx, in, ejectWithin); err != nil {
		return err
	}
	_, err = i.ec2.DeleteVolume(ctx, &ec2.DeleteVolumeInput{VolumeId: medium.VolumeId})
	return err
}
