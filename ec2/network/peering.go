package network

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/ec2/base"
	"hive/fsm"
)

// peeringRow is a peering connection with the caller's tags, its present state and the ranges of its VPCs.
type peeringRow struct {
	fsm.Peering
	tags                []fsm.Tag
	state               string
	requester, accepter fsm.VPC
}

func (s *Service) peeringRow(v *fsm.View, c *principal.Caller, x fsm.Peering) peeringRow {
	out := peeringRow{Peering: x, tags: fsm.TagsBy(v, base.Account(c), string(x.ID)), state: x.StateAt(s.Now())}
	out.requester, _ = fsm.VPCs.Get(v, x.Requester.VPC)
	if x.State == fsm.PeeringActive {
		out.accepter, _ = fsm.VPCs.Get(v, x.Accepter.VPC) // its ranges are its owner's secret until then
	}
	return out
}

// message explains the state.
func (r peeringRow) message() string {
	switch r.state {
	case fsm.PeeringPending:
		return "Pending Acceptance by " + string(r.Accepter.Account)
	case fsm.PeeringActive:
		return "Active"
	case fsm.PeeringFailed:
		return "Failed due to incorrect VPC-ID, Account ID, or overlapping CIDR range"
	case fsm.PeeringDeleted:
		return "Deleted by " + string(r.EndedBy)
	case fsm.PeeringExpired:
		return "Expired"
	}
	return "Inactive"
}

var peeringFilters = operation.Filters[peeringRow]{
	Names: map[string]func(peeringRow) []string{
		"accepter-vpc-info.cidr-block": func(r peeringRow) []string { return base.One(r.accepter.CIDR) },
		"accepter-vpc-info.owner-id":   func(r peeringRow) []string { return base.One(r.Accepter.Account) },
		"accepter-vpc-info.vpc-id":     func(r peeringRow) []string { return base.One(r.Accepter.VPC) },
		"expiration-time": func(r peeringRow) []string {
			if r.State == fsm.PeeringActive {
				return nil
			}
			return base.One(base.Time(r.Expires()).Format(time.RFC3339))
		},
		"requester-vpc-info.cidr-block": func(r peeringRow) []string { return base.One(r.requester.CIDR) },
		"requester-vpc-info.owner-id":   func(r peeringRow) []string { return base.One(r.Requester.Account) },
		"requester-vpc-info.vpc-id":     func(r peeringRow) []string { return base.One(r.Requester.VPC) },
		"status-code":                   func(r peeringRow) []string { return base.One(r.state) },
		"status-message":                func(r peeringRow) []string { return base.One(r.message()) },
		"vpc-peering-connection-id":     func(r peeringRow) []string { return base.One(r.ID) },
	},
	Tags: func(r peeringRow) []fsm.Tag { return r.tags },
}

// peeringsOf returns the peering connections that an account has asked for, or has been asked for.
func peeringsOf(v *fsm.View, account string) map[fsm.PeeringID]fsm.Peering {
	out := maps.Collect(fsm.Peerings.By(v, fsm.ByAccount, account))
	maps.Insert(out, fsm.Peerings.By(v, fsm.ByAccepter, account))
	return out
}

// DescribeVpcPeeringConnections lists the peering connections of the account's VPCs, and those that have ended a short time ago.
func (s *Service) DescribeVpcPeeringConnections(ctx context.Context, c *principal.Caller, in *sdk.DescribeVpcPeeringConnectionsInput) (*sdk.DescribeVpcPeeringConnectionsOutput, error) {
	rows, next, err := operation.List(ctx, s.Steps, in, operation.Listing[peeringRow]{
		Filters: peeringFilters, Kind: "pcx", IDs: in.VpcPeeringConnectionIds, Key: func(r peeringRow) string { return string(r.ID) },
		Rows: func(v *fsm.View) (out []peeringRow, err error) {
			for _, x := range peeringsOf(v, c.Account) {
				if x.Shown(base.Account(c), s.Now()) {
					out = append(out, s.peeringRow(v, c, x))
				}
			}
			return out, nil
		},
	})
	return &sdk.DescribeVpcPeeringConnectionsOutput{VpcPeeringConnections: operation.Each(rows, s.peeringOut), NextToken: next}, err
}

