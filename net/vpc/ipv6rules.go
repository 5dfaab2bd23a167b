package vpc

import (
	"fmt"
	"slices"
)

// The firewall of IPv6 has chains and sets of its own in the same table. Those with a hook let packets of the other version pass, so each
// packet is judged by one set of chains.

const (
	crossedSet = "crossed" // the addresses of peers
	linkedSet  = "linked"  // the guests' links with their MACs
	askingSet  = "asking"  // links of guests that ask for the router with an address that is not in the rules
	readingSet = "reading" // links of guests that reach the metadata service by IPv6

	linkLocalRange = "fe80::/10"
)

// addSix adds the chains for IPv6, if the space has it.
func (r *Ruleset) addSix(s Space, x *network) {
	if s.Six == nil {
		return
	}
	own := len(r.Chains)
	r.addSecurityGroups(s, x, six)
	r.addACLs(s, x, six)
	r.addSixPeerings(x)
	r.addSixIngress(s, x)
	r.addArrival(x)
	r.addSixGuard(s, x)
	r.addEndpoints(x, six)
	r.addProxyGuard(s, x, six)
	r.addReading(s, x)
	r.Chains = append(r.Chains, sixInputChain(), egressChain(x, six), forwardChain(s, x, six))
	for i, c := range r.Chains {
		if c.Hook == "" || c.NAT {
			continue
		}
		other := "ipv6"
		if i >= own {
			other = "ipv4"
		}
		r.Chains[i].Rules = slices.Concat([]Rule{when(Accept, is(Version, other))}, c.Rules)
	}
}

// addSixGuard adds the chain that drops packets with a false source. A guest has one link, one MAC and the addresses of its interface. It
// also has link-local addresses of its own choice, which never leave its link.
func (r *Ruleset) addSixGuard(s Space, x *network) {
	guests, linked := Set{Name: six.prefix + guestSet, Key: []Field{InLink, SourceMAC, SixSource}}, Set{Name: linkedSet, Key: []Field{InLink, SourceMAC}}
	var prefixes []Rule
	for _, t := range s.Taps {
		linked.Elements = append(linked.Elements, Element{Key: []string{t.Name, t.MAC}})
		guests.Elements = append(guests.Elements,
			Element{Key: []string{t.Name, t.MAC, "::"}}, // used while the guest has no address yet
			Element{Key: []string{t.Name, t.MAC, linkLocal(t.MAC).String()}})
		for _, p := range x.portOf(t).six {
			if p.IsSingleIP() {
				guests.Elements = append(guests.Elements, Element{Key: []string{t.Name, t.MAC, p.Addr().String()}})
			} else {
				prefixes = append(prefixes, when(Accept, is(InLink, t.Name), is(SourceMAC, t.MAC), is(SixSource, p.String())))
			}
		}
	}
	r.Sets = append(r.Sets, guests, linked, Set{Name: askingSet, Key: []Field{InLink}, Rates: true},
		six.ranges(remoteSet, s.Six.through(tunnelLink)), six.ranges(crossedSet, s.Six.through(peerLinks)))
	passing := r.sixPassing(s)
	r.Chains = append(r.Chains, Chain{Name: six.prefix + "guard", Hook: "prerouting", Priority: -300, Rules: slices.Concat([]Rule{
		when(Accept, is(InLink, "lo")),
		when(Accept, in(six.prefix+guestSet, InLink, SourceMAC, SixSource)),
		when(Accept, is(SixSource, linkLocalRange), in(linkedSet, InLink, SourceMAC)),
		when(Accept, is(InLink, tunnelLinks), in(six.prefix+remoteSet, SixSource)),
		when(Accept, is(InLink, peerLinks+"*"), in(six.prefix+crossedSet, SixSource)),
	}, prefixes, passing, x.eachCIDR(Drop, is(InLink, outsideLink), SixSource), []Rule{
		when(Accept, is(InLink, outsideLink)),
		when(Drop),
	})})
}

