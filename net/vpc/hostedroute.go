package vpc

import (
	"net/netip"
	"slices"
	"strings"

	"hive/fsm"
)

const (
	// maxAliases and maxRouteSize bound the depth of a route and its record sets. What lies beyond has no values.
	maxAliases, maxRouteSize = 8, 1000
	// aliasTTL is the TTL of the addresses of a load balancer or endpoint, in seconds.
	aliasTTL = 60
)

// RouteKey identifies the record sets of one name and type.
type RouteKey struct {
	Account    fsm.AccountID
	Zone       fsm.HostedZoneID
	Name, Type string
}

// DNSAnswer is what a query gets.
type DNSAnswer struct {
	TTL    uint32
	Values []string
	// Service is the name of the load balancer or endpoint that an alias or CNAME record points to. Addresses are its
	// addresses of both IP versions for clients outside of its VPC.
	Service   string
	Addresses []netip.Addr
}

// DNSRoute has the answers that routing policies and health currently allow: one answer, or weighted choices.
type DNSRoute struct {
	answer  DNSAnswer
	choices []DNSRoute
	weight  int64
	healthy bool
}

// Pick returns one answer. random returns a number from 0 to n-1.
func (r DNSRoute) Pick(random func(n int64) int64) DNSAnswer {
	picked, total := r, int64(0)
	for _, choice := range r.choices { // weighted reservoir sampling
		if total += choice.weight; random(total) < choice.weight {
			picked = choice
		}
	}
	if total == 0 {
		return r.answer
	}
	return picked.Pick(random)
}

// Size estimates the route's memory in bytes.
func (r DNSRoute) Size() int {
	size := 512
	for _, value := range r.answer.Values {
		size += len(value)
	}
	for _, choice := range r.choices {
		size += choice.Size()
	}
	return size
}

// DNSRouteTables returns the tables that ReadDNSRoute depends on.
func DNSRouteTables() []fsm.AnyTable {
	return append(fsm.GuestTables(),
		fsm.RecordSets, fsm.DNSHealthChecks, fsm.LoadBalancers, fsm.TargetGroups, fsm.TargetHealths, fsm.Endpoints,
		fsm.Interfaces, fsm.Addresses, fsm.Instances,
	)
}

// ReadDNSRoute evaluates the record sets of a name and type.
func ReadDNSRoute(v *fsm.View, key RouteKey) DNSRoute {
	return (&routeReader{v: v, key: key, targets: map[string]DNSRoute{}}).name(key.Name, 0)
}

type routeReader struct {
	v       *fsm.View
	key     RouteKey
	size    int
	targets map[string]DNSRoute // by id
}

// candidate is a record set with its route.
type candidate struct {
	DNSRoute
	set fsm.RecordSet
}

func (r *routeReader) name(name string, depth int) DNSRoute {
	var all []candidate
	for _, set := range fsm.RecordSets.Scan(r.v, fsm.RecordSetKey(r.key.Account, r.key.Zone, name, r.key.Type)) {
		if set.Type != r.key.Type || depth > maxAliases || r.size == maxRouteSize { // the prefix A also finds AAAA
			break
		}
		r.size++
		all = append(all, candidate{r.recordSet(set, depth), set})
	}
	if len(all) == 0 {
		return DNSRoute{}
	}
	all = prefer(all, func(c candidate) bool { return c.healthy })
	switch first := all[0].set; {
	case first.Weight != nil:
		return weigh(all)
	case first.Failover != "":
		all = prefer(all, func(c candidate) bool { return c.set.Failover == "PRIMARY" })
	case first.Region != "":
		cluster, _ := fsm.TheCluster(r.v)
		all = prefer(all, func(c candidate) bool { return c.set.Region == cluster.Region })
	case first.SetID != "":
		return combine(all)
	}
	return all[0].DNSRoute
}

// prefer returns the candidates that pass a test, or all if none does.
func prefer(all []candidate, test func(candidate) bool) []candidate {
	if !slices.ContainsFunc(all, test) {
		return all
	}
	return slices.DeleteFunc(all, func(c candidate) bool { return !test(c) })
}

func weigh(all []candidate) DNSRoute {
	out := DNSRoute{healthy: all[0].healthy}
	for _, c := range prefer(all, func(c candidate) bool { return *c.set.Weight > 0 }) {
		c.weight = max(*c.set.Weight, 1)
		out.choices = append(out.choices, c.DNSRoute)
	}
	return out
}

