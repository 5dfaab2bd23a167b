package fsm

// NATGatewayID is the id of a NAT gateway: "nat-…".
type NATGatewayID string

// NATGateway sends what instances of private subnets send out under addresses of its own. Its interface has the private addresses, and
// Addresses says which public ones belong to them. The node that does the work is not recorded: it follows from who is alive.
type NATGateway struct {
	Meta
	ID        NATGatewayID `cbor:"1,keyasint"`
	Account   AccountID    `cbor:"2,keyasint"`
	VPC       VPCID        `cbor:"3,keyasint"`
	Subnet    SubnetID     `cbor:"4,keyasint"`
	Interface InterfaceID  `cbor:"5,keyasint"`
	Private   bool         `cbor:"6,keyasint,omitempty"` // it has no public address
	Created   int64        `cbor:"7,keyasint"`           // Unix ms
	// Deleted is set when the gateway is deleted. The record stays for a while, so that clients can see what became of it.
	Deleted int64 `cbor:"8,keyasint,omitempty"` // Unix ms
	// Had are the addresses at the time of deletion.
	Had []NATAddress `cbor:"9,keyasint,omitempty"`
}

// NATAddress is an address of a NAT gateway.
type NATAddress struct {
	Private     string    `cbor:"1,keyasint"`
	Public      string    `cbor:"2,keyasint,omitempty"`
	Allocation  AddressID `cbor:"3,keyasint,omitempty"`
	Association string    `cbor:"4,keyasint,omitempty"`
}

// NATGateways are the NAT gateways of all accounts. Only those that exist are listed by their VPC and subnet.
var NATGateways = NewTable(Schema[NATGatewayID, NATGateway]{
	Name: "nat-gateway", Owner: func(x *NATGateway) AccountID { return x.Account }, Given: func(x *NATGateway) bool { return x.Deleted != 0 },
	Is: Resource{
		Type: "natgateway", Prefix: "nat", Service: "ec2", Trail: "AWS::EC2::NatGateway", Quota: "nat-gateways", Limit: 1_000,
		Event: "NAT Gateway", Needs: []string{"subnet", "network-interface", "elastic-ip"},
	},
	Indexes: []TableIndex[NATGateway]{
		{ByVPC, func(x *NATGateway) []string {
			if x.Deleted != 0 {
				return Under("")
			}
			return Under(x.VPC)
		}},
		{BySubnet, func(x *NATGateway) []string {
			if x.Deleted != 0 {
				return nil
			}
			return Under(x.Subnet)
		}},
	},
})

// NATAddressesOf returns the addresses of a NAT gateway, the primary one first.
func NATAddressesOf(v *View, x NATGateway) (out []NATAddress) {
	if x.Deleted != 0 {
		return x.Had
	}
	nic, _ := Interfaces.Get(v, x.Interface)
	public := map[string]Address{}
	for _, a := range Addresses.By(v, ByInterface, string(x.Interface)) {
		public[a.Private] = a
	}
	for _, private := range nic.Addresses() {
		a := public[private]
		out = append(out, NATAddress{Private: private, Public: a.Public, Allocation: a.ID, Association: a.Association})
	}
	return out
}
