package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"regexp"
	"slices"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"github.com/urfave/cli/v2"

	"hive/ec2/instancetype"
	"hive/internal/awscall"
	"hive/internal/words"
	"hive/vm/image"
)

func instanceImportCommand() *cli.Command {
	var o importOptions
	return &cli.Command{
		Name: "import", Usage: "move a virtual machine from Proxmox, VMware or VirtualBox", ArgsUsage: "FILE [DISK...]",
		Description: `FILE is a Proxmox backup (.vma, or - for standard input), a Proxmox .conf file followed by its
disks, a .vmx, .ovf or .ova file, or a root disk. The instance gets all disks, the firmware, and the
smallest type with enough vCPUs and memory. It starts at once, from an image that is kept.
` + imageTargetHelp + `

Examples:
  hive instance import vzdump-qemu-100.vma.zst
  hive instance import web/web.vmx --subnet subnet-0123456789abcdef0
  hive instance import /dev/vg/root /dev/vg/data --name db --type m5.large`,
		Flags: append(o.flags(),
			&cli.StringFlag{Name: "type", Usage: "instance `TYPE` (default: from the machine's description)"},
			&cli.StringFlag{Name: "subnet", Usage: "`ID` of the subnet (default: in the default VPC)"},
			&cli.StringSliceFlag{Name: "security-group", Usage: "`ID` of a security group; can be repeated"},
			&cli.StringFlag{Name: "key-name", Usage: "`NAME` of a key pair, for a system with cloud-init"}),
		Action: func(c *cli.Context) error { return runInstanceImport(c, o) },
	}
}

type importedInstance struct {
	ID    string        `json:"instance_id"`
	Type  string        `json:"instance_type"`
	Image importedImage `json:"image"`
}

func runInstanceImport(c *cli.Context, o importOptions) error {
	if err := o.check(c); err != nil {
		return err
	}
	client, err := o.client(c)
	if err != nil {
		return err
	}
	in := &ec2.RunInstancesInput{
		MinCount: aws.Int32(1), MaxCount: aws.Int32(1), SubnetId: optional(c.String("subnet")),
		SecurityGroupIds: c.StringSlice("security-group"), KeyName: optional(c.String("key-name")),
	}
	if err := checkReferences(c.Context, client.ec2, in); err != nil {
		return err
	}
	var done importedInstance
	var name string
	err = o.withMachine(c, func(m *image.Machine) (err error) {
		if done.Type, err = typeFor(m.Hardware, o.arch, c.String("type")); err != nil {
			return err
		}
		name = fmt.Sprintf("%.100s", cmp.Or(o.name, m.Name, m.Disks[0].Name))
		o.name = regexp.MustCompile(`[^\w.-]`).ReplaceAllString(name, "-") + time.Now().UTC().Format("-20060102-150405")
		o.adopt(m.Hardware, c.IsSet)
		done.Image, err = importDisks(c.Context, client, outputOf(c), m, o)
		return err
	})
	if err != nil {
		return err
	}
	in.ImageId, in.InstanceType = &done.Image.ID, types.InstanceType(done.Type)
	in.TagSpecifications = nameTag(types.ResourceTypeInstance, name)
	launched, err := client.ec2.RunInstances(c.Context, in)
	if err != nil {
		return fmt.Errorf("the machine was imported as %s, but cannot start: %w: launch that image with "+
			"`aws ec2 run-instances`", done.Image.ID, err)
	}
	done.ID = *launched.Instances[0].InstanceId
	outputOf(c).say("Launched a %s with %s.", done.Type, words.Plural(1+len(done.Image.More), "volume"))
	return outputOf(c).answer(done, func(w io.Writer) { fmt.Fprintln(w, done.ID) })
}

func nameTag(of types.ResourceType, name string) []types.TagSpecification {
	return []types.TagSpecification{{ResourceType: of, Tags: []types.Tag{{Key: new("Name"), Value: &name}}}}
}

// checkReferences finds a typing error before the upload, which can take hours.
func checkReferences(ctx context.Context, api *ec2.Client, in *ec2.RunInstancesInput) (err error) {
	if in.SubnetId != nil {
		_, err = api.DescribeSubnets(ctx, &ec2.DescribeSubnetsInput{SubnetIds: []string{*in.SubnetId}})
	}
	if err == nil && len(in.SecurityGroupIds) > 0 {
		_, err = api.DescribeSecurityGroups(ctx, &ec2.DescribeSecurityGroupsInput{GroupIds: in.SecurityGroupIds})
	}
	if err == nil && in.KeyName != nil {
		_, err = api.DescribeKeyPairs(ctx, &ec2.DescribeKeyPairsInput{KeyNames: []string{*in.KeyName}})
	}
	return awscall.Ignore(err, "UnauthorizedOperation")
}

// typeFor returns the requested instance type, or the one with the least memory that is large enough.
func typeFor(h image.Hardware, arch, requested string) (string, error) {
	if requested != "" {
		if t, ok := instancetype.Named(requested); !ok || t.Arch != arch {
			return "", usagef("invalid --type %q: expected an instance type for %s", requested, arch)
		}
		return requested, nil
	}
	const undescribedMiB = 2048
	fitting := slices.DeleteFunc(slices.Collect(instancetype.All()), func(t instancetype.Type) bool {
		return t.Arch != arch || t.GPUs > 0 || !t.Current || t.VCPUs < h.VCPUs || t.Memory < cmp.Or(h.MemoryMiB, undescribedMiB)
	})
	if len(fitting) == 0 {
		return "", usagef("no instance type has %d vCPUs and %d MiB: specify --type", h.VCPUs, h.MemoryMiB)
	}
	return slices.MinFunc(fitting, func(a, b instancetype.Type) int {
		return cmp.Or(cmp.Compare(a.Memory, b.Memory), cmp.Compare(a.VCPUs, b.VCPUs), cmp.Compare(a.Name, b.Name))
	}).Name, nil
}
