package fsm

import (
	"cmp"
	"net/netip"
	"strings"
)

// EndpointID is the id of a VPC endpoint: "vpce-…".
type EndpointID string

// Endpoint is a VPC's own way to a service. A gateway endpoint is the target of routes, and an interface endpoint has an interface in
// each of its subnets, whose Manager it is.
type Endpoint struct {
	Meta
	ID      EndpointID `cbor:"1,keyasint"`
	Account AccountID  `cbor:"2,keyasint"`
	VPC     VPCID      `cbor:"3,keyasint"`
	Service string     `cbor:"4,keyasint"` // "s3"
	Gateway bool       `cbor:"5,keyasint,omitempty"`
	Policy  string     `cbor:"6,keyasint,omitempty"` // JSON; "" permits everything
	Names   bool       `cbor:"7,keyasint,omitempty"` // the service's own names lead to the interfaces
	Created int64      `cbor:"8,keyasint"`           // Unix ms
	// Groups are the security groups of the interfaces.
	Groups []SecurityGroupID `cbor:"9,keyasint,omitempty"`
	// Versions has the versions of IP by which the interfaces lead to the service, and Records those of the addresses that its names have.
	// Without Records, they are the same.
	Versions string `cbor:"10,keyasint,omitempty"` // "": OnlyFour
	Records  string `cbor:"11,keyasint,omitempty"`
	// InboundOnly replaces Names if private DNS is only for inbound Resolver endpoints. The VPC's own instances then
	// keep using the gateway endpoint.
	InboundOnly bool `cbor:"12,keyasint,omitempty"`
}

// Endpoints is the table of VPC endpoints.
var Endpoints = NewTable(Schema[EndpointID, Endpoint]{
	Name: "vpc-endpoint", Owner: func(x *Endpoint) AccountID { return x.Account },
	Is: Resource{
		Type: "vpc-endpoint", Prefix: "vpce", Service: "ec2", Trail: "AWS::EC2::VPCEndpoint", Quota: "vpc-endpoints", Limit: 1_000,
		Event: "VPC Endpoint", Needs: []string{"vpc", "security-group", "network-interface"},
	},
	Indexes: []TableIndex[Endpoint]{{ByVPC, func(x *Endpoint) []string { return Under(x.VPC) }}},
})

// APIDomain resolves to the AWS API in every VPC, and so does every name below it: ec2.aws.internal, BUCKET.s3.aws.internal.
const APIDomain = "aws.internal"

// Versions of IP that an endpoint has, as AWS names them.
const (
	OnlyFour  = "ipv4"
	OnlySix   = "ipv6"
	DualStack = "dualstack"
)

// Answers tells whether the endpoint leads to the service by a version of IP.
func (x *Endpoint) Answers(six bool) bool { return answers(x.Versions, six) }

// Resolves tells whether the endpoint's names have addresses of a version of IP.
func (x *Endpoint) Resolves(six bool) bool {
	return answers(cmp.Or(x.Records, x.Versions), six) && x.Answers(six)
}

func answers(versions string, six bool) bool {
	return versions == DualStack || six == (versions == OnlySix)
}

// OwnName returns the name that leads to the interfaces of an endpoint. It is one label below APIDomain, which certificates have.
func (x *Endpoint) OwnName() string { return string(x.ID) + "-" + x.Service + "." + APIDomain }

// ServiceName returns the name of a service in every VPC.
func (x *Endpoint) ServiceName() string { return x.Service + "." + APIDomain }

// InterfacesOfEndpoint returns the interfaces of an endpoint in order of id.
func InterfacesOfEndpoint(v *View, x Endpoint) (out []Interface) {
	for _, n := range Interfaces.By(v, ByVPC, string(x.VPC)) {
		if n.Manager == string(x.ID) {
			out = append(out, n)
		}
	}
	return out
}

// EndpointFor returns the endpoint by which an address of a VPC uses a service, if there is one: an interface endpoint that has the
// service's names, or else the gateway endpoint to which the address's subnet has a route.
func EndpointFor(v *View, vpc VPCID, from netip.Addr, service string) (Endpoint, bool) {
	gateways := map[string]Endpoint{}
	for id, x := range Endpoints.By(v, ByVPC, string(vpc)) {
		if x.Service != service {
			continue
		}
		if x.Names {
			return x, true
		}
		gateways[string(id)] = x
	}
	if len(gateways) == 0 {
		return Endpoint{}, false
	}
	for _, subnet := range Subnets.By(v, ByVPC, string(vpc)) {
		if !subnet.Contains(from) {
			continue
		}
		table, _ := RouteTableOf(v, subnet)
		for _, r := range table.Routes {
			if x, ok := gateways[r.Target]; ok {
				return x, true
			}
		}
	}
	return Endpoint{}, false
}

// IsPrefixList tells whether a route's destination is a prefix list.
func (r Route) IsPrefixList() bool { return strings.HasPrefix(r.To, "pl-") }
