package network

import (
	"context"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/ec2/base"
	"hive/fsm"
)

// egressRow is an egress-only internet gateway and its tags.
type egressRow struct {
	fsm.EgressGateway
	tags []fsm.Tag
}

func (r egressRow) out() types.EgressOnlyInternetGateway {
	return types.EgressOnlyInternetGateway{
		Attachments:                 []types.InternetGatewayAttachment{{State: types.AttachmentStatusAttached, VpcId: aws.String(string(r.VPC))}},
		EgressOnlyInternetGatewayId: aws.String(string(r.ID)), Tags: base.TagsOut(r.tags),
	}
}

var egressFilters = operation.Filters[egressRow]{Tags: func(r egressRow) []fsm.Tag { return r.tags }}

// DescribeEgressOnlyInternetGateways lists egress-only internet gateways. As in AWS, an id that no gateway has is no error.
func (s *Service) DescribeEgressOnlyInternetGateways(
	ctx context.Context, c *principal.Caller, in *sdk.DescribeEgressOnlyInternetGatewaysInput,
) (*sdk.DescribeEgressOnlyInternetGatewaysOutput, error) {
	if err := base.CheckIDs("eigw", in.EgressOnlyInternetGatewayIds); err != nil {
		return nil, err
	}
	rows, next, err := operation.List(ctx, s.Steps, in, operation.Listing[egressRow]{
		Filters: egressFilters, Limits: operation.Limits{Least: 5, Most: 255}, Key: func(r egressRow) string { return string(r.ID) },
		Rows: func(v *fsm.View) (out []egressRow, err error) {
			for _, x := range fsm.EgressGateways.By(v, fsm.ByAccount, c.Account) {
				if len(in.EgressOnlyInternetGatewayIds) == 0 || slices.Contains(in.EgressOnlyInternetGatewayIds, string(x.ID)) {
					out = append(out, egressRow{x, fsm.TagsOf(v, string(x.ID))})
				}
			}
			return out, nil
		},
	})
	return &sdk.DescribeEgressOnlyInternetGatewaysOutput{EgressOnlyInternetGateways: operation.Each(rows, egressRow.out), NextToken: next}, err
}

// CreateEgressOnlyInternetGateway makes an egress-only internet gateway for a VPC.
func (s *Service) CreateEgressOnlyInternetGateway(
	ctx context.Context, c *principal.Caller, in *sdk.CreateEgressOnlyInternetGatewayInput,
) (*sdk.CreateEgressOnlyInternetGatewayOutput, error) {
	id, err := base.RequiredID("vpc", "vpcId", in.VpcId)
	if err != nil {
		return nil, err
	}
	tags, err := base.SpecifiedTags(in.TagSpecifications, types.ResourceTypeEgressOnlyInternetGateway)
	if err != nil {
		return nil, err
	}
	token, err := s.Steps.Once(c, in, s.Clock())
	if err != nil {
		return nil, err
	}
	var made egressRow
	err = s.change(ctx, in.DryRun, func(d *fsm.Draft) error {
		if ids, err := s.Steps.Made(d.View(), token); err != nil || ids != nil {
			if err == nil {
				x, _ := fsm.EgressGateways.Get(d.View(), fsm.EgressGatewayID(ids[0]))
				made = egressRow{x, fsm.TagsOf(d.View(), ids[0])}
			}
			return err
		}
		vpc, err := owned(d, c, fsm.VPCs, fsm.VPCID(id))
		if err != nil {
			return err
		}
		name, err := s.NewID("eigw")
		made = egressRow{fsm.EgressGateway{ID: fsm.EgressGatewayID(name), Account: vpc.Account, VPC: vpc.ID}, tags[types.ResourceTypeEgressOnlyInternetGateway]}
		fsm.EgressGateways.Save(d, made.ID, made.EgressGateway)
		d.Tag(made.Account, name, made.tags)
		d.Once(token, name)
		return err
	})
	if err != nil {
		return nil, err
	}
	s.Changed(ctx, c, "egress-only internet gateway created", "gateway", made.ID, "vpc", id)
	out := made.out()
	return &sdk.CreateEgressOnlyInternetGatewayOutput{ClientToken: in.ClientToken, EgressOnlyInternetGateway: &out}, nil
}

// DeleteEgressOnlyInternetGateway deletes an egress-only internet gateway. Routes to it stay, and lead nowhere.
func (s *Service) DeleteEgressOnlyInternetGateway(
	ctx context.Context, c *principal.Caller, in *sdk.DeleteEgressOnlyInternetGatewayInput,
) (*sdk.DeleteEgressOnlyInternetGatewayOutput, error) {
	id, err := base.RequiredID("eigw", "egressOnlyInternetGatewayId", in.EgressOnlyInternetGatewayId)
	if err != nil {
		return nil, err
	}
	err = s.change(ctx, in.DryRun, func(d *fsm.Draft) error {
		x, err := owned(d, c, fsm.EgressGateways, fsm.EgressGatewayID(id))
		fsm.EgressGateways.Remove(d, x.ID)
		return err
	})
	if err != nil {
		return nil, err
	}
	s.Changed(ctx, c, "egress-only internet gateway deleted", "gateway", id)
	return &sdk.DeleteEgressOnlyInternetGatewayOutput{ReturnCode: aws.Bool(true)}, nil
}

func findEgressGateway(d *fsm.Draft, c *principal.Caller, x *fsm.RouteTable, id string) (string, error) {
	g, err := owned(d, c, fsm.EgressGateways, fsm.EgressGatewayID(id))
	if err == nil && g.VPC != x.VPC {
		err = base.Invalid("route table %s and network gateway %s belong to different networks", x.ID, id)
	}
	return id, err
}

func showEgressGateway(v *fsm.View, x *fsm.RouteTable, id string, r *types.Route) bool {
	r.EgressOnlyInternetGatewayId = aws.String(id)
	g, ok := fsm.EgressGateways.Get(v, fsm.EgressGatewayID(id))
	return ok && g.VPC == x.VPC
}
