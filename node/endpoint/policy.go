package endpoint

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"hive/fsm"
	"hive/net/dataplane"
	"hive/node/cluster"
)

// CandidacyOf reads from the state whether a node should hold the address. It leaves the voters to the caller.
func CandidacyOf(v *fsm.View, t cluster.Tuning, node fsm.NodeID, alive func(fsm.NodeID) bool) Candidacy {
	c := Candidacy{Address: t.EndpointAddress}
	c.Eligible = !fsm.InStandby(v) && slices.Contains(Servers(v, alive), node)
	self, _ := fsm.Members.Get(v, node)
	for _, peer := range fsm.BGPPeers.Scan(v, "") {
		c.Routed = c.Routed || !strings.Contains(peer.Address, ":") && (peer.Zone == "" || peer.Zone == self.Zone)
	}
	return c
}

// Servers returns the live nodes that should serve the endpoint. Drained nodes do so only if no other can.
func Servers(v *fsm.View, alive func(fsm.NodeID) bool) []fsm.NodeID {
	var active, drained []fsm.NodeID
	for id, m := range fsm.Members.Scan(v, "") {
		switch {
		case !slices.Contains(m.Caps, cluster.CapAPI) || !alive(id):
		case m.GivesInstances():
			drained = append(drained, id)
		default:
			active = append(active, id)
		}
	}
	if len(active) == 0 {
		return drained
	}
	return active
}

// Locate finds the interface of this host for the address.
func Locate(a netip.Addr, routed bool) (Address, error) { return dataplane.LocateFloating(a, routed) }

// CheckAddress refuses a floating address that this host cannot hold or that is in use. It takes two seconds.
func CheckAddress(a netip.Addr, routed bool) error {
	floating, err := dataplane.LocateFloating(a, routed)
	if err == nil {
		err = floating.CheckUnused()
	}
	if err != nil {
		return fmt.Errorf("%w: floating address: %w", cluster.ErrBadInput, err)
	}
	return nil
}
