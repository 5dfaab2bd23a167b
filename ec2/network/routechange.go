package network

import (
	"context"
	"net/netip"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/awsd/auth/principal"
	"hive/ec2/base"
	"hive/fsm"
)

func associated() *types.RouteTableAssociationState {
	return &types.RouteTableAssociationState{State: types.RouteTableAssociationStateCodeAssociated}
}

// CreateRouteTable makes a route table that no subnet uses yet.
func (s *Service) CreateRouteTable(ctx context.Context, c *principal.Caller, in *sdk.CreateRouteTableInput) (*sdk.CreateRouteTableOutput, error) {
	id, err := base.RequiredID("vpc", "vpcId", in.VpcId)
	if err != nil {
		return nil, err
	}
	tags, err := base.SpecifiedTags(in.TagSpecifications, types.ResourceTypeRouteTable)
	if err != nil {
		return nil, err
	}
	token, err := s.Steps.Once(c, in, s.Clock())
	if err != nil {
		return nil, err
	}
	var made routeTableRow
	err = s.change(ctx, in.DryRun, func(d *fsm.Draft) error {
		if ids, err := s.Steps.Made(d.View(), token); err != nil || ids != nil {
			if err == nil {
				x, _ := fsm.RouteTables.Get(d.View(), fsm.RouteTableID(ids[0]))
				made = routeTableRow{x, fsm.TagsOf(d.View(), ids[0]), routesOf(d.View(), x)}
			}
			return err
		}
		vpc, err := owned(d, c, fsm.VPCs, fsm.VPCID(id))
		if err != nil {
			return err
		}
		name, err := s.NewID("rtb")
		x := fsm.RouteTable{ID: fsm.RouteTableID(name), Account: vpc.Account, VPC: vpc.ID}
		made = routeTableRow{x, tags[types.ResourceTypeRouteTable], routesOf(d.View(), x)}
		fsm.RouteTables.Save(d, x.ID, x)
		d.Tag(x.Account, name, made.tags)
		d.Once(token, name)
		return err
	})
	if err != nil {
		return nil, err
	}
	out := made.out()
	return &sdk.CreateRouteTableOutput{RouteTable: &out, ClientToken: in.ClientToken}, nil
}

// DeleteRouteTable deletes a route table that no subnet uses.
func (s *Service) DeleteRouteTable(ctx context.Context, c *principal.Caller, in *sdk.DeleteRouteTableInput) (*sdk.DeleteRouteTableOutput, error) {
	return &sdk.DeleteRouteTableOutput{}, s.changeTable(ctx, c, in.RouteTableId, in.DryRun, func(d *fsm.Draft, x *fsm.RouteTable) error {
		if len(x.Associations) > 0 {
			return base.Bad("DependencyViolation", "The routeTable '%s' has dependencies and cannot be deleted. It still has the association %s.", x.ID, x.Associations[0].ID)
		}
		fsm.RouteTables.Remove(d, x.ID)
		return nil
	})
}

// changeTable has edit change a route table of the caller. edit records the change itself.
func (s *Service) changeTable(ctx context.Context, c *principal.Caller, table *string, dry *bool, edit func(*fsm.Draft, *fsm.RouteTable) error) error {
	id, err := base.RequiredID("rtb", "routeTableId", table)
	if err != nil {
		return err
	}
	return s.change(ctx, dry, func(d *fsm.Draft) error {
		x, err := owned(d, c, fsm.RouteTables, fsm.RouteTableID(id))
		if err != nil {
			return err
		}
		x.Associations, x.Routes = slices.Clone(x.Associations), slices.Clone(x.Routes)
		return edit(d, &x)
	})
}

