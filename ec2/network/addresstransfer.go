package network

import (
	"context"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/ec2/base"
	"hive/fsm"
)

// How long an account can accept the transfer of an Elastic IP address, and how long the former owner sees an accepted one.
const (
	transferOffered  = 7 * 24 * time.Hour
	transferAccepted = 14 * 24 * time.Hour
)

func transferOut(x fsm.Address, status types.AddressTransferStatus) *types.AddressTransfer {
	return &types.AddressTransfer{
		AddressTransferStatus: status, AllocationId: aws.String(string(x.ID)), PublicIp: aws.String(x.Public), TransferAccountId: aws.String(string(x.Transfer.To)),
		TransferOfferAcceptedTimestamp: base.Unless0(x.Transfer.Accepted), TransferOfferExpirationTimestamp: base.Time(x.Transfer.Expires),
	}
}

// EnableAddressTransfer offers an address to another account.
func (s *Service) EnableAddressTransfer(ctx context.Context, c *principal.Caller, in *sdk.EnableAddressTransferInput) (*sdk.EnableAddressTransferOutput, error) {
	to := aws.ToString(in.TransferAccountId)
	switch {
	case aws.ToString(in.AllocationId) == "":
		return nil, base.Missing("allocationId")
	case to == "":
		return nil, base.Missing("transferAccountId")
	case !accountID.MatchString(to) || to == c.Account:
		return nil, base.Invalid("Value (%s) for parameter transferAccountId is invalid. It must be another account.", to)
	}
	var x fsm.Address
	err := s.change(ctx, in.DryRun, func(d *fsm.Draft) (err error) {
		if x, err = findAddress(d, c, in.AllocationId, nil); err != nil {
			return err
		}
		x.Transfer = &fsm.AddressTransfer{From: x.Account, To: fsm.AccountID(to), Expires: s.Clock().Add(transferOffered).UnixMilli()}
		fsm.Addresses.Save(d, x.Public, x)
		return nil
	})
	if err != nil {
		return nil, err
	}
	s.Changed(ctx, c, "Elastic IP address transfer enabled", "address", x.Public, "to", to)
	return &sdk.EnableAddressTransferOutput{AddressTransfer: transferOut(x, types.AddressTransferStatusPending)}, nil
}

// pending tells whether the transfer of an address can be accepted.
func (s *Service) pending(x fsm.Address) bool {
	return x.Transfer != nil && x.Transfer.Accepted == 0 && s.Now() < x.Transfer.Expires
}

// DisableAddressTransfer withdraws the offer of an address.
func (s *Service) DisableAddressTransfer(ctx context.Context, c *principal.Caller, in *sdk.DisableAddressTransferInput) (*sdk.DisableAddressTransferOutput, error) {
	if aws.ToString(in.AllocationId) == "" {
		return nil, base.Missing("allocationId")
	}
	var was fsm.Address
	err := s.change(ctx, in.DryRun, func(d *fsm.Draft) error {
		x, err := findAddress(d, c, in.AllocationId, nil)
		if err != nil {
			return err
		}
		if !s.pending(x) {
			return base.Bad("InvalidState", "The address '%s' has no pending transfer.", x.Public)
		}
		was = x
		x.Transfer = nil
		fsm.Addresses.Save(d, x.Public, x)
		return nil
	})
	if err != nil {
		return nil, err
	}
	return &sdk.DisableAddressTransferOutput{AddressTransfer: transferOut(was, types.AddressTransferStatusDisabled)}, nil
}

