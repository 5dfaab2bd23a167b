package vpc_test

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"hive/fsm"
	"hive/net/nettest"
	"hive/net/vpc"
)

func trace(t testing.TB, w *nettest.World, from, to, protocol string, port uint16) (out fsm.Trace) {
	t.Helper()
	err := w.View(func(v *fsm.View) (err error) {
		out, err = vpc.Trace(v, fsm.TraceQuestion{From: from, To: to, Protocol: protocol, Port: port}, vpc.Ground{Underlay: underlay})
		return err
	})
	if err != nil {
		t.Fatalf("%s to %s: %v", from, to, err)
	}
	return out
}

func story(x fsm.Trace) string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s to %s passes: %t\n", x.From.Address, x.To.Address, x.Passes)
	for _, s := range x.Steps {
		fmt.Fprintf(&b, "%s back %t %s: %s %s\n", s.Kind, s.Back, s.ID, s.Text, s.Stops)
	}
	return b.String()
}

// traced is a world with two VPCs: the first has an internet gateway, a private subnet behind a NAT gateway, and a peering connection.
func traced(t *testing.T) *nettest.World {
	w := nettest.New(t, "n1", "n2")
	for n := 1; n <= 3; n++ {
		w.Account(n)
	}
	w.Decide(func(d *fsm.Draft) {
		x, _ := fsm.VPCs.Read(d, nettest.VPC(2))
		x.CIDR = "10.2.0.0/16"
		fsm.VPCs.Save(d, x.ID, x)
		s, _ := fsm.Subnets.Read(d, nettest.Subnet(2, 0))
		s.CIDR = "10.2.0.0/24"
		fsm.Subnets.Save(d, s.ID, s)
		other, _ := fsm.Subnets.Read(d, nettest.Subnet(2, 1))
		other.CIDR = "10.2.1.0/24"
		fsm.Subnets.Save(d, other.ID, other)
	})
	w.Launch(
		nettest.Guest{Account: 1, Node: "n1", Address: "172.31.0.5", Number: 1}, nettest.Guest{Account: 1, Node: "n2", Address: "172.31.0.6", Number: 2},
		nettest.Guest{Account: 1, Node: "n2", Address: "172.31.16.7", Number: 3}, // private
		nettest.Guest{Account: 2, Node: "n2", Address: "10.2.0.5", Number: 4}, nettest.Guest{Account: 3, Node: "n1", Address: "172.31.0.5", Number: 5},
		nettest.Guest{Account: 1, Node: "n1", Address: "172.31.0.9", Number: 6},
	)
	w.Online(1)
	w.Decide(func(d *fsm.Draft) {
		one := fsm.AccountID("000000000001")
		fsm.Interfaces.Save(d, "eni-nat", fsm.Interface{
			ID: "eni-nat", Account: one, VPC: nettest.VPC(1), Subnet: nettest.Subnet(1, 0), Address: "172.31.0.77", MAC: "02:00:00:00:00:99", Manager: "nat-1",
		})
		fsm.NATGateways.Save(d, "nat-1", fsm.NATGateway{ID: "nat-1", Account: one, VPC: nettest.VPC(1), Subnet: nettest.Subnet(1, 0), Interface: "eni-nat"})
		fsm.Addresses.Save(d, "203.0.113.50", fsm.Address{Public: "203.0.113.50", ID: "eipalloc-1", Account: one, Association: "a", Interface: "eni-nat", Private: "172.31.0.77"})
		fsm.Addresses.Save(d, "203.0.113.51", fsm.Address{
			Public: "203.0.113.51", ID: "eipalloc-2", Account: one, Association: "b", Interface: nettest.Guest{Number: 1}.Interface(), Private: "172.31.0.5",
		})
		fsm.AddressPools.Save(d, "203.0.113.48-203.0.113.63", fsm.AddressPool{Range: "203.0.113.48-203.0.113.63"})
		c := fsm.Peering{ID: "pcx-1", State: fsm.PeeringActive}
		c.Requester, c.Accepter = fsm.PeeringSide{Account: one, VPC: nettest.VPC(1)}, fsm.PeeringSide{Account: "000000000002", VPC: nettest.VPC(2)}
		fsm.Peerings.Save(d, c.ID, c)
		fsm.RouteTables.Save(d, "rtb-private", fsm.RouteTable{
			ID: "rtb-private", Account: one, VPC: nettest.VPC(1), Associations: []fsm.RouteTableAssociation{{ID: "rtbassoc-2", Subnet: nettest.Subnet(1, 1)}},
			Routes: []fsm.Route{
				{To: "0.0.0.0/0", Target: "nat-1"}, {To: "10.2.0.0/16", Target: "pcx-1"}, {To: "192.0.2.0/24", Target: string(nettest.Guest{Number: 2}.Interface())},
				{To: "192.0.3.0/24", Target: "nat-gone"},
			},
		})
	})
	return w
}

