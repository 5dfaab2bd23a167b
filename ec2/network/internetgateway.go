package network

import (
	"context"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/ec2/base"
	"hive/fsm"
)

// gatewayRow is an internet gateway and its tags.
type gatewayRow struct {
	fsm.InternetGateway
	tags []fsm.Tag
}

func (r gatewayRow) out() types.InternetGateway {
	out := types.InternetGateway{
		Attachments: []types.InternetGatewayAttachment{}, InternetGatewayId: aws.String(string(r.ID)), OwnerId: aws.String(string(r.Account)),
		Tags: base.TagsOut(r.tags),
	}
	if r.VPC != "" {
		out.Attachments = append(out.Attachments, types.InternetGatewayAttachment{State: attachedGateway, VpcId: aws.String(string(r.VPC))})
	}
	return out
}

// attachedGateway is the state of an attached internet gateway. AWS answers "available", which the SDK's type does not list.
const attachedGateway = types.AttachmentStatus("available")

var gatewayFilters = operation.Filters[gatewayRow]{
	Names: map[string]func(gatewayRow) []string{
		"attachment.state": func(r gatewayRow) []string {
			if r.VPC == "" {
				return nil
			}
			return base.One(attachedGateway)
		},
		"attachment.vpc-id":   func(r gatewayRow) []string { return base.One(r.VPC) },
		"internet-gateway-id": func(r gatewayRow) []string { return base.One(r.ID) },
		"owner-id":            func(r gatewayRow) []string { return base.One(r.Account) },
	},
	Tags: func(r gatewayRow) []fsm.Tag { return r.tags },
}

// DescribeInternetGateways lists internet gateways.
func (s *Service) DescribeInternetGateways(ctx context.Context, c *principal.Caller, in *sdk.DescribeInternetGatewaysInput) (*sdk.DescribeInternetGatewaysOutput, error) {
	rows, next, err := operation.List(ctx, s.Steps, in, operation.Listing[gatewayRow]{
		Filters: gatewayFilters, Kind: "igw", IDs: in.InternetGatewayIds, Key: func(r gatewayRow) string { return string(r.ID) },
		Rows: func(v *fsm.View) (out []gatewayRow, err error) {
			for _, x := range fsm.InternetGateways.By(v, fsm.ByAccount, c.Account) {
				out = append(out, gatewayRow{x, fsm.TagsOf(v, string(x.ID))})
			}
			return out, nil
		},
	})
	return &sdk.DescribeInternetGatewaysOutput{InternetGateways: operation.Each(rows, gatewayRow.out), NextToken: next}, err
}

// CreateInternetGateway makes an internet gateway that is attached to no VPC.
func (s *Service) CreateInternetGateway(ctx context.Context, c *principal.Caller, in *sdk.CreateInternetGatewayInput) (*sdk.CreateInternetGatewayOutput, error) {
	tags, err := base.SpecifiedTags(in.TagSpecifications, types.ResourceTypeInternetGateway)
	if err != nil {
		return nil, err
	}
	made := gatewayRow{tags: tags[types.ResourceTypeInternetGateway]}
	err = s.change(ctx, in.DryRun, func(d *fsm.Draft) error {
		id, err := s.NewID("igw")
		made.InternetGateway = fsm.InternetGateway{ID: fsm.InternetGatewayID(id), Account: base.Account(c)}
		fsm.InternetGateways.Save(d, made.ID, made.InternetGateway)
		d.Tag(made.Account, id, made.tags)
		return err
	})
	if err != nil {
		return nil, err
	}
	out := made.out()
	return &sdk.CreateInternetGatewayOutput{InternetGateway: &out}, nil
}

