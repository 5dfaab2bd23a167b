package network

import (
	"cmp"
	"context"
	"errors"
	"net/netip"
	"slices"
	"strconv"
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
	anywhere     = "0.0.0.0/0"
	allProtocols = "-1"
	anyPort      = int32(-1)
	// maxRules is how many rules a security group can have in one direction. AWS has 60, and up to 1,000 for those who ask.
	maxRules = 1000
)

// terms are everything that a rule permits. A security group has no two rules with the same terms.
type terms struct {
	egress     bool
	protocol   string
	from, to   int32
	cidr       string
	peer       fsm.SecurityGroupID
	prefixList fsm.PrefixListID
}

func termsOf(r fsm.SecurityGroupRule) terms {
	return terms{r.Egress, r.Protocol, r.From, r.To, r.CIDR, r.Peer, r.PrefixList}
}

// String describes the terms as EC2's errors do.
func (t terms) String() string {
	ports := ""
	switch t.protocol {
	case allProtocols:
	case "icmp", "icmpv6":
		ports = ", type: " + strconv.Itoa(int(t.from)) + ", code: " + strconv.Itoa(int(t.to))
	default:
		ports = ", from port: " + strconv.Itoa(int(t.from)) + ", to port: " + strconv.Itoa(int(t.to))
	}
	name := strings.ToUpper(t.protocol)
	if t.protocol == allProtocols {
		name = "ALL"
	}
	return "peer: " + cmp.Or(t.cidr, string(t.peer), string(t.prefixList)) + ", " + name + ports + ", ALLOW"
}

// asked is a rule that a request names.
type asked struct {
	terms
	description string
	far         fsm.SecurityGroup // the peer if it belongs to another VPC
}

func errProtocol(name string) error {
	return base.Invalid("Invalid value '%s' for IP protocol. Unknown protocol.", name)
}

// protocolNamed returns the form in which records keep a protocol that a request names or numbers.
func protocolNamed(name string) (string, error) {
	switch name = strings.ToLower(name); name {
	case "-1", "all":
		return allProtocols, nil
	case "tcp", "6":
		return "tcp", nil
	case "udp", "17":
		return "udp", nil
	case "icmp", "1":
		return "icmp", nil
	case "icmpv6", "58":
		return "icmpv6", nil
	}
	n, err := strconv.ParseUint(name, 10, 8)
	if err != nil {
		return "", errProtocol(name)
	}
	return strconv.FormatUint(n, 10), nil
}

// portsOf checks the ports of a protocol, or the type and code of ICMP. Protocols without ports permit all.
func portsOf(protocol string, from, to *int32) (int32, int32, error) {
	first, last := anyPort, anyPort
	if from != nil {
		first = *from
	}
	if to != nil {
		last = *to
	}
	switch protocol {
	case "tcp", "udp":
		switch {
		case first == anyPort && last == anyPort && from != nil && to != nil:
			return 0, 65535, nil
		case from == nil || to == nil:
			return 0, 0, base.Invalid("Invalid value 'Must specify both from and to ports with TCP/UDP.' for portRange.")
		case first < 0 || last > 65535 || first > last:
			return 0, 0, base.Invalid("Invalid value '%d-%d' for portRange. TCP/UDP port range must be between 0 and "+
				"65535, and the first port must not exceed the last.", first, last)
		}
	case "icmp", "icmpv6":
		switch {
		case first < -1 || first > 255 || last < -1 || last > 255:
			return 0, 0, base.Invalid("Invalid value '%d:%d' for ICMP type and code.", first, last)
		case first == anyPort && last != anyPort:
			return 0, 0, base.Invalid("ICMP code (TO port) must be -1 when the ICMP type (FROM port) is -1.")
		}
	default:
		return anyPort, anyPort, nil
	}
	return first, last, nil
}

// cidrOf returns a range in its canonical form: 10.1.2.3/16 is 10.1.0.0/16.
func cidrOf(text string, six bool) (string, error) {
	p, err := netip.ParsePrefix(text)
	if err != nil || p.Addr().Is6() != six {
		return "", base.Invalid("CIDR block %s is malformed", text)
	}
	return p.Masked().String(), nil
}

