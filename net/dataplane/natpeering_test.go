//go:build system

package dataplane

import (
	"fmt"
	"testing"

	"hive/fsm"
	"hive/net/nettest"
	"hive/net/vpc"
)

// privateNAT gives the second subnet of an account's VPC a private NAT gateway, to which routes of the first subnet lead.
func (w peers) privateNAT(n int, address string, routes ...string) {
	account, id := fsm.AccountID(fmt.Sprintf("%012d", n)), fmt.Sprintf("nat-%d", n)
	w.Decide(func(d *fsm.Draft) {
		nic := fsm.InterfaceID("eni-" + id)
		fsm.Interfaces.Save(d, nic, fsm.Interface{
			ID: nic, Account: account, VPC: nettest.VPC(n), Subnet: nettest.Subnet(n, 1), Address: address, MAC: fmt.Sprintf("02:00:00:00:01:%02x", n), Manager: id,
		})
		fsm.NATGateways.Save(d, fsm.NATGatewayID(id), fsm.NATGateway{ID: fsm.NATGatewayID(id), Account: account, VPC: nettest.VPC(n), Subnet: nettest.Subnet(n, 1), Interface: nic, Private: true})
		table := fsm.RouteTable{
			ID: fsm.RouteTableID("rtb-private-" + id), Account: account, VPC: nettest.VPC(n),
			Associations: []fsm.RouteTableAssociation{{ID: "rtbassoc-" + id, Subnet: nettest.Subnet(n, 0)}},
		}
		for _, to := range routes {
			table.Routes = append(table.Routes, fsm.Route{To: to, Target: id})
		}
		fsm.RouteTables.Save(d, table.ID, table)
	})
}

func TestAPrivateNATGatewayReachesPeers(t *testing.T) {
	t.Parallel()
	w := peers{nettest.New(t, "n1", "n2", "n3"), t}
	w.account(1, 1)
	w.account(2, 2)
	nodes, _, _ := lan(t, w.World, 3)
	all := map[int][]*guest{}
	for n := 1; n <= 2; n++ { // one on each node, in the subnet whose routes lead to the gateway
		for i, at := range nodes {
			g := nettest.Guest{Account: n, Node: fsm.NodeID(fmt.Sprintf("n%d", i+1)), Address: fmt.Sprintf("10.%d.0.%d", n, i+5), Number: 10*n + i}
			w.Launch(g)
			all[n] = append(all[n], ready(t, at, g))
		}
	}
	w.peer(1, 2, fsm.PeeringActive)
	w.route(1, fsm.Route{To: "10.2.0.0/16", Target: string(connection(1, 2))})
	w.route(2, fsm.Route{To: "10.1.0.0/16", Target: string(connection(1, 2))})
	for _, n := range []int{1, 2} { // the order of the VPCs decides where packets cross
		other, address := 3-n, fmt.Sprintf("10.%d.1.77", n)
		w.privateNAT(n, address, fmt.Sprintf("10.%d.0.0/16", other))
		for _, from := range all[n] {
			for _, to := range all[other] {
				says(t, from, to.Address, address+" hello at "+to.Address)
				var trace fsm.Trace
				must(t, w.View(func(v *fsm.View) (err error) {
					trace, err = vpc.Trace(v, fsm.TraceQuestion{From: string(from.ID()), To: string(to.ID()), Protocol: "tcp", Port: 7}, vpc.Ground{Underlay: nodes[0].cfg.Underlay()})
					return err
				}))
				if !trace.Passes {
					t.Errorf("the trace from %s to %s: %+v", from.Address, to.Address, trace)
				}
			}
		}
		if got, err := all[n][0].once("tcp4", "203.0.113.2"); err == nil {
			t.Errorf("a private gateway leads out: %q", got)
		}
		w.Decide(func(d *fsm.Draft) { // the subnet uses the main route table again
			fsm.RouteTables.Remove(d, fsm.RouteTableID(fmt.Sprintf("rtb-private-nat-%d", n)))
		})
		says(t, all[n][0], all[other][1].Address, all[n][0].Address+" hello at "+all[other][1].Address)
	}
	for _, n := range nodes {
		must(t, n.reconcile(true)) // the last change
		settled(t, n)
	}
}

func TestANATGatewayFollowsTheRoutesOfItsSubnetToInterfaces(t *testing.T) {
	t.Parallel()
	const inner = "10.1.1.77"
	w := peers{nettest.New(t, "n1", "n2", "n3"), t}
	w.account(1, 1)
	nodes, _, _ := lan(t, w.World, 3)
	var all []*guest
	for i, at := range nodes {
		g := nettest.Guest{Account: 1, Node: fsm.NodeID(fmt.Sprintf("n%d", i+1)), Address: fmt.Sprintf("10.1.0.%d", i+5), Number: 1 + i}
		w.Launch(g)
		all = append(all, ready(t, at, g))
	}
	w.privateNAT(1, inner, "0.0.0.0/0")
	const beyond = "198.51.100.7"
	for _, box := range all { // it stands for a gateway to another network
		if _, err := box.resolve("169.254.169.253", "aws.internal."); err != nil { // so it knows its router, which it would ask for with the outer address
			t.Fatal(err)
		}
		anySource(w.World, box.Guest, true)
		box.do("ip addr add " + beyond + "/32 dev lo")
		w.route(1, fsm.Route{To: "198.51.100.0/24", Target: string(box.Interface())})
		for _, from := range all {
			if from != box {
				says(t, from, beyond, inner+" hello at "+box.Address)
			}
		}
		box.do("ip addr del " + beyond + "/32 dev lo")
		anySource(w.World, box.Guest, false)
	}
	for _, n := range nodes {
		must(t, n.reconcile(true))
		settled(t, n)
	}
}
