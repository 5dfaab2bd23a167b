package fsm

import "time"

// LeaseTime is the default and the minimum of how long a node acts for its instances without having seen the state anew.
const LeaseTime = 10 * time.Second

// HostLease is the promise of a node to act for its instances only while it has seen, a short time ago, that the cluster does not count it as
// absent. So other nodes may start its instances once an absence is older than that time, without reaching the node. A node without a record
// has promised nothing.
type HostLease struct {
	Meta
	Node   NodeID `cbor:"1,keyasint"`
	Absent bool   `cbor:"2,keyasint,omitempty"`
	// For is how long the node may go on after its absence was recorded, in ms. A node that stops properly says so itself. 0: LeaseTime.
	For int64 `cbor:"3,keyasint,omitempty"`
	// Terms let single guests outlast the node's lease. They are nil before level 3.
	Terms *LeaseTerms `cbor:"4,keyasint,omitempty"`
	// Revoked tells the witnesses of an absent node's guests to grant no more leases.
	Revoked bool `cbor:"5,keyasint,omitempty"`
}

// HostLeases has at most one record for each member, and for each former member whose guests had witnesses.
var HostLeases = NewTable(Schema[NodeID, HostLease]{Name: "host-lease"})

// Lasts returns how long another node must wait, from when it has seen the absence, until the absent one certainly acts no more. Clocks need
// only run at about the same speed.
func (x HostLease) Lasts() time.Duration {
	d := max(time.Duration(x.For)*time.Millisecond, x.Terms.Duration())
	return d + d/8
}

// GrantLasts is like Lasts, for a lease that a witness has granted.
func (x HostLease) GrantLasts() time.Duration { return HostLease{Terms: x.Terms}.Lasts() }

// IsAbsent reports whether the cluster counts a node as absent.
func IsAbsent(v *View, node NodeID) bool {
	x, _ := HostLeases.Get(v, node)
	return x.Absent
}

// PresentMembers returns the members that do not count as absent. For many nodes it is quicker than asking for each.
func PresentMembers(v *View) map[NodeID]bool {
	present := map[NodeID]bool{}
	for id := range v.scan(Members.Name, nil, nil) {
		present[NodeID(id)] = true
	}
	for id, x := range HostLeases.Scan(v, "") {
		if x.Absent {
			delete(present, id)
		}
	}
	return present
}

// dropMember removes what the cluster has recorded of a node.
func dropMember(w *Writer, node NodeID) {
	Members.Delete(w, node)
	if x, _ := HostLeases.Get(&w.View, node); x.Terms != nil && len(x.Terms.Witnesses) > 0 {
		HostLeases.Put(w, node, HostLease{Node: node, Absent: true, Terms: x.Terms, Revoked: true}) // a takeover needs them
		return
	}
	HostLeases.Delete(w, node)
}

// RescueInstance starts an instance of an absent node on another one. The instance keeps everything, as after a reboot. The proposer knows that the
// absent node does not act for the instance any more.
type RescueInstance struct {
	ID       InstanceID     `cbor:"1,keyasint"`
	Boot     uint64         `cbor:"2,keyasint"`
	From     NodeID         `cbor:"3,keyasint"`
	Absence  uint64         `cbor:"4,keyasint,omitempty"` // Rev of the node's lease; 0: it is no member any more
	Node     NodeID         `cbor:"5,keyasint"`
	Capacity []NodeCapacity `cbor:"6,keyasint"`
	Now      int64          `cbor:"7,keyasint"` // Unix ms
}

// Check refuses an instance that has been started or moved meanwhile, and one whose node is back (ErrConflict), an instance that is not
// supposed to run (ErrInvalid with its state), and a full node (ErrLimit).
func (c *RescueInstance) Check(v *View) error {
	i, ok := Instances.Get(v, c.ID)
	if !ok || i.Boot != c.Boot || i.Node != c.From {
		return RefuseID(ErrConflict, c.ID)
	}
	if i.State != InstancePending && i.State != InstanceRunning {
		return i.refuse(ErrInvalid)
	}
	if from, _ := HostLeases.Get(v, c.From); from.Rev != c.Absence || !from.Absent && Members.Has(v, c.From) {
		return RefuseID(ErrConflict, c.From)
	}
	if !Members.Has(v, c.Node) || c.Node == c.From {
		return RefuseID(ErrConflict, c.Node)
	}
	i.Node = c.Node
	return checkCapacity(v, c.Capacity, i)
}

// Record also completes pending attachments and detachments, because the guest that they waited for is gone.
func (c *RescueInstance) Record(w *Writer) {
	i, _ := Instances.Get(&w.View, c.ID)
	use(w, i, -1)
	i.Node, i.Accel = c.Node, ""
	use(w, i, 1)
	Recoveries.Put(w, c.ID, Recovery{})
	settleVolumes(w, i)
	settleInterfaces(w, i.ID)
	startAgain(w, i, c.Now)
}
