package dataplane

import (
	"errors"
	"fmt"
	"net/netip"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"hive/net/vpc"
)

// With encryption, the tunnels' socket is in the transit namespace. That has the node's cluster address and no link
// to the outside but WireGuard's, whose own socket is on the host. So no unencrypted packet can leave or arrive,
// whatever happens to the host's routes, routing rules and firewall.

var errNoTransit = errors.New("the tunnels stay down until encryption is set up")

func (d *Dataplane) transitName() string { return d.prefix() + "transit" }

// tunnelHome returns the namespace in which the tunnels' socket belongs. The caller holds d.mu.
func (d *Dataplane) tunnelHome() (*space, error) {
	switch {
	case d.transit != nil:
		return d.transit, nil
	case d.encrypted && !d.plain:
		return nil, errNoTransit
	}
	return &space{ns: d.ns, nl: d.home}, nil
}

// openTransit opens or creates the transit namespace, and removes the tunnels that bypass it.
func (d *Dataplane) openTransit() error {
	if d.transit != nil {
		return d.transit.keepName()
	}
	transit, err := d.openNamed("", d.transitName())
	if err != nil {
		return err
	}
	if err = d.removeTunnelsOutside(transit); err == nil {
		err = errors.Join(d.removeHostWire(), removeTable(d.ns, d.tunnelTable()))
	}
	if err != nil {
		return errors.Join(err, transit.close())
	}
	d.transit = transit
	d.tunnelsMoved()
	return nil
}

// tunnelsMoved has all tunnels checked, because their socket belongs in another namespace now.
func (d *Dataplane) tunnelsMoved() {
	d.admitted = nil
	d.kick()
}

func (d *Dataplane) removeTunnelsOutside(home *space) error {
	names, err := d.namespaces()
	if err != nil {
		return err
	}
	for _, name := range names {
		s, err := d.openNamed("", name)
		if err != nil {
			return err
		}
		if err := errors.Join(s.removeTunnelOutside(home), s.close()); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	return nil
}

// removeTunnelOutside removes the tunnel unless its socket is in home.
func (s *space) removeTunnelOutside(home *space) error {
	l, err := findLink(s.nl, vpc.TunnelName())
	if l == nil {
		return err
	}
	id, err := s.nl.GetNetNsIdByFd(int(home.ns))
	if err != nil {
		return fmt.Errorf("namespace of the tunnel's socket: %w", err)
	}
	if id == l.Attrs().NetNsID {
		return nil
	}
	return removeLink(s.nl, vpc.TunnelName())
}

// routeTransit gives the transit namespace the node's address, and routes to the peers through WireGuard.
func (d *Dataplane) routeTransit(own netip.Addr, peers []wirePeer) error {
	s, links := d.transit, map[string]int{}
	if err := inside(s.ns, func() error { return setSysctls(sixSysctls(own.Is6())) }); err != nil {
		return err
	}
	for _, name := range []string{"lo", d.wireName()} {
		l, err := s.nl.LinkByName(name)
		if err != nil {
			return fmt.Errorf("link %s: %w", name, err)
		}
		if err := s.up(l); err != nil {
			return err
		}
		links[name] = l.Attrs().Index
	}
	if err := s.applyAddresses(familyOf(own), map[int][]netip.Prefix{links["lo"]: hosts([]netip.Addr{own})}); err != nil {
		return err
	}
	var routes []vpc.Route
	for _, p := range peers {
		if p.ip.Is6() == own.Is6() {
			routes = append(routes, vpc.Route{To: netip.PrefixFrom(p.ip, p.ip.BitLen()), Link: d.wireName()})
		}
	}
	return s.applyRoutes(routes, links, familyOf(own))
}

// unwire removes all that encryption has added, also if another process has added it.
func (d *Dataplane) unwire() error {
	err := errors.Join(d.closeWire(), d.removeHostWire())
	if d.transit != nil {
		// The kernel cleans up a namespace asynchronously. Without the link, WireGuard's port is free at once.
		err = errors.Join(err, removeLink(d.transit.nl, d.wireName()), d.transit.close())
		d.transit = nil
		d.tunnelsMoved()
	}
	return errors.Join(err, unname(d.transitName()), d.leaseWire(0))
}

// removeHostWire removes the WireGuard link that version 0.2.0 has on the host, with its routing and its firewall.
func (d *Dataplane) removeHostWire() error {
	table := int(d.leaseGroup()) // the routing table has the same number
	families := []int{netlink.FAMILY_V4}
	if kernelHasSix() {
		families = append(families, netlink.FAMILY_V6)
	}
	host := space{nl: d.home}
	for _, family := range families {
		rules, err := d.home.RuleListFiltered(family, &netlink.Rule{Table: table}, netlink.RT_FILTER_TABLE)
		if err != nil {
			return fmt.Errorf("list routing rules: %w", err)
		}
		for _, r := range rules {
			r.Family = family
			if err := d.home.RuleDel(&r); err != nil {
				return fmt.Errorf("remove routing rule %s: %w", r, err)
			}
		}
		if err := host.replaceRoutes(nil, family, func(t int) bool { return t == table }); err != nil {
			return err
		}
	}
	return errors.Join(removeLink(d.home, d.wireName()), removeTable(d.ns, d.wireName()))
}

// findLink returns a link, or nil if there is none of that name.
func findLink(nl *rtnetlink, name string) (netlink.Link, error) {
	l, err := nl.LinkByName(name)
	if errors.As(err, new(netlink.LinkNotFoundError)) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("link %s: %w", name, err)
	}
	return l, nil
}

// removeLink removes a link, if it exists.
func removeLink(nl *rtnetlink, name string) error {
	l, err := findLink(nl, name)
	if l == nil {
		return err
	}
	if err := nl.LinkDel(l); err != nil && !errors.Is(err, unix.ENODEV) {
		return fmt.Errorf("remove link %s: %w", name, err)
	}
	return nil
}
