//go:build system

package dataplane

import (
	"fmt"
	"net"
	"slices"
	"testing"

	"github.com/insomniacslk/dhcp/dhcpv4"

	"hive/fsm"
	"hive/net/nettest"
)

func TestNetworkACLsJudgeWhatCrossesTheBorderOfASubnet(t *testing.T) {
	t.Parallel()
	w := nettest.New(t, "n1", "n2")
	account := w.Account(1)
	near := nettest.Guest{Account: 1, Node: "n1", Address: "172.31.0.5", Number: 1}
	far := nettest.Guest{Account: 1, Node: "n2", Address: "172.31.0.6", Number: 2}
	server := nettest.Guest{Account: 1, Node: "n1", Address: "172.31.16.7", Number: 3}
	neighbour := nettest.Guest{Account: 1, Node: "n2", Address: "172.31.16.8", Number: 4} // in the server's subnet
	w.Launch(near, far, server, neighbour)
	one, two := twoNodes(t, w)
	a, b, s, c := ready(t, one, near), ready(t, two, far), ready(t, one, server), ready(t, two, neighbour)
	for _, g := range []*guest{a, b, c} {
		g.reaches(s)
	}
	// judged gives the server's subnet a network ACL with these entries.
	judged := func(entries ...fsm.NetworkACLEntry) {
		slices.SortFunc(entries, fsm.NetworkACLEntry.Compare)
		w.Decide(func(d *fsm.Draft) {
			fsm.NetworkACLs.Save(d, "acl-1", fsm.NetworkACL{
				ID: "acl-1", Account: account, VPC: nettest.VPC(1), Entries: entries,
				Associations: []fsm.NetworkACLAssociation{{ID: "aclassoc-1", Subnet: nettest.Subnet(1, 1)}},
			})
		})
	}
	entry := func(number int32, egress, allow bool, protocol string, from, to int32, cidr string) fsm.NetworkACLEntry {
		return fsm.NetworkACLEntry{Number: number, Egress: egress, Allow: allow, Protocol: protocol, From: from, To: to, CIDR: cidr}
	}
	const in, out, allow, deny = false, true, true, false
	allIn, allOut := entry(100, in, allow, "-1", -1, -1, "0.0.0.0/0"), entry(100, out, allow, "-1", -1, -1, "0.0.0.0/0")
	for _, x := range []struct {
		name                 string
		entries              []fsm.NetworkACLEntry
		near, far, datagrams bool // who reaches the server by TCP, and the near one by UDP
	}{
		{"no entries", nil, false, false, false},
		{"everything", []fsm.NetworkACLEntry{allIn, allOut}, true, true, true},
		{"the way in alone", []fsm.NetworkACLEntry{allIn}, false, false, false},
		{"the way out alone", []fsm.NetworkACLEntry{allOut}, false, false, false},
		{"the port, and answers to high ports", []fsm.NetworkACLEntry{
			entry(100, in, allow, "tcp", 7, 7, "0.0.0.0/0"), entry(100, out, allow, "tcp", 1024, 65535, "0.0.0.0/0"),
		}, true, true, false},
		{"the port, and answers to low ports", []fsm.NetworkACLEntry{
			entry(100, in, allow, "tcp", 7, 7, "0.0.0.0/0"), entry(100, out, allow, "tcp", 0, 1023, "0.0.0.0/0"),
		}, false, false, false},
		{"one address denied first", []fsm.NetworkACLEntry{entry(90, in, deny, "-1", -1, -1, "172.31.0.5/32"), allIn, allOut}, false, true, false},
		{"one address denied last", []fsm.NetworkACLEntry{entry(110, in, deny, "-1", -1, -1, "172.31.0.5/32"), allIn, allOut}, true, true, true},
		{"answers to one address denied", []fsm.NetworkACLEntry{allIn, entry(90, out, deny, "-1", -1, -1, "172.31.0.6/32"), allOut}, true, false, true},
	} {
		judged(x.entries...)
		for _, try := range []struct {
			who     string
			from    *guest
			network string
			want    bool
		}{{"the near guest", a, "tcp4", x.near}, {"the far guest", b, "tcp4", x.far}, {"the near guest", a, "udp4", x.datagrams}, {"a guest of its subnet", c, "tcp4", true}} {
			eventually(t, func() error {
				if _, err := try.from.once(try.network, server.Address); (err == nil) != try.want {
					return fmt.Errorf("%s: %s reaches the server by %s: %t (%w)", x.name, try.who, try.network, err == nil, err)
				}
				return nil
			})
		}
	}
}

func TestAGuestGetsTheDHCPOptionsOfItsVPC(t *testing.T) {
	t.Parallel()
	w := nettest.New(t, "n1")
	w.Account(1)
	g := nettest.Guest{Account: 1, Node: "n1", Address: "172.31.0.5", Number: 1}
	w.Launch(g)
	x := plug(t, alone(t, w), g)
	x.configure()
	w.Decide(func(d *fsm.Draft) {
		vpc, _ := fsm.VPCs.Read(d, nettest.VPC(1))
		vpc.DHCP = "dopt-1"
		fsm.VPCs.Save(d, vpc.ID, vpc)
		fsm.DHCPOptionSets.Save(d, vpc.DHCP, fsm.DHCPOptions{ID: vpc.DHCP, Account: vpc.Account, Options: []fsm.DHCPOption{
			{Key: fsm.DHCPDomain, Values: []string{"corp.example"}}, {Key: fsm.DHCPTime, Values: []string{"10.0.0.8"}},
		}})
	})
	eventually(t, func() error {
		ack := x.ask(dhcpv4.WithMessageType(dhcpv4.MessageTypeRequest), dhcpv4.WithClientIP(net.ParseIP(g.Address)))
		if clocks := ack.NTPServers(); ack.DomainName() != "corp.example" || len(clocks) != 1 || clocks[0].String() != "10.0.0.8" || ack.DNS()[0].String() != "172.31.0.2" {
			return fmt.Errorf("lease: %s", ack.Summary())
		}
		return nil
	})
}
