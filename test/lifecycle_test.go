//go:build system

package test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"hive/test/rig"
)

// TestALifecyclePolicyTakesSnapshotsOnTime uses a policy by the aws CLI, with the default role that the CLI makes for it. The leader is killed before
// the policy is due.
func TestALifecyclePolicyTakesSnapshotsOnTime(t *testing.T) {
	t.Parallel()
	c := form(t, 3)
	account, k := tenant(t, c.Nodes[0], "backup")
	on := c.Nodes[0]
	for range 3 {
		awsCLI(t, on, k, "ec2", "create-volume", "--availability-zone", rig.Region+"a", "--size", "1", "--tag-specifications", "ResourceType=volume,Tags=[{Key=backup,Value=yes}]")
	}
	awsCLI(t, on, k, "dlm", "create-default-role", "--iam-endpoint", on.Endpoint())
	at := time.Now().UTC().Add(75 * time.Second).Truncate(time.Minute) // 15 seconds to a minute from now
	policy := strings.TrimSpace(awsCLI(t, on, k, "dlm", "create-lifecycle-policy", "--description", "daily", "--state", "ENABLED",
		"--execution-role-arn", "arn:aws:iam::"+account+":role/AWSDataLifecycleManagerDefaultRole", "--query", "PolicyId", "--output", "text",
		"--policy-details", `{"ResourceTypes":["VOLUME"],"TargetTags":[{"Key":"backup","Value":"yes"}],"Schedules":[{"Name":"daily","CreateRule":{"Interval":24,"Times":["`+at.Format("15:04")+`"]},"RetainRule":{"Count":7}}]}`))

	leader, err := c.Leader(soon(t), "control")
	must(t, err)
	must(t, leader.Kill())
	for _, n := range c.Nodes {
		if n != leader {
			on = n
		}
	}
	taken := func() []string {
		return strings.Fields(awsCLI(t, on, k, "ec2", "describe-snapshots", "--owner-ids", "self", "--filters", "Name=tag:aws:dlm:lifecycle-policy-id,Values="+policy,
			"--query", "Snapshots[].VolumeId", "--output", "text"))
	}
	time.Sleep(time.Until(at)) // nothing else tells that the time has come
	waitFor(t, "a snapshot of each volume", func() error {
		if got := taken(); len(got) < 3 {
			return errors.New(fmt.Sprint(got))
		}
		return nil
	})
	must(t, leader.Start())
	must(t, leader.Serves(soon(t)))
	if got := taken(); len(got) != 3 || got[0] == got[1] || got[1] == got[2] || got[0] == got[2] {
		t.Errorf("snapshots of %v", got)
	}
	if state := awsCLI(t, on, k, "dlm", "get-lifecycle-policy", "--policy-id", policy, "--query", "Policy.StatusMessage", "--output", "text"); strings.TrimSpace(state) != "ENABLED" {
		t.Errorf("the policy says %s", state)
	}
}
