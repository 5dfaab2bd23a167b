package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"github.com/urfave/cli/v2"

	"hive/internal/awscall"
	"hive/internal/download"
	"hive/node/admin"
	"hive/vm/image"
)

type importOptions struct {
	imageTarget
	hardware    hardwareOptions
	checksum    download.Checksum
	rootDevice  string
	described   string // the boot mode in the machine's description
	publication *admin.ImagePublication

	name, description, boot, arch, scratch string
	tpm, secure                            bool
	uefiData                               string // with --secure-boot
}

func imageImportCommand() *cli.Command {
	var o importOptions
	return &cli.Command{
		Name: "import", Usage: "import a disk file as an image", ArgsUsage: "FILE|URL [DISK...]",
		Description: `FILE is a block device, a raw, qcow2, vmdk, vhd, vhdx or vdi disk, or a machine as for "hive
instance import". All disks become the image's block devices. Formats other than raw may require
qemu-img and free space in --scratch. Zero blocks are skipped. The boot mode defaults to uefi if
the disk has an EFI system partition, and to legacy-bios otherwise.

The format and gzip, xz or zstd compression are detected from the content. This command downloads
an http or https URL itself. With --checksum, repeating it resumes a failed download.
` + imageTargetHelp + `
Examples:
  hive image import debian-12-generic-amd64.qcow2 --name debian-12
  hive image import debian-12-generic-amd64.qcow2 --name trusted --secure-boot --tpm
  hive image import https://example.com/os.raw.xz --name my-os --root-device-name /dev/xvda
  hive image import appliance.ova --name shop
  hive image import disk.raw --name mine --boot-mode legacy-bios --output json`,
		Flags:  append(o.flags(), publisherFlags()...),
		Action: func(c *cli.Context) error { return runImageImport(c, o) },
	}
}

func (o *importOptions) flags() []cli.Flag {
	return slices.Concat([]cli.Flag{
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
	}, o.hardware.flags(), o.imageTarget.flags())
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
	More  []string `json:"more_snapshot_ids,omitempty"`
	Notes []string `json:"notes,omitempty"` // what was not imported
}

