package fsm

import "slices"

// The volumes of a running instance are given to another node first. If that node cannot open them, they come back, and the guest goes on where
// it was. Only then the instance itself moves, and with it the way of its packets. Multi-attach volumes keep their owner: the
// guest reaches them from any node.

// GiveVolumes returns the decision that makes a node the owner of all volumes of a running instance. It refuses an instance that was started or
// moved meanwhile (ErrConflict), that does not run (ErrInvalid with its state), or whose volumes are just being attached or detached (ErrConflict
// with the volume's id).
func GiveVolumes(v *View, id InstanceID, boot uint64, to NodeID) (Command, error) {
	d := NewDraft(v)
	i, ok := Instances.Read(d, id)
	switch {
	case !ok || i.Boot != boot:
		return nil, RefuseID(ErrConflict, id)
	case i.State != InstanceRunning:
		return nil, i.refuse(ErrInvalid)
	}
	for _, x := range VolumesOf(v, id) {
		if x.Attachment.State != Attached {
			return nil, RefuseID(ErrConflict, x.ID)
		}
		if !x.Multi {
			x.own(to)
			Volumes.Save(d, x.ID, x)
		}
	}
	return d.Command(), nil
}

// MoveInstance records that a running instance goes on on another node, which has its volumes already. With Restart it starts there, after its guest
// was shut down.
type MoveInstance struct {
	ID       InstanceID     `cbor:"1,keyasint"`
	Boot     uint64         `cbor:"2,keyasint"`
	Node     NodeID         `cbor:"3,keyasint"`
	Capacity []NodeCapacity `cbor:"4,keyasint"`
	Restart  int64          `cbor:"5,keyasint,omitempty"` // Unix ms; 0: the guest runs on
}

// Check refuses an instance that was started or moved meanwhile, a node that is absent or no member, and volumes that are not the node's
// (ErrConflict). It refuses an instance that does not run (ErrInvalid with its state), and a full node (ErrLimit).
func (c *MoveInstance) Check(v *View) error {
	i, ok := Instances.Get(v, c.ID)
	switch {
	case !ok || i.Boot != c.Boot || i.Node == c.Node:
		return RefuseID(ErrConflict, c.ID)
	case i.State != InstanceRunning:
		return i.refuse(ErrInvalid)
	case !Members.Has(v, c.Node) || IsAbsent(v, c.Node):
		return RefuseID(ErrConflict, c.Node)
	}
	for _, x := range VolumesOf(v, c.ID) {
		if c.Restart == 0 && (x.Owner != c.Node && !x.Multi || x.Attachment.State != Attached) {
			return RefuseID(ErrConflict, x.ID)
		}
	}
	for _, n := range InterfacesOf(v, c.ID) {
		if c.Restart == 0 && n.State != "" {
			return RefuseID(ErrConflict, n.ID)
		}
	}
	i.Node = c.Node
	return checkCapacity(v, c.Capacity, i)
}

// Record counts the move as a start, so that nothing that the former node still reports concerns the instance.
func (c *MoveInstance) Record(w *Writer) {
	i, _ := Instances.Get(&w.View, c.ID)
	use(w, i, -1)
	i.Node = c.Node
	use(w, i, 1)
	if c.Restart != 0 {
		i.Accel = ""
		Recoveries.Put(w, c.ID, Recovery{}) // nobody waits for this start, so it is retried until it succeeds
		settleVolumes(w, i)
		settleInterfaces(w, i.ID)
		startAgain(w, i, c.Restart)
		return
	}
	i.Boot++
	i.Events = slices.Clone(i.Events)
	for n := range i.Events { // what has happened to the guest goes with it
		if i.Events[n].Boot == c.Boot {
			i.Events[n].Boot = i.Boot
		}
	}
	Instances.Put(w, i.ID, i)
}
