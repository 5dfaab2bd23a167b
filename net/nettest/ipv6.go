package nettest

import (
	"fmt"
	"net/netip"

	"hive/fsm"
)

// sixRange begins the addresses of the nth account's VPC: "fd00:0:1".
func sixRange(n int) string { return fmt.Sprintf("fd00:0:%x", n) }

// Six gives the nth account's VPC and its two subnets IPv6 ranges, as the API does, and writes down the rules of its security group.
func (w *World) Six(n int) {
	w.t.Helper()
	w.six(n, sixRange(n)+"::/56", func(zone int) string { return fmt.Sprintf("%s:%x::/64", sixRange(n), zone) })
}

// SixPool is the pool of the public IPv6 ranges that PublicSix gives.
const SixPool = "2001:db8:a::/48"

// PublicSix is like Six with a range of SixPool.
func (w *World) PublicSix(n int) {
	w.t.Helper()
	w.Decide(func(d *fsm.Draft) { fsm.AddressPools.Save(d, SixPool, fsm.AddressPool{Range: SixPool}) })
	w.six(n, fmt.Sprintf("2001:db8:a:%x00::/56", n), func(zone int) string { return fmt.Sprintf("2001:db8:a:%x%02x::/64", n, zone) })
}

// PublicSix returns the public IPv6 address that AssignPublic gives the guest.
func (g Guest) PublicSix() string {
	return fmt.Sprintf("2001:db8:a:%x%02x::%x", g.Account, g.zone(), 0x1000+g.Number)
}

// AssignPublic gives guests their public IPv6 addresses.
func (w *World) AssignPublic(guests ...Guest) {
	w.t.Helper()
	w.assign(Guest.PublicSix, guests)
}

func (w *World) six(n int, whole string, part func(zone int) string) {
	w.t.Helper()
	w.Decide(func(d *fsm.Draft) {
		vpc, _ := fsm.VPCs.Read(d, VPC(n))
		vpc.Six = []fsm.VPCBlock{{ID: "vpc-cidr-assoc-1", CIDR: whole}}
		fsm.VPCs.Save(d, vpc.ID, vpc)
		for zone := range 2 {
			subnet, _ := fsm.Subnets.Read(d, Subnet(n, zone))
			subnet.Six = &fsm.VPCBlock{ID: fmt.Sprintf("subnet-cidr-assoc-%d", zone), CIDR: part(zone)}
			fsm.Subnets.Save(d, subnet.ID, subnet)
		}
		for id, acl := range fsm.NetworkACLs.ReadBy(d, fsm.ByVPC, string(vpc.ID)) {
			acl.AllowSix()
			fsm.NetworkACLs.Save(d, id, acl)
		}
	})
	var group fsm.SecurityGroup
	var rules []fsm.SecurityGroupRule
	if err := w.View(func(v *fsm.View) error {
		group, _ = fsm.SecurityGroups.Get(v, SecurityGroup(n))
		rules = fsm.RulesOf(v, group)
		return nil
	}); err != nil {
		w.t.Fatal(err)
	}
	w.Decide(func(d *fsm.Draft) {
		for _, r := range rules {
			fsm.SecurityGroupRules.Save(d, r.ID, r)
		}
		group.Ruled = true
		fsm.SecurityGroups.Save(d, group.ID, group)
	})
}

// Six returns the IPv6 address that Assign gives the guest.
func (g Guest) Six() string {
	return netip.MustParseAddr(fmt.Sprintf("%s:%x::%x", sixRange(g.Account), g.zone(), 0x1000+g.Number)).String()
}

// Assign gives guests their IPv6 addresses.
func (w *World) Assign(guests ...Guest) {
	w.t.Helper()
	w.assign(Guest.Six, guests)
}

func (w *World) assign(address func(Guest) string, guests []Guest) {
	w.t.Helper()
	w.Decide(func(d *fsm.Draft) {
		for _, g := range guests {
			x, _ := fsm.Interfaces.Read(d, g.Interface())
			x.Six = []string{address(g)}
			fsm.Interfaces.Save(d, x.ID, x)
		}
	})
}

// SixPeers connects the VPCs of two accounts, and their main route tables lead to each other's IPv6 range.
func (w *World) SixPeers(a, b int) {
	w.t.Helper()
	id := fsm.PeeringID(fmt.Sprintf("pcx-%d-%d", a, b))
	w.Decide(func(d *fsm.Draft) {
		sides := map[int]fsm.PeeringSide{}
		for _, n := range []int{a, b} {
			vpc, _ := fsm.VPCs.Read(d, VPC(n))
			sides[n] = fsm.PeeringSide{Account: vpc.Account, VPC: vpc.ID}
		}
		fsm.Peerings.Save(d, id, fsm.Peering{ID: id, State: fsm.PeeringActive, Requester: sides[a], Accepter: sides[b]})
	})
	w.SixRoute(a, sixRange(b)+"::/56", string(id))
	w.SixRoute(b, sixRange(a)+"::/56", string(id))
}

// SixRoute adds a route to the main route table of the nth account's VPC.
func (w *World) SixRoute(n int, to, target string) {
	w.t.Helper()
	w.Decide(func(d *fsm.Draft) {
		id := fsm.RouteTableID(fmt.Sprintf("rtb-%017x", n))
		table, ok := fsm.RouteTables.Read(d, id)
		if !ok {
			vpc, _ := fsm.VPCs.Read(d, VPC(n))
			table = fsm.RouteTable{ID: id, Account: vpc.Account, VPC: vpc.ID, Associations: []fsm.RouteTableAssociation{{ID: "rtbassoc-1", Main: true}}}
		}
		table.Routes = append(table.Routes, fsm.Route{To: to, Target: target})
		fsm.RouteTables.Save(d, id, table)
	})
}
