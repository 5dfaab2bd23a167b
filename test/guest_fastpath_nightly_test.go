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

	"hive/test/rig"
)

const (
	virtioHardware = `cat /proc/sys/kernel/random/boot_id /sys/bus/virtio/devices/*/features /sys/class/net/eth0/mtu
		ls /sys/class/net/eth0/queues /sys/block/vda/mq; md5sum /sys/bus/virtio/devices/*/../config`
	renewLease = "udhcpc -i eth0 -n -q -O mtu -O staticroutes -s /etc/udhcpc.sh >/dev/null 2>&1"
)

// Guests of the last release run on a network with jumbo frames. After an upgrade they migrate with the hardware that
// they have, and get queues and jumbo frames when they next start.
//
//hive:test guests 8m
func TestGuestsOfTheSecondReleaseKeepTheirHardwareUntilTheyStop(t *testing.T) {
	w := newNetwork(t, 3)
	for i := range w.n {
		w.ip("-n %s link set p%d mtu 9216", w.sw(), i)
		w.ip("-n %s link set eth0 mtu 9216", w.ns(i))
	}
	installed := filepath.Join(shortDir(t), "hive")
	install(t, release(t, "0.2.0"), installed)
	l := newLab(t, 3, func(o *rig.Options) { o.Bin, o.IPs, o.Wrap = installed, w.addrs(), w.wrap })
	imagesAndKeys(t, l)
	launched, err := l.via(1).RunInstances(soon(t), &ec2.RunInstancesInput{
		ImageId: &l.old, InstanceType: types.InstanceTypeT3Nano, KeyName: aws.String("lab"),
		MinCount: aws.Int32(2), MaxCount: aws.Int32(2),
		Placement: &types.Placement{AvailabilityZone: aws.String(twoNodeZone)},
	})
	must(t, err)
	a, b := *launched.Instances[0].InstanceId, *launched.Instances[1].InstanceId
	l.vpc = *launched.Instances[0].VpcId
	up := func() {
		l.running(t, a, b)
		l.booted(t, a)
		l.booted(t, b)
	}
	admin := func(args ...string) { mustHive(t, append(args, "--hive-dir", l.Nodes[0].Dir)...) }
	ping := func() {
		l.waitSh(t, a, "a large ping from each vCPU", fmt.Sprintf(
			"for cpu in 1 2; do taskset $cpu ping -c 1 -W 5 -s 8900 %s || exit; done",
			*l.describe(t, b).PrivateIpAddress))
	}
	migrate := func(before string) {
		admin("instance", "migrate", a)
		if after := l.on(t, a, renewLease+"; "+virtioHardware); after != before {
			t.Errorf("the hardware was\n%s\nand is\n%s", before, after)
		}
		ping()
	}
	hasMTU := func(mtu string) {
		l.waitSh(t, a, "the MTU "+mtu, renewLease+" && grep -x "+mtu+" /sys/class/net/eth0/mtu")
		ping()
	}
	up()
	released := l.on(t, a, virtioHardware)
	install(t, program(t), installed)
	admin("upgrade", "apply", "--yes")
	must(t, l.Ready(soon(t)))
	l.attach(t, l.newVolume(t, &ec2.CreateVolumeInput{Size: aws.Int32(1)}), b, "/dev/sdf") // without an I/O thread
	migrate(released)

	awsCLI(t, l.Nodes[0], l.k, "ec2", "stop-instances", "--instance-ids", a, b)
	awsCLI(t, l.Nodes[0], l.k, "ec2", "wait", "instance-stopped", "--instance-ids", a, b)
	awsCLI(t, l.Nodes[0], l.k, "ec2", "start-instances", "--instance-ids", a, b)
	up()
	hasMTU("9001")
	w.ip("-n %s link set eth0 mtu 4000", w.ns(1))
	hasMTU("3950")
	admin("cluster", "settings", "network.underlay-mtu=1500")
	hasMTU("1450")

	current := l.on(t, a, virtioHardware)
	if strings.Contains(released, "tx-1") || !strings.Contains(current, "tx-1") {
		t.Errorf("want a second queue only after the start:\n%s\n\n%s", released, current)
	}
	migrate(current)
	l.endLast(t, a, b)
}
