package fsm

// PlacementGroupID is the id of a placement group: "pg-…".
type PlacementGroupID string

// Strategies of placement groups, as EC2 names them.
const (
	PlaceCluster   = "cluster"   // the instances are on as few nodes as possible
	PlaceSpread    = "spread"    // each instance is on a node of its own
	PlacePartition = "partition" // instances of different partitions are on different nodes
)

// PlacementGroup says which instances may share a node.
type PlacementGroup struct {
	Meta
	ID         PlacementGroupID `cbor:"1,keyasint"`
	Account    AccountID        `cbor:"2,keyasint"`
	Name       string           `cbor:"3,keyasint"` // unique in the account
	Strategy   string           `cbor:"4,keyasint"`
	Level      string           `cbor:"5,keyasint,omitempty"` // of PlaceSpread: "rack" or "host", which mean the same here
	Partitions int32            `cbor:"6,keyasint,omitempty"` // of PlacePartition
}

// PlacementGroups is the table of placement groups.
var PlacementGroups = NewTable(Schema[PlacementGroupID, PlacementGroup]{
	Name: "placement-group", Owner: func(x *PlacementGroup) AccountID { return x.Account },
	Is: Resource{
		Type: "placement-group", Prefix: "pg", Service: "ec2", Trail: "AWS::EC2::PlacementGroup", Quota: "placement-groups", Limit: 500,
		Event: "Placement Group",
	},
	Indexes: []TableIndex[PlacementGroup]{{ByName, func(x *PlacementGroup) []string { return []string{string(x.Account) + "/" + x.Name} }}},
})

// PlacementGroupNamed returns an account's placement group of a name.
func PlacementGroupNamed(v *View, account AccountID, name string) (PlacementGroup, bool) {
	for _, x := range PlacementGroups.By(v, ByName, string(account)+"/"+name) {
		return x, true
	}
	return PlacementGroup{}, false
}

// Apart reports whether two instances of the group must be on different nodes.
func (x *PlacementGroup) Apart(a, b Instance) bool {
	return x.Strategy == PlaceSpread || x.Strategy == PlacePartition && a.Partition != b.Partition
}

// checkApart refuses instances that would share a node with one from which their placement group keeps them apart, and instances of a
// group that is gone (ErrConflict).
func checkApart(v *View, instances []Instance) error {
	placed := map[InstanceID]bool{}
	for _, i := range instances {
		placed[i.ID] = true
	}
	for n, i := range instances {
		if i.PlacementGroup == "" {
			continue
		}
		group, ok := PlacementGroups.Get(v, i.PlacementGroup)
		if !ok {
			return RefuseID(ErrConflict, i.PlacementGroup)
		}
		for _, other := range instances[:n] {
			if other.PlacementGroup == i.PlacementGroup && other.Node == i.Node && group.Apart(i, other) {
				return RefuseID(ErrConflict, i.PlacementGroup)
			}
		}
		for _, other := range Instances.By(v, ByPlacementGroup, string(i.PlacementGroup)) {
			if other.Runs() && !placed[other.ID] && other.Node == i.Node && group.Apart(i, other) {
				return RefuseID(ErrConflict, i.PlacementGroup)
			}
		}
	}
	return nil
}
