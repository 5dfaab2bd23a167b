//go:build system

package dataplane

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/vishvananda/netlink"

	"hive/fsm"
	"hive/net/nettest"
	"hive/net/vpc"
)

// office is a LAN with two nodes, to which the subnet 172.31.0.0/20 is bridged.
type office struct {
	*nettest.World
	t        *testing.T
	one, two *node
	gateway  *guest // 172.31.0.1, and 203.0.113.2 beyond it; its namespace has the switch
	printer  *guest // has the address that the VPC's name server would have
	a, b     *guest // on node one
	bridge   fsm.Bridge
}

func newOffice(t *testing.T) *office {
	o := &office{World: nettest.New(t, "n1", "n2"), t: t}
	o.bridge = fsm.Bridge{Link: "lan0", Range: "172.31.0.100-172.31.0.120", Gateway: "172.31.0.1"}
	o.Account(1)
	o.Bridge(1, &o.bridge)
	nodes, gateway, _ := lan(t, o.World, 2)
	o.one, o.two, o.gateway = nodes[0], nodes[1], gateway
	gateway.do("ip addr add 172.31.0.1/20 dev lan", "sysctl -qw net.ipv4.ip_forward=1",
		"ip link set lan address 02:00:00:00:ff:01")
	o.printer = machine(t, gateway.ns, "lan", "172.31.0.2")
	o.printer.do("sysctl -qw net.ipv4.conf.eth0.arp_ignore=2") // like routers, it answers only its own network
	o.printer.serveEcho()
	o.a, o.b = o.launch(o.one, "172.31.0.100", 1), o.launch(o.one, "172.31.0.101", 2)
	o.a.reaches(o.printer)
	return o
}

func (o *office) launch(n *node, address string, number int) *guest {
	g := nettest.Guest{Account: 1, Node: n.cfg.Node, Address: address, Number: number}
	o.Launch(g)
	must(o.t, o.Propose(o.t.Context(), &fsm.ObserveInstance{ID: g.ID(), Boot: 1, State: fsm.InstanceRunning}))
	return ready(o.t, n, g)
}

// claimed reports whether anybody on the LAN answers ARP for an address.
func (o *office) claimed(address string) (replied bool) {
	must(o.t, inside(o.printer.ns, func() error {
		l, err := netlink.LinkByName("eth0")
		if err == nil {
			replied, err = arping(l.Attrs(), netip.MustParseAddr(o.printer.Address), netip.MustParseAddr(address))
		}
		return err
	}))
	return replied
}

// connects checks whether a TCP connection works, and that a trace agrees and has a text.
func (o *office) connects(from *guest, to string, want bool, text string) {
	o.t.Helper()
	eventually(o.t, func() error {
		if _, err := from.once("tcp4", to); (err == nil) != want {
			return fmt.Errorf("%s to %s: %v", from.Address, to, err)
		}
		return nil
	})
	got := traceOn(o.t, o.World, fsm.TraceQuestion{From: from.Address, To: to, Protocol: "tcp", Port: 7}, o.one, o.two)
	if got.Passes != want || !strings.Contains(fmt.Sprint(got.Steps), text) {
		o.t.Errorf("want %t and %q: %+v", want, text, got)
	}
}

// traceOn traces a packet with the answers of the nodes.
func traceOn(t *testing.T, w *nettest.World, q fsm.TraceQuestion, nodes ...*node) (out fsm.Trace) {
	byID := map[fsm.NodeID]*node{}
	for _, n := range nodes {
		byID[n.cfg.Node] = n
	}
	must(t, w.View(func(v *fsm.View) (err error) {
		host := func(q vpc.HostQuestion) vpc.HostAnswer { return byID[q.Node].TraceHost(q) }
		out, err = vpc.Trace(v, q, vpc.Ground{Underlay: nodes[0].cfg.Underlay(), Host: host})
		return err
	}))
	return out
}

func (o *office) awaitProblem(n *node, want string) {
	o.t.Helper()
	eventually(o.t, func() error {
		if got := fmt.Sprint(n.BridgeProblems()[nettest.Subnet(1, 0)]); !strings.Contains(got, want) {
			return fmt.Errorf("the bridge's problem is %q, want %q", got, want)
		}
		return nil
	})
}

