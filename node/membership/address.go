package membership

import (
	"context"
	"fmt"
	"log/slog"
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

// ResolveAddress checks the node's address when it starts. A node that listens on all addresses advertises the new
// address of its interface if the old one is gone, as after a new DHCP lease. node.json keeps the operator's choice.
// A pinned address is never replaced. former is the replaced address, if any.
func ResolveAddress(dir nodedir.Dir, self *nodedir.Config, pinned bool, log *slog.Logger) (former string, err error) {
	if err := nodedir.CheckLocalAddress(self.Bind); err != nil {
		return "", fmt.Errorf("%w: if its address has changed, run `hive config bind=NEW-IP --hive-dir %s`", err, dir)
	}
	ip, err := netip.ParseAddr(self.Advertise)
	if err != nil || ip.IsLoopback() {
		return "", nil // DNS follows a host name
	}
	at, err := locate(ip)
	switch {
	case err != nil:
		return "", fmt.Errorf("list the host's addresses: %w", err)
	case at.IP.IsValid() && at != self.SeenAt:
		self.SeenAt = at
		if err := dir.UpdateConfig(func(c *nodedir.Config) { c.SeenAt = at }); err != nil {
			log.Warn("cannot record the interface of this node's address", "err", err) // a full disk must not stop the start
		}
	case !at.IP.IsValid() && self.SeenAt.IP == ip && self.Bind == "" && !pinned:
		if next := successor(self.SeenAt); next != "" {
			former, self.Advertise = self.Advertise, next
		}
	}
	return former, nil
}

// Troubles reports that the host no longer has the node's address.
func (mo *Monitor) Troubles() []admin.Trouble {
	ip, err := netip.ParseAddr(mo.cfg.Self.Advertise)
	if err != nil {
		return nil
	}
	if nodedir.CheckLocalAddress(mo.cfg.Self.Advertise) == nil {
		if mo.cfg.FormerAddress == "" {
			return nil
		}
		return []admin.Trouble{{Kind: admin.TroubleAddressChanged,
			Cause: mo.cfg.FormerAddress + " to " + mo.cfg.Self.Advertise}}
	}
	// An address that the host never had may belong to a NAT gateway. It is suspect only if no peer is in contact.
	members := *mo.cfg.Guard.members.Load()
	isolated := len(members) > 1 && !slices.ContainsFunc(members, func(m cluster.BundleMember) bool {
		return m.NodeID != mo.cfg.Self.Node && mo.cfg.Gossip.Alive(m.NodeID)
	})
	if mo.cfg.Self.SeenAt.IP != ip && mo.cfg.FormerAddress == "" && !isolated {
		return nil
	}
	cause := mo.cfg.Self.Advertise
	if next := successor(mo.cfg.Self.SeenAt); next != "" {
		cause += fmt.Sprintf(" (%s now has %s)", mo.cfg.Self.SeenAt.Interface, next)
	}
	return []admin.Trouble{{Kind: admin.TroubleAddressGone, Cause: cause}}
}

const addressCheckEvery = 10 * time.Second

// WatchAddress logs changes of the host's address.
func (mo *Monitor) WatchAddress(ctx context.Context) error {
	for logged := ""; ; {
		if troubles := mo.Troubles(); len(troubles) == 0 {
			logged = ""
		} else if troubles[0].Cause != logged {
			logged = troubles[0].Cause
			mo.cfg.Log.Warn("the host's address has changed: see `hive status`", "address", logged)
		}
		select {
		case <-tick.After(addressCheckEvery):
		case <-ctx.Done():
			return nil
		}
	}
}
