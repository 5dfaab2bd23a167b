//go:build system

package test

import (
	"strings"
	"testing"

	"hive/test/rig"
)

func TestGuestsLeaveAStoppingNodeAndShutDownWithTheCluster(t *testing.T) {
	t.Parallel()
	l := newLab(t, 3, func(o *rig.Options) { o.Zones = 1 })
	id := l.bootOne(t, nil)
	awsCLI(t, l.Nodes[0], l.k, "ec2", "modify-instance-attribute", "--instance-id", id,
		"--instance-initiated-shutdown-behavior", "terminate")
	l.on(t, id, "touch /run/first-boot")

	from := l.nodes(t)[id]
	must(t, second(hive(t, "stop", "--instances", "--hive-dir", from.Dir)))
	must(t, from.Exited(soon(t)))
	// Only a clean shutdown saves the file.
	l.on(t, id, "set -e; rm /run/first-boot; sysctl -w vm.dirty_writeback_centisecs=0; echo cached >/root/file")

	// The guest now needs both of the remaining nodes.
	_, n := l.alive()
	out, err := hive(t, "cluster", "shutdown", "--yes", "--hive-dir", n.Dir)
	if err != nil || !strings.Contains(out, from.Name+" was unreachable") {
		t.Fatal(out, err)
	}
	for _, n := range l.Nodes {
		if left := guestProcesses(t, n.Dir, id); len(left) > 0 {
			t.Errorf("the guest still runs on %s: %v", n.Name, left)
		}
		if n != from {
			must(t, n.Exited(soon(t)))
		}
	}
	must(t, l.StartAll(soon(t)))
	l.booted(t, id)
	if got := l.on(t, id, "dmesg | grep EXT4.*recover; cat /root/file"); got != "cached\n" {
		t.Errorf("the guest did not shut down cleanly: %q", got)
	}
	awsCLI(t, n, l.k, "ec2", "terminate-instances", "--instance-ids", id)
	l.gone(t, id)
}
