package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"

	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"github.com/urfave/cli/v2"

	"hive/vm/image"
)

func volumeCommand() *cli.Command {
	var o importOptions
	return &cli.Command{
		Name: "volume", Category: categoryCompute, Usage: "import data disks",
		Subcommands: []*cli.Command{{
			Name: "import", Usage: "import a disk file or a block device as a volume", ArgsUsage: "DISK",
			Description: `DISK has a format of "hive image import", and need not be bootable.
` + imageTargetHelp + `

Examples:
  hive volume import /dev/pve/vm-100-disk-1 --az eu-west-1a`,
			Flags: append(o.imageTarget.flags(),
				&cli.StringFlag{Name: "name", Usage: "`NAME` tag (default: the file's name)", Destination: &o.name},
				&cli.StringFlag{Name: "az", Usage: "availability `ZONE` (default: the first)"},
				&cli.StringFlag{Name: "scratch", Usage: "temporary `DIR` for a conversion", Destination: &o.scratch}),
			Action: func(c *cli.Context) error { return runVolumeImport(c, o) },
		}},
	}
}

type importedVolume struct {
	ID   string `json:"volume_id"`
	Sent int64  `json:"sent_bytes"`
}

func runVolumeImport(c *cli.Context, o importOptions) error {
	if err := arguments(c, 1, 1); err != nil {
		return err
	}
	client, err := o.client(c)
	if err != nil {
		return err
	}
	query := &ec2.DescribeAvailabilityZonesInput{}
	if c.IsSet("az") {
		query.ZoneNames = []string{c.String("az")}
	}
	zones, err := client.ec2.DescribeAvailabilityZones(c.Context, query)
	if err != nil || len(zones.AvailabilityZones) == 0 {
		return cmp.Or(err, usagef("the cluster has no zone %q", c.String("az")))
	}
	var done importedVolume
	var snapshots []string
	err = o.withMachine(c, func(m *image.Machine) (err error) {
		if len(m.Disks) > 1 {
			return usagef("the file has %d disks: use `hive instance import`", len(m.Disks))
		}
		name := cmp.Or(o.name, m.Disks[0].Name)
		if snapshots, done.Sent, err = client.upload(c.Context, outputOf(c), m, name); err != nil {
			return err
		}
		created, err := client.ec2.CreateVolume(c.Context, &ec2.CreateVolumeInput{
			SnapshotId: &snapshots[0], AvailabilityZone: zones.AvailabilityZones[0].ZoneName,
			VolumeType: types.VolumeTypeGp3, TagSpecifications: nameTag(types.ResourceTypeVolume, name),
		})
		if err == nil {
			done.ID = *created.VolumeId
		}
		return err
	})
	if err := errors.Join(err, client.abandon(c.Context, snapshots...)); err != nil {
		return err
	}
	return outputOf(c).answer(done, func(w io.Writer) { fmt.Fprintln(w, done.ID) })
}
