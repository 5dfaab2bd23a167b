package vpc

import (
	"net/netip"
	"slices"

	"hive/fsm"
)

// Network ACLs judge a packet when it leaves the sender's subnet and when it enters the receiver's. They know no connections: an answer
// is judged like any other packet. So their chains come before those of the security groups, which let established connections pass.
// As with security groups, the sender's node judges the way out and the receiver's node the way in.

// border is one of the two ways over the border of a subnet, seen from the guest.
type border struct {
	egress   bool
	name     string // of the chain with the hook, and of the map from links to the subnets' chains
	link     Field  // the guest's
	peer     Field  // the other end's address
	priority int
}

// borders come before the chain "egress", in the order in which a packet passes them.
var borders = []border{
	{egress: true, name: "leave", link: InLink, peer: Destination, priority: -30},
	{egress: false, name: "enter", link: OutLink, peer: Source, priority: -20},
}

// readACLs returns the network ACL of each subnet.
func readACLs(v *fsm.View, vpc fsm.VPCID) map[fsm.SubnetID]fsm.NetworkACL {
	out := map[fsm.SubnetID]fsm.NetworkACL{}
	for _, x := range fsm.NetworkACLs.By(v, fsm.ByVPC, string(vpc)) {
		for _, a := range fsm.AssociationsOf(v, x) {
			out[a.Subnet] = x
		}
	}
	return out
}

// addACLs adds the chains of the subnets on this node whose network ACLs deny anything.
func (r *Ruleset) addACLs(s Space, x *network, f family) {
	for _, b := range borders {
		links := Set{Name: f.prefix + b.name, Key: []Field{b.link}, Verdicts: true}
		var chains []Chain
		for _, t := range s.Taps {
			subnet := x.portOf(t).Subnet
			rules, denies := b.rules(x.acls[subnet], f)
			if !denies {
				continue
			}
			name := f.prefix + b.name + "-" + string(subnet)
			if !slices.ContainsFunc(chains, func(c Chain) bool { return c.Name == name }) {
				if within, ok := x.subnetsOf(f)[subnet]; ok {
					rules = append([]Rule{when(Accept, is(f.field(b.peer), within.String()))}, rules...)
				}
				chains = append(chains, Chain{Name: name, Rules: rules})
			}
			links.Elements = append(links.Elements, Element{Key: []string{t.Name}, Verdict: Verdict("goto " + name)})
		}
		if len(chains) == 0 {
			continue
		}
		r.Sets = append(r.Sets, links)
		r.Chains = append(append(r.Chains, chains...), Chain{
			Name: f.prefix + b.name, Hook: "forward", Priority: b.priority, Rules: append(x.passFronted(f), when(Lookup, in(f.prefix+b.name, b.link))),
		})
	}
}

// subnetsOf returns the ranges of the VPC's subnets.
func (x *network) subnetsOf(f family) map[fsm.SubnetID]netip.Prefix {
	if f == six {
		return x.sixSubnets
	}
	return x.subnets
}

// rules returns the entries of a network ACL for one direction, in order, up to the first one that decides about all packets. It also
// tells whether they deny anything. A VPC of an earlier version has no network ACL until it gets one, and denies nothing.
func (b border) rules(x fsm.NetworkACL, f family) (out []Rule, denies bool) {
	if x.ID == "" {
		return nil, false
	}
	for _, e := range x.Entries {
		if e.Egress != b.egress || !f.has(e.CIDR) || e.Protocol == f.foreign {
			continue
		}
		var match []Match
		if e.CIDR != f.everywhere {
			match = append(match, is(f.field(b.peer), e.CIDR))
		}
		match = append(match, protocolOf(fsm.SecurityGroupRule{Protocol: e.Protocol, From: e.From, To: e.To})...)
		verdict := Drop
		if e.Allow {
			verdict = Accept
		}
		out, denies = append(out, when(verdict, match...)), denies || !e.Allow
		if len(match) == 0 {
			return out, denies
		}
	}
	return append(out, when(Drop)), true
}