// AssociateRouteTable has a subnet or an internet gateway use a route table.
func (s *Service) AssociateRouteTable(ctx context.Context, c *principal.Caller, in *sdk.AssociateRouteTableInput) (*sdk.AssociateRouteTableOutput, error) {
	if err := base.Constants(nil).Supports(in, "RouteTableId", "SubnetId", "GatewayId"); err != nil {
		return nil, err
	}
	var user fsm.RouteTableAssociation
	switch gateway, subnet := aws.ToString(in.GatewayId), aws.ToString(in.SubnetId); {
	case gateway != "" && subnet != "":
		return nil, base.Bad(base.CodeCombination, "The parameter subnetId cannot be used with the parameter gatewayId")
	case gateway != "":
		if err := base.CheckID("igw", gateway); err != nil {
			return nil, err
		}
		user.Gateway = fsm.InternetGatewayID(gateway)
	default:
		if _, err := base.RequiredID("subnet", "subnetId", in.SubnetId); err != nil {
			return nil, err
		}
		user.Subnet = fsm.SubnetID(subnet)
	}
	var assoc string
	err := s.changeTable(ctx, c, in.RouteTableId, in.DryRun, func(d *fsm.Draft, x *fsm.RouteTable) error {
		if err := tableFor(d, c, x, user); err != nil {
			return err
		}
		for _, other := range fsm.RouteTables.ReadBy(d, fsm.ByVPC, string(x.VPC)) {
			i := slices.IndexFunc(other.Associations, func(a fsm.RouteTableAssociation) bool {
				return a.Subnet == user.Subnet && a.Gateway == user.Gateway
			})
			if i < 0 {
				continue
			}
			if assoc = other.Associations[i].ID; other.ID == x.ID {
				return nil
			}
			return base.Bad("Resource.AlreadyAssociated", "the specified association for route table %s conflicts with an existing association", x.ID)
		}
		var err error
		if assoc, err = s.NewID("rtbassoc"); err != nil {
			return err
		}
		user.ID = assoc
		x.Associations = append(x.Associations, user)
		fsm.RouteTables.Save(d, x.ID, *x)
		return nil
	})
	if err != nil {
		return nil, err
	}
	return &sdk.AssociateRouteTableOutput{AssociationId: &assoc, AssociationState: associated()}, nil
}

// tableFor refuses a route table that the subnet or the gateway of an association cannot use.
func tableFor(d *fsm.Draft, c *principal.Caller, x *fsm.RouteTable, user fsm.RouteTableAssociation) error {
	if user.Gateway == "" {
		on, err := owned(d, c, fsm.Subnets, user.Subnet)
		if err == nil && on.VPC != x.VPC {
			err = base.Invalid("route table %s and subnet %s belong to different networks", x.ID, on.ID)
		}
		return err
	}
	g, err := owned(d, c, fsm.InternetGateways, user.Gateway)
	switch {
	case err != nil:
		return err
	case g.VPC != x.VPC:
		return base.Invalid("route table %s and network gateway %s belong to different networks", x.ID, g.ID)
	}
	return fitsGateway(d, x)
}

// association finds the route table that has an association of the caller's account.
func association(d *fsm.Draft, c *principal.Caller, id string) (x fsm.RouteTable, at int, err error) {
	for _, t := range fsm.RouteTables.ReadBy(d, fsm.ByAccount, c.Account) {
		if at = slices.IndexFunc(t.Associations, func(a fsm.RouteTableAssociation) bool { return a.ID == id }); at >= 0 {
			t.Associations = slices.Clone(t.Associations)
			return t, at, nil
		}
	}
	return x, -1, base.Bad("InvalidAssociationID.NotFound", "The association ID '%s' does not exist", id)
}

// DisassociateRouteTable has a subnet use the main route table again, or a gateway none.
func (s *Service) DisassociateRouteTable(ctx context.Context, c *principal.Caller, in *sdk.DisassociateRouteTableInput) (*sdk.DisassociateRouteTableOutput, error) {
	id := aws.ToString(in.AssociationId)
	if id == "" {
		return nil, base.Missing("associationId")
	}
	return &sdk.DisassociateRouteTableOutput{}, s.change(ctx, in.DryRun, func(d *fsm.Draft) error {
		x, at, err := association(d, c, id)
		if err != nil {
			return err
		}
		if x.Associations[at].Main {
			return base.Invalid("cannot disassociate the main route table association %s", id)
		}
		x.Associations = slices.Delete(x.Associations, at, at+1)
		fsm.RouteTables.Save(d, x.ID, x)
		return nil
	})
}