func TestATraceNamesWhatDecides(t *testing.T) {
	w := traced(t)
	id := func(n int) string { return string(nettest.Guest{Number: n}.ID()) }
	back := func(w *nettest.World, on bool) { // the way back from the peer
		w.Decide(func(d *fsm.Draft) {
			x := fsm.RouteTable{ID: "rtb-2", Account: "000000000002", VPC: nettest.VPC(2), Associations: []fsm.RouteTableAssociation{{ID: "rtbassoc-3", Main: true}}}
			if on {
				x.Routes = []fsm.Route{{To: "172.31.0.0/16", Target: "pcx-1"}}
			}
			fsm.RouteTables.Save(d, x.ID, x)
		})
	}
	open := func(w *nettest.World) {
		w.Decide(func(d *fsm.Draft) {
			for n := 1; n <= 2; n++ {
				g, _ := fsm.SecurityGroups.Read(d, nettest.SecurityGroup(n))
				for i, r := range append(fsm.DefaultRules(d.View(), g), fsm.SecurityGroupRule{Protocol: "tcp", From: 80, To: 90, CIDR: "0.0.0.0/0"}) {
					r.ID, r.Account, r.Group = fsm.SecurityGroupRuleID(fmt.Sprintf("sgr-%d%d", n, i)), g.Account, g.ID
					fsm.SecurityGroupRules.Save(d, r.ID, r)
				}
				g.Ruled = true
				fsm.SecurityGroups.Save(d, g.ID, g)
			}
		})
	}
	for _, x := range []struct {
		name     string
		change   func(*nettest.World)
		from, to string
		port     uint16
		passes   bool
		stops    string // of the first step that stops
		says     []string
	}{
		{"in the VPC", nil, id(1), id(2), 80, true, "", []string{"permits everything from sg-", "receives it on node n2"}},
		{"by address", nil, "172.31.0.6", id(1), 80, true, "", []string{"i-00000000000000002 sends it from 172.31.0.6 on node n2"}},
		{"out", nil, id(1), "internet", 443, true, "", []string{"routes 0.0.0.0/0 to igw-", "sends it out from 203.0.113.51", "leaves the cluster at node n1"}},
		{"out without a public address", nil, id(2), "198.51.100.7", 443, true, "", []string{"from the address of node n2, because 172.31.0.6 has no public IP address"}},
		{"out by a NAT gateway", nil, id(3), "internet", 443, true, "", []string{"rtb-private routes 0.0.0.0/0 to nat-1", "nat-1 on node", "from 203.0.113.50"}},
		{"in, not permitted", nil, "internet", id(1), 80, false, fsm.StopsSecurityGroup, []string{"routes 203.0.113.51 to 172.31.0.5", "no incoming rule of sg-00000000000000001 permits tcp 80 from 198.51.100.1"}},
		{"in, without a public address", nil, "internet", id(2), 80, false, fsm.StopsNoPublic, []string{"has no public IP address"}},
		{"in, to nobody", nil, "internet", "172.31.0.5", 80, false, "", nil}, // ambiguous: see below
		{"a private address outside", nil, id(1), "10.9.9.9", 80, false, fsm.StopsPrivate, []string{"private range"}},
		{"a node", nil, id(1), "10.0.0.2", 80, false, fsm.StopsPrivate, []string{"the address of node n2"}},
		{"an address that nobody has", nil, id(1), "172.31.0.200", 80, false, fsm.StopsNobody, []string{"no running instance of vpc-00000000000000001 has the address 172.31.0.200"}},
		{"a free public address", nil, id(1), "203.0.113.60", 80, false, fsm.StopsNobody, []string{"no running instance has the public IP address"}},
		{"without a gateway", nil, id(5), "internet", 80, false, fsm.StopsNoRoute, []string{"has no route to 198.51.100.1"}},
		{"a gateway that has gone", nil, id(3), "192.0.3.1", 80, false, fsm.StopsBadRoute, []string{"rtb-private routes 192.0.3.0/24 to nat-gone"}},
		{"a source/destination check", nil, id(3), "192.0.2.1", 80, false, fsm.StopsSourceCheck, []string{"source/destination check is enabled"}},
		{"a peer without a way back", func(w *nettest.World) { back(w, false) }, id(3), id(4), 80, false, fsm.StopsPeer, []string{"none of its route tables has a return route"}},
		{"a peer", func(w *nettest.World) { back(w, true) }, id(3), id(4), 80, false, fsm.StopsSecurityGroup, []string{"pcx-1 carries it from vpc-00000000000000001 to vpc-00000000000000002"}},
		{"an open port of a peer", open, id(3), id(4), 80, true, "", []string{"permits tcp 80-90 from 0.0.0.0/0 (sgr-22)"}},
		{"in, permitted", nil, "internet", "203.0.113.51", 80, true, "", []string{"permits tcp 80-90"}},
		{"another instance's public address", nil, id(3), "203.0.113.51", 80, true, "", []string{"nat-1", "routes 203.0.113.51 to 172.31.0.5"}},
		{"the metadata service", nil, id(1), "169.254.169.254", 80, true, "", []string{"reserved for VPC services"}},
		{"a port that the VPC does not answer", nil, id(1), "169.254.169.254", 81, false, fsm.StopsProtocol, nil},
		{"another instance that passes packets on", func(w *nettest.World) {
			w.Decide(func(d *fsm.Draft) {
				n, _ := fsm.Interfaces.Read(d, nettest.Guest{Number: 2}.Interface())
				n.AnySource = true
				fsm.Interfaces.Save(d, n.ID, n)
			})
		}, id(3), "192.0.2.1", 80, true, "", []string{"forwarding depends on its operating system"}},
		{"a stopped instance", func(w *nettest.World) {
			for _, cmd := range []fsm.Command{
				&fsm.StopInstance{ID: nettest.Guest{Number: 6}.ID(), Account: "000000000001"}, &fsm.ObserveInstance{ID: nettest.Guest{Number: 6}.ID(), Boot: 1, State: fsm.InstanceStopped},
			} {
				if err := w.Propose(t.Context(), cmd); err != nil {
					t.Fatal(err)
				}
			}
		}, id(1), id(6), 80, false, fsm.StopsBadState, []string{id(6) + " is stopped"}},
		{"from a stopped instance", nil, id(6), id(1), 80, false, fsm.StopsBadState, []string{id(6) + " is stopped"}},
	} {
		if x.change != nil {
			x.change(w)
		}
		if x.stops == "" && !x.passes {
			err := w.View(func(v *fsm.View) error {
				_, err := vpc.Trace(v, fsm.TraceQuestion{From: x.from, To: x.to, Protocol: "tcp", Port: x.port}, vpc.Ground{Underlay: underlay})
				return err
			})
			if err == nil || !strings.Contains(err.Error(), "both have the address") {
				t.Errorf("%s: %v", x.name, err)
			}
			continue
		}
		got := trace(t, w, x.from, x.to, "tcp", x.port)
		text := story(got)
		first := slices.IndexFunc(got.Steps, func(s fsm.TraceStep) bool { return s.Stops != "" })
		if got.Passes != x.passes || (first < 0) != x.passes || first >= 0 && got.Steps[first].Stops != x.stops {
			t.Errorf("%s: want passes %t, %q:\n%s", x.name, x.passes, x.stops, text)
		}
		for _, want := range x.says {
			if !strings.Contains(text, want) {
				t.Errorf("%s does not say %q:\n%s", x.name, want, text)
			}
		}
	}
}

