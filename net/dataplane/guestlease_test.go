//go:build system

package dataplane

import (
	"errors"
	"strings"
	"testing"
	"time"

	"hive/fsm"
	"hive/net/nettest"
)

func TestOnlyGuestsWithALeaseOutlastThatOfTheirNode(t *testing.T) {
	t.Parallel()
	const public, fencedPublic = "203.0.113.50", "203.0.113.51"
	w := nettest.New(t, "n1", "n2")
	w.Account(1)
	w.Online(1)
	permit(w, 1)
	granted := nettest.Guest{Account: 1, Node: "n1", Address: "172.31.0.5", Number: 1}
	fenced := nettest.Guest{Account: 1, Node: "n1", Address: "172.31.0.6", Number: 2}
	far := nettest.Guest{Account: 1, Node: "n2", Address: "172.31.0.7", Number: 3}
	w.Launch(granted, fenced, far)
	one, two := twoNodes(t, w)
	internet := &guest{Guest: nettest.Guest{Address: "203.0.113.2"}, t: t, ns: neighbourhood(t, one.from)}
	a, b, c := ready(t, one, granted), ready(t, one, fenced), ready(t, two, far)
	expose(w, public, &granted)
	expose(w, fencedPublic, &fenced)
	passes := func(from *guest, to string) {
		t.Helper()
		eventually(t, func() error { _, err := from.once("tcp4", to); return err })
	}
	passes(internet, public)
	passes(internet, fencedPublic)
	var id fsm.InstanceID
	for instance, p := range one.Ports() {
		if len(p.Public) == 1 && p.Public[0].Addr().String() == public {
			id = instance
		}
	}
	if replied, sent, err := one.Reach(id); !replied || sent == 0 || err != nil {
		t.Errorf("the probe of %q: %v, %d, %v", id, replied, sent, err)
	}
	must(t, one.Lease(time.Hour))
	_, err := run(one.from, "nft delete table arp "+one.leaseTable()) // it is rebuilt
	must(t, err)
	must(t, one.LeaseGuests(time.Now(), []Grant{{one.Ports()[id], time.Now().Add(time.Hour)}}))
	_, err = run(internet.ns, "ip neigh flush all")
	must(t, err)
	passes(a, far.Address)
	passes(internet, public)
	for from, to := range map[*guest]string{b: far.Address, c: fenced.Address, internet: fencedPublic} {
		if _, err := from.once("tcp4", to); err == nil {
			t.Errorf("%s reaches %s", from.Address, to)
		}
	}
	if out, err := run(internet.ns, "ip neigh show "+fencedPublic); err != nil || strings.Contains(out, "lladdr") {
		t.Errorf("the host answers for a fenced guest: %q, %v", out, err)
	}
	must(t, errors.Join(one.Lease(time.Hour), one.UnleaseGuests()))
	passes(b, far.Address)
}
