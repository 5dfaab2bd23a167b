package endpoint

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"sync"

	"hive/fsm"
	"hive/net/dns"
	"hive/net/vpc"
	"hive/node/cluster"
)

// ProbeNetwork connects to the hosts that accounts name. It dials from the host, so it permits Route 53's health checks
// only an account's own public addresses and, if the operator allows it, the internet.
type ProbeNetwork struct {
	control fsm.Source
	tuning  func(*fsm.View) cluster.Tuning
	router  *dns.Router
	asGuest bool                // it permits what instances reach
	zones   fsm.Kept[*sync.Map] // a *dns.Catalog by account

	// Tests replace the host's network.
	interfaces func() ([]net.Addr, error)
	lookup     func(ctx context.Context, network, host string) ([]netip.Addr, error)
	dial       func(ctx context.Context, network, address string) (net.Conn, error)
}

// NewProbeNetwork returns a ProbeNetwork on the host's network.
func NewProbeNetwork(control fsm.Source, tuning func(*fsm.View) cluster.Tuning) *ProbeNetwork {
	return &ProbeNetwork{
		control: control, tuning: tuning, router: &dns.Router{Control: control},
		interfaces: net.InterfaceAddrs, lookup: net.DefaultResolver.LookupNetIP, dial: new(net.Dialer).DialContext,
	}
}

// NewGuestNetwork returns a ProbeNetwork that permits what instances reach outside of their VPCs: public addresses, the
// internet and the setting network.reachable, but no node.
func NewGuestNetwork(control fsm.Source, tuning func(*fsm.View) cluster.Tuning) *ProbeNetwork {
	p := NewProbeNetwork(control, tuning)
	p.asGuest = true
	return p
}

// Permits reports whether an account may connect to an address.
func (p *ProbeNetwork) Permits(v *fsm.View, account fsm.AccountID, a netip.Addr) bool {
	t := p.tuning(v)
	if a = a.Unmap(); !a.IsGlobalUnicast() || a.Zone() != "" || a == t.EndpointAddress || isMember(v, a) {
		return false
	}
	public, _ := fsm.Addresses.Get(v, a.String())
	open := public.Account == account || p.asGuest && (public.Account != "" ||
		slices.ContainsFunc(t.Reachable, func(opened netip.Prefix) bool { return opened.Contains(a) }))
	if !open && (!p.asGuest && !t.ExternalHealthChecks || vpc.IsClosed(a)) {
		return false
	}
	// The host's networks can have public addresses, and address pools are often part of them.
	networks, err := p.interfaces()
	return err == nil && !slices.ContainsFunc(networks, func(network net.Addr) bool {
		prefix, err := netip.ParsePrefix(network.String())
		return err != nil || prefix.Addr() == a || !open && prefix.Contains(a)
	})
}

func isMember(v *fsm.View, a netip.Addr) bool {
	for _, m := range fsm.Members.Scan(v, "") {
		if at, err := netip.ParseAddrPort(m.Addr); err == nil && at.Addr().Unmap() == a {
			return true
		}
	}
	return false
}

// Dial connects to a permitted address of a host. It dials the address that it has checked, so DNS rebinding has no
// effect. Unknown and forbidden names both fail with os.ErrPermission, which hides the operator's internal names.
func (p *ProbeNetwork) Dial(ctx context.Context, account fsm.AccountID, host string, port uint16) (net.Conn, error) {
	addresses, err := p.resolve(ctx, account, host)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", os.ErrPermission, err)
	}
	var to netip.AddrPort
	err = p.control.View(func(v *fsm.View) error {
		i := slices.IndexFunc(addresses, func(a netip.Addr) bool { return p.Permits(v, account, a) })
		if i < 0 {
			return os.ErrPermission
		}
		to = netip.AddrPortFrom(addresses[i].Unmap(), port)
		return nil
	})
	if err != nil {
		return nil, err
	}
	return p.dial(ctx, "tcp", to.String())
}

// resolve tries the account's public zones, load balancers, and then the host's resolvers. As in AWS, names resolve
// to IPv4 addresses only.
func (p *ProbeNetwork) resolve(ctx context.Context, account fsm.AccountID, host string) ([]netip.Addr, error) {
	if a, err := netip.ParseAddr(host); err == nil {
		return []netip.Addr{a}, nil
	}
	catalog, err := p.catalog(account)
	if err != nil {
		return nil, err
	}
	addresses, rest, err := catalog.LookupA(host)
	if err != nil || rest == "" {
		return addresses, err
	}
	var balancer vpc.DNSAnswer
	var external bool
	err = p.control.View(func(v *fsm.View) error {
		balancer, external = vpc.BalancerAnswer(v, account, rest), p.asGuest || p.tuning(v).ExternalHealthChecks
		return nil
	})
	if err != nil || balancer.Service != "" || !external {
		return slices.DeleteFunc(balancer.Addresses, netip.Addr.Is6), err
	}
	return p.lookup(ctx, "ip4", rest)
}

func (p *ProbeNetwork) catalog(account fsm.AccountID) (*dns.Catalog, error) {
	cache, err := p.zones.Get(p.control, func(*fsm.View) (*sync.Map, error) { return new(sync.Map), nil }, fsm.HostedZones)
	if err != nil {
		return nil, err
	}
	if catalog, ok := cache.Load(account); ok {
		return catalog.(*dns.Catalog), nil
	}
	var catalog *dns.Catalog
	err = p.control.View(func(v *fsm.View) error {
		public := func(z fsm.HostedZone) bool { return z.Account == account && !z.Private }
		catalog = dns.NewCatalog("", readZones(v, fsm.InternalDomain, public), p.router)
		cache.Store(account, catalog)
		return nil
	})
	return catalog, err
}
