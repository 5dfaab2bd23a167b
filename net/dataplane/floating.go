package dataplane

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// Floating is an IPv4 address that the host itself holds for a limited time. It needs no Dataplane, so a node without
// instances can hold one.
type Floating struct {
	address netip.Addr
	link    netlink.Link
}

// LocateFloating finds the interface whose network contains the address. If there is none and BGP routes the address
// to the host, it belongs on the loopback interface.
func LocateFloating(a netip.Addr, routed bool) (*Floating, error) {
	all, err := netlink.AddrList(nil, netlink.FAMILY_V4)
	if err != nil && !errors.Is(err, netlink.ErrDumpInterrupted) { // addresses of VPC uplinks come and go
		return nil, fmt.Errorf("list the host's addresses: %w", err)
	}
	for _, own := range all {
		bits, _ := own.Mask.Size()
		if bits == a.BitLen() || !own.Contains(a.AsSlice()) {
			continue
		}
		if network := netip.PrefixFrom(a, bits); bits < 31 && (!network.Contains(a.Prev()) || !network.Contains(a.Next())) {
			return nil, fmt.Errorf("%s is the network or broadcast address of %s: choose another", a, network.Masked())
		}
		link, err := netlink.LinkByIndex(own.LinkIndex)
		if err != nil {
			return nil, fmt.Errorf("interface of %s: %w", own.IP, err)
		}
		if link.Attrs().RawFlags&unix.IFF_LOWER_UP != 0 {
			return &Floating{a, link}, nil
		}
	}
	if !routed {
		return nil, fmt.Errorf("%s is not in the network of any connected interface of this host: "+
			"choose an address in the nodes' subnet, or add a BGP peer first", a)
	}
	link, err := netlink.LinkByName("lo")
	return &Floating{a, link}, err
}

func (f *Floating) usesARP() bool {
	a := f.link.Attrs()
	return a.RawFlags&(unix.IFF_NOARP|unix.IFF_LOOPBACK) == 0 && len(a.HardwareAddr) == 6
}

// CheckUnused returns an error if this host has the address or a neighbor answers an ARP probe for it (RFC 5227).
func (f *Floating) CheckUnused() error {
	own, err := net.InterfaceAddrs()
	if err != nil {
		return fmt.Errorf("list the host's addresses: %w", err)
	}
	for _, a := range own {
		if n, ok := a.(*net.IPNet); ok && n.IP.Equal(f.address.AsSlice()) {
			return fmt.Errorf("%s is already in use by this host: choose an unused address", f.address)
		}
	}
	if !f.usesARP() {
		return nil
	}
	switch used, err := arping(f.link.Attrs(), netip.IPv4Unspecified(), f.address); {
	case errors.Is(err, os.ErrPermission):
		return fmt.Errorf("a floating address requires root: %w", err)
	case err != nil:
		return fmt.Errorf("probe for %s: %w", f.address, err)
	case used:
		return fmt.Errorf("%s is already in use by another host on %s: choose an unused address",
			f.address, f.link.Attrs().Name)
	}
	return nil
}

// Hold adds the address or extends its lifetime, which is rounded down to seconds. The kernel removes the address
// afterwards, even if the daemon is gone.
func (f *Floating) Hold(life time.Duration) error {
	seconds := max(int(life/time.Second), 1) // 0 would mean forever
	if err := netlink.AddrReplace(f.link, f.entry(seconds)); err != nil {
		return fmt.Errorf("add %s to %s: %w", f.address, f.link.Attrs().Name, err)
	}
	return nil
}

// entry has the prefix length 32, so the address adds no route and is not the source of the host's own connections.
func (f *Floating) entry(seconds int) *netlink.Addr {
	return &netlink.Addr{IPNet: ipNet(netip.PrefixFrom(f.address, 32)), ValidLft: seconds, PreferedLft: seconds}
}

// Announce sends a gratuitous ARP.
func (f *Floating) Announce() error {
	if !f.usesARP() {
		return nil
	}
	return announce(f.link, f.address)
}

// Release removes the address unless it has expired.
func (f *Floating) Release() error {
	if err := netlink.AddrDel(f.link, f.entry(0)); err != nil && !errors.Is(err, unix.EADDRNOTAVAIL) {
		return fmt.Errorf("remove %s from %s: %w", f.address, f.link.Attrs().Name, err)
	}
	return nil
}
