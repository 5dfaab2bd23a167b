//go:build system

package dataplane

import (
	"context"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/insomniacslk/dhcp/dhcpv6"
	"github.com/insomniacslk/dhcp/dhcpv6/nclient6"

	"hive/fsm"
	"hive/net/nettest"
)

// readySix plugs in a guest and configures it by IPv6 alone, as its operating system would: the kernel learns its router from
// advertisements, and a DHCPv6 client its address.
func readySix(t *testing.T, n *node, g nettest.Guest) *guest {
	t.Helper()
	x := plug(t, n, g)
	x.configureSix()
	x.Address = g.Six()
	x.serveEchoBy("6")
	return x
}

func (g *guest) configureSix() *dhcpv6.Message {
	g.t.Helper()
	reply := g.leaseSix()
	for _, a := range reply.Options.OneIANA().Options.Addresses() {
		g.do("ip addr add " + a.IPv6Addr.String() + "/128 dev eth0 nodad")
		// The kernel sends from a new address at once, but adds its local route in the background. Until then it drops the answers.
		g.awaitRoute("table local "+a.IPv6Addr.String(), "local "+a.IPv6Addr.String())
	}
	g.awaitRoute("default", "default via fe80::1 dev eth0 proto ra")
	return reply
}

// awaitRoute waits until the guest has a route among those that the selector of `ip route show` picks.
func (g *guest) awaitRoute(selector, route string) {
	g.t.Helper()
	eventually(g.t, func() error {
		out, err := run(g.ns, "ip -6 route show "+selector)
		if err == nil && !strings.Contains(out, route) {
			err = fmt.Errorf("the guest lacks the route %q: %q", route, out)
		}
		return err
	})
}

// leaseSix gets the guest's addresses by DHCPv6.
func (g *guest) leaseSix() (reply *dhcpv6.Message) {
	g.t.Helper()
	eventually(g.t, func() error { // a link-local address is usable after a while
		return inside(g.ns, func() error {
			conn, err := onDevice("udp6", ":546")
			if err != nil {
				return err
			}
			defer conn.Close()
			mac, err := net.ParseMAC(g.MAC())
			if err != nil {
				return err
			}
			client, err := nclient6.NewWithConn(conn, mac, nclient6.WithTimeout(time.Second), nclient6.WithRetry(1))
			if err != nil {
				return err
			}
			defer client.Close()
			offer, err := client.Solicit(g.t.Context())
			if err == nil {
				reply, err = client.Request(g.t.Context(), offer)
			}
			return err
		})
	})
	return reply
}

// do runs command lines in the guest.
func (g *guest) do(lines ...string) {
	g.t.Helper()
	for _, line := range lines {
		if out, err := run(g.ns, line); err != nil {
			g.t.Fatalf("%s: %v: %s", line, err, out)
		}
	}
}

// reachesSix checks that the guest reaches another by IPv6, with its own address as the source.
func (g *guest) reachesSix(other *guest) {
	g.t.Helper()
	for _, network := range []string{"tcp6", "udp6"} {
		g.echo(network, other)
	}
}

func TestGuestsLearnTheirIPv6AddressesAndReachEachOther(t *testing.T) {
	t.Parallel()
	w := nettest.New(t, "n1", "n2")
	w.Account(1)
	guests := []nettest.Guest{
		{Account: 1, Node: "n1", Address: "172.31.0.5", Number: 1}, {Account: 1, Node: "n1", Address: "172.31.16.6", Number: 2},
		{Account: 1, Node: "n2", Address: "172.31.0.7", Number: 3},
	}
	w.Launch(guests...)
	w.Six(1)
	w.Assign(guests...)
	one, two := twoNodes(t, w)
	a, b, c := readySix(t, one, guests[0]), readySix(t, one, guests[1]), readySix(t, two, guests[2])
	a.reachesSix(b)
	b.reachesSix(a)
	a.reachesSix(c)
	c.reachesSix(b)
	largeBy(t, "tcp6", a, c)
	if out, err := run(a.ns, "ip link show eth0"); err != nil {
		t.Error(out, err)
	}
	if mtu, err := run(a.ns, "cat /proc/sys/net/ipv6/conf/eth0/mtu"); err != nil || strings.TrimSpace(mtu) != "1350" {
		t.Errorf("the guest's IPv6 MTU is %s, %v", mtu, err)
	}
	settled(t, one)
	settled(t, two)
}

func TestGuestsResolveEachOtherByIPv6(t *testing.T) {
	t.Parallel()
	w := nettest.New(t, "n1", "n2")
	w.Account(1)
	guests := []nettest.Guest{{Account: 1, Node: "n1", Address: "172.31.0.5", Number: 1}, {Account: 1, Node: "n2", Address: "172.31.0.6", Number: 2}}
	w.Launch(guests...)
	w.Six(1)
	w.Assign(guests...)
	x := readySix(t, alone(t, w), guests[0])
	resolver := net.Resolver{PreferGo: true, Dial: func(_ context.Context, network, _ string) (net.Conn, error) {
		return x.dial(network+"6", "[fd00:ec2::253]:53", deadline)
	}}
	name := string(guests[1].ID()) + "." + nettest.Region + ".compute.internal"
	if got, err := resolver.LookupNetIP(t.Context(), "ip6", name); err != nil || len(got) != 1 || got[0].String() != guests[1].Six() {
		t.Errorf("%s: %v, %v", name, got, err)
	}
	if got, err := resolver.LookupAddr(t.Context(), guests[1].Six()); err != nil || len(got) != 1 || got[0] != name+"." {
		t.Errorf("%s: %v, %v", guests[1].Six(), got, err)
	}
}

func TestAVPCThatLosesIPv6HasItOffAgain(t *testing.T) {
	t.Parallel()
	w := nettest.New(t, "n1")
	w.Account(1)
	g := nettest.Guest{Account: 1, Node: "n1", Address: "172.31.0.5", Number: 1}
	w.Launch(g)
	n := alone(t, w)
	x := ready(t, n, g)
	state := func(want string) {
		t.Helper()
		eventually(t, func() error {
			off, err := n.in(nettest.VPC(1), "cat /proc/sys/net/ipv6/conf/all/disable_ipv6")
			if err == nil && strings.TrimSpace(off) != want {
				err = fmt.Errorf("disable_ipv6 is %s, want %s", off, want)
			}
			return err
		})
	}
	state("1")
	conn, err := x.dial("tcp4", "169.254.169.254:80", deadline)
	must(t, err)
	defer conn.Close()
	w.Six(1)
	w.Assign(g)
	state("0")
	x.configureSix()
	must(t, conn.SetDeadline(time.Now().Add(deadline)))
	if _, err := conn.Write([]byte("GET / HTTP/1.1\r\nHost: x\r\n\r\n")); err != nil {
		t.Error(err)
	}
	if _, err := conn.Read(make([]byte, 10)); err != nil { // the servers for IPv4 went on
		t.Error(err)
	}
	w.Decide(func(d *fsm.Draft) {
		for zone := range 2 {
			s, _ := fsm.Subnets.Read(d, nettest.Subnet(1, zone))
			s.Six = nil
			fsm.Subnets.Save(d, s.ID, s)
		}
		i, _ := fsm.Interfaces.Read(d, g.Interface())
		i.Six = nil
		fsm.Interfaces.Save(d, i.ID, i)
	})
	state("1")
	settled(t, n)
}
