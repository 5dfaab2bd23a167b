package network

import (
	"context"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/ec2/base"
	"hive/fsm"
)

const (
	lastEntry = 32766 // the highest number that an entry can have
	// maxEntries is how many entries a network ACL can have in one direction. AWS has 20, and up to 40 for those who ask.
	maxEntries = 40
)

// protocolNumbers has AWS's form of the protocols that records name.
var protocolNumbers = map[string]string{"tcp": "6", "udp": "17", "icmp": "1", "icmpv6": "58"}

// aclRow is a network ACL with its tags and all of its associations.
type aclRow struct {
	fsm.NetworkACL
	tags       []fsm.Tag
	associated []fsm.NetworkACLAssociation
	six        bool // its VPC has an IPv6 range
}

// entries returns all entries as answers have them: in each direction the last ones deny everything.
func (r aclRow) entries() (out []types.NetworkAclEntry) {
	for _, egress := range []bool{false, true} {
		for _, e := range r.Entries {
			if e.Egress == egress {
				out = append(out, entryOut(e))
			}
		}
		rest := fsm.NetworkACLEntry{Number: lastEntry + 1, Egress: egress, Protocol: allProtocols, From: anyPort, To: anyPort, CIDR: anywhere}
		out = append(out, entryOut(rest))
		if r.six {
			rest.Number, rest.CIDR = lastEntry+2, anywhereSix
			out = append(out, entryOut(rest))
		}
	}
	return out
}

func entryOut(e fsm.NetworkACLEntry) types.NetworkAclEntry {
	out := types.NetworkAclEntry{Egress: aws.Bool(e.Egress), Protocol: aws.String(e.Protocol), RuleAction: types.RuleActionDeny, RuleNumber: aws.Int32(e.Number)}
	if number, ok := protocolNumbers[e.Protocol]; ok {
		out.Protocol = aws.String(number)
	}
	if e.Allow {
		out.RuleAction = types.RuleActionAllow
	}
	six := strings.Contains(e.CIDR, ":")
	if six {
		out.Ipv6CidrBlock = aws.String(e.CIDR)
	} else {
		out.CidrBlock = aws.String(e.CIDR)
	}
	switch {
	case e.Protocol == "tcp", e.Protocol == "udp":
		out.PortRange = &types.PortRange{From: aws.Int32(e.From), To: aws.Int32(e.To)}
	case e.Protocol == "icmp", e.Protocol == "icmpv6" && six:
		out.IcmpTypeCode = &types.IcmpTypeCode{Type: aws.Int32(e.From), Code: aws.Int32(e.To)}
	}
	return out
}

// entryFilter returns a filter of values that entries have.
func entryFilter(value func(types.NetworkAclEntry) []string) func(aclRow) []string {
	return func(r aclRow) (out []string) {
		for _, e := range r.entries() {
			out = append(out, value(e)...)
		}
		return out
	}
}

// associationFilter returns a filter of values that associations have.
func associationFilter(value func(fsm.NetworkACLAssociation) string) func(aclRow) []string {
	return func(r aclRow) (out []string) {
		for _, a := range r.associated {
			out = append(out, value(a))
		}
		return out
	}
}

