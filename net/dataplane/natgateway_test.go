//go:build system

package dataplane

import (
	"fmt"
	"net/netip"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"

	"hive/fsm"
	"hive/net/nettest"
	"hive/net/vpc"
)

// lan starts nodes n1 and up, each in its own namespace, on one network with a host that stands for the internet. lose cuts a node off.
func lan(t *testing.T, w *nettest.World, count int) (nodes []*node, internet *guest, lose func(int)) {
	t.Helper()
	middle := newNamespace(t)
	command := func(ns netns.NsHandle, lines ...string) {
		t.Helper()
		for _, line := range lines {
			if out, err := run(ns, line); err != nil {
				t.Fatalf("%s: %v: %s", line, err, out)
			}
		}
	}
	command(middle, "ip link add lan type bridge", "ip link set lan up", "ip addr add 203.0.113.2/24 dev lan")
	var underlay atomic.Pointer[map[fsm.NodeID]vpc.Underlay]
	ends, spaces := map[fsm.NodeID]vpc.Underlay{}, []netns.NsHandle{}
	for i := range count {
		ns, port := newNamespace(t), fmt.Sprintf("port%d", i)
		must(t, inside(ns, func() error {
			attrs := netlink.NewLinkAttrs()
			attrs.Name = "lan0"
			return netlink.LinkAdd(&netlink.Veth{LinkAttrs: attrs, PeerName: port, PeerNamespace: netlink.NsFd(middle)})
		}))
		address := netip.AddrFrom4([4]byte{203, 0, 113, byte(11 + i)})
		command(middle, "ip link set "+port+" master lan up")
		command(ns, "ip addr add "+address.String()+"/24 dev lan0", "ip link set lan0 up")
		ends[fsm.NodeID(fmt.Sprintf("n%d", i+1))] = vpc.Underlay{IP: address, Port: 4789, MTU: 1500, Exposed: [vpc.MaxExposed]netip.Addr{floatingOnLAN}}
		spaces = append(spaces, ns)
	}
	underlay.Store(&ends)
	for i, ns := range spaces {
		tag := randomTag(t)
		clearAtEnd(t, tag, ns)
		nodes = append(nodes, startWith(t, w, fsm.NodeID(fmt.Sprintf("n%d", i+1)), ns, tag, func() map[fsm.NodeID]vpc.Underlay { return *underlay.Load() }))
	}
	internet = &guest{Guest: nettest.Guest{Address: "203.0.113.2"}, t: t, ns: middle}
	internet.serveEcho()
	return nodes, internet, func(i int) {
		nodes[i].stop()
		command(middle, fmt.Sprintf("ip link set port%d down", i))
		left := map[fsm.NodeID]vpc.Underlay{}
		for id, u := range *underlay.Load() {
			u.Lost = u.Lost || id == fsm.NodeID(fmt.Sprintf("n%d", i+1))
			left[id] = u
		}
		underlay.Store(&left)
	}
}

// says checks that a server sees the guest's connections come from an address.
func says(t *testing.T, from *guest, to, want string) {
	t.Helper()
	eventually(t, func() error {
		got, err := from.once("tcp4", to)
		if err == nil && got != want {
			err = fmt.Errorf("%q, want %q", got, want)
		}
		return err
	})
}

