//go:build system

package test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/test/guest"
)

// greets tells whether a TCP port answers with an SSH greeting to a client in a node's namespace, or to this host if ns is empty.
func greets(t *testing.T, ns, address, port string) bool {
	t.Helper()
	argv := []string{"timeout", "2", "bash", "-c", fmt.Sprintf("exec 3<>/dev/tcp/%s/%s && head -c 4 <&3", address, port)}
	if ns != "" {
		argv = append([]string{"ip", "netns", "exec", ns}, argv...)
	}
	out, err := command(t, nil, argv...)
	return err == nil && out == "SSH-"
}

// neighbour returns the MAC that this host remembers for an address.
func neighbour(t *testing.T, address string) string {
	t.Helper()
	out, err := command(t, nil, "ip", "neigh", "show", address)
	must(t, err)
	_, rest, _ := strings.Cut(out, "lladdr ")
	mac, _, _ := strings.Cut(rest, " ")
	return mac
}

// TestAnElasticIPAddressMovesWithItsInstance takes the node of an instance away. The instance starts on another node, and everybody finds it
// at the same public address, also when the first node is back.
func TestAnElasticIPAddressMovesWithItsInstance(t *testing.T) {
	t.Parallel()
	w := newNetwork(t, 3)
	l := newLab(t, 3, w.options)
	l.uefi = l.importImage(t, l.Nodes[0], guest.Tiny(t), "tiny", "uefi")
	l.keyFile = filepath.Join(l.dir, "key")
	material := awsCLI(t, l.Nodes[0], l.k, "ec2", "create-key-pair", "--key-name", "lab", "--key-type", "ed25519", "--query", "KeyMaterial", "--output", "text")
	must(t, os.WriteFile(l.keyFile, []byte(material+"\n"), 0o600))
	_, err := hive(t, "network", "pool", "add", w.net+".200-203", "--hive-dir", l.Nodes[0].Dir)
	must(t, err)

	client := l.via(1)
	launched, err := client.RunInstances(soon(t), &ec2.RunInstancesInput{
		ImageId: &l.uefi, InstanceType: types.InstanceTypeT2Nano, KeyName: aws.String("lab"), MinCount: aws.Int32(1), MaxCount: aws.Int32(1),
		Placement: &types.Placement{AvailabilityZone: aws.String(twoNodeZone)},
	})
	must(t, err)
	id := *launched.Instances[0].InstanceId
	l.vpc = *launched.Instances[0].VpcId
	first := aws.ToString(launched.Instances[0].PublicIpAddress)
	if !strings.HasPrefix(first, w.net+".20") {
		t.Errorf("the launch gave it the public address %q", first)
	}
	own, err := client.AllocateAddress(soon(t), &ec2.AllocateAddressInput{})
	must(t, err)
	_, err = client.AssociateAddress(soon(t), &ec2.AssociateAddressInput{AllocationId: own.AllocationId, InstanceId: &id})
	must(t, err)
	_, err = client.AuthorizeSecurityGroupIngress(soon(t), &ec2.AuthorizeSecurityGroupIngressInput{
		GroupId: launched.Instances[0].SecurityGroups[0].GroupId, IpProtocol: aws.String("tcp"), FromPort: aws.Int32(22), ToPort: aws.Int32(22), CidrIp: aws.String("0.0.0.0/0"),
	})
	must(t, err)
	l.running(t, id)
	l.booted(t, id)

	nodes := l.nodes(t)
	lost := index(l.Cluster, nodes[id])
	public, private := *own.PublicIp, *launched.Instances[0].PrivateIpAddress
	// reached compares who reaches what with what is right, for everybody whose machine runs.
	reached := func(when string, namespaces ...string) {
		t.Helper()
		for _, x := range []struct {
			address, port string
			want          bool
		}{{public, "22", true}, {public, "23", false}, {private, "22", false}, {first, "22", false}} {
			from := namespaces
			if !x.want { // each attempt takes its whole time
				from = from[:1]
			}
			for _, ns := range from {
				waitFor(t, fmt.Sprintf("%s: from %q to %s:%s: %t", when, ns, x.address, x.port, x.want), func() error {
					if got := greets(t, ns, x.address, x.port); got != x.want {
						return fmt.Errorf("%t", got)
					}
					return nil
				})
			}
		}
	}
	var others []string
	for i := range l.Nodes {
		if i != lost {
			others = append(others, w.ns(i))
		}
	}
	reached("before", append(others, "", w.ns(lost))...)
	before := neighbour(t, public)

	w.ip("-n %s link set p%d down", w.sw(), lost) // its machine is off
	losePower(t, l.Nodes[lost])
	for _, name := range networkOf(t, l.vpc) { // and forgets its network
		w.ip("netns del %s", name)
	}
	// The kernel forgets by itself for which addresses the machine answers, once it has noticed that the cable is out.
	out, err := exec.Command("ip", "-n", w.ns(lost), "neigh", "del", "proxy", public, "dev", "eth0").CombinedOutput()
	if err != nil && !strings.Contains(string(out), "No such file") {
		t.Fatalf("forget %s: %s", public, out)
	}
	w.nft(lost, "flush ruleset\n")
	client, _ = l.alive()
	_, err = client.StopInstances(soon(t), &ec2.StopInstancesInput{InstanceIds: []string{id}})
	must(t, err)
	must(t, ec2.NewInstanceStoppedWaiter(client, quickly[ec2.InstanceStoppedWaiterOptions]).Wait(t.Context(), one(id), bootPatience))
	_, err = client.StartInstances(soon(t), &ec2.StartInstancesInput{InstanceIds: []string{id}})
	must(t, err)
	l.running(t, id)
	if now := l.nodes(t)[id]; now == nil || now == l.Nodes[lost] {
		t.Fatalf("it is on %v", now)
	}
	if i := l.describe(t, id); aws.ToString(i.PublicIpAddress) != public {
		t.Errorf("its public address is %s", aws.ToString(i.PublicIpAddress))
	}
	// Nobody has sent anything to the address meanwhile, so this host has learned the new place from an announcement.
	waitFor(t, "an announcement of "+public, func() error {
		if now := neighbour(t, public); now == before || now == "" {
			return fmt.Errorf("this host believes it to be at %q", now)
		}
		return nil
	})
	l.booted(t, id)
	reached("after", append(others, "")...)

	w.ip("-n %s link set p%d up", w.sw(), lost)
	after := neighbour(t, public)
	must(t, l.StartAll(soon(t)))
	reached("with the first node again", append(others, "", w.ns(lost))...)

	if now := neighbour(t, public); now != after {
		t.Errorf("the first node is back, and this host believes %s to be at %s and not at %s", public, now, after)
	}

	l.endLast(t, id)
}
