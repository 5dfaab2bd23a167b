package operator

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"

	"hive/fsm"
	"hive/node/admin"
	"hive/node/cluster"
)

// checkEndpoint refuses a floating address that is in use or unreachable, and a domain for an unknown account.
func (o *Operator) checkEndpoint(ctx context.Context, values []admin.Setting) error {
	var t cluster.Tuning
	for _, s := range values {
		if !strings.HasPrefix(s.Key, "endpoint.") {
			continue
		}
		if err := t.Set(s.Key, s.Value); err != nil {
			return err
		}
	}
	if !t.EndpointAddress.IsValid() && t.Domains == nil {
		return nil
	}
	if err := o.cfg.Control.ReadIndex(ctx); err != nil {
		return err
	}
	err := o.cfg.Control.View(func(v *fsm.View) error {
		accounts := fsm.Accounts(v, "")
		for _, id := range t.Domains {
			if !slices.ContainsFunc(accounts, func(a fsm.Account) bool { return a.ID == id }) {
				return fmt.Errorf("%w: account %s not found: see `hive account list`", cluster.ErrBadInput, id)
			}
		}
		return checkUnassigned(v, t.EndpointAddress)
	})
	if err != nil || !t.EndpointAddress.IsValid() {
		return err
	}
	return o.cfg.CheckFloating(t.EndpointAddress)
}

// checkUnassigned refuses the address of a pool, a bridge or a member, which may not be answering at the moment.
func checkUnassigned(v *fsm.View, a netip.Addr) error {
	for _, p := range fsm.AddressPools.Scan(v, "") {
		if a.IsValid() && p.Contains(a) {
			return fmt.Errorf("%w: floating address: %s is in the address pool %s: choose an address outside of it",
				cluster.ErrBadInput, a, p.Range)
		}
	}
	for id, subnet := range fsm.BridgedSubnets(v) {
		if !subnet.LeftToLAN(a) {
			return fmt.Errorf("%w: floating address: %s is in the range of the bridged subnet %s: choose another address",
				cluster.ErrBadInput, a, id)
		}
	}
	for id, m := range fsm.Members.Scan(v, "") {
		if strings.HasPrefix(m.Addr, a.String()+":") {
			return fmt.Errorf("%w: floating address: %s is already in use by %s: choose an unused address",
				cluster.ErrBadInput, a, id)
		}
	}
	return nil
}

// checkOutside refuses a pool that contains the floating address or one of the nodes' addresses.
func (p pool) checkOutside(floating netip.Addr, nodes []netip.Addr) error {
	if p.contains(floating) {
		return fmt.Errorf("%s contains the floating address %s: specify an unused range", p, floating)
	}
	if slices.ContainsFunc(nodes, p.contains) {
		return fmt.Errorf("%s contains a node's address: specify an unused range", p)
	}
	return nil
}

// FirstPool validates an address pool for a cluster that this host is about to create.
func FirstPool(text string, floating netip.Addr) (fsm.AddressPool, error) {
	p, err := parsePool(text)
	if err != nil {
		return fsm.AddressPool{}, err
	}
	own, err := hostAddresses()
	return fsm.AddressPool{Range: p.String()}, cmp.Or(err, p.checkOutside(floating, own))
}

// completeEndpoint adds what the state and the other nodes know about the endpoint.
func completeEndpoint(s *admin.Status) {
	for _, n := range s.Nodes {
		if n.HoldsAddress && n.Error == "" {
			s.Endpoint.Holder = n.Node
		}
	}
	for _, m := range s.Members {
		// A standby's name and address still lead to the original cluster.
		if host, _, err := net.SplitHostPort(m.Addr); err == nil && m.Node == s.Node && s.InStandby() {
			s.Endpoint.URL = "https://" + net.JoinHostPort(host, cluster.APIPort)
		}
	}
}
