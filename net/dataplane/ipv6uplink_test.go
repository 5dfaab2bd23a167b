//go:build system

package dataplane

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/vishvananda/netns"

	"hive/fsm"
	"hive/net/nettest"
)

// sixNeighbourhood is a neighbourhood with an IPv6 address of the internet and a private one. The node's host has learnt its router from
// advertisements, as most hosts do.
func sixNeighbourhood(t *testing.T, node netns.NsHandle) netns.NsHandle {
	t.Helper()
	far := neighbourhood(t, node)
	for ns, lines := range map[netns.NsHandle][]string{
		node: {"ip addr add 2001:db8:1::1/64 dev lan0 nodad", "ip route add default via 2001:db8:1::2 dev lan0 proto ra expires 3600", "ip route add fd77::/64 dev lan0"},
		far: {
			"ip addr add 2001:db8:1::2/64 dev lan0 nodad", "ip addr add 2001:db8:2::2/128 dev lo nodad", "ip addr add fd77::2/64 dev lan0 nodad",
			"ip route add fd48:6976:6500::/48 via 2001:db8:1::1", "ip route add fd00::/24 via 2001:db8:1::1",
		},
	} {
		for _, line := range lines {
			if out, err := run(ns, line); err != nil {
				t.Fatalf("%s: %v: %s", line, err, out)
			}
		}
	}
	return far
}

func TestGuestsReachTheInternetByIPv6AndNothingElseOutside(t *testing.T) {
	t.Parallel()
	w := nettest.New(t, "n1")
	a := nettest.Guest{Account: 1, Node: "n1", Address: "172.31.0.5", Number: 1}
	b := nettest.Guest{Account: 2, Node: "n1", Address: "172.31.0.5", Number: 2}
	c := nettest.Guest{Account: 3, Node: "n1", Address: "172.31.0.5", Number: 3}
	for _, g := range []nettest.Guest{a, b, c} {
		w.Account(g.Account)
		w.Launch(g)
		w.Six(g.Account)
		w.Assign(g)
	}
	w.Online(1)
	w.SixRoute(1, "::/0", fmt.Sprintf("igw-%017x", 1))
	w.Decide(func(d *fsm.Draft) {
		fsm.EgressGateways.Save(d, "eigw-2", fsm.EgressGateway{ID: "eigw-2", Account: "000000000002", VPC: nettest.VPC(2)})
	})
	w.SixRoute(2, "::/0", "eigw-2")
	n := alone(t, w)
	lan := sixNeighbourhood(t, n.from)
	internet := &guest{Guest: nettest.Guest{Address: "2001:db8:2::2"}, t: t, ns: lan}
	internet.serveEchoBy("6")
	host := &guest{Guest: nettest.Guest{Address: "2001:db8:1::1"}, t: t, ns: n.from}
	host.serveEchoBy("6")
	x, y, z := readySix(t, n, a), readySix(t, n, b), readySix(t, n, c)
	for _, g := range []*guest{x, y} {
		eventually(t, func() error {
			got, err := g.once("tcp6", internet.Address)
			if err == nil && got != "2001:db8:1::1 hello at "+internet.Address {
				err = fmt.Errorf("%q", got)
			}
			return err
		})
		for name, address := range map[string]string{
			"its host": "2001:db8:1::1", "a private address beside its host": "fd77::2", "an address of its VPC that nobody has": "fd00:0:1::9", "another VPC": z.Address,
		} {
			if got, err := g.once("tcp6", address); err == nil {
				t.Errorf("a guest reaches %s: %q", name, got)
			}
		}
		if got, err := internet.once("tcp6", g.Address); err == nil {
			t.Errorf("the internet reaches %s: %q", g.Address, got)
		}
	}
	if got, err := z.once("tcp6", internet.Address); err == nil {
		t.Errorf("a guest without a route reaches the internet: %q", got)
	}
	settings := func() string {
		t.Helper()
		var all string
		for _, line := range []string{"cat /proc/sys/net/ipv6/conf/all/forwarding", "cat /proc/sys/net/ipv6/conf/lan0/forwarding", "cat /proc/sys/net/ipv6/conf/lan0/accept_ra", "ip -6 route show default"} {
			out, err := run(n.from, line)
			must(t, err)
			all += strings.Fields(out)[0]
		}
		return all
	}
	if got := settings(); got != "101default" {
		t.Errorf("the host's link is a router's: %s", got)
	}
	n.reachable.Store(&[]netip.Prefix{netip.MustParsePrefix("fd77::/64")})
	eventually(t, func() error { _, err := y.once("tcp6", "fd77::2"); return err })
	w.Decide(func(d *fsm.Draft) {
		for _, vpc := range []int{1, 2} {
			for id, table := range fsm.RouteTables.ReadBy(d, fsm.ByVPC, string(nettest.VPC(vpc))) {
				table.Routes = nil
				fsm.RouteTables.Save(d, id, table)
			}
		}
	})
	eventually(t, func() error {
		if got := settings(); got != "001default" {
			return fmt.Errorf("the host still forwards: %s", got)
		}
		return nil
	})
	if got, err := x.once("tcp6", internet.Address); err == nil {
		t.Errorf("a guest whose route was deleted reaches the internet: %q", got)
	}
}

func TestWithoutAnIPv6AddressOfTheHostNothingLeaves(t *testing.T) {
	t.Parallel()
	w := nettest.New(t, "n1")
	w.Account(1)
	w.Six(1)
	w.Online(1)
	w.SixRoute(1, "::/0", fmt.Sprintf("igw-%017x", 1))
	g := nettest.Guest{Account: 1, Node: "n1", Address: "172.31.0.5", Number: 1}
	w.Launch(g)
	w.Assign(g)
	n := alone(t, w)
	internet := &guest{Guest: nettest.Guest{Address: "203.0.113.2"}, t: t, ns: neighbourhood(t, n.from)}
	internet.serveEcho()
	x := ready(t, n, g)
	x.configureSix()
	eventually(t, func() error { _, err := x.once("tcp4", "203.0.113.2"); return err })
	if got, err := x.once("tcp6", "2001:db8:2::2"); err == nil {
		t.Errorf("something answered: %q", got)
	}
	settled(t, n)
	if out, err := run(n.from, "cat /proc/sys/net/ipv6/conf/all/forwarding"); err != nil || strings.TrimSpace(out) != "0" {
		t.Errorf("the host forwards IPv6: %s, %v", out, err)
	}
}
