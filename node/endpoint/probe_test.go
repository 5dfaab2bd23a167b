package endpoint

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"os"
	"testing"

	"hive/fsm"
	"hive/net/nettest"
	"hive/node/cluster"
)

// The test replaces the resolver and the dialer, so it sends no packet.
func TestHealthChecksAndDeliveriesReachOnlyPermittedAddresses(t *testing.T) {
	w := nettest.New(t, "n1")
	own, other := w.Account(1), w.Account(2)
	w.Decide(func(d *fsm.Draft) {
		for a, account := range map[string]fsm.AccountID{
			"10.9.0.1": own, "10.9.0.2": other, "192.0.2.1": own, "192.0.2.7": own,
		} {
			fsm.Addresses.Save(d, a, fsm.Address{Public: a, Account: account})
		}
		z := fsm.HostedZone{ID: "Z1", Account: own, Name: "own.test."}
		fsm.HostedZones.Save(d, fsm.HostedZoneKey(own, z.ID), z)
		for _, row := range [][3]string{
			{"web", "A", "10.9.0.1"}, {"lan", "A", "10.0.0.1"}, {"www", "CNAME", "web.own.test"}, {"out", "CNAME", "site.test"},
		} {
			r := fsm.RecordSet{Zone: z.ID, Name: row[0] + "." + z.Name, Type: row[1], Values: row[2:]}
			fsm.RecordSets.Save(d, r.Key(own), r)
		}
	})
	tuning := cluster.Tuning{EndpointAddress: netip.MustParseAddr("198.51.100.10")}
	p := NewProbeNetwork(w, func(*fsm.View) cluster.Tuning { return tuning })
	p.interfaces = func() ([]net.Addr, error) {
		return []net.Addr{&net.IPNet{IP: net.IPv4(192, 0, 2, 1), Mask: net.CIDRMask(24, 32)}}, nil
	}
	p.lookup = func(_ context.Context, _, host string) ([]netip.Addr, error) {
		if !tuning.ExternalHealthChecks {
			t.Errorf("the host's resolver was asked for %s", host)
		}
		return []netip.Addr{netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("203.0.113.5")}, nil
	}
	var dialed string
	p.dial = func(_ context.Context, _, address string) (_ net.Conn, err error) {
		dialed, _, err = net.SplitHostPort(address)
		return nil, err
	}
	for host, want := range map[string][2]string{ // by default, and with external checks
		"10.9.0.1": {"10.9.0.1", "10.9.0.1"}, "192.0.2.7": {"192.0.2.7", "192.0.2.7"},
		"WWW.own.test": {"10.9.0.1", "10.9.0.1"},
		"203.0.113.5":  {"", "203.0.113.5"}, "out.own.test": {"", "203.0.113.5"}, "2001:db8::1": {"", "2001:db8::1"},
		"10.9.0.2": {}, "192.0.2.1": {}, "192.0.2.2": {}, "198.51.100.10": {}, "lan.own.test": {}, "none.own.test": {},
		"127.0.0.1": {}, "0.0.0.0": {}, "0.0.0.1": {}, "169.254.1.1": {}, "100.64.0.1": {}, "172.31.0.5": {},
		"::1": {}, "::ffff:10.0.0.1": {}, "64:ff9b::a00:1": {}, "fd00::1": {}, "fd00::1%lo": {},
	} {
		for i, external := range []bool{false, true} {
			tuning.ExternalHealthChecks, dialed = external, ""
			_, err := p.Dial(t.Context(), own, host, 80)
			if dialed != want[i] || errors.Is(err, os.ErrPermission) != (dialed == "") {
				t.Errorf("%s, external %t: dialed %q, %v; want %q", host, external, dialed, err, want[i])
			}
		}
	}

	p.asGuest, tuning.Reachable = true, []netip.Prefix{netip.MustParsePrefix("172.16.0.0/16")}
	for host, want := range map[string]string{
		"10.9.0.2": "10.9.0.2", "172.16.0.5": "172.16.0.5", "out.own.test": "203.0.113.5",
		"172.31.0.5": "", "192.0.2.1": "", "192.0.2.2": "", "198.51.100.10": "", "lan.own.test": "", "127.0.0.1": "",
		"169.254.1.1": "", "::ffff:10.0.0.1": "", "fd00::1": "",
	} {
		dialed = ""
		if _, err := p.Dial(t.Context(), own, host, 80); dialed != want || errors.Is(err, os.ErrPermission) != (want == "") {
			t.Errorf("%s, as a guest: dialed %q, %v; want %q", host, dialed, err, want)
		}
	}
}