// ReplaceRouteTableAssociation has a subnet use another route table, or makes another one the main route table.
func (s *Service) ReplaceRouteTableAssociation(ctx context.Context, c *principal.Caller, in *sdk.ReplaceRouteTableAssociationInput) (*sdk.ReplaceRouteTableAssociationOutput, error) {
	id := aws.ToString(in.AssociationId)
	if id == "" {
		return nil, base.Missing("associationId")
	}
	made, err := s.NewID("rtbassoc")
	if err != nil {
		return nil, err
	}
	err = s.changeTable(ctx, c, in.RouteTableId, in.DryRun, func(d *fsm.Draft, to *fsm.RouteTable) error {
		from, at, err := association(d, c, id)
		if err != nil {
			return err
		}
		if from.VPC != to.VPC {
			return base.Invalid("route table %s and route table association %s belong to different networks", to.ID, id)
		}
		if from.Associations[at].Gateway != "" {
			if err := fitsGateway(d, to); err != nil {
				return err
			}
		}
		moved := from.Associations[at]
		moved.ID = made
		if from.ID == to.ID {
			to.Associations[at] = moved
			fsm.RouteTables.Save(d, to.ID, *to)
			return nil
		}
		from.Associations = slices.Delete(from.Associations, at, at+1)
		to.Associations = append(to.Associations, moved)
		fsm.RouteTables.Save(d, from.ID, from)
		fsm.RouteTables.Save(d, to.ID, *to)
		return nil
	})
	if err != nil {
		return nil, err
	}
	return &sdk.ReplaceRouteTableAssociationOutput{NewAssociationId: &made, AssociationState: associated()}, nil
}

// place is what a route is for: a range, or else a prefix list.
type place struct {
	netip.Prefix
	list string
}

// String returns the place as a route records it.
func (p place) String() string {
	if p.list != "" {
		return p.list
	}
	return p.Prefix.String()
}

// destination returns what a request's route is for: a range in its canonical form, or a prefix list.
func destination(four, six, list *string) (place, error) {
	given := ""
	for _, x := range []struct {
		name  string
		value *string
	}{{"destinationCidrBlock", four}, {"destinationIpv6CidrBlock", six}, {"destinationPrefixListId", list}} {
		if aws.ToString(x.value) == "" {
			continue
		}
		if given != "" {
			return place{}, base.Bad(base.CodeCombination, "The parameter %s cannot be used with the parameter %s", given, x.name)
		}
		given = x.name
	}
	text := aws.ToString(four) + aws.ToString(six)
	switch given {
	case "":
		return place{}, base.Missing("destinationCidrBlock")
	case "destinationPrefixListId":
		return place{list: *list}, base.CheckID("pl", *list)
	}
	p, err := netip.ParsePrefix(text)
	if err != nil || p.Addr().Is4() != (given == "destinationCidrBlock") {
		return place{}, base.Invalid("Value (%s) for parameter %s is invalid. This is not a valid CIDR block.", text, given)
	}
	return place{Prefix: p.Masked()}, nil
}

// CreateRoute adds a route to a route table.
func (s *Service) CreateRoute(ctx context.Context, c *principal.Caller, in *sdk.CreateRouteInput) (*sdk.CreateRouteOutput, error) {
	if err := base.Constants(nil).Supports(in, routeMembers()...); err != nil {
		return nil, err
	}
	to, err := destination(in.DestinationCidrBlock, in.DestinationIpv6CidrBlock, in.DestinationPrefixListId)
	if err != nil {
		return nil, err
	}
	err = s.changeTable(ctx, c, in.RouteTableId, in.DryRun, func(d *fsm.Draft, x *fsm.RouteTable) error {
		target, err := targetOf(d, c, x, to.Prefix, in)
		if err != nil {
			return err
		}
		vpc, _ := fsm.VPCs.Read(d, x.VPC)
		if routeTo(x, to) >= 0 || slices.Contains(vpc.Ranges(), to.String()) {
			return base.Bad("RouteAlreadyExists", "The route identified by %s already exists.", to)
		}
		if to.list != "" {
			fsm.PrefixLists.Read(d, fsm.PrefixListID(to.list)) // it cannot be deleted meanwhile
			if _, err := usable(d.View(), c, to.list); err != nil {
				return err
			}
		}
		x.Routes = append(x.Routes, fsm.Route{To: to.String(), Target: target})
		if x.OfGateway() {
			if err := fitsGateway(d, x); err != nil {
				return err
			}
		}
		if weighRoutes(d, *x, nil) > maxRoutes {
			return base.Bad("RouteLimitExceeded", "The maximum number of routes per route table has been reached: %d.", maxRoutes)
		}
		fsm.RouteTables.Save(d, x.ID, *x)
		return nil
	})
	return &sdk.CreateRouteOutput{Return: aws.Bool(err == nil)}, err
}

