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

// AuthorizeSecurityGroupIngress adds rules for incoming traffic.
func (s *Service) AuthorizeSecurityGroupIngress(ctx context.Context, c *principal.Caller, in *sdk.AuthorizeSecurityGroupIngressInput) (*sdk.AuthorizeSecurityGroupIngressOutput, error) {
	list := in.IpPermissions
	source := types.UserIdGroupPair{GroupName: in.SourceSecurityGroupName, UserId: in.SourceSecurityGroupOwnerId}
	if single := singlePermission(in.IpProtocol, in.FromPort, in.ToPort, in.CidrIp, source); single != nil {
		list = append(slices.Clone(list), *single)
	}
	made, err := s.authorize(ctx, c, change{in.GroupId, in.GroupName, false, list, in.DryRun}, in.TagSpecifications)
	return &sdk.AuthorizeSecurityGroupIngressOutput{Return: aws.Bool(err == nil), SecurityGroupRules: made}, err
}

// AuthorizeSecurityGroupEgress adds rules for outgoing traffic.
func (s *Service) AuthorizeSecurityGroupEgress(ctx context.Context, c *principal.Caller, in *sdk.AuthorizeSecurityGroupEgressInput) (*sdk.AuthorizeSecurityGroupEgressOutput, error) {
	list := in.IpPermissions
	source := types.UserIdGroupPair{GroupName: in.SourceSecurityGroupName, UserId: in.SourceSecurityGroupOwnerId}
	if single := singlePermission(in.IpProtocol, in.FromPort, in.ToPort, in.CidrIp, source); single != nil {
		list = append(slices.Clone(list), *single)
	}
	made, err := s.authorize(ctx, c, change{in.GroupId, nil, true, list, in.DryRun}, in.TagSpecifications)
	return &sdk.AuthorizeSecurityGroupEgressOutput{Return: aws.Bool(err == nil), SecurityGroupRules: made}, err
}

// singlePermission returns the rule that a request describes by members of its own, as the oldest clients do.
func singlePermission(protocol *string, from, to *int32, cidr *string, group types.UserIdGroupPair) *types.IpPermission {
	if protocol == nil && cidr == nil && group.GroupName == nil {
		return nil
	}
	p := &types.IpPermission{IpProtocol: protocol, FromPort: from, ToPort: to}
	if cidr != nil {
		p.IpRanges = []types.IpRange{{CidrIp: cidr}}
	}
	if group.GroupName != nil {
		p.UserIdGroupPairs = []types.UserIdGroupPair{group}
		if protocol == nil {
			p.IpProtocol = aws.String(allProtocols)
		}
	}
	return p
}

// change is a request about the rules of one security group.
type change struct {
	id, name *string
	egress   bool
	list     []types.IpPermission
	dry      *bool
}

// group reads the security group of a change: by id, or by name in the default VPC.
func (x change) group(d *fsm.Draft, c *principal.Caller) (fsm.SecurityGroup, error) {
	return groupNamed(d, c, x.id, x.name)
}

func (s *Service) authorize(ctx context.Context, c *principal.Caller, x change, specs []types.TagSpecification) ([]types.SecurityGroupRule, error) {
	tags, err := base.SpecifiedTags(specs, types.ResourceTypeSecurityGroupRule)
	if err != nil {
		return nil, err
	}
	var made []types.SecurityGroupRule
	err = s.change(ctx, x.dry, func(d *fsm.Draft) error {
		made = nil
		g, err := x.group(d, c)
		if err != nil {
			return err
		}
		wanted, err := permissions(d, c, g, x.egress, x.list)
		if err != nil {
			return err
		}
		have := rules(d, g)
		for _, w := range wanted {
			if _, exists := find(have, w.terms); exists {
				return base.Bad("InvalidPermission.Duplicate", `the specified rule "%s" already exists`, w.terms)
			}
			rule, err := s.newRule(g, w)
			if err != nil {
				return err
			}
			fsm.SecurityGroupRules.Save(d, rule.ID, rule)
			d.Tag(rule.Account, string(rule.ID), tags[types.ResourceTypeSecurityGroupRule])
			have = append(have, rule)
			made = append(made, s.ruleOut(ruleRow{rule, tags[types.ResourceTypeSecurityGroupRule], g.VPC, farGroupOf(d.View(), g.VPC, rule)}))
		}
		return checkWeight(d, have, x.egress)
	})
	return made, err
}

// checkWeight refuses rules that are too many for a security group.
func checkWeight(d *fsm.Draft, rules []fsm.SecurityGroupRule, egress bool) error {
	if weigh(d, rules, egress, nil) > maxRules {
		return base.Bad("RulesPerSecurityGroupLimitExceeded", "The maximum number of rules per security group has been reached: %d.", maxRules)
	}
	return nil
}

func (s *Service) newRule(g fsm.SecurityGroup, w asked) (fsm.SecurityGroupRule, error) {
	id, err := s.NewID("sgr")
	return w.record(g, fsm.SecurityGroupRuleID(id)), err
}

