package network

import (
	"context"
	"net/netip"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/awsd/auth/principal"
	"hive/ec2/base"
	"hive/fsm"
)

// overlap tells whether two VPCs have an address in common.
func overlap(a, b fsm.VPC) bool {
	for _, x := range a.CIDRs() {
		for _, y := range b.CIDRs() {
			p, err := netip.ParsePrefix(x)
			q, err2 := netip.ParsePrefix(y)
			if err != nil || err2 != nil || p.Overlaps(q) {
				return true
			}
		}
	}
	return false
}

// CreateVpcPeeringConnection asks the owner of another VPC for a connection with one of the account's. As in AWS, a request for a VPC that
// does not exist or that overlaps is a connection that has failed, which does not tell which of these it was.
func (s *Service) CreateVpcPeeringConnection(ctx context.Context, c *principal.Caller, in *sdk.CreateVpcPeeringConnectionInput) (*sdk.CreateVpcPeeringConnectionOutput, error) {
	if err := (base.Constants{"CreateVpcPeeringConnectionInput.PeerRegion": s.Region}).Supports(in, "PeerOwnerId", "PeerVpcId", "TagSpecifications", "VpcId"); err != nil {
		return nil, err
	}
	own, err := base.RequiredID("vpc", "vpcId", in.VpcId)
	if err != nil {
		return nil, err
	}
	peer, err := base.RequiredID("vpc", "peerVpcId", in.PeerVpcId)
	if err != nil {
		return nil, err
	}
	if own == peer {
		return nil, base.Invalid("Value (%s) for parameter peerVpcId is invalid. A VPC cannot be peered with itself.", peer)
	}
	tags, err := base.SpecifiedTags(in.TagSpecifications, types.ResourceTypeVpcPeeringConnection)
	if err != nil {
		return nil, err
	}
	row := peeringRow{tags: tags[types.ResourceTypeVpcPeeringConnection]}
	err = s.change(ctx, in.DryRun, func(d *fsm.Draft) error {
		vpc, err := owned(d, c, fsm.VPCs, fsm.VPCID(own))
		if err != nil {
			return err
		}
		id, err := s.NewID("pcx")
		if err != nil {
			return err
		}
		x := fsm.Peering{
			ID: fsm.PeeringID(id), State: fsm.PeeringPending, Created: s.Now(),
			Requester: fsm.PeeringSide{Account: vpc.Account, VPC: vpc.ID}, Accepter: fsm.PeeringSide{Account: vpc.Account, VPC: fsm.VPCID(peer)},
		}
		if owner := aws.ToString(in.PeerOwnerId); owner != "" {
			x.Accepter.Account = fsm.AccountID(owner)
		}
		if err := notPeered(d, x); err != nil {
			return err
		}
		if other, ok := fsm.VPCs.Read(d, x.Accepter.VPC); !ok || other.Account != x.Accepter.Account || overlap(vpc, other) {
			x.State, x.Ended = fsm.PeeringFailed, x.Created
		}
		s.forgetPeerings(d, vpc.Account)
		fsm.Peerings.Save(d, x.ID, x)
		d.Tag(vpc.Account, id, row.tags)
		row.Peering, row.requester, row.state = x, vpc, fsm.PeeringPending
		return nil
	})
	if err != nil {
		return nil, err
	}
	s.Changed(ctx, c, "VPC peering requested", "connection", row.ID, "vpc", own, "peer", peer)
	out := s.peeringOut(row)
	out.Status = &types.VpcPeeringConnectionStateReason{
		Code: types.VpcPeeringConnectionStateReasonCodeInitiatingRequest, Message: aws.String("Initiating Request to " + string(row.Accepter.Account)),
	}
	return &sdk.CreateVpcPeeringConnectionOutput{VpcPeeringConnection: &out}, nil
}

// notPeered refuses a connection of VPCs that have one.
func notPeered(d *fsm.Draft, x fsm.Peering) error {
	for _, p := range fsm.Peerings.ReadBy(d, fsm.ByVPC, string(x.Requester.VPC)) {
		if _, other := p.Sides(x.Requester.VPC); other.VPC == x.Accepter.VPC {
			return base.Bad("VpcPeeringConnectionAlreadyExists", "A VPC peering connection between the VPCs already exists: %s.", p.ID)
		}
	}
	return nil
}

