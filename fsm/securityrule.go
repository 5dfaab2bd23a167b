package fsm

import "strings"

// SecurityGroupRuleID is "sgr-…".
type SecurityGroupRuleID string

// SecurityGroupRule lets traffic to, or from, the interfaces of a security group. Exactly one of CIDR, Peer and PrefixList says with
// whom.
type SecurityGroupRule struct {
	Meta
	ID          SecurityGroupRuleID `cbor:"1,keyasint"`
	Account     AccountID           `cbor:"2,keyasint"`
	Group       SecurityGroupID     `cbor:"3,keyasint"`
	Egress      bool                `cbor:"4,keyasint,omitempty"`
	Protocol    string              `cbor:"5,keyasint"` // "tcp", "udp", "icmp", "icmpv6", another protocol's number, or "-1" for all
	From        int32               `cbor:"6,keyasint"` // first port, or ICMP type; -1 is any
	To          int32               `cbor:"7,keyasint"` // last port, or ICMP code; -1 is any
	CIDR        string              `cbor:"8,keyasint,omitempty"`
	Peer        SecurityGroupID     `cbor:"9,keyasint,omitempty"`
	PrefixList  PrefixListID        `cbor:"10,keyasint,omitempty"`
	Description string              `cbor:"11,keyasint,omitempty"`
	// PeerVPC and PeerAccount are those of Peer if it belongs to a peered VPC.
	PeerVPC     VPCID     `cbor:"12,keyasint,omitempty"`
	PeerAccount AccountID `cbor:"13,keyasint,omitempty"`
}

// SecurityGroupRules are the rules of all security groups that have rules of their own; see RulesOf.
var SecurityGroupRules = NewTable(Schema[SecurityGroupRuleID, SecurityGroupRule]{
	Name: "security-group-rule", Owner: func(x *SecurityGroupRule) AccountID { return x.Account },
	Is: Resource{
		Type: "security-group-rule", Prefix: "sgr", Service: "ec2", Trail: "AWS::EC2::SecurityGroupRule", Event: "Security Group Rule",
		Needs: []string{"security-group"},
	},
	Indexes: []TableIndex[SecurityGroupRule]{
		{BySecurityGroup, func(x *SecurityGroupRule) []string { return Under(x.Group) }},
		{ByPeer, func(x *SecurityGroupRule) []string { return Under(x.Peer) }},
		{ByPrefixList, func(x *SecurityGroupRule) []string { return Under(x.PrefixList) }},
	},
})

// RulesOf returns the rules of a security group in order of id. A group that is not Ruled was made by a version that knew default groups
// alone, and has their rules.
func RulesOf(v *View, g SecurityGroup) []SecurityGroupRule {
	if !g.Ruled {
		return DefaultRules(v, g)
	}
	var out []SecurityGroupRule
	for _, r := range SecurityGroupRules.By(v, BySecurityGroup, string(g.ID)) {
		out = append(out, r)
	}
	return out
}

// DefaultRules returns the rules of a default group: its members reach each other, and everybody. Their ids follow from the group's, so
// that they are the same before and after the rules are written down.
func DefaultRules(v *View, g SecurityGroup) []SecurityGroupRule {
	_, digits, _ := strings.Cut(string(g.ID), "-")
	all := SecurityGroupRule{Account: g.Account, Group: g.ID, Protocol: "-1", From: -1, To: -1}
	in, out := all, all
	in.ID, in.Peer = SecurityGroupRuleID("sgr-0"+digits[min(1, len(digits)):]), g.ID
	out.ID, out.Egress, out.CIDR = SecurityGroupRuleID("sgr-1"+digits[min(1, len(digits)):]), true, "0.0.0.0/0"
	list := []SecurityGroupRule{in, out}
	if vpc, _ := VPCs.Get(v, g.VPC); len(vpc.Six) > 0 {
		out.ID, out.CIDR = SecurityGroupRuleID("sgr-2"+digits[min(1, len(digits)):]), "::/0"
		list = append(list, out)
	}
	return list
}