// permissions returns the rules that a request names, each with one peer. vpc is the VPC of their security group.
func permissions(d *fsm.Draft, c *principal.Caller, g fsm.SecurityGroup, egress bool, list []types.IpPermission) ([]asked, error) {
	var out []asked
	for _, p := range list {
		if aws.ToString(p.IpProtocol) == "" {
			return nil, base.Missing("ipProtocol")
		}
		name, err := protocolNamed(*p.IpProtocol)
		if err != nil {
			return nil, err
		}
		from, to, err := portsOf(name, p.FromPort, p.ToPort)
		if err != nil {
			return nil, err
		}
		rule := terms{egress: egress, protocol: name, from: from, to: to}
		before := len(out)
		add := func(change func(*terms), description *string) {
			x := asked{terms: rule, description: aws.ToString(description)}
			change(&x.terms)
			out = append(out, x)
		}
		for _, r := range p.IpRanges {
			cidr, err := cidrOf(aws.ToString(r.CidrIp), false)
			if err != nil {
				return nil, err
			}
			add(func(t *terms) { t.cidr = cidr }, r.Description)
		}
		for _, r := range p.Ipv6Ranges {
			cidr, err := cidrOf(aws.ToString(r.CidrIpv6), true)
			if err != nil {
				return nil, err
			}
			add(func(t *terms) { t.cidr = cidr }, r.Description)
		}
		for _, r := range p.PrefixListIds {
			id, err := base.RequiredID("pl", "prefixListId", r.PrefixListId)
			if err != nil {
				return nil, err
			}
			fsm.PrefixLists.Read(d, fsm.PrefixListID(id)) // it cannot be deleted meanwhile
			list, err := usable(d.View(), c, id)
			if err != nil {
				return nil, err
			}
			add(func(t *terms) { t.prefixList = list.ID }, r.Description)
		}
		for _, r := range p.UserIdGroupPairs {
			peer, err := peerGroup(d, c, g, r)
			if err != nil {
				return nil, err
			}
			add(func(t *terms) { t.peer = peer.ID }, r.Description)
			if peer.VPC != g.VPC {
				out[len(out)-1].far = peer
			}
		}
		if len(out) == before {
			return nil, base.Missing("ipRanges, ipv6Ranges, prefixListIds or groups")
		}
	}
	if len(out) == 0 {
		return nil, base.Missing("ipPermissions")
	}
	for _, x := range out {
		if err := checkDescription(x.description); err != nil {
			return nil, err
		}
	}
	return out, nil
}

// peerGroup returns the security group that a rule of another one names by id, or by name in the same VPC.
func peerGroup(d *fsm.Draft, c *principal.Caller, of fsm.SecurityGroup, p types.UserIdGroupPair) (fsm.SecurityGroup, error) {
	if id := aws.ToString(p.GroupId); id != "" {
		if err := base.CheckID("sg", id); err != nil {
			return fsm.SecurityGroup{}, err
		}
		return groupAcross(d, c, of, fsm.SecurityGroupID(id), fsm.AccountID(aws.ToString(p.UserId)))
	}
	name := aws.ToString(p.GroupName)
	if name == "" {
		return fsm.SecurityGroup{}, base.Missing("groupId")
	}
	owner := fsm.AccountID(aws.ToString(p.UserId))
	for _, g := range fsm.SecurityGroups.ReadBy(d, fsm.ByVPC, string(of.VPC)) {
		if g.Name == name && (owner == "" || owner == g.Account) {
			return g, nil
		}
	}
	return fsm.SecurityGroup{}, base.Bad("InvalidGroup.NotFound", "The security group '%s' does not exist", name)
}

// checkDescription refuses a description that a rule cannot have.
func checkDescription(text string) error {
	const allowed = " ._-:/()#,@[]+=&;{}!$*"
	for _, r := range text {
		letter := r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9'
		if !letter && !strings.ContainsRune(allowed, r) {
			return base.Invalid("Invalid rule description. Valid descriptions are strings less than 256 characters from the following set: a-zA-Z0-9. _-:/()#,@[]+=&;{}!$*")
		}
	}
	if len(text) > 255 {
		return base.Invalid("Invalid rule description. Valid descriptions are strings less than 256 characters.")
	}
	return nil
}

// rules reads the rules of a security group for a decision, and writes down those that a default group has by itself.
func rules(d *fsm.Draft, g fsm.SecurityGroup) []fsm.SecurityGroupRule {
	if !g.Ruled {
		out := fsm.DefaultRules(d.View(), g)
		for _, r := range out {
			fsm.SecurityGroupRules.Save(d, r.ID, r)
		}
		g.Ruled = true
		fsm.SecurityGroups.Save(d, g.ID, g)
		return out
	}
	var out []fsm.SecurityGroupRule
	for _, r := range fsm.SecurityGroupRules.ReadBy(d, fsm.BySecurityGroup, string(g.ID)) {
		out = append(out, r)
	}
	return out
}

// find returns the rule with these terms.
func find(rules []fsm.SecurityGroupRule, t terms) (fsm.SecurityGroupRule, bool) {
	i := slices.IndexFunc(rules, func(r fsm.SecurityGroupRule) bool { return termsOf(r) == t })
	if i < 0 {
		return fsm.SecurityGroupRule{}, false
	}
	return rules[i], true
}

