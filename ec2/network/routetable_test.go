package network

import (
	"sync/atomic"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/ec2/ec2test"
	"hive/fsm"
)

func TestADefaultVPCHasAMainRouteTableThatLeadsOut(t *testing.T) {
	r := newRig(t)
	ctx := t.Context()
	// An earlier version made this VPC, without a route table.
	r.Must(&fsm.CreateDefaultVPC{
		VPC:   fsm.VPC{ID: "vpc-0123456789abcdef0", Account: ec2test.AliceID, CIDR: "172.31.0.0/16", VNI: 7, Default: true},
		Group: fsm.SecurityGroup{ID: "sg-0123456789abcdef0", Account: ec2test.AliceID, VPC: "vpc-0123456789abcdef0", Name: "default"},
	})
	for range 2 { // the second time nothing is missing
		if err := r.service.GiveNetworks(ctx); err != nil {
			t.Fatal(err)
		}
	}
	out, err := r.Client.DescribeRouteTables(ctx, &sdk.DescribeRouteTablesInput{Filters: []types.Filter{{Name: aws.String("association.main"), Values: []string{"true"}}}})
	if err != nil || len(out.RouteTables) != 1 {
		t.Fatalf("%v, %v", out, err)
	}
	x := out.RouteTables[0]
	if *x.VpcId != "vpc-0123456789abcdef0" || *x.OwnerId != ec2test.AliceID || len(x.Routes) != 2 || *x.Routes[0].DestinationCidrBlock != "172.31.0.0/16" ||
		*x.Routes[0].GatewayId != "local" || *x.Routes[1].DestinationCidrBlock != "0.0.0.0/0" || len(x.Associations) != 1 || *x.Associations[0].RouteTableId != *x.RouteTableId {
		t.Errorf("%+v", x)
	}
	others, err := r.Bob.DescribeRouteTables(ctx, &sdk.DescribeRouteTablesInput{})
	if err != nil || len(others.RouteTables) != 1 || *others.RouteTables[0].RouteTableId == *x.RouteTableId {
		t.Errorf("another account: %v, %v", others, err)
	}
	_, err = r.Bob.DescribeRouteTables(ctx, &sdk.DescribeRouteTablesInput{RouteTableIds: []string{*x.RouteTableId}})
	ec2test.WantAnswer(t, "of another account", err, "InvalidRouteTableID.NotFound", "The routeTable ID '"+*x.RouteTableId+"' does not exist")
	_, err = r.Client.DescribeRouteTables(ctx, &sdk.DescribeRouteTablesInput{RouteTableIds: []string{"rtb-x"}})
	ec2test.WantCode(t, err, "InvalidRouteTableID.NotFound")
}

func TestRouteTablesWaitUntilEveryNodeKnowsThem(t *testing.T) {
	r := newRig(t)
	upgraded := false
	r.service.Upgraded = func() bool { return upgraded }
	count := func() int {
		if err := r.service.EnsureDefaultVPC(t.Context(), ec2test.AliceID); err != nil {
			t.Fatal(err)
		}
		out, err := r.Client.DescribeRouteTables(t.Context(), &sdk.DescribeRouteTablesInput{})
		if err != nil {
			t.Fatal(err)
		}
		return len(out.RouteTables)
	}
	if n := count(); n != 0 {
		t.Errorf("%d route tables while a node would stop at them", n)
	}
	upgraded = true
	if n := count(); n != 1 {
		t.Errorf("%d route tables afterwards", n)
	}
}

func TestAClosedDefaultVPCGetsItsGatewayOnlyAfterOptIn(t *testing.T) {
	for _, ownGateway := range []bool{false, true} {
		r, ctx := newRig(t), t.Context()
		check := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		var closed atomic.Bool
		closed.Store(true)
		r.service.ClosedDefaultVPC = func(*fsm.View) bool { return closed.Load() }
		want := func(gateways, routes int) (vpc *string) {
			t.Helper()
			check(r.service.EnsureDefaultVPC(ctx, ec2test.AliceID))
			g, err := r.Client.DescribeInternetGateways(ctx, &sdk.DescribeInternetGatewaysInput{})
			check(err)
			tables, err := r.Client.DescribeRouteTables(ctx, &sdk.DescribeRouteTablesInput{})
			check(err)
			if got := len(tables.RouteTables[0].Routes); len(g.InternetGateways) != gateways || got != routes {
				t.Errorf("%d gateways and %d routes, want %d and %d", len(g.InternetGateways), got, gateways, routes)
			}
			return tables.RouteTables[0].VpcId
		}
		vpc, routes := want(0, 1), 2
		if ownGateway {
			made, err := r.Client.CreateInternetGateway(ctx, &sdk.CreateInternetGatewayInput{})
			check(err)
			_, err = r.Client.AttachInternetGateway(ctx, &sdk.AttachInternetGatewayInput{
				InternetGatewayId: made.InternetGateway.InternetGatewayId, VpcId: vpc,
			})
			check(err)
			routes = 1
		}
		closed.Store(false)
		want(1, routes)
	}
}
