package ec2

import (
	"cmp"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"

	"hive/ec2/base"
	"hive/ec2/scheduler"
	"hive/fsm"
)

// groupRef is the placement group that a request names, by its id or by its name.
type groupRef struct {
	id, name  string
	partition *int32
}

// check refuses a form that names no one group.
func (g groupRef) check() error {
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

// resolve reads the placement group for a new instance, or for one that moves into it.
func (g groupRef) resolve(v *fsm.View, owner fsm.AccountID, self fsm.InstanceID) (scheduler.Group, error) {
	if g.id == "" && g.name == "" {
		return scheduler.Group{}, nil
	}
	x, ok := fsm.PlacementGroupNamed(v, owner, g.name)
	if g.id != "" {
		x, ok = fsm.PlacementGroups.Get(v, fsm.PlacementGroupID(g.id))
	}
	if !ok || x.Account != owner {
		return scheduler.Group{}, errNoPlacementGroup(cmp.Or(g.id, g.name))
	}
	if n := g.partition; n != nil && (x.Strategy != fsm.PlacePartition || *n < 1 || *n > x.Partitions) {
		return scheduler.Group{}, base.Invalid("Value (%d) for parameter partitionNumber is invalid. The placement group '%s' has %d partitions.", *n, x.Name, x.Partitions)
	}
	return scheduler.GroupOf(v, x.ID, int(aws.ToInt32(g.partition)), self), nil
}

// errGroupCapacity is the error when no node that a placement group permits has capacity.
func errGroupCapacity(c scheduler.Group, typ string) error {
	return base.Short("InsufficientInstanceCapacity", "We currently do not have sufficient %s capacity to launch all of the additional requested instances into Placement Group '%s'. "+
		"Its strategy is %s: terminate or stop instances, or add a node.", typ, c.Name, c.Strategy)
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
