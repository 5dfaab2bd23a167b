//go:build system

package test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"

	"hive/node/admin"
	"hive/test/rig"
)

// guestMoves has a guest go on on another node. It writes to its disks and receives by an open connection from the other guest meanwhile, and must
// not notice more than a short pause.
func guestMoves(t *testing.T, l *lab) {
	data := l.newVolume(t, &ec2.CreateVolumeInput{Size: aws.Int32(1)})
	dev := l.attach(t, data, l.b.id, "/dev/sdk")
	before := l.describe(t, l.b.id)
	from := l.nodes(t)[l.b.id]
	to := l.Nodes[0]
	if to == from {
		to = l.Nodes[2]
	}
	if from.Zone != twoNodeZone || to.Zone != twoNodeZone {
		t.Fatalf("from %s to %s", from.Zone, to.Zone)
	}
	boot := l.on(t, l.b.id, "cat /proc/sys/kernel/random/boot_id")
	l.on(t, l.b.id, fmt.Sprintf(`: >/root/written
		(sleep 3600 | nc -l -p 9000 >/root/heard; echo closed >>/root/heard) >/dev/null 2>&1 &
		(n=0; while n=$((n+1)); do echo $n | dd of=%s bs=512 count=1 conv=notrunc,fsync 2>/dev/null && echo $n >>/root/written || echo failed >>/root/written; done) >/dev/null 2>&1 &`, dev))
	l.on(t, l.a.id, fmt.Sprintf(`(n=0; while sleep 0.1; do n=$((n+1)); echo $n; done | nc %s 9000) >/dev/null 2>&1 &`, *before.PrivateIpAddress))
	l.waitSh(t, l.b.id, "something heard", "grep -q ^1 /root/heard")

	if out, err := hive(t, "instance", "migrate", l.b.id, "--to", l.Nodes[1].Name, "--hive-dir", to.Dir); err == nil || !strings.Contains(out, oneNodeZone) {
		t.Errorf("into another zone: %v, %s", err, out)
	}
	ways := []struct{ to, through string }{{to.Name, l.Nodes[1].Dir}, {from.Name, from.Dir}}
	if l.nodes(t)[l.a.id] == from { // at the end the two are on different nodes
		ways = append(ways, ways[0])
	}
	for _, way := range ways {
		raw, err := hive(t, "instance", "migrate", l.b.id, "--to", way.to, "--hive-dir", way.through, "--output", "json")
		must(t, err)
		var moved admin.MovedInstance
		must(t, json.Unmarshal([]byte(raw[strings.IndexByte(raw, '{'):]), &moved)) // after the progress
		t.Logf("%+v", moved)
		if now := l.nodes(t)[l.b.id]; now.Name != way.to || moved.Pause <= 0 {
			t.Errorf("%+v, and it is on %s", moved, now.Name)
		}
		heard, written := strings.TrimSpace(l.on(t, l.b.id, "tail -n 1 /root/heard")), strings.TrimSpace(l.on(t, l.b.id, "tail -n 1 /root/written"))
		l.waitSh(t, l.b.id, "more by the same connection", "[ $(tail -n 1 /root/heard) -gt "+heard+" ]")
		l.waitSh(t, l.b.id, "more on the disk", "[ $(tail -n 1 /root/written) -gt "+written+" ]")
	}
	if out := l.on(t, l.b.id, "grep -c -e failed -e closed /root/written /root/heard; cat /proc/sys/kernel/random/boot_id"); out != "/root/written:0\n/root/heard:0\n"+boot {
		t.Errorf("what the guest saw of it: %s", out)
	}
	l.on(t, l.b.id, "killall nc sleep; kill $(ps | grep '[n]=0' | awk '{print $1}'); sleep 1; sync")
	if after := l.describe(t, l.b.id); *after.PrivateIpAddress != *before.PrivateIpAddress || !after.LaunchTime.Equal(*before.LaunchTime) {
		t.Errorf("before %+v\nand after %+v", before, after)
	}
	for _, n := range []*rig.Node{from, to} {
		if left := guestProcesses(t, n.Dir, l.b.id); len(left) > 0 && n.Name != ways[len(ways)-1].to {
			t.Errorf("it runs on %s as well: %v", n.Name, left)
		}
	}
	l.detach(t, data, l.b.id)
	awsCLI(t, l.Nodes[2], l.k, "ec2", "delete-volume", "--volume-id", data)
}
