package dataplane

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/bits"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/google/nftables"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"hive/internal/tick"
	"hive/net/vpc"
)

// catchUp waits until this node's records include what others recorded while it was away. An instance that it remembers may run on another
// node now, and an announcement from here would take the instance's public address away from there.
func (d *Dataplane) catchUp(ctx context.Context) {
	for d.cfg.Control.ReadIndex(ctx) != nil {
		select {
		case <-ctx.Done():
			return
		case <-tick.After(time.Second):
		}
	}
	d.mu.Lock()
	d.caught = true
	d.mu.Unlock()
	d.kick()
}

// claimNothing leaves the host only those public addresses that it answers for already. The caller holds d.mu.
func (d *Dataplane) claimNothing(s *vpc.State) error {
	fw, err := openFirewall(d.ns, d.hostTable())
	if err != nil {
		return fmt.Errorf("nftables: %w", err)
	}
	answered, err := fw.keys(vpc.AnsweredSet, nftables.TypeIPAddr)
	six, err2 := fw.answeredSix()
	s.Spaces = slices.Clone(s.Spaces) // the planner keeps the others
	for i := range s.Spaces {
		s.Spaces[i].Public = slices.DeleteFunc(slices.Clone(s.Spaces[i].Public), func(p vpc.Public) bool {
			return !slices.ContainsFunc(answered, func(key []byte) bool { return bytes.Equal(key, p.Address.AsSlice()) })
		})
		if s.Spaces[i].Six != nil {
			part := *s.Spaces[i].Six
			part.Public = slices.DeleteFunc(slices.Clone(part.Public), func(p netip.Prefix) bool { return !slices.Contains(six, p) })
			s.Spaces[i].Six = &part
		}
	}
	return errors.Join(err, err2)
}

// applyPublicRoutes has the host route exactly these public addresses to the namespace.
func (s *space) applyPublicRoutes(l netlink.Link, near netip.Addr, public []vpc.Public) error {
	have, err := s.home.RouteListFiltered(netlink.FAMILY_V4, &netlink.Route{LinkIndex: l.Attrs().Index}, netlink.RT_FILTER_OIF)
	if err != nil {
		return fmt.Errorf("list routes of %s: %w", l.Attrs().Name, err)
	}
	for _, r := range have {
		if r.Gw == nil || r.Dst == nil { // the route to the namespace itself
			continue
		}
		if !slices.ContainsFunc(public, func(p vpc.Public) bool { return r.Dst.IP.Equal(p.Address.AsSlice()) }) {
			if err := s.home.RouteDel(&r); err != nil {
				return fmt.Errorf("remove route %s: %w", r, err)
			}
		}
	}
	for _, p := range public {
		r := netlink.Route{
			LinkIndex: l.Attrs().Index, Dst: ipNet(netip.PrefixFrom(p.Address, 32)), Gw: near.AsSlice(), Flags: int(netlink.FLAG_ONLINK),
			Protocol: unix.RTPROT_STATIC,
		}
		if err := s.home.RouteReplace(&r); err != nil {
			return fmt.Errorf("add route %s: %w", r, err)
		}
	}
	return nil
}

// setupTime is how long the networks of all VPCs may take after a start before the addresses of the others are announced alone.
const setupTime = time.Minute

// announceRoutes tells which public addresses the host has routes for. Before the records are up to date it does not, because a router would
// send to this node what another one has by now. Nor does it while a VPC is not set up again after a start, because the router would drop the
// addresses of that one.
func (d *Dataplane) announceRoutes(h vpc.Host, whole bool) {
	if d.cfg.Announce == nil || !d.caught || !whole && !d.routed && time.Since(d.began) < setupTime {
		return
	}
	d.routed = true
	out := slices.Clone(h.Ranges)
	for _, a := range h.Answered {
		out = append(out, netip.PrefixFrom(a, a.BitLen()))
	}
	d.cfg.Announce(out)
}

// neighbourLinks returns the host's links on which it can have neighbours that ask for a public address.
func (d *Dataplane) neighbourLinks() ([]netlink.Link, error) {
	links, err := d.home.LinkList()
	if err != nil {
		return nil, fmt.Errorf("list links: %w", err)
	}
	return slices.DeleteFunc(links, func(l netlink.Link) bool {
		a := l.Attrs()
		return a.Flags&net.FlagUp == 0 || a.RawFlags&unix.IFF_NOARP != 0 || a.MasterIndex != 0 || len(a.HardwareAddr) != 6 ||
			a.Flags&net.FlagLoopback != 0 || strings.HasPrefix(a.Name, vpc.HostLinks) || strings.HasPrefix(a.Name, vpc.SwitchLinks)
	}), nil
}

