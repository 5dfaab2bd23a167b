package network

import (
	"cmp"
	"context"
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

func GroupsOut(groups []fsm.SecurityGroup) []types.GroupIdentifier {
	out := make([]types.GroupIdentifier, 0, len(groups))
	for _, g := range groups {
		out = append(out, types.GroupIdentifier{GroupId: aws.String(string(g.ID)), GroupName: aws.String(g.Name)})
	}
	return out
}

// defaultGroup is the default security group of a VPC.
func DefaultGroup(v *fsm.View, vpc fsm.VPCID) (fsm.SecurityGroup, bool) {
	for _, g := range fsm.SecurityGroups.By(v, fsm.ByVPC, string(vpc)) {
		if g.Name == defaultGroupName {
			return g, true
		}
	}
	return fsm.SecurityGroup{}, false
}

// groupRow is a security group with its rules and tags.
type groupRow struct {
	fsm.SecurityGroup
	rules []fsm.SecurityGroupRule
	tags  []fsm.Tag
	peers map[fsm.SecurityGroupID]string // names of the security groups that rules refer to
	far   map[fsm.SecurityGroupRuleID]farGroup
}

// values returns what the rules of one direction have, for a filter.
func values(egress bool, of func(groupRow, fsm.SecurityGroupRule) string) func(groupRow) []string {
	return func(g groupRow) (out []string) {
		for _, r := range g.rules {
			if r.Egress == egress {
				out = append(out, base.One(of(g, r))...)
			}
		}
		return out
	}
}

// port is the value of a filter on ports. Rules for all protocols have none.
func port(r fsm.SecurityGroupRule, n int32) string {
	if r.Protocol == allProtocols {
		return ""
	}
	return strconv.Itoa(int(n))
}

var groupFilters = func() operation.Filters[groupRow] {
	names := map[string]func(groupRow) []string{
		"description": func(r groupRow) []string { return base.One(r.Description) },
		"group-id":    func(r groupRow) []string { return base.One(r.ID) },
		"group-name":  func(r groupRow) []string { return base.One(r.Name) },
		"owner-id":    func(r groupRow) []string { return base.One(r.Account) },
		"vpc-id":      func(r groupRow) []string { return base.One(r.VPC) },
	}
	of := map[string]func(groupRow, fsm.SecurityGroupRule) string{
		"cidr": func(_ groupRow, r fsm.SecurityGroupRule) string {
			four, _ := families(r.CIDR)
			return aws.ToString(four)
		},
		"from-port":      func(_ groupRow, r fsm.SecurityGroupRule) string { return port(r, r.From) },
		"group-id":       func(_ groupRow, r fsm.SecurityGroupRule) string { return string(r.Peer) },
		"group-name":     func(g groupRow, r fsm.SecurityGroupRule) string { return g.peers[r.Peer] },
		"ipv6-cidr":      func(_ groupRow, r fsm.SecurityGroupRule) string { _, six := families(r.CIDR); return aws.ToString(six) },
		"prefix-list-id": func(_ groupRow, r fsm.SecurityGroupRule) string { return string(r.PrefixList) },
		"protocol":       func(_ groupRow, r fsm.SecurityGroupRule) string { return r.Protocol },
		"to-port":        func(_ groupRow, r fsm.SecurityGroupRule) string { return port(r, r.To) },
		"user-id": func(g groupRow, r fsm.SecurityGroupRule) string {
			if r.Peer == "" {
				return ""
			}
			return string(cmp.Or(r.PeerAccount, g.Account))
		},
	}
	for name, value := range of {
		names["ip-permission."+name], names["egress.ip-permission."+name] = values(false, value), values(true, value)
	}
	return operation.Filters[groupRow]{Names: names, Tags: func(r groupRow) []fsm.Tag { return r.tags }}
}()

func rowOf(v *fsm.View, g fsm.SecurityGroup) groupRow {
	out := groupRow{g, fsm.RulesOf(v, g), fsm.TagsOf(v, string(g.ID)), map[fsm.SecurityGroupID]string{}, map[fsm.SecurityGroupRuleID]farGroup{}}
	for _, r := range out.rules {
		if r.PeerVPC != "" {
			out.far[r.ID] = farGroupOf(v, g.VPC, r)
		}
		if peer, ok := fsm.SecurityGroups.Get(v, r.Peer); ok {
			out.peers[r.Peer] = peer.Name
		}
	}
	return out
}

func groupRows(v *fsm.View, owner fsm.AccountID, in *sdk.DescribeSecurityGroupsInput) ([]groupRow, error) {
	var out []groupRow
	for _, g := range fsm.SecurityGroups.By(v, fsm.ByAccount, string(owner)) {
		out = append(out, rowOf(v, g))
	}
	for _, name := range in.GroupNames {
		if !slices.ContainsFunc(out, func(r groupRow) bool { return r.Name == name }) {
			return nil, base.Bad("InvalidGroup.NotFound", "The security group '%s' does not exist", name)
		}
	}
	return slices.DeleteFunc(out, func(r groupRow) bool { return !base.Asked(in.GroupNames, r.Name) }), nil
}

// DescribeSecurityGroups tells of security groups.
func (s *Service) DescribeSecurityGroups(ctx context.Context, c *principal.Caller, in *sdk.DescribeSecurityGroupsInput) (*sdk.DescribeSecurityGroupsOutput, error) {
	rows, next, err := operation.List(ctx, s.Steps, in, operation.Listing[groupRow]{
		Filters: groupFilters, Kind: "sg", IDs: in.GroupIds, Key: func(r groupRow) string { return string(r.ID) },
		Rows: func(v *fsm.View) ([]groupRow, error) { return groupRows(v, base.Account(c), in) },
	})
	return &sdk.DescribeSecurityGroupsOutput{SecurityGroups: operation.Each(rows, s.groupOut), NextToken: next}, err
}

// groupOut returns a security group as descriptions have it.
func (s *Service) groupOut(r groupRow) types.SecurityGroup {
	return types.SecurityGroup{
		Description: aws.String(r.Description), GroupId: aws.String(string(r.ID)), GroupName: aws.String(r.Name), OwnerId: aws.String(string(r.Account)),
		IpPermissions: r.permissions(false), IpPermissionsEgress: r.permissions(true),
		SecurityGroupArn: aws.String(s.ARNOf(r.Account, "security-group/"+string(r.ID))), Tags: base.TagsHeld(r.tags), VpcId: aws.String(string(r.VPC)),
	}
}

// permissions returns the rules of one direction as the oldest answers have them: one for each protocol and range of ports, with all
// of its peers.
func (r groupRow) permissions(egress bool) []types.IpPermission {
	out := []types.IpPermission{}
	byPeer := func(a, b fsm.SecurityGroupRule) int {
		return cmp.Or(cmp.Compare(a.CIDR, b.CIDR), cmp.Compare(a.Peer, b.Peer))
	}
	for _, x := range slices.SortedStableFunc(slices.Values(r.rules), byPeer) {
		if x.Egress != egress {
			continue
		}
		from, to := aws.Int32(x.From), aws.Int32(x.To)
		if x.Protocol != "tcp" && x.Protocol != "udp" && !strings.HasPrefix(x.Protocol, "icmp") {
			from, to = nil, nil
		}
		i := slices.IndexFunc(out, func(p types.IpPermission) bool {
			return *p.IpProtocol == x.Protocol && (from == nil || *p.FromPort == *from && *p.ToPort == *to)
		})
		if i < 0 {
			i = len(out)
			out = append(out, types.IpPermission{
				IpProtocol: aws.String(x.Protocol), FromPort: from, ToPort: to, IpRanges: []types.IpRange{}, Ipv6Ranges: []types.Ipv6Range{},
				PrefixListIds: []types.PrefixListId{}, UserIdGroupPairs: []types.UserIdGroupPair{},
			})
		}
		p, text := &out[i], (*string)(nil)
		if x.Description != "" {
			text = aws.String(x.Description)
		}
		four, six := families(x.CIDR)
		switch {
		case four != nil:
			p.IpRanges = append(p.IpRanges, types.IpRange{CidrIp: four, Description: text})
		case six != nil:
			p.Ipv6Ranges = append(p.Ipv6Ranges, types.Ipv6Range{CidrIpv6: six, Description: text})
		case x.Peer != "":
			pair := types.UserIdGroupPair{GroupId: aws.String(string(x.Peer)), UserId: aws.String(string(cmp.Or(x.PeerAccount, x.Account))), Description: text}
			if x.PeerVPC != "" {
				far := r.far[x.ID]
				pair.VpcId, pair.VpcPeeringConnectionId, pair.PeeringStatus = aws.String(string(x.PeerVPC)), aws.String(string(far.connection)), aws.String(far.status)
			}
			p.UserIdGroupPairs = append(p.UserIdGroupPairs, pair)
		default:
			p.PrefixListIds = append(p.PrefixListIds, types.PrefixListId{PrefixListId: aws.String(string(x.PrefixList)), Description: text})
		}
	}
	return out
}

// groupNamed reads the security group that a request names by id, or by name in the default VPC.
func groupNamed(d *fsm.Draft, c *principal.Caller, id, name *string) (fsm.SecurityGroup, error) {
	if aws.ToString(id) != "" {
		if err := base.CheckID("sg", *id); err != nil {
			return fsm.SecurityGroup{}, err
		}
		return owned(d, c, fsm.SecurityGroups, fsm.SecurityGroupID(*id))
	}
	if aws.ToString(name) == "" {
		return fsm.SecurityGroup{}, base.Missing("GroupName or GroupId")
	}
	if vpc, ok := fsm.DefaultVPC(d.View(), base.Account(c)); ok {
		for _, g := range fsm.SecurityGroups.ReadBy(d, fsm.ByVPC, string(vpc.ID)) {
			if g.Name == *name {
				return g, nil
			}
		}
	}
	return fsm.SecurityGroup{}, base.Bad("InvalidGroup.NotFound", "The security group '%s' does not exist in default VPC", *name)
}

// checkGroupName refuses a name or a description that a security group cannot have.
func checkGroupName(name, description string) error {
	const allowed = " ._-:/()#,@[]+=&;{}!$*"
	for member, text := range map[string]string{"groupName": name, "groupDescription": description} {
		if len(text) > 255 || strings.ContainsFunc(text, func(r rune) bool {
			return (r < '0' || r > '9') && (r < 'a' || r > 'z') && (r < 'A' || r > 'Z') && !strings.ContainsRune(allowed, r)
		}) {
			return base.Invalid("Value (%s) for parameter %s is invalid. Character sets beyond ASCII are not supported: use up to 255 of a-z, A-Z, 0-9, spaces, and ._-:/()#,@[]+=&;{}!$*", text, member)
		}
	}
	switch {
	case strings.HasPrefix(name, "sg-"):
		return base.Invalid("Value (%s) for parameter groupName is invalid. Group names may not be in the format sg-*.", name)
	case name == defaultGroupName:
		return base.Invalid("Cannot use reserved security group name: default")
	}
	return nil
}

// CreateSecurityGroup makes a security group that lets everything out and nothing in.
func (s *Service) CreateSecurityGroup(ctx context.Context, c *principal.Caller, in *sdk.CreateSecurityGroupInput) (*sdk.CreateSecurityGroupOutput, error) {
	name := strings.TrimSpace(aws.ToString(in.GroupName))
	if name == "" {
		return nil, base.Missing("GroupName")
	}
	if err := checkGroupName(name, aws.ToString(in.Description)); err != nil {
		return nil, err
	}
	tags, err := base.SpecifiedTags(in.TagSpecifications, types.ResourceTypeSecurityGroup)
	if err != nil {
		return nil, err
	}
	var g fsm.SecurityGroup
	err = s.change(ctx, in.DryRun, func(d *fsm.Draft) error {
		vpc, err := vpcOrDefault(d, c, in.VpcId)
		if err != nil {
			return err
		}
		for _, other := range fsm.SecurityGroups.ReadBy(d, fsm.ByVPC, string(vpc.ID)) {
			if other.Name == name {
				return base.Bad("InvalidGroup.Duplicate", "The security group '%s' already exists for VPC '%s'", name, vpc.ID)
			}
		}
		id, err := s.NewID("sg")
		if err != nil {
			return err
		}
		g = fsm.SecurityGroup{ID: fsm.SecurityGroupID(id), Account: base.Account(c), VPC: vpc.ID, Name: name, Description: aws.ToString(in.Description), Ruled: true}
		fsm.SecurityGroups.Save(d, g.ID, g)
		d.Tag(g.Account, id, tags[types.ResourceTypeSecurityGroup])
		if len(vpc.Six) > 0 {
			err = s.letOut(d, g, anywhereSix)
		}
		return cmp.Or(err, s.letOut(d, g, anywhere))
	})
	if err != nil {
		return nil, err
	}
	return &sdk.CreateSecurityGroupOutput{
		GroupId: aws.String(string(g.ID)), SecurityGroupArn: aws.String(s.ARN(c, "security-group/"+string(g.ID))),
		Tags: base.TagsHeld(tags[types.ResourceTypeSecurityGroup]),
	}, nil
}

// DeleteSecurityGroup deletes a security group that no interface has and no other group's rule refers to.
func (s *Service) DeleteSecurityGroup(ctx context.Context, c *principal.Caller, in *sdk.DeleteSecurityGroupInput) (*sdk.DeleteSecurityGroupOutput, error) {
	var g fsm.SecurityGroup
	err := s.change(ctx, in.DryRun, func(d *fsm.Draft) (err error) {
		if g, err = groupNamed(d, c, in.GroupId, in.GroupName); err != nil {
			return err
		}
		if g.Name == defaultGroupName {
			return base.Bad("CannotDelete", `the specified group: "%s" name: "default" cannot be deleted by a user`, g.ID)
		}
		return dropGroup(d, g)
	})
	return &sdk.DeleteSecurityGroupOutput{GroupId: aws.String(string(g.ID)), Return: aws.Bool(err == nil)}, err
}

// dropGroup removes a security group with its rules, unless an interface or another security group needs it.
func dropGroup(d *fsm.Draft, g fsm.SecurityGroup) error {
	for range fsm.Interfaces.ReadBy(d, fsm.BySecurityGroup, string(g.ID)) {
		return errDependent(g.ID)
	}
	for _, r := range fsm.SecurityGroupRules.ReadBy(d, fsm.ByPeer, string(g.ID)) {
		if r.Group != g.ID && r.PeerVPC == "" { // a rule of a peered VPC becomes stale
			return errDependent(g.ID)
		}
	}
	for _, r := range fsm.SecurityGroupRules.ReadBy(d, fsm.BySecurityGroup, string(g.ID)) {
		fsm.SecurityGroupRules.Remove(d, r.ID)
	}
	fsm.SecurityGroups.Remove(d, g.ID)
	return nil
}

func errDependent(id fsm.SecurityGroupID) error {
	return base.Bad("DependencyViolation", "resource %s has a dependent object", id)
}

// groupIDs are the ids of security groups, as filters compare them.
func GroupIDs(groups []fsm.SecurityGroup) (out []string) {
	for _, g := range groups {
		out = append(out, string(g.ID))
	}
	return out
}

// groupNames are the names of security groups, as filters compare them.
func GroupNames(groups []fsm.SecurityGroup) (out []string) {
	for _, g := range groups {
		out = append(out, g.Name)
	}
	return out
}
