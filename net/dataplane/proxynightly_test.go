//go:build system && nightly

package dataplane

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"hive/fsm"
	"hive/net/nettest"
)

// The former node has no daemon and a long lease, and misses the first announcement.
//
//hive:test network 30s
func TestAHostYieldsTheAddressesThatAnotherHasTakenOver(t *testing.T) {
	t.Parallel()
	b, world := newDualStack(t)
	editBalancer(b.World, addTLSListener)
	editBalancer(b.World, func(x *fsm.LoadBalancer, _ *fsm.Interface) { x.Internal = false })
	old, next := b.nodes[0], b.nodes[1]
	serveProxy(t, old)
	paths := []path{
		{from: b.internet.sender(), to: balancerPublic + ":443"}, {from: world.sender(), to: "[" + balancerIPv6 + "]:443"},
	}
	b.expect("", paths...)
	must(t, old.Lease(time.Hour))
	yields := func(want bool) {
		t.Helper()
		for family, address := range map[string]string{"arp": balancerPublic, "inet": balancerIPv6} {
			eventually(t, func() error {
				out, err := run(old.from, "nft list set "+family+" "+old.leaseTable()+" yielded")
				if err != nil || strings.Contains(out, address) != want {
					return fmt.Errorf("want yielded = %t: %s: %w", want, out, err)
				}
				return nil
			})
		}
	}
	must(t, old.reannounce([]netip.Addr{netip.MustParseAddr(balancerPublic), netip.MustParseAddr(balancerIPv6)}))
	yields(false)

	old.stop()
	world.do("ip link set port0 nomaster")
	b.Decide(func(d *fsm.Draft) { fsm.LostHosts.Save(d, "n1", fsm.LostHost{Node: "n1"}) })
	place(b.World, "n2")
	serveProxy(t, next)
	b.nodes = b.nodes[1:]
	b.expect("", paths...)
	world.do("ip link set port0 master lan")
	yields(true)
	world.do("ip link set port1 nomaster", "ip neigh flush all")
	for _, p := range paths {
		if _, err := p.from.seenAs(p.to, 1500*time.Millisecond); err == nil {
			t.Errorf("the former node still answers for %s", p.to)
		}
	}

	place(b.World, "n1")
	b.nodes = []*node{startWith(t, b.World, "n1", old.from, old.tag, old.cfg.Underlay)}
	<-b.nodes[0].ready
	b.settle()
	must(t, b.nodes[0].Lease(time.Hour))
	world.do("ip neigh flush all")
	b.expect("", paths...)
}

// addTLSListener adds a listener that needs the proxy.
func addTLSListener(b *fsm.LoadBalancer, _ *fsm.Interface) {
	l := fsm.Listener{ID: "2", Protocol: fsm.ProtocolTLS, Port: 443, Group: b.Listeners[0].Group}
	b.Listeners = append(b.Listeners, l)
}

//hive:test network 30s
func TestAProxyKeepsItsConnectionsOverARestartAndMovesWithItsRecord(t *testing.T) {
	t.Parallel()
	b := newBalanced(t)
	editBalancer(b.World, addTLSListener)
	place(b.World, "n1")
	serveProxy(t, b.nodes[0])
	b.expect("", b.toListener("443")...)
	b.seenAs("", b.clients...) // the TCP listener at the same address
	conn, err := b.internet.dial("tcp4", balancerPublic+":443", deadline)
	must(t, err)
	defer conn.Close()
	old := b.nodes[0]
	old.stop()
	b.expectOpen(conn)
	b.nodes[0] = startWith(t, b.World, "n1", old.from, old.tag, old.cfg.Underlay)
	<-b.nodes[0].ready
	b.settle()
	b.expectOpen(conn)

	b.Decide(func(d *fsm.Draft) { fsm.LostHosts.Save(d, "n1", fsm.LostHost{Node: "n1"}) })
	place(b.World, "n2")
	_, proxy := serveProxy(t, b.nodes[1])
	b.expect("", slices.Concat(b.toListener("443"), b.toListener("80"), b.toTargets(proxy))...)
	b.targets = b.targets[1:]
	b.seenAs("", b.clients[1], b.internet)
}

// Peers with a lower and a higher ID cross on different nodes.
//
//hive:test network 30s
func TestPeersResolveAndReachALoadBalancer(t *testing.T) {
	t.Parallel()
	b := newBalanced(t)
	b.change(func(g *fsm.TargetGroup) { g.Targets = g.Targets[1:] })
	place(b.World, "n1")
	w := peers{b.World, t}
	var clients []*guest
	for _, n := range []int{0, 2} {
		w.account(n, n)
		g := nettest.Guest{Account: n, Node: "n2", Address: fmt.Sprintf("10.%d.0.5", n), Number: 10 + n}
		w.Launch(g)
		w.peer(1, n, fsm.PeeringActive)
		w.route(n, fsm.Route{To: "172.31.0.0/16", Target: string(connection(1, n))})
		w.SixRoute(1, fmt.Sprintf("10.%d.0.0/16", n), string(connection(1, n)))
		clients = append(clients, ready(t, b.nodes[1], g))
	}
	lower, higher := clients[0].sender(), clients[1].sender()
	translated := []path{{lower, balancerPrivate + ":80", ""}, {higher, balancerPrivate + ":80", balancerPrivate}}
	b.expect("", translated...)
	editBalancer(b.World, addTLSListener)
	serveProxy(t, b.nodes[0])
	b.expect("", translated...)
	b.expect("", path{lower, balancerPrivate + ":443", ""}, path{higher, balancerPrivate + ":443", ""})

	resolves := func(want ...string) {
		t.Helper()
		b.settle()
		if got, err := clients[1].resolve("10.2.0.2", balancerName); !slices.Equal(got, want) {
			t.Errorf("the name resolves to %v, want %v: %v", got, want, err)
		}
	}
	resolves(balancerPrivate)
	w.peer(1, 2, fsm.PeeringDeleted)
	resolves()
	editBalancer(b.World, func(x *fsm.LoadBalancer, _ *fsm.Interface) { x.Internal = false })
	resolves(balancerPublic)
}

//hive:test network 30s
func TestTracesFollowANetworkLoadBalancer(t *testing.T) {
	t.Parallel()
	b := newBalanced(t)
	b.change(func(g *fsm.TargetGroup) { g.Targets = g.Targets[1:] })
	paths := b.toListener("80")
	paths[2].seen = balancerPrivate
	b.expect("", paths...)
	b.expect(fsm.StopsProtocol, b.toListener("81")...)
	b.guard()
	editBalancer(b.World, func(_ *fsm.LoadBalancer, n *fsm.Interface) { n.Groups = []fsm.SecurityGroupID{balancerGroup} })
	b.allow(clientGroup, true, 80, string(balancerGroup))
	b.allow(targetGroup, false, 7, string(balancerGroup))
	b.allow(balancerGroup, false, 80, "0.0.0.0/0")
	b.expect(fsm.StopsSecurityGroup, paths...)
	b.allow(balancerGroup, true, 7, string(targetGroup))
	b.expect("", paths...)
	b.allow(targetGroup, false, 8, string(balancerGroup))
	b.expect(fsm.StopsSecurityGroup, paths...)
}
