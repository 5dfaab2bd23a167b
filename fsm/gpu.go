package fsm

import (
	"slices"
	"strings"
)

// A node's GPUs are given out in two steps. Placement counts them, as it counts memory. Before the guest starts, the node records which ones it
// gets, because only the node knows their addresses.

// Family returns the family of an instance type: g4dn of g4dn.xlarge.
func Family(instanceType string) string {
	family, _, _ := strings.Cut(instanceType, ".")
	return family
}

// GPUsInUse returns how many of a node's GPUs for a family of types are promised to instances.
func GPUsInUse(v *View, node NodeID, family string) (n int) {
	for _, i := range Instances.By(v, ByNode, string(node)) {
		if i.Runs() && Family(i.Type) == family {
			n += i.GPUs
		}
	}
	return n
}

// checkGPUs refuses instances, which are all of one type, if a node has too few GPUs left for them (ErrLimit).
func checkGPUs(v *View, capacity []NodeCapacity, instances []Instance) error {
	for _, c := range capacity {
		need, family := 0, ""
		for _, i := range instances {
			if i.Node == c.Node {
				need, family = need+i.GPUs, Family(i.Type)
			}
		}
		if need > 0 && GPUsInUse(v, c.Node, family)+need > c.GPUs {
			return RefuseID(ErrLimit, c.Node)
		}
	}
	return nil
}

// ClaimGPUs returns the decision that gives a start of an instance its GPUs, out of those that its node offers for its type. It refuses another
// start (ErrConflict), and a node on which other instances have left too few (ErrLimit).
func ClaimGPUs(v *View, id InstanceID, boot uint64, offered []string) (Command, error) {
	d := NewDraft(v)
	i, ok := Instances.Read(d, id)
	if !ok || i.Boot != boot || i.State != InstancePending {
		return nil, RefuseID(ErrConflict, id)
	}
	free := slices.Clone(offered)
	for _, other := range Instances.ReadBy(d, ByNode, string(i.Node)) {
		if other.ID != id {
			free = slices.DeleteFunc(free, func(address string) bool { return slices.Contains(other.Devices, address) })
		}
	}
	if len(free) < i.GPUs {
		return nil, RefuseID(ErrLimit, i.Node)
	}
	i.Devices = free[:i.GPUs]
	Instances.Save(d, id, i)
	return d.Command(), nil
}
