//go:build system

package dataplane

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/vishvananda/netns"

	"hive/fsm"
	"hive/net/nettest"
	"hive/net/vpc"
)

// spied counts the packets of tunnels that arrive at a host by the network between the nodes.
func spied(t *testing.T, host netns.NsHandle) string {
	t.Helper()
	out, err := run(host, "nft list chain inet spy in")
	must(t, err)
	_, count, _ := strings.Cut(out, "counter packets ")
	count, _, _ = strings.Cut(count, " ")
	return count
}

func spy(t *testing.T, host netns.NsHandle) {
	t.Helper()
	for _, line := range []string{
		"nft add table inet spy", "nft add chain inet spy in { type filter hook prerouting priority -400 ; }", "nft add rule inet spy in iifname under udp dport 4789 counter",
	} {
		command(t, host, line)
	}
}

func TestTunnelsBetweenNodesAreEncryptedOnRequest(t *testing.T) {
	t.Parallel()
	hosts := hostPair(t)
	w := nettest.New(t, "n1", "n2")
	w.Account(1)
	guests := []nettest.Guest{{Account: 1, Node: "n1", Address: "172.31.0.5", Number: 1}, {Account: 1, Node: "n2", Address: "172.31.0.6", Number: 2}}
	w.Launch(guests...)
	var on, takes [2]atomic.Bool
	var forged atomic.Bool
	underlay := func() map[fsm.NodeID]vpc.Underlay {
		out := map[fsm.NodeID]vpc.Underlay{}
		for i, id := range []fsm.NodeID{"n1", "n2"} {
			out[id] = vpc.Underlay{IP: netip.MustParseAddr(fmt.Sprintf("10.9.0.%d", i+1)), Port: 4789, Encrypts: takes[i].Load() || forged.Load()}
		}
		return out
	}
	var ends [2]*guest
	var nodes []*node
	for i, g := range guests {
		tag := randomTag(t)
		clearAtEnd(t, tag, hosts[i])
		command(t, hosts[i], "sysctl -qw net.ipv4.conf.all.rp_filter=1") // as hosts have it that check where packets come from
		n := startWith(t, w, g.Node, hosts[i], tag, underlay, func(c *Config) {
			c.Encryption = &Encryption{Secret: func() []byte { return []byte("of all nodes") }, On: on[i].Load, Ready: takes[i].Store}
		})
		ends[i], nodes = ready(t, n, g), append(nodes, n)
	}
	spy(t, hosts[1])
	t.Cleanup(func() { command(t, hosts[1], "nft delete table inet spy") })
	ask := func() error {
		_, err := ends[0].once("tcp4", guests[1].Address)
		return err
	}
	ends[0].reaches(ends[1])
	if spied(t, hosts[1]) == "0" {
		t.Fatal("no packet of a tunnel was counted")
	}
	on[0].Store(true)
	on[1].Store(true)
	encrypted := func() error {
		for i := range takes {
			if !takes[i].Load() {
				return fmt.Errorf("node %d is not ready", i+1)
			}
		}
		before := spied(t, hosts[1])
		if err := ask(); err != nil {
			return err
		}
		if after := spied(t, hosts[1]); after != before {
			return fmt.Errorf("%s packets were not encrypted, and %s before", after, before)
		}
		return nil
	}
	eventually(t, encrypted)
	eventually(t, encrypted)
	for _, n := range nodes {
		eventually(t, func() error {
			if b := n.Bare(); b.Cause != nil || len(b.Nodes) > 0 {
				return fmt.Errorf("with encryption everywhere, a node tells of %+v", b)
			}
			return nil
		})
	}
	forged.Store(true)
	on[0].Store(false) // packets come from an address whose node encrypts, and are not encrypted
	eventually(t, func() error {
		if ask() == nil {
			return fmt.Errorf("a packet that is not encrypted arrives")
		}
		return nil
	})
	forged.Store(false)
	on[1].Store(false)
	eventually(t, func() error { return ask() })
	for _, host := range hosts {
		if out, err := run(host, "ss -Hlun sport 5789"); err != nil || out != "" {
			t.Errorf("%v, left behind: %s", err, out)
		}
	}
}

// A node that cannot set up WireGuard, because another program has its port, goes on with everything else.
func TestANodeThatCannotEncryptKeepsItsNetworkUpToDate(t *testing.T) {
	t.Parallel()
	hosts := hostPair(t)
	var taken net.PacketConn
	must(t, inside(hosts[0], func() (err error) { taken, err = net.ListenPacket("udp4", ":5789"); return err }))
	defer taken.Close()
	w := nettest.New(t, "n1", "n2")
	w.Account(1)
	a, b := nettest.Guest{Account: 1, Node: "n1", Address: "172.31.0.5", Number: 1}, nettest.Guest{Account: 1, Node: "n1", Address: "172.31.0.6", Number: 2}
	w.Launch(a, b)
	tag := randomTag(t)
	clearAtEnd(t, tag, hosts[0])
	var ready atomic.Bool
	n := startWith(t, w, "n1", hosts[0], tag, func() map[fsm.NodeID]vpc.Underlay {
		return map[fsm.NodeID]vpc.Underlay{"n1": {IP: netip.MustParseAddr("10.9.0.1"), Port: 4789}, "n2": {IP: netip.MustParseAddr("10.9.0.2"), Port: 4789}}
	}, func(c *Config) {
		c.Encryption = &Encryption{Secret: func() []byte { return []byte("of all nodes") }, On: func() bool { return true }, Ready: ready.Store}
	})
	plug(t, n, a)
	plug(t, n, b)
	w.Terminate(b)
	eventually(t, func() error {
		names, err := n.links(nettest.VPC(1))
		if err == nil && strings.Contains(names, vpc.TapName(b.Interface())) {
			err = fmt.Errorf("the tap of a terminated instance: %s", names)
		}
		return err
	})
	if ready.Load() {
		t.Error("the node says that it encrypts")
	}
	if b := n.Bare(); b.Cause == nil || !slices.Equal(b.Nodes, []fsm.NodeID{"n2"}) {
		t.Errorf("it tells of %+v", b)
	}
}
