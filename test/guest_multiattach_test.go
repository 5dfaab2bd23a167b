//go:build system

package test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
)

// volumeIsShared has both guests use one volume from their two nodes, while it grows, and while the owner's guest gives it up.
func volumeIsShared(t *testing.T, l *lab) {
	volume, devs := l.share(t, l.a.id, l.b.id)
	tell := func(from, to string, block int, text string) {
		t.Helper()
		l.on(t, from, fmt.Sprintf(`printf '%%-4095s\n' %s | dd of=%s bs=4096 seek=%d iflag=fullblock oflag=direct conv=notrunc 2>/dev/null`, text, devs[from], block))
		if got := l.on(t, to, fmt.Sprintf("dd if=%s bs=4096 skip=%d count=1 iflag=direct 2>/dev/null", devs[to], block)); strings.TrimSpace(got) != text {
			t.Errorf("%s reads %q where %s wrote %q", to, strings.TrimSpace(got), from, text)
		}
	}
	tell(l.a.id, l.b.id, 0, "first")
	tell(l.b.id, l.a.id, 0, "second")
	_, err := l.via(2).ModifyVolume(soon(t), &ec2.ModifyVolumeInput{VolumeId: &volume, Size: aws.Int32(5)})
	must(t, err)
	for id, dev := range devs {
		l.waitSh(t, id, "the new size", fmt.Sprintf("[ $(blockdev --getsize64 %s) = %d ]", dev, int64(5)<<30))
	}
	tell(l.b.id, l.a.id, 5<<18-1, "last")
	_, err = l.via(2).DetachVolume(soon(t), &ec2.DetachVolumeInput{VolumeId: &volume, InstanceId: &l.a.id})
	must(t, err)
	l.attachedTo(t, volume, l.b.id)
	tell(l.b.id, l.b.id, 1, "alone")
	l.detach(t, volume, l.b.id)
	_, err = l.via(2).DeleteVolume(soon(t), &ec2.DeleteVolumeInput{VolumeId: &volume})
	must(t, err)
}

// share attaches a new multi-attach volume to instances, and returns it with the device in each guest. The first one's node owns it.
func (l *lab) share(t *testing.T, instances ...string) (volume string, devs map[string]string) {
	t.Helper()
	volume = strings.TrimSpace(awsCLI(t, l.Nodes[1], l.k, "ec2", "create-volume", "--availability-zone", twoNodeZone, "--volume-type", "io2", "--size", "4",
		"--iops", "2000", "--multi-attach-enabled", "--query", "VolumeId", "--output", "text"))
	devs = map[string]string{}
	for n, id := range instances {
		_, err := l.via(2).AttachVolume(soon(t), &ec2.AttachVolumeInput{VolumeId: &volume, InstanceId: &id, Device: aws.String("/dev/sdm")})
		must(t, err)
		l.attachedTo(t, volume, instances[:n+1]...)
		devs[id] = l.deviceOf(t, volume, id)
	}
	return volume, devs
}

// attachedTo waits until a volume is attached to just these instances.
func (l *lab) attachedTo(t *testing.T, volume string, instances ...string) {
	t.Helper()
	waitFor(t, fmt.Sprint(volume, " attached to ", instances), func() error {
		out, err := l.via(2).DescribeVolumes(soon(t), &ec2.DescribeVolumesInput{VolumeIds: []string{volume}})
		if err != nil {
			return err
		}
		var got string
		for _, a := range out.Volumes[0].Attachments {
			got += *a.InstanceId + " " + string(a.State) + ";"
		}
		if got != strings.Join(instances, " attached;")+" attached;" {
			return fmt.Errorf("it has %s", got)
		}
		return nil
	})
}
