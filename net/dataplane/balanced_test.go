//go:build system

package dataplane

import (
	"cmp"
	"fmt"
	"maps"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"hive/fsm"
	"hive/net/nettest"
	"hive/net/vpc"
)

// The addresses of the load balancer of a balanced VPC.
const balancerPrivate, balancerPublic = "172.31.0.50", "203.0.113.50"

// balanced is a VPC with a client and a target on each of two nodes, and a load balancer whose interface is on the first node.
type balanced struct {
	*nettest.World
	t                *testing.T
	group            fsm.TargetGroup
	nodes            []*node
	clients, targets []*guest
	internet         *guest
}

func newBalanced(t *testing.T) *balanced {
	t.Helper()
	b := &balanced{World: nettest.New(t, "n1", "n2"), t: t}
	b.Account(1)
	b.Online(1)
	var guests []nettest.Guest
	for i, address := range []string{"172.31.0.5", "172.31.0.6", "172.31.16.7", "172.31.16.8"} {
		guests = append(guests, nettest.Guest{Account: 1, Node: []fsm.NodeID{"n1", "n2"}[i%2], Address: address, Number: i + 1})
	}
	b.Launch(guests...)
	b.group = balance(b.World, balancerPrivate, nil, guests[2:]...)
	permit(b.World, 1)
	b.Decide(func(d *fsm.Draft) {
		fsm.SecurityGroupRules.Save(d, "sgr-udp", fsm.SecurityGroupRule{
			ID: "sgr-udp", Account: b.group.Account, Group: nettest.SecurityGroup(1), Protocol: "udp", From: 7, To: 7, CIDR: "0.0.0.0/0",
		})
		fsm.Addresses.Save(d, balancerPublic, fsm.Address{
			Public: balancerPublic, ID: "eipalloc-1", Account: b.group.Account, Association: "eipassoc-1", Interface: "eni-elb", Private: balancerPrivate,
		})
	})
	b.nodes, b.internet, _ = lan(t, b.World, 2)
	for i, n := range b.nodes {
		b.clients, b.targets = append(b.clients, ready(t, n, guests[i])), append(b.targets, ready(t, n, guests[2+i]))
	}
	return b
}

// change records a change of the target group, and waits until the nodes follow it.
func (b *balanced) change(edit func(*fsm.TargetGroup)) {
	b.t.Helper()
	b.Decide(func(d *fsm.Draft) {
		g, _ := fsm.TargetGroups.Read(d, b.group.Key())
		edit(&g)
		fsm.TargetGroups.Save(d, g.Key(), g)
	})
	b.settle()
}

// set gives the target group this attribute and no other.
func (b *balanced) set(key, value string) {
	b.t.Helper()
	b.change(func(g *fsm.TargetGroup) { g.Attributes = []fsm.Tag{{Key: key, Value: value}} })
}

// settle has the nodes apply the records.
func (b *balanced) settle() {
	b.t.Helper()
	for _, n := range b.nodes {
		must(b.t, n.reconcile(false))
	}
}