func TestAnEndThatIsNoneIsRefused(t *testing.T) {
	w := world(t, guests())
	for _, x := range [][3]string{
		{"i-1", "internet", "instance i-1 does not exist"}, {"eni-1", "internet", "interface eni-1 does not exist"}, {"here", "internet", "invalid source or destination"}, {"internet", "192.0.2.1", "neither"},
		{"::1", "internet", "neither"},
	} {
		err := w.View(func(v *fsm.View) error {
			_, err := vpc.Trace(v, fsm.TraceQuestion{From: x[0], To: x[1], Protocol: "tcp", Port: 1}, vpc.Ground{Underlay: underlay})
			return err
		})
		if err == nil || !strings.Contains(err.Error(), x[2]) {
			t.Errorf("%s to %s: %v", x[0], x[1], err)
		}
	}
}

// The records say by themselves, without any rule of the data plane, whether a connection within a VPC is permitted.

func permitted(rules []fsm.SecurityGroupRule, egress bool, far nettest.Guest, protocol string, port int32) bool {
	return slices.ContainsFunc(rules, func(r fsm.SecurityGroupRule) bool {
		return r.Egress == egress && (r.Peer != "" || netip.MustParsePrefix(r.CIDR).Contains(netip.MustParseAddr(far.Address))) && covers(r.Protocol, r.From, r.To, protocol, port)
	})
}