var aclFilters = operation.Filters[aclRow]{
	Names: map[string]func(aclRow) []string{
		"association.association-id": associationFilter(func(a fsm.NetworkACLAssociation) string { return a.ID }),
		"association.network-acl-id": func(r aclRow) []string {
			return associationFilter(func(fsm.NetworkACLAssociation) string { return string(r.ID) })(r)
		},
		"association.subnet-id": associationFilter(func(a fsm.NetworkACLAssociation) string { return string(a.Subnet) }),
		"default":               func(r aclRow) []string { return base.YesNo(r.Default) },
		"entry.cidr":            entryFilter(func(e types.NetworkAclEntry) []string { return base.One(aws.ToString(e.CidrBlock)) }),
		"entry.egress":          entryFilter(func(e types.NetworkAclEntry) []string { return base.YesNo(*e.Egress) }),
		"entry.icmp.code": entryFilter(func(e types.NetworkAclEntry) []string {
			if e.IcmpTypeCode == nil {
				return nil
			}
			return base.Number(*e.IcmpTypeCode.Code)
		}),
		"entry.icmp.type": entryFilter(func(e types.NetworkAclEntry) []string {
			if e.IcmpTypeCode == nil {
				return nil
			}
			return base.Number(*e.IcmpTypeCode.Type)
		}),
		"entry.ipv6-cidr": entryFilter(func(e types.NetworkAclEntry) []string { return base.One(aws.ToString(e.Ipv6CidrBlock)) }),
		"entry.port-range.from": entryFilter(func(e types.NetworkAclEntry) []string {
			if e.PortRange == nil {
				return nil
			}
			return base.Number(*e.PortRange.From)
		}),
		"entry.port-range.to": entryFilter(func(e types.NetworkAclEntry) []string {
			if e.PortRange == nil {
				return nil
			}
			return base.Number(*e.PortRange.To)
		}),
		"entry.protocol": func(r aclRow) []string {
			out := entryFilter(func(e types.NetworkAclEntry) []string { return base.One(*e.Protocol) })(r)
			for _, e := range r.Entries {
				out = append(out, e.Protocol) // a filter can name a protocol as well as number it
			}
			return out
		},
		"entry.rule-action": entryFilter(func(e types.NetworkAclEntry) []string { return base.One(e.RuleAction) }),
		"entry.rule-number": entryFilter(func(e types.NetworkAclEntry) []string { return base.Number(*e.RuleNumber) }),
		"network-acl-id":    func(r aclRow) []string { return base.One(r.ID) },
		"owner-id":          func(r aclRow) []string { return base.One(r.Account) },
		"vpc-id":            func(r aclRow) []string { return base.One(r.VPC) },
	},
	Tags: func(r aclRow) []fsm.Tag { return r.tags },
}

func aclRowOf(v *fsm.View, x fsm.NetworkACL) aclRow {
	vpc, _ := fsm.VPCs.Get(v, x.VPC)
	return aclRow{x, fsm.TagsOf(v, string(x.ID)), fsm.AssociationsOf(v, x), len(vpc.Six) > 0}
}

// DescribeNetworkAcls lists network ACLs.
func (s *Service) DescribeNetworkAcls(ctx context.Context, c *principal.Caller, in *sdk.DescribeNetworkAclsInput) (*sdk.DescribeNetworkAclsOutput, error) {
	rows, next, err := operation.List(ctx, s.Steps, in, operation.Listing[aclRow]{
		Filters: aclFilters, Kind: "acl", IDs: in.NetworkAclIds, Key: func(r aclRow) string { return string(r.ID) },
		Rows: func(v *fsm.View) (out []aclRow, err error) {
			for _, x := range fsm.NetworkACLs.By(v, fsm.ByAccount, c.Account) {
				out = append(out, aclRowOf(v, x))
			}
			return out, nil
		},
	})
	return &sdk.DescribeNetworkAclsOutput{NetworkAcls: operation.Each(rows, aclRow.out), NextToken: next}, err
}

// out returns a network ACL as answers have it.
func (r aclRow) out() types.NetworkAcl {
	id := aws.String(string(r.ID))
	return types.NetworkAcl{
		Associations: operation.Each(r.associated, func(a fsm.NetworkACLAssociation) types.NetworkAclAssociation {
			return types.NetworkAclAssociation{NetworkAclAssociationId: aws.String(a.ID), NetworkAclId: id, SubnetId: aws.String(string(a.Subnet))}
		}),
		Entries: r.entries(), IsDefault: aws.Bool(r.Default), NetworkAclId: id, OwnerId: aws.String(string(r.Account)), Tags: base.TagsOut(r.tags),
		VpcId: aws.String(string(r.VPC)),
	}
}

