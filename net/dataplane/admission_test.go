//go:build system

package dataplane

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"

	"hive/fsm"
	"hive/net/nettest"
	"hive/net/vpc"
)

// inbox receives datagrams on port 9. Unlike an echo, it also shows packets whose answers would be lost.
type inbox struct {
	t    *testing.T
	conn net.PacketConn
}

func newInbox(t *testing.T, ns netns.NsHandle) inbox {
	t.Helper()
	b := inbox{t: t}
	must(t, inside(ns, func() (err error) { b.conn, err = net.ListenPacket("udp", ":9"); return err }))
	t.Cleanup(func() { b.conn.Close() })
	return b
}

// gets reports whether a text that send sends arrives.
func (b inbox) gets(send func(text string)) bool {
	text, buf := randomTag(b.t), make([]byte, 100)
	send(text)
	must(b.t, b.conn.SetDeadline(time.Now().Add(100*time.Millisecond)))
	for {
		n, _, err := b.conn.ReadFrom(buf)
		if errors.Is(err, os.ErrDeadlineExceeded) {
			return false
		}
		if must(b.t, err); string(buf[:n]) == text {
			return true
		}
	}
}

func (b inbox) awaits(what string, send func(string)) {
	b.t.Helper()
	eventually(b.t, func() error {
		if !b.gets(send) {
			return fmt.Errorf("%s: nothing arrives", what)
		}
		return nil
	})
}

func (b inbox) refuses(what string, send func(string)) {
	b.t.Helper()
	if b.gets(send) {
		b.t.Errorf("%s: a packet arrives", what)
	}
}

// to returns a function that sends a text to the inboxes at the addresses.
func (g *guest) to(addresses ...string) func(string) {
	return func(text string) {
		for _, a := range addresses {
			sendUDP(g.t, g.ns, &net.UDPAddr{}, &net.UDPAddr{IP: net.ParseIP(a), Port: 9}, []byte(text))
		}
	}
}

func sendUDP(t *testing.T, ns netns.NsHandle, from, to *net.UDPAddr, data []byte) {
	t.Helper()
	must(t, inside(ns, func() error {
		conn, err := net.DialUDP("udp", from, to)
		if err != nil {
			return err
		}
		_, err = conn.Write(data)
		return errors.Join(err, conn.Close())
	}))
}

// paused runs fn while the node repairs nothing.
func (n *node) paused(fn func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	fn()
}

// restarted stops the node and starts it again with the same configuration.
func (n *node) restarted(t *testing.T, w *nettest.World) *node {
	n.stop()
	return startWith(t, w, n.cfg.Node, n.from, n.tag, n.cfg.Underlay, func(c *Config) { *c = n.cfg })
}

// onlineGuest starts a node with a guest that reaches the far end of a sixNeighbourhood by IPv4 and IPv6.
func onlineGuest(t *testing.T, more ...func(*Config)) (w *nettest.World, n *node, x *guest, lan inbox) {
	w = nettest.New(t, "n1")
	g := nettest.Guest{Account: 1, Node: "n1", Address: "172.31.0.5", Number: 1}
	w.Account(1)
	w.Launch(g)
	w.Six(1)
	w.Assign(g)
	w.Online(1)
	w.SixRoute(1, "::/0", fmt.Sprintf("igw-%017x", 1))
	ns, tag := newNamespace(t), randomTag(t)
	clearAtEnd(t, tag, ns)
	command(t, ns, "sysctl -qw net.ipv4.ip_forward=0")
	lan = newInbox(t, sixNeighbourhood(t, ns))
	n = startWith(t, w, "n1", ns, tag, func() map[fsm.NodeID]vpc.Underlay {
		return map[fsm.NodeID]vpc.Underlay{"n1": {IP: netip.MustParseAddr("127.0.0.1"), Port: 4789}}
	}, more...)
	x = ready(t, n, g)
	x.configureSix()
	lan.awaits("IPv4", x.to("203.0.113.2"))
	lan.awaits("IPv6", x.to("2001:db8:2::2"))
	return w, n, x, lan
}

