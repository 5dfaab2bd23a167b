package dataplane

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"hive/net/vpc"
)

// needsSix tells whether guests of the space can reach IPv6 addresses outside.
func needsSix(want vpc.Space) bool { return want.Six != nil && want.Six.Outside }

// sixNear returns the IPv6 addresses of the namespace's end of the link to the host.
func sixNear(want vpc.Space, address netip.Addr) []netip.Prefix {
	if !needsSix(want) {
		return nil
	}
	return []netip.Prefix{netip.PrefixFrom(vpc.SixOutsideAddress(address), 128)}
}

// applySixFar gives the host's end the way back to the namespace by IPv6.
func (s *space) applySixFar(l netlink.Link, address netip.Addr) error {
	conf := "net/ipv6/conf/" + l.Attrs().Name
	if err := inside(s.from, func() error {
		return setSysctls([][2]string{{conf + "/addr_gen_mode", "1"}, {conf + "/accept_ra", "0"}, {conf + "/disable_ipv6", "0"}})
	}); err != nil {
		return err
	}
	mac, err := net.ParseMAC(vpc.NamespaceEndMAC)
	if err != nil {
		return err
	}
	via := vpc.NamespaceLinkLocal()
	if err := s.home.NeighSet(&netlink.Neigh{
		LinkIndex: l.Attrs().Index, Family: netlink.FAMILY_V6, State: netlink.NUD_PERMANENT, IP: via.AsSlice(), HardwareAddr: mac,
	}); err != nil {
		return fmt.Errorf("neighbour %s: %w", via, err)
	}
	route := netlink.Route{
		LinkIndex: l.Attrs().Index, Dst: ipNet(netip.PrefixFrom(vpc.SixOutsideAddress(address), 128)), Gw: via.AsSlice(), Protocol: unix.RTPROT_STATIC,
	}
	if err := s.home.RouteReplace(&route); err != nil {
		return fmt.Errorf("add route %s: %w", route, err)
	}
	return nil
}

// hostSix tells whether the host has an IPv6 address with which packets can leave it.
func hostSix(home *rtnetlink) (bool, error) {
	list, err := home.AddrList(nil, netlink.FAMILY_V6)
	if err != nil {
		return false, fmt.Errorf("list addresses: %w", err)
	}
	for _, a := range list {
		if a.IP.IsGlobalUnicast() {
			return true, nil
		}
	}
	return false, nil
}

const sixConf = "/proc/sys/net/ipv6/conf/"

// openSix prepares the rules for IPv6, and returns what makes the host forward it, if it does not and if packets can leave it. A host that
// forwards for the sake of VPCs alone stops when none needs it any more. Another cluster on the host that still does begins again by itself.
func (d *Dataplane) openSix(h *vpc.Host, opened bool) (open func() error, err error) {
	nothing := func() error { return nil }
	for _, s := range d.spaces {
		h.Six = h.Six || s.uplink != "" && needsSix(s.want)
	}
	leaves := false
	if h.Six {
		if leaves, err = hostSix(d.home); err != nil {
			return nil, err
		}
	}
	if !leaves {
		h.Answered, h.Ranges = slices.DeleteFunc(h.Answered, netip.Addr.Is6), nil
		if opened {
			err = d.forwardSix("0")
		}
		return nothing, err
	}
	off, err := d.notForwardingSix()
	if err != nil {
		return nil, err
	}
	if h.SixOpened = off || opened; !off {
		return nothing, nil
	}
	return func() error { return d.forwardSix("1") }, nil
}

// notForwardingSix tells whether the host forwards no IPv6 packets.
func (d *Dataplane) notForwardingSix() (off bool, err error) {
	err = inside(d.ns, func() error {
		raw, err := os.ReadFile(sixConf + "all/forwarding")
		off = strings.TrimSpace(string(raw)) == "0"
		return err
	})
	return off, err
}

// forwardSix has the host forward IPv6 packets, or not. The kernel has one switch for all links. It also turns each link into a router's,
// which ignores router advertisements and forgets the routers that it knows. So every link gets its own settings back, and while the switch is
// turned it accepts advertisements as a router too.
func (d *Dataplane) forwardSix(value string) error {
	return inside(d.ns, func() error {
		links, err := os.ReadDir(sixConf)
		if err != nil {
			return err
		}
		var during, after [][2]string
		for _, l := range links {
			if l.Name() == "all" {
				continue
			}
			for _, name := range []string{"forwarding", "accept_ra"} {
				key := "net/ipv6/conf/" + l.Name() + "/" + name
				raw, err := os.ReadFile("/proc/sys/" + key)
				if errors.Is(err, os.ErrNotExist) {
					continue // the link has gone
				}
				if err != nil {
					return err
				}
				was := strings.TrimSpace(string(raw))
				if name == "accept_ra" && was == "1" {
					during = append(during, [2]string{key, "2"})
				}
				after = append(after, [2]string{key, was})
			}
		}
		return errors.Join(setSysctls(during), setSysctls([][2]string{{"net/ipv6/conf/all/forwarding", value}}), setSysctls(after))
	})
}
