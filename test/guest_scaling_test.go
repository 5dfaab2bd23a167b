//go:build system

package test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"hive/test/rig"
)

// TestAnAutoScalingGroupKeepsItsSize uses a group by the aws CLI: it replaces an instance, and goes on after its leader has been killed in the
// middle of a change.
func TestAnAutoScalingGroupKeepsItsSize(t *testing.T) {
	t.Parallel()
	l := newLab(t, 3)
	file := filepath.Join(l.dir, "empty.raw")
	must(t, os.WriteFile(file, emptyDisk(), 0o600))
	image := l.importImage(t, l.Nodes[0], file, "empty", "legacy-bios")
	on := func(args ...string) string {
		t.Helper()
		_, n := l.alive()
		return awsCLI(t, n, l.k, append([]string{"autoscaling"}, args...)...)
	}
	members := func() []string {
		return strings.Fields(on("describe-auto-scaling-groups", "--auto-scaling-group-names", "web",
			"--query", "AutoScalingGroups[].Instances[?LifecycleState=='InService'][].InstanceId", "--output", "text"))
	}
	awaitSize := func(n int, without string) {
		t.Helper()
		waitFor(t, fmt.Sprintf("%d instances without %q", n, without), func() error {
			if got := members(); len(got) != n || slices.Contains(got, without) {
				return errors.New(fmt.Sprint(got))
			}
			return nil
		})
	}
	awsCLI(t, l.Nodes[1], l.k, "ec2", "create-launch-template", "--launch-template-name", "web", "--launch-template-data", `{"ImageId":"`+image+`","InstanceType":"t2.nano"}`)
	on("create-auto-scaling-group", "--auto-scaling-group-name", "web", "--min-size", "0", "--max-size", "4", "--desired-capacity", "2",
		"--availability-zones", rig.Region+"a", rig.Region+"b", "--launch-template", "LaunchTemplateName=web")
	awaitSize(2, "")

	victim := members()[0]
	awsCLI(t, l.Nodes[2], l.k, "ec2", "terminate-instances", "--instance-ids", victim)
	awaitSize(2, victim)

	leader, err := l.Leader(soon(t), "control")
	must(t, err)
	on("set-desired-capacity", "--auto-scaling-group-name", "web", "--desired-capacity", "4")
	must(t, leader.Kill())
	awaitSize(4, victim)
	must(t, leader.Start())
	must(t, leader.Serves(soon(t)))
	running := strings.Fields(awsCLI(t, leader, l.k, "ec2", "describe-instances", "--filters", "Name=instance-state-name,Values=pending,running",
		"--query", "Reservations[].Instances[].InstanceId", "--output", "text"))
	if got := members(); len(running) != 4 || len(got) != 4 {
		t.Errorf("%v run, and %v are in the group", running, got)
	}

	on("delete-auto-scaling-group", "--auto-scaling-group-name", "web", "--force-delete")
	l.gone(t, running...)
	waitFor(t, "the group to be gone", func() error {
		if out := on("describe-auto-scaling-groups", "--query", "AutoScalingGroups[].Status", "--output", "text"); strings.TrimSpace(out) != "" {
			return errors.New(out)
		}
		return nil
	})
}