func TestGuestsReachNeitherHostNorLANWithoutTheHostsFirewall(t *testing.T) {
	t.Parallel()
	w, n, x, lan := onlineGuest(t, func(c *Config) { c.Every = time.Hour }) // only the deletion triggers the repair
	host := newInbox(t, n.from)
	isolated := func(after string) {
		command(t, n.from, after)
		host.refuses(after+": host", x.to("203.0.113.1", "203.0.113.77", "203.0.113.255", "2001:db8:1::1"))
		lan.refuses(after+": LAN", x.to("10.9.9.9", "fd77::2"))
	}
	for _, line := range []string{"nft flush ruleset", "nft delete table inet " + n.hostTable(), "nft flush ruleset netdev"} {
		n.paused(func() { isolated(line) })
		lan.awaits("repaired after "+line, x.to("203.0.113.2"))
	}
	if out, err := run(n.from, "nft list set inet "+n.hostTable()+" opened"); !strings.Contains(out, "lan0") {
		t.Errorf("the repair has forgotten that lan0 forwards only for VPCs: %s, %v", out, err)
	}
	n.stop()
	isolated("nft flush table inet " + n.hostTable())
	isolated("nft flush ruleset")
	isolated("ip addr add 203.0.113.77/24 dev lan0")
	n.restarted(t, w)
	lan.awaits("after a restart", x.to("2001:db8:2::2"))
}

func TestARepairDoesNotReconnectAFencedNode(t *testing.T) {
	t.Parallel()
	_, n, x, lan := onlineGuest(t)
	repair := func(lease time.Duration) {
		must(t, n.Lease(lease))
		n.paused(func() { command(t, n.from, "nft flush ruleset") })
		must(t, n.reconcile(true))
	}
	repair(0)
	lan.refuses("without a lease", x.to("203.0.113.2"))
	repair(time.Hour)
	lan.awaits("with a lease", x.to("203.0.113.2"))
}

func TestAnUplinkOfAnOlderVersionIsTakenOver(t *testing.T) {
	t.Parallel()
	w, n, x, lan := onlineGuest(t)
	n.stop()
	const uplink = vpc.HostLinks + "0001"
	command(t, n.from, "nft flush ruleset netdev")
	command(t, n.from, "ip link set "+uplink+" address "+vpc.HostEndMAC)
	lan.awaits("before", x.to("203.0.113.2"))
	n.restarted(t, w)
	eventually(t, func() error {
		if out, err := run(n.from, "ip link show "+uplink); !strings.Contains(out, vpc.UplinkMAC) {
			return fmt.Errorf("the uplink needs no admission: %s, %v", out, err)
		}
		return nil
	})
	lan.awaits("afterwards", x.to("203.0.113.2"))
}

func TestThePortsOfTheSwitchDoNotLeadToTheHost(t *testing.T) {
	withOpenVSwitch(t)
	_, n, x, lan := onlineGuest(t)
	host := newInbox(t, n.from)
	name, _ := vpc.SwitchPorts(n.tag, x.Interface())
	var tap netlink.Link
	must(t, inside(n.from, func() (err error) { tap, err = netlink.LinkByName(name); return err }))
	n.stop()
	command(t, n.from, "nft flush ruleset")
	x.do("ip neigh replace 172.31.0.1 dev eth0 lladdr " + tap.Attrs().HardwareAddr.String())
	host.refuses("host", x.to("203.0.113.1", "255.255.255.255"))
	lan.refuses("LAN", x.to("10.9.9.9"))
	x.do("ip -4 addr flush dev eth0")
	x.do("ip route add default dev eth0")
	host.refuses("broadcast without a source", x.to("255.255.255.255"))
}

