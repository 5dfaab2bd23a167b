//go:build system

package dataplane

import (
	"fmt"
	"os"
	"testing"

	"github.com/vishvananda/netns"

	"hive/net/nettest"
)

// machine returns a machine whose eth0 is a port of a Linux bridge in ns.
func machine(t *testing.T, ns netns.NsHandle, bridge, address string) *guest {
	t.Helper()
	m := &guest{Guest: nettest.Guest{Address: address}, t: t, ns: newNamespace(t)}
	port := "port" + randomTag(t)
	command(t, ns, fmt.Sprintf("ip link add %s up master %s type veth peer eth0 netns /proc/%d/fd/%d",
		port, bridge, os.Getpid(), m.ns))
	t.Cleanup(func() { command(t, ns, "ip link del "+port) })
	m.do("ip addr add "+address+"/24 dev eth0", "ip link set eth0 up")
	return m
}

// containerHost gives a node a bridge with two containers, as Docker or libvirt would.
func containerHost(t *testing.T, n *node) (a, b *guest) {
	host := &guest{t: t, ns: n.from}
	host.do("ip link add docker0 up type bridge", "ip addr add 172.17.0.1/24 dev docker0",
		"ip addr add fd17::1/64 dev docker0 nodad", "sysctl -qw net.ipv4.conf.all.send_redirects=0")
	t.Cleanup(func() { host.do("ip link del docker0") })
	a, b = machine(t, n.from, "docker0", "172.17.0.2"), machine(t, n.from, "docker0", "172.17.0.3")
	a.do("ip addr add fd17::2/64 dev eth0 nodad", "ip route add default via 172.17.0.1",
		"ip route add default via fd17::1")
	b.do("ip addr add fd17::3/64 dev eth0 nodad")
	must(t, n.reconcile(true))
	return a, b
}

func TestForwardingThatIsEnabledLaterWorks(t *testing.T) {
	t.Parallel()
	for _, daemon := range []string{"running", "stopped"} {
		t.Run(daemon, func(t *testing.T) {
			t.Parallel()
			w, n, x, lan := onlineGuest(t)
			a, _ := containerHost(t, n)
			four, six := a.to("203.0.113.2"), a.to("2001:db8:2::2")
			set := func(setting string) {
				if daemon == "stopped" {
					n.stop()
					defer func() { n = n.restarted(t, w) }()
				}
				command(t, n.from, "sysctl -qw "+setting)
			}
			lan.refuses("IPv4 on a host that is no router", four)
			set("net.ipv4.ip_forward=1")
			lan.awaits("IPv4", four)
			lan.refuses("IPv6 on a router for IPv4", six)
			set("net.ipv6.conf.all.forwarding=1")
			lan.awaits("IPv6", six)
			lan.refuses("a guest in private ranges", x.to("10.9.9.9", "fd77::2"))

			set("net.ipv4.ip_forward=0")
			lan.awaits("a guest after forwarding was turned off", x.to("203.0.113.2"))
			must(t, n.reconcile(true))
			lan.refuses("IPv4 after forwarding was turned off", four)

			n.paused(func() {
				command(t, n.from, "sysctl -qw net.ipv4.ip_forward=1")
				w.Terminate(x.Guest)
			})
			must(t, n.reconcile(true))
			lan.awaits("IPv4 after the last guest", four)
			lan.awaits("IPv6 after the last guest", six)
		})
	}
}

func TestALinkThatARouterHasClosedStaysClosed(t *testing.T) {
	t.Parallel()
	_, n, _, lan := onlineGuest(t)
	a, _ := containerHost(t, n)
	command(t, n.from, "sysctl -qw net.ipv4.ip_forward=1")
	lan.awaits("on a router", a.to("203.0.113.2"))
	command(t, n.from, "sysctl -qw net.ipv4.conf.docker0.forwarding=0")
	for range 2 {
		must(t, n.reconcile(true))
		lan.refuses("from the closed link", a.to("203.0.113.2"))
	}
}

func TestBridgesOfTheHostSwitchButDoNotRoute(t *testing.T) {
	t.Parallel()
	_, n, _, _ := onlineGuest(t)
	a, b := containerHost(t, n)
	box := newInbox(t, b.ns)
	box.awaits("switched IPv4", a.to(b.Address))
	box.awaits("switched IPv6", a.to("fd17::3"))
	a.do("ip route add " + b.Address + " via 172.17.0.1")
	box.refuses("routed back to the same bridge", a.to(b.Address))
}
