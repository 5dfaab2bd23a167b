//go:build system

package test

import (
	"cmp"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"filippo.io/age"
	"github.com/aws/aws-sdk-go-v2/service/ec2"

	"hive/test/guest"
	"hive/test/rig"
)

// consolePool has the public addresses of the instances that the browser launches: a range for measurements (RFC 2544), which no other test
// uses.
const consolePool = "198.19.77.0/28"

// outageFlow kills a node. TestTheWholeProduct runs it.
const outageFlow = "outage"

// consoleFlows returns the names of the files node/console/web/test/NAME.test.ts, except for outageFlow.
func consoleFlows(t *testing.T) []string {
	t.Helper()
	files, err := filepath.Glob("../node/console/web/test/*.test.ts")
	must(t, err)
	var flows []string
	for _, file := range files {
		if name := strings.TrimSuffix(filepath.Base(file), ".test.ts"); name != outageFlow {
			flows = append(flows, name)
		}
	}
	return flows
}

// TestTheWebConsoleInABrowser uses the web console of a real cluster with Chromium. Each flow is a subtest that can run
// alone: -run TestTheWebConsoleInABrowser/objects. Screenshots are saved in bin/console, or in $HIVE_SHOTS.
func TestTheWebConsoleInABrowser(t *testing.T) {
	t.Parallel()
	l := newLab(t, 3)
	l.uefi = l.importImage(t, l.Nodes[0], guest.Tiny(t), "tiny", "uefi")
	_, err := hive(t, "network", "pool", "add", consolePool, "--hive-dir", l.Nodes[0].Dir)
	must(t, err)
	must(t, l.Nodes[0].OfferBlankEngine(soon(t)))
	c := l.Cluster
	browse := newBrowser(t, c)
	backups := filepath.Join(l.dir, "backups")
	must(t, os.Mkdir(backups, 0o700))
	ran := map[string]bool{}
	for _, flow := range consoleFlows(t) {
		t.Run(flow, func(t *testing.T) {
			ran[flow] = true
			var env []string
			switch flow {
			case "cluster":
				key, err := age.GenerateX25519Identity()
				must(t, err)
				env = []string{"HIVE_SPARE_NODE=" + addSpare(t, c), "HIVE_BACKUPS=" + backups,
					"HIVE_RECIPIENT=" + key.Recipient().String(), "HIVE_BACKUP_KEY=" + key.String()}
			case "images":
				disk, mirror := useEmptyImageMirror(t, c.Nodes[0])
				env = []string{"HIVE_DISK=" + disk, "HIVE_MIRROR=" + mirror}
			}
			browse(t, flow, env...)
		})
	}
	out, err := l.via(1).DescribeInstances(soon(t), &ec2.DescribeInstancesInput{})
	must(t, err)
	if ran["instances"] || len(out.Reservations) > 0 {
		l.terminateAll(t)
	}
}

// newBrowser returns a function that runs a flow against a cluster, with additional environment variables.
func newBrowser(t *testing.T, c *rig.Cluster) func(t *testing.T, flow string, env ...string) {
	browser, err := command(t, nil, "../node/console/browser.sh")
	must(t, err)
	_, err = command(t, nil, "../node/console/tests.sh")
	must(t, err)
	shots, err := filepath.Abs(cmp.Or(os.Getenv("HIVE_SHOTS"), "../bin/console"))
	must(t, err)
	return func(t *testing.T, flow string, env ...string) {
		victim := c.Nodes[2]
		cmd := exec.CommandContext(t.Context(), "node", "out/"+flow+".test.js")
		cmd.Dir = "../node/console/web"
		cmd.Env = slices.Concat(os.Environ(), env, []string{
			"HIVE_CONSOLE=https://" + c.Nodes[0].IP + ":9443/", "HIVE_ENDPOINT=" + c.Nodes[0].Endpoint(),
			"AWS_DEFAULT_REGION=" + rig.Region, "HIVE_ACCESS_KEY=" + c.AccessKey, "HIVE_SECRET_KEY=" + c.Secret,
			"HIVE_CHROMIUM=" + strings.TrimSpace(browser), "HIVE_SHOTS=" + shots, "HIVE_IMAGE=tiny",
			"HIVE_VICTIM=" + strconv.Itoa(victim.PID()), "HIVE_VICTIM_NAME=" + victim.Name,
		})
		out, err := unawareOfNetworks(cmd)
		if err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
		t.Logf("%s", out)
	}
}

func consoleShowsOutage(t *testing.T, c *rig.Cluster) {
	newBrowser(t, c)(t, outageFlow)
	if err := c.Nodes[2].Exited(soon(t)); err == nil || !strings.Contains(err.Error(), "killed") {
		t.Fatalf("the node that was killed has ended with %v", err)
	}
	must(t, c.StartAll(soon(t)))
}

// addSpare joins a node for the browser to remove, and returns its name.
func addSpare(t *testing.T, c *rig.Cluster) string {
	t.Helper()
	members := len(c.Nodes)
	add(t, c, 1)
	spare := c.Nodes[members]
	t.Cleanup(func() {
		if !t.Failed() { // otherwise it may still be a member, and stops with the cluster
			must(t, c.Destroy(spare))
			c.Nodes = c.Nodes[:members]
		}
	})
	return spare.Name
}

// terminateAll ends the instances of the lab's account, and waits until nothing of them and their networks is left.
func (l *lab) terminateAll(t *testing.T) {
	t.Helper()
	out, err := l.via(1).DescribeInstances(soon(t), &ec2.DescribeInstancesInput{})
	must(t, err)
	var ids []string
	for _, r := range out.Reservations {
		for _, i := range r.Instances {
			ids = append(ids, *i.InstanceId)
			if i.VpcId != nil {
				l.vpc = *i.VpcId
			}
		}
	}
	if len(ids) == 0 {
		t.Fatal("the test has launched no instance")
	}
	l.endLast(t, ids...)
}
