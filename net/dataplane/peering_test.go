//go:build system

package dataplane

import (
	"fmt"
	"testing"

	"hive/fsm"
	"hive/net/nettest"
)

// peers is a world of accounts whose VPCs have ranges of their own and let everything in.
type peers struct {
	*nettest.World
	t *testing.T
}

// account adds the nth account, with the VPC 10.N.0.0/16.
func (w peers) account(n, second int) {
	id := w.Account(n)
	w.Decide(func(d *fsm.Draft) {
		x, _ := fsm.VPCs.Read(d, nettest.VPC(n))
		x.CIDR = fmt.Sprintf("10.%d.0.0/16", second)
		fsm.VPCs.Save(d, x.ID, x)
		for zone := range 2 {
			s, _ := fsm.Subnets.Read(d, nettest.Subnet(n, zone))
			s.CIDR = fmt.Sprintf("10.%d.%d.0/24", second, zone)
			fsm.Subnets.Save(d, s.ID, s)
		}
		g, _ := fsm.SecurityGroups.Read(d, nettest.SecurityGroup(n))
		g.Ruled = true
		fsm.SecurityGroups.Save(d, g.ID, g)
		for _, egress := range []bool{false, true} {
			r := fsm.SecurityGroupRule{ID: ruleID(n, egress), Account: id, Group: g.ID, Egress: egress, Protocol: "-1", From: -1, To: -1, CIDR: "0.0.0.0/0"}
			fsm.SecurityGroupRules.Save(d, r.ID, r)
		}
	})
}

func ruleID(n int, egress bool) fsm.SecurityGroupRuleID {
	return fsm.SecurityGroupRuleID(fmt.Sprintf("sgr-%d-%t", n, egress))
}

func connection(a, b int) fsm.PeeringID { return fsm.PeeringID(fmt.Sprintf("pcx-%d-%d", a, b)) }

// peer connects the VPCs of two accounts, or ends that.
func (w peers) peer(a, b int, state string) {
	w.Decide(func(d *fsm.Draft) {
		x := fsm.Peering{ID: connection(a, b), State: state}
		x.Requester = fsm.PeeringSide{Account: fsm.AccountID(fmt.Sprintf("%012d", a)), VPC: nettest.VPC(a)}
		x.Accepter = fsm.PeeringSide{Account: fsm.AccountID(fmt.Sprintf("%012d", b)), VPC: nettest.VPC(b)}
		fsm.Peerings.Save(d, x.ID, x)
	})
}

// route gives the main route table of an account's VPC these routes.
func (w peers) route(n int, routes ...fsm.Route) {
	w.Decide(func(d *fsm.Draft) {
		id := fsm.RouteTableID(fmt.Sprintf("rtb-%d", n))
		fsm.RouteTables.Save(d, id, fsm.RouteTable{
			ID: id, Account: fsm.AccountID(fmt.Sprintf("%012d", n)), VPC: nettest.VPC(n), Associations: []fsm.RouteTableAssociation{{ID: "rtbassoc-1", Main: true}}, Routes: routes,
		})
	})
}

// try checks who gets an answer from whom.
func (w peers) try(when string, from, to *guest, want bool) {
	w.t.Helper()
	for _, network := range []string{"tcp4", "udp4"} {
		eventually(w.t, func() error {
			got, err := from.once(network, to.Address)
			if reached := err == nil && got == fmt.Sprintf("%s hello at %s", from.Address, to.Address); reached != want {
				return fmt.Errorf("%s: %s from account %d at %s reaches account %d at %s: %t (%q, %w)", when, network, from.Account, from.Address, to.Account, to.Address, reached, got, err)
			}
			return nil
		})
	}
}

