package vpc

import (
	"cmp"
	"net/netip"
	"slices"
)

// What leaves a VPC by IPv6 takes the link to the host as well. If the guest's address is a unique local one (RFC 4193), the packet gets the
// address of the namespace's end and then the host's. Public addresses stay; see ipv6public.go. Each of a host's namespaces has the address that belongs to its place in
// OutsideRange.

// SixOutside has the IPv6 addresses of the namespaces' ends.
var SixOutside = netip.MustParsePrefix("fd48:6976:6500::/112")

// SixOutsideAddress returns the IPv6 address of the namespace's end that has an address of OutsideRange.
func SixOutsideAddress(four netip.Addr) netip.Addr {
	out, raw := SixOutside.Addr().As16(), four.As4()
	out[14], out[15] = raw[2]-OutsideRange.Addr().As4()[2], raw[3]
	return netip.AddrFrom16(out)
}

// NamespaceLinkLocal returns the address to which the host sends the answers. The namespace's end does not have it: a neighbour entry tells the
// MAC.
func NamespaceLinkLocal() netip.Addr { return linkLocal(NamespaceEndMAC) }

const (
	// SixOpenedSet has an element if the host forwards IPv6 only for the sake of VPCs. After a restart it tells that.
	SixOpenedSet = "six-opened"
	sixMemberSet = "six-members"
)

// sixClosed returns the ranges that instances do not reach outside of their VPC, unless the operator opens a part: private and link-local
// ones, and those whose addresses lead to private IPv4 addresses (RFC 6052, RFC 3056).
func sixClosed() (out []netip.Prefix) {
	for _, text := range []string{"::/64", "64:ff9b:1::/48", "2002::/16", "fc00::/7", "fe80::/9", "ff00::/8"} {
		out = append(out, netip.MustParsePrefix(text))
	}
	for _, text := range closed {
		p := netip.MustParsePrefix(text)
		raw := netip.MustParseAddr("64:ff9b::").As16()
		copy(raw[12:], p.Addr().AsSlice())
		out = append(out, netip.PrefixFrom(netip.AddrFrom16(raw), 96+p.Bits()))
	}
	return out
}

// addHostSix adds the rest of the host's rules for IPv6.
func (r *Ruleset) addHostSix(h Host) {
	members, opened := Set{Name: sixMemberSet, Key: []Field{SixDestination}}, Set{Name: SixOpenedSet, Key: []Field{InLink}}
	for _, a := range h.Members {
		if a.Is6() {
			members.Elements = append(members.Elements, Element{Key: []string{a.String()}})
		}
	}
	slices.SortFunc(members.Elements, func(a, b Element) int { return slices.Compare(a.Key, b.Key) })
	if h.SixOpened {
		opened.Elements = []Element{{Key: []string{"all"}}}
	}
	answered, sets := h.answeredSix()
	r.Sets = slices.Concat(r.Sets, []Set{members, opened}, sets)
	slices.SortFunc(r.Sets, func(a, b Set) int { return cmp.Compare(a.Name, b.Name) })
	for i := range r.Chains {
		c := &r.Chains[i]
		switch c.Name {
		case "forward":
			c.Rules = slices.Concat([]Rule{when(Drop, in(uplinkSet, InLink), in(sixMemberSet, SixDestination))}, answered, c.Rules)
			if h.SixOpened {
				c.Rules = append(c.Rules, when(Drop, is(Version, "ipv6")))
			}
		case "masquerade":
			c.Rules = append(c.Rules, when(Masquerade, is(SixSource, SixOutside.String())))
		}
	}
}