func TestGuestsOfABridgedSubnetAreOnTheLAN(t *testing.T) {
	t.Parallel()
	o := newOffice(t)
	far, private := o.launch(o.two, "172.31.0.102", 3), o.launch(o.one, "172.31.16.5", 4)
	host := &guest{Guest: nettest.Guest{Address: "203.0.113.12"}, t: t, ns: o.two.from}
	host.serveEcho()
	host.do("ip route add default via 203.0.113.2")
	for _, other := range []*guest{o.b, far, private} {
		o.a.reaches(other)
	}
	o.connects(far, "172.31.0.1", true, "sends it to the LAN (lan0)")
	o.connects(o.a, o.gateway.Address, true, "for the gateway 172.31.0.1")
	o.a.echo("tcp4", o.gateway)
	o.connects(o.printer, o.a.Address, false, "no incoming rule")
	permit(o.World, 1)
	o.connects(o.printer, o.a.Address, true, "receives it from the LAN")
	o.printer.echo("tcp4", far)
	large(t, o.printer, o.a)
	o.connects(private, o.printer.Address, false, "only instances in")
	o.connects(o.a, host.Address, false, "address of a node")
	o.connects(o.a, "172.31.0.110", false, "no running instance")
	host.reaches(o.gateway)
	o.gateway.reaches(host)
	must(t, o.a.token())
	name := "ip-172-31-0-101." + vpc.Domain(nettest.Region)
	resolves := func(server string) {
		eventually(t, func() error { _, err := o.a.resolve(server, name); return err })
	}
	resolves("169.254.169.253")

	o.Online(1) // the route table takes precedence over the LAN's gateway
	says(t, o.a, o.gateway.Address, "203.0.113.11 hello at 203.0.113.2")
	o.a.reaches(o.printer)

	o.Bridge(1, nil)
	o.connects(o.printer, o.a.Address, false, "no public IP address")
	resolves("172.31.0.2")
	o.gateway.reaches(host)
}

func TestNobodySpoofsAcrossABridge(t *testing.T) {
	t.Parallel()
	o := newOffice(t)
	o.Six(1)
	o.Decide(func(d *fsm.Draft) {
		n, _ := fsm.Interfaces.Read(d, o.a.Interface())
		n.AnySource = true
		fsm.Interfaces.Save(d, n.ID, n)
		n, _ = fsm.Interfaces.Read(d, o.b.Interface())
		n.Secondary = []string{"172.31.0.60"} // outside the range, as the API would never record it
		fsm.Interfaces.Save(d, n.ID, n)
	})
	o.launch(o.one, "172.31.16.5", 4)
	send := func(g *guest, from, to string, port int) func(string) {
		return func(text string) {
			source, target := &net.UDPAddr{IP: net.ParseIP(from)}, &net.UDPAddr{IP: net.ParseIP(to), Port: port}
			sendUDP(t, g.ns, source, target, []byte(text))
		}
	}
	printer, instance, dhcp := newInbox(t, o.printer.ns), newInbox(t, o.b.ns), inbox{t: t}
	must(t, inside(o.printer.ns, func() (err error) { dhcp.conn, err = net.ListenPacket("udp4", ":68"); return err }))
	defer dhcp.conn.Close()
	printer.awaits("its own address", o.a.to(o.printer.Address))
	for _, to := range []string{o.printer.Address, "255.255.255.255"} {
		dhcp.refuses("a DHCP offer to "+to, send(o.a, o.a.Address, to, 68))
	}
	o.a.do("ip addr add fd99::1/64 dev eth0 nodad")
	printer.refuses("multicast, such as router advertisements", func(text string) {
		must(t, inside(o.a.ns, func() error {
			conn, err := onDevice("udp6", ":0")
			if err != nil {
				return err
			}
			_, err = conn.WriteTo([]byte(text), &net.UDPAddr{IP: net.IPv6linklocalallnodes, Port: 9})
			return errors.Join(err, conn.Close())
		}))
	})
	for _, from := range []string{"172.31.0.1", "172.31.0.50", o.b.Address, "203.0.113.11"} {
		o.a.do("ip addr add " + from + " dev eth0")
		printer.refuses("the source "+from, send(o.a, from, o.printer.Address, 9))
	}
	for address, want := range map[string]bool{
		o.b.Address: true, "172.31.0.50": false, "172.31.0.60": false, "172.31.16.1": false, "172.31.16.5": false,
	} {
		if o.claimed(address) != want {
			t.Errorf("ARP for %s is answered: %t", address, !want)
		}
	}
	o.a.do("ip link set eth0 address 02:00:00:00:99:99",
		"ip neigh replace "+o.printer.Address+" dev eth0 lladdr "+vpc.RouterMAC)
	printer.refuses("another MAC", o.a.to(o.printer.Address))

	o.b.reaches(o.printer)
	for _, from := range []string{o.a.Address, "172.31.16.5"} { // the security group admits both
		o.printer.do("ip addr add " + from + " dev lo")
		instance.refuses("a LAN machine as "+from, send(o.printer, from, o.b.Address, 9))
	}
}