// AttachInternetGateway attaches an internet gateway to a VPC that has none.
func (s *Service) AttachInternetGateway(ctx context.Context, c *principal.Caller, in *sdk.AttachInternetGatewayInput) (*sdk.AttachInternetGatewayOutput, error) {
	return &sdk.AttachInternetGatewayOutput{}, s.changeGateway(ctx, c, in.InternetGatewayId, in.VpcId, in.DryRun, func(d *fsm.Draft, x *fsm.InternetGateway, vpc fsm.VPC) error {
		if x.VPC != "" {
			return base.Bad("Resource.AlreadyAssociated", "resource %s is already attached to network %s", x.ID, x.VPC)
		}
		for _, other := range fsm.InternetGateways.ReadBy(d, fsm.ByVPC, string(vpc.ID)) {
			return base.Invalid("Network %s already has an internet gateway attached: %s", vpc.ID, other.ID)
		}
		x.VPC = vpc.ID
		return nil
	})
}

// DetachInternetGateway detaches an internet gateway from its VPC.
func (s *Service) DetachInternetGateway(ctx context.Context, c *principal.Caller, in *sdk.DetachInternetGatewayInput) (*sdk.DetachInternetGatewayOutput, error) {
	return &sdk.DetachInternetGatewayOutput{}, s.changeGateway(ctx, c, in.InternetGatewayId, in.VpcId, in.DryRun, func(d *fsm.Draft, x *fsm.InternetGateway, vpc fsm.VPC) error {
		if x.VPC != vpc.ID {
			return base.Bad("Gateway.NotAttached", "resource %s is not attached to network %s", x.ID, vpc.ID)
		}
		for id := range fsm.Interfaces.ReadBy(d, fsm.ByVPC, string(vpc.ID)) {
			for public := range fsm.Addresses.ReadBy(d, fsm.ByInterface, string(id)) {
				return base.Bad("DependencyViolation", "Network %s has some mapped public address(es). Please unmap those public address(es) before detaching the gateway. %s has %s.", vpc.ID, id, public)
			}
		}
		for _, t := range fsm.RouteTables.ReadBy(d, fsm.ByVPC, string(vpc.ID)) {
			if t.OfGateway() {
				return base.Bad("DependencyViolation", "The internetGateway '%s' has dependencies and cannot be detached. The route table %s is associated with it.", x.ID, t.ID)
			}
		}
		x.VPC = ""
		return nil
	})
}

func (s *Service) changeGateway(
	ctx context.Context, c *principal.Caller, gateway, vpc *string, dry *bool, edit func(*fsm.Draft, *fsm.InternetGateway, fsm.VPC) error,
) error {
	id, err := base.RequiredID("igw", "internetGatewayId", gateway)
	if err != nil {
		return err
	}
	network, err := base.RequiredID("vpc", "vpcId", vpc)
	if err != nil {
		return err
	}
	return s.change(ctx, dry, func(d *fsm.Draft) error {
		x, err := owned(d, c, fsm.InternetGateways, fsm.InternetGatewayID(id))
		if err != nil {
			return err
		}
		of, err := owned(d, c, fsm.VPCs, fsm.VPCID(network))
		if err != nil {
			return err
		}
		if err := edit(d, &x, of); err != nil {
			return err
		}
		fsm.InternetGateways.Save(d, x.ID, x)
		return nil
	})
}

// DeleteInternetGateway deletes an internet gateway that is attached to no VPC.
func (s *Service) DeleteInternetGateway(ctx context.Context, c *principal.Caller, in *sdk.DeleteInternetGatewayInput) (*sdk.DeleteInternetGatewayOutput, error) {
	id, err := base.RequiredID("igw", "internetGatewayId", in.InternetGatewayId)
	if err != nil {
		return nil, err
	}
	return &sdk.DeleteInternetGatewayOutput{}, s.change(ctx, in.DryRun, func(d *fsm.Draft) error {
		x, err := owned(d, c, fsm.InternetGateways, fsm.InternetGatewayID(id))
		if err != nil {
			return err
		}
		if x.VPC != "" {
			return base.Bad("DependencyViolation", "The internetGateway '%s' has dependencies and cannot be deleted. It is attached to %s.", id, x.VPC)
		}
		fsm.InternetGateways.Remove(d, x.ID)
		return nil
	})
}
