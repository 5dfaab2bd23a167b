//go:build system

package dataplane

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"hive/fsm"
	"hive/net/nettest"
	"hive/net/vpc"
)

// frame returns an Ethernet frame with an IPv6 packet.
func frame(t *testing.T, from, to string, source, target string, protocol byte, payload []byte) []byte {
	t.Helper()
	a, err := net.ParseMAC(to)
	must(t, err)
	b, err := net.ParseMAC(from)
	must(t, err)
	src, dst := netip.MustParseAddr(source).As16(), netip.MustParseAddr(target).As16()
	header := []byte{0x60, 0, 0, 0, byte(len(payload) >> 8), byte(len(payload)), protocol, 255}
	sum := uint32(len(payload)) + uint32(protocol)
	for _, part := range [][]byte{src[:], dst[:], payload} {
		for i := 0; i < len(part); i += 2 {
			sum += uint32(part[i]) << 8
			if i+1 < len(part) {
				sum += uint32(part[i+1])
			}
		}
	}
	for sum>>16 > 0 {
		sum = sum&0xffff + sum>>16
	}
	check := ^uint16(sum)
	payload = slices.Clone(payload)
	at := map[byte]int{unix.IPPROTO_ICMPV6: 2, unix.IPPROTO_UDP: 6}[protocol]
	payload[at], payload[at+1] = byte(check>>8), byte(check)
	return slices.Concat(a, b, []byte{0x86, 0xdd}, header, src[:], dst[:], payload)
}

// sendRaw writes a frame to the guest's own link, as a program with raw sockets could.
func (g *guest) sendRaw(f []byte) {
	g.t.Helper()
	must(g.t, inside(g.ns, func() error {
		fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_CLOEXEC, 0)
		if err != nil {
			return err
		}
		defer unix.Close(fd)
		link, err := net.InterfaceByName("eth0")
		if err != nil {
			return err
		}
		return unix.Sendto(fd, f, 0, &unix.SockaddrLinklayer{Protocol: htons(unix.ETH_P_IPV6), Ifindex: link.Index})
	}))
}

// datagram returns a UDP header with its text.
func datagram(port uint16, text string) []byte {
	return append([]byte{0, 9, byte(port >> 8), byte(port), 0, byte(8 + len(text)), 0, 0}, text...)
}

func TestAGuestCannotSpeakForAnotherByIPv6(t *testing.T) {
	t.Parallel()
	w := nettest.New(t, "n1", "n2")
	w.Account(1)
	guests := []nettest.Guest{
		{Account: 1, Node: "n1", Address: "172.31.0.5", Number: 1}, {Account: 1, Node: "n1", Address: "172.31.0.6", Number: 2},
		{Account: 1, Node: "n1", Address: "172.31.0.7", Number: 3}, {Account: 1, Node: "n2", Address: "172.31.0.8", Number: 4},
	}
	w.Launch(guests...)
	w.Six(1)
	w.Assign(guests...)
	w.Decide(func(d *fsm.Draft) {
		i, _ := fsm.Interfaces.Read(d, guests[0].Interface())
		i.SixPrefixes = []string{"fd00:0:1:0:a::/80"}
		fsm.Interfaces.Save(d, i.ID, i)
	})
	one, two := twoNodes(t, w)
	x, y, far := readySix(t, one, guests[0]), readySix(t, one, guests[1]), readySix(t, two, guests[3])
	for _, to := range []*guest{y, far} {
		x.reachesSix(to)
		heard := make(chan string, 100)
		var l net.PacketConn
		must(t, inside(to.ns, func() (err error) { l, err = net.ListenPacket("udp6", ":19"); return err }))
		t.Cleanup(func() { l.Close() })
		go func() {
			buf := make([]byte, 100)
			for {
				count, from, err := l.ReadFrom(buf)
				if err != nil {
					close(heard)
					return
				}
				host, _, _ := net.SplitHostPort(from.String())
				heard <- host + " " + string(buf[:count])
			}
		}()
		send := func(mac, source, text string) {
			x.sendRaw(frame(t, mac, vpc.RouterMAC, source, to.Address, unix.IPPROTO_UDP, datagram(19, text)))
		}
		send(x.MAC(), guests[2].Six(), "another guest")
		send(x.MAC(), "fd00:0:1:0:b::5", "another prefix")
		send(x.MAC(), "2001:db8::1", "from outside")
		send(x.MAC(), vpc.SixResolver().String(), "the name server")
		send("02:00:00:00:99:99", x.Address, "another MAC")
		send(guests[1].MAC(), guests[1].Six(), "another guest with its MAC")
		want := []string{x.Address + " the truth", "fd00:0:1:0:a::5 of its prefix"}
		for len(want) > 0 { // packets arrive in order: an earlier forged one would have been read first
			send(x.MAC(), x.Address, "the truth")
			send(x.MAC(), "fd00:0:1:0:a::5", "of its prefix")
			select {
			case said := <-heard:
				i := slices.Index(want, said)
				if i < 0 && said != x.Address+" the truth" && said != "fd00:0:1:0:a::5 of its prefix" {
					t.Fatalf("%s heard %q", to.Address, said)
				}
				if i >= 0 {
					want = slices.Delete(want, i, i+1)
				}
			case <-time.After(100 * time.Millisecond):
			}
		}
	}
}

