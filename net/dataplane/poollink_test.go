//go:build system

package dataplane

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"hive/fsm"
	"hive/net/nettest"
)

func TestANodeAnswersOnTheInterfaceOfThePoolOnly(t *testing.T) {
	t.Parallel()
	const public, other = "198.51.100.5", "203.0.113.50"
	w := nettest.New(t, "n1")
	w.Account(1)
	w.PublicSix(1)
	w.Online(1)
	w.SixRoute(1, "::/0", fmt.Sprintf("igw-%017x", 1))
	server := nettest.Guest{Account: 1, Node: "n1", Address: "172.31.0.5", Number: 1}
	beside := nettest.Guest{Account: 1, Node: "n1", Address: "172.31.0.6", Number: 2}
	w.Launch(server, beside)
	w.AssignPublic(server)
	permit(w, 1)
	n := alone(t, w)
	neighbourhood(t, n.from)
	for _, line := range []string{"ip link add dmz0 link lan0 type macvlan mode bridge", "ip addr add 2001:db8:1::11/64 dev lan0 nodad"} {
		if out, err := run(n.from, line); err != nil {
			t.Fatalf("%s: %v: %s", line, err, out)
		}
	}
	pool := func(text, link string) {
		w.Decide(func(d *fsm.Draft) { fsm.AddressPools.Save(d, text, fsm.AddressPool{Range: text, Link: link}) })
	}
	pool("198.51.100.0-198.51.100.15", "dmz0")
	pool(nettest.SixPool, "dmz0")
	expose(w, other, &beside) // of no such pool
	expose(w, public, &server)
	answers := func(address string, on ...string) {
		t.Helper()
		family := "-4"
		if netip.MustParseAddr(address).Is6() {
			family = "-6"
		}
		eventually(t, func() error {
			out, err := run(n.from, "ip "+family+" neigh show proxy")
			var got []string
			for _, line := range strings.Split(out, "\n") {
				if f := strings.Fields(line); len(f) > 2 && f[0] == address {
					got = append(got, f[2])
				}
			}
			if err == nil && strings.Join(got, " ") != strings.Join(on, " ") {
				err = fmt.Errorf("the host answers for %s on %v, want %v", address, got, on)
			}
			return err
		})
	}
	answers(other, "lan0")
	answers(public) // the interface is down
	n.mu.Lock()
	want, err := n.wanted()
	err = errors.Join(err, n.applyHost(want, true))
	n.mu.Unlock()
	if err == nil || !strings.Contains(err.Error(), public+" is unreachable: its address pool uses interface dmz0") {
		t.Errorf("the node does not say what is missing: %v", err)
	}
	if out, err := run(n.from, "ip link set dmz0 up"); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	answers(public, "dmz0")
	answers(server.PublicSix(), "dmz0")

	expose(w, public, nil)
	answers(public)
	pool("198.51.100.0-198.51.100.15", "lan0")
	expose(w, public, &server)
	answers(public, "lan0")
	pool("198.51.100.0-198.51.100.15", "dmz0") // as if it was removed and added again at once
	answers(public, "dmz0")
}
