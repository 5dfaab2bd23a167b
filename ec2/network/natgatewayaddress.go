package network

import (
	"context"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/awsd/auth/principal"
	"hive/ec2/base"
	"hive/fsm"
)

// grow gives a NAT gateway's interface more secondary addresses, and returns the interface with them, for the caller to save.
func (s *Service) grow(d *fsm.Draft, r natRow, named []string, more int) (nic fsm.Interface, added []string, err error) {
	nic, _ = fsm.Interfaces.Read(d, r.Interface)
	if len(nic.Addresses())+len(named)+more > MaxAddresses {
		return nic, nil, errAddressLimit(MaxAddresses)
	}
	subnet, _ := fsm.Subnets.Read(d, r.Subnet)
	if added, err = moveAddresses(d, &nic, subnet, named, false); err != nil {
		return nic, nil, err
	}
	free, err := s.freeAddresses(d, subnet, added, more)
	added = append(added, free...)
	nic.Secondary = append(slices.Clone(nic.Secondary), added...)
	return nic, added, err
}

// AssociateNatGatewayAddress gives a public NAT gateway further Elastic IP addresses, each with a private address.
func (s *Service) AssociateNatGatewayAddress(
	ctx context.Context, c *principal.Caller, in *sdk.AssociateNatGatewayAddressInput,
) (*sdk.AssociateNatGatewayAddressOutput, error) {
	if err := base.Constants(nil).Supports(in, "AllocationIds", "NatGatewayId", "PrivateIpAddresses"); err != nil {
		return nil, err
	}
	if len(in.AllocationIds) == 0 {
		return nil, base.Missing("allocationIds")
	}
	if err := base.CheckIDs("eipalloc", in.AllocationIds); err != nil {
		return nil, err
	}
	more, err := privateFor(in.AllocationIds, in.PrivateIpAddresses)
	if err != nil {
		return nil, err
	}
	out := &sdk.AssociateNatGatewayAddressOutput{NatGatewayId: in.NatGatewayId}
	return out, s.changeNAT(ctx, c, in.NatGatewayId, in.DryRun, func(d *fsm.Draft, r natRow) error {
		if r.Private {
			return errConnectivity(r, types.ConnectivityTypePublic)
		}
		if len(r.addresses)+len(in.AllocationIds) > maxPublic {
			return base.Bad("AddressLimitExceeded", "A NAT gateway can have at most %d Elastic IP addresses. %s has %d.", maxPublic, r.ID, len(r.addresses))
		}
		nic, private, err := s.grow(d, r, in.PrivateIpAddresses, more)
		if err != nil {
			return err
		}
		var added []fsm.NATAddress
		for i, id := range in.AllocationIds {
			a, err := s.giveElastic(d, c, nic, id, private[i])
			if err != nil {
				return err
			}
			added = append(added, a)
		}
		fsm.Interfaces.Save(d, nic.ID, nic)
		out.NatGatewayAddresses = r.addressesOut(types.NatGatewayAddressStatusAssociating, added)
		return oneNode(d.View(), added)
	})
}

func errConnectivity(r natRow, needs types.ConnectivityType) error {
	return base.Bad(base.CodeUnsupported, "The operation requires a NAT gateway with the connectivity type %s. %s has a different type.", needs, r.ID)
}

// DisassociateNatGatewayAddress takes secondary Elastic IP addresses from a public NAT gateway, and their private addresses with them.
func (s *Service) DisassociateNatGatewayAddress(
	ctx context.Context, c *principal.Caller, in *sdk.DisassociateNatGatewayAddressInput,
) (*sdk.DisassociateNatGatewayAddressOutput, error) {
	if err := base.Constants(nil).Supports(in, "AssociationIds", "NatGatewayId"); err != nil {
		return nil, err
	}
	if len(in.AssociationIds) == 0 {
		return nil, base.Missing("associationIds")
	}
	out := &sdk.DisassociateNatGatewayAddressOutput{NatGatewayId: in.NatGatewayId}
	return out, s.changeNAT(ctx, c, in.NatGatewayId, in.DryRun, func(d *fsm.Draft, r natRow) error {
		if r.Private {
			return errConnectivity(r, types.ConnectivityTypePublic)
		}
		gone, err := r.shrink(d, in.AssociationIds, func(a fsm.NATAddress) string { return a.Association }, func(id string) error {
			return base.Bad("InvalidAssociationID.NotFound", "The association ID '%s' does not exist", id)
		})
		out.NatGatewayAddresses = r.addressesOut(types.NatGatewayAddressStatusDisassociating, gone)
		return err
	})
}

