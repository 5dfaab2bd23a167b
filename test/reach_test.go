//go:build system

package test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/test/guest"
	"hive/test/rig"
)

// TestRulesHoldThroughFaults compares who reaches whom with the rules of security groups: two guests on two nodes, and this host outside of
// their VPC. Rules change while the leader is dead and while a guest's node is cut off.
func TestRulesHoldThroughFaults(t *testing.T) {
	t.Parallel()
	w := newNetwork(t, 3)
	l := newLab(t, 3, w.options, func(o *rig.Options) {
		// Unlike ip netns exec, this leaves a node the mounts of this host. So the next daemon of a node finds the networks of the last one.
		o.Wrap = func(i int) []string { return []string{"nsenter", "--net=/run/netns/" + w.ns(i)} }
	})
	l.uefi = l.importImage(t, l.Nodes[0], guest.Tiny(t), "tiny", "uefi")
	l.keyFile = filepath.Join(l.dir, "key")
	material := awsCLI(t, l.Nodes[0], l.k, "ec2", "create-key-pair", "--key-name", "lab", "--key-type", "ed25519", "--query", "KeyMaterial", "--output", "text")
	must(t, os.WriteFile(l.keyFile, []byte(material+"\n"), 0o600))
	_, err := hive(t, "network", "pool", "add", w.net+".200-203", "--hive-dir", l.Nodes[0].Dir)
	must(t, err)

	groups, ids := map[string]string{}, map[string]string{}
	for _, name := range []string{"client", "server"} {
		made, err := l.via(1).CreateSecurityGroup(soon(t), &ec2.CreateSecurityGroupInput{GroupName: &name, Description: &name})
		must(t, err)
		groups[name] = *made.GroupId
		launched, err := l.via(1).RunInstances(soon(t), &ec2.RunInstancesInput{
			ImageId: &l.uefi, InstanceType: types.InstanceTypeT2Nano, KeyName: aws.String("lab"), MinCount: aws.Int32(1), MaxCount: aws.Int32(1),
			SecurityGroupIds: []string{*made.GroupId}, Placement: &types.Placement{AvailabilityZone: aws.String(twoNodeZone)},
		})
		must(t, err)
		ids[name], l.vpc = *launched.Instances[0].InstanceId, *launched.Instances[0].VpcId
	}
	l.running(t, ids["client"], ids["server"])
	for _, id := range ids {
		l.booted(t, id)
		l.on(t, id, "dropbear -s -r /etc/dropbear/ed25519_key -p 80 -P /run/second.pid")
	}
	place := index(l.Cluster, l.nodes(t)[ids["server"]])
	// via returns a running node that is never cut off.
	via := func() *rig.Node {
		i := slices.IndexFunc(l.Nodes, func(n *rig.Node) bool { return n.Runs() && n != l.Nodes[place] })
		return l.Nodes[i]
	}

	// rule describes a rule of the server's group: a port, and who reaches it.
	rule := func(port int32, from string) []types.IpPermission {
		p := types.IpPermission{IpProtocol: aws.String("tcp"), FromPort: &port, ToPort: &port}
		if group := groups[from]; group != "" {
			p.UserIdGroupPairs = []types.UserIdGroupPair{{GroupId: &group}}
		} else {
			p.IpRanges = []types.IpRange{{CidrIp: aws.String("0.0.0.0/0")}}
		}
		return []types.IpPermission{p}
	}
	group := aws.String(groups["server"])
	permit := func(port int32, from string) {
		t.Helper()
		_, err := ec2Client(via(), l.k).AuthorizeSecurityGroupIngress(soon(t), &ec2.AuthorizeSecurityGroupIngressInput{GroupId: group, IpPermissions: rule(port, from)})
		must(t, err)
	}
	forbid := func(port int32, from string) {
		t.Helper()
		_, err := ec2Client(via(), l.k).RevokeSecurityGroupIngress(soon(t), &ec2.RevokeSecurityGroupIngressInput{GroupId: group, IpPermissions: rule(port, from)})
		must(t, err)
	}
	addresses := map[string]types.Instance{"client": l.describe(t, ids["client"]), "server": l.describe(t, ids["server"])}
	connects := func(from, to, port string) (bool, error) {
		if from == "world" {
			return greets(t, "", aws.ToString(addresses[to].PublicIpAddress), port), nil
		}
		out, err := l.ssh(t, via(), ids[from], "root", l.keyFile, fmt.Sprintf("echo | timeout 6 nc -w 3 %s %s | head -c 4; true", *addresses[to].PrivateIpAddress, port))
		return strings.Contains(out, "SSH-"), err
	}

	for _, step := range []struct {
		name   string
		change func()
		want   string
	}{
		{"with rules for both", func() { permit(80, "client"); permit(22, "world") },
			"client server 80 yes, client server 22 yes, world server 22 yes, world server 80 no, server client 80 no"},
		{"with another port", func() { forbid(80, "client"); permit(81, "client") },
			"client server 80 no, client server 22 yes, world server 22 yes"},
		{"without a leader's daemon", func() {
			leader, err := l.Leader(soon(t), "control")
			must(t, err)
			must(t, leader.Kill())
			_, err = l.Leader(soon(t), "control")
			must(t, err)
		}, "world server 22 yes, world server 80 no"},
		{"with rules from the time without it", func() {
			forbid(22, "world")
			permit(80, "client")
			must(t, l.StartAll(soon(t)))
		}, "client server 80 yes, client server 22 no, world server 22 no"},
		{"with the server's node cut off", func() { w.isolate(place) }, "client server 80 no, client server 22 no"},
		{"with rules from the time of the cut", func() {
			forbid(80, "client")
			permit(22, "client")
			w.heal(place)
		}, "client server 22 yes, client server 80 no, world server 22 no"},
	} {
		step.change()
		for _, row := range strings.Split(step.want, ", ") {
			x := strings.Fields(row)
			waitFor(t, step.name+": "+row, func() error {
				got, err := connects(x[0], x[1], x[2])
				if err == nil && got != (x[3] == "yes") {
					err = fmt.Errorf("%t", got)
				}
				return err
			})
		}
	}

	_, err = ec2Client(via(), l.k).TerminateInstances(soon(t), &ec2.TerminateInstancesInput{InstanceIds: []string{ids["client"], ids["server"]}})
	must(t, err)
	l.gone(t, ids["client"], ids["server"])
}
