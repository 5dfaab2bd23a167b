package vpc

import "strconv"

// Conntrack is the size of the host's connection tracking table. Every connection between a VPC and the outside takes
// an entry, and a host with a full table accepts no connections of its own. So guests get fixed shares of it.
type Conntrack int

// guestRules give each guest an eighth of the table in each direction. Inbound connections count only if security
// groups have accepted them, so a port scan costs a guest nothing.
func (c Conntrack) guestRules() Ruleset {
	return limitRules(
		connectionLimit{"outbound", c / 8, []Field{InLink}, []Match{is(InLink, guestTaps), is(OutLink, outsideLink)}},
		connectionLimit{"inbound", c / 8, []Field{OutLink}, []Match{is(InLink, outsideLink)}},
	)
}

// HostRules give the connections that a VPC opens a quarter of the table, and those of all VPCs half of it.
func (c Conntrack) HostRules() Ruleset {
	fromVPC := []Match{is(InLink, HostLinks+"*")}
	return limitRules(connectionLimit{"vpc", c / 4, []Field{InLink}, fromVPC}, connectionLimit{"all", c / 2, nil, fromVPC})
}

// PerZone returns the limit for each of the VPCs whose connections Open vSwitch tracks. They share a quarter.
func (c Conntrack) PerZone(zones int) int { return max(1, int(c)/4/zones) }

type connectionLimit struct {
	name  string
	most  Conntrack
	per   []Field
	match []Match
}

// limitBuckets is the range of Share. The kernel walks the list of counted connections for every new one, so a limit
// is spread over that many short lists.
const limitBuckets = 256

func limitRules(limits ...connectionLimit) Ruleset {
	r := Ruleset{Family: "inet"}
	c := Chain{Name: "connections", Hook: "forward", Priority: 50} // after the chains that filter
	c.Rules = []Rule{when(Accept, is(CTStatus, confirmed))}        // only a connection's first packet counts
	for _, l := range limits {
		most := strconv.Itoa(max(1, int(l.most)/limitBuckets))
		// Elements keep the limit with which they were added, so a new limit needs a new set.
		set := Set{Name: l.name + "-" + most, Key: append(l.per, Share), Connections: true}
		match := append([]Match{is(CTState, "new,related")}, l.match...)
		r.Sets = append(r.Sets, set)
		c.Rules = append(c.Rules, when(DropOver+" "+Verdict(most), append(match, in(set.Name, set.Key...))...))
	}
	r.Chains = []Chain{c}
	r.sort()
	return r
}

// confirmed matches IPS_CONFIRMED: the connection is in the table (linux/netfilter/nf_conntrack_common.h).
const confirmed = "8&8"