// AcceptAddressTransfer makes the caller the owner of an address that another account offers. The address keeps its allocation id and loses
// its tags.
func (s *Service) AcceptAddressTransfer(ctx context.Context, c *principal.Caller, in *sdk.AcceptAddressTransferInput) (*sdk.AcceptAddressTransferOutput, error) {
	public := aws.ToString(in.Address)
	if public == "" {
		return nil, base.Missing("address")
	}
	tags, err := base.SpecifiedTags(in.TagSpecifications, types.ResourceTypeElasticIp)
	if err != nil {
		return nil, err
	}
	var x fsm.Address
	err = s.change(ctx, in.DryRun, func(d *fsm.Draft) error {
		var ok bool
		x, ok = fsm.Addresses.Read(d, public)
		to := base.Account(c)
		switch {
		case !ok || !s.pending(x) || x.Transfer.To != to:
			return errNoAddress(public)
		case x.Association != "":
			return base.Bad("InvalidTransfer.AddressAssociated", "The address '%s' is associated. Its owner must disassociate it first.", public)
		case fsm.UsedOf(d.View(), to, fsm.QuotaAddresses) >= fsm.QuotaOf(d.View(), to, fsm.QuotaAddresses):
			return base.Bad("AddressLimitExceeded", "The maximum number of addresses has been reached.")
		}
		transfer := *x.Transfer
		transfer.Accepted = s.Now()
		x.Account, x.Transfer = to, &transfer
		fsm.Addresses.Remove(d, public) // so that each account's use is counted, and the tags go
		fsm.Addresses.Save(d, public, x)
		d.Tag(to, string(x.ID), tags[types.ResourceTypeElasticIp])
		return nil
	})
	if err != nil {
		return nil, err
	}
	s.Changed(ctx, c, "Elastic IP address transfer accepted", "address", public, "from", x.Transfer.From)
	return &sdk.AcceptAddressTransferOutput{AddressTransfer: transferOut(x, types.AddressTransferStatusAccepted)}, nil
}

// DescribeAddressTransfers lists the addresses that the caller offers, and those that others have accepted lately.
func (s *Service) DescribeAddressTransfers(
	ctx context.Context, c *principal.Caller, in *sdk.DescribeAddressTransfersInput,
) (*sdk.DescribeAddressTransfersOutput, error) {
	rows, next, err := operation.List(ctx, s.Steps, in, operation.Listing[fsm.Address]{
		Kind: "eipalloc", IDs: in.AllocationIds, Key: func(x fsm.Address) string { return string(x.ID) }, Limits: operation.Limits{Least: 5, Most: 1000},
		Rows: func(v *fsm.View) (out []fsm.Address, err error) {
			for _, x := range fsm.Addresses.Scan(v, "") {
				lately := x.Transfer != nil && x.Transfer.Accepted > s.Clock().Add(-transferAccepted).UnixMilli()
				if (s.pending(x) || lately) && x.Transfer.From == base.Account(c) {
					out = append(out, x)
				}
			}
			return out, nil
		},
	})
	return &sdk.DescribeAddressTransfersOutput{NextToken: next, AddressTransfers: operation.Each(rows, func(x fsm.Address) types.AddressTransfer {
		if x.Transfer.Accepted == 0 {
			return *transferOut(x, types.AddressTransferStatusPending)
		}
		return *transferOut(x, types.AddressTransferStatusAccepted)
	})}, err
}

// ModifyAddressAttribute can set the reverse name of an address to none, which is what every address has; see DescribeAddressesAttribute.
func (s *Service) ModifyAddressAttribute(ctx context.Context, c *principal.Caller, in *sdk.ModifyAddressAttributeInput) (*sdk.ModifyAddressAttributeOutput, error) {
	if err := base.Constants(nil).Supports(in, "AllocationId"); err != nil {
		return nil, err
	}
	x, err := s.ownAddress(ctx, c, in.AllocationId, in.DryRun)
	return &sdk.ModifyAddressAttributeOutput{Address: x}, err
}

// ResetAddressAttribute removes the reverse name of an address, of which it has none.
func (s *Service) ResetAddressAttribute(ctx context.Context, c *principal.Caller, in *sdk.ResetAddressAttributeInput) (*sdk.ResetAddressAttributeOutput, error) {
	if in.Attribute == "" {
		return nil, base.Missing("attribute")
	}
	x, err := s.ownAddress(ctx, c, in.AllocationId, in.DryRun)
	return &sdk.ResetAddressAttributeOutput{Address: x}, err
}

// ownAddress returns the attributes of an address of the caller.
func (s *Service) ownAddress(ctx context.Context, c *principal.Caller, id *string, dry *bool) (*types.AddressAttribute, error) {
	if aws.ToString(id) == "" {
		return nil, base.Missing("allocationId")
	}
	var x fsm.Address
	err := s.change(ctx, dry, func(d *fsm.Draft) (err error) {
		x, err = findAddress(d, c, id, nil)
		return err
	})
	if err != nil {
		return nil, err
	}
	return &types.AddressAttribute{AllocationId: id, PublicIp: &x.Public}, nil
}