// combine returns a multivalue answer.
func combine(all []candidate) DNSRoute {
	a := DNSAnswer{TTL: all[0].answer.TTL}
	for _, c := range all {
		a.TTL, a.Values = min(a.TTL, c.answer.TTL), append(a.Values, c.answer.Values...)
	}
	slices.Sort(a.Values)
	a.Values = slices.Compact(a.Values)
	return DNSRoute{answer: a, healthy: all[0].healthy}
}

func (r *routeReader) recordSet(set fsm.RecordSet, depth int) (out DNSRoute) {
	switch {
	case set.AliasTarget != "":
		out = r.target(set.AliasTarget)
	case set.Alias != "":
		out = r.name(set.Alias, depth+1)
	default:
		if mayNameBalancer(set) {
			out.answer = BalancerAnswer(r.v, r.key.Account, set.Values[0])
		}
		out.answer.TTL, out.answer.Values = uint32(set.TTL), set.Values
	}
	check, _ := fsm.DNSHealthChecks.Get(r.v, fsm.Key(string(r.key.Account), set.HealthCheck))
	out.healthy = (out.healthy || !set.Healthy) && !check.Unhealthy
	return out
}

func mayNameBalancer(set fsm.RecordSet) bool {
	return set.Type == "CNAME" && len(set.Values) > 0 &&
		(strings.Contains(strings.ToLower(set.Values[0]), ".elb.") || fsm.MayNameGuest(set.Values[0]))
}

// target returns the route to a load balancer or endpoint. A deleted one is unhealthy and has no addresses.
func (r *routeReader) target(id string) DNSRoute {
	out, known := r.targets[id]
	if known {
		return out
	}
	for _, b := range fsm.LoadBalancers.By(r.v, fsm.ByID, id) {
		out = DNSRoute{answer: balancerAnswer(r.v, b), healthy: balancerHealthy(r.v, b)}
	}
	if e, ok := fsm.Endpoints.Get(r.v, fsm.EndpointID(id)); ok {
		out = DNSRoute{answer: DNSAnswer{TTL: aliasTTL, Service: e.OwnName()}, healthy: true}
		for _, n := range fsm.InterfacesOfEndpoint(r.v, e) {
			out.answer.Addresses = append(out.answer.Addresses, privateAddressesOf(n)...)
		}
		out.answer.Addresses = slices.DeleteFunc(out.answer.Addresses, func(a netip.Addr) bool {
			return !e.Resolves(a.Is6())
		})
	}
	r.targets[id] = out
	return out
}

func privateAddressesOf(n fsm.Interface) []netip.Addr {
	return parseAddresses(append([]string{n.Address}, n.Six...)...)
}

// BalancerAnswer resolves the name of a load balancer or DB instance that is public or the account's own. For other
// names it returns the zero value.
func BalancerAnswer(v *fsm.View, account fsm.AccountID, name string) DNSAnswer {
	cluster, _ := fsm.TheCluster(v)
	if b, ok := fsm.BalancerByDNSName(v, cluster.Region, name); ok && (!b.Internal || b.Account == account) {
		return balancerAnswer(v, b)
	}
	return guestAnswer(v, account, cluster.Region, name)
}

func balancerAnswer(v *fsm.View, b fsm.LoadBalancer) DNSAnswer {
	cluster, _ := fsm.TheCluster(v)
	out := DNSAnswer{TTL: aliasTTL, Service: strings.ToLower(b.DNSName(cluster.Region))}
	for _, n := range fsm.Interfaces.By(v, fsm.ByVPC, string(b.VPC)) {
		switch {
		case n.Manager != string(b.ID):
		case b.Internal:
			out.Addresses = append(out.Addresses, privateAddressesOf(n)...)
		default:
			out.Addresses = append(out.Addresses, PublicAddressesOf(v, n)...)
		}
	}
	return out
}

// balancerHealthy requires a healthy target in every target group that has targets, and at least one such group. A
// load balancer without target groups answers by itself, so it is healthy.
func balancerHealthy(v *fsm.View, b fsm.LoadBalancer) bool {
	keys := b.TargetGroupKeys()
	serves := len(keys) == 0
	for _, key := range keys {
		group, _ := fsm.TargetGroups.Get(v, key)
		targets := slices.DeleteFunc(slices.Clone(group.Targets), func(t fsm.Target) bool { return t.Draining != 0 })
		if len(targets) == 0 {
			continue
		}
		find := group.Finder(v)
		serves = slices.ContainsFunc(targets, func(t fsm.Target) bool {
			i, _, found := find(t)
			health, known := fsm.HealthOf(v, &group, t, i.Boot)
			return known && health.Healthy && found && i.State == fsm.InstanceRunning
		})
		if !serves {
			break
		}
	}
	return serves
}