// CreateNetworkAcl makes a network ACL that denies everything and that no subnet uses yet.
func (s *Service) CreateNetworkAcl(ctx context.Context, c *principal.Caller, in *sdk.CreateNetworkAclInput) (*sdk.CreateNetworkAclOutput, error) {
	id, err := base.RequiredID("vpc", "vpcId", in.VpcId)
	if err != nil {
		return nil, err
	}
	tags, err := base.SpecifiedTags(in.TagSpecifications, types.ResourceTypeNetworkAcl)
	if err != nil {
		return nil, err
	}
	token, err := s.Steps.Once(c, in, s.Clock())
	if err != nil {
		return nil, err
	}
	var made aclRow
	err = s.change(ctx, in.DryRun, func(d *fsm.Draft) error {
		if ids, err := s.Steps.Made(d.View(), token); err != nil || ids != nil {
			if err == nil {
				x, _ := fsm.NetworkACLs.Get(d.View(), fsm.NetworkACLID(ids[0]))
				made = aclRowOf(d.View(), x)
			}
			return err
		}
		vpc, err := owned(d, c, fsm.VPCs, fsm.VPCID(id))
		if err != nil {
			return err
		}
		name, err := s.NewID("acl")
		made = aclRow{NetworkACL: fsm.NetworkACL{ID: fsm.NetworkACLID(name), Account: vpc.Account, VPC: vpc.ID}, tags: tags[types.ResourceTypeNetworkAcl], six: len(vpc.Six) > 0}
		fsm.NetworkACLs.Save(d, made.ID, made.NetworkACL)
		d.Tag(made.Account, name, made.tags)
		d.Once(token, name)
		return err
	})
	if err != nil {
		return nil, err
	}
	s.Changed(ctx, c, "network ACL created", "acl", made.ID, "vpc", id)
	out := made.out()
	return &sdk.CreateNetworkAclOutput{NetworkAcl: &out, ClientToken: in.ClientToken}, nil
}

// changeACL has edit change a network ACL of the caller. edit records the change itself.
func (s *Service) changeACL(ctx context.Context, c *principal.Caller, acl *string, dry *bool, edit func(*fsm.Draft, *fsm.NetworkACL) error) error {
	id, err := base.RequiredID("acl", "networkAclId", acl)
	if err != nil {
		return err
	}
	return s.change(ctx, dry, func(d *fsm.Draft) error {
		x, err := owned(d, c, fsm.NetworkACLs, fsm.NetworkACLID(id))
		if err != nil {
			return err
		}
		x.Entries, x.Associations = slices.Clone(x.Entries), slices.Clone(x.Associations)
		return edit(d, &x)
	})
}

// DeleteNetworkAcl deletes a network ACL that no subnet uses.
func (s *Service) DeleteNetworkAcl(ctx context.Context, c *principal.Caller, in *sdk.DeleteNetworkAclInput) (*sdk.DeleteNetworkAclOutput, error) {
	err := s.changeACL(ctx, c, in.NetworkAclId, in.DryRun, func(d *fsm.Draft, x *fsm.NetworkACL) error {
		if x.Default {
			return base.Invalid("cannot delete default network ACL %s", x.ID)
		}
		if len(x.Associations) > 0 {
			return base.Bad("DependencyViolation", "The networkAcl '%s' has dependencies and cannot be deleted. The subnet %s uses it.", x.ID, x.Associations[0].Subnet)
		}
		fsm.NetworkACLs.Remove(d, x.ID)
		return nil
	})
	if err != nil {
		return nil, err
	}
	s.Changed(ctx, c, "network ACL deleted", "acl", aws.ToString(in.NetworkAclId))
	return &sdk.DeleteNetworkAclOutput{}, nil
}

// entryAsked holds the members of a request that describe an entry.
type entryAsked struct {
	number      *int32
	egress      *bool
	action      types.RuleAction
	protocol    *string
	cidr, cidr6 *string
	ports       *types.PortRange
	icmp        *types.IcmpTypeCode
}

// entry returns the entry that a request describes.
func (a entryAsked) entry() (fsm.NetworkACLEntry, error) {
	var none fsm.NetworkACLEntry
	if err := checkNumber(a.number, a.egress); err != nil {
		return none, err
	}
	if aws.ToString(a.protocol) == "" {
		return none, base.Missing("protocol")
	}
	if a.action == "" {
		return none, base.Missing("ruleAction")
	}
	out := fsm.NetworkACLEntry{Number: *a.number, Egress: *a.egress, Allow: a.action == types.RuleActionAllow, From: anyPort, To: anyPort}
	var err error
	if out.Protocol, err = protocolNamed(*a.protocol); err != nil {
		return none, err
	}
	text, six := aws.ToString(a.cidr), aws.ToString(a.cidr6)
	switch {
	case text != "" && six != "":
		return none, base.Bad(base.CodeCombination, "The parameter cidrBlock cannot be used with the parameter ipv6CidrBlock")
	case text == "" && six == "":
		return none, base.Missing("cidrBlock or ipv6CidrBlock")
	}
	if out.CIDR, err = cidrOf(text+six, six != ""); err != nil {
		return none, err
	}
	switch {
	case out.Protocol == "tcp", out.Protocol == "udp":
		if a.ports == nil {
			return none, base.Missing("portRange")
		}
		out.From, out.To, err = portsOf(out.Protocol, a.ports.From, a.ports.To)
	case out.Protocol == "icmp", out.Protocol == "icmpv6" && six != "":
		if a.icmp == nil {
			return none, base.Missing("icmpTypeCode")
		}
		out.From, out.To, err = portsOf(out.Protocol, a.icmp.Type, a.icmp.Code)
	}
	return out, err
}