// apartFromPeers refuses new ranges of a VPC that one of its peers has.
func apartFromPeers(d *fsm.Draft, vpc fsm.VPC) error {
	for _, p := range fsm.Peerings.ReadBy(d, fsm.ByVPC, string(vpc.ID)) {
		_, side := p.Sides(vpc.ID)
		if other, ok := fsm.VPCs.Read(d, side.VPC); ok && overlap(vpc, other) {
			return base.Bad("InvalidVpc.Range", "The CIDR '%s' conflicts with the VPC at the other end of %s.", vpc.CIDRs()[len(vpc.CIDRs())-1], p.ID)
		}
	}
	return nil
}

// forgetPeerings removes the connections that an account has asked for and that nobody sees any more.
func (s *Service) forgetPeerings(d *fsm.Draft, account fsm.AccountID) {
	for id, p := range fsm.Peerings.By(d.View(), fsm.ByAccount, string(account)) {
		if !p.Shown(p.Requester.Account, s.Now()) && !p.Shown(p.Accepter.Account, s.Now()) {
			fsm.Peerings.Remove(d, id)
		}
	}
}

// changePeering has edit change a peering connection that the caller sees.
func (s *Service) changePeering(ctx context.Context, c *principal.Caller, connection *string, dry *bool, edit func(*fsm.Draft, *fsm.Peering) error) (peeringRow, error) {
	id, err := base.RequiredID("pcx", "vpcPeeringConnectionId", connection)
	if err != nil {
		return peeringRow{}, err
	}
	var row peeringRow
	err = s.change(ctx, dry, func(d *fsm.Draft) error {
		x, ok := fsm.Peerings.Read(d, fsm.PeeringID(id))
		if !ok || !x.Shown(base.Account(c), s.Now()) {
			return base.NotFound(id)
		}
		if err := edit(d, &x); err != nil {
			return err
		}
		fsm.Peerings.Save(d, x.ID, x)
		row = s.peeringRow(d.View(), c, x)
		return nil
	})
	return row, err
}

// transition refuses to change a connection that is not in the state from.
func (s *Service) transition(x *fsm.Peering, to string, from ...string) error {
	state := x.StateAt(s.Now())
	for _, f := range from {
		if f == state {
			return nil
		}
	}
	return base.Bad("InvalidStateTransition", "Invalid state transition for %s, attempted to transition from %s to %s", x.ID, state, to)
}

func errNotPermitted(c *principal.Caller, what string, id fsm.PeeringID) error {
	return base.Bad("OperationNotPermitted", "User %s cannot %s peering %s", c.Account, what, id)
}

