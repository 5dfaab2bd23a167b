//go:build system && nightly

package test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/test/guest"
	"hive/test/rig"
)

// TestAnARMGuestHasAWholeLife imports an image for arm64 as AWS does, and has its guest reboot, move to another node, stop and start.
//
//hive:test guests 8m
func TestAnARMGuestHasAWholeLife(t *testing.T) {
	l := newLab(t, 2, func(o *rig.Options) { o.Zones = 1 })
	for _, n := range l.Nodes {
		_, err := hive(t, "config", "emulate=arm64", "--hive-dir", n.Dir)
		must(t, err)
	}
	must(t, l.Stop(soon(t)))
	must(t, l.StartAll(soon(t)))
	armImage(t, l)
	l.uefi = importedARM(t, l)
	armBoots(t, l)
	armDevices(t, l)
	id := l.a.id
	boot := strings.TrimSpace(l.on(t, id, bootID))
	awsCLI(t, l.Nodes[0], l.k, "ec2", "reboot-instances", "--instance-ids", id)
	l.waitSh(t, id, "another boot", `[ "$(`+bootID+`)" != "`+boot+`" ]`)

	boot = l.on(t, id, bootID)
	to := l.Nodes[0]
	if l.nodes(t)[id] == to {
		to = l.Nodes[1]
	}
	_, err := hive(t, "instance", "migrate", id, "--to", to.Name, "--hive-dir", to.Dir)
	must(t, err)
	if now := l.nodes(t)[id]; now != to || l.on(t, id, bootID) != boot {
		t.Errorf("it is on %s, and has booted there", now.Name)
	}

	armStops(t, l)
	awsCLI(t, l.Nodes[0], l.k, "ec2", "start-instances", "--instance-ids", id)
	l.running(t, id)
	l.booted(t, id)
	if out := l.on(t, id, "cat /root/kept /var/lib/mark"); out != "kept\nmark\n" {
		t.Errorf("after stop and start: %q", out)
	}
	l.terminateAll(t)
}

// armDevices plugs a volume and an interface into the running guest, and unplugs the volume.
func armDevices(t *testing.T, l *lab) {
	volume := l.newVolume(t, &ec2.CreateVolumeInput{Size: aws.Int32(1)})
	dev := l.attach(t, volume, l.a.id, "/dev/sdf")
	l.on(t, l.a.id, "echo there >"+dev+" && sync")
	made, err := l.via(1).CreateNetworkInterface(soon(t), &ec2.CreateNetworkInterfaceInput{SubnetId: l.describe(t, l.a.id).SubnetId})
	must(t, err)
	l.attachInterface(t, *made.NetworkInterface, l.a.id)
	l.netDevice(t, l.a.id, *made.NetworkInterface.MacAddress)
	l.detach(t, volume, l.a.id)
	l.waitSh(t, l.a.id, "the device gone", "[ ! -e "+dev+" ]")
}

// importedARM imports the image by ImportImage from an object, and returns its id.
func importedARM(t *testing.T, l *lab) string {
	t.Helper()
	disk := filepath.Join(l.dir, "disk.vmdk")
	_, err := command(t, nil, "qemu-img", "convert", "-O", "vmdk", "-o", "subformat=streamOptimized", guest.TinyARM(t), disk)
	must(t, err)
	awsCLI(t, l.Nodes[0], l.k, "s3", "mb", "s3://images")
	awsCLI(t, l.Nodes[0], l.k, "s3", "cp", "--no-progress", disk, "s3://images/disk.vmdk")
	task, err := l.via(1).ImportImage(soon(t), &ec2.ImportImageInput{
		Architecture:   aws.String("arm64"),
		DiskContainers: []types.ImageDiskContainer{{Format: aws.String("VMDK"), UserBucket: &types.UserBucket{S3Bucket: aws.String("images"), S3Key: aws.String("disk.vmdk")}}},
	})
	must(t, err)
	var image types.Image
	waitFor(t, "the image imported", func() error {
		tasks, err := l.via(2).DescribeImportImageTasks(soon(t), &ec2.DescribeImportImageTasksInput{ImportTaskIds: []string{*task.ImportTaskId}})
		if err != nil {
			return err
		}
		if x := tasks.ImportImageTasks[0]; aws.ToString(x.Status) != "completed" {
			return fmt.Errorf("%s: %s", aws.ToString(x.Status), aws.ToString(x.StatusMessage))
		}
		out, err := l.via(2).DescribeImages(soon(t), &ec2.DescribeImagesInput{ImageIds: []string{*tasks.ImportImageTasks[0].ImageId}})
		if err == nil {
			image = out.Images[0]
		}
		return err
	})
	if image.Architecture != types.ArchitectureValuesArm64 || image.BootMode != types.BootModeValuesUefi {
		t.Errorf("%s is for %s and boots by %q", *image.ImageId, image.Architecture, image.BootMode)
	}
	return *image.ImageId
}