func (s *Service) peeringOut(r peeringRow) types.VpcPeeringConnection {
	out := types.VpcPeeringConnection{
		VpcPeeringConnectionId: aws.String(string(r.ID)), Tags: base.TagsOut(r.tags),
		RequesterVpcInfo: s.sideOut(r.Requester, r.requester), AccepterVpcInfo: s.sideOut(r.Accepter, r.accepter),
		Status: &types.VpcPeeringConnectionStateReason{Code: types.VpcPeeringConnectionStateReasonCode(r.state), Message: aws.String(r.message())},
	}
	if r.State != fsm.PeeringActive {
		out.ExpirationTime = base.Time(r.Expires())
	}
	return out
}

// sideOut returns one side of a peering connection. vpc has no ranges if they are not to be told.
func (s *Service) sideOut(x fsm.PeeringSide, vpc fsm.VPC) *types.VpcPeeringConnectionVpcInfo {
	out := &types.VpcPeeringConnectionVpcInfo{OwnerId: aws.String(string(x.Account)), Region: aws.String(s.Region), VpcId: aws.String(string(x.VPC))}
	if vpc.CIDR == "" {
		return out
	}
	out.CidrBlock = aws.String(vpc.CIDR)
	out.CidrBlockSet = operation.Each(vpc.CIDRs(), func(cidr string) types.CidrBlock { return types.CidrBlock{CidrBlock: &cidr} })
	out.Ipv6CidrBlockSet = operation.Each(vpc.Six, func(b fsm.VPCBlock) types.Ipv6CidrBlock {
		return types.Ipv6CidrBlock{Ipv6CidrBlock: aws.String(b.CIDR)}
	})
	out.PeeringOptions = &types.VpcPeeringConnectionOptionsDescription{
		AllowDnsResolutionFromRemoteVpc: aws.Bool(x.Names), AllowEgressFromLocalClassicLinkToRemoteVpc: aws.Bool(false),
		AllowEgressFromLocalVpcToRemoteClassicLink: aws.Bool(false),
	}
	return out
}

// findPeering finds the target of a route. The connection may still be pending: the route is a black hole until it is active.
func findPeering(d *fsm.Draft, c *principal.Caller, x *fsm.RouteTable, id string) (string, error) {
	p, ok := fsm.Peerings.Read(d, fsm.PeeringID(id))
	if account := base.Account(c); !ok || p.Requester.Account != account && p.Accepter.Account != account {
		return "", base.NotFound(id)
	}
	if p.Requester.VPC != x.VPC && p.Accepter.VPC != x.VPC {
		return "", base.Invalid("route table %s and VPC peering connection %s belong to different networks", x.ID, id)
	}
	return id, nil
}

func showPeering(v *fsm.View, _ *fsm.RouteTable, id string, r *types.Route) bool {
	r.VpcPeeringConnectionId = aws.String(id)
	p, ok := fsm.Peerings.Get(v, fsm.PeeringID(id))
	return ok && p.State == fsm.PeeringActive
}

// DescribeSecurityGroupReferences tells which peered VPCs have rules that refer to security groups of the account.
func (s *Service) DescribeSecurityGroupReferences(ctx context.Context, c *principal.Caller, in *sdk.DescribeSecurityGroupReferencesInput) (*sdk.DescribeSecurityGroupReferencesOutput, error) {
	if len(in.GroupId) == 0 {
		return nil, base.Missing("GroupId")
	}
	if err := base.CheckIDs("sg", in.GroupId); err != nil {
		return nil, err
	}
	if err := operation.DryRun(in.DryRun); err != nil {
		return nil, err
	}
	out := &sdk.DescribeSecurityGroupReferencesOutput{SecurityGroupReferenceSet: []types.SecurityGroupReference{}}
	return out, s.Steps.Read(ctx, func(v *fsm.View) error {
		for _, id := range in.GroupId {
			g, ok := fsm.SecurityGroups.Get(v, fsm.SecurityGroupID(id))
			if !ok || g.Account != base.Account(c) {
				return base.NotFound(id)
			}
			seen := map[fsm.VPCID]bool{g.VPC: true}
			for _, r := range fsm.SecurityGroupRules.By(v, fsm.ByPeer, id) {
				from, _ := fsm.SecurityGroups.Get(v, r.Group)
				if p, peered := fsm.PeeringBetween(v, g.VPC, from.VPC); peered && !seen[from.VPC] {
					seen[from.VPC] = true
					out.SecurityGroupReferenceSet = append(out.SecurityGroupReferenceSet, types.SecurityGroupReference{
						GroupId: aws.String(id), ReferencingVpcId: aws.String(string(from.VPC)), VpcPeeringConnectionId: aws.String(string(p.ID)),
					})
				}
			}
		}
		return nil
	})
}

