package fsm

// FleetID is the id of an EC2 Fleet: "fleet-…".
type FleetID string

// Fleet is an EC2 Fleet of type instant: a request and what it has launched.
type Fleet struct {
	Meta
	ID       FleetID       `cbor:"1,keyasint"`
	Account  AccountID     `cbor:"2,keyasint"`
	Request  []byte        `cbor:"3,keyasint"` // the input of CreateFleet, in JSON
	Created  int64         `cbor:"4,keyasint"` // Unix ms
	Launches []FleetLaunch `cbor:"5,keyasint,omitempty"`
	Complete bool          `cbor:"6,keyasint,omitempty"` // it launches nothing more
	Deleted  bool          `cbor:"7,keyasint,omitempty"` // its instances are to be terminated
}

// FleetLaunch is the result of one attempt to launch instances for a fleet.
type FleetLaunch struct {
	Config    int          `cbor:"1,keyasint,omitempty"` // index in the request's LaunchTemplateConfigs
	Override  int          `cbor:"2,keyasint,omitempty"` // index in its Overrides, if it has any
	Type      string       `cbor:"3,keyasint"`
	Spot      bool         `cbor:"4,keyasint,omitempty"`
	Zone      string       `cbor:"5,keyasint,omitempty"`
	Instances []InstanceID `cbor:"6,keyasint,omitempty"`
	Error     Reason       `cbor:"7,keyasint,omitzero"`
}

// Fleets is the table of EC2 Fleets.
var Fleets = NewTable(Schema[FleetID, Fleet]{
	Name: "fleet", Owner: func(x *Fleet) AccountID { return x.Account },
	Is: Resource{
		Type: "fleet", Prefix: "fleet", Service: "ec2", Trail: "AWS::EC2::EC2Fleet", Quota: "fleets", Limit: 10_000,
	},
})

// checkFleet refuses a fleet that is gone or has changed since its Rev (ErrConflict).
func checkFleet(v *View, x *Fleet) error {
	if x == nil {
		return nil
	}
	if have, ok := Fleets.Get(v, x.ID); !ok || have.Rev != x.Rev {
		return RefuseID(ErrConflict, x.ID)
	}
	return nil
}
