//go:build system && nightly

package test

import (
	"bytes"
	"context"
	"encoding/base64"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"hive/test/guest"
	"hive/test/rig"
)

// TestGuestIntegration runs user data and an application that were written for EC2 in a stock systemd guest.
//
//hive:test guests 10m
func TestGuestIntegration(t *testing.T) {
	l := newLab(t, 2, func(o *rig.Options) { o.Zones = 1 })
	n := l.Nodes[0]
	launch := l.integratedLaunch(t, guest.Debian(t))
	l.publish(t, "word", strings.NewReader("seen from inside"))
	config, err := os.ReadFile("testdata/integration.yaml")
	must(t, err)
	config = bytes.ReplaceAll(config, []byte("@PROGRAM@"), []byte(l.publish(t, "app", bytes.NewReader(sdkGuest(t)))))
	launch.BlockDeviceMappings = append(launch.BlockDeviceMappings,
		types.BlockDeviceMapping{DeviceName: aws.String("/dev/sdf"), Ebs: &types.EbsBlockDevice{VolumeSize: aws.Int32(1)}})
	id := l.bootCloudInit(t, launch, config)

	l.on(t, id, `set -ex; [ "$(findmnt -no SOURCE /data)" -ef /dev/sdf1 ]; [ /dev/xvda -ef /dev/vda ]`)
	for where, script := range map[string]string{
		"user data":      "cat /data/report",
		"a service":      "systemd-run --quiet --pipe app tools word",
		"an SSH command": "app tools word",
		"a login shell":  "su - -c 'app tools word'",
		"sudo":           "sudo app tools word",
	} {
		// Without the variable, the program would call Amazon.
		l.on(t, id, strings.Replace(script, "app tools word", "printenv AWS_ENDPOINT_URL", 1))
		if got := l.on(t, id, script); !strings.Contains(got, "/guest/"+id) || !strings.Contains(got, "seen from inside") {
			t.Errorf("the SDK in %s reports %s", where, got)
		}
	}

	// A running guest stays integrated, also on another node.
	_, err = hive(t, "cluster", "settings", "instances.guest-integration=false", "--hive-dir", n.Dir)
	must(t, err)
	_, err = hive(t, "instance", "migrate", id, "--hive-dir", n.Dir)
	must(t, err)
	for _, device := range []string{"/dev/xvdba", "/dev/xvdg", "/dev/sdg"} { // the last was an alias of the one before
		x, err := l.via(1).CreateVolume(soon(t), &ec2.CreateVolumeInput{
			AvailabilityZone: aws.String(twoNodeZone), Size: aws.Int32(1),
		})
		must(t, err)
		awsCLI(t, n, l.k, "ec2", "attach-volume", "--instance-id", id, "--volume-id", *x.VolumeId, "--device", device)
		link := "/dev/disk/by-id/nvme-Amazon_Elastic_Block_Store_" + strings.Replace(*x.VolumeId, "-", "", 1)
		l.waitSh(t, id, device, "[ "+device+" -ef "+link+" ]")
	}

	// Without nofail, the boot completes only if the name exists before the network does.
	l.on(t, id, `set -e; mkfs.ext4 -q /dev/xvdba; mkdir /later
		echo /dev/xvdba /later ext4 x-systemd.device-timeout=0 >>/etc/fstab
		touch /run/first-boot; systemd-run --quiet --on-active=2 systemctl reboot`)
	l.awaitSlowly(t, id, "[ ! -e /run/first-boot ]")
	l.on(t, id, `set -ex; mountpoint /data; mountpoint /later; [ ! /dev/sdg -ef /dev/xvdg ]
		grep -z AWS_ENDPOINT_URL /proc/$(systemctl show --value -p MainPID dbus)/environ
		systemctl stop hive-endpoint; ! grep -r AWS_ENDPOINT_URL /etc`)
	awsCLI(t, n, l.k, "ec2", "terminate-instances", "--instance-ids", id)
	l.gone(t, id)
}

//hive:test guests 10m
func TestAGuestWithDracutAndWithoutTheEC2DataSource(t *testing.T) {
	l := newLab(t, 1)
	n := l.Nodes[0]
	launch := l.integratedLaunch(t, guest.Seeded(t))
	awsCLI(t, n, l.k, "ec2", "create-tags", "--resources", *launch.ImageId, "--tags", "Key=hive:seed,Value=cloud-init")
	id := l.bootCloudInit(t, launch, []byte("#cloud-config\ndisable_root: false\nruncmd: [env >/root/env]\n"))
	t.Log(l.on(t, id, `set -ex; grep NoCloud /run/cloud-init/result.json; journalctl -b | grep 'Switching root'
		systemctl show-environment | grep ^AWS_ENDPOINT_URL=; grep ^AWS_ENDPOINT_URL= /etc/environment
		grep ^AWS_ENDPOINT_URL= /root/env; [ /dev/xvda -ef /dev/vda ]; hostname | grep ^ip-`))
	awsCLI(t, n, l.k, "ec2", "terminate-instances", "--instance-ids", id)
	l.gone(t, id)
}