// ReplaceRoute gives a route another target. A route to one of the VPC's own ranges can lead to an interface, and be local again.
func (s *Service) ReplaceRoute(ctx context.Context, c *principal.Caller, in *sdk.ReplaceRouteInput) (*sdk.ReplaceRouteOutput, error) {
	if err := base.Constants(nil).Supports(in, append(routeMembers(), "LocalTarget")...); err != nil {
		return nil, err
	}
	to, err := destination(in.DestinationCidrBlock, in.DestinationIpv6CidrBlock, in.DestinationPrefixListId)
	if err != nil {
		return nil, err
	}
	return &sdk.ReplaceRouteOutput{}, s.changeTable(ctx, c, in.RouteTableId, in.DryRun, func(d *fsm.Draft, x *fsm.RouteTable) error {
		vpc, _ := fsm.VPCs.Read(d, x.VPC)
		at, local := routeTo(x, to), slices.Contains(vpc.Ranges(), to.String())
		if aws.ToBool(in.LocalTarget) {
			if !local {
				return base.Invalid("The route to %s cannot be local: it is not a CIDR block of the VPC.", to)
			}
			x.Routes = slices.DeleteFunc(x.Routes, func(r fsm.Route) bool { return r.To == to.String() })
			fsm.RouteTables.Save(d, x.ID, *x)
			return nil
		}
		target, err := targetOf(d, c, x, to.Prefix, in)
		switch {
		case err != nil:
			return err
		case at < 0 && !local:
			return errNoRoute(x, to)
		case at < 0:
			x.Routes = append(x.Routes, fsm.Route{To: to.String(), Target: target})
		default:
			x.Routes[at].Target = target
		}
		if x.OfGateway() {
			if err := fitsGateway(d, x); err != nil {
				return err
			}
		}
		fsm.RouteTables.Save(d, x.ID, *x)
		return nil
	})
}

func errNoRoute(x *fsm.RouteTable, to place) error {
	if to.list != "" {
		return base.Bad("InvalidRoute.NotFound", "no route with destination-prefix-list-id %s in route table %s", to, x.ID)
	}
	if to.Addr().Is6() {
		return base.Bad("InvalidRoute.NotFound", "no route with destination-ipv6-cidr-block %s in route table %s", to, x.ID)
	}
	return base.Bad("InvalidRoute.NotFound", "no route with destination-cidr-block %s in route table %s", to, x.ID)
}

// routeTo returns the place of the route with exactly that destination, or -1.
func routeTo(x *fsm.RouteTable, to place) int {
	return slices.IndexFunc(x.Routes, func(r fsm.Route) bool { return r.To == to.String() })
}

// DeleteRoute removes a route from a route table.
func (s *Service) DeleteRoute(ctx context.Context, c *principal.Caller, in *sdk.DeleteRouteInput) (*sdk.DeleteRouteOutput, error) {
	if err := base.Constants(nil).Supports(in, "DestinationCidrBlock", "DestinationIpv6CidrBlock", "DestinationPrefixListId", "RouteTableId"); err != nil {
		return nil, err
	}
	to, err := destination(in.DestinationCidrBlock, in.DestinationIpv6CidrBlock, in.DestinationPrefixListId)
	if err != nil {
		return nil, err
	}
	return &sdk.DeleteRouteOutput{}, s.changeTable(ctx, c, in.RouteTableId, in.DryRun, func(d *fsm.Draft, x *fsm.RouteTable) error {
		vpc, _ := fsm.VPCs.Read(d, x.VPC)
		if slices.Contains(vpc.Ranges(), to.String()) {
			return base.Invalid("cannot remove local route %s in route table %s", to, x.ID)
		}
		at := routeTo(x, to)
		if at < 0 {
			return errNoRoute(x, to)
		}
		x.Routes = slices.Delete(x.Routes, at, at+1)
		fsm.RouteTables.Save(d, x.ID, *x)
		return nil
	})
}