// AcceptVpcPeeringConnection connects the two VPCs of a pending request. The owner of the accepter VPC does that.
func (s *Service) AcceptVpcPeeringConnection(ctx context.Context, c *principal.Caller, in *sdk.AcceptVpcPeeringConnectionInput) (*sdk.AcceptVpcPeeringConnectionOutput, error) {
	row, err := s.changePeering(ctx, c, in.VpcPeeringConnectionId, in.DryRun, func(d *fsm.Draft, x *fsm.Peering) error {
		if x.Accepter.Account != base.Account(c) {
			return errNotPermitted(c, "accept", x.ID)
		}
		if err := s.transition(x, fsm.PeeringActive, fsm.PeeringPending); err != nil {
			return err
		}
		if err := notPeered(d, *x); err != nil {
			return err
		}
		a, ok := fsm.VPCs.Read(d, x.Requester.VPC)
		b, ok2 := fsm.VPCs.Read(d, x.Accepter.VPC)
		if x.State = fsm.PeeringActive; !ok || !ok2 || overlap(a, b) { // one of them was deleted or got another range since
			x.State, x.Ended = fsm.PeeringFailed, s.Now()
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	s.Changed(ctx, c, "VPC peering accepted", "connection", row.ID)
	out := s.peeringOut(row)
	if row.State == fsm.PeeringActive { // as AWS answers, though it is active at once
		out.Status = &types.VpcPeeringConnectionStateReason{Code: types.VpcPeeringConnectionStateReasonCodeProvisioning, Message: aws.String("Provisioning")}
	}
	return &sdk.AcceptVpcPeeringConnectionOutput{VpcPeeringConnection: &out}, nil
}

// RejectVpcPeeringConnection ends a pending request. The owner of the accepter VPC does that.
func (s *Service) RejectVpcPeeringConnection(ctx context.Context, c *principal.Caller, in *sdk.RejectVpcPeeringConnectionInput) (*sdk.RejectVpcPeeringConnectionOutput, error) {
	_, err := s.changePeering(ctx, c, in.VpcPeeringConnectionId, in.DryRun, func(_ *fsm.Draft, x *fsm.Peering) error {
		if x.Accepter.Account != base.Account(c) {
			return errNotPermitted(c, "reject", x.ID)
		}
		if err := s.transition(x, fsm.PeeringRejected, fsm.PeeringPending); err != nil {
			return err
		}
		x.State, x.Ended = fsm.PeeringRejected, s.Now()
		return nil
	})
	return &sdk.RejectVpcPeeringConnectionOutput{Return: aws.Bool(err == nil)}, err
}

// DeleteVpcPeeringConnection ends a connection. Both owners can do that, and only the requester while it is pending. Routes to it become
// black holes.
func (s *Service) DeleteVpcPeeringConnection(ctx context.Context, c *principal.Caller, in *sdk.DeleteVpcPeeringConnectionInput) (*sdk.DeleteVpcPeeringConnectionOutput, error) {
	row, err := s.changePeering(ctx, c, in.VpcPeeringConnectionId, in.DryRun, func(_ *fsm.Draft, x *fsm.Peering) error {
		if err := s.transition(x, "deleting", fsm.PeeringPending, fsm.PeeringActive); err != nil {
			return err
		}
		if x.State == fsm.PeeringPending && x.Requester.Account != base.Account(c) {
			return errNotPermitted(c, "delete", x.ID)
		}
		x.State, x.Ended, x.EndedBy = fsm.PeeringDeleted, s.Now(), base.Account(c)
		return nil
	})
	if err != nil {
		return nil, err
	}
	s.Changed(ctx, c, "VPC peering deleted", "connection", row.ID)
	return &sdk.DeleteVpcPeeringConnectionOutput{Return: aws.Bool(true)}, nil
}

// ModifyVpcPeeringConnectionOptions says whether the other VPC can resolve names. Each owner does that for the own side.
func (s *Service) ModifyVpcPeeringConnectionOptions(
	ctx context.Context, c *principal.Caller, in *sdk.ModifyVpcPeeringConnectionOptionsInput,
) (*sdk.ModifyVpcPeeringConnectionOptionsOutput, error) {
	if in.AccepterPeeringConnectionOptions == nil && in.RequesterPeeringConnectionOptions == nil {
		return nil, base.Missing("AccepterPeeringConnectionOptions or RequesterPeeringConnectionOptions")
	}
	for _, options := range []*types.PeeringConnectionOptionsRequest{in.AccepterPeeringConnectionOptions, in.RequesterPeeringConnectionOptions} {
		if options != nil {
			if err := base.Constants(nil).Supports(options, "AllowDnsResolutionFromRemoteVpc"); err != nil {
				return nil, err
			}
		}
	}
	row, err := s.changePeering(ctx, c, in.VpcPeeringConnectionId, in.DryRun, func(d *fsm.Draft, x *fsm.Peering) error {
		if x.State != fsm.PeeringActive {
			return base.Bad("OperationNotPermitted", "Peering %s is not active. Peering options can be added only to active peerings.", x.ID)
		}
		for _, side := range []struct {
			*fsm.PeeringSide
			options *types.PeeringConnectionOptionsRequest
		}{{&x.Accepter, in.AccepterPeeringConnectionOptions}, {&x.Requester, in.RequesterPeeringConnectionOptions}} {
			if side.options == nil || side.options.AllowDnsResolutionFromRemoteVpc == nil {
				continue
			}
			if side.Account != base.Account(c) {
				return errNotPermitted(c, "modify the options of the other VPC of", x.ID)
			}
			vpc, _ := fsm.VPCs.Read(d, side.VPC)
			if side.Names = *side.options.AllowDnsResolutionFromRemoteVpc; side.Names && (vpc.NoDNS || !vpc.DNSNames) {
				return base.Bad("InvalidVpcPeeringConnectionState.DnsHostnamesDisabled",
					"To enable DNS hostname resolution for the VPC peering connection, DNS hostname support must be enabled for the VPCs.")
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	optionsOf := func(asked *types.PeeringConnectionOptionsRequest, side fsm.PeeringSide) *types.PeeringConnectionOptions {
		if asked == nil {
			return nil
		}
		return &types.PeeringConnectionOptions{
			AllowDnsResolutionFromRemoteVpc: aws.Bool(side.Names), AllowEgressFromLocalClassicLinkToRemoteVpc: aws.Bool(false),
			AllowEgressFromLocalVpcToRemoteClassicLink: aws.Bool(false),
		}
	}
	return &sdk.ModifyVpcPeeringConnectionOptionsOutput{
		AccepterPeeringConnectionOptions:  optionsOf(in.AccepterPeeringConnectionOptions, row.Accepter),
		RequesterPeeringConnectionOptions: optionsOf(in.RequesterPeeringConnectionOptions, row.Requester),
	}, nil
}