// answer has the host answer the neighbours that ask for public addresses on these links, or on the one that the address's pool names. On a
// link where it begins to, it also tells them, because they may remember the node that had the address before.
func (d *Dataplane) answer(addresses []netip.Addr, links []netlink.Link, want vpc.State) error {
	if len(addresses) == 0 {
		return nil
	}
	errs := missingLinks(addresses, links, want)
	for _, l := range links {
		have, err := d.home.NeighProxyList(l.Attrs().Index, familyOf(addresses[0]))
		if err != nil {
			return fmt.Errorf("list proxy entries of %s: %w", l.Attrs().Name, err)
		}
		for _, a := range addresses {
			answers := slices.ContainsFunc(have, func(n netlink.Neigh) bool { return n.IP.Equal(a.AsSlice()) })
			only := want.LinkOf(a)
			here := only == "" || only == l.Attrs().Name
			if answers == here {
				continue
			}
			var err error
			if !here { // the pool was added again, with an interface
				err = d.home.NeighDel(proxyEntry(l, a))
			} else if err = d.home.NeighSet(proxyEntry(l, a)); err == nil {
				err = inside(d.ns, func() error { return announce(l, a) })
			}
			if err != nil {
				errs = append(errs, fmt.Errorf("add proxy entry for %s on %s: %w", a, l.Attrs().Name, err))
			}
		}
	}
	return errors.Join(errs...)
}

// missingLinks says which interfaces of pools the host does not have.
func missingLinks(addresses []netip.Addr, links []netlink.Link, want vpc.State) (errs []error) {
	for _, a := range addresses {
		only := want.LinkOf(a)
		if only != "" && !slices.ContainsFunc(links, func(l netlink.Link) bool { return l.Attrs().Name == only }) {
			errs = append(errs, fmt.Errorf("%s is unreachable: its address pool uses interface %s, which on this node is missing, down or a member of another interface", a, only))
		}
	}
	return errs
}

// stopAnswering ends the answers for the addresses that are not in keep, of those that the rules in the kernel say.
func (d *Dataplane) stopAnswering(fw *firewall, keep []netip.Addr) error {
	keys, err := fw.keys(vpc.AnsweredSet, nftables.TypeIPAddr)
	six, err2 := fw.keys(vpc.SixAnsweredSet, nftables.TypeIP6Addr)
	if keys = slices.Concat(keys, six); err != nil || err2 != nil || len(keys) == 0 {
		return errors.Join(err, err2)
	}
	links, err := d.home.LinkList()
	if err != nil {
		return fmt.Errorf("list links: %w", err)
	}
	for _, key := range keys {
		a, ok := netip.AddrFromSlice(key)
		if !ok || slices.Contains(keep, a) {
			continue
		}
		for _, l := range links {
			err := d.home.NeighDel(proxyEntry(l, a))
			if err != nil && !errors.Is(err, unix.ENOENT) && !errors.Is(err, unix.ENODEV) && !errors.Is(err, unix.ENXIO) {
				return fmt.Errorf("remove proxy entry for %s on %s: %w", a, l.Attrs().Name, err)
			}
		}
	}
	return nil
}

// answerNoMore ends the answers for addresses that no instance on this node has.
func (d *Dataplane) answerNoMore(want vpc.State) error {
	var h vpc.Host
	for _, s := range want.Spaces {
		for _, p := range s.Public {
			h.Answered = append(h.Answered, p.Address)
		}
		h.AddPublic(s)
	}
	fw, err := openFirewall(d.ns, d.hostTable())
	if err != nil {
		return fmt.Errorf("nftables: %w", err)
	}
	return d.stopAnswering(fw, h.Answered)
}

func proxyEntry(l netlink.Link, a netip.Addr) *netlink.Neigh {
	return &netlink.Neigh{LinkIndex: l.Attrs().Index, Family: familyOf(a), Flags: netlink.NTF_PROXY, IP: a.AsSlice()}
}

func familyOf(a netip.Addr) int {
	if a.Is6() {
		return netlink.FAMILY_V6
	}
	return netlink.FAMILY_V4
}

// announce tells the neighbours on a link who has an address now, from the calling thread's network namespace. For IPv4 it broadcasts an ARP
// announcement (RFC 5227, 2.3).
func announce(l netlink.Link, a netip.Addr) error {
	if a.Is6() {
		return advertise(l, a)
	}
	protocol := bits.ReverseBytes16(unix.ETH_P_ARP) // in network order
	fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return fmt.Errorf("packet socket: %w", err)
	}
	defer unix.Close(fd)
	to := unix.SockaddrLinklayer{Protocol: protocol, Ifindex: l.Attrs().Index, Halen: 6, Addr: [8]byte{255, 255, 255, 255, 255, 255}}
	return unix.Sendto(fd, announcement(l.Attrs().HardwareAddr, a), 0, &to)
}

func announcement(mac net.HardwareAddr, a netip.Addr) []byte {
	return slices.Concat(
		[]byte{255, 255, 255, 255, 255, 255}, mac, []byte{8, 6}, // Ethernet: to, from, ARP
		[]byte{0, 1, 8, 0, 6, 4, 0, 1}, // Ethernet and IPv4, their lengths, request
		mac, a.AsSlice(), make([]byte, 6), a.AsSlice(),
	)
}