// families returns a range as the one or the other of the members that answers have for IPv4 and IPv6.
func families(cidr string) (four, six *string) {
	switch {
	case cidr == "":
		return nil, nil
	case strings.Contains(cidr, ":"):
		return nil, aws.String(cidr)
	}
	return aws.String(cidr), nil
}

// ruleRow is a rule of a security group with its tags and its VPC.
type ruleRow struct {
	fsm.SecurityGroupRule
	tags []fsm.Tag
	vpc  fsm.VPCID
	far  farGroup
}

func (s *Service) ruleOut(r ruleRow) types.SecurityGroupRule {
	owner := aws.String(string(r.Account))
	out := types.SecurityGroupRule{
		FromPort: aws.Int32(r.From), GroupId: aws.String(string(r.Group)), GroupOwnerId: owner, IpProtocol: aws.String(r.Protocol),
		IsEgress: aws.Bool(r.Egress), SecurityGroupRuleArn: aws.String(s.ARNOf(r.Account, "security-group-rule/"+string(r.ID))),
		SecurityGroupRuleId: aws.String(string(r.ID)), Tags: base.TagsOut(r.tags), ToPort: aws.Int32(r.To),
	}
	out.CidrIpv4, out.CidrIpv6 = families(r.CIDR)
	if r.Description != "" {
		out.Description = aws.String(r.Description)
	}
	if r.Peer != "" {
		out.ReferencedGroupInfo = &types.ReferencedSecurityGroup{GroupId: aws.String(string(r.Peer)), UserId: owner, VpcId: aws.String(string(r.vpc))}
	}
	if r.PeerVPC != "" {
		info := out.ReferencedGroupInfo
		info.UserId, info.VpcId = aws.String(string(r.PeerAccount)), aws.String(string(r.PeerVPC))
		info.VpcPeeringConnectionId, info.PeeringStatus = aws.String(string(r.far.connection)), aws.String(r.far.status)
	}
	if r.PrefixList != "" {
		out.PrefixListId = aws.String(string(r.PrefixList))
	}
	return out
}

var ruleFilters = operation.Filters[ruleRow]{
	Names: map[string]func(ruleRow) []string{
		"group-id":               func(r ruleRow) []string { return base.One(r.Group) },
		"security-group-rule-id": func(r ruleRow) []string { return base.One(r.ID) },
	},
	Tags: func(r ruleRow) []fsm.Tag { return r.tags },
}

// DescribeSecurityGroupRules lists rules of security groups.
func (s *Service) DescribeSecurityGroupRules(ctx context.Context, c *principal.Caller, in *sdk.DescribeSecurityGroupRulesInput) (*sdk.DescribeSecurityGroupRulesOutput, error) {
	rows, next, err := operation.List(ctx, s.Steps, in, operation.Listing[ruleRow]{
		Filters: ruleFilters, Kind: "sgr", IDs: in.SecurityGroupRuleIds, Key: func(r ruleRow) string { return string(r.ID) },
		Rows: func(v *fsm.View) ([]ruleRow, error) {
			var out []ruleRow
			for _, g := range fsm.SecurityGroups.By(v, fsm.ByAccount, c.Account) {
				for _, r := range fsm.RulesOf(v, g) {
					out = append(out, ruleRow{r, fsm.TagsOf(v, string(r.ID)), g.VPC, farGroupOf(v, g.VPC, r)})
				}
			}
			return out, nil
		},
	})
	return &sdk.DescribeSecurityGroupRulesOutput{SecurityGroupRules: operation.Each(rows, s.ruleOut), NextToken: next}, err
}

// ModifySecurityGroupRules replaces rules, which keep their ids.
func (s *Service) ModifySecurityGroupRules(ctx context.Context, c *principal.Caller, in *sdk.ModifySecurityGroupRulesInput) (*sdk.ModifySecurityGroupRulesOutput, error) {
	if len(in.SecurityGroupRules) == 0 {
		return nil, base.Missing("SecurityGroupRules")
	}
	err := s.change(ctx, in.DryRun, func(d *fsm.Draft) error {
		g, err := groupNamed(d, c, in.GroupId, nil)
		if err != nil {
			return err
		}
		have := rules(d, g)
		for _, update := range in.SecurityGroupRules {
			id := aws.ToString(update.SecurityGroupRuleId)
			if err := base.CheckID("sgr", id); err != nil {
				return err
			}
			i := slices.IndexFunc(have, func(r fsm.SecurityGroupRule) bool { return string(r.ID) == id })
			if i < 0 {
				return base.NotFound(id)
			}
			wanted, err := permissions(d, c, g, have[i].Egress, []types.IpPermission{permissionOf(update.SecurityGroupRule)})
			if err != nil {
				return err
			}
			if len(wanted) != 1 {
				return base.Bad(base.CodeCombination, "A rule must have exactly one of CidrIpv4, CidrIpv6, PrefixListId and ReferencedGroupId")
			}
			w := wanted[0]
			if other, exists := find(have, w.terms); exists && other.ID != have[i].ID {
				return base.Bad("InvalidPermission.Duplicate", `the specified rule "%s" already exists`, w.terms)
			}
			have[i] = w.record(g, have[i].ID)
			fsm.SecurityGroupRules.Save(d, have[i].ID, have[i])
		}
		return errors.Join(checkWeight(d, have, false), checkWeight(d, have, true))
	})
	return &sdk.ModifySecurityGroupRulesOutput{Return: aws.Bool(err == nil)}, err
}

