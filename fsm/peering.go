package fsm

import "time"

// PeeringID is the id of a VPC peering connection: "pcx-…".
type PeeringID string

// States of peering connections. A pending one has PeeringExpired from its expiry on, without a change of its record.
const (
	PeeringPending  = "pending-acceptance"
	PeeringActive   = "active"
	PeeringFailed   = "failed"
	PeeringRejected = "rejected"
	PeeringDeleted  = "deleted"
	PeeringExpired  = "expired"
)

// peeringLife is how long a request can be accepted.
const peeringLife = 7 * 24 * time.Hour

// Peering connects two VPCs, which may belong to different accounts.
type Peering struct {
	Meta
	ID        PeeringID   `cbor:"1,keyasint"`
	Requester PeeringSide `cbor:"2,keyasint"`
	Accepter  PeeringSide `cbor:"3,keyasint"`
	State     string      `cbor:"4,keyasint"`
	Created   int64       `cbor:"5,keyasint"`           // Unix ms
	Ended     int64       `cbor:"6,keyasint,omitempty"` // Unix ms; when it failed, or was rejected or deleted
	EndedBy   AccountID   `cbor:"7,keyasint,omitempty"` // who has deleted it
}

// PeeringSide is one of the two VPCs of a peering connection.
type PeeringSide struct {
	Account AccountID `cbor:"1,keyasint"`
	VPC     VPCID     `cbor:"2,keyasint"`
	Names   bool      `cbor:"3,keyasint,omitempty"` // the other VPC can resolve the names of its instances
}

// Sides returns the side of a VPC and the other one.
func (x *Peering) Sides(of VPCID) (own, other PeeringSide) {
	if x.Requester.VPC == of {
		return x.Requester, x.Accepter
	}
	return x.Accepter, x.Requester
}

// Expires returns when a pending request ends, in Unix ms.
func (x *Peering) Expires() int64 { return x.Created + peeringLife.Milliseconds() }

// StateAt returns the state at a time in Unix ms.
func (x *Peering) StateAt(now int64) string {
	if x.State == PeeringPending && now >= x.Expires() {
		return PeeringExpired
	}
	return x.State
}

// Shown tells whether an account sees the connection at a time in Unix ms. As in AWS, one that has ended stays visible for two hours to
// the account that knows already, and for two days to the other one.
func (x *Peering) Shown(to AccountID, now int64) bool {
	const soon, late = 2 * time.Hour, 2 * 24 * time.Hour
	requester := to == x.Requester.Account
	if !requester && to != x.Accepter.Account {
		return false
	}
	since, visible := x.Ended, soon
	switch x.StateAt(now) {
	case PeeringPending, PeeringActive:
		return true
	case PeeringFailed:
		if !requester {
			return false
		}
	case PeeringExpired:
		since, visible = x.Expires(), late
	case PeeringRejected:
		if requester {
			visible = late
		}
	case PeeringDeleted:
		if to != x.EndedBy {
			visible = late
		}
	}
	return now < since+visible.Milliseconds()
}

// Peerings is the table of peering connections. They belong to the account that has asked for them.
var Peerings = NewTable(Schema[PeeringID, Peering]{
	Name: "vpc-peering-connection", Owner: func(x *Peering) AccountID { return x.Requester.Account },
	Guest: func(_ *View, x *Peering, who AccountID) bool { return x.Accepter.Account == who },
	Is: Resource{
		Type: "vpc-peering-connection", Prefix: "pcx", Service: "ec2", Trail: "AWS::EC2::VPCPeeringConnection", Quota: "vpc-peering-connections",
		Limit: 1_000, Event: "VPC Peering Connection", Needs: []string{"vpc"},
	},
	Indexes: []TableIndex[Peering]{
		// Only an active connection is in the way of a VPC's deletion.
		{ByVPC, func(x *Peering) []string {
			if x.State != PeeringActive {
				return nil
			}
			return Under(x.Requester.VPC, x.Accepter.VPC)
		}},
		{ByAccepter, func(x *Peering) []string { return Under(x.Accepter.Account) }},
	},
})

// PeeringBetween returns the active connection of two VPCs, if they have one.
func PeeringBetween(v *View, a, b VPCID) (Peering, bool) {
	for _, x := range Peerings.By(v, ByVPC, string(a)) {
		if _, other := x.Sides(a); other.VPC == b {
			return x, true
		}
	}
	return Peering{}, false
}

// endPeerings removes the connections of a VPC that is removed with its account.
func endPeerings(w *Writer, vpc VPCID) {
	var gone []PeeringID
	for id := range Peerings.By(&w.View, ByVPC, string(vpc)) {
		gone = append(gone, id)
	}
	for _, id := range gone {
		Peerings.Delete(w, id)
	}
}
