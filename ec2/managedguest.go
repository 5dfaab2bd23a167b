package ec2

import (
	"slices"

	"hive/ec2/blockdevice"
	"hive/ec2/scheduler"
	"hive/fsm"
)

// mayLaunchWith reports whether an account may see an interface in a launch, and whether it is free for that.
// Only a fsm.ManagedAccount sees a tenant's.
func mayLaunchWith(who fsm.AccountID, n *fsm.Interface) (visible, free bool) {
	if m := n.GuestManager(); m != nil && m.Managed.ID == who {
		return true, n.Instance == ""
	}
	return n.Account == who, n.Instance == "" && n.Manager == ""
}

// servingAll returns the nodes as if each also served the zones.
func servingAll(nodes []scheduler.Node, zones []string) []scheduler.Node {
	nodes = slices.Clone(nodes)
	for i := range nodes {
		nodes[i].VirtualZones = zones
	}
	return nodes
}

// CheckHosts returns an error if no node of a zone could run an instance type, even if it were empty.
func (s *Service) CheckHosts(v *fsm.View, instanceType, zone string) error {
	return s.errNeverFits(v, fsm.Instance{Type: instanceType}, 1, zone)
}

// CheckVolume returns an error if no volume can have a shape.
func (s *Service) CheckVolume(shape blockdevice.Shape) error {
	return shapeVolume(new(fsm.Volume), shape, 0)
}
