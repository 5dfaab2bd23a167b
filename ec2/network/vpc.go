package network

import (
	"cmp"
	"context"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/ec2/base"
	"hive/fsm"
)

// vpcRow is a VPC and its tags.
type vpcRow struct {
	fsm.VPC
	tags []fsm.Tag
	six  []types.VpcIpv6CidrBlockAssociation
}

func (s *Service) vpcRow(x fsm.VPC, tags []fsm.Tag) vpcRow {
	return vpcRow{x, tags, operation.Each(x.Six, func(b fsm.VPCBlock) types.VpcIpv6CidrBlockAssociation {
		return s.sixBlockOut(b, types.VpcCidrBlockStateCodeAssociated)
	})}
}

// association returns the id of a VPC's association with its first range, which it has for its whole life.
func (r vpcRow) association() string {
	return "vpc-cidr-assoc-" + strings.TrimPrefix(string(r.ID), "vpc-")
}

// blocks returns all ranges of a VPC with their associations.
func (r vpcRow) blocks() []fsm.VPCBlock {
	return append([]fsm.VPCBlock{{ID: r.association(), CIDR: r.CIDR}}, r.Blocks...)
}

// block returns a value of each range, for a filter.
func (r vpcRow) block(value func(fsm.VPCBlock) string) (out []string) {
	for _, b := range r.blocks() {
		out = append(out, value(b))
	}
	return out
}

// sixth returns a value of each IPv6 range, for a filter.
func (r vpcRow) sixth(value func(types.VpcIpv6CidrBlockAssociation) *string) (out []string) {
	for _, b := range r.six {
		out = append(out, *value(b))
	}
	return out
}

func (r vpcRow) tenancy() types.Tenancy {
	return cmp.Or(types.Tenancy(r.Tenancy), types.TenancyDefault)
}

// dhcp returns the id of a VPC's DHCP options.
func (r vpcRow) dhcp() string { return cmp.Or(string(r.DHCP), defaultDHCP) }

var vpcFilters = operation.Filters[vpcRow]{
	Names: map[string]func(vpcRow) []string{
		"cidr":                                  func(r vpcRow) []string { return base.One(r.CIDR) },
		"cidr-block":                            func(r vpcRow) []string { return base.One(r.CIDR) },
		"cidr-block-association.association-id": func(r vpcRow) []string { return r.block(func(b fsm.VPCBlock) string { return b.ID }) },
		"cidr-block-association.cidr-block":     func(r vpcRow) []string { return r.block(func(b fsm.VPCBlock) string { return b.CIDR }) },
		"cidr-block-association.state":          func(vpcRow) []string { return base.One(types.VpcCidrBlockStateCodeAssociated) },
		"dhcp-options-id":                       func(r vpcRow) []string { return base.One(r.dhcp()) },
		"ipv6-cidr-block-association.association-id": func(r vpcRow) []string {
			return r.sixth(func(b types.VpcIpv6CidrBlockAssociation) *string { return b.AssociationId })
		},
		"ipv6-cidr-block-association.ipv6-cidr-block": func(r vpcRow) []string {
			return r.sixth(func(b types.VpcIpv6CidrBlockAssociation) *string { return b.Ipv6CidrBlock })
		},
		"ipv6-cidr-block-association.ipv6-pool": func(r vpcRow) []string {
			return r.sixth(func(b types.VpcIpv6CidrBlockAssociation) *string { return b.Ipv6Pool })
		},
		"ipv6-cidr-block-association.state": func(r vpcRow) []string {
			return r.sixth(func(b types.VpcIpv6CidrBlockAssociation) *string {
				return aws.String(string(b.Ipv6CidrBlockState.State))
			})
		},
		"is-default": func(r vpcRow) []string { return base.YesNo(r.Default) },
		"isDefault":  func(r vpcRow) []string { return base.YesNo(r.Default) },
		"owner-id":   func(r vpcRow) []string { return base.One(r.Account) },
		"state":      func(vpcRow) []string { return base.One(types.VpcStateAvailable) },
		"vpc-id":     func(r vpcRow) []string { return base.One(r.ID) },
	},
	Tags: func(r vpcRow) []fsm.Tag { return r.tags },
}

func (s *Service) vpcRows(v *fsm.View, owner fsm.AccountID) []vpcRow {
	var out []vpcRow
	for _, x := range fsm.VPCs.By(v, fsm.ByAccount, string(owner)) {
		out = append(out, s.vpcRow(x, fsm.TagsOf(v, string(x.ID))))
	}
	return out
}

// DescribeVpcs tells of VPCs.
func (s *Service) DescribeVpcs(ctx context.Context, c *principal.Caller, in *sdk.DescribeVpcsInput) (*sdk.DescribeVpcsOutput, error) {
	rows, next, err := operation.List(ctx, s.Steps, in, operation.Listing[vpcRow]{
		Filters: vpcFilters, Kind: "vpc", IDs: in.VpcIds, Key: func(r vpcRow) string { return string(r.ID) },
		Rows: func(v *fsm.View) ([]vpcRow, error) { return s.vpcRows(v, base.Account(c)), nil },
	})
	return &sdk.DescribeVpcsOutput{Vpcs: operation.Each(rows, vpcRow.out), NextToken: next}, err
}

// out is a VPC as EC2 tells of it.
func (r vpcRow) out() types.Vpc {
	return types.Vpc{
		CidrBlock: aws.String(r.CIDR), DhcpOptionsId: aws.String(r.dhcp()), InstanceTenancy: r.tenancy(),
		CidrBlockAssociationSet: operation.Each(r.blocks(), func(b fsm.VPCBlock) types.VpcCidrBlockAssociation {
			return blockOut(b, types.VpcCidrBlockStateCodeAssociated)
		}),
		Ipv6CidrBlockAssociationSet: r.six,
		IsDefault:                   aws.Bool(r.Default), OwnerId: aws.String(string(r.Account)), State: types.VpcStateAvailable, Tags: base.TagsHeld(r.tags),
		VpcId: aws.String(string(r.ID)),
	}
}

// DescribeVpcAttribute tells one attribute of a VPC.
func (s *Service) DescribeVpcAttribute(ctx context.Context, c *principal.Caller, in *sdk.DescribeVpcAttributeInput) (*sdk.DescribeVpcAttributeOutput, error) {
	id, err := base.RequiredID("vpc", "VpcId", in.VpcId)
	if err != nil {
		return nil, err
	}
	if in.Attribute == "" {
		return nil, base.Missing("Attribute")
	}
	if err := operation.DryRun(in.DryRun); err != nil {
		return nil, err
	}
	var vpc fsm.VPC
	err = s.Steps.Read(ctx, func(v *fsm.View) error {
		x, ok := fsm.VPCs.Get(v, fsm.VPCID(id))
		if vpc = x; !ok || x.Account != base.Account(c) {
			return base.NotFound(id)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	out := &sdk.DescribeVpcAttributeOutput{VpcId: aws.String(id)}
	switch in.Attribute {
	case types.VpcAttributeNameEnableDnsHostnames:
		out.EnableDnsHostnames = base.Truth(vpc.DNSNames)
	case types.VpcAttributeNameEnableDnsSupport:
		out.EnableDnsSupport = base.Truth(!vpc.NoDNS)
	default:
		out.EnableNetworkAddressUsageMetrics = base.Truth(vpc.Metrics)
	}
	return out, nil
}
