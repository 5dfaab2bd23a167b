//go:build system

package dataplane

import (
	"fmt"
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/miekg/dns"

	"hive/fsm"
	"hive/net/nettest"
)

// outer is an address that a middlebox of these tests has besides that of its interface.
const outer = "203.0.113.2"

// lead gives a subnet of the first account a route table with one route, to a guest's interface.
func lead(w *nettest.World, subnet fsm.SubnetID, to string, g nettest.Guest) {
	id := fsm.RouteTableID("rtb-" + string(subnet))
	w.Decide(func(d *fsm.Draft) {
		fsm.RouteTables.Save(d, id, fsm.RouteTable{
			ID: id, Account: "000000000001", VPC: nettest.VPC(1), Associations: []fsm.RouteTableAssociation{{ID: "rtbassoc-" + string(subnet), Subnet: subnet}},
			Routes: []fsm.Route{{To: to, Target: string(g.Interface())}},
		})
	})
}

func anySource(w *nettest.World, g nettest.Guest, on bool) {
	w.Decide(func(d *fsm.Draft) {
		n, _ := fsm.Interfaces.Read(d, g.Interface())
		n.AnySource = on
		fsm.Interfaces.Save(d, n.ID, n)
	})
}

// passes checks that a guest reaches the outer address of a middlebox, with its own address as the source, or that it does not.
func (g *guest) passes(what string, box nettest.Guest, want bool) {
	g.t.Helper()
	eventually(g.t, func() error {
		got, err := g.once("tcp4", outer)
		if (err == nil) != want || want && got != g.Address+" hello at "+box.Address {
			return fmt.Errorf("%s: %q, %w", what, got, err)
		}
		return nil
	})
}

func TestRoutesLeadToMiddleboxesOnEachNode(t *testing.T) {
	t.Parallel()
	w := nettest.New(t, "n1", "n2")
	w.Account(1)
	near := nettest.Guest{Account: 1, Node: "n1", Address: "172.31.0.5", Number: 1}
	far := nettest.Guest{Account: 1, Node: "n2", Address: "172.31.0.6", Number: 2}
	box := nettest.Guest{Account: 1, Node: "n2", Address: "172.31.16.7", Number: 3}
	inner := nettest.Guest{Account: 1, Node: "n1", Address: "172.31.16.8", Number: 4}
	w.Launch(near, far, box, inner)
	one, two := twoNodes(t, w)
	a, b, x, y := ready(t, one, near), ready(t, two, far), ready(t, two, box), ready(t, one, inner)
	a.reaches(x)
	a.passes("without a route", box, false)

	x.do("ip addr add " + outer + "/32 dev lo")
	lead(w, nettest.Subnet(1, 0), "203.0.113.0/24", box)
	a.passes("to a guest with its check on", box, false)
	anySource(w, box, true)
	a.passes("to another node", box, true)
	b.passes("to the same node", box, true)
	a.reaches(b) // what is in the VPC takes its own way
	b.reaches(a)
	y.passes("from another subnet", box, false)
	anySource(w, box, false)
	a.passes("after the check is on again", box, false)

	// A guest can also pass packets on to another one: from the first subnet to inner, and from there to box.
	y.do("sysctl -w net.ipv4.ip_forward=1", "sysctl -w net.ipv4.conf.all.rp_filter=0", "sysctl -w net.ipv4.conf.eth0.rp_filter=0")
	anySource(w, box, true)
	anySource(w, inner, true)
	lead(w, nettest.Subnet(1, 0), "203.0.113.0/24", inner)
	lead(w, nettest.Subnet(1, 1), "203.0.113.0/24", box)
	a.passes("through two guests", box, true)
	b.passes("through two guests and over the tunnel both ways", box, true)

	w.Terminate(inner)
	a.passes("after the target is gone", box, false)
	for _, n := range []*node{one, two} {
		if err := n.reconcile(true); err != nil {
			t.Error(err)
		}
	}
}

