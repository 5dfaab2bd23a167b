//go:build system

package dataplane

import (
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/vishvananda/netns"

	"hive/net/nettest"
	"hive/net/vpc"
)

// openFlows sends a datagram to each of many ports of an address.
func (g *guest) openFlows(address string, count int) {
	must(g.t, inside(g.ns, func() error {
		conn, err := net.ListenUDP("udp", nil)
		if err != nil {
			return err
		}
		for i := 0; i < count && err == nil; i++ {
			if _, err = conn.WriteToUDP(nil, &net.UDPAddr{IP: net.ParseIP(address), Port: 10000 + i}); i%50 == 0 {
				time.Sleep(time.Millisecond) // the queues of taps are short
			}
		}
		return errors.Join(err, conn.Close())
	}))
}

func trackedIn(t *testing.T, ns netns.NsHandle) int {
	t.Helper()
	out, err := run(ns, "sysctl -n net.netfilter.nf_conntrack_count")
	must(t, err)
	count, err := strconv.Atoi(strings.TrimSpace(out))
	must(t, err)
	return count
}

func TestGuestsGetAShareOfTheHostsConntrackTable(t *testing.T) {
	t.Parallel()
	const size = 4096
	w, n, first, lan := onlineGuest(t, func(c *Config) { c.Conntrack = func() (vpc.Conntrack, error) { return size, nil } })
	guests := []*guest{first}
	for i, account := range []int{1, 1, 2, 3, 4} {
		if account > 1 {
			w.Account(account)
			w.Online(account)
		}
		g := nettest.Guest{Account: account, Node: "n1", Address: fmt.Sprint("172.31.0.", 6+i), Number: 2 + i}
		w.Launch(g)
		x := ready(t, n, g)
		lan.awaits("at first", x.to("203.0.113.2"))
		guests = append(guests, x)
	}
	open, err := first.dial("udp4", "203.0.113.2:9", deadline)
	must(t, err)
	defer open.Close()
	write := func(text string) { _, err := open.Write([]byte(text)); must(t, err) }
	lan.awaits("a connection", write)
	fills := func(who string, share int, address string, guests ...*guest) {
		t.Helper()
		eventually(t, func() error {
			for _, g := range guests {
				g.openFlows(address, size/2)
			}
			if got := trackedIn(t, n.from); got < share*8/10 {
				return fmt.Errorf("%s: only %d of %d connections", who, got, share)
			}
			return nil
		})
		if got := trackedIn(t, n.from); got > share*11/10 {
			t.Errorf("%s: %d connections, want about %d", who, got, share)
		}
	}
	fills("a guest by IPv6", size/8, "2001:db8:2::2", first)
	fills("a guest", size/8, "203.0.113.2", first)
	fills("a VPC", size/4, "203.0.113.2", guests[1:3]...)
	fills("all VPCs", size/2, "203.0.113.2", guests[3:]...)
	lan.awaits("an open connection", write)
}

func TestFlowsBetweenNodesTakeFewEntriesOfTheHost(t *testing.T) {
	t.Parallel()
	eachUnderlay(t, func(*Config) {}, func(t *testing.T, p tunnelPair) {
		host := p.nodes[0].from
		command(t, host, "nft add table inet own { chain in { type filter hook input priority 0 ; ct state new ; } ; }")
		defer command(t, host, "nft delete table inet own")
		p.guests[0].openFlows(p.guests[1].Address, 1000)
		p.guests[0].reaches(p.guests[1])
		if got := trackedIn(t, host); got == 0 || got > 2*sourcePorts {
			t.Errorf("%d entries", got)
		}
	})
}

func TestTheSwitchLimitsTheConnectionsOfAVPC(t *testing.T) {
	withOpenVSwitch(t)
	w, n, a, _ := onlineGuest(t, func(c *Config) { c.Conntrack = func() (vpc.Conntrack, error) { return 400, nil } })
	g := nettest.Guest{Account: 1, Node: "n1", Address: "172.31.0.6", Number: 2}
	w.Launch(g)
	a.reaches(ready(t, n, g))
	controls, err := filepath.Glob(filepath.Join(n.bridge.Dir, "ovs-vswitchd.*.ctl"))
	must(t, err)
	eventually(t, func() error {
		a.openFlows(g.Address, 300)
		out := tool(t, n.bridge.Dir, "ovs-appctl", "--target="+controls[0], "dpctl/dump-conntrack", "zone=102")
		if got := strings.Count(out, "\n"); got < 90 || got > 110 {
			return fmt.Errorf("%d connections, want about 100", got)
		}
		return nil
	})
}
