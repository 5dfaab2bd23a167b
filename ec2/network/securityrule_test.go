package network

import (
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/ec2/ec2test"
)

func (r *rig) securityGroup(vpc, name string) string {
	r.T.Helper()
	out, err := r.Client.CreateSecurityGroup(r.T.Context(), &sdk.CreateSecurityGroupInput{VpcId: &vpc, GroupName: &name, Description: aws.String("test")})
	if err != nil {
		r.T.Fatal(err)
	}
	return *out.GroupId
}

func tcp(port int32, cidrs ...string) types.IpPermission {
	p := types.IpPermission{IpProtocol: aws.String("tcp"), FromPort: &port, ToPort: &port}
	for _, c := range cidrs {
		p.IpRanges = append(p.IpRanges, types.IpRange{CidrIp: &c})
	}
	return p
}

func (r *rig) described(id string) types.SecurityGroup {
	r.T.Helper()
	out, err := r.Client.DescribeSecurityGroups(r.T.Context(), &sdk.DescribeSecurityGroupsInput{GroupIds: []string{id}})
	if err != nil {
		r.T.Fatal(err)
	}
	return out.SecurityGroups[0]
}

func TestRulesOfASecurityGroupComeAndGo(t *testing.T) {
	r := newRig(t)
	id := r.securityGroup(r.vpc("10.1.0.0/16"), "web")
	if g := r.described(id); len(g.IpPermissions) != 0 || len(g.IpPermissionsEgress) != 1 || *g.IpPermissionsEgress[0].IpRanges[0].CidrIp != "0.0.0.0/0" {
		t.Errorf("a new security group: %+v", g)
	}
	made, err := r.Client.AuthorizeSecurityGroupIngress(t.Context(), &sdk.AuthorizeSecurityGroupIngressInput{
		GroupId: &id, IpPermissions: []types.IpPermission{tcp(443, "0.0.0.0/0", "10.9.8.7/8"), tcp(22, "192.0.2.0/24")},
	})
	if err != nil || len(made.SecurityGroupRules) != 3 || *made.SecurityGroupRules[1].CidrIpv4 != "10.0.0.0/8" {
		t.Fatalf("made %+v, %v", made, err)
	}
	if g := r.described(id); len(g.IpPermissions) != 2 {
		t.Errorf("one permission for each port is wanted: %+v", g.IpPermissions)
	}
	_, err = r.Client.AuthorizeSecurityGroupIngress(t.Context(), &sdk.AuthorizeSecurityGroupIngressInput{
		GroupId: &id, IpPermissions: []types.IpPermission{tcp(80, "0.0.0.0/0"), tcp(22, "192.0.2.0/24")},
	})
	ec2test.WantAnswer(t, "a rule that exists", err, "InvalidPermission.Duplicate",
		`the specified rule "peer: 192.0.2.0/24, TCP, from port: 22, to port: 22, ALLOW" already exists`)
	_, err = r.Client.RevokeSecurityGroupIngress(t.Context(), &sdk.RevokeSecurityGroupIngressInput{GroupId: &id, IpPermissions: []types.IpPermission{tcp(80, "0.0.0.0/0")}})
	ec2test.WantAnswer(t, "the rule that was refused with it", err, "InvalidPermission.NotFound", "The specified rule does not exist in this security group.")
	six := types.IpPermission{IpProtocol: aws.String("-1"), Ipv6Ranges: []types.Ipv6Range{{CidrIpv6: aws.String("::/0")}}}
	_, err = r.Client.RevokeSecurityGroupEgress(t.Context(), &sdk.RevokeSecurityGroupEgressInput{GroupId: &id, IpPermissions: []types.IpPermission{six}})
	ec2test.WantCode(t, err, "InvalidPermission.NotFound") // what Terraform expects of a VPC without IPv6
	gone, err := r.Client.RevokeSecurityGroupIngress(t.Context(), &sdk.RevokeSecurityGroupIngressInput{
		GroupId: &id, SecurityGroupRuleIds: []string{*made.SecurityGroupRules[2].SecurityGroupRuleId},
	})
	if err != nil || len(gone.RevokedSecurityGroupRules) != 1 {
		t.Errorf("%+v, %v", gone, err)
	}
	rules, err := r.Client.DescribeSecurityGroupRules(t.Context(), &sdk.DescribeSecurityGroupRulesInput{
		Filters: []types.Filter{{Name: aws.String("group-id"), Values: []string{id}}},
	})
	if err != nil || len(rules.SecurityGroupRules) != 3 {
		t.Errorf("%d rules are left, want 3 (%v)", len(rules.SecurityGroupRules), err)
	}
}

