package dataplane

import (
	"net/netip"
	"os"
	"slices"

	"github.com/vishvananda/netlink"

	"hive/net/dhcp6"
	"hive/net/dns"
	"hive/net/vpc"
)

// sixSysctls turn IPv6 on in a namespace, or off. It is on only in the namespaces of VPCs that have IPv6. The order matters: a link that
// gets IPv6 makes up no address of its own, and routes from the beginning.
func sixSysctls(on bool) [][2]string {
	if !on {
		return [][2]string{{"net/ipv6/conf/all/disable_ipv6", "1"}, {"net/ipv6/conf/default/disable_ipv6", "1"}}
	}
	return [][2]string{
		{"net/ipv6/conf/all/addr_gen_mode", "1"}, {"net/ipv6/conf/default/addr_gen_mode", "1"},
		{"net/ipv6/conf/all/forwarding", "1"}, {"net/ipv6/conf/default/forwarding", "1"},
		{"net/ipv6/conf/all/accept_redirects", "0"}, {"net/ipv6/conf/default/accept_redirects", "0"},
		{"net/ipv6/conf/all/disable_ipv6", "0"}, {"net/ipv6/conf/default/disable_ipv6", "0"},
	}
}

// kernelHasSix tells whether the kernel has IPv6. Without it, netlink refuses every question about it.
func kernelHasSix() bool {
	_, err := os.Stat(sixConf)
	return err == nil
}

// withoutSix removes IPv6 from the desired network if the kernel does not have it. The caller holds d.mu.
func (d *Dataplane) withoutSix(s *vpc.State) {
	if kernelHasSix() {
		return
	}
	s.Spaces = slices.Clone(s.Spaces) // the planner keeps the others
	for i := range s.Spaces {
		if s.Spaces[i].Six != nil && !d.told {
			d.cfg.Log.Warn("instances on this node are IPv4-only because the kernel does not support IPv6", "vpc", s.Spaces[i].VPC)
			d.told = true
		}
		s.Spaces[i] = s.Spaces[i].WithoutSix()
	}
}

// applySix reconciles addresses, neighbours and routes of IPv6. Without it, the kernel has removed them.
func (s *space) applySix(want vpc.Space, links map[string]int) error {
	if want.Six == nil {
		return nil
	}
	addresses := map[int][]netip.Prefix{links["lo"]: hosts(want.Six.Addresses)}
	for _, t := range want.Taps {
		addresses[links[t.Name]] = nil
	}
	for _, p := range want.Six.Ports {
		addresses[links[p.Link]] = []netip.Prefix{netip.PrefixFrom(vpc.RouterLinkLocal, 64), netip.PrefixFrom(p.Router, 128)}
	}
	if err := s.applyAddresses(netlink.FAMILY_V6, addresses); err != nil {
		return err
	}
	if err := s.applyNeighbours(want.Six.Neighbours, links, netlink.FAMILY_V6); err != nil {
		return err
	}
	if err := s.applyRoutes(want.Six.Routes, links, netlink.FAMILY_V6); err != nil {
		return err
	}
	return s.applyTables(want.Six.Tables, links, netlink.FAMILY_V6)
}

// startSixServers starts the servers for IPv6 unless they run, or ends them in a VPC without it, and tells them what the guests learn. The
// caller holds d.mu.
func (d *Dataplane) startSixServers(s *space) error {
	if s.want.Six == nil {
		s.sixServers.end()
		return nil
	}
	if !s.sixServers.run() {
		var l listeners
		err := inside(s.ns, func() (err error) {
			if err = l.addDNS(vpc.SixResolver()); err == nil {
				err = l.addServices(vpc.SixMetadataAddress(), vpc.SixTimeAddress(), vpc.SixAPIAddress(), d.cfg.API != nil, s.holder)
			}
			if err == nil {
				s.six, err = dhcp6.Listen(vpc.DUID(s.id), d.cfg.Log)
			}
			return err
		})
		if err != nil {
			_ = l.close() // the error above says more
			return err
		}
		server := dns.Server{
			Zone: s.zoneNow, Router: d.router, Resolvers: d.cfg.Resolvers, ClusterName: d.cfg.ClusterName, Log: d.cfg.Log,
		}
		group, ctx := d.startGroup(&s.sixServers)
		group.Go(func() error { return server.Serve(ctx, l.packets, l.streams) })
		group.Go(func() error { return s.six.Serve(ctx) })
		d.serveServices(ctx, group, s.id, l)
		d.watchGroup(s, group, s.sixServers.done)
	}
	return s.six.Set(s.ports)
}

// portsOf returns what guests learn, by the index of their link.
func portsOf(six *vpc.Six, links map[string]int) map[int]vpc.SixPort {
	out := map[int]vpc.SixPort{}
	if six != nil {
		for _, p := range six.Ports {
			out[links[p.Link]] = p
		}
	}
	return out
}

// holder returns the first address of the guest that has an address. So a guest with a whole prefix counts as one client.
func (s *space) holder(a netip.Addr) netip.Addr {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, p := range s.prefixes {
		if p.Contains(a) {
			return p.Addr()
		}
	}
	return a
}

// prefixesOf returns the ranges whose addresses all lead to one guest.
func prefixesOf(six *vpc.Six) (out []netip.Prefix) {
	if six != nil {
		for _, p := range six.Ports {
			out = append(out, p.Prefixes...)
		}
	}
	return out
}
