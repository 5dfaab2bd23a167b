package fsm

import (
	"slices"
	"strings"
)

// RouteTableID is the id of a route table: "rtb-…".
type RouteTableID string

// RouteTable says where packets leave the subnets that are associated with it. The routes to the VPC's own ranges follow from the VPC,
// so the record holds them only if they lead to an interface.
type RouteTable struct {
	Meta
	ID           RouteTableID            `cbor:"1,keyasint"`
	Account      AccountID               `cbor:"2,keyasint"`
	VPC          VPCID                   `cbor:"3,keyasint"`
	Associations []RouteTableAssociation `cbor:"4,keyasint,omitempty"`
	Routes       []Route                 `cbor:"5,keyasint,omitempty"`
	Propagating  VPNGatewayID            `cbor:"6,keyasint,omitempty"`
}

// Route sends packets for a destination to a target.
type Route struct {
	To     string `cbor:"1,keyasint"` // netip.Prefix, or the id of a prefix list
	Target string `cbor:"2,keyasint"` // the id of a gateway
}

// RouteTableAssociation is one use of a route table.
type RouteTableAssociation struct {
	ID      string            `cbor:"1,keyasint"`           // "rtbassoc-…"
	Main    bool              `cbor:"2,keyasint,omitempty"` // for all subnets of the VPC that have no association of their own
	Subnet  SubnetID          `cbor:"3,keyasint,omitempty"`
	Gateway InternetGatewayID `cbor:"4,keyasint,omitempty"` // for packets that come in through the gateway
}

// OfGateway tells whether the table is that of an internet gateway. Its routes are for what comes in, and lead to interfaces of the VPC.
func (x *RouteTable) OfGateway() bool {
	return slices.ContainsFunc(x.Associations, func(a RouteTableAssociation) bool { return a.Gateway != "" })
}

// IsMain tells whether the table is the main route table of its VPC.
func (x *RouteTable) IsMain() bool {
	for _, a := range x.Associations {
		if a.Main {
			return true
		}
	}
	return false
}

// RouteTables is the table of route tables.
var RouteTables = NewTable(Schema[RouteTableID, RouteTable]{
	Name: "route-table", Owner: func(x *RouteTable) AccountID { return x.Account }, Given: (*RouteTable).IsMain, InEveryVPC: mainRouteTable,
	Is: Resource{
		Type: "route-table", Prefix: "rtb", Service: "ec2", Trail: "AWS::EC2::RouteTable", Quota: "route-tables", Limit: 5_000,
		Event: "Route Table", Needs: []string{"vpc"},
	},
	Indexes: []TableIndex[RouteTable]{
		{ByVPC, func(x *RouteTable) []string { return Under(x.VPC) }},
		{BySubnet, func(x *RouteTable) (out []string) {
			for _, a := range x.Associations {
				out = append(out, string(a.Subnet))
			}
			return out
		}},
		{ByPrefixList, func(x *RouteTable) (out []string) {
			for _, r := range x.Routes {
				if r.IsPrefixList() {
					out = append(out, r.To)
				}
			}
			return out
		}},
	},
})

func mainRouteTable(vpc *VPC, id string) RouteTable {
	return RouteTable{
		ID: RouteTableID(id), Account: vpc.Account, VPC: vpc.ID,
		Associations: []RouteTableAssociation{{ID: "rtbassoc-" + strings.TrimPrefix(id, "rtb-"), Main: true}},
	}
}

// RouteTableOf returns the route table of a subnet: its own, or else the main one of its VPC. It has a route for each range of a prefix
// list.
func RouteTableOf(v *View, x Subnet) (RouteTable, bool) {
	for _, t := range RouteTables.By(v, BySubnet, string(x.ID)) {
		return t.spread(v), true
	}
	for _, t := range RouteTables.By(v, ByVPC, string(x.VPC)) {
		if t.IsMain() {
			return t.spread(v), true
		}
	}
	return RouteTable{}, false
}

// spread replaces routes to prefix lists by routes to their ranges. As in AWS, a route to a range itself comes first. The routes to
// endpoints stay, because every VPC has the addresses of services.
func (x RouteTable) spread(v *View) RouteTable {
	if !slices.ContainsFunc(x.Routes, Route.IsPrefixList) {
		return x
	}
	var out []Route
	for _, r := range x.Routes {
		if !r.IsPrefixList() || strings.HasPrefix(r.Target, Endpoints.Is.Prefix+"-") {
			out = append(out, r)
		}
	}
	for _, r := range x.Routes {
		if slices.Contains(out, r) {
			continue
		}
		list, _ := PrefixListOf(v, x.Account, PrefixListID(r.To))
		for _, e := range list.Entries {
			if !slices.ContainsFunc(out, func(have Route) bool { return have.To == e.CIDR }) {
				out = append(out, Route{To: e.CIDR, Target: r.Target})
			}
		}
	}
	x.Routes = out
	return x
}
