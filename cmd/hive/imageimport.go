package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ebs"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"github.com/urfave/cli/v2"

	"hive/internal/awscall"
	"hive/internal/download"
	"hive/node/admin"
)

type importOptions struct {
	imageTarget
	hardware    hardwareOptions
	checksum    download.Checksum
	rootDevice  string
	publication *admin.ImagePublication

	name, description, boot, arch, scratch string
	tpm, secure                            bool
	uefiData                               string // with --secure-boot
}

func imageImportCommand() *cli.Command {
	var o importOptions
	return &cli.Command{
		Name: "import", Usage: "import a disk file as an image", ArgsUsage: "FILE|URL",
		Description: `FILE is a raw, qcow2, vmdk, vhd, vhdx or vdi disk, or an .ova appliance, whose disks become the
image's block devices. Formats other than raw require qemu-img and free space in --scratch. Zero
blocks are skipped. The boot mode defaults to uefi if the disk has an EFI system partition, and
to legacy-bios otherwise.

The format and gzip, xz or zstd compression are detected from the content. This command downloads
an http or https URL itself. With --checksum, repeating it resumes a failed download.
` + imageTargetHelp + `
Examples:
  hive image import debian-12-generic-amd64.qcow2 --name debian-12
  hive image import debian-12-generic-amd64.qcow2 --name trusted --secure-boot --tpm
  hive image import https://example.com/os.raw.xz --name my-os --root-device-name /dev/xvda
  hive image import appliance.ova --name shop
  hive image import disk.raw --name mine --boot-mode legacy-bios --output json`,
		Flags: slices.Concat([]cli.Flag{
			&cli.StringFlag{Name: "name", Usage: "`NAME` of the image", Destination: &o.name},
			&cli.StringFlag{Name: "description", Usage: "description `TEXT` for the image", Destination: &o.description},
			&cli.StringFlag{Name: "boot-mode", Usage: "boot `MODE`: uefi or legacy-bios (default: auto-detected)",
				Destination: &o.boot},
			&cli.StringFlag{Name: "arch", Value: "x86_64", Usage: "`ARCHITECTURE`: x86_64 or arm64", Destination: &o.arch},
			&cli.BoolFlag{Name: "tpm", Usage: "enable TPM 2.0 for the image's instances; requires uefi", Destination: &o.tpm},
			&cli.BoolFlag{Name: "secure-boot",
				Usage:       "enable Secure Boot with the keys of Microsoft and this host's distribution; requires uefi",
				Destination: &o.secure},
			&cli.StringFlag{Name: "scratch",
				Usage: "temporary `DIR` for the conversion (default: the system's temporary directory)", Destination: &o.scratch},
			&cli.StringFlag{Name: "checksum", Usage: "expected `DIGEST` of the file: sha256:HEX or sha512:HEX"},
			&cli.StringFlag{Name: "root-device-name", Value: "/dev/sda1", Usage: "root `DEVICE`: /dev/sda1 or /dev/xvda",
				Destination: &o.rootDevice},
		}, o.hardware.flags(), publisherFlags(), o.imageTarget.flags()),
		Action: func(c *cli.Context) error { return runImageImport(c, o) },
	}
}

// importedImage is the answer of `hive image import`.
type importedImage struct {
	ID         string `json:"image_id"`
	Name       string `json:"name"`
	Snapshot   string `json:"snapshot_id"`
	Size       int64  `json:"size_gib"`
	BootMode   string `json:"boot_mode"`
	Arch       string `json:"architecture"`
	Sent       int64  `json:"sent_bytes"`
	TPM        bool   `json:"tpm,omitempty"`
	SecureBoot bool   `json:"secure_boot,omitempty"`
	// More are the snapshots of an appliance's further disks.
	More []string `json:"more_snapshot_ids,omitempty"`
}

// snapshots returns the snapshots that were begun, that of the root disk first.
func (x importedImage) snapshots() (all []string) {
	if x.Snapshot != "" {
		all = append(all, x.Snapshot)
	}
	return append(all, x.More...)
}

