//go:build system && nightly

package test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"hive/test/guest"
)

// TestAGuestInABridgedSubnet boots a guest on the nodes' own LAN, migrates it, and lets its node fail.
//
//hive:test network 2m
func TestAGuestInABridgedSubnet(t *testing.T) {
	t.Parallel()
	w := newNetwork(t, 4) // the last namespace is the LAN's gateway
	l := newLab(t, 3, w.options)
	gateway, address, admin := w.ns(3), w.net+".100", l.Nodes[1]
	ec2 := func(query string, args ...string) string {
		return awsCLI(t, admin, l.k, append([]string{"--output", "text", "--query", query, "ec2"}, args...)...)
	}
	prints := func(want string, args ...string) {
		t.Helper()
		waitFor(t, want, func() error {
			out, err := hive(t, append(args, "--hive-dir", admin.Dir)...)
			if !strings.Contains(out, want) {
				return errors.Join(errors.New(out), err)
			}
			t.Logf("hive %s\n%s", strings.Join(args, " "), out)
			return nil
		})
	}
	reachable := func(when string) {
		t.Helper()
		waitFor(t, "SSH from the LAN "+when, func() error {
			if !greets(t, gateway, address, "22") {
				return errors.New("no greeting")
			}
			return nil
		})
	}
	l.vpc = ec2("Vpc.VpcId", "create-vpc", "--cidr-block", w.net+".0/24")
	subnet := ec2("Subnet.SubnetId", "create-subnet", "--vpc-id", l.vpc, "--cidr-block", w.net+".0/24",
		"--availability-zone", twoNodeZone)
	w.ip("-n %s addr add %s.50/24 dev eth0", w.ns(1), w.net)
	bridge := []string{"network", "bridge", "add", subnet, "--range", address, "--gateway", w.addr(3), "--interface"}
	prints("bridged", append(bridge, "eth9")...)
	prints("contains a node's address", "network", "bridge", "add", subnet, "--interface", "eth0", "--range", w.net+".50")
	prints("range of the bridged subnet", "cluster", "settings", "endpoint.address="+address)
	prints("interface eth9 does not exist", "status")
	prints("interface eth9 does not exist", "network", "bridge", "list")
	prints("bridged", append(bridge, "eth0")...)
	prints("none", "network", "bridge", "list")

	l.keyFile = filepath.Join(l.dir, "key")
	material := ec2("KeyMaterial", "create-key-pair", "--key-name", "lab", "--key-type", "ed25519")
	must(t, os.WriteFile(l.keyFile, []byte(material+"\n"), 0o600))
	id := ec2("Instances[0].InstanceId", "run-instances", "--subnet-id", subnet, "--key-name", "lab",
		"--instance-type", "t2.nano", "--image-id", l.importImage(t, admin, guest.Tiny(t), "tiny", "uefi"))
	l.running(t, id)
	l.booted(t, id) // its key comes from the metadata service
	w.ip("-n %s addr add 203.0.113.9 dev lo", gateway)
	l.waitSh(t, id, "the gateway and what is beyond it", "ping -c 1 "+w.addr(3)+" && ping -c 1 203.0.113.9")
	prints("does not reach", "network", "trace", w.addr(3), id, "22")
	if greets(t, gateway, address, "22") {
		t.Error("the security group does not apply")
	}
	ec2("Return", "authorize-security-group-ingress", "--group-id", *l.describe(t, id).SecurityGroups[0].GroupId,
		"--protocol", "tcp", "--port", "22", "--cidr", w.net+".0/24")
	prints(" reaches ", "network", "trace", w.addr(3), id, "22")
	reachable("after the launch")

	first := index(l.Cluster, l.nodes(t)[id])
	second := 2 - first
	mustHive(t, "instance", "migrate", id, "--to", l.Nodes[second].Name, "--hive-dir", admin.Dir)
	reachable("after a migration")

	losePower(t, l.Nodes[second]) // its namespace stays on the LAN, and only the lease silences it
	waitFor(t, "the failover", func() error {
		if l.nodes(t)[id] != l.Nodes[first] {
			return errors.New("the instance has not moved")
		}
		return nil
	})
	l.running(t, id)
	l.booted(t, id)
	reachable("after a failover")
	must(t, l.StartAll(soon(t)))
	reachable("with the failed node back")
	l.endLast(t, id)
}
