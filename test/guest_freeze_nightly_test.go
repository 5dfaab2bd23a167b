//go:build system && nightly

package test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/test/guest"
	"hive/test/rig"
)

// freezeHook logs the calls of qemu-ga. Before a freeze, it writes what only a flush saves, and waits while /tmp/hold
// exists.
const freezeHook = `cat >>/etc/fsfreeze-hook <<'END'
echo $1 >>/tmp/calls
[ $1 = thaw ] || echo flushed >/root/unsynced
while [ -e /tmp/hold ]; do sleep 1; done
END`

// TestSnapshotsFreezeFileSystems uses Debian's qemu-ga, in a guest that was imported with an e1000.
//
//hive:test guests 8m
func TestSnapshotsFreezeFileSystems(t *testing.T) {
	t.Parallel()
	l := newOneZoneLab(t)
	out, err := hive(t, "image", "import", guest.Generic(t), "--name", "agent", "--boot-mode", "legacy-bios",
		"--nic-model", "e1000", "--hive-dir", l.Nodes[0].Dir)
	must(t, err)
	id := l.launchOf(t, amiID.FindString(out))
	if got := l.bootedOn(t, id, "echo "+guestDevices+"; "+freezeHook); got != "/dev/vda2 e1000\n" {
		t.Errorf("the guest has %q", got)
	}
	other := l.nodes(t)[id]
	mustHive(t, "instance", "migrate", id, "--hive-dir", other.Dir) // the agent's channel must survive it
	thawed := func(after string) {
		t.Helper()
		l.waitSh(t, id, "a thaw after "+after, `[ "$(echo $(cat /tmp/calls))" = "freeze thaw" ]`)
		l.on(t, id, "rm /tmp/calls /root/unsynced && sync")
		t.Log("frozen and thawed:", after)
	}

	ofRoot := &ec2.CreateSnapshotInput{VolumeId: l.describe(t, id).BlockDeviceMappings[0].Ebs.VolumeId}
	snapshot, err := l.via(1).CreateSnapshot(soon(t), ofRoot)
	must(t, err)
	thawed("CreateSnapshot")
	_, err = l.via(2).CreateSnapshots(soon(t), &ec2.CreateSnapshotsInput{
		InstanceSpecification: &types.InstanceSpecification{InstanceId: &id},
	})
	must(t, err)
	thawed("CreateSnapshots")
	_, err = l.via(3).CreateImage(soon(t), &ec2.CreateImageInput{InstanceId: &id, Name: new("live"), NoReboot: new(true)})
	must(t, err)
	thawed("CreateImage")

	must(t, ec2.NewSnapshotCompletedWaiter(l.via(1), quickly[ec2.SnapshotCompletedWaiterOptions]).
		Wait(t.Context(), &ec2.DescribeSnapshotsInput{SnapshotIds: []string{*snapshot.SnapshotId}}, bootPatience))
	disk := l.attach(t, l.newVolume(t, &ec2.CreateVolumeInput{SnapshotId: snapshot.SnapshotId}), id, "/dev/sdf")
	got := l.on(t, id, fmt.Sprintf("mount -o ro %s2 /mnt && cat /mnt/root/unsynced && umount /mnt && dmesg", disk))
	if !strings.HasPrefix(got, "flushed\n") || strings.Contains(got, "recovery complete") {
		t.Errorf("the snapshot's file system is not clean:\n%s", got)
	}

	for whose, victim := range map[string]*rig.Node{"the caller's": other, "the guest's": l.nodes(t)[id]} {
		l.on(t, id, "touch /tmp/hold")
		result := make(chan error, 1)
		go func() {
			_, err := ec2Client(other, l.k).CreateSnapshot(t.Context(), ofRoot)
			result <- err
		}()
		l.waitSh(t, id, "the hook", "[ -e /tmp/calls ]")
		l.crashDaemon(t, victim)
		l.on(t, id, "rm /tmp/hold") // the guest freezes only now, when nobody waits for it
		thawed(fmt.Sprintf("the death of %s daemon (%v)", whose, <-result))
	}
	l.terminateAll(t)
}