// readable checks that operators can list the first node's rules, and that a daemon that starts finds them as it wants them.
func (b *balanced) readable() {
	b.t.Helper()
	n := b.nodes[0]
	if out, err := n.in(b.group.VPC, "nft list ruleset"); err != nil {
		b.t.Errorf("operators cannot read the rules: %v\n%s", err, out)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	s := n.spaces[b.group.VPC]
	for _, r := range vpc.WithBorder(s.want.Rules, n.conntrack) {
		if same, err := s.fw.matches(r); !same || err != nil {
			b.t.Errorf("the table %s is not recognized: %v", r.Family, err)
		}
	}
}

// door returns the address and port of the listener for a client.
func (b *balanced) door(from *guest) string {
	if from == b.internet {
		return balancerPublic + ":80"
	}
	return balancerPrivate + ":80"
}

// answers returns the different answers to 24 connections of a client, in order.
func (b *balanced) answers(from *guest, network string) []string {
	b.t.Helper()
	seen := map[string]bool{}
	for range 24 {
		eventually(b.t, func() error {
			text, err := from.askAt(network, b.door(from))
			if err != nil {
				return fmt.Errorf("%s from %s: %w", network, from.Address, err)
			}
			seen[text] = true
			return nil
		})
	}
	return slices.Sorted(maps.Keys(seen))
}

// The security groups of a balanced VPC, once it is guarded.
const clientGroup, targetGroup, balancerGroup fsm.SecurityGroupID = "sg-clients", "sg-targets", "sg-balancer"

// guard gives the clients and the targets security groups of their own, without rules.
func (b *balanced) guard() {
	b.Decide(func(d *fsm.Draft) {
		for id, members := range map[fsm.SecurityGroupID][]*guest{clientGroup: b.clients, targetGroup: b.targets, balancerGroup: nil} {
			fsm.SecurityGroups.Save(d, id, fsm.SecurityGroup{ID: id, Account: b.group.Account, VPC: b.group.VPC, Name: string(id), Ruled: true})
			for _, g := range members {
				n, _ := fsm.Interfaces.Read(d, g.Interface())
				n.Groups = []fsm.SecurityGroupID{id}
				fsm.Interfaces.Save(d, n.ID, n)
			}
		}
	})
}

// allow replaces the only rule that a security group has for one direction. peer is a range or a security group.
func (b *balanced) allow(group fsm.SecurityGroupID, egress bool, port int32, peer string) {
	b.t.Helper()
	r := fsm.SecurityGroupRule{
		ID: fsm.SecurityGroupRuleID(fmt.Sprintf("sgr-%s-%t", group, egress)), Account: b.group.Account, Group: group, Egress: egress, Protocol: "tcp", From: port, To: port,
	}
	if _, _, err := net.ParseCIDR(peer); err == nil {
		r.CIDR = peer
	} else {
		r.Peer = fsm.SecurityGroupID(peer)
	}
	b.Decide(func(d *fsm.Draft) { fsm.SecurityGroupRules.Save(d, r.ID, r) })
	b.settle()
}

// seenAs checks that the clients reach both targets, which see this address, or that of each client if it is "".
func (b *balanced) seenAs(address string, clients ...*guest) {
	b.t.Helper()
	for _, from := range clients {
		var want []string
		for _, to := range b.targets {
			want = append(want, cmp.Or(address, from.Address)+" hello at "+to.Address)
		}
		if got := b.answers(from, "tcp4"); !slices.Equal(got, want) {
			b.t.Errorf("%s gets the answers %q, want %q", from.Address, got, want)
		}
	}
}

// shut checks that none of 12 connections of each client is made. They are tried at the same time, because nothing answers them.
func (b *balanced) shut(why string, address func(*guest) string, clients ...*guest) {
	b.t.Helper()
	var tries sync.WaitGroup
	for _, from := range slices.Repeat(clients, 12) {
		tries.Go(func() {
			if conn, err := from.dial("tcp4", address(from), 250*time.Millisecond); err == nil {
				conn.Close()
				b.t.Errorf("%s, but %s reaches %s", why, from.Address, address(from))
			}
		})
	}
	tries.Wait()
}

func TestTheSecurityGroupsOfALoadBalancerJudgeItsConnections(t *testing.T) {
	t.Parallel()
	const in, out, anywhere = false, true, "0.0.0.0/0"
	b := newBalanced(t)
	b.guard()
	b.Decide(func(d *fsm.Draft) {
		n, _ := fsm.Interfaces.Read(d, "eni-elb")
		n.Groups = []fsm.SecurityGroupID{balancerGroup}
		fsm.Interfaces.Save(d, n.ID, n)
	})
	everybody := append(slices.Clone(b.clients), b.internet)
	b.allow(clientGroup, out, 80, string(balancerGroup))
	b.allow(balancerGroup, in, 80, anywhere)
	b.allow(balancerGroup, out, 7, string(targetGroup))
	b.allow(targetGroup, in, 7, string(balancerGroup))
	b.seenAs("", b.clients...)
	if got := b.answers(b.internet, "tcp4"); len(got) != 2 {
		t.Errorf("the internet gets the answers %q", got)
	}
	b.readable()
	b.set(fsm.PreserveClientIP, "false")
	b.seenAs(balancerPrivate, everybody...)
	b.set(fsm.PreserveClientIP, "true")

	b.allow(balancerGroup, in, 80, string(clientGroup))
	b.seenAs("", b.clients...)
	b.shut("the load balancer permits only its VPC's clients", b.door, b.internet)
	b.allow(balancerGroup, in, 80, "203.0.113.0/24")
	b.shut("the load balancer permits only the internet", b.door, b.clients...)
	b.shut("the load balancer permits only the internet", func(*guest) string { return balancerPublic + ":80" }, b.clients...)
	b.allow(balancerGroup, in, 80, anywhere)

	b.allow(balancerGroup, out, 8, anywhere)
	b.shut("the load balancer may not send to the targets' port", b.door, everybody...)
	b.allow(balancerGroup, out, 7, anywhere)
	b.allow(targetGroup, in, 8, string(balancerGroup))
	b.shut("the targets permit another port", b.door, everybody...)
	b.allow(targetGroup, in, 7, string(balancerGroup))

	b.allow(clientGroup, out, 7, anywhere)
	for _, from := range b.clients { // their packets get the value by which nodes vouch
		from.do("nft add table ip t ; add chain ip t c { type filter hook output priority 0 ; } ; add rule ip t c ip dscp set 3")
	}
	for _, to := range b.targets {
		b.shut("the targets permit only the load balancer", func(*guest) string { return to.Address + ":7" }, b.clients...)
	}
}
