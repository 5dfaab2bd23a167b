//go:build system

package dataplane

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"syscall"
	"testing"
	"time"

	"github.com/insomniacslk/dhcp/dhcpv4"
	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"

	"hive/net/nettest"
)

// guest simulates an instance: a link with the instance's MAC whose frames pass through the tap that QEMU would get.
// The link is a tap in its own namespace. Two goroutines copy frames between the two taps.
type guest struct {
	nettest.Guest
	t    *testing.T
	ns   netns.NsHandle
	ends []*os.File // its own tap, then the queues of the node's
	mtu  int
}

// plug connects a guest to its node. The guest has no address yet.
func plug(t *testing.T, n *node, g nettest.Guest) *guest {
	t.Helper()
	tap, mtu, err := n.Plug(t.Context(), g.Interface(), 2, 0)
	must(t, err)
	x := &guest{Guest: g, t: t, ns: newNamespace(t), mtu: mtu}
	var own *os.File
	must(t, inside(x.ns, func() error {
		if own, err = openTapLike("eth0", tap[0]); err != nil {
			return err
		}
		l, err := netlink.LinkByName("eth0")
		if err != nil {
			return err
		}
		mac, err := net.ParseMAC(g.MAC())
		if err != nil {
			return err
		}
		return errors.Join(netlink.LinkSetHardwareAddr(l, mac), netlink.LinkSetUp(l))
	}))
	x.ends = append([]*os.File{own}, tap...)
	t.Cleanup(x.unplug)
	x.carry()
	return x
}

func (g *guest) carry() {
	go carry(g.ends[0], g.ends[1])
	for _, queue := range g.ends[1:] {
		go carry(queue, g.ends[0])
	}
}

func carry(from, to *os.File) {
	buf := make([]byte, 1<<16)
	for {
		n, err := from.Read(buf)
		if err != nil {
			return // unplugged, or the tap is gone
		}
		if _, err := to.Write(buf[:n]); err != nil && errors.Is(err, os.ErrClosed) {
			return
		}
	}
}

func (g *guest) unplug() {
	for _, f := range g.ends {
		_ = f.Close() // ends the reader; closing twice is harmless
	}
}

// ask broadcasts a DHCP message until it is answered, and returns the answer.
func (g *guest) ask(mods ...dhcpv4.Modifier) *dhcpv4.DHCPv4 {
	g.t.Helper()
	req := g.message(mods...)
	var answer *dhcpv4.DHCPv4
	must(g.t, inside(g.ns, func() error {
		fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, int(htons(unix.ETH_P_IP)))
		if err != nil {
			return err
		}
		defer unix.Close(fd)
		tv := unix.NsecToTimeval(int64(100 * time.Millisecond))
		if err := unix.SetsockoptTimeval(fd, unix.SOL_SOCKET, unix.SO_RCVTIMEO, &tv); err != nil {
			return err
		}
		buf := make([]byte, 4096)
		for end := time.Now().Add(deadline); time.Now().Before(end); {
			if err := broadcast(req.ToBytes()); err != nil {
				return err
			}
			for {
				n, err := unix.Read(fd, buf)
				if err != nil {
					break
				}
				if n > 28 && buf[9] == unix.IPPROTO_UDP && buf[22] == 0 && buf[23] == 68 {
					if m, err := dhcpv4.FromBytes(buf[28:n]); err == nil && m.TransactionID == req.TransactionID {
						answer = m
						return nil
					}
				}
			}
		}
		return errors.New("no answer by DHCP")
	}))
	return answer
}

func htons(n uint16) uint16 { return n<<8 | n>>8 }

// onDevice listens on the guest's link. So link-local addresses need no zone, whose number Go remembers for all namespaces.
func onDevice(network, address string) (net.PacketConn, error) {
	lc := net.ListenConfig{Control: func(_, _ string, c syscall.RawConn) error {
		var set error
		err := c.Control(func(fd uintptr) {
			// A command that a parallel test is starting holds a closed socket until its exec.
			set = errors.Join(unix.BindToDevice(int(fd), "eth0"), unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_REUSEADDR, 1))
		})
		return errors.Join(err, set)
	}}
	return lc.ListenPacket(context.Background(), network, address)
}

func broadcast(b []byte) error {
	conn, err := onDevice("udp4", ":68")
	if err != nil {
		return err
	}
	defer conn.Close()
	_, err = conn.WriteTo(b, &net.UDPAddr{IP: net.IPv4bcast, Port: 67})
	return err
}

func (g *guest) message(mods ...dhcpv4.Modifier) *dhcpv4.DHCPv4 {
	mac, err := net.ParseMAC(g.MAC())
	must(g.t, err)
	req, err := dhcpv4.New(append([]dhcpv4.Modifier{dhcpv4.WithHwAddr(mac), dhcpv4.WithRequestedOptions(
		dhcpv4.OptionSubnetMask, dhcpv4.OptionRouter, dhcpv4.OptionClasslessStaticRoute)}, mods...)...)
	must(g.t, err)
	return req
}

