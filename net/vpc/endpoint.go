package vpc

import (
	"cmp"
	"net/netip"
	"slices"

	"hive/fsm"
)

// The interfaces of a VPC's endpoints are on every node: each namespace has their addresses, and hands what arrives there to the AWS API in
// the same namespace. Their security groups judge it first.

const endpointMap = "endpoints" // from the addresses of endpoints to that of the API

// ServiceName is a name of the AWS API that leads to an interface endpoint, and so does every name below it, or the name of a load balancer.
type ServiceName struct {
	Name      string
	Addresses []netip.Addr
	// Affinity is the percentage of queries that get only the address in the client's zone, if Near has one.
	Affinity int
	Near     map[netip.Prefix][]netip.Addr // by the ranges of subnets
}

// For returns the addresses for a client. draw is a random number.
func (s ServiceName) For(client netip.Addr, draw int) []netip.Addr {
	for subnet, near := range s.Near {
		if draw%100 < s.Affinity && subnet.Contains(client) {
			return near
		}
	}
	return s.Addresses
}

// endpointPort is an interface of an endpoint.
type endpointPort struct {
	id      fsm.InterfaceID
	address netip.Addr // zero: it leads nowhere by IPv4
	six     netip.Addr // zero: it leads nowhere by IPv6
	groups  []fsm.SecurityGroupID
	// balances says that it is one of a load balancer, which leads to targets and not to the API. Without groups, everybody may connect to it.
	balances bool
}

// at returns the address of a version of IP.
func (e endpointPort) at(f family) netip.Addr {
	if f == six {
		return e.six
	}
	return e.address
}

// readEndpoints adds the interface endpoints of a VPC.
func (x *network) readEndpoints(v *fsm.View) {
	x.readBalancers(v)
	x.readGuestNames(v)
	for _, e := range fsm.Endpoints.By(v, fsm.ByVPC, string(x.vpc.ID)) {
		var addresses []netip.Addr
		for _, n := range fsm.InterfacesOfEndpoint(v, e) {
			p := endpointPort{id: n.ID, groups: n.Groups}
			if a, err := netip.ParseAddr(n.Address); err == nil && e.Answers(false) {
				p.address = a
			}
			if list := sixOf(n); len(list) > 0 && e.Answers(true) {
				p.six = list[0].Addr()
			}
			for _, a := range []netip.Addr{p.address, p.six} {
				if a.IsValid() && e.Resolves(a.Is6()) {
					addresses = append(addresses, a)
				}
			}
			x.endpoints = append(x.endpoints, p)
		}
		if len(addresses) == 0 {
			continue
		}
		slices.SortFunc(addresses, netip.Addr.Compare)
		x.services = append(x.services, ServiceName{Name: e.OwnName(), Addresses: addresses})
		if e.Names {
			x.services = append(x.services, ServiceName{Name: e.ServiceName(), Addresses: addresses})
		}
	}
	slices.SortFunc(x.endpoints, func(a, b endpointPort) int {
		return cmp.Or(a.address.Compare(b.address), a.six.Compare(b.six), cmp.Compare(a.id, b.id))
	})
	slices.SortFunc(x.services, func(a, b ServiceName) int { return cmp.Compare(a.Name, b.Name) })
}

// addEndpoints adds the chains that judge what guests send to endpoints, and the map that leads it to the API.
func (r *Ruleset) addEndpoints(x *network, f family) {
	api, to := Set{Name: f.prefix + endpointMap, Key: []Field{f.destination}, Addresses: true}, apiAddress
	if f == six {
		to = sixAPIAddress
	}
	judge := Chain{Name: f.prefix + "endpoint", Hook: "prerouting", Priority: -150, Rules: []Rule{when(Accept, is(CTState, "established,related"))}}
	for _, e := range x.endpoints {
		at := e.at(f)
		if !at.IsValid() {
			continue
		}
		if e.balances && len(e.groups) == 0 {
			continue
		}
		if !e.balances {
			api.Elements = append(api.Elements, Element{Key: []string{at.String()}, Address: to.String()})
		}
		c := Chain{Name: f.prefix + "at-" + string(e.id)}
		for _, g := range e.groups {
			c.Rules = append(c.Rules, when(Verdict("jump "+f.prefix+directions[0].chains+string(g))))
		}
		c.Rules = append(c.Rules, when(Drop))
		r.Chains = append(r.Chains, c)
		judge.Rules = append(judge.Rules, when(Verdict("goto "+c.Name), is(f.destination, at.String())))
	}
	if r.Sets = append(r.Sets, api); len(judge.Rules) > 1 {
		r.Chains = append(r.Chains, judge)
	}
}
