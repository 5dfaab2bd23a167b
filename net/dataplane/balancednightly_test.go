//go:build system && nightly

package dataplane

import (
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"hive/fsm"
	"hive/net/nettest"
)

//hive:test network 30s
func TestTargetsSeeTheLoadBalancerUnlessTheClientsAddressIsPreserved(t *testing.T) {
	t.Parallel()
	b := newBalanced(t)
	b.seenAs("", b.clients...)
	b.set(fsm.PreserveClientIP, "false")
	everybody := append(slices.Clone(b.clients), b.internet)
	b.seenAs(balancerPrivate, append(everybody, b.targets...)...) // targets reach themselves too

	b.guard()
	b.allow(clientGroup, true, 80, balancerPrivate+"/32")
	b.allow(targetGroup, false, 7, balancerPrivate+"/32")
	b.seenAs(balancerPrivate, everybody...)
	b.allow(targetGroup, false, 7, string(clientGroup))
	b.shut("the targets permit only the clients", b.door, everybody...)
	b.allow(targetGroup, false, 7, balancerPrivate+"/32")
	b.allow(clientGroup, true, 7, string(targetGroup))
	b.shut("the clients may send only to the targets", b.door, b.clients...)
	b.allow(clientGroup, true, 80, balancerPrivate+"/32")

	// The targets' subnet exchanges packets with these ranges alone.
	border := func(from, to string) {
		b.Decide(func(d *fsm.Draft) {
			fsm.NetworkACLs.Save(d, "acl-1", fsm.NetworkACL{
				ID: "acl-1", Account: b.group.Account, VPC: b.group.VPC, Associations: []fsm.NetworkACLAssociation{{ID: "aclassoc-1", Subnet: nettest.Subnet(1, 1)}},
				Entries: []fsm.NetworkACLEntry{{Number: 1, Allow: true, Protocol: "-1", CIDR: from}, {Number: 1, Egress: true, Allow: true, Protocol: "-1", CIDR: to}},
			})
		})
		b.settle()
	}
	border(balancerPrivate+"/32", balancerPrivate+"/32")
	b.seenAs(balancerPrivate, everybody...)
	border("172.31.0.0/28", "0.0.0.0/0")
	b.shut("the subnet lets only the clients in", b.door, everybody...)
	border("0.0.0.0/0", "172.31.0.0/28")
	b.shut("the subnet lets only answers to the clients out", b.door, everybody...)
}

//hive:test network 30s
func TestAClientOfAStickyGroupKeepsItsTarget(t *testing.T) {
	t.Parallel()
	b := newBalanced(t)
	b.set(fsm.Stickiness, "true")
	for _, from := range append(b.clients, b.internet) {
		if got := b.answers(from, "tcp4"); len(got) != 1 {
			t.Errorf("%s gets the answers %q", from.Address, got)
		}
	}
	if tcp, udp := b.answers(b.clients[1], "tcp4"), b.answers(b.clients[1], "udp4"); !slices.Equal(tcp, udp) {
		t.Errorf("answers by TCP: %q, by UDP: %q", tcp, udp)
	}
	reached := map[string]bool{}
	for i := range 8 { // the hash has a fixed seed, so these addresses always get the same targets
		b.internet.do(fmt.Sprintf("ip addr add 203.0.113.%d/32 dev lan", 100+i))
		b.internet.do(fmt.Sprintf("ip route replace %s dev lan src 203.0.113.%d", balancerPublic, 100+i))
		text, err := b.internet.askAt("tcp4", b.door(b.internet))
		must(t, err)
		reached[text[len(text)-len(b.targets[0].Address):]] = true
	}
	if len(reached) != 2 {
		t.Errorf("different clients reach %v", reached)
	}
	b.readable()
	b.set(fsm.Stickiness, "false")
	if got := b.answers(b.clients[0], "tcp4"); len(got) != 2 {
		t.Errorf("without stickiness: %q", got)
	}
}

//hive:test network 30s
func TestTheNameOfALoadBalancerLeadsToTheClientsZoneIfItsPolicySaysSo(t *testing.T) {
	t.Parallel()
	const second = "172.31.16.50"
	b := newBalanced(t)
	for policy, want := range map[string][2]int{"": {0, 0}, fsm.ZoneAffinity: {100, 100}, fsm.PartialZoneAffinity: {60, 99}} {
		b.Decide(func(d *fsm.Draft) {
			x, _ := fsm.LoadBalancers.Read(d, fsm.BalancerKey(b.group.Account, "b"))
			x.Attributes = []fsm.Tag{{Key: fsm.ClientRouting, Value: policy}}
			fsm.LoadBalancers.Save(d, x.Key(), x)
			n, _ := fsm.Interfaces.Read(d, "eni-elb")
			n.ID, n.Subnet, n.Address, n.MAC = "eni-elb2", nettest.Subnet(1, 1), second, "02:00:00:00:88:89"
			fsm.Interfaces.Save(d, n.ID, n)
		})
		b.settle()
		for from, own := range map[*guest]string{b.clients[0]: balancerPrivate, b.targets[0]: second} {
			near := 0
			for range 100 {
				got, err := from.resolve("172.31.0.2", "b-0123456789abcdef.elb."+nettest.Region+".amazonaws.com.")
				if err != nil || !slices.Contains(got, own) {
					t.Fatalf("%q: %s gets %v, %v", policy, from.Address, got, err)
				}
				if len(got) == 1 {
					near++
				}
			}
			if near < want[0] || near > want[1] {
				t.Errorf("%q: %d of 100 answers to %s have only its zone's address", policy, near, from.Address)
			}
		}
	}
}

// A client that only listens learns of the end, and so does its target.
//
//hive:test network 1m
func TestBothEndsLearnThatAConnectionHasEnded(t *testing.T) {
	t.Parallel()
	b := newBalanced(t)
	var l net.Listener
	must(t, inside(b.targets[1].ns, func() (err error) {
		l, err = net.Listen("tcp4", ":8")
		return err
	}))
	defer l.Close()
	b.allow(nettest.SecurityGroup(1), false, 8, "0.0.0.0/0")
	b.change(func(g *fsm.TargetGroup) { g.Targets = []fsm.Target{{ID: string(b.targets[1].ID()), Port: 8}} })
	b.set(fsm.EndDeregistered, "true")
	client, err := b.clients[0].dial("tcp4", b.door(b.clients[0]), deadline)
	must(t, err)
	defer client.Close()
	server, err := l.Accept()
	must(t, err)
	defer server.Close()
	b.change(func(g *fsm.TargetGroup) { g.Targets = nil })
	_, err = server.Write([]byte("news"))
	must(t, err)
	for name, conn := range map[string]net.Conn{"client": client, "target": server} {
		must(t, conn.SetDeadline(time.Now().Add(deadline)))
		if _, err := io.ReadAll(conn); !errors.Is(err, unix.ECONNRESET) {
			t.Errorf("the %s reads until: %v", name, err)
		}
	}
}