// tunnelled returns a function that sends what the tunnel of n1 sends for a text from 172.31.0.5 to the inbox of
// 172.31.0.6 on n2, between any two addresses.
func tunnelled(t *testing.T, ns netns.NsHandle, from, to string) func(string) {
	return func(text string) {
		source, err := net.ParseMAC(vpc.NodeMAC("n1"))
		destination, err2 := net.ParseMAC(vpc.NodeMAC("n2"))
		must(t, errors.Join(err, err2))
		ip := []byte{0x45, 0, 0, byte(28 + len(text)), 0, 0, 0, 0, 64, 17, 0, 0, 172, 31, 0, 5, 172, 31, 0, 6}
		sum := 0
		for pair := range slices.Chunk(ip, 2) {
			sum += int(binary.BigEndian.Uint16(pair))
		}
		binary.BigEndian.PutUint16(ip[10:], ^uint16(sum+sum>>16))
		vxlan, udp := []byte{8, 0, 0, 0, 0, 0, 101, 0}, []byte{0, 9, 0, 9, 0, byte(8 + len(text)), 0, 0}
		sendUDP(t, ns, &net.UDPAddr{IP: net.ParseIP(from)}, &net.UDPAddr{IP: net.ParseIP(to), Port: 4789},
			slices.Concat(vxlan, destination, source, []byte{8, 0}, ip, udp, []byte(text)))
	}
}

// tunnelPair is two nodes with a guest each. The addresses of the nodes end in 1 and 2, and their hosts also have
// addresses that end in 3 and 4.
type tunnelPair struct {
	w      *nettest.World
	prefix string
	nodes  [2]*node
	guests [2]*guest
}

func eachUnderlay(t *testing.T, configure func(*Config), test func(*testing.T, tunnelPair)) {
	for prefix, suffix := range map[string]string{"10.8.0.": "/24", "fd08::": "/64 nodad"} {
		t.Run(prefix, func(t *testing.T) {
			p, hosts := tunnelPair{w: nettest.New(t, "n1", "n2"), prefix: prefix}, hostPair(t)
			p.w.Account(1)
			underlay := func() map[fsm.NodeID]vpc.Underlay {
				return map[fsm.NodeID]vpc.Underlay{
					"n1":      {IP: netip.MustParseAddr(prefix + "1"), Port: 4789},
					"n2":      {IP: netip.MustParseAddr(prefix + "2"), Port: 4789},
					"removed": {IP: netip.MustParseAddr(prefix + "3"), Port: 4789}, // gossip still has it
				}
			}
			for i, id := range []fsm.NodeID{"n1", "n2"} {
				for _, last := range []int{i + 1, i + 3} {
					command(t, hosts[i], fmt.Sprintf("ip addr add %s%d%s dev under", prefix, last, suffix))
				}
				g, tag := nettest.Guest{Account: 1, Node: id, Address: fmt.Sprint("172.31.0.", 5+i), Number: i + 1}, randomTag(t)
				p.w.Launch(g)
				clearAtEnd(t, tag, hosts[i])
				p.nodes[i] = startWith(t, p.w, id, hosts[i], tag, underlay, configure)
				p.guests[i] = ready(t, p.nodes[i], g)
			}
			p.guests[0].reaches(p.guests[1])
			test(t, p)
		})
	}
}

func TestTunnelsTakePacketsOnlyFromMembersAtTheClusterAddress(t *testing.T) {
	t.Parallel()
	eachUnderlay(t, func(*Config) {}, func(t *testing.T, p tunnelPair) {
		box, sender := newInbox(t, p.guests[1].ns), p.nodes[0].from
		box.awaits("from a member", tunnelled(t, sender, p.prefix+"1", p.prefix+"2"))
		closed := func(when string) {
			box.refuses(when+", from a non-member", tunnelled(t, sender, p.prefix+"3", p.prefix+"2"))
			box.refuses(when+", at another address", tunnelled(t, sender, p.prefix+"1", p.prefix+"4"))
		}
		closed("with the firewall")
		p.nodes[1].stop()
		command(t, p.nodes[1].from, "nft flush ruleset")
		closed("without the firewall")
		p.nodes[1].restarted(t, p.w)
		p.guests[0].reaches(p.guests[1])
	})
}