func allowed(entries []fsm.NetworkACLEntry, egress bool, far, protocol string, port int32) bool {
	for _, e := range entries {
		if e.Egress == egress && netip.MustParsePrefix(e.CIDR).Contains(netip.MustParseAddr(far)) && covers(e.Protocol, e.From, e.To, protocol, port) {
			return e.Allow
		}
	}
	return false
}

func covers(has string, from, to int32, protocol string, port int32) bool {
	return has == "-1" || has == protocol && (protocol == "icmp" || from <= port && port <= to)
}

func TestTracesAgreeWithTheRecords(t *testing.T) {
	members := []nettest.Guest{
		{Account: 1, Node: "n1", Address: "172.31.0.5", Number: 1}, {Account: 1, Node: "n1", Address: "172.31.0.6", Number: 2}, {Account: 1, Node: "n2", Address: "172.31.0.7", Number: 3},
		{Account: 1, Node: "n1", Address: "172.31.16.8", Number: 4}, {Account: 1, Node: "n2", Address: "172.31.16.9", Number: 5},
	}
	w := nettest.New(t, "n1", "n2")
	account := w.Account(1)
	w.Launch(members...)
	ranges := []string{"0.0.0.0/0", "172.31.0.0/20", "172.31.16.0/20", "172.31.0.5/32", "172.31.16.9/32"}
	seen := map[bool]int{}
	rapid.Check(t, func(r *rapid.T) {
		part := func(name string) (protocol string, from, to int32, cidr string) {
			protocol = rapid.SampledFrom([]string{"-1", "tcp", "udp", "icmp"}).Draw(r, name+" protocol")
			cidr = rapid.SampledFrom(ranges).Draw(r, name+" range")
			if protocol == "-1" || protocol == "icmp" {
				return protocol, -1, -1, cidr
			}
			from = rapid.SampledFrom([]int32{0, 53, 80, 1024}).Draw(r, name+" from")
			return protocol, from, max(from, rapid.SampledFrom([]int32{53, 443, 65535}).Draw(r, name+" to")), cidr
		}
		var rules []fsm.SecurityGroupRule
		for i := range rapid.IntRange(1, 5).Draw(r, "rules") {
			x := fsm.SecurityGroupRule{ID: fsm.SecurityGroupRuleID(fmt.Sprintf("sgr-%d", i)), Account: account, Group: nettest.SecurityGroup(1), Egress: rapid.Bool().Draw(r, "egress")}
			if x.Protocol, x.From, x.To, x.CIDR = part("rule"); rapid.Bool().Draw(r, "members") {
				x.CIDR, x.Peer = "", x.Group
			}
			rules = append(rules, x)
		}
		acls := make([]fsm.NetworkACL, 2)
		for zone := range acls {
			id := fsm.NetworkACLID(fmt.Sprintf("acl-%d", zone))
			acls[zone] = fsm.NetworkACL{ID: id, Account: account, VPC: nettest.VPC(1), Associations: []fsm.NetworkACLAssociation{{ID: "aclassoc-" + string(id), Subnet: nettest.Subnet(1, zone)}}}
			for i := range rapid.IntRange(2, 6).Draw(r, "entries") {
				e := fsm.NetworkACLEntry{Number: int32(10 * (i + 1)), Egress: i%2 == 0, Allow: rapid.IntRange(0, 3).Draw(r, "allow") > 0}
				e.Protocol, e.From, e.To, e.CIDR = part("entry")
				acls[zone].Entries = append(acls[zone].Entries, e)
			}
			slices.SortFunc(acls[zone].Entries, fsm.NetworkACLEntry.Compare)
		}
		w.Decide(func(d *fsm.Draft) {
			g, _ := fsm.SecurityGroups.Read(d, nettest.SecurityGroup(1))
			g.Ruled = true
			fsm.SecurityGroups.Save(d, g.ID, g)
			for id := range fsm.SecurityGroupRules.ReadBy(d, fsm.BySecurityGroup, string(g.ID)) {
				fsm.SecurityGroupRules.Remove(d, id)
			}
			for _, x := range rules {
				fsm.SecurityGroupRules.Save(d, x.ID, x)
			}
			for _, x := range acls {
				fsm.NetworkACLs.Save(d, x.ID, x)
			}
		})
		protocol, port := rapid.SampledFrom([]string{"tcp", "udp", "icmp"}).Draw(r, "protocol"), rapid.SampledFrom([]int32{53, 80, 443, 8080}).Draw(r, "port")
		if protocol == "icmp" {
			port = 0
		}
		for _, a := range members {
			for _, b := range members {
				if a.Number == b.Number {
					continue
				}
				want := permitted(rules, true, b, protocol, port) && permitted(rules, false, a, protocol, port)
				zoneA, zoneB := strings.Count(a.Address, ".16."), strings.Count(b.Address, ".16.")
				if zoneA != zoneB {
					const client = 50000
					want = want && allowed(acls[zoneA].Entries, true, b.Address, protocol, port) && allowed(acls[zoneB].Entries, false, a.Address, protocol, port) &&
						allowed(acls[zoneB].Entries, true, a.Address, protocol, client) && allowed(acls[zoneA].Entries, false, b.Address, protocol, client)
				}
				got := trace(t, w, string(a.ID()), string(b.ID()), protocol, uint16(port))
				stops := slices.ContainsFunc(got.Steps, func(s fsm.TraceStep) bool { return s.Stops != "" })
				if seen[want]++; got.Passes != want || stops == want {
					r.Fatalf("%s to %s by %s %d: the records say %t\n%s", a.Address, b.Address, protocol, port, want, story(got))
				}
				for _, s := range got.Steps {
					if s.Kind == fsm.StepSecurityGroup && (s.Rule == nil) != (s.Stops != "") || s.Kind == fsm.StepNetworkACL && (s.Rule != nil && s.Rule.Allow) != (s.Stops == "") {
						r.Fatalf("another rule than the one that decided is named:\n%s", story(got))
					}
				}
			}
		}
	})
	if seen[true] < 20 || seen[false] < 20 {
		t.Errorf("only %v cases were generated", seen)
	}
}