func TestABridgedGuestKeepsItsConnectionsWhenItMoves(t *testing.T) {
	t.Parallel()
	o := newOffice(t)
	permit(o.World, 1)
	o.printer.do("sysctl -qw net.ipv4.neigh.eth0.delay_first_probe_time=3600") // only an announcement helps
	o.printer.echo("tcp4", o.a)
	conn, err := o.printer.dial("tcp4", o.a.Address+":7", deadline)
	must(t, err)
	defer conn.Close()
	for _, n := range []*node{o.two, o.one} {
		tap, err := n.Await(t.Context(), o.a.Interface(), 1, 1450)
		must(t, err)
		moveTo(t, o.World, o.a.Guest, n.cfg.Node)
		o.a.replug(tap)
		echo(t, conn)
		o.b.reaches(o.printer)
	}
	o.one.stop()
	echo(t, conn)
	o.one.restarted(t, o.World)
	echo(t, conn)
}

func TestTheLeaseFencesBridgedGuests(t *testing.T) {
	t.Parallel()
	o := newOffice(t)
	printer := newInbox(t, o.printer.ns)
	must(t, errors.Join(o.one.reconcile(true), o.one.Lease(time.Hour)))
	printer.awaits("with a lease", o.a.to(o.printer.Address))
	granted := []Grant{{o.one.Ports()[o.b.ID()], time.Now().Add(time.Hour)}}
	o.one.stop()
	var keeper *Dataplane // as the process that keeps leases without a daemon
	must(t, inside(o.one.from, func() (err error) { keeper, err = New(Config{Tag: o.one.tag}); return err }))
	defer func() { must(t, keeper.close()) }()

	must(t, keeper.LeaseGuests(time.Now(), granted))
	o.printer.do("sysctl -qw net.ipv4.conf.eth0.arp_ignore=0", "ip neigh flush all")
	command(t, o.one.from, "ip -n "+o.one.spaceName(nettest.VPC(1))+" neigh flush all")
	o.b.reaches(o.printer)
	printer.refuses("a fenced guest", o.a.to(o.printer.Address))
	if out, err := run(o.printer.ns, "ip neigh show "+o.a.Address); err != nil || strings.Contains(out, "lladdr") {
		t.Errorf("the node has used the address of a fenced guest: %q, %v", out, err)
	}
	if o.claimed(o.a.Address) {
		t.Error("the node answers for a fenced guest")
	}

	must(t, errors.Join(keeper.Lease(0), keeper.UnleaseGuests()))
	printer.refuses("a fenced node", o.b.to(o.printer.Address))
	if o.claimed(o.b.Address) {
		t.Error("a fenced node answers")
	}
	moveTo(t, o.World, o.b.Guest, "n2") // failover, of which the first node knows nothing
	ready(t, o.two, o.b.Guest).reaches(o.printer)
	must(t, keeper.Unlease())
	printer.awaits("without fencing", o.a.to(o.printer.Address))
}