func TestIPv6RoutesLeadToMiddleboxesOnEachNode(t *testing.T) {
	t.Parallel()
	w := nettest.New(t, "n1", "n2")
	w.Account(1)
	near := nettest.Guest{Account: 1, Node: "n1", Address: "172.31.0.5", Number: 1}
	far := nettest.Guest{Account: 1, Node: "n2", Address: "172.31.0.6", Number: 2}
	box := nettest.Guest{Account: 1, Node: "n2", Address: "172.31.16.7", Number: 3}
	w.Launch(near, far, box)
	w.Six(1)
	w.Assign(near, far, box)
	one, two := twoNodes(t, w)
	a, b, x := readySix(t, one, near), readySix(t, two, far), readySix(t, two, box)
	a.reachesSix(x)
	const beyond = "2001:db8:5::5"
	x.do("ip addr add " + beyond + "/128 dev lo")
	try := func(what string, want bool) {
		t.Helper()
		for _, g := range []*guest{a, b} {
			eventually(t, func() error {
				if got, err := g.once("tcp6", beyond); (err == nil) != want || want && got != g.Address+" hello at "+x.Address {
					return fmt.Errorf("%s from %s: %q, %w", what, g.Address, got, err)
				}
				return nil
			})
		}
	}
	lead(w, nettest.Subnet(1, 0), "2001:db8:5::/48", box)
	try("to a guest with its check on", false)
	anySource(w, box, true)
	try("with the check off", true)
	a.reachesSix(b)
	settled(t, one)
	settled(t, two)
	anySource(w, box, false)
	try("with the check on again", false)
}

func TestServicesKnowTheirClientsAlsoWithoutTheCheck(t *testing.T) {
	t.Parallel()
	w := nettest.New(t, "n1")
	w.Account(1)
	g := nettest.Guest{Account: 1, Node: "n1", Address: "172.31.0.5", Number: 1}
	other := nettest.Guest{Account: 1, Node: "n1", Address: "172.31.0.6", Number: 2}
	w.Launch(g, other)
	anySource(w, g, true)
	n := alone(t, w)
	x, y := ready(t, n, g), ready(t, n, other)
	x.reaches(y)
	x.do("ip addr add " + other.Address + "/32 dev lo")
	socket := func(g *guest, address string) *net.UDPConn {
		var conn *net.UDPConn
		must(t, inside(g.ns, func() (err error) {
			conn, err = net.DialUDP("udp4", net.UDPAddrFromAddrPort(netip.AddrPortFrom(netip.MustParseAddr(address), 5353)),
				net.UDPAddrFromAddrPort(netip.MustParseAddrPort("169.254.169.253:53")))
			return err
		}))
		t.Cleanup(func() { conn.Close() })
		return conn
	}
	ask := func(conn *net.UDPConn, id uint16) {
		m := new(dns.Msg)
		m.SetQuestion("ip-172-31-0-5."+nettest.Region+".compute.internal.", dns.TypeA)
		m.Id = id
		raw, err := m.Pack()
		must(t, err)
		_, err = conn.Write(raw)
		must(t, err)
	}
	answered := func(conn *net.UDPConn) uint16 {
		must(t, conn.SetReadDeadline(time.Now().Add(deadline)))
		raw := make([]byte, 1500)
		size, err := conn.Read(raw)
		must(t, err)
		m := new(dns.Msg)
		must(t, m.Unpack(raw[:size]))
		return m.Id
	}
	own, forged, real := socket(x, g.Address), socket(x, other.Address), socket(y, other.Address)
	for id := range uint16(5) { // the servers answer in any order
		ask(forged, 100+id)
	}
	ask(own, 1)
	if id := answered(own); id != 1 {
		t.Errorf("the answer to its own question has the id %d", id)
	}
	ask(real, 2)
	if id := answered(real); id != 2 {
		t.Errorf("a guest gets the answer %d to a question that another has asked in its name", id)
	}
}