// TestIntegrationReachesARMAndBIOSGuests checks what the other firmware passes on, in guests without systemd.
//
//hive:test guests 6m
func TestIntegrationReachesARMAndBIOSGuests(t *testing.T) {
	l := newLab(t, 1)
	n := l.Nodes[0]
	_, err := hive(t, "cluster", "settings", "instances.guest-integration=true", "--hive-dir", n.Dir)
	must(t, err)
	armImage(t, l)
	emulationIsChosen(t, l)
	bios := l.importImage(t, n, guest.Tiny(t), "bios", "legacy-bios")
	for kind, image := range map[string]string{"t4g.nano": l.uefi, "t2.nano": bios} {
		id := awsCLI(t, n, l.k, "ec2", "run-instances", "--image-id", image, "--instance-type", kind, "--key-name", "lab",
			"--query", "Instances[0].InstanceId", "--output", "text")
		l.vpc = *l.describe(t, id).VpcId
		l.booted(t, id)
		l.on(t, id, "grep -q hive_end /sys/firmware/dmi/entries/11-0/raw")
		if got := l.on(t, id, "set /sys vda\n"+contentOf(t, "../vm/integration/files/names.sh")); got != "sda xvda\n" {
			t.Errorf("the root volume of a %s has the names %q", kind, got)
		}
		awsCLI(t, n, l.k, "ec2", "terminate-instances", "--instance-ids", id)
		l.gone(t, id)
	}
}

// integratedLaunch turns guest integration on, and prepares the launch of a Debian guest whose role can read objects.
func (l *lab) integratedLaunch(t *testing.T, disk string) *ec2.RunInstancesInput {
	n := l.Nodes[0]
	_, err := hive(t, "cluster", "settings", "instances.guest-integration=true", "--hive-dir", n.Dir)
	must(t, err)
	cli := func(line string) string { return awsCLI(t, n, l.k, strings.Fields(line)...) }
	cli(`iam create-role --role-name guest --assume-role-policy-document
		{"Statement":[{"Effect":"Allow","Principal":{"Service":"ec2.amazonaws.com"},"Action":"sts:AssumeRole"}]}`)
	cli("iam attach-role-policy --role-name guest --policy-arn arn:aws:iam::aws:policy/AmazonS3ReadOnlyAccess")
	cli("iam create-instance-profile --instance-profile-name guest")
	cli("iam add-role-to-instance-profile --instance-profile-name guest --role-name guest")
	cli("s3 mb s3://tools")
	l.keyFile = filepath.Join(l.dir, "key")
	material := cli("ec2 create-key-pair --key-name lab --key-type ed25519 --query KeyMaterial --output text")
	must(t, os.WriteFile(l.keyFile, []byte(material+"\n"), 0o600))
	return &ec2.RunInstancesInput{
		ImageId: aws.String(l.importImage(t, n, disk, "debian", "uefi")), KeyName: aws.String("lab"),
		InstanceType: types.InstanceTypeT2Small, MinCount: aws.Int32(1), MaxCount: aws.Int32(1),
		IamInstanceProfile: &types.IamInstanceProfileSpecification{Name: aws.String("guest")},
		BlockDeviceMappings: []types.BlockDeviceMapping{
			{DeviceName: aws.String("/dev/sda1"), Ebs: &types.EbsBlockDevice{VolumeSize: aws.Int32(4)}},
		},
	}
}

// publish stores an object and returns the URL from which guests can download it.
func (l *lab) publish(t *testing.T, key string, body io.Reader) string {
	client, bucket := s3Client(l.Nodes[0], l.k), aws.String("tools")
	_, err := client.PutObject(t.Context(), &s3.PutObjectInput{Bucket: bucket, Key: &key, Body: body})
	must(t, err)
	inside := s3.New(client.Options(), func(o *s3.Options) { o.BaseEndpoint = aws.String("http://aws.internal") })
	signed, err := s3.NewPresignClient(inside, s3.WithPresignExpires(2*time.Hour)).
		PresignGetObject(soon(t), &s3.GetObjectInput{Bucket: bucket, Key: &key})
	must(t, err)
	return signed.URL
}

// bootCloudInit launches an instance and waits until cloud-init has applied the configuration without an error.
func (l *lab) bootCloudInit(t *testing.T, launch *ec2.RunInstancesInput, config []byte) string {
	launch.UserData = aws.String(base64.StdEncoding.EncodeToString(config))
	out, err := l.via(1).RunInstances(soon(t), launch)
	must(t, err)
	id := *out.Instances[0].InstanceId
	l.vpc = *out.Instances[0].VpcId
	l.running(t, id)
	l.awaitSlowly(t, id, "timeout 200 sh -c 'until [ -e /run/cloud-init/result.json ]; do sleep 3; done'")
	l.on(t, id, `grep -F '"errors": []' /run/cloud-init/result.json || ! tail -n 50 /var/log/cloud-init-output.log`)
	return id
}

// awaitSlowly is waitSh with time for systemd to boot under emulation on a busy host.
func (l *lab) awaitSlowly(t *testing.T, id, script string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 10*bootPatience)
	defer cancel()
	for tick := time.Tick(5 * time.Second); ; <-tick {
		_, err := l.ssh(t, l.Nodes[0], id, "root", l.keyFile, script)
		if err == nil {
			return
		}
		if ctx.Err() != nil {
			t.Fatal(err, awsCLI(t, l.Nodes[0], l.k, "ec2", "get-console-output", "--instance-id", id, "--output", "text"))
		}
	}
}
