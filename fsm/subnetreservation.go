package fsm

// SubnetReservationID is the id of a subnet CIDR reservation: "scr-…".
type SubnetReservationID string

// SubnetReservation keeps a range of a subnet from being given to interfaces that ask for no address in particular.
type SubnetReservation struct {
	Meta
	ID          SubnetReservationID `cbor:"1,keyasint"`
	Account     AccountID           `cbor:"2,keyasint"`
	Subnet      SubnetID            `cbor:"3,keyasint"`
	CIDR        string              `cbor:"4,keyasint"` // netip.Prefix
	Type        string              `cbor:"5,keyasint"` // ReservedForPrefixes, ReservedForRequests
	Description string              `cbor:"6,keyasint,omitempty"`
}

// Types of reservations, as AWS names them.
const (
	ReservedForPrefixes = "prefix"   // interfaces that ask for any prefix get one of the range
	ReservedForRequests = "explicit" // only requests that name an address or a prefix get it
)

// SubnetReservations is the table of subnet CIDR reservations.
var SubnetReservations = NewTable(Schema[SubnetReservationID, SubnetReservation]{
	Name: "subnet-reservation", Owner: func(x *SubnetReservation) AccountID { return x.Account },
	Is: Resource{
		Type: "subnet-cidr-reservation", Prefix: "scr", Service: "ec2", Trail: "AWS::EC2::SubnetCidrReservation", Quota: "subnet-cidr-reservations",
		Limit: 1_000, Event: "Subnet CIDR Reservation", Needs: []string{"subnet"},
	},
	Indexes: []TableIndex[SubnetReservation]{{BySubnet, func(x *SubnetReservation) []string { return Under(x.Subnet) }}},
})
