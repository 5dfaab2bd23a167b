package network

import (
	"context"
	"net/netip"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/awsd/operation"
	"hive/ec2/ec2test"
	"hive/fsm"
)

func TestEveryAccountHasADefaultNetworkInEachZone(t *testing.T) {
	r := newRig(t)
	ctx := t.Context()
	for _, owner := range []fsm.AccountID{ec2test.AliceID, ec2test.BobID} {
		if err := r.service.EnsureDefaultVPC(ctx, owner); err != nil {
			t.Fatal(err)
		}
	}
	vpcs, err := r.Client.DescribeVpcs(ctx, &sdk.DescribeVpcsInput{Filters: []types.Filter{{Name: aws.String("is-default"), Values: []string{"true"}}}})
	if err != nil || len(vpcs.Vpcs) != 1 || *vpcs.Vpcs[0].CidrBlock != "172.31.0.0/16" {
		t.Fatalf("%v, %v", vpcs, err)
	}
	vpc := *vpcs.Vpcs[0].VpcId
	r.Must(&fsm.AdmitMember{ // a zone that joins later
		Member: fsm.Member{ID: "n-node4", Zone: "us-test-1c"}, TokenID: "t", Now: 1, Settings: fsm.Settings{Epoch: 3, Bundle: []byte("x")},
	})
	if err := r.service.EnsureDefaultVPC(ctx, ec2test.AliceID); err != nil {
		t.Fatal(err)
	}
	subnets, err := r.Client.DescribeSubnets(ctx, &sdk.DescribeSubnetsInput{Filters: []types.Filter{{Name: aws.String("vpc-id"), Values: []string{vpc}}}})
	if err != nil {
		t.Fatal(err)
	}
	zones, ranges := map[string]bool{}, map[string]bool{}
	for _, s := range subnets.Subnets {
		zones[*s.AvailabilityZone], ranges[*s.CidrBlock] = true, true
		if p, err := netip.ParsePrefix(*s.CidrBlock); err != nil || p.Bits() != 20 || !*s.DefaultForAz || *s.AvailableIpAddressCount != 4091 {
			t.Errorf("subnet %+v, %v", s, err)
		}
	}
	if len(zones) != 3 || len(ranges) != 3 {
		t.Errorf("zones %v, ranges %v", zones, ranges)
	}
	groups, err := r.Client.DescribeSecurityGroups(ctx, &sdk.DescribeSecurityGroupsInput{GroupNames: []string{"default"}})
	if err != nil || len(groups.SecurityGroups) != 1 || *groups.SecurityGroups[0].IpPermissions[0].UserIdGroupPairs[0].GroupId != *groups.SecurityGroups[0].GroupId {
		t.Errorf("groups %v, %v", groups, err)
	}
	for name, want := range map[types.VpcAttributeName]bool{types.VpcAttributeNameEnableDnsHostnames: true, types.VpcAttributeNameEnableDnsSupport: true} {
		out, err := r.Client.DescribeVpcAttribute(ctx, &sdk.DescribeVpcAttributeInput{VpcId: &vpc, Attribute: name})
		if err != nil || (name == types.VpcAttributeNameEnableDnsHostnames && *out.EnableDnsHostnames.Value != want) ||
			(name == types.VpcAttributeNameEnableDnsSupport && *out.EnableDnsSupport.Value != want) {
			t.Errorf("%s: %v, %v", name, out, err)
		}
	}
	attributes, err := r.Client.DescribeAccountAttributes(ctx, &sdk.DescribeAccountAttributesInput{AttributeNames: []types.AccountAttributeName{"default-vpc"}})
	if err != nil || len(attributes.AccountAttributes) != 1 || *attributes.AccountAttributes[0].AttributeValues[0].AttributeValue != vpc {
		t.Errorf("%v, %v", attributes, err)
	}
	_, err = r.Bob.DescribeVpcs(ctx, &sdk.DescribeVpcsInput{VpcIds: []string{vpc}})
	ec2test.WantCode(t, err, "InvalidVpcID.NotFound")
	_, err = r.Client.DescribeVpcs(ctx, &sdk.DescribeVpcsInput{VpcIds: []string{"vpc"}})
	ec2test.WantCode(t, err, "InvalidVpcID.Malformed")
}

// overtaking has something happen between a decision and its proposal, once.
type overtaking struct {
	operation.Group
	first func()
}

func (g *overtaking) Propose(ctx context.Context, cmd fsm.Command) error {
	if first := g.first; first != nil {
		g.first = nil
		first()
	}
	return g.Group.Propose(ctx, cmd)
}

func TestAnAccountMayBeDeletedWhileItGetsItsNetwork(t *testing.T) {
	r := newRig(t)
	if err := r.service.EnsureDefaultVPC(t.Context(), ec2test.BobID); err != nil {
		t.Fatal(err)
	}
	r.Must(&fsm.AdmitMember{ // its zone needs a subnet
		Member: fsm.Member{ID: "n-node4", Zone: "us-test-1c"}, TokenID: "t", Now: 1, Settings: fsm.Settings{Epoch: 3, Bundle: []byte("x")},
	})
	r.service.Steps.Group = &overtaking{r.service.Steps.Group, func() { r.Must(&fsm.DeleteAccount{ID: ec2test.BobID, Entities: true}) }}
	if err := r.service.EnsureDefaultVPC(t.Context(), ec2test.BobID); err != nil {
		t.Error(err)
	}
}
