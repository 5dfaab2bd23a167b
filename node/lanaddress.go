package node

import (
	"context"
	"net"
	"net/netip"
	"slices"

	"hive/fsm"
	"hive/gossip"
	"hive/net/vpc"
)

// exposed returns a member's vpc.Underlay.Exposed. The operator opens an address by listing exactly that one in
// network.reachable.
func (n *Node) exposed(m gossip.Meta) (out [vpc.MaxExposed]netip.Addr) {
	t := n.tuning.Load()
	copy(out[:], slices.DeleteFunc(append([]netip.Addr{t.EndpointAddress}, m.OnLANs...), func(a netip.Addr) bool {
		return slices.Contains(t.Reachable, netip.PrefixFrom(a, 32))
	}))
	return out
}

// publishLANAddresses tells the other nodes which addresses this host has in bridged subnets.
func (d *daemon) publishLANAddresses(context.Context) error {
	var bridged []fsm.Subnet
	err := d.control.View(func(v *fsm.View) error {
		for _, s := range fsm.BridgedSubnets(v) {
			bridged = append(bridged, s)
		}
		return nil
	})
	var all []net.Addr
	if err == nil && len(bridged) > 0 {
		all, err = net.InterfaceAddrs()
	}
	var own []netip.Addr
	for _, a := range all {
		p, err := netip.ParsePrefix(a.String())
		onLAN := func(s fsm.Subnet) bool { return s.Contains(p.Addr()) }
		if err == nil && p.Addr().Is4() && len(own) < vpc.MaxExposed-1 && slices.ContainsFunc(bridged, onLAN) {
			own = append(own, p.Addr())
		}
	}
	if self, _ := d.gossip.Member(d.cfg.Node); err != nil || slices.Equal(own, self.Meta.OnLANs) {
		return err
	}
	return d.announce(func(m *gossip.Meta) { m.OnLANs = own })
}
