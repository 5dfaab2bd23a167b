package node

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"time"

	"hive/internal/tick"
	"hive/node/admin"
	"hive/node/cluster"
	"hive/node/nodedir"
)

// addressesOn returns the IP addresses of an interface.
func addressesOn(ifc *net.Interface) (ips []netip.Addr, err error) {
	addrs, err := ifc.Addrs()
	for _, a := range addrs {
		if p, err := netip.ParsePrefix(a.String()); err == nil {
			ips = append(ips, p.Addr())
		}
	}
	return ips, err
}

// locate finds the interface that has ip. It returns the zero value if none has.
func locate(ip netip.Addr) (nodedir.HostAddress, error) {
	all, err := net.Interfaces()
	for _, ifc := range all {
		ips, err := addressesOn(&ifc)
		if err != nil {
			return nodedir.HostAddress{}, err
		}
		if slices.Contains(ips, ip) {
			return nodedir.HostAddress{IP: ip, Interface: ifc.Name}, nil
		}
	}
	return nodedir.HostAddress{}, err
}

// successor returns the address that has replaced a on its interface, or "" unless there is exactly one candidate.
func successor(a nodedir.HostAddress) string {
	ifc, err := net.InterfaceByName(a.Interface)
	if err != nil {
		return ""
	}
	ips, err := addressesOn(ifc)
	ips = slices.DeleteFunc(ips, func(ip netip.Addr) bool { return !ip.IsGlobalUnicast() || ip.Is4() != a.IP.Is4() })
	if err != nil || len(ips) != 1 {
		return ""
	}
	return ips[0].String()
}

// followAddress checks the node's address when it starts. A node that listens on all addresses advertises the new
// address of its interface if the old one is gone, as after a new DHCP lease. node.json keeps the operator's choice.
func (n *Node) followAddress() error {
	if err := nodedir.CheckLocalAddress(n.cfg.Bind); err != nil {
		return fmt.Errorf("%w: if its address has changed, run `hive config bind=NEW-IP --hive-dir %s`", err, n.opts.Dir)
	}
	ip, err := netip.ParseAddr(n.cfg.Advertise)
	if err != nil || ip.IsLoopback() {
		return nil // DNS follows a host name
	}
	at, err := locate(ip)
	switch {
	case err != nil:
		return fmt.Errorf("list the host's addresses: %w", err)
	case at.IP.IsValid() && at != n.cfg.SeenAt:
		n.cfg.SeenAt = at
		if err := n.dir.UpdateConfig(func(c *nodedir.Config) { c.SeenAt = at }); err != nil {
			n.log.Warn("cannot record the interface of this node's address", "err", err) // a full disk must not stop the start
		}
	case !at.IP.IsValid() && n.cfg.SeenAt.IP == ip && n.cfg.Bind == "" && n.opts.Advertise == "":
		if next := successor(n.cfg.SeenAt); next != "" {
			n.formerAddress, n.cfg.Advertise = n.cfg.Advertise, next
		}
	}
	return nil
}

// addressTroubles reports that the host no longer has the node's address.
func (n *Node) addressTroubles() []admin.Trouble {
	ip, err := netip.ParseAddr(n.cfg.Advertise)
	if err != nil {
		return nil
	}
	if nodedir.CheckLocalAddress(n.cfg.Advertise) == nil {
		if n.formerAddress == "" {
			return nil
		}
		return []admin.Trouble{{Kind: admin.TroubleAddressChanged, Cause: n.formerAddress + " to " + n.cfg.Advertise}}
	}
	// An address that the host never had may belong to a NAT gateway. It is suspect only if no peer is in contact.
	members := *n.search.members.Load()
	isolated := len(members) > 1 && !slices.ContainsFunc(members, func(m cluster.BundleMember) bool {
		return m.NodeID != n.cfg.Node && n.alive(m.NodeID)
	})
	if n.cfg.SeenAt.IP != ip && n.formerAddress == "" && !isolated {
		return nil
	}
	cause := n.cfg.Advertise
	if next := successor(n.cfg.SeenAt); next != "" {
		cause += fmt.Sprintf(" (%s now has %s)", n.cfg.SeenAt.Interface, next)
	}
	return []admin.Trouble{{Kind: admin.TroubleAddressGone, Cause: cause}}
}

const addressCheckEvery = 10 * time.Second

// watchAddress logs changes of the host's address.
func (n *Node) watchAddress(ctx context.Context) error {
	for logged := ""; ; {
		if troubles := n.addressTroubles(); len(troubles) == 0 {
			logged = ""
		} else if troubles[0].Cause != logged {
			logged = troubles[0].Cause
			n.log.Warn("the host's address has changed: see `hive status`", "address", logged)
		}
		select {
		case <-tick.After(addressCheckEvery):
		case <-ctx.Done():
			return nil
		}
	}
}