// configure gets the guest's address by DHCP and sets up its link from the lease.
func (g *guest) configure() *dhcpv4.DHCPv4 {
	g.t.Helper()
	offer := g.ask(dhcpv4.WithMessageType(dhcpv4.MessageTypeDiscover))
	ack := g.ask(dhcpv4.WithMessageType(dhcpv4.MessageTypeRequest),
		dhcpv4.WithOption(dhcpv4.OptRequestedIPAddress(offer.YourIPAddr)),
		dhcpv4.WithOption(dhcpv4.OptServerIdentifier(offer.ServerIdentifier())))
	if ack.MessageType() != dhcpv4.MessageTypeAck {
		g.t.Fatalf("DHCP answered %s", ack.Summary())
	}
	ones, _ := ack.SubnetMask().Size()
	for _, line := range []string{
		fmt.Sprintf("ip addr add %s/%d dev eth0", ack.YourIPAddr, ones),
		fmt.Sprintf("ip link set eth0 mtu %d", g.mtu),
		fmt.Sprintf("ip route add default via %s", ack.Router()[0]),
	} {
		if out, err := run(g.ns, line); err != nil {
			g.t.Fatalf("%s: %v: %s", line, err, out)
		}
	}
	return ack
}

// serveEcho answers TCP and UDP on port 7 with the client's address and its text.
func (g *guest) serveEcho() { g.t.Helper(); g.serveEchoBy("4") }

// serveEchoBy is like serveEcho for a version of IP.
func (g *guest) serveEchoBy(version string) {
	g.t.Helper()
	var l net.Listener
	var p net.PacketConn
	must(g.t, inside(g.ns, func() (err error) {
		if l, err = net.Listen("tcp"+version, ":7"); err != nil {
			return err
		}
		p, err = net.ListenPacket("udp"+version, ":7")
		return err
	}))
	g.t.Cleanup(func() { l.Close(); p.Close() })
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			go func() {
				defer c.Close()
				buf := make([]byte, 1<<16)
				for {
					n, err := c.Read(buf)
					if err != nil {
						return
					}
					host, _, _ := net.SplitHostPort(c.RemoteAddr().String())
					fmt.Fprintf(c, "%s %s at %s", host, buf[:n], g.Address)
				}
			}()
		}
	}()
	go func() {
		buf := make([]byte, 1<<16)
		for {
			n, from, err := p.ReadFrom(buf)
			if err != nil {
				return
			}
			host, _, _ := net.SplitHostPort(from.String())
			_, _ = p.WriteTo(fmt.Appendf(nil, "%s %s at %s", host, buf[:n], g.Address), from) // if the answer is lost, the client asks again
		}
	}()
}

func (g *guest) dial(network, address string, wait time.Duration) (conn net.Conn, err error) {
	err = inside(g.ns, func() error {
		conn, err = net.DialTimeout(network, address, wait)
		return err
	})
	return conn, err
}

// reaches checks that the guest reaches another by TCP and UDP, with its own address as the source.
func (g *guest) reaches(other *guest) {
	g.t.Helper()
	for _, network := range []string{"tcp4", "udp4"} {
		g.echo(network, other)
	}
}

func (g *guest) echo(network string, other *guest) {
	g.t.Helper()
	want := fmt.Sprintf("%s hello at %s", g.Address, other.Address)
	last := errors.New("not tried")
	for end := time.Now().Add(deadline); time.Now().Before(end); {
		got, err := g.once(network, other.Address)
		if err == nil && got == want {
			return
		}
		last = fmt.Errorf("%q, %w", got, err)
		time.Sleep(10 * time.Millisecond) // between two tries: some fail at once
	}
	g.t.Fatalf("%s from %s to %s: %v", network, g.Address, other.Address, last)
}

func (g *guest) once(network, address string) (string, error) {
	return g.askAt(network, net.JoinHostPort(address, "7"))
}

// askAt sends a word to an address and returns the answer.
func (g *guest) askAt(network, address string) (string, error) {
	conn, err := g.dial(network, address, time.Second)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	if err := conn.SetDeadline(time.Now().Add(time.Second)); err != nil {
		return "", err
	}
	if _, err := conn.Write([]byte("hello")); err != nil {
		return "", err
	}
	buf := make([]byte, 100)
	n, err := conn.Read(buf)
	return string(buf[:n]), err
}

// get fetches a URL from inside the guest.
func (g *guest) get(method, url string, header ...string) (status int, body string) {
	g.t.Helper()
	req, err := http.NewRequestWithContext(g.t.Context(), method, url, nil)
	must(g.t, err)
	for i := 0; i < len(header); i += 2 {
		req.Header.Set(header[i], header[i+1])
	}
	client := http.Client{Timeout: deadline, Transport: &http.Transport{
		DisableKeepAlives: true,
		DialContext: func(_ context.Context, network, address string) (net.Conn, error) {
			return g.dial("tcp", address, deadline)
		},
	}}
	resp, err := client.Do(req)
	must(g.t, err)
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	must(g.t, err)
	return resp.StatusCode, string(b)
}

// eventually retries until fn returns no error.
func eventually(t testing.TB, fn func() error) {
	t.Helper()
	var err error
	for end := time.Now().Add(deadline); time.Now().Before(end); {
		if err = fn(); err == nil {
			return
		}
		time.Sleep(10 * time.Millisecond) // between two looks
	}
	t.Fatal(err)
}
