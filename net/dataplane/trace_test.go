//go:build system

package dataplane

import (
	"fmt"
	"sync"
	"testing"

	"hive/fsm"
	"hive/net/nettest"
	"hive/net/vpc"
)

// TestTracesSayWhatPacketsDo compares vpc.Trace with real packets between all pairs of guests and the internet, after each change.
func TestTracesSayWhatPacketsDo(t *testing.T) {
	t.Parallel()
	const public = "203.0.113.50"
	w := peers{nettest.New(t, "n1", "n2"), t}
	account := w.Account(1)
	w.account(2, 2)
	w.Online(1)
	guests := []nettest.Guest{
		{Account: 1, Node: "n1", Address: "172.31.0.5", Number: 1}, {Account: 1, Node: "n2", Address: "172.31.0.6", Number: 2},
		{Account: 1, Node: "n1", Address: "172.31.16.7", Number: 3}, {Account: 2, Node: "n2", Address: "10.2.0.5", Number: 4},
	}
	w.Launch(guests...)
	expose(w.World, public, &guests[0])
	nodes, internet, _ := lan(t, w.World, 2)
	ends := []*guest{internet}
	for _, g := range guests {
		ends = append(ends, ready(t, map[fsm.NodeID]*node{"n1": nodes[0], "n2": nodes[1]}[g.Node], g))
	}
	traced := func(from *guest, to, network string) (out fsm.Trace) {
		q := fsm.TraceQuestion{From: from.Address, To: to, Protocol: network[:3], Port: 7}
		if from != internet {
			q.From = string(from.ID())
		}
		must(t, w.View(func(v *fsm.View) (err error) {
			out, err = vpc.Trace(v, q, vpc.Ground{Underlay: nodes[0].cfg.Underlay()})
			return err
		}))
		return out
	}
	acl := func(entries ...fsm.NetworkACLEntry) func() {
		return func() {
			w.Decide(func(d *fsm.Draft) {
				fsm.NetworkACLs.Save(d, "acl-1", fsm.NetworkACL{
					ID: "acl-1", Account: account, VPC: nettest.VPC(1), Entries: entries, Associations: []fsm.NetworkACLAssociation{{ID: "aclassoc-1", Subnet: nettest.Subnet(1, 0)}},
				})
			})
		}
	}
	all := fsm.NetworkACLEntry{Number: 100, Allow: true, Protocol: "-1", From: -1, To: -1, CIDR: "0.0.0.0/0"}
	out := all
	out.Egress = true
	gateway := fsm.Route{To: "0.0.0.0/0", Target: fmt.Sprintf("igw-%017x", 1)}
	passed := map[bool]int{}
	for _, x := range []struct {
		name   string
		change func()
	}{
		{"groups let in their members", func() {}},
		{"TCP from everywhere", func() { permit(w.World, 1) }},
		{"a network ACL without answers to high ports", acl(all, fsm.NetworkACLEntry{Number: 10, Egress: true, Allow: true, Protocol: "tcp", From: 0, To: 1023, CIDR: "0.0.0.0/0"})},
		{"a network ACL against one address", acl(fsm.NetworkACLEntry{Number: 10, Protocol: "-1", From: -1, To: -1, CIDR: "172.31.16.7/32"}, all, out)},
		{"a peer without a way back", func() {
			acl(all, out)()
			w.peer(1, 2, fsm.PeeringActive)
			w.Decide(func(d *fsm.Draft) { // the main route table
				for id, table := range fsm.RouteTables.ReadBy(d, fsm.ByVPC, string(nettest.VPC(1))) {
					table.Routes = []fsm.Route{gateway, {To: "10.2.0.0/16", Target: string(connection(1, 2))}}
					fsm.RouteTables.Save(d, id, table)
				}
			})
		}},
		{"a peer", func() { w.route(2, fsm.Route{To: "172.31.0.0/16", Target: string(connection(1, 2))}) }},
		{"one subnet without a gateway", func() {
			w.Decide(func(d *fsm.Draft) {
				fsm.RouteTables.Save(d, "rtb-private", fsm.RouteTable{
					ID: "rtb-private", Account: account, VPC: nettest.VPC(1), Associations: []fsm.RouteTableAssociation{{ID: "rtbassoc-2", Subnet: nettest.Subnet(1, 1)}},
				})
			})
		}},
	} {
		x.change()
		for range 2 { // in the second round all nodes have the change
			for _, n := range nodes {
				must(t, n.reconcile(false))
			}
			var tries sync.WaitGroup
			for _, from := range ends {
				for _, to := range append([]string{public, "10.9.9.9"}, ends[0].Address, ends[1].Address, ends[2].Address, ends[3].Address, ends[4].Address) {
					if to == from.Address || from == internet && to != public || from == ends[1] && to == public {
						continue
					}
					for _, network := range []string{"tcp4", "udp4"} {
						want := traced(from, to, network)
						passed[want.Passes]++
						tries.Go(func() {
							var got bool
							for range 20 { // a datagram can be lost
								if _, err := from.once(network, to); (err == nil) == want.Passes {
									return
								}
								got = !want.Passes
							}
							t.Errorf("%s: %s reaches %s by %s: %t, but its trace says %+v", x.name, from.Address, to, network, got, want)
						})
					}
				}
			}
			tries.Wait()
		}
	}
	if passed[true] < 100 || passed[false] < 100 {
		t.Errorf("the cases are one-sided: %v", passed)
	}
}
