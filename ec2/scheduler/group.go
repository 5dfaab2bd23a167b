package scheduler

import (
	"cmp"
	"fmt"
	"slices"

	"hive/fsm"
)

// occupancy describes a placement group's instances on one node. They are all in the same partition.
type occupancy struct {
	partition, count int
	one              fsm.InstanceID // any of them
}

// Group is a placement group with its running instances. The zero value is no group.
type Group struct {
	fsm.PlacementGroup
	on        map[fsm.NodeID]occupancy
	partition int // the required one; 0 means any
}

// GroupOf reads a placement group, without the instance self.
func GroupOf(v *fsm.View, id fsm.PlacementGroupID, partition int, self fsm.InstanceID) Group {
	if id == "" {
		return Group{}
	}
	x, _ := fsm.PlacementGroups.Get(v, id)
	c := Group{PlacementGroup: x, on: map[fsm.NodeID]occupancy{}, partition: partition}
	for _, i := range fsm.Instances.By(v, fsm.ByPlacementGroup, string(id)) {
		if i.Runs() && i.ID != self {
			c.on[i.Node] = occupancy{i.Partition, c.on[i.Node].count + 1, i.ID}
		}
	}
	return c
}

// permits reports whether an instance of a partition may join those on a node.
func (c *Group) permits(there occupancy, partition int) bool {
	return there.count == 0 || c.Strategy == fsm.PlaceCluster ||
		c.Strategy == fsm.PlacePartition && there.partition == partition
}

// PartitionOrder returns the permitted partitions, the emptiest first, or only 0 if the group has none.
func (c *Group) PartitionOrder() []int {
	if c.Strategy != fsm.PlacePartition || c.partition != 0 {
		return []int{c.partition}
	}
	count := make([]int, c.Partitions+1)
	for _, m := range c.on {
		count[m.partition] += m.count
	}
	var out []int
	for p := range int(c.Partitions) {
		out = append(out, p+1)
	}
	slices.SortStableFunc(out, func(a, b int) int { return cmp.Compare(count[a], count[b]) })
	return out
}

// better reports whether a ranks above b. A cluster group prefers its own nodes, then those that fit the most
// instances. A partition prefers its own nodes, so that the others remain for other partitions.
func (c *Group) better(a, b *candidate, want *Request) bool {
	if c.Strategy == fsm.PlaceCluster || c.Strategy == fsm.PlacePartition {
		if there := c.on[a.ID].count > 0; there != (c.on[b.ID].count > 0) {
			return there
		}
	}
	if c.Strategy == fsm.PlaceCluster {
		if more := cmp.Compare(a.capacityFor(want), b.capacityFor(want)); more != 0 {
			return more > 0
		}
	}
	return hasMoreFree(a, b)
}

// capacityFor returns how many instances fit on the node.
func (r *candidate) capacityFor(want *Request) int64 {
	return min(int64(r.vcpus/max(want.VCPUs, 1)), r.memory/max(want.Memory, 1))
}

// conflict returns why the group excludes a node, or "".
func (c *Group) conflict(node fsm.NodeID) string {
	there := c.on[node]
	switch {
	case c.permits(there, c.partition):
		return ""
	case c.Strategy == fsm.PlacePartition:
		return fmt.Sprintf("hosts partition %d of the placement group %s, but the instance belongs to partition %d",
			there.partition, c.Name, c.partition)
	}
	return fmt.Sprintf("hosts %s, and the placement group %s requires separate nodes", there.one, c.Name)
}
