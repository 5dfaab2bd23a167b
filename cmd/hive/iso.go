package main

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"hive/vm/image"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"github.com/urfave/cli/v2"
)

// isoTag marks a snapshot as an ISO for this command and the console. Its value is the ISO's name.
const isoTag = "hive:iso"

func isoCommand() *cli.Command {
	return &cli.Command{
		Name: "iso", Category: categoryCompute, Usage: "install operating systems from ISO files",
		Subcommands: []*cli.Command{isoUploadCommand(), isoListCommand(), isoInstallCommand(), isoEjectCommand()},
	}
}

// isoAction returns the action of a command that takes n arguments and calls the target.
func isoAction(t *imageTarget, n int, run func(*cli.Context, imageClient) error) cli.ActionFunc {
	return func(c *cli.Context) error {
		if err := arguments(c, n, n); err != nil {
			return err
		}
		client, err := t.client(c)
		if err != nil {
			return err
		}
		return run(c, client)
	}
}

// listedISO is a row of `hive iso list`.
type listedISO struct {
	Snapshot string `json:"snapshot_id"`
	Name     string `json:"name"`
	Size     int64  `json:"size_gib"`
}

// isos lists the caller's ISOs by name.
func (i imageClient) isos(ctx context.Context) ([]listedISO, error) {
	all := []listedISO{}
	in := &ec2.DescribeSnapshotsInput{
		OwnerIds: []string{"self"}, Filters: []types.Filter{{Name: new("tag-key"), Values: []string{isoTag}}},
	}
	for pages := ec2.NewDescribeSnapshotsPaginator(i.ec2, in); pages.HasMorePages(); {
		page, err := pages.NextPage(ctx)
		if err != nil {
			return nil, err
		}
		for _, x := range page.Snapshots {
			iso := listedISO{Snapshot: aws.ToString(x.SnapshotId), Size: int64(aws.ToInt32(x.VolumeSize))}
			for _, tag := range x.Tags {
				if aws.ToString(tag.Key) == isoTag {
					iso.Name = aws.ToString(tag.Value)
				}
			}
			all = append(all, iso)
		}
	}
	slices.SortStableFunc(all, func(a, b listedISO) int { return cmp.Compare(a.Name, b.Name) })
	return all, nil
}

// isosNamed returns the ISOs with a name or a snapshot id.
func (i imageClient) isosNamed(ctx context.Context, name string) ([]listedISO, error) {
	all, err := i.isos(ctx)
	return slices.DeleteFunc(all, func(x listedISO) bool { return x.Name != name && x.Snapshot != name }), err
}

func isoListCommand() *cli.Command {
	var t imageTarget
	return &cli.Command{
		Name: "list", Usage: "list your ISOs", Flags: t.flags(),
		Description: "An ISO is a snapshot: delete it with `aws ec2 delete-snapshot`.\n" + imageTargetHelp + `
Examples:
  hive iso list`,
		Action: isoAction(&t, 0, func(c *cli.Context, client imageClient) error {
			list, err := client.isos(c.Context)
			if err != nil {
				return err
			}
			return outputOf(c).answer(list, func(w io.Writer) {
				row(w, "NAME", "SNAPSHOT", "SIZE")
				for _, x := range list {
					row(w, x.Name, x.Snapshot, fmt.Sprintf("%d GiB", x.Size))
				}
			})
		}),
	}
}

func isoUploadCommand() *cli.Command {
	var t imageTarget
	return &cli.Command{
		Name: "upload", Usage: "store an ISO file as a snapshot", ArgsUsage: "FILE",
		Description: imageTargetHelp + `
Examples:
  hive iso upload debian-13-netinst.iso
  hive iso upload virtio-win-0.1.271.iso --name virtio-win`,
		Flags: append([]cli.Flag{
			&cli.StringFlag{Name: "name", Usage: "`NAME` of the ISO (default: the file's name without its extension)"},
		}, t.flags()...),
		Action: isoAction(&t, 1, runISOUpload),
	}
}

func runISOUpload(c *cli.Context, client imageClient) error {
	file, err := os.Open(c.Args().First())
	if err != nil {
		return err
	}
	defer file.Close() //nolint:errcheck // only read
	size, err := isoSize(file)
	if err != nil {
		return fmt.Errorf("%s: %w", file.Name(), err)
	}
	d := image.RawDisk(file, size)
	iso := listedISO{Name: cmp.Or(c.String("name"), strings.TrimSuffix(d.Name, filepath.Ext(d.Name))), Size: d.GiB()}
	if have, err := client.isosNamed(c.Context, iso.Name); err != nil {
		return err
	} else if len(have) > 0 {
		return fmt.Errorf("ISO %s is already named %q: specify another --name", have[0].Snapshot, iso.Name)
	}
	out := outputOf(c)
	snapshots, _, err := client.upload(c.Context, out, &image.Machine{Disks: []*image.Disk{d}}, iso.Name)
	if err == nil {
		iso.Snapshot = snapshots[0]
		_, err = client.ec2.CreateTags(c.Context, &ec2.CreateTagsInput{
			Resources: []string{iso.Snapshot}, Tags: []types.Tag{{Key: new(isoTag), Value: &iso.Name}},
		})
	}
	if err != nil {
		return errors.Join(err, client.abandon(c.Context, snapshots...))
	}
	return out.answer(iso, func(w io.Writer) { fmt.Fprintln(w, iso.Snapshot) })
}

// isoSize returns the size of an ISO 9660 or UDF file, and rejects other and truncated files. The first volume
// descriptor is in sector 16. A primary one has the number of sectors at byte 80 (ECMA-119, 8.4).
func isoSize(file *os.File) (int64, error) {
	const sector = 2048
	var descriptor [84]byte
	if _, err := file.ReadAt(descriptor[:], 16*sector); err != nil && !errors.Is(err, io.EOF) {
		return 0, err
	}
	if id := string(descriptor[1:6]); id != "CD001" && id != "BEA01" {
		return 0, errors.New("not an ISO file: decompress it first, or use `hive image import` for a disk image")
	}
	size, err := file.Seek(0, io.SeekEnd)
	declared := int64(binary.LittleEndian.Uint32(descriptor[80:])) * sector
	if err == nil && descriptor[0] == 1 && size < declared {
		err = fmt.Errorf("the ISO is truncated to %d of %d bytes: download it again", size, declared)
	}
	return size, err
}
