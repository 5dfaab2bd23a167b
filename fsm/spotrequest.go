package fsm

// SpotRequestID is the id of a Spot Instance request: "sir-…".
type SpotRequestID string

// States of a Spot Instance request, as EC2 names them.
const (
	SpotOpen      = "open"     // it waits for an instance
	SpotActive    = "active"   // its instance runs
	SpotDisabled  = "disabled" // its instance is stopped
	SpotClosed    = "closed"
	SpotCancelled = "cancelled"
)

// SpotRequest is a request for one Spot Instance.
type SpotRequest struct {
	Meta
	ID         SpotRequestID `cbor:"1,keyasint"`
	Account    AccountID     `cbor:"2,keyasint"`
	State      string        `cbor:"3,keyasint"`
	Status     Reason        `cbor:"4,keyasint,omitzero"`   // why it has no instance; zero if State says enough
	Instance   InstanceID    `cbor:"5,keyasint,omitempty"`  // the latest one
	Launch     []byte        `cbor:"6,keyasint"`            // the input of RunInstances for its instance, in JSON
	Persistent bool          `cbor:"7,keyasint,omitempty"`  // it opens again when its instance is terminated
	Created    int64         `cbor:"8,keyasint"`            // Unix ms
	Changed    int64         `cbor:"9,keyasint"`            // Unix ms
	ValidFrom  int64         `cbor:"10,keyasint,omitempty"` // Unix ms
	ValidUntil int64         `cbor:"11,keyasint,omitempty"` // Unix ms; 0: it does not expire

	// The following are only reported back.
	MaxPrice     string `cbor:"12,keyasint,omitempty"`
	Interruption string `cbor:"13,keyasint,omitempty"`
	LaunchGroup  string `cbor:"14,keyasint,omitempty"`
}

// SpotRequests is the table of Spot Instance requests.
var SpotRequests = NewTable(Schema[SpotRequestID, SpotRequest]{
	Name: "spot-request", Owner: func(x *SpotRequest) AccountID { return x.Account },
	Is: Resource{
		Type: "spot-instances-request", Prefix: "sir", Service: "ec2", Trail: "AWS::EC2::SpotInstanceRequest",
		Quota: "spot-instance-requests", Limit: 20_000, Needs: []string{"instance"},
	},
	Indexes: []TableIndex[SpotRequest]{{ByState, func(x *SpotRequest) []string { return Under(x.State) }}},
})

// checkSpotRequests refuses requests that have changed since their Rev (ErrConflict), and new ones beyond the quota
// (ErrLimit). The Rev of a new request is 0.
func checkSpotRequests(v *View, requests []SpotRequest) error {
	var added int64
	for _, x := range requests {
		have, exists := SpotRequests.Get(v, x.ID)
		if have.Rev != x.Rev {
			return RefuseID(ErrConflict, x.ID)
		}
		if !exists {
			added++
		}
	}
	if added == 0 {
		return nil
	}
	return checkQuota(v, requests[0].Account, SpotRequests.Is.Quota, added)
}

// updateSpotRequest makes the state of a request follow that of its instance.
func updateSpotRequest(w *Writer, i *Instance) {
	if i.SpotRequest == "" {
		return
	}
	x, ok := SpotRequests.Get(&w.View, i.SpotRequest)
	if !ok || x.Instance != i.ID || x.State == SpotCancelled {
		return
	}
	state := SpotActive
	switch {
	case i.State == InstanceStopped:
		state = SpotDisabled
	case i.State == InstanceTerminated && x.Persistent:
		state = SpotOpen
	case i.State == InstanceTerminated:
		state = SpotClosed
	}
	if state != x.State {
		x.State, x.Changed = state, i.Changed
		SpotRequests.Put(w, x.ID, x)
	}
}
