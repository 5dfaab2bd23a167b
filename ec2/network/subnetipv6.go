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

// sixSubnetBits is the length of a subnet's IPv6 range.
const sixSubnetBits = 64

// sixSubnet returns the IPv6 range that a request gives a subnet.
func sixSubnet(text string) (netip.Prefix, error) {
	p, err := netip.ParsePrefix(text)
	if err != nil || !p.Addr().Is6() || p.Bits() != sixSubnetBits || p != p.Masked() {
		return p, base.Invalid("invalid value for parameter ipv6-cidr-block: %s", text)
	}
	return p, nil
}

// newSixSubnet returns the association of a subnet in a zone with an IPv6 range. The range must lie in one of the VPC's, and no other subnet
// may have it.
func (s *Service) newSixSubnet(d *fsm.Draft, vpc fsm.VPC, zone string, cidr netip.Prefix) (*fsm.VPCBlock, error) {
	around := slices.IndexFunc(vpc.Six, func(b fsm.VPCBlock) bool {
		whole, err := netip.ParsePrefix(b.CIDR)
		return err == nil && whole.Contains(cidr.Addr())
	})
	if around < 0 {
		return nil, base.Bad("InvalidSubnet.Range", "The CIDR '%s' is invalid.", cidr)
	}
	if only := vpc.Six[around].Zone; only != "" && only != zone {
		return nil, base.Invalid("Value (%s) for parameter ipv6CidrBlock is invalid. The range is for subnets in %s.", cidr, only)
	}
	for _, x := range fsm.Subnets.ReadBy(d, fsm.ByVPC, string(vpc.ID)) {
		if x.Six != nil && x.Six.CIDR == cidr.String() {
			return nil, base.Bad("InvalidSubnet.Conflict", "The CIDR '%s' conflicts with another subnet", cidr)
		}
	}
	id, err := s.NewID("subnet-cidr-assoc")
	return &fsm.VPCBlock{ID: id, CIDR: cidr.String()}, err
}

func sixSubnetOut(b fsm.VPCBlock, state types.SubnetCidrBlockStateCode) types.SubnetIpv6CidrBlockAssociation {
	return types.SubnetIpv6CidrBlockAssociation{
		AssociationId: aws.String(b.ID), IpSource: types.IpSourceAmazon, Ipv6AddressAttribute: sixAttribute(b), Ipv6CidrBlock: aws.String(b.CIDR),
		Ipv6CidrBlockState: &types.SubnetCidrBlockState{State: state},
	}
}

// AssociateSubnetCidrBlock gives a subnet its IPv6 range.
func (s *Service) AssociateSubnetCidrBlock(ctx context.Context, c *principal.Caller, in *sdk.AssociateSubnetCidrBlockInput) (*sdk.AssociateSubnetCidrBlockOutput, error) {
	if err := base.Constants(nil).Supports(in, "SubnetId", "Ipv6CidrBlock"); err != nil {
		return nil, err
	}
	id, err := base.RequiredID("subnet", "subnetId", in.SubnetId)
	if err != nil {
		return nil, err
	}
	if aws.ToString(in.Ipv6CidrBlock) == "" {
		return nil, base.Missing("ipv6CidrBlock")
	}
	cidr, err := sixSubnet(*in.Ipv6CidrBlock)
	if err != nil {
		return nil, err
	}
	var x fsm.Subnet
	err = s.change(ctx, nil, func(d *fsm.Draft) (err error) {
		if x, err = owned(d, c, fsm.Subnets, fsm.SubnetID(id)); err != nil {
			return err
		}
		if x.Six != nil {
			return base.Bad("CidrLimitExceeded", "The subnet '%s' already has an IPv6 CIDR block: %s.", id, x.Six.CIDR)
		}
		vpc, _ := fsm.VPCs.Read(d, x.VPC)
		x.Six, err = s.newSixSubnet(d, vpc, x.Zone, cidr)
		fsm.Subnets.Save(d, x.ID, x)
		return err
	})
	if err != nil {
		return nil, err
	}
	s.Changed(ctx, c, "subnet IPv6 CIDR block associated", "subnet", id, "cidr", x.Six.CIDR)
	out := sixSubnetOut(*x.Six, types.SubnetCidrBlockStateCodeAssociating)
	return &sdk.AssociateSubnetCidrBlockOutput{Ipv6CidrBlockAssociation: &out, SubnetId: aws.String(id)}, nil
}

// DisassociateSubnetCidrBlock takes the IPv6 range from a subnet whose interfaces have no address of it.
func (s *Service) DisassociateSubnetCidrBlock(ctx context.Context, c *principal.Caller, in *sdk.DisassociateSubnetCidrBlockInput) (*sdk.DisassociateSubnetCidrBlockOutput, error) {
	id := aws.ToString(in.AssociationId)
	if id == "" {
		return nil, base.Missing("associationId")
	}
	var gone fsm.VPCBlock
	var from fsm.Subnet
	err := s.change(ctx, nil, func(d *fsm.Draft) error {
		from = fsm.Subnet{}
		for _, x := range fsm.Subnets.ReadBy(d, fsm.ByAccount, c.Account) {
			if x.Six != nil && x.Six.ID == id {
				from, gone = x, *x.Six
			}
		}
		if from.ID == "" {
			return base.Bad("InvalidSubnetCidrBlockAssociationID.NotFound", "The subnet CIDR block with association ID %s does not exist", id)
		}
		if from.SixOnCreate {
			return base.Bad("InvalidCidrBlock.InUse", "The subnet IPv6 CIDR block with association ID %s may not be disassociated, because its subnet has assign-ipv6-address-on-creation set to true.", id)
		}
		if user := usesSix(d, from.ID); user != "" {
			return base.Bad("InvalidCidrBlock.InUse", "The subnet IPv6 CIDR block with association ID %s is in use by %s", id, user)
		}
		from.Six = nil
		fsm.Subnets.Save(d, from.ID, from)
		return nil
	})
	if err != nil {
		return nil, err
	}
	s.Changed(ctx, c, "subnet IPv6 CIDR block disassociated", "subnet", from.ID, "cidr", gone.CIDR)
	out := sixSubnetOut(gone, types.SubnetCidrBlockStateCodeDisassociating)
	return &sdk.DisassociateSubnetCidrBlockOutput{Ipv6CidrBlockAssociation: &out, SubnetId: aws.String(string(from.ID))}, nil
}

// usesSix returns the id of an interface or a reservation that has a part of a subnet's IPv6 range, or "".
func usesSix(d *fsm.Draft, subnet fsm.SubnetID) string {
	for id, n := range fsm.Interfaces.ReadBy(d, fsm.BySubnet, string(subnet)) {
		if len(n.HeldSix()) > 0 {
			return string(id)
		}
	}
	for id, x := range fsm.SubnetReservations.ReadBy(d, fsm.BySubnet, string(subnet)) {
		if isSix(x.CIDR) {
			return string(id)
		}
	}
	return ""
}