func TestRulesThatNoSecurityGroupCanHave(t *testing.T) {
	r := newRig(t)
	vpc := r.vpc("10.1.0.0/16")
	id, far := r.securityGroup(vpc, "web"), r.securityGroup(r.vpc("10.2.0.0/16"), "far")
	permission := func(change func(*types.IpPermission)) types.IpPermission {
		p := tcp(80, "10.0.0.0/8")
		change(&p)
		return p
	}
	for name, x := range map[string]struct {
		p    types.IpPermission
		code string
	}{
		"no protocol":            {permission(func(p *types.IpPermission) { p.IpProtocol = nil }), "MissingParameter"},
		"unknown protocol":       {permission(func(p *types.IpPermission) { p.IpProtocol = aws.String("carrier pigeon") }), "InvalidParameterValue"},
		"no ports":               {permission(func(p *types.IpPermission) { p.FromPort = nil }), "InvalidParameterValue"},
		"ports in reverse order": {permission(func(p *types.IpPermission) { p.FromPort = aws.Int32(81) }), "InvalidParameterValue"},
		"no peer":                {permission(func(p *types.IpPermission) { p.IpRanges = nil }), "MissingParameter"},
		"malformed range":        {tcp(80, "10.0.0.0/33"), "InvalidParameterValue"},
		"group of another VPC": {permission(func(p *types.IpPermission) {
			p.UserIdGroupPairs = []types.UserIdGroupPair{{GroupId: &far}}
		}), "InvalidGroup.NotFound"},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := r.Client.AuthorizeSecurityGroupIngress(t.Context(), &sdk.AuthorizeSecurityGroupIngressInput{GroupId: &id, IpPermissions: []types.IpPermission{x.p}})
			ec2test.WantCode(t, err, x.code)
		})
	}
	if g := r.described(id); len(g.IpPermissions) != 0 {
		t.Errorf("refused rules were recorded: %+v", g.IpPermissions)
	}
}

func TestASecurityGroupThatIsNeededStays(t *testing.T) {
	r := newRig(t)
	vpc := r.vpc("10.1.0.0/16")
	web, db := r.securityGroup(vpc, "web"), r.securityGroup(vpc, "db")
	allow := []types.IpPermission{{IpProtocol: aws.String("-1"), UserIdGroupPairs: []types.UserIdGroupPair{{GroupId: &web}}}}
	if _, err := r.Client.AuthorizeSecurityGroupIngress(t.Context(), &sdk.AuthorizeSecurityGroupIngressInput{GroupId: &db, IpPermissions: allow}); err != nil {
		t.Fatal(err)
	}
	_, err := r.Client.CreateSecurityGroup(t.Context(), &sdk.CreateSecurityGroupInput{VpcId: &vpc, GroupName: aws.String("web"), Description: aws.String("again")})
	ec2test.WantCode(t, err, "InvalidGroup.Duplicate")
	_, err = r.Client.DeleteSecurityGroup(t.Context(), &sdk.DeleteSecurityGroupInput{GroupId: &web})
	ec2test.WantCode(t, err, "DependencyViolation")
	if _, err := r.Client.DeleteSecurityGroup(t.Context(), &sdk.DeleteSecurityGroupInput{GroupId: &db}); err != nil {
		t.Fatal(err)
	}
	if _, err := r.Client.DeleteSecurityGroup(t.Context(), &sdk.DeleteSecurityGroupInput{GroupId: &web}); err != nil {
		t.Fatal(err)
	}
	groups, err := r.Client.DescribeSecurityGroups(t.Context(), &sdk.DescribeSecurityGroupsInput{Filters: []types.Filter{{Name: aws.String("vpc-id"), Values: []string{vpc}}}})
	if err != nil || len(groups.SecurityGroups) != 1 {
		t.Fatalf("%+v, %v", groups, err)
	}
	_, err = r.Client.DeleteSecurityGroup(t.Context(), &sdk.DeleteSecurityGroupInput{GroupId: groups.SecurityGroups[0].GroupId})
	ec2test.WantCode(t, err, "CannotDelete")
}

func TestASourceGroupOfAnotherOwnerIsNotTheCallersOfThatName(t *testing.T) {
	r := newRig(t)
	id := r.securityGroup(r.vpc("10.1.0.0/16"), "web")
	for owner, code := range map[string]string{"444455556666": "InvalidGroup.NotFound", string(ec2test.AliceID): ""} {
		_, err := r.Client.AuthorizeSecurityGroupIngress(t.Context(), &sdk.AuthorizeSecurityGroupIngressInput{
			GroupId: &id, SourceSecurityGroupName: aws.String("default"), SourceSecurityGroupOwnerId: &owner,
		})
		ec2test.WantCode(t, err, code)
	}
}