func runImageImport(c *cli.Context, o importOptions) error {
	if err := arguments(c, 1, 1); err != nil {
		return err
	}
	switch {
	case o.name == "":
		return usagef("--name is required: specify a name for the image")
	case o.rootDevice != "/dev/sda1" && o.rootDevice != "/dev/xvda":
		return usagef("invalid --root-device-name %q: expected /dev/sda1 or /dev/xvda", o.rootDevice)
	case o.arch != "x86_64" && o.arch != "arm64":
		return usagef("invalid --arch %q: expected x86_64 or arm64", o.arch)
	case o.boot != "" && o.boot != bootUEFI && o.boot != bootBIOS:
		return usagef("invalid --boot-mode %q: expected %s or %s", o.boot, bootUEFI, bootBIOS)
	case o.boot == bootBIOS && o.arch == "arm64":
		return usagef("invalid --boot-mode %s: arm64 requires %s", bootBIOS, bootUEFI)
	case o.boot == bootBIOS && (o.tpm || o.secure):
		return usagef("--tpm and --secure-boot require boot mode %s", bootUEFI)
	}
	if err := o.hardware.check(o.arch); err != nil {
		return err
	}
	if o.secure {
		var err error
		if o.uefiData, err = microsoftKeys(o.arch); err != nil {
			return err
		}
	}
	client, err := o.client(c)
	if err != nil {
		return err
	}
	if o.publication, err = publicationOf(c, client); err != nil {
		return err
	}
	if c.IsSet("checksum") {
		if o.checksum, err = download.ParseChecksum(c.String("checksum")); err != nil {
			return usagef("%v", err)
		}
	}
	out := outputOf(c)
	if err := client.nameIsFree(c.Context, o.name); err != nil {
		return err
	}
	source, err := openSource(c.Context, out, c.Args().First(), o)
	if err != nil {
		return err
	}
	disks, err := openDisks(c.Context, out, source.file, o.scratch)
	if err != nil {
		return errors.Join(err, source.close())
	}
	done, err := importDisks(c.Context, client, out, disks, o)
	if err := errors.Join(err, disks.close(), source.close()); err != nil {
		return err
	}
	return out.answer(done, func(w io.Writer) { fmt.Fprintln(w, done.ID) })
}

// nameIsFree rejects a name in use before the upload. Otherwise the registration would fail at the end.
func (i imageClient) nameIsFree(ctx context.Context, name string) error {
	have, err := i.ownImages(ctx, name)
	if err == nil && len(have) > 0 {
		return fmt.Errorf("image %s is already named %q: choose another name, or deregister that image", have[0].ID, name)
	}
	return err
}

