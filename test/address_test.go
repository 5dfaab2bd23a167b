//go:build system

package test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"hive/test/rig"
)

// TestNodesFindEachOtherAfterAllAddressesChanged renumbers all hosts twice: with multicast, and without it.
func TestNodesFindEachOtherAfterAllAddressesChanged(t *testing.T) {
	t.Parallel()
	w := newNetwork(t, 3)
	c := form(t, 3, w.options)
	must(t, c.Voters(soon(t)))
	renumber := func(first int) {
		for i, n := range c.Nodes {
			w.ip("-n %s addr del %s/24 dev eth0", w.ns(i), n.IP)
			n.IP = w.addr(first + i)
			w.ip("-n %s addr add %s/24 dev eth0", w.ns(i), n.IP)
			w.ip("-n %s route replace default via %s.254", w.ns(i), w.net)
		}
	}
	says := func(n *rig.Node, text string) {
		t.Helper()
		waitFor(t, text, func() error {
			out, err := hive(t, "status", "--hive-dir", n.Dir)
			if err == nil && !strings.Contains(out, text) {
				err = errors.New(out)
			}
			return err
		})
	}
	recorded := func() {
		t.Helper()
		for _, n := range c.Nodes {
			says(c.Nodes[0], n.IP+":8443")
		}
		must(t, c.Ready(soon(t)))
	}

	dhcp := c.Nodes[0]
	mustHive(t, "config", "--hive-dir", dhcp.Dir, "bind=", "advertise="+dhcp.IP)
	renumber(10)
	says(dhcp, fmt.Sprintf("does not have %s (eth0 now has %s)", w.addr(0), dhcp.IP))
	must(t, c.KillAll())
	out, err := command(t, nil, append(w.wrap(1), program(t), "run", "--hive-dir", c.Nodes[1].Dir)...)
	refused(t, out, err, "has no address "+w.addr(1), "hive config bind=")
	must(t, dhcp.Start())
	for _, n := range c.Nodes[1:] {
		must(t, n.Start("--bind", n.IP))
	}
	recorded()
	says(dhcp, fmt.Sprintf("has changed from %s to %s", w.addr(0), dhcp.IP))

	must(t, c.KillAll())
	renumber(20)
	for i := range c.Nodes {
		w.nft(i, "table inet hive {\n chain c { type filter hook input priority 0; udp dport 5353 drop; }\n}\n")
	}
	must(t, dhcp.Start())
	must(t, c.Nodes[1].Start("--bind", c.Nodes[1].IP))
	must(t, c.Nodes[2].Start("--bind", c.Nodes[2].IP, "--peer", c.Nodes[1].IP))
	says(dhcp, "hive config peers=")
	out, err = hive(t, "config", "--hive-dir", dhcp.Dir, "peers=http://node2")
	refused(t, out, err, "host name or IP address")
	mustHive(t, "config", "--hive-dir", dhcp.Dir, "peers="+c.Nodes[1].IP)
	recorded()
}