func TestPeeredVPCsReachEachOtherAsTheirRoutesAndRulesAllow(t *testing.T) {
	t.Parallel()
	w := peers{nettest.New(t, "n1", "n2"), t}
	for n, second := range map[int]int{1: 1, 2: 2, 3: 3, 4: 2} { // the last one has the range of the second
		w.account(n, second)
	}
	guests := []nettest.Guest{
		{Account: 1, Node: "n1", Address: "10.1.0.5", Number: 1}, {Account: 1, Node: "n2", Address: "10.1.0.6", Number: 2},
		{Account: 2, Node: "n1", Address: "10.2.0.5", Number: 3}, {Account: 2, Node: "n2", Address: "10.2.0.6", Number: 4},
		{Account: 3, Node: "n2", Address: "10.3.0.5", Number: 5}, {Account: 4, Node: "n1", Address: "10.2.0.7", Number: 6},
	}
	w.Launch(guests...)
	one, two := twoNodes(t, w.World)
	g := make([]*guest, len(guests))
	for i, x := range guests {
		g[i] = ready(t, map[fsm.NodeID]*node{"n1": one, "n2": two}[x.Node], x)
	}
	a1, a2, b1, b2, c, stranger := g[0], g[1], g[2], g[3], g[4], g[5]
	w.peer(1, 2, fsm.PeeringActive)
	w.peer(2, 3, fsm.PeeringActive)
	to := func(second, a, b int) fsm.Route {
		return fsm.Route{To: fmt.Sprintf("10.%d.0.0/16", second), Target: string(connection(a, b))}
	}
	w.route(1, to(2, 1, 2), to(3, 1, 2))
	w.try("without a route back", a1, b1, false)
	w.route(2, to(1, 1, 2), to(3, 2, 3))
	w.route(3, to(2, 2, 3), to(1, 2, 3))
	w.route(4, to(1, 1, 2))
	for _, pair := range [][2]*guest{{a1, b1}, {a1, b2}, {a2, b1}, {a2, b2}, {b1, c}, {b2, c}} {
		w.try("peered", pair[0], pair[1], true)
		w.try("peered", pair[1], pair[0], true)
	}
	large(t, a1, b2)
	large(t, b1, a2)
	for _, pair := range [][2]*guest{{a1, c}, {c, a2}, {a1, stranger}, {stranger, a1}, {stranger, b1}} {
		w.try("not peered", pair[0], pair[1], false)
	}
	settled(t, one)
	settled(t, two)

	w.Decide(func(d *fsm.Draft) { // the second VPC lets in the members of the first one's group alone
		r, _ := fsm.SecurityGroupRules.Read(d, ruleID(2, false))
		r.CIDR, r.Peer, r.PeerVPC = "", nettest.SecurityGroup(1), nettest.VPC(1)
		fsm.SecurityGroupRules.Save(d, r.ID, r)
	})
	w.try("a rule for the peer's group", c, b2, false)
	w.try("a rule for the peer's group", a1, b2, true)
	w.try("a rule for the peer's group", a2, b1, true)

	acl := fsm.NetworkACL{ID: "acl-1", Account: "000000000002", VPC: nettest.VPC(2), Default: true, Entries: []fsm.NetworkACLEntry{
		{Number: 10, Protocol: "-1", From: -1, To: -1, CIDR: "10.1.0.5/32"}, {Number: 20, Allow: true, Protocol: "-1", From: -1, To: -1, CIDR: "0.0.0.0/0"},
		{Number: 10, Egress: true, Allow: true, Protocol: "-1", From: -1, To: -1, CIDR: "0.0.0.0/0"},
	}}
	w.Decide(func(d *fsm.Draft) { fsm.NetworkACLs.Save(d, acl.ID, acl) })
	w.try("an ACL against one address", a1, b2, false)
	w.try("an ACL against one address", a2, b2, true)

	w.peer(1, 2, fsm.PeeringDeleted)
	w.try("after the connection is deleted", a2, b2, false)
	w.try("after the connection is deleted", a2, b1, false)
	w.try("another connection", b2, c, true)
}
