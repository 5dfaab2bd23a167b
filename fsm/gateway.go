package fsm

// InternetGatewayID is "igw-…".
type InternetGatewayID string

// InternetGateway connects a VPC with everything outside of the cluster. Route tables lead to it.
type InternetGateway struct {
	Meta
	ID      InternetGatewayID `cbor:"1,keyasint"`
	Account AccountID         `cbor:"2,keyasint"`
	VPC     VPCID             `cbor:"3,keyasint,omitempty"` // that it is attached to
	Given   bool              `cbor:"4,keyasint,omitempty"` // it came with a default VPC
}

// InternetGateways are the internet gateways of all accounts.
var InternetGateways = NewTable(Schema[InternetGatewayID, InternetGateway]{
	Name: "internet-gateway", Owner: func(x *InternetGateway) AccountID { return x.Account }, Given: func(x *InternetGateway) bool { return x.Given },
	Is: Resource{
		Type: "internet-gateway", Prefix: "igw", Service: "ec2", Trail: "AWS::EC2::InternetGateway", Quota: "internet-gateways", Limit: 100,
		Event: "Internet Gateway", Needs: []string{"vpc"},
	},
	Indexes: []TableIndex[InternetGateway]{{ByVPC, func(x *InternetGateway) []string { return Under(x.VPC) }}},
})

// EgressGatewayID is "eigw-…".
type EgressGatewayID string

// EgressGateway lets instances of a VPC open connections to IPv6 addresses outside, and nobody outside open one to them.
type EgressGateway struct {
	Meta
	ID      EgressGatewayID `cbor:"1,keyasint"`
	Account AccountID       `cbor:"2,keyasint"`
	VPC     VPCID           `cbor:"3,keyasint"`
}

// EgressGateways is the table of egress-only internet gateways.
var EgressGateways = NewTable(Schema[EgressGatewayID, EgressGateway]{
	Name: "egress-gateway", Owner: func(x *EgressGateway) AccountID { return x.Account },
	Is: Resource{
		Type: "egress-only-internet-gateway", Prefix: "eigw", Service: "ec2", Trail: "AWS::EC2::EgressOnlyInternetGateway",
		Quota: "egress-only-internet-gateways", Limit: 100, Event: "Egress-Only Internet Gateway", Needs: []string{"vpc"},
	},
	Indexes: []TableIndex[EgressGateway]{{ByVPC, func(x *EgressGateway) []string { return Under(x.VPC) }}},
})

// VPNGatewayID is "vgw-…".
type VPNGatewayID string

// VPNGateway is a virtual private gateway. Hive has no VPN connections, so it carries no traffic.
type VPNGateway struct {
	Meta
	ID      VPNGatewayID `cbor:"1,keyasint"`
	Account AccountID    `cbor:"2,keyasint"`
	VPC     VPCID        `cbor:"3,keyasint,omitempty"` // empty while detached
	ASN     int64        `cbor:"4,keyasint"`
	Zone    string       `cbor:"5,keyasint,omitempty"`
}

// VPNGateways has the virtual private gateways of all accounts.
var VPNGateways = NewTable(Schema[VPNGatewayID, VPNGateway]{
	Name: "vpn-gateway", Owner: func(x *VPNGateway) AccountID { return x.Account },
	Is: Resource{
		Type: "vpn-gateway", Prefix: "vgw", Service: "ec2", Trail: "AWS::EC2::VPNGateway",
		Quota: "vpn-gateways", Limit: 100, Event: "Virtual Private Gateway", Needs: []string{"vpc"},
	},
	Indexes: []TableIndex[VPNGateway]{{ByVPC, func(x *VPNGateway) []string { return Under(x.VPC) }}},
})