// Messages of neighbour discovery that a guest may send to its router (RFC 4861). Advertisements of routers and redirects are not among them.
var discovery = []string{"133", "135", "136"}

// sixInputChain judges what guests send to their router and its services. The kernel remembers who asks for the router, in a table that all
// namespaces of the host share. So one guest with many addresses could fill it. It may ask as often as it likes with the addresses that the
// rules know, and with others now and then.
func sixInputChain() Chain {
	own := in(six.prefix+guestSet, InLink, SourceMAC, SixSource)
	c := Chain{Name: six.prefix + "input", Hook: "input", Drop: true, Rules: []Rule{
		when(Accept, is(InLink, "lo")),
		when(Accept, is(CTState, "established,related")),
		when(Drop, is(InLink, tunnelLinks)),
		when(Drop, is(InLink, outsideLink)),
		when(Drop, is(InLink, peerLinks+"*")),
	}}
	messages := [][]Match{{is(Protocol, "udp"), is(DestPort, "547")}}
	for _, kind := range discovery {
		messages = append(messages, []Match{is(Protocol, "icmpv6"), is(SixICMPType, kind)})
	}
	for _, m := range messages {
		c.Rules = append(c.Rules, when(Accept, append(slices.Clone(m), own)...), when(AcceptFew, append(m, in(askingSet, InLink))...))
	}
	c.Rules = append(c.Rules, when(Drop, is(SixSource, linkLocalRange)))
	for _, protocol := range []string{"udp", "tcp"} {
		c.Rules = append(c.Rules, when(Accept, is(SixDestination, sixResolver.String()), is(Protocol, protocol), is(DestPort, "53")))
	}
	c.Rules = append(c.Rules, when(Accept, is(SixDestination, sixTimeAddress.String()), is(Protocol, "udp"), is(DestPort, "123")))
	web := []Match{is(SixDestination, sixMetadataAddress.String()), is(Protocol, "tcp"), is(DestPort, "80")}
	c.Rules = append(c.Rules, when(Accept, append(web, in(readingSet, InLink))...))
	for _, port := range APIPorts() {
		c.Rules = append(c.Rules, when(Accept, is(SixDestination, sixAPIAddress.String()), is(Protocol, "tcp"), is(DestPort, fmt.Sprint(port))))
	}
	return c
}

// addReading adds the set of the guests whose metadata options enable IPv6. Others get no answer at all: cloud-init tries both versions at
// once, and takes a refusal in words for the end of the service.
func (r *Ruleset) addReading(s Space, x *network) {
	out := Set{Name: readingSet, Key: []Field{InLink}}
	for _, t := range s.Taps {
		if x.portOf(t).instance.Metadata.Six {
			out.Elements = append(out.Elements, Element{Key: []string{t.Name}})
		}
	}
	r.Sets = append(r.Sets, out)
}

// addSixPeerings adds the chain that sends packets to peers only where the route tables lead.
func (r *Ruleset) addSixPeerings(x *network) {
	if len(x.crossings) == 0 {
		return
	}
	c := Chain{Name: six.prefix + "cross", Hook: "forward", Priority: -40}
	for _, w := range x.crossings {
		reached := six.ranges("by-"+string(w.table), apart(slices.Clone(w.six)))
		r.Sets = append(r.Sets, reached)
		for _, subnet := range w.sixSubnets {
			c.Rules = append(c.Rules, when(Accept, is(SixSource, subnet.String()), in(reached.Name, SixDestination)))
			for _, l := range w.routes { // an address that nobody has is not outside
				if isPeering(l.target) && l.to.Addr().Is6() {
					c.Rules = append(c.Rules, when(Drop, is(OutLink, outsideLink), is(SixSource, subnet.String()), is(SixDestination, l.to.String())))
				}
			}
		}
	}
	all := six.ranges(peerSet, x.farRanges())
	c.Rules = append(c.Rules, when(Drop, in(all.Name, SixDestination)))
	r.Sets = append(r.Sets, all)
	r.Chains = append(r.Chains, c)
}
