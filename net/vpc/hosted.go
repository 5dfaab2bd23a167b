package vpc

import (
	"cmp"
	"slices"
	"strings"

	"hive/fsm"
)

// Hosted is a hosted zone that the instances of a VPC see.
type Hosted struct {
	Name    string         // without a dot at the end
	Records []HostedRecord // ordered by name and type
}

// HostedRecord has the values of one type for a name.
type HostedRecord struct {
	Name   string // fully qualified, without a dot at the end
	Type   string // "A"
	TTL    uint32
	Values []string
}

// readHosted returns the hosted zones of a VPC. A private zone hides a public one of the same name.
func readHosted(v *fsm.View, x fsm.VPC) (out []Hosted) {
	zones := slices.Collect(fsm.ZonesOf(v, x))
	slices.SortStableFunc(zones, func(a, b fsm.HostedZone) int {
		if c := cmp.Compare(a.Name, b.Name); c != 0 || a.Private == b.Private {
			return c
		}
		if a.Private {
			return -1
		}
		return 1
	})
	zones = slices.CompactFunc(zones, func(a, b fsm.HostedZone) bool { return a.Name == b.Name })
	for _, z := range zones {
		out = append(out, ReadZone(v, z, fsm.InternalDomain))
	}
	return out
}

// ReadZone returns a zone with its aliases resolved, as the name server of domain serves it.
func ReadZone(v *fsm.View, z fsm.HostedZone, domain string) Hosted {
	h := Hosted{Name: strings.TrimSuffix(z.Name, ".")}
	sets := map[[2]string]fsm.RecordSet{}
	for _, r := range fsm.RecordSets.Scan(v, fsm.RecordSetKey(z.Account, z.ID, "", "")) {
		key := [2]string{r.Name, r.Type}
		if others, ok := sets[key]; ok { // multivalue answers
			r.TTL, r.Values = min(r.TTL, others.TTL), slices.Concat(others.Values, r.Values)
			slices.Sort(r.Values)
			r.Values = slices.Compact(r.Values)
		}
		sets[key] = r.ServedBy(domain)
	}
	for _, r := range sets {
		to := r
		for range maxAliases {
			if to.Alias != "" {
				to = sets[[2]string{to.Alias, to.Type}]
			}
		}
		if len(to.Values) > 0 {
			h.Records = append(h.Records, HostedRecord{Name: strings.TrimSuffix(r.Name, "."), Type: r.Type, TTL: uint32(to.TTL), Values: to.Values})
		}
	}
	slices.SortFunc(h.Records, func(a, b HostedRecord) int { return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Type, b.Type)) })
	return h
}

// maxAliases bounds how many aliases follow each other. A longer chain has no values.
const maxAliases = 8
