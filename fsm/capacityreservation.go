package fsm

import "slices"

// CapacityReservationID is the id of a capacity reservation: "cr-…".
type CapacityReservationID string

// States of a capacity reservation, as EC2 names them.
const (
	ReservationActive    = "active"
	ReservationCancelled = "cancelled"
	ReservationExpired   = "expired"
)

// CapacityReservation keeps room for instances of a type. Count is the sum of its instances that run and of Free. So its room follows an
// instance that moves to another node, and stays on the node of an instance that ends.
type CapacityReservation struct {
	Meta
	ID           CapacityReservationID `cbor:"1,keyasint"`
	Account      AccountID             `cbor:"2,keyasint"`
	Type         string                `cbor:"3,keyasint"` // "t3.micro"
	VCPUs        int                   `cbor:"4,keyasint"` // of one instance
	Memory       int64                 `cbor:"5,keyasint"` // MiB, of one instance
	Zone         string                `cbor:"6,keyasint"`
	Count        int32                 `cbor:"7,keyasint"` // of instances
	Free         []HeldRoom            `cbor:"8,keyasint,omitempty"`
	Targeted     bool                  `cbor:"9,keyasint,omitempty"` // only instances that name it use it
	State        string                `cbor:"10,keyasint"`
	Created      int64                 `cbor:"11,keyasint"`           // Unix ms
	Ends         int64                 `cbor:"12,keyasint,omitempty"` // Unix ms; 0: when it is cancelled
	EBSOptimized bool                  `cbor:"13,keyasint,omitempty"` // told again, and nothing else
	Ended        int64                 `cbor:"14,keyasint,omitempty"` // Unix ms: since when it is not active
}

// HeldRoom is room for instances on a node, which no instance uses.
type HeldRoom struct {
	Node  NodeID `cbor:"1,keyasint"`
	Count int32  `cbor:"2,keyasint"`
}

// CapacityReservations is the table of capacity reservations. What they hold free counts as used on its node.
var CapacityReservations = NewTable(Schema[CapacityReservationID, CapacityReservation]{
	Name: "capacity-reservation", Watch: watchReservation, Owner: func(x *CapacityReservation) AccountID { return x.Account },
	Is: Resource{
		Type: "capacity-reservation", Prefix: "cr", Service: "ec2", Trail: "AWS::EC2::CapacityReservation", Quota: "capacity-reservations", Limit: 1_000,
		Event: "Capacity Reservation",
	},
	Indexes: []TableIndex[CapacityReservation]{{ByState, func(x *CapacityReservation) []string { return Under(x.State) }}},
})

func watchReservation(w *Writer, _ CapacityReservationID, old, now *CapacityReservation) {
	hold := func(x *CapacityReservation, sign int) {
		if x == nil {
			return
		}
		for _, f := range x.Free {
			use(w, Instance{Node: f.Node, VCPUs: x.VCPUs * int(f.Count), Memory: x.Memory * int64(f.Count)}, sign)
		}
	}
	hold(old, -1)
	hold(now, 1)
}

// FreeOn returns for how many instances room is free on a node.
func (x *CapacityReservation) FreeOn(node NodeID) int32 {
	for _, f := range x.Free {
		if f.Node == node {
			return f.Count
		}
	}
	return 0
}

// Hold changes for how many instances room is free on a node.
func (x *CapacityReservation) Hold(node NodeID, by int32) {
	x.Free = slices.Clone(x.Free)
	i := slices.IndexFunc(x.Free, func(f HeldRoom) bool { return f.Node == node })
	if i < 0 {
		i, x.Free = len(x.Free), append(x.Free, HeldRoom{Node: node})
	}
	if x.Free[i].Count += by; x.Free[i].Count <= 0 {
		x.Free = slices.Delete(x.Free, i, i+1)
	}
}

// UseForDecision is UseOf for a decision that gives away what is left of the node.
func UseForDecision(d *Draft, node NodeID) NodeUse {
	u, _ := nodeUse.Read(d, node)
	return u
}

// takesHeld reports whether an instance that is placed gets the free room of a reservation. One that runs already brings its room along.
func takesHeld(v *View, i Instance) bool {
	if i.CapacityReservation == "" {
		return false
	}
	now, _ := Instances.Get(v, i.ID)
	return !now.Runs()
}

// checkHeld refuses instances for which their reservation has no room on their nodes (ErrConflict).
func checkHeld(v *View, instances []Instance) error {
	type place struct {
		id   CapacityReservationID
		node NodeID
	}
	taken := map[place]int32{}
	for _, i := range instances {
		if !takesHeld(v, i) {
			continue
		}
		at := place{i.CapacityReservation, i.Node}
		taken[at]++
		x, ok := CapacityReservations.Get(v, i.CapacityReservation)
		if !ok || x.Account != i.Account || x.State != ReservationActive || x.VCPUs != i.VCPUs || x.Memory != i.Memory || taken[at] > x.FreeOn(i.Node) {
			return RefuseID(ErrConflict, i.CapacityReservation)
		}
	}
	return nil
}

// takeHeld gives an instance that starts the room that its reservation has on its node.
func takeHeld(w *Writer, i Instance) {
	if x, ok := CapacityReservations.Get(&w.View, i.CapacityReservation); ok && i.CapacityReservation != "" {
		x.Hold(i.Node, -1)
		CapacityReservations.Put(w, x.ID, x)
	}
}

// returnHeld keeps the room of an instance that has ended for the next one of its reservation.
func returnHeld(w *Writer, i *Instance) {
	if i.CapacityReservation == "" {
		return
	}
	if x, ok := CapacityReservations.Get(&w.View, i.CapacityReservation); ok && x.State == ReservationActive {
		x.Hold(i.Node, 1)
		CapacityReservations.Put(w, x.ID, x)
	}
	i.CapacityReservation = ""
}