// permissionOf returns the rule of a SecurityGroupRuleRequest in the form that other operations take.
func permissionOf(r *types.SecurityGroupRuleRequest) types.IpPermission {
	if r == nil {
		return types.IpPermission{}
	}
	p := types.IpPermission{IpProtocol: r.IpProtocol, FromPort: r.FromPort, ToPort: r.ToPort}
	if r.CidrIpv4 != nil {
		p.IpRanges = []types.IpRange{{CidrIp: r.CidrIpv4, Description: r.Description}}
	}
	if r.CidrIpv6 != nil {
		p.Ipv6Ranges = []types.Ipv6Range{{CidrIpv6: r.CidrIpv6, Description: r.Description}}
	}
	if r.PrefixListId != nil {
		p.PrefixListIds = []types.PrefixListId{{PrefixListId: r.PrefixListId, Description: r.Description}}
	}
	if r.ReferencedGroupId != nil {
		p.UserIdGroupPairs = []types.UserIdGroupPair{{GroupId: r.ReferencedGroupId, Description: r.Description}}
	}
	return p
}

// UpdateSecurityGroupRuleDescriptionsIngress changes descriptions of rules for incoming traffic.
func (s *Service) UpdateSecurityGroupRuleDescriptionsIngress(ctx context.Context, c *principal.Caller, in *sdk.UpdateSecurityGroupRuleDescriptionsIngressInput) (*sdk.UpdateSecurityGroupRuleDescriptionsIngressOutput, error) {
	err := s.describe(ctx, c, change{in.GroupId, in.GroupName, false, in.IpPermissions, in.DryRun}, in.SecurityGroupRuleDescriptions)
	return &sdk.UpdateSecurityGroupRuleDescriptionsIngressOutput{Return: aws.Bool(err == nil)}, err
}

// UpdateSecurityGroupRuleDescriptionsEgress changes descriptions of rules for outgoing traffic.
func (s *Service) UpdateSecurityGroupRuleDescriptionsEgress(ctx context.Context, c *principal.Caller, in *sdk.UpdateSecurityGroupRuleDescriptionsEgressInput) (*sdk.UpdateSecurityGroupRuleDescriptionsEgressOutput, error) {
	err := s.describe(ctx, c, change{in.GroupId, in.GroupName, true, in.IpPermissions, in.DryRun}, in.SecurityGroupRuleDescriptions)
	return &sdk.UpdateSecurityGroupRuleDescriptionsEgressOutput{Return: aws.Bool(err == nil)}, err
}

func (s *Service) describe(ctx context.Context, c *principal.Caller, x change, texts []types.SecurityGroupRuleDescription) error {
	if (len(x.list) == 0) == (len(texts) == 0) {
		return base.Bad(base.CodeCombination, "Specify either IpPermissions or SecurityGroupRuleDescriptions")
	}
	return s.change(ctx, x.dry, func(d *fsm.Draft) error {
		g, err := x.group(d, c)
		if err != nil {
			return err
		}
		have := rules(d, g)
		for _, t := range texts {
			found, err := named(have, x.egress, []string{aws.ToString(t.SecurityGroupRuleId)})
			if err == nil {
				err = checkDescription(aws.ToString(t.Description))
			}
			if err != nil {
				return err
			}
			found[0].Description = aws.ToString(t.Description)
			fsm.SecurityGroupRules.Save(d, found[0].ID, found[0])
		}
		if len(x.list) == 0 {
			return nil
		}
		wanted, err := permissions(d, c, g, x.egress, x.list)
		if err != nil {
			return err
		}
		for _, w := range wanted {
			rule, ok := find(have, w.terms)
			if !ok {
				return base.Bad("InvalidPermission.NotFound", "The specified rule does not exist in this security group.")
			}
			rule.Description = w.description
			fsm.SecurityGroupRules.Save(d, rule.ID, rule)
		}
		return nil
	})
}