// checkNumber refuses a request that does not say which entry it means.
func checkNumber(number *int32, egress *bool) error {
	switch {
	case number == nil:
		return base.Missing("ruleNumber")
	case egress == nil:
		return base.Missing("egress")
	case *number < 1 || *number > lastEntry:
		return base.Invalid("Invalid value '%d' for ruleNumber. It must be between 1 and %d.", *number, lastEntry)
	}
	return nil
}

// entryAt returns the place that the entry has in the ACL, or would have, and whether the ACL has one with its number.
func entryAt(x *fsm.NetworkACL, number int32, egress bool) (int, bool) {
	return slices.BinarySearchFunc(x.Entries, fsm.NetworkACLEntry{Number: number, Egress: egress}, fsm.NetworkACLEntry.Compare)
}

func errNoEntry(x *fsm.NetworkACL, number int32, egress bool) error {
	way := "ingress"
	if egress {
		way = "egress"
	}
	return base.Bad("InvalidNetworkAclEntry.NotFound", "The %s entry with rule number %d does not exist in network ACL %s", way, number, x.ID)
}

// CreateNetworkAclEntry adds an entry to a network ACL.
func (s *Service) CreateNetworkAclEntry(ctx context.Context, c *principal.Caller, in *sdk.CreateNetworkAclEntryInput) (*sdk.CreateNetworkAclEntryOutput, error) {
	e, err := entryAsked{in.RuleNumber, in.Egress, in.RuleAction, in.Protocol, in.CidrBlock, in.Ipv6CidrBlock, in.PortRange, in.IcmpTypeCode}.entry()
	if err != nil {
		return nil, err
	}
	return &sdk.CreateNetworkAclEntryOutput{}, s.changeACL(ctx, c, in.NetworkAclId, in.DryRun, func(d *fsm.Draft, x *fsm.NetworkACL) error {
		at, exists := entryAt(x, e.Number, e.Egress)
		if exists {
			return base.Bad("NetworkAclEntryAlreadyExists", "The network acl entry identified by %d already exists.", e.Number)
		}
		have := 0
		for _, other := range x.Entries {
			if other.Egress == e.Egress {
				have++
			}
		}
		if have >= maxEntries {
			return base.Bad("NetworkAclEntryLimitExceeded", "The maximum number of entries per direction in a network ACL has been reached: %d.", maxEntries)
		}
		x.Entries = slices.Insert(x.Entries, at, e)
		fsm.NetworkACLs.Save(d, x.ID, *x)
		return nil
	})
}

// ReplaceNetworkAclEntry replaces the entry of a network ACL that has a number.
func (s *Service) ReplaceNetworkAclEntry(ctx context.Context, c *principal.Caller, in *sdk.ReplaceNetworkAclEntryInput) (*sdk.ReplaceNetworkAclEntryOutput, error) {
	e, err := entryAsked{in.RuleNumber, in.Egress, in.RuleAction, in.Protocol, in.CidrBlock, in.Ipv6CidrBlock, in.PortRange, in.IcmpTypeCode}.entry()
	if err != nil {
		return nil, err
	}
	return &sdk.ReplaceNetworkAclEntryOutput{}, s.changeACL(ctx, c, in.NetworkAclId, in.DryRun, func(d *fsm.Draft, x *fsm.NetworkACL) error {
		at, exists := entryAt(x, e.Number, e.Egress)
		if !exists {
			return errNoEntry(x, e.Number, e.Egress)
		}
		x.Entries[at] = e
		fsm.NetworkACLs.Save(d, x.ID, *x)
		return nil
	})
}