func TestAGuestCannotBeARouterOrFillTheNeighbourTable(t *testing.T) {
	t.Parallel()
	w := nettest.New(t, "n1")
	w.Account(1)
	guests := []nettest.Guest{{Account: 1, Node: "n1", Address: "172.31.0.5", Number: 1}, {Account: 1, Node: "n1", Address: "172.31.0.6", Number: 2}}
	w.Launch(guests...)
	w.Six(1)
	w.Assign(guests...)
	n := alone(t, w)
	x, y := readySix(t, n, guests[0]), readySix(t, n, guests[1])
	own, err := net.ParseMAC(x.MAC())
	must(t, err)
	advertisement := slices.Concat([]byte{134, 0, 0, 0, 64, 0, 7, 8, 0, 0, 0, 0, 0, 0, 0, 0}, []byte{1, 1}, own)
	redirect := slices.Concat([]byte{137, 0, 0, 0, 0, 0, 0, 0}, x.router(t), x.router(t))
	allNodes := "ff02::1"
	x.sendRaw(frame(t, x.MAC(), "33:33:00:00:00:01", "fe80::ff:fe00:1", allNodes, unix.IPPROTO_ICMPV6, advertisement))
	x.sendRaw(frame(t, x.MAC(), vpc.RouterMAC, "fe80::ff:fe00:1", y.Address, unix.IPPROTO_ICMPV6, advertisement))
	x.sendRaw(frame(t, x.MAC(), vpc.RouterMAC, "fe80::ff:fe00:1", "fe80::1", unix.IPPROTO_ICMPV6, redirect))
	for i := range 2000 { // each asks for the router with another address of its own
		ask := slices.Concat([]byte{135, 0, 0, 0, 0, 0, 0, 0}, x.router(t), []byte{1, 1}, own)
		x.sendRaw(frame(t, x.MAC(), vpc.RouterMAC, fmt.Sprintf("fe80::%x", 0x1000+i), "fe80::1", unix.IPPROTO_ICMPV6, ask))
	}
	x.reachesSix(y)
	for _, of := range []struct {
		name string
		run  func(string) (string, error)
	}{{"the other guest", func(line string) (string, error) { return run(y.ns, line) }}, {"the namespace", func(line string) (string, error) { return n.in(nettest.VPC(1), line) }}} {
		routes, err := of.run("ip -6 route show default")
		if err != nil || strings.Contains(routes, "fe80::ff:fe00:1") {
			t.Errorf("%s has another router: %s, %v", of.name, routes, err)
		}
	}
	neighbours, err := n.in(nettest.VPC(1), "ip -6 neigh")
	if count := strings.Count(neighbours, "\n"); err != nil || count > 100 {
		t.Errorf("the namespace has %d neighbours, %v", count, err)
	}
}

// router returns the bytes of the router's address.
func (g *guest) router(t *testing.T) []byte {
	t.Helper()
	return vpc.RouterLinkLocal.AsSlice()
}
