package fsm

import (
	"encoding/binary"
	"fmt"
	"net/netip"
	"slices"
)

// A pool of IPv6 addresses is a prefix of which each VPC gets a range. Instances there are reached by their own addresses.

// SixRangeBits is the length of the IPv6 range that a VPC gets, if its pool is not smaller.
const SixRangeBits = 56

// Limits of a pool's length. A subnet needs 64 bits.
const (
	minSixPoolBits = 32
	maxSixPoolBits = 64
)

// globalSix has the addresses that the internet can reach (RFC 4291, 2.5.4).
var globalSix = netip.MustParsePrefix("2000::/3")

// PublicSix tells whether an IPv6 range comes from a pool. All others are unique local ones.
func PublicSix(p netip.Prefix) bool { return globalSix.Overlaps(p) }

// ParseSixPool reads the prefix of a pool of IPv6 addresses.
func ParseSixPool(text string) (netip.Prefix, error) {
	p, err := netip.ParsePrefix(text)
	switch {
	case err != nil:
		return p, fmt.Errorf("%w: %q is not a prefix of addresses: %w", ErrInvalid, text, err)
	case !globalSix.Contains(p.Addr()) || p != p.Masked():
		return p, fmt.Errorf("%w: %q is not a prefix of global IPv6 addresses", ErrInvalid, text)
	case p.Bits() < minSixPoolBits || p.Bits() > maxSixPoolBits:
		return p, fmt.Errorf("%w: %q has not between %d and %d bits", ErrInvalid, text, minSixPoolBits, maxSixPoolBits)
	}
	return p, nil
}

// Six returns the prefix of a pool of IPv6 addresses, or false for one of IPv4 addresses.
func (x *AddressPool) Six() (netip.Prefix, bool) {
	p, err := netip.ParsePrefix(x.Range)
	return p, err == nil && p.Addr().Is6()
}

// SixRanges returns the length of the ranges that VPCs get of a pool, and their number.
func SixRanges(pool netip.Prefix) (bits int, count uint32) {
	bits = max(SixRangeBits, pool.Bits())
	return bits, 1 << (bits - pool.Bits())
}

// UsedSix returns the ranges of a pool that VPCs have.
func UsedSix(v *View, pool netip.Prefix) map[netip.Prefix]VPCID {
	out := map[netip.Prefix]VPCID{}
	for id, x := range VPCs.Scan(v, "") {
		for _, b := range x.Six {
			if p, err := netip.ParsePrefix(b.CIDR); err == nil && pool.Overlaps(p) {
				out[p] = id
			}
		}
	}
	return out
}

// FreeSix returns a range of a pool that no VPC has, if there is one. The search begins at a place.
func FreeSix(v *View, pool netip.Prefix, place uint32) (netip.Prefix, bool) {
	used := UsedSix(v, pool)
	bits, count := SixRanges(pool)
	raw := pool.Addr().As16()
	first := binary.BigEndian.Uint64(raw[:])
	for i := range count {
		binary.BigEndian.PutUint64(raw[:], first+uint64((place%count+i)%count)<<(64-bits))
		if p := netip.PrefixFrom(netip.AddrFrom16(raw), bits); used[p] == "" {
			return p, true
		}
	}
	return netip.Prefix{}, false
}

// SixPools returns the prefixes of all pools of IPv6 addresses, in order.
func SixPools(v *View) (out []netip.Prefix) {
	for _, x := range AddressPools.Scan(v, "") {
		if p, ok := x.Six(); ok {
			out = append(out, p)
		}
	}
	slices.SortFunc(out, netip.Prefix.Compare)
	return out
}
