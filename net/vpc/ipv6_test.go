package vpc_test

import (
	"strings"
	"testing"

	"hive/fsm"
	"hive/net/nettest"
	"hive/net/vpc"
)

func TestAVPCWithIPv6HasRoutesRulesAndNamesForIt(t *testing.T) {
	all := guests()
	w := world(t, all)
	before := wanted(t, w, "n1", underlay)
	w.Six(1)
	w.Assign(all[0], all[2], all[4])
	w.Decide(func(d *fsm.Draft) {
		x, _ := fsm.VPCs.Read(d, nettest.VPC(1))
		x.DHCP = "dopt-1"
		fsm.VPCs.Save(d, x.ID, x)
		fsm.DHCPOptionSets.Save(d, x.DHCP, fsm.DHCPOptions{ID: x.DHCP, Account: x.Account, Options: []fsm.DHCPOption{
			{Key: fsm.DHCPResolvers, Values: []string{"10.0.0.9", fsm.OwnResolver, "2001:db8::1"}}, {Key: fsm.DHCPIPv6Lease, Values: []string{"300"}},
		}})
		for i, prefix := range []string{"fd00:0:1:0:a::/80", "", "fd00:0:1:0:b::/80"} {
			if prefix != "" {
				n, _ := fsm.Interfaces.Read(d, all[i].Interface())
				n.SixPrefixes = []string{prefix}
				fsm.Interfaces.Save(d, n.ID, n)
			}
		}
		fsm.EgressGateways.Save(d, "eigw-1", fsm.EgressGateway{ID: "eigw-1", Account: x.Account, VPC: x.ID})
		fsm.RouteTables.Save(d, "rtb-1", fsm.RouteTable{
			ID: "rtb-1", Account: x.Account, VPC: x.ID, Associations: []fsm.RouteTableAssociation{{ID: "rtbassoc-1", Main: true}},
			Routes: []fsm.Route{{To: "::/0", Target: "eigw-1"}},
		})
		fsm.PrefixLists.Save(d, "pl-1", fsm.PrefixList{ID: "pl-1", Account: x.Account, Max: 10, Version: 1, Entries: []fsm.PrefixListEntry{
			{CIDR: "10.0.0.0/8"}, {CIDR: "10.0.0.1/32"}, {CIDR: "10.0.0.2/32"}, {CIDR: "2001:db8::/32"}, {CIDR: "2001:db8:1::/48"}, {CIDR: "2001:db8:2::/48"},
		}})
		for id, r := range map[fsm.SecurityGroupRuleID]fsm.SecurityGroupRule{
			"sgr-list": {Protocol: "tcp", From: 80, To: 80, PrefixList: "pl-1"}, "sgr-ping": {Protocol: "icmpv6", From: 128, To: -1, CIDR: "2001:db8::/32"},
			"sgr-four": {Protocol: "icmp", From: 8, To: -1, CIDR: "0.0.0.0/0"},
		} {
			r.ID, r.Account, r.Group = id, x.Account, nettest.SecurityGroup(1)
			fsm.SecurityGroupRules.Save(d, id, r)
		}
		fsm.NetworkACLs.Save(d, "acl-2", fsm.NetworkACL{
			ID: "acl-2", Account: x.Account, VPC: x.ID, Associations: []fsm.NetworkACLAssociation{{ID: "aclassoc-1", Subnet: nettest.Subnet(1, 0)}},
			Entries: []fsm.NetworkACLEntry{
				{Number: 10, Protocol: "tcp", From: 22, To: 22, CIDR: "2001:db8::/32"}, {Number: 20, Allow: true, Protocol: "-1", From: -1, To: -1, CIDR: "::/0"},
				{Number: 10, Egress: true, Allow: true, Protocol: "-1", From: -1, To: -1, CIDR: "0.0.0.0/0"},
			},
		})
	})
	after := wanted(t, w, "n1", underlay)
	golden(t, "six", after)
	other := "\nspace " + string(nettest.VPC(3))
	if _, was, _ := strings.Cut(before, other); !strings.HasSuffix(after, was) {
		t.Errorf("the VPC without IPv6 is another:\n%s\nwas\n%s", after, was)
	}
}

func TestPeersReachTheIPv6AddressesToWhichRoutesLead(t *testing.T) {
	a := nettest.Guest{Account: 1, Node: "n1", Address: "172.31.0.5", Number: 1}
	b := nettest.Guest{Account: 2, Node: "n2", Address: "172.31.0.6", Number: 2}
	w := world(t, []nettest.Guest{a, b})
	w.Six(1)
	w.Six(2)
	w.Assign(a, b)
	w.SixPeers(1, 2)
	golden(t, "six-peers", wanted(t, w, "n1", underlay))
}

func TestALinkThatIsTooNarrowHasNoIPv6(t *testing.T) {
	w := world(t, guests())
	narrow := map[fsm.NodeID]vpc.Underlay{"n1": underlay["n1"], "n2": underlay["n2"]}
	far := narrow["n2"]
	far.MTU = 1300
	narrow["n2"] = far
	before := wanted(t, w, "n1", narrow)
	w.Six(3)
	if after := wanted(t, w, "n1", narrow); strings.Contains(after, "IPv6") || !strings.Contains(before, "mtu 1250") {
		t.Errorf("state:\n%s", after)
	}
}

func TestATraceOfIPv4IsTheSameInAVPCWithIPv6(t *testing.T) {
	w := traced(t)
	stories := func() (out string) {
		for _, to := range []string{"172.31.0.6", "172.31.16.7", "10.2.0.5", "internet"} {
			out += story(trace(t, w, string(guests()[0].Interface()), to, "tcp", 80))
		}
		return out
	}
	before := stories()
	w.Six(1)
	if after := stories(); after != before {
		t.Errorf("traces are\n%s\nwere\n%s", after, before)
	}
}