func TestPrivateSubnetsReachOutByANATGatewayThatSurvivesItsNode(t *testing.T) {
	t.Parallel()
	const public, second, inner = "203.0.113.50", "203.0.113.51", "172.31.0.77"
	w := nettest.New(t, "n1", "n2", "n3")
	account := w.Account(1)
	w.Online(1)
	far := nettest.Guest{Account: 1, Node: "n2", Address: "172.31.16.5", Number: 1}
	near := nettest.Guest{Account: 1, Node: "n1", Address: "172.31.16.6", Number: 2} // on the gateway's node
	open := nettest.Guest{Account: 1, Node: "n3", Address: "172.31.0.7", Number: 3}  // in the public subnet
	w.Launch(far, near, open)
	w.Decide(func(d *fsm.Draft) {
		fsm.Interfaces.Save(d, "eni-nat", fsm.Interface{
			ID: "eni-nat", Account: account, VPC: nettest.VPC(1), Subnet: nettest.Subnet(1, 0), Address: inner, MAC: "02:00:00:00:00:99", Manager: "nat-1",
		})
		fsm.NATGateways.Save(d, "nat-1", fsm.NATGateway{ID: "nat-1", Account: account, VPC: nettest.VPC(1), Subnet: nettest.Subnet(1, 0), Interface: "eni-nat"})
		fsm.Addresses.Save(d, public, fsm.Address{Public: public, ID: "eipalloc-1", Account: account, Association: "eipassoc-1", Interface: "eni-nat", Private: inner})
	})
	// routes gives the private subnet these routes.
	routes := func(list ...fsm.Route) {
		w.Decide(func(d *fsm.Draft) {
			fsm.RouteTables.Save(d, "rtb-private", fsm.RouteTable{
				ID: "rtb-private", Account: account, VPC: nettest.VPC(1), Routes: list,
				Associations: []fsm.RouteTableAssociation{{ID: "rtbassoc-2", Subnet: nettest.Subnet(1, 1)}},
			})
		})
	}
	out := fsm.Route{To: "0.0.0.0/0", Target: "nat-1"}
	routes(out)
	nodes, internet, lose := lan(t, w, 3)
	a, b, c := ready(t, nodes[1], far), ready(t, nodes[0], near), ready(t, nodes[2], open)
	a.reaches(b)
	a.reaches(c)
	says(t, a, "203.0.113.2", public+" hello at 203.0.113.2")
	says(t, b, "203.0.113.2", public+" hello at 203.0.113.2")
	says(t, c, "203.0.113.2", "203.0.113.13 hello at 203.0.113.2") // it has the internet gateway
	permit(w, 1)
	eventually(t, func() error { _, err := b.once("tcp4", open.Address); return err }) // the rules are there
	if got, err := internet.once("tcp4", public); err == nil {
		t.Errorf("the internet comes in by a NAT gateway: %q", got)
	}

	// A route to a part of the VPC passes the gateway too, which then has its private address.
	routes(out, fsm.Route{To: "172.31.0.0/20", Target: "nat-1"})
	says(t, a, open.Address, inner+" hello at "+open.Address)
	says(t, b, open.Address, inner+" hello at "+open.Address)
	// The most specific route decides, also when its target has gone.
	routes(out, fsm.Route{To: "203.0.113.0/25", Target: "nat-gone"})
	eventually(t, func() error {
		if got, err := a.once("tcp4", "203.0.113.2"); err == nil {
			return fmt.Errorf("a black hole answers: %q", got)
		}
		return nil
	})
	routes(out)
	says(t, a, "203.0.113.2", public+" hello at 203.0.113.2")

	conn, err := a.dial("tcp4", "203.0.113.2:7", deadline)
	must(t, err)
	defer conn.Close()
	nodes[1].stop()
	nodes[1] = startWith(t, w, "n2", nodes[1].from, nodes[1].tag, nodes[1].cfg.Underlay)
	must(t, conn.SetDeadline(time.Now().Add(deadline)))
	_, err = conn.Write([]byte("hello"))
	must(t, err)
	_, err = conn.Read(make([]byte, 100))
	must(t, err)

	lose(0)
	says(t, a, "203.0.113.2", public+" hello at 203.0.113.2")

	// Connections spread over all addresses of the gateway.
	w.Decide(func(d *fsm.Draft) {
		nic, _ := fsm.Interfaces.Read(d, "eni-nat")
		nic.Secondary = []string{"172.31.0.78"}
		fsm.Interfaces.Save(d, nic.ID, nic)
		fsm.Addresses.Save(d, second, fsm.Address{Public: second, ID: "eipalloc-2", Account: account, Association: "eipassoc-2", Interface: "eni-nat", Private: "172.31.0.78"})
	})
	seen := []string{}
	eventually(t, func() error {
		got, err := a.once("tcp4", "203.0.113.2")
		if err == nil && !slices.Contains(seen, got) {
			seen = append(seen, got)
		}
		if len(seen) < 2 {
			return fmt.Errorf("seen %q: %w", seen, err)
		}
		return nil
	})

	w.Decide(func(d *fsm.Draft) {
		g, _ := fsm.NATGateways.Read(d, "nat-1")
		g.Deleted = 1
		fsm.NATGateways.Save(d, g.ID, g)
	})
	eventually(t, func() error {
		if got, err := a.once("tcp4", "203.0.113.2"); err == nil {
			return fmt.Errorf("a deleted gateway works: %q", got)
		}
		return nil
	})
	says(t, c, "203.0.113.2", "203.0.113.13 hello at 203.0.113.2")
}

var floatingOnLAN = netip.MustParseAddr("172.31.0.9")
