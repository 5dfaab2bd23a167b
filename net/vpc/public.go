package vpc

import (
	"cmp"
	"net/netip"
	"slices"

	"hive/fsm"
)

// An instance with a public address never sees that address. In the VPC's namespace, packets from outside to the public address go to
// the private one, and packets of the instance leave with the public address. The host answers for the address on its other links and
// routes it to the namespace. An instance that uses the public address of another one takes the same way: out to the host and in again.

// Public is the public address of an instance or a NAT gateway on the node.
type Public struct {
	Address netip.Addr
	Private netip.Addr // of the instance; zero for a NAT gateway, which nobody reaches from outside
	// Inspected says that an interface of the VPC gets the packets for the address first. The instance can be on another node.
	Inspected bool
	Balancer  bool // it follows an fsm.BalancerPlacement
}

const (
	publicMap  = "public"  // from public addresses to private ones; on the host, the set of all public addresses
	privateMap = "private" // from private addresses to public ones
)

// publicAddresses returns the public addresses that belong to interfaces.
func publicAddresses(v *fsm.View) map[fsm.InterfaceID][]fsm.Address {
	out := map[fsm.InterfaceID][]fsm.Address{}
	for _, x := range fsm.Addresses.Scan(v, "") {
		if x.Interface != "" {
			out[x.Interface] = append(out[x.Interface], x)
		}
	}
	return out
}

func (f facts) allPublic() (out []netip.Addr) {
	for _, list := range f.public {
		for _, x := range list {
			if a, err := netip.ParseAddr(x.Public); err == nil {
				out = append(out, a)
			}
		}
	}
	slices.SortFunc(out, netip.Addr.Compare)
	return out
}

// addPublic adds the public addresses of the instances on this node whose subnet has a route to an internet gateway.
func (s *Space) addPublic(x *network, public map[fsm.InterfaceID][]fsm.Address) {
	for _, p := range x.screened {
		if s.Outside && p.node == x.node {
			s.Public = append(s.Public, p.Public)
		}
	}
	for _, t := range s.Taps {
		if !slices.ContainsFunc(x.exits, func(e exit) bool { return e.nat == nil && e.from.Contains(t.Address) }) {
			continue
		}
		for _, a := range public[t.Interface] {
			public, err := netip.ParseAddr(a.Public)
			private, err2 := netip.ParseAddr(a.Private)
			led := slices.ContainsFunc(x.screened, func(p inspected) bool { return p.Address == public })
			if err == nil && err2 == nil && !led && (private == t.Address || slices.Contains(t.Secondary, private)) {
				s.Public = append(s.Public, Public{Address: public, Private: private, Balancer: t.Proxy})
			}
		}
	}
	slices.SortFunc(s.Public, func(a, b Public) int { return a.Address.Compare(b.Address) })
}

// addPublic has the public names of the VPC's instances resolve to their private addresses. Elsewhere they belong to the public addresses.
func (z *Zone) addPublic(x *network, f facts) {
	if !x.vpc.DNSNames || x.vpc.NoDNS {
		return
	}
	for _, p := range x.ports {
		for _, a := range f.public[p.ID] {
			if private, err := netip.ParseAddr(a.Private); err == nil {
				z.Names = append(z.Names, Name{Name: a.Name(f.region), Address: private})
			}
		}
	}
	slices.SortStableFunc(z.Names, func(a, b Name) int { return cmp.Compare(a.Name, b.Name) })
}

func publicMaps(list []Public) []Set {
	in, out := Set{Name: publicMap, Key: []Field{Destination}, Addresses: true}, Set{Name: privateMap, Key: []Field{Source}, Addresses: true}
	for _, p := range list {
		if !p.Private.IsValid() || p.Inspected {
			continue
		}
		in.Elements = append(in.Elements, Element{Key: []string{p.Address.String()}, Address: p.Private.String()})
		out.Elements = append(out.Elements, Element{Key: []string{p.Private.String()}, Address: p.Address.String()})
	}
	return []Set{in, out}
}

// publicChain sends new connections from outside to the private address, those to load balancers to a target, and those to endpoints to the AWS API.
func publicChain(s Space, x *network) Chain {
	c := Chain{Name: "public", Hook: "prerouting", Priority: -100, NAT: true, Rules: []Rule{
		when(ToTarget, in(targetMap, Destination, Protocol, DestPort, Share)),
		when(ToDestination, is(InLink, outsideLink), in(publicMap, Destination)),
		when(ToDestination, in(endpointMap, Destination)),
	}}
	if x.sticks() {
		c.Rules = append(c.Rules, when(ToTarget, in(stickyMap, Destination, Protocol, DestPort, SourceShare)))
	}
	if s.Six != nil {
		c.Rules = append(c.Rules, when(ToDestination, in(six.prefix+endpointMap, SixDestination)))
	}
	return c
}

// leavingChain gives new connections to the outside the public address of their NAT gateway or their instance, or else that of the link.
func leavingChain(s Space, x *network) Chain {
	c := masqueradeChain(is(OutLink, outsideLink)) // also for IPv6
	var own []Rule
	if s.inspects() { // they get their public address afterwards
		own = []Rule{when(Accept, is(OutLink, outsideLink), in(inspectedMap, Source))}
	}
	c.Rules = slices.Concat(own, x.enteredRules(), x.keepSource(), x.natRules(), []Rule{when(ToSource, is(OutLink, outsideLink), in(privateMap, Source))}, c.Rules)
	return c
}

func (s *Set) addAddresses(list []netip.Addr) {
	for _, a := range list {
		if a.Is4() {
			s.Elements = append(s.Elements, Element{Key: []string{a.String()}})
		}
	}
}