func (o *importOptions) check(c *cli.Context) (err error) {
	if err := arguments(c, 1, math.MaxInt); err != nil {
		return err
	}
	switch {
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
	if c.IsSet("checksum") {
		if o.checksum, err = download.ParseChecksum(c.String("checksum")); err != nil {
			return usagef("%v", err)
		}
	}
	return o.hardware.check(o.arch)
}

// withMachine opens the command's arguments for use.
func (o *importOptions) withMachine(c *cli.Context, use func(*image.Machine) error) error {
	source, err := openSource(c.Context, outputOf(c), c.Args().First(), *o)
	if err != nil {
		return err
	}
	files := append([]string{source.file}, c.Args().Tail()...)
	m, err := openMachine(c.Context, outputOf(c), image.Opener{Scratch: source.temp, Stdin: c.App.Reader}, files...)
	if err == nil {
		err = errors.Join(use(m), m.Close())
	}
	return errors.Join(err, source.close())
}

func runImageImport(c *cli.Context, o importOptions) error {
	if err := o.check(c); err != nil {
		return err
	}
	if o.name == "" {
		return usagef("--name is required: specify a name for the image")
	}
	client, err := o.client(c)
	if err != nil {
		return err
	}
	if o.publication, err = publicationOf(c, client); err != nil {
		return err
	}
	if err := client.nameIsFree(c.Context, o.name); err != nil {
		return err
	}
	var done importedImage
	err = o.withMachine(c, func(m *image.Machine) (err error) {
		if !m.Packed { // an appliance keeps the defaults of ImportImage
			o.adopt(m.Hardware, c.IsSet)
		}
		done, err = importDisks(c.Context, client, outputOf(c), m, o)
		return err
	})
	if err != nil {
		return err
	}
	return outputOf(c).answer(done, func(w io.Writer) { fmt.Fprintln(w, done.ID) })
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

// bootMode returns the image's boot mode and the reason. It refuses a root disk that cannot boot.
func (o *importOptions) bootMode(root *image.Disk) (mode, why string, err error) {
	if root.Format != image.VMA {
		if err := checkDisk(root); err != nil {
			return "", "", fmt.Errorf("%s: %w", root.Name, err)
		}
	}
	switch {
	case o.boot != "":
		mode, why = o.boot, "set by --boot-mode"
	case o.described != "":
		mode, why = o.described, "as in the machine's description"
	default:
		mode, why, err = guessBoot(root, o.arch)
	}
	if err == nil && (o.tpm || o.secure) && mode != bootUEFI {
		err = usagef("--tpm and --secure-boot require boot mode %s, but this image uses %s: %s", bootUEFI, mode, why)
	}
	return mode, why, err
}

func importDisks(
	ctx context.Context, client imageClient, out output, m *image.Machine, o importOptions,
) (importedImage, error) {
	root := m.Disks[0]
	boot, why, err := o.bootMode(root)
	if err == nil && o.secure {
		o.uefiData, err = microsoftKeys(o.arch)
	}
	if err != nil {
		return importedImage{}, err
	}
	done := importedImage{Name: o.name, Size: root.GiB(), BootMode: boot, Arch: o.arch, TPM: o.tpm, SecureBoot: o.secure}
	out.say("%s: %d bytes, format %s, image size %d GiB, boot mode %s: %s",
		root.Name, root.Size, root.Format, done.Size, boot, why)
	snapshots, sent, err := client.upload(ctx, out, m, o.name)
	if err == nil {
		done.Snapshot, done.More, done.Sent = snapshots[0], snapshots[1:], sent
		done.Notes = slices.Concat(m.Notes, o.keepFirmware(m, boot))
		done.ID, err = client.register(ctx, done, o)
	}
	if err == nil && o.publication != nil {
		err = client.publish(ctx, done.ID, o.publication)
	}
	if err != nil {
		return done, errors.Join(err, client.abandon(ctx, snapshots...))
	}
	for _, note := range done.Notes {
		out.say("%s", note)
	}
	return done, nil
}

// keepFirmware carries the machine's UEFI variables over, and says what it cannot.
func (o *importOptions) keepFirmware(m *image.Machine, boot string) (notes []string) {
	if m.TPM {
		notes = append(notes, "The TPM's content was not imported: BitLocker will ask for its recovery key.")
	}
	if m.Variables != nil && boot == bootUEFI && !o.secure {
		var err error
		if o.uefiData, err = uefiDataOf(m.Variables); err != nil {
			notes = append(notes, fmt.Sprintf("The UEFI variables were not imported: %v.", err))
		}
	}
	return notes
}

func (i imageClient) register(ctx context.Context, x importedImage, o importOptions) (string, error) {
	root := o.rootDevice
	in := &ec2.RegisterImageInput{
		Name: &x.Name, Architecture: types.ArchitectureValues(x.Arch), BootMode: types.BootModeValues(x.BootMode),
		RootDeviceName: new(root), VirtualizationType: new("hvm"), EnaSupport: new(true),
		Description: optional(o.description), UefiData: optional(o.uefiData), TagSpecifications: o.hardware.tags(),
	}
	for n, snapshot := range append([]string{x.Snapshot}, x.More...) {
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

// abandon deletes the snapshots of an import.
func (i imageClient) abandon(ctx context.Context, snapshots ...string) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), abandonWithin)
	defer cancel()
	var all []error
	for _, id := range snapshots {
		if _, err := i.ec2.DeleteSnapshot(ctx, &ec2.DeleteSnapshotInput{SnapshotId: &id}); err != nil {
			all = append(all, fmt.Errorf("snapshot %s was left behind and must be deleted manually: %w", id, err))
		}
	}
	return errors.Join(all...)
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