// ownImages lists the caller's images with exactly that name.
func (i imageClient) ownImages(ctx context.Context, name string) ([]listedImage, error) {
	literal := strings.NewReplacer(`\`, `\\`, `*`, `\*`, `?`, `\?`).Replace(name)
	filters := []types.Filter{{Name: new("name"), Values: []string{literal}}}
	return i.images(ctx, ec2.DescribeImagesInput{Owners: []string{"self"}, Filters: filters})
}

func importDisks(ctx context.Context, client imageClient, out output, disks disks, o importOptions) (importedImage, error) {
	boot, why, root := o.boot, "set by --boot-mode", disks.all[0]
	if boot == "" {
		var err error
		if boot, why, err = guessBoot(root.file, o.arch); err != nil {
			return importedImage{}, err
		}
	}
	if (o.tpm || o.secure) && boot != bootUEFI {
		return importedImage{}, usagef("--tpm and --secure-boot require boot mode %s, but this image uses %s: %s",
			bootUEFI, boot, why)
	}
	done := importedImage{Name: o.name, Size: root.gib(), BootMode: boot, Arch: o.arch, TPM: o.tpm, SecureBoot: o.secure}
	out.say("%s: %d bytes, format %s, image size %d GiB, boot mode %s: %s",
		root.name, root.size, root.format, done.Size, boot, why)
	err := client.uploadAll(ctx, out, disks, &done)
	if err == nil {
		done.ID, err = client.register(ctx, done, o)
	}
	if err == nil && o.publication != nil {
		err = client.publish(ctx, done.ID, o.publication)
	}
	if err != nil {
		for _, snapshot := range done.snapshots() {
			err = errors.Join(err, client.abandon(ctx, snapshot))
		}
	}
	return done, err
}

// uploadAll makes a snapshot of each disk.
func (i imageClient) uploadAll(ctx context.Context, out output, disks disks, done *importedImage) error {
	for n, d := range disks.all {
		snapshot, err := i.startSnapshot(ctx, d, done.Name)
		if err != nil {
			return err
		}
		if n == 0 {
			done.Snapshot = snapshot
		} else {
			done.More = append(done.More, snapshot)
		}
		sent, err := i.upload(ctx, out, d, snapshot)
		if err != nil {
			return err
		}
		done.Sent += sent
	}
	return nil
}

func (i imageClient) startSnapshot(ctx context.Context, d *disk, name string) (string, error) {
	started, err := i.ebs.StartSnapshot(ctx, &ebs.StartSnapshotInput{
		VolumeSize: new(d.gib()), Description: new("Imported from " + d.name + " as " + name),
	})
	if err != nil {
		return "", err
	}
	return aws.ToString(started.SnapshotId), nil
}

func (i imageClient) register(ctx context.Context, x importedImage, o importOptions) (string, error) {
	root := o.rootDevice
	in := &ec2.RegisterImageInput{
		Name: &x.Name, Architecture: types.ArchitectureValues(x.Arch), BootMode: types.BootModeValues(x.BootMode),
		RootDeviceName: new(root), VirtualizationType: new("hvm"), EnaSupport: new(true),
		Description: optional(o.description), UefiData: optional(o.uefiData), TagSpecifications: o.hardware.tags(),
	}
	for n, snapshot := range x.snapshots() {
		device := root
		if n > 0 {
			device = "/dev/sd" + string(rune('e'+n)) // from /dev/sdf on, as ImportImage names them
		}
		disk := &types.EbsBlockDevice{SnapshotId: &snapshot, VolumeType: types.VolumeTypeGp3, DeleteOnTermination: new(true)}
		in.BlockDeviceMappings = append(in.BlockDeviceMappings, types.BlockDeviceMapping{DeviceName: &device, Ebs: disk})
	}
	if x.TPM {
		in.TpmSupport = types.TpmSupportValuesV20
	}
	registered, err := i.ec2.RegisterImage(ctx, in)
	if err == nil {
		return aws.ToString(registered.ImageId), nil
	}
	var refused *awscall.Error
	if errors.As(err, &refused) && refused.Code == "InvalidAMIName.Duplicate" {
		// The answer of an earlier attempt may have been lost. Then the image with that name and this snapshot is
		// ours.
		have, look := i.ownImages(ctx, x.Name)
		if look == nil && len(have) == 1 && have[0].Snapshot == x.Snapshot {
			return have[0].ID, nil
		}
	}
	return "", err
}

// abandonWithin is the time limit for removing the snapshot after a failure or an interruption.
const abandonWithin = 20 * time.Second

// abandon deletes the snapshot of an import that has failed.
func (i imageClient) abandon(ctx context.Context, snapshot string) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), abandonWithin)
	defer cancel()
	if _, err := i.ec2.DeleteSnapshot(ctx, &ec2.DeleteSnapshotInput{SnapshotId: &snapshot}); err != nil {
		return fmt.Errorf("incomplete snapshot %s was left behind and must be deleted manually: %w", snapshot, err)
	}
	return nil
}

// showPercent updates the bar at each percent. Without a terminal it prints a line every ten percent.
func showPercent(bar *progress, what string, done, total int64) {
	percent := 100
	if total > 0 {
		percent = int(done * 100 / total)
	}
	if bar.bar != nil {
		bar.show(percent, "%s", what)
		return
	}
	bar.show(percent, "%s: %d %%", what, percent/10*10)
}
