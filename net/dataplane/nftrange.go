package dataplane

import (
	"fmt"
	"net/netip"

	"github.com/google/nftables"

	"hive/net/vpc"
)

// rangeElements returns the elements of a set of ranges: the first address of each, and the first one behind it.
func rangeElements(s vpc.Set) ([]nftables.SetElement, error) {
	var out []nftables.SetElement
	for _, e := range s.Elements {
		p, err := netip.ParsePrefix(e.Key[0])
		if err != nil || p.Addr().BitLen() != int(8*fields[s.Key[0]].set.Bytes) {
			return nil, fmt.Errorf("set %s: %q is not a range of %s", s.Name, e.Key[0], s.Key[0])
		}
		out = append(out, nftables.SetElement{Key: p.Masked().Addr().AsSlice()})
		if end := behind(p); end.IsValid() { // a range that nothing is behind has no end
			out = append(out, nftables.SetElement{Key: end.AsSlice(), IntervalEnd: true})
		}
	}
	return out, nil
}

// behind returns the first address behind a range, or none.
func behind(p netip.Prefix) netip.Addr {
	last := p.Masked().Addr().AsSlice()
	for i := range last {
		if host := 8*(i+1) - p.Bits(); host > 0 {
			last[i] |= byte(1<<min(host, 8) - 1)
		}
	}
	a, _ := netip.AddrFromSlice(last)
	return a.Next()
}