func (w asked) record(g fsm.SecurityGroup, id fsm.SecurityGroupRuleID) fsm.SecurityGroupRule {
	return fsm.SecurityGroupRule{
		ID: id, Account: g.Account, Group: g.ID, Egress: w.egress, Protocol: w.protocol, From: w.from, To: w.to, CIDR: w.cidr,
		Peer: w.peer, PeerVPC: w.far.VPC, PeerAccount: w.far.Account, PrefixList: w.prefixList, Description: w.description,
	}
}

// RevokeSecurityGroupIngress removes rules for incoming traffic.
func (s *Service) RevokeSecurityGroupIngress(ctx context.Context, c *principal.Caller, in *sdk.RevokeSecurityGroupIngressInput) (*sdk.RevokeSecurityGroupIngressOutput, error) {
	list := in.IpPermissions
	source := types.UserIdGroupPair{GroupName: in.SourceSecurityGroupName, UserId: in.SourceSecurityGroupOwnerId}
	if single := singlePermission(in.IpProtocol, in.FromPort, in.ToPort, in.CidrIp, source); single != nil {
		list = append(slices.Clone(list), *single)
	}
	gone, err := s.revoke(ctx, c, change{in.GroupId, in.GroupName, false, list, in.DryRun}, in.SecurityGroupRuleIds)
	return &sdk.RevokeSecurityGroupIngressOutput{Return: aws.Bool(err == nil), RevokedSecurityGroupRules: gone}, err
}

// RevokeSecurityGroupEgress removes rules for outgoing traffic.
func (s *Service) RevokeSecurityGroupEgress(ctx context.Context, c *principal.Caller, in *sdk.RevokeSecurityGroupEgressInput) (*sdk.RevokeSecurityGroupEgressOutput, error) {
	list := in.IpPermissions
	source := types.UserIdGroupPair{GroupName: in.SourceSecurityGroupName, UserId: in.SourceSecurityGroupOwnerId}
	if single := singlePermission(in.IpProtocol, in.FromPort, in.ToPort, in.CidrIp, source); single != nil {
		list = append(slices.Clone(list), *single)
	}
	gone, err := s.revoke(ctx, c, change{in.GroupId, nil, true, list, in.DryRun}, in.SecurityGroupRuleIds)
	return &sdk.RevokeSecurityGroupEgressOutput{Return: aws.Bool(err == nil), RevokedSecurityGroupRules: gone}, err
}

func (s *Service) revoke(ctx context.Context, c *principal.Caller, x change, ids []string) ([]types.RevokedSecurityGroupRule, error) {
	if err := base.CheckIDs("sgr", ids); err != nil {
		return nil, err
	}
	var gone []types.RevokedSecurityGroupRule
	err := s.change(ctx, x.dry, func(d *fsm.Draft) error {
		gone = nil
		g, err := x.group(d, c)
		if err != nil {
			return err
		}
		have := rules(d, g)
		drop, err := named(have, x.egress, ids)
		if err != nil {
			return err
		}
		if len(ids) == 0 || len(x.list) > 0 {
			wanted, err := permissions(d, c, g, x.egress, x.list)
			if err != nil {
				return err
			}
			for _, w := range wanted {
				rule, ok := find(have, w.terms)
				if !ok {
					return base.Bad("InvalidPermission.NotFound", "The specified rule does not exist in this security group.")
				}
				drop = append(drop, rule)
			}
		}
		for _, r := range drop {
			fsm.SecurityGroupRules.Remove(d, r.ID)
			gone = append(gone, revokedOut(r))
		}
		return nil
	})
	return gone, err
}

// named returns the rules of a direction that a request names by id.
func named(have []fsm.SecurityGroupRule, egress bool, ids []string) ([]fsm.SecurityGroupRule, error) {
	var out []fsm.SecurityGroupRule
	for _, id := range ids {
		i := slices.IndexFunc(have, func(r fsm.SecurityGroupRule) bool { return string(r.ID) == id && r.Egress == egress })
		if i < 0 {
			return nil, base.NotFound(id)
		}
		out = append(out, have[i])
	}
	return out, nil
}

func revokedOut(r fsm.SecurityGroupRule) types.RevokedSecurityGroupRule {
	out := types.RevokedSecurityGroupRule{
		FromPort: aws.Int32(r.From), GroupId: aws.String(string(r.Group)), IpProtocol: aws.String(r.Protocol), IsEgress: aws.Bool(r.Egress),
		SecurityGroupRuleId: aws.String(string(r.ID)), ToPort: aws.Int32(r.To),
	}
	out.CidrIpv4, out.CidrIpv6 = families(r.CIDR)
	if r.Description != "" {
		out.Description = aws.String(r.Description)
	}
	if r.Peer != "" {
		out.ReferencedGroupId = aws.String(string(r.Peer))
	}
	if r.PrefixList != "" {
		out.PrefixListId = aws.String(string(r.PrefixList))
	}
	return out
}
