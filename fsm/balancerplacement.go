package fsm

// BalancerPlacement names the node that has the addresses of a load balancer's interface. net/failover maintains it.
type BalancerPlacement struct {
	Meta
	Interface InterfaceID `cbor:"1,keyasint"`
	VPC       VPCID       `cbor:"2,keyasint"`
	Node      NodeID      `cbor:"3,keyasint"`
	Previous  NodeID      `cbor:"4,keyasint,omitempty"` // the node before the last move
}

// LostHost is a member that load balancers avoid, for their addresses and as the host of targets. Unlike an absence
// (HostLease), it is recorded within seconds, and not for a daemon that only restarts.
type LostHost struct {
	Meta
	Node NodeID `cbor:"1,keyasint"`
}

var (
	// BalancerPlacements is empty before level 3.
	BalancerPlacements = NewTable(Schema[InterfaceID, BalancerPlacement]{
		Name: "balancer-placement",
		Indexes: []TableIndex[BalancerPlacement]{
			{ByVPC, func(x *BalancerPlacement) []string { return Under(x.VPC) }},
			{ByNode, func(x *BalancerPlacement) []string { return Under(x.Node) }},
		},
	})
	// LostHosts is maintained only while the cluster has load balancers.
	LostHosts = NewTable(Schema[NodeID, LostHost]{Name: "lost-host"})
)

// HostsBalancers reports whether an interface of a load balancer is placed on a node.
func HostsBalancers(v *View, node NodeID) bool {
	for range BalancerPlacements.By(v, ByNode, string(node)) {
		return true
	}
	return false
}

// AnyBalancer reports whether the cluster has a load balancer.
func AnyBalancer(v *View) bool {
	for range LoadBalancers.Values(v, ByVPC) {
		return true
	}
	return false
}
