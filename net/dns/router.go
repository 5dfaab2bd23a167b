package dns

import (
	"math/rand/v2"
	"net/netip"
	"path"
	"slices"
	"strings"
	"sync"

	"hive/fsm"
	"hive/net/vpc"
)

// maxCached is the size in bytes at which a Router empties its cache.
const maxCached = 16 << 20

// Router evaluates aliases and routing policies when they are queried. So a change of health recomputes neither a
// node's network nor its zones.
type Router struct {
	Control fsm.Source
	cache   fsm.Kept[*routeCache]
}

type routeCache struct {
	mu     sync.Mutex // guards the fields below
	routes map[vpc.RouteKey]vpc.DNSRoute
	size   int
}

func newRouteCache(*fsm.View) (*routeCache, error) {
	return &routeCache{routes: map[vpc.RouteKey]vpc.DNSRoute{}}, nil
}

func (c *routeCache) get(key vpc.RouteKey) (vpc.DNSRoute, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	route, ok := c.routes[key]
	return route, ok
}

func (c *routeCache) put(key vpc.RouteKey, route vpc.DNSRoute) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.size > maxCached {
		clear(c.routes)
		c.size = 0
	}
	c.routes[key], c.size = route, c.size+route.Size()
}

// pick returns the answer of a record for one query.
func (r *Router) pick(record vpc.HostedRecord) (vpc.DNSAnswer, error) {
	if record.Route == (vpc.RouteKey{}) {
		return vpc.DNSAnswer{TTL: record.TTL, Values: record.Values}, nil
	}
	cache, err := r.cache.Get(r.Control, newRouteCache, vpc.DNSRouteTables()...)
	if err != nil {
		return vpc.DNSAnswer{}, err
	}
	route, ok := cache.get(record.Route)
	if !ok {
		err = r.Control.View(func(v *fsm.View) error {
			route = vpc.ReadDNSRoute(v, record.Route)
			cache.put(record.Route, route)
			return nil
		})
	}
	return route.Pick(rand.Int64N), err
}

// inside returns a record's values for a client in a VPC. An alias has the addresses that its target's name has there.
func (r *Router) inside(record vpc.HostedRecord, zone vpc.Zone, client netip.Addr) (vpc.HostedRecord, error) {
	a, err := r.pick(record)
	record.TTL, record.Values = a.TTL, a.Values
	if a.Service != "" && record.Type != "CNAME" {
		if i := slices.IndexFunc(zone.Services, func(s vpc.ServiceName) bool { return s.Name == a.Service }); i >= 0 {
			a.Addresses = zone.Services[i].For(client, rand.Int())
		}
		record.Values = addressValues(a.Addresses, record.Type)
	}
	return record, err
}

// outside returns a record's values for a query of a type from outside of VPCs. A CNAME record for a load balancer
// acts as an alias there, because a resolver would ask Amazon about its target.
func (r *Router) outside(record vpc.HostedRecord, kind string) (vpc.HostedRecord, error) {
	a, err := r.pick(record)
	record.TTL, record.Values = a.TTL, a.Values
	if a.Service == "" {
		return record, err
	}
	if record.Type == "CNAME" {
		record.Type, record.TTL = kind, min(a.TTL, ttl)
	}
	record.Values = addressValues(a.Addresses, record.Type)
	return record, err
}

// addressValues returns the addresses of a record type in random order, because many clients use only the first.
func addressValues(addresses []netip.Addr, kind string) (out []string) {
	for _, i := range rand.Perm(len(addresses)) {
		if a := addresses[i]; kind == "A" && a.Is4() || kind == "AAAA" && a.Is6() {
			out = append(out, a.String())
		}
	}
	return out
}

// belowCluster resolves a name in the cluster's zone: to a public resource's addresses, or else to those of the API.
func (r *Router) belowCluster(name, cluster string, api []netip.Addr) ([]netip.Addr, error) {
	labels := strings.TrimSuffix(name, "."+cluster)
	if !slices.Contains([]string{".compute", ".elb", ".rds"}, path.Ext(labels)) {
		return api, nil
	}
	out := api
	err := r.Control.View(func(v *fsm.View) error {
		if found, ok := vpc.PublicResource(v, name); ok {
			rand.Shuffle(len(found), func(i, j int) { found[i], found[j] = found[j], found[i] })
			out = found
		}
		return nil
	})
	return out, err
}