func TestNeitherAFencedNodeNorAStandbyClaimsAnAddress(t *testing.T) {
	t.Parallel()
	o := newOffice(t)
	o.printer.do("sysctl -qw net.ipv4.conf.eth0.arp_accept=1") // it remembers announcements
	must(t, errors.Join(o.two.reconcile(true), o.two.Lease(0)))
	g := o.launch(o.two, "172.31.0.102", 3)
	newInbox(t, o.printer.ns).refuses("a fenced node", g.to(o.printer.Address))
	announced := func() error {
		out, err := run(o.printer.ns, "ip neigh show "+g.Address)
		if must(t, err); !strings.Contains(out, "lladdr") {
			return errors.New("the address was not announced")
		}
		return nil
	}
	if announced() == nil {
		t.Error("a fenced node has announced an address")
	}
	must(t, o.two.Lease(time.Hour))
	eventually(t, announced)
	o.Decide(func(d *fsm.Draft) {
		c, _ := fsm.ReadCluster(d)
		c.Restored.Standby = true
		fsm.SaveCluster(d, c)
	})
	o.connects(g, o.printer.Address, false, "suspended in a standby cluster")
	if o.claimed(g.Address) {
		t.Error("a standby answers")
	}
}

func TestABridgeWithoutItsInterfaceIsReportedAndRecovers(t *testing.T) {
	t.Parallel()
	o := newOffice(t)
	o.bridge.Link = "br0"
	o.Bridge(1, &o.bridge)
	o.awaitProblem(o.one, "interface br0 does not exist")
	o.connects(o.a, o.printer.Address, false, "interface br0 does not exist")
	late := o.launch(o.one, "172.31.0.102", 3)
	must(t, late.token())
	late.reaches(o.a)

	command(t, o.one.from, "ip link add br0 type bridge")
	defer command(t, o.one.from, "ip link del br0")
	o.awaitProblem(o.one, "interface br0 is down")
	command(t, o.one.from, "ip link set lan0 master br0")
	command(t, o.one.from, "ip link set br0 up")
	o.awaitProblem(o.one, "<nil>")
	late.reaches(o.printer)
	command(t, o.one.from, "iptables-nft -P FORWARD DROP")
	defer command(t, o.one.from, "nft delete table ip filter")
	if _, err := run(o.one.from, "sysctl -w net.bridge.bridge-nf-call-iptables=1"); err == nil { // with br_netfilter
		followTrace(t, o.World, late, o.printer.Address, o.one)
	}
	o.connects(late, o.printer.Address, true, "the LAN (br0)")

	o.Terminate(o.a.Guest)
	o.Terminate(o.b.Guest)
	o.Terminate(late.Guest)
	o.bridge.Link = "lan0"
	o.Bridge(1, &o.bridge)
	o.awaitProblem(o.one, "member of a bridge or bond")
}

// On a kernel without 802.1Q, this test shows only that the node reports it and sends nothing untagged.
func TestABridgeToAVLAN(t *testing.T) {
	t.Parallel()
	o := newOffice(t)
	o.bridge.VLAN = 20
	o.Bridge(1, &o.bridge)
	must(t, o.one.reconcile(true))
	newInbox(t, o.printer.ns).refuses("untagged", o.a.to(o.printer.Address))
	if out, err := run(o.printer.ns, "ip link add link eth0 name eth0.20 up type vlan id 20"); err != nil {
		t.Logf("this kernel has no VLANs: %s", out)
		o.awaitProblem(o.one, "needs the kernel module 8021q")
		return
	}
	o.printer.do("ip addr flush dev eth0", "ip addr add 172.31.0.2/24 dev eth0.20")
	permit(o.World, 1)
	o.connects(o.printer, o.b.Address, true, "VLAN 20 on lan0")
	command(t, o.one.from, "ip link add link lan0 name office up type vlan id 20") // the host joins the VLAN
	o.a.reaches(o.printer)
	command(t, o.one.from, "ip link del office")
	o.a.reaches(o.printer)
}

func TestBridgedGuestsReachOnlyHivesPortsOfAHost(t *testing.T) {
	t.Parallel()
	o, host := newOffice(t), floatingOnLAN.String()
	o.printer.do("ip addr add " + host + "/20 dev eth0")
	var api net.Listener
	must(t, inside(o.printer.ns, func() (err error) { api, err = net.Listen("tcp4", host+":9999"); return err }))
	defer api.Close()
	must(t, inside(o.a.ns, func() error {
		conn, err := net.DialTimeout("tcp4", host+":9999", time.Minute)
		if err != nil {
			return err
		}
		return conn.Close()
	}))
	o.connects(o.a, host, false, "belongs to a host")
}