// DeleteNetworkAclEntry removes an entry from a network ACL.
func (s *Service) DeleteNetworkAclEntry(ctx context.Context, c *principal.Caller, in *sdk.DeleteNetworkAclEntryInput) (*sdk.DeleteNetworkAclEntryOutput, error) {
	if err := checkNumber(in.RuleNumber, in.Egress); err != nil {
		return nil, err
	}
	return &sdk.DeleteNetworkAclEntryOutput{}, s.changeACL(ctx, c, in.NetworkAclId, in.DryRun, func(d *fsm.Draft, x *fsm.NetworkACL) error {
		at, exists := entryAt(x, *in.RuleNumber, *in.Egress)
		if !exists {
			return errNoEntry(x, *in.RuleNumber, *in.Egress)
		}
		x.Entries = slices.Delete(x.Entries, at, at+1)
		fsm.NetworkACLs.Save(d, x.ID, *x)
		return nil
	})
}

// associatedSubnet returns the subnet of the caller that has an association with a network ACL.
func associatedSubnet(d *fsm.Draft, c *principal.Caller, association string) (fsm.Subnet, error) {
	for _, x := range fsm.NetworkACLs.ReadBy(d, fsm.ByAccount, c.Account) {
		for _, a := range x.Associations {
			if a.ID == association {
				return owned(d, c, fsm.Subnets, a.Subnet)
			}
		}
	}
	if subnet, err := owned(d, c, fsm.Subnets, fsm.SubnetOfImplied(association)); err == nil {
		if _, moved := aclOf(d, subnet.ID); !moved {
			return subnet, nil
		}
	}
	return fsm.Subnet{}, base.Bad("InvalidAssociationID.NotFound", "The association ID '%s' does not exist", association)
}

// aclOf returns the network ACL with which a subnet has an association of its own, if there is one.
func aclOf(d *fsm.Draft, subnet fsm.SubnetID) (fsm.NetworkACL, bool) {
	for _, x := range fsm.NetworkACLs.ReadBy(d, fsm.BySubnet, string(subnet)) {
		return x, true
	}
	return fsm.NetworkACL{}, false
}

// leaveACL removes the association that a subnet has of its own.
func leaveACL(d *fsm.Draft, subnet fsm.SubnetID) {
	if x, ok := aclOf(d, subnet); ok {
		x.Associations = withoutSubnet(x.Associations, subnet)
		fsm.NetworkACLs.Save(d, x.ID, x)
	}
}

func withoutSubnet(list []fsm.NetworkACLAssociation, subnet fsm.SubnetID) []fsm.NetworkACLAssociation {
	return slices.DeleteFunc(slices.Clone(list), func(a fsm.NetworkACLAssociation) bool { return a.Subnet == subnet })
}

// ReplaceNetworkAclAssociation has a subnet use another network ACL.
func (s *Service) ReplaceNetworkAclAssociation(ctx context.Context, c *principal.Caller, in *sdk.ReplaceNetworkAclAssociationInput) (*sdk.ReplaceNetworkAclAssociationOutput, error) {
	id := aws.ToString(in.AssociationId)
	if id == "" {
		return nil, base.Missing("associationId")
	}
	made, err := s.NewID("aclassoc")
	if err != nil {
		return nil, err
	}
	err = s.changeACL(ctx, c, in.NetworkAclId, in.DryRun, func(d *fsm.Draft, x *fsm.NetworkACL) error {
		subnet, err := associatedSubnet(d, c, id)
		if err != nil {
			return err
		}
		if subnet.VPC != x.VPC {
			return base.Invalid("network ACL %s and subnet %s belong to different networks", x.ID, subnet.ID)
		}
		leaveACL(d, subnet.ID)
		x.Associations = append(withoutSubnet(x.Associations, subnet.ID), fsm.NetworkACLAssociation{ID: made, Subnet: subnet.ID})
		fsm.NetworkACLs.Save(d, x.ID, *x)
		return nil
	})
	if err != nil {
		return nil, err
	}
	s.Changed(ctx, c, "network ACL association replaced", "acl", aws.ToString(in.NetworkAclId), "association", made)
	return &sdk.ReplaceNetworkAclAssociationOutput{NewAssociationId: &made}, nil
}
