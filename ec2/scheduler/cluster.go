package scheduler

import (
	"slices"
	"time"

	"hive/fsm"
)

// Cluster is what the scheduler knows besides the state.
type Cluster struct {
	Nodes func() []Node // all members, as gossip reports them
	// OtherZones reports whether an instance may restart in another zone if its own has no capacity.
	OtherZones func() bool
}

// TrackDown updates down, which maps the members that are not alive to the time when that was first seen.
func (c Cluster) TrackDown(v *fsm.View, down map[fsm.NodeID]time.Time, now time.Time) {
	alive := map[fsm.NodeID]bool{}
	for _, n := range c.Nodes() {
		alive[n.ID] = n.Alive
	}
	for id := range fsm.Members.Scan(v, "") {
		if alive[id] {
			delete(down, id)
		} else if _, ok := down[id]; !ok {
			down[id] = now
		}
	}
}

// Pin returns the placement of an instance on a node that the caller has checked with Explain.
func (c Cluster) Pin(v *fsm.View, i fsm.Instance, id fsm.NodeID) Placement {
	n := c.Node(id)
	return Placement{Node: n, Zone: i.Zone, gpus: gpusFor(v, i).of(n)}
}

// Node returns a node. One that gossip does not know is not alive.
func (c Cluster) Node(id fsm.NodeID) Node {
	for _, n := range c.Nodes() {
		if n.ID == id {
			return n
		}
	}
	return Node{ID: id}
}

// All returns all members, with their virtual zones.
func (c Cluster) All(v *fsm.View) []Node {
	out, virtual := slices.Clone(c.Nodes()), fsm.VirtualZones(v)
	for i := range out {
		out[i].VirtualZones = virtual
	}
	return out
}

// mayLeaveZone reports whether an instance can run in another zone if its own has no capacity. An instance of a former
// virtual zone can, until it has moved there: otherwise the zone's first node would take away its failover targets.
func (c Cluster) mayLeaveZone(v *fsm.View, i fsm.Instance) bool {
	host, ok := fsm.Members.Get(v, i.Node)
	return c.OtherZones() || fsm.InAnyZone(v, i.Interface) ||
		ok && host.Zone != i.Zone && slices.Contains(fsm.ConfiguredZones(v), i.Zone)
}

// Members returns the members that are not recorded as absent.
func (c Cluster) Members(v *fsm.View) []Node {
	present := fsm.PresentMembers(v)
	return slices.DeleteFunc(c.All(v), func(n Node) bool { return !present[n.ID] })
}

// MembersFor returns the members that can host these interfaces. An Elastic IP address may be bound to one node.
func (c Cluster) MembersFor(v *fsm.View, nics []fsm.InterfaceID) []Node {
	out := c.Members(v)
	for _, id := range nics {
		if node := fsm.NodeOfInterface(v, id); node != "" {
			out = slices.DeleteFunc(out, func(n Node) bool { return n.ID != node })
		}
	}
	return out
}

// Reschedule chooses a node for an existing instance, except those in without. The result is empty if none fits.
func (c Cluster) Reschedule(v *fsm.View, i fsm.Instance, without ...fsm.NodeID) []Placement {
	return c.reschedule(v, i, RequestFor(v, i), without...)
}

// MigrationTarget is Reschedule for a guest that keeps running.
func (c Cluster) MigrationTarget(v *fsm.View, i fsm.Instance) []Placement {
	want := RequestFor(v, i)
	want.emulated = i.Accel == "tcg"
	return c.reschedule(v, i, want, i.Node)
}

func (c Cluster) reschedule(v *fsm.View, i fsm.Instance, want Request, without ...fsm.NodeID) []Placement {
	used := func(id fsm.NodeID) fsm.NodeUse { return fsm.UseOf(v, id) }
	nodes := slices.DeleteFunc(c.MembersFor(v, InterfaceIDs(fsm.InterfacesOf(v, i.ID))), func(n Node) bool {
		return slices.Contains(without, n.ID)
	})
	want.Zones, want.Group = []string{i.Zone}, GroupOf(v, i.PlacementGroup, i.Partition, i.ID)
	if !i.Runs() { // a running instance keeps its reservation
		want.Reservations = ReservationsFor(v, i)
	}
	chosen := Place(nodes, used, want, 1)
	if len(chosen) == 0 && c.mayLeaveZone(v, i) {
		for _, n := range nodes {
			want.Zones = append(want.Zones, n.Zone)
		}
		chosen = Place(nodes, used, want, 1)
	}
	return chosen
}

func InterfaceIDs(nics []fsm.Interface) (out []fsm.InterfaceID) {
	for _, n := range nics {
		out = append(out, n.ID)
	}
	return out
}
