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

// AssociateVpcCidrBlock adds a range to a VPC: an IPv4 range that the request names, or an IPv6 range.
func (s *Service) AssociateVpcCidrBlock(ctx context.Context, c *principal.Caller, in *sdk.AssociateVpcCidrBlockInput) (*sdk.AssociateVpcCidrBlockOutput, error) {
	if err := base.Constants(nil).Supports(in, "VpcId", "CidrBlock", "AmazonProvidedIpv6CidrBlock", "Ipv6CidrBlockNetworkBorderGroup"); err != nil {
		return nil, err
	}
	id, err := base.RequiredID("vpc", "vpcId", in.VpcId)
	if err != nil {
		return nil, err
	}
	six, group, err := s.sixAsked(in.AmazonProvidedIpv6CidrBlock, in.Ipv6CidrBlockNetworkBorderGroup)
	if err != nil {
		return nil, err
	}
	if six && aws.ToString(in.CidrBlock) != "" {
		return nil, base.Bad(base.CodeCombination, "The parameter cidrBlock cannot be used with the parameter amazonProvidedIpv6CidrBlock")
	}
	var cidr netip.Prefix
	if !six {
		if cidr, err = block(in.CidrBlock, "InvalidVpc.Range"); err != nil {
			return nil, err
		}
	}
	var added fsm.VPCBlock
	err = s.change(ctx, nil, func(d *fsm.Draft) error {
		vpc, err := owned(d, c, fsm.VPCs, fsm.VPCID(id))
		if err != nil {
			return err
		}
		if !six {
			added, err = s.addBlock(d, &vpc, cidr)
		} else if added, err = s.addSix(d, &vpc, group); err == nil && len(vpc.Six) == 1 {
			err = s.admitSix(d, vpc.ID)
		}
		fsm.VPCs.Save(d, vpc.ID, vpc)
		return err
	})
	if err != nil {
		return nil, err
	}
	s.Changed(ctx, c, "VPC CIDR block associated", "vpc", id, "cidr", added.CIDR)
	out := &sdk.AssociateVpcCidrBlockOutput{VpcId: aws.String(id)}
	out.CidrBlockAssociation, out.Ipv6CidrBlockAssociation = s.eitherOut(added, types.VpcCidrBlockStateCodeAssociating)
	return out, nil
}

// addBlock gives a VPC another IPv4 range.
func (s *Service) addBlock(d *fsm.Draft, vpc *fsm.VPC, cidr netip.Prefix) (added fsm.VPCBlock, err error) {
	for _, have := range vpc.CIDRs() {
		if p, err := netip.ParsePrefix(have); err != nil || p.Overlaps(cidr) {
			return added, base.Bad("InvalidVpc.Range", "The CIDR '%s' conflicts with %s, which is already associated with the VPC.", cidr, have)
		}
	}
	if len(vpc.Blocks)+1 >= maxBlocks {
		return added, base.Bad("CidrLimitExceeded", "The maximum number of CIDR blocks per VPC has been reached: %d.", maxBlocks)
	}
	id, err := s.NewID("vpc-cidr-assoc")
	if err != nil {
		return added, err
	}
	added = fsm.VPCBlock{ID: id, CIDR: cidr.String()}
	vpc.Blocks = append(slices.Clone(vpc.Blocks), added)
	return added, apartFromPeers(d, *vpc)
}

// eitherOut returns a range in the one of the two forms that is for its kind of address.
func (s *Service) eitherOut(b fsm.VPCBlock, state types.VpcCidrBlockStateCode) (*types.VpcCidrBlockAssociation, *types.VpcIpv6CidrBlockAssociation) {
	if isSix(b.CIDR) {
		six := s.sixBlockOut(b, state)
		return nil, &six
	}
	four := blockOut(b, state)
	return &four, nil
}

func blockOut(b fsm.VPCBlock, state types.VpcCidrBlockStateCode) types.VpcCidrBlockAssociation {
	return types.VpcCidrBlockAssociation{
		AssociationId: aws.String(b.ID), CidrBlock: aws.String(b.CIDR), CidrBlockState: &types.VpcCidrBlockState{State: state},
	}
}

// DisassociateVpcCidrBlock removes a range from a VPC, which keeps its first IPv4 range.
func (s *Service) DisassociateVpcCidrBlock(ctx context.Context, c *principal.Caller, in *sdk.DisassociateVpcCidrBlockInput) (*sdk.DisassociateVpcCidrBlockOutput, error) {
	id := aws.ToString(in.AssociationId)
	if id == "" {
		return nil, base.Missing("associationId")
	}
	var gone fsm.VPCBlock
	var from fsm.VPC
	err := s.change(ctx, nil, func(d *fsm.Draft) (err error) {
		if from, gone, err = withoutBlock(d, c, id); err != nil {
			return err
		}
		if err := unusedBlock(d, from.ID, gone); err != nil {
			return err
		}
		fsm.VPCs.Save(d, from.ID, from)
		return nil
	})
	if err != nil {
		return nil, err
	}
	s.Changed(ctx, c, "VPC CIDR block disassociated", "vpc", from.ID, "cidr", gone.CIDR)
	out := &sdk.DisassociateVpcCidrBlockOutput{VpcId: aws.String(string(from.ID))}
	out.CidrBlockAssociation, out.Ipv6CidrBlockAssociation = s.eitherOut(gone, types.VpcCidrBlockStateCodeDisassociating)
	return out, nil
}

// withoutBlock finds the VPC of the caller that has an association, and returns it without that range.
func withoutBlock(d *fsm.Draft, c *principal.Caller, association string) (vpc fsm.VPC, gone fsm.VPCBlock, err error) {
	for _, vpc := range fsm.VPCs.ReadBy(d, fsm.ByAccount, c.Account) {
		if (vpcRow{VPC: vpc}).association() == association {
			return vpc, gone, base.Bad("OperationNotPermitted", "The vpc CIDR block with association ID %s may not be disassociated. It is the primary IPv4 CIDR block of the VPC", association)
		}
		for _, list := range []*[]fsm.VPCBlock{&vpc.Blocks, &vpc.Six} {
			if at := slices.IndexFunc(*list, func(b fsm.VPCBlock) bool { return b.ID == association }); at >= 0 {
				gone = (*list)[at]
				*list = slices.Delete(slices.Clone(*list), at, at+1)
				return vpc, gone, nil
			}
		}
	}
	return vpc, gone, base.Bad("InvalidVpcCidrBlockAssociationID.NotFound", "The vpc CIDR block with association ID %s does not exist", association)
}

// unusedBlock refuses to remove a range that a subnet has a part of.
func unusedBlock(d *fsm.Draft, vpc fsm.VPCID, gone fsm.VPCBlock) error {
	whole, err := netip.ParsePrefix(gone.CIDR)
	if err != nil {
		return err
	}
	for _, subnet := range fsm.Subnets.ReadBy(d, fsm.ByVPC, string(vpc)) {
		if p, err := netip.ParsePrefix(subnet.CIDR); err != nil || whole.Overlaps(p) {
			return base.Bad("DependencyViolation", "The vpc CIDR block with association ID %s is in use by the subnet %s", gone.ID, subnet.ID)
		}
		if subnet.Six == nil {
			continue
		}
		if p, err := netip.ParsePrefix(subnet.Six.CIDR); err != nil || whole.Overlaps(p) {
			return base.Bad("InvalidCidrBlock.InUse", "The vpc %s currently has a subnet within CIDR block %s: %s", vpc, gone.CIDR, subnet.ID)
		}
	}
	return nil
}