// shrink takes the secondary addresses with these names from the gateway's interface.
func (r natRow) shrink(d *fsm.Draft, names []string, name func(fsm.NATAddress) string, missing func(string) error) (gone []fsm.NATAddress, err error) {
	nic, _ := fsm.Interfaces.Read(d, r.Interface)
	for _, n := range names {
		i := slices.IndexFunc(r.addresses, func(a fsm.NATAddress) bool { return name(a) == n })
		switch {
		case i < 0:
			return nil, missing(n)
		case i == 0:
			return nil, base.Invalid("%s is the primary address of %s and cannot be removed.", n, r.ID)
		}
		gone = append(gone, r.addresses[i])
		nic.Secondary = without(nic.Secondary, r.addresses[i].Private)
	}
	fsm.Interfaces.Save(d, nic.ID, nic)
	return gone, nil
}

// AssignPrivateNatGatewayAddress gives a private NAT gateway further private addresses.
func (s *Service) AssignPrivateNatGatewayAddress(
	ctx context.Context, c *principal.Caller, in *sdk.AssignPrivateNatGatewayAddressInput,
) (*sdk.AssignPrivateNatGatewayAddressOutput, error) {
	more := int(aws.ToInt32(in.PrivateIpAddressCount))
	switch {
	case more < 0:
		return nil, base.Invalid("Value (%d) for parameter privateIpAddressCount is invalid.", more)
	case more > 0 && len(in.PrivateIpAddresses) > 0:
		return nil, base.Bad(base.CodeCombination, "Only one of 'privateIpAddressCount' or 'privateIpAddresses' can be specified")
	case more == 0 && len(in.PrivateIpAddresses) == 0:
		more = 1
	}
	out := &sdk.AssignPrivateNatGatewayAddressOutput{NatGatewayId: in.NatGatewayId}
	return out, s.changeNAT(ctx, c, in.NatGatewayId, in.DryRun, func(d *fsm.Draft, r natRow) error {
		if !r.Private {
			return errConnectivity(r, types.ConnectivityTypePrivate)
		}
		nic, private, err := s.grow(d, r, in.PrivateIpAddresses, more)
		if err != nil {
			return err
		}
		fsm.Interfaces.Save(d, nic.ID, nic)
		var added []fsm.NATAddress
		for _, a := range private {
			added = append(added, fsm.NATAddress{Private: a})
		}
		out.NatGatewayAddresses = r.addressesOut(types.NatGatewayAddressStatusAssigning, added)
		return nil
	})
}

// UnassignPrivateNatGatewayAddress takes secondary addresses from a private NAT gateway.
func (s *Service) UnassignPrivateNatGatewayAddress(
	ctx context.Context, c *principal.Caller, in *sdk.UnassignPrivateNatGatewayAddressInput,
) (*sdk.UnassignPrivateNatGatewayAddressOutput, error) {
	if err := base.Constants(nil).Supports(in, "NatGatewayId", "PrivateIpAddresses"); err != nil {
		return nil, err
	}
	if len(in.PrivateIpAddresses) == 0 {
		return nil, base.Missing("privateIpAddresses")
	}
	out := &sdk.UnassignPrivateNatGatewayAddressOutput{NatGatewayId: in.NatGatewayId}
	return out, s.changeNAT(ctx, c, in.NatGatewayId, in.DryRun, func(d *fsm.Draft, r natRow) error {
		if !r.Private {
			return errConnectivity(r, types.ConnectivityTypePrivate)
		}
		gone, err := r.shrink(d, in.PrivateIpAddresses, func(a fsm.NATAddress) string { return a.Private }, func(a string) error {
			return base.Invalid("Value (%s) for parameter privateIpAddresses is invalid. It is not an address of %s.", a, r.ID)
		})
		out.NatGatewayAddresses = r.addressesOut(types.NatGatewayAddressStatusUnassigning, gone)
		return err
	})
}
