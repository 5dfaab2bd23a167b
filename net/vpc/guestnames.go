package vpc

import (
	"net/netip"

	"hive/fsm"
)

// readGuestNames has the endpoints of a VPC's managed guests resolve to their private addresses, also for peers.
func (x *network) readGuestNames(v *fsm.View) {
	for _, g := range fsm.ManagedGuestsIn(v, x.vpc.ID) {
		cluster, _ := fsm.TheCluster(v)
		n, _ := fsm.Interfaces.Get(v, g.Interface)
		name := ServiceName{Name: g.DNSName(cluster.Region), Addresses: privateAddressesOf(n)}
		x.services, x.balancerNames = append(x.services, name), append(x.balancerNames, name)
	}
}

// readPublicGuestNames returns the endpoints of all managed guests that have a public address.
func (f facts) readPublicGuestNames(v *fsm.View) (out []ServiceName) {
	for _, g := range fsm.ManagedGuests(v) {
		if list := PublicAddressesOf(v, fsm.Interface{ID: g.Interface}); len(list) > 0 {
			out = append(out, ServiceName{Name: g.DNSName(f.region), Addresses: list})
		}
	}
	return out
}

// guestAnswer resolves the endpoint of a managed guest that is public or the account's own.
func guestAnswer(v *fsm.View, account fsm.AccountID, region, name string) DNSAnswer {
	g, ok := fsm.ManagedGuestByDNSName(v, region, name)
	if !ok {
		return DNSAnswer{}
	}
	n, _ := fsm.Interfaces.Get(v, g.Interface)
	addresses := PublicAddressesOf(v, n)
	if len(addresses) == 0 {
		if g.Account != account {
			return DNSAnswer{}
		}
		addresses = privateAddressesOf(n)
	}
	return DNSAnswer{TTL: aliasTTL, Service: g.DNSName(region), Addresses: addresses}
}

// PublicResource resolves the name of a public load balancer, DB instance or IP address. The name is in lower case.
func PublicResource(v *fsm.View, name string) ([]netip.Addr, bool) {
	cluster, _ := fsm.TheCluster(v)
	if x, ok := fsm.AddressByName(v, cluster.Region, name); ok {
		return parseAddresses(x.Public), true
	}
	answer := BalancerAnswer(v, "", name)
	return answer.Addresses, answer.Service != ""
}
