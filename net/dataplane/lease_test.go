//go:build system

package dataplane

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"hive/fsm"
	"hive/net/nettest"
	"hive/net/vpc"
)

// The kernel itself has to end the traffic of a node that does not renew its lease, at the time that was agreed.
func TestNothingPassesWithoutALease(t *testing.T) {
	t.Parallel()
	const public = "203.0.113.50"
	w := nettest.New(t, "n1", "n2")
	w.Account(1)
	w.Online(1)
	permit(w, 1)
	first := nettest.Guest{Account: 1, Node: "n1", Address: "172.31.0.5", Number: 1}
	beside := nettest.Guest{Account: 1, Node: "n1", Address: "172.31.0.6", Number: 2}
	far := nettest.Guest{Account: 1, Node: "n2", Address: "172.31.0.7", Number: 3}
	w.Launch(first, beside, far)
	one, two := twoNodes(t, w)
	internet := &guest{Guest: nettest.Guest{Address: "203.0.113.2"}, t: t, ns: neighbourhood(t, one.from)}
	internet.serveEcho()
	a, b, c := ready(t, one, first), ready(t, one, beside), ready(t, two, far)
	expose(w, public, &first)
	type way struct {
		from *guest
		to   string
	}
	ways := []way{{a, far.Address}, {c, first.Address}, {internet, public}, {a, internet.Address}}
	passes := func(ways ...way) {
		t.Helper()
		for _, w := range ways {
			eventually(t, func() error { _, err := w.from.once("tcp4", w.to); return err })
		}
	}
	passes(ways...)
	for range 2 { // the second time, the table is there already
		must(t, one.Lease(time.Hour))
		passes(ways...)
		must(t, one.Lease(time.Millisecond))
		eventually(t, func() error { // the kernel ends it with its next tick
			if got, err := a.once("tcp4", far.Address); err == nil {
				return fmt.Errorf("still %q", got)
			}
			return nil
		})
		for _, w := range ways {
			if got, err := w.from.once("tcp4", w.to); err == nil {
				t.Errorf("%s reaches %s without a lease: %q", w.from.Address, w.to, got)
			}
		}
		passes(way{a, b.Address}) // nobody outside notices
		_, err := run(internet.ns, "ip neigh flush all")
		must(t, err)
		if _, err := internet.once("tcp4", public); err == nil {
			t.Error("the internet reaches the address")
		}
		if out, err := run(internet.ns, "ip neigh show "+public); err != nil || strings.Contains(out, "lladdr") {
			t.Errorf("the host answers for the address: %q, %v", out, err)
		}
	}
	_, err := run(one.from, "nft delete table inet "+one.leaseTable())
	must(t, errors.Join(err, one.Lease(time.Hour))) // it is made again
	passes(ways...)
	must(t, one.Lease(time.Millisecond))
	must(t, one.Unlease())
	passes(ways...)
}

// A node without a lease holds up no other cluster on its host, whose nodes have the same names, and no later node that has its port.
func TestANodeWithoutALeaseIsInNobodysWay(t *testing.T) {
	t.Parallel()
	ns, tags := newNamespace(t), []string{randomTag(t), randomTag(t), randomTag(t), randomTag(t), randomTag(t)}
	clearAllAtEnd(t, ns, tags...)
	cluster := func(port uint16, tags []string) (nodes [2]*node, guests [2]*guest) {
		w := nettest.New(t, "n1", "n2")
		w.Account(1)
		underlay := map[fsm.NodeID]vpc.Underlay{
			"n1": {IP: netip.MustParseAddr("127.0.1.1"), Port: port}, "n2": {IP: netip.MustParseAddr("127.0.1.2"), Port: port + 1},
		}
		for i, id := range []fsm.NodeID{"n1", "n2"} {
			g := nettest.Guest{Account: 1, Node: id, Address: fmt.Sprintf("172.31.0.%d", 5+i), Number: 1 + i}
			w.Launch(g)
			nodes[i] = start(t, w, id, ns, tags[i], underlay)
			guests[i] = ready(t, nodes[i], g)
		}
		return nodes, guests
	}
	lapsed, _ := cluster(4790, tags)
	must(t, errors.Join(lapsed[0].Lease(time.Millisecond), lapsed[1].Lease(time.Millisecond)))
	others, guests := cluster(4780, tags[2:])
	must(t, errors.Join(others[0].Lease(time.Hour), others[1].Lease(time.Hour)))
	guests[0].reaches(guests[1])
	guests[1].reaches(guests[0])

	lapsed[0].stop()
	must(t, inside(ns, func() error {
		next, err := New(Config{Node: "n1", Tag: tags[4]})
		if err != nil {
			return err
		}
		next.lease.tunnelsAre("n1", map[fsm.NodeID]vpc.Underlay{"n1": {Port: 4790}})
		return errors.Join(next.Lease(time.Hour), next.close())
	}))
	tables, err := run(ns, "nft list tables")
	must(t, err)
	for i, want := range []bool{false, true, true, true, true} {
		if strings.Contains(tables, leaseTables+tags[i]) != want {
			t.Errorf("node %d: its tables are there: %v\n%s", i, !want, tables)
		}
	}
}
