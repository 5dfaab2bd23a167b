package ec2

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"

	"hive/ec2/base"
	"hive/fsm"
)

// spot is the node of an instance, its partition if its placement group has some, and the capacity reservation whose room it gets.
type spot struct {
	NodeInfo
	gpus        int // that the node has for the type
	partition   int
	reservation fsm.CapacityReservationID
}

// mates are the instances of a placement group on one node. All of them are in the same partition, if the group has partitions.
type mates struct {
	partition, count int
	one              fsm.InstanceID // any of them
}

// company is the placement group that an instance is to have, with those of its instances that run. The zero value is no group.
type company struct {
	fsm.PlacementGroup
	on        map[fsm.NodeID]mates
	partition int // the only one that will do; 0: any
}

// companyOf reads a placement group. An instance is not in its own company.
func companyOf(v *fsm.View, id fsm.PlacementGroupID, partition int, self fsm.InstanceID) company {
	if id == "" {
		return company{}
	}
	x, _ := fsm.PlacementGroups.Get(v, id)
	c := company{PlacementGroup: x, on: map[fsm.NodeID]mates{}, partition: partition}
	for _, i := range fsm.Instances.By(v, fsm.ByPlacementGroup, string(id)) {
		if i.Runs() && i.ID != self {
			c.on[i.Node] = mates{i.Partition, c.on[i.Node].count + 1, i.ID}
		}
	}
	return c
}

// groupAsked is the placement group that a request names, by its id or by its name.
type groupAsked struct {
	id, name  string
	partition *int32
}

// check refuses a form that names no one group.
func (g groupAsked) check() error {
	switch {
	case g.id != "" && g.name != "":
		return base.Bad(base.CodeCombination, "The parameter groupName cannot be used with the parameter groupId")
	case g.id != "":
		return base.CheckID("pg", g.id)
	case g.name == "" && g.partition != nil:
		return base.Bad(base.CodeCombination, "The parameter partitionNumber can be used only with a placement group")
	}
	return nil
}

// company reads the placement group for a new instance, or for one that moves into it.
func (g groupAsked) company(v *fsm.View, owner fsm.AccountID, self fsm.InstanceID) (company, error) {
	if g.id == "" && g.name == "" {
		return company{}, nil
	}
	x, ok := fsm.PlacementGroupNamed(v, owner, g.name)
	if g.id != "" {
		x, ok = fsm.PlacementGroups.Get(v, fsm.PlacementGroupID(g.id))
	}
	if !ok || x.Account != owner {
		return company{}, errNoPlacementGroup(cmp.Or(g.id, g.name))
	}
	if n := g.partition; n != nil && (x.Strategy != fsm.PlacePartition || *n < 1 || *n > x.Partitions) {
		return company{}, base.Invalid("Value (%d) for parameter partitionNumber is invalid. The placement group '%s' has %d partitions.", *n, x.Name, x.Partitions)
	}
	return companyOf(v, x.ID, int(aws.ToInt32(g.partition)), self), nil
}

// errCapacity is the error when no node that is left has room.
func (c *company) errCapacity(typ string) error {
	return base.Short("InsufficientInstanceCapacity", "We currently do not have sufficient %s capacity to launch all of the additional requested instances into Placement Group '%s'. "+
		"Its strategy is %s: terminate or stop instances, or add a node.", typ, c.Name, c.Strategy)
}

// permits tells whether an instance in a partition may be on a node where the group has these instances.
func (c *company) permits(there mates, partition int) bool {
	return there.count == 0 || c.Strategy == fsm.PlaceCluster || c.Strategy == fsm.PlacePartition && there.partition == partition
}

// partitions are those that an instance can be in, the emptiest first: 0 alone if the group has none.
func (c *company) partitions() []int {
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

// better tells whether a node suits an instance better than another. A cluster fills the nodes that it has, then those that hold most of
// it. A partition fills the nodes that it has, so that the others stay free for other partitions.
func (c *company) better(a, b *room, want *demand) bool {
	if c.Strategy == fsm.PlaceCluster || c.Strategy == fsm.PlacePartition {
		if there := c.on[a.ID].count > 0; there != (c.on[b.ID].count > 0) {
			return there
		}
	}
	if c.Strategy == fsm.PlaceCluster {
		if more := cmp.Compare(a.holds(want), b.holds(want)); more != 0 {
			return more > 0
		}
	}
	return roomier(a, b)
}

// holds is how many instances have room on the node.
func (r *room) holds(want *demand) int64 {
	return min(int64(r.vcpus/max(want.vcpus, 1)), r.memory/max(want.memory, 1))
}

// parts is why a node with instances of the group cannot have another one, or "".
func (c *company) parts(node fsm.NodeID) string {
	there := c.on[node]
	switch {
	case c.permits(there, c.partition):
		return ""
	case c.Strategy == fsm.PlacePartition:
		return fmt.Sprintf("has partition %d of the placement group %s, and the instance belongs to partition %d", there.partition, c.Name, c.partition)
	}
	return fmt.Sprintf("has %s, from which the placement group %s keeps the instance apart", there.one, c.Name)
}

// confineCluster leaves only the zone of a cluster placement group's instances. self is an instance that moves into the group.
func confineCluster(v *fsm.View, group fsm.PlacementGroup, self fsm.InstanceID, zones []string) ([]string, error) {
	if group.Strategy != fsm.PlaceCluster {
		return zones, nil
	}
	for _, i := range fsm.Instances.By(v, fsm.ByPlacementGroup, string(group.ID)) {
		switch {
		case i.ID == self || i.State == fsm.InstanceTerminated:
		case slices.Contains(zones, i.Zone):
			return []string{i.Zone}, nil
		default:
			return nil, base.Bad("InvalidPlacementGroup.InUse", "The placement group '%s' is in use in another availability zone: %s", group.Name, i.Zone)
		}
	}
	return zones, nil
}