// DescribeStaleSecurityGroups lists the security groups of a VPC whose rules refer to a group of another VPC that is deleted or not
// peered any more.
func (s *Service) DescribeStaleSecurityGroups(ctx context.Context, c *principal.Caller, in *sdk.DescribeStaleSecurityGroupsInput) (*sdk.DescribeStaleSecurityGroupsOutput, error) {
	id, err := base.RequiredID("vpc", "vpcId", in.VpcId)
	if err != nil {
		return nil, err
	}
	rows, next, err := operation.List(ctx, s.Steps, in, operation.Listing[types.StaleSecurityGroup]{
		Limits: operation.Limits{Least: 5, Most: 255}, Key: func(g types.StaleSecurityGroup) string { return *g.GroupId },
		Rows: func(v *fsm.View) (out []types.StaleSecurityGroup, err error) {
			if vpc, ok := fsm.VPCs.Get(v, fsm.VPCID(id)); !ok || vpc.Account != base.Account(c) {
				return nil, base.NotFound(id)
			}
			for _, g := range fsm.SecurityGroups.By(v, fsm.ByVPC, id) {
				row := rowOf(v, g)
				row.rules = slices.DeleteFunc(row.rules, func(r fsm.SecurityGroupRule) bool { return r.PeerVPC == "" || row.far[r.ID].valid })
				if len(row.rules) > 0 {
					out = append(out, types.StaleSecurityGroup{
						Description: aws.String(g.Description), GroupId: aws.String(string(g.ID)), GroupName: aws.String(g.Name), VpcId: aws.String(id),
						StaleIpPermissions: stale(row.permissions(false)), StaleIpPermissionsEgress: stale(row.permissions(true)),
					})
				}
			}
			return out, nil
		},
	})
	return &sdk.DescribeStaleSecurityGroupsOutput{StaleSecurityGroupSet: rows, NextToken: next}, err
}

func stale(list []types.IpPermission) []types.StaleIpPermission {
	return operation.Each(list, func(p types.IpPermission) types.StaleIpPermission {
		return types.StaleIpPermission{FromPort: p.FromPort, IpProtocol: p.IpProtocol, ToPort: p.ToPort, UserIdGroupPairs: p.UserIdGroupPairs}
	})
}

// farGroup describes the security group of another VPC that a rule refers to.
type farGroup struct {
	connection fsm.PeeringID // "" if the VPCs never had one that is still recorded
	status     string
	valid      bool // the group exists, and the VPCs are peered
}

// groupAcross reads the security group that a rule of another one refers to. It is in the same VPC or in a peered one, whose account the
// request can name. A reference that the rules have already stays known when it is stale, so that it can be removed.
func groupAcross(d *fsm.Draft, c *principal.Caller, of fsm.SecurityGroup, id fsm.SecurityGroupID, owner fsm.AccountID) (fsm.SecurityGroup, error) {
	for _, r := range fsm.SecurityGroupRules.ReadBy(d, fsm.ByPeer, string(id)) {
		if r.Group == of.ID && r.PeerVPC != "" {
			return fsm.SecurityGroup{ID: id, VPC: r.PeerVPC, Account: r.PeerAccount}, nil
		}
	}
	peer, ok := fsm.SecurityGroups.Read(d, id)
	if ok && peer.VPC != of.VPC {
		fsm.Peerings.ReadBy(d, fsm.ByVPC, string(of.VPC))
		_, ok = fsm.PeeringBetween(d.View(), of.VPC, peer.VPC)
	}
	if !ok || peer.Account != base.Account(c) && peer.Account != owner {
		return peer, base.NotFound(string(id))
	}
	return peer, nil
}

// farGroupOf returns what answers tell of the security group of another VPC that a rule of a VPC refers to.
func farGroupOf(v *fsm.View, vpc fsm.VPCID, r fsm.SecurityGroupRule) farGroup {
	if r.PeerVPC == "" {
		return farGroup{}
	}
	if p, ok := fsm.PeeringBetween(v, vpc, r.PeerVPC); ok {
		return farGroup{p.ID, p.State, fsm.SecurityGroups.Has(v, r.Peer)}
	}
	var last fsm.Peering
	for _, p := range peeringsOf(v, string(r.Account)) {
		own, other := p.Sides(vpc)
		if own.VPC == vpc && other.VPC == r.PeerVPC && p.State == fsm.PeeringDeleted && p.Ended >= last.Ended {
			last = p
		}
	}
	return farGroup{connection: last.ID, status: last.State}
}
