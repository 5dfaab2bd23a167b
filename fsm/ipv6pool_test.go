package fsm_test

import (
	"errors"
	"fmt"
	"net/netip"
	"testing"

	"hive/fsm"
)

func TestPrefixesOfPoolsOfIPv6Addresses(t *testing.T) {
	for text, want := range map[string]struct {
		bits  int
		count uint32
	}{"2001:db8:1::/48": {56, 256}, "2001:db8::/32": {56, 1 << 24}, "2001:db8:1:100::/56": {56, 1}, "2001:db8:1:10::/60": {60, 1}, "2001:db8:1:1::/64": {64, 1}} {
		p, err := fsm.ParseSixPool(text)
		if bits, count := fsm.SixRanges(p); err != nil || bits != want.bits || count != want.count {
			t.Errorf("%s: %d ranges of %d bits, %v", text, count, bits, err)
		}
	}
	for _, text := range []string{"2001:db8:1::", "2001:db8:1::1/48", "fd00:1::/48", "fe80::/64", "2001:db8::/31", "2001:db8::/65", "203.0.113.0/24", "::/0"} {
		if _, err := fsm.ParseSixPool(text); !errors.Is(err, fsm.ErrInvalid) {
			t.Errorf("%s: %v", text, err)
		}
	}
}

func TestEachVPCGetsAnotherRangeOfAPool(t *testing.T) {
	pool := netip.MustParsePrefix("2001:db8:1:fc00::/54")
	s := newEC2State(t)
	for n := range 4 {
		var got netip.Prefix
		s.view(func(v *fsm.View) {
			var ok bool
			if got, ok = fsm.FreeSix(v, pool, 4294967295); !ok || got.Bits() != 56 || !pool.Contains(got.Addr()) || fsm.UsedSix(v, pool)[got] != "" {
				t.Fatalf("%d: %s, %t", n, got, ok)
			}
		})
		s.decide(func(d *fsm.Draft) {
			id := fsm.VPCID(fmt.Sprintf("vpc-six%d", n))
			fsm.VPCs.Save(d, id, fsm.VPC{ID: id, Account: ec2Account, CIDR: "10.0.0.0/16", VNI: uint32(1000 + n), Six: []fsm.VPCBlock{{ID: "a", CIDR: got.String()}}})
		})
	}
	s.view(func(v *fsm.View) {
		if got, ok := fsm.FreeSix(v, pool, 1); ok {
			t.Errorf("a fifth one: %s", got)
		}
	})
}
