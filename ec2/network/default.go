package network

import (
	"context"
	"encoding/binary"
	"errors"
	"net/netip"
	"slices"

	"hive/fsm"
)

// The default VPC, as AWS makes it: 172.31.0.0/16 with a /20 for each zone.
const (
	defaultVPCRange   = "172.31.0.0/16"
	defaultSubnetBits = 20
	defaultGroupName  = "default"
	defaultGroupWords = "default VPC security group"
)

// DefaultSubnets returns the default subnets of a VPC by zone.
func DefaultSubnets(v *fsm.View, vpc fsm.VPCID) map[string]fsm.Subnet {
	out := map[string]fsm.Subnet{}
	for _, x := range subnetsOf(v, vpc) {
		if x.Default {
			out[x.Zone] = x
		}
	}
	return out
}

// freeRange returns the first range of that size within whole that overlaps none in use.
func freeRange(whole netip.Prefix, bits int, used []fsm.Subnet) (netip.Prefix, bool) {
	base := binary.BigEndian.Uint32(whole.Addr().AsSlice())
	for i := range uint32(1) << (bits - whole.Bits()) {
		var raw [4]byte
		binary.BigEndian.PutUint32(raw[:], base+i<<(32-bits))
		part := netip.PrefixFrom(netip.AddrFrom4(raw), bits)
		if !slices.ContainsFunc(used, func(s fsm.Subnet) bool {
			other, err := netip.ParsePrefix(s.CIDR)
			return err != nil || other.Overlaps(part)
		}) {
			return part, true
		}
	}
	return netip.Prefix{}, false
}

// EnsureDefaultVPC completes the default network of an account: the VPC, a subnet in each zone, and the resources that
// every VPC has.
func (s *Service) EnsureDefaultVPC(ctx context.Context, owner fsm.AccountID) error {
	for {
		more := false
		err := s.Steps.Decide(ctx, func(v *fsm.View) (fsm.Command, error) {
			cmd, err := s.nextDefault(v, owner)
			more = cmd != nil
			return cmd, err
		}, fsm.ErrExists, fsm.ErrNotFound) // another node was quicker, or the account has gone
		if err != nil || !more {
			return err
		}
		s.Log.InfoContext(ctx, "default network extended", "account", owner)
	}
}

// nextDefault returns the command that adds the next missing part to an account's default network, or nil when it is complete.
func (s *Service) nextDefault(v *fsm.View, owner fsm.AccountID) (fsm.Command, error) {
	if _, ok := fsm.AccountOf(v, owner); !ok || owner.Managed() {
		return nil, nil
	}
	declined, _ := fsm.DeclinedNetworks.Get(v, owner)
	vpc, ok := fsm.DefaultVPC(v, owner)
	if !ok && declined.VPC {
		return nil, nil
	}
	if !ok {
		return s.newDefaultVPC(v, owner)
	}
	have := DefaultSubnets(v, vpc.ID)
	for _, zone := range fsm.Zones(v) {
		if _, ok := have[zone]; ok || slices.Contains(declined.Zones, zone) {
			continue
		}
		subnet, ok, err := s.newDefaultSubnet(vpc, zone, subnetsOf(v, vpc.ID))
		if err != nil || !ok {
			return nil, err // a range that is used up is not ours to mend: its owner has cut it otherwise
		}
		return &fsm.CreateSubnet{Subnet: subnet}, nil
	}
	if !s.Upgraded() {
		return nil, nil
	}
	d := fsm.NewDraft(v)
	if err := fsm.CompleteVPC(d, &vpc, s.NewID); err != nil {
		return nil, err
	}
	if cmd := d.Command(); cmd != nil || vpc.Online || s.ClosedDefaultVPC != nil && s.ClosedDefaultVPC(v) {
		return cmd, nil
	}
	err := s.online(d, vpc)
	return d.Command(), err
}

// online gives a default VPC its internet gateway, its main route table the route to it, and the default DHCP options. It does so once:
// what the account changes afterwards stays, and so does a gateway or a default route that it has added before.
func (s *Service) online(d *fsm.Draft, vpc fsm.VPC) error {
	id, err := s.NewID("igw")
	if err != nil {
		return err
	}
	vpc, _ = fsm.VPCs.Read(d, vpc.ID)
	vpc.Online = true
	if vpc.DHCP == "" {
		if vpc.DHCP, err = s.defaultOptions(d, vpc.Account); err != nil {
			return err
		}
	}
	fsm.VPCs.Save(d, vpc.ID, vpc)
	for range fsm.InternetGateways.ReadBy(d, fsm.ByVPC, string(vpc.ID)) {
		return nil
	}
	fsm.InternetGateways.Save(d, fsm.InternetGatewayID(id), fsm.InternetGateway{ID: fsm.InternetGatewayID(id), Account: vpc.Account, VPC: vpc.ID, Given: true})
	for _, t := range fsm.RouteTables.ReadBy(d, fsm.ByVPC, string(vpc.ID)) {
		if t.IsMain() && !slices.ContainsFunc(t.Routes, func(r fsm.Route) bool { return r.To == anywhere }) {
			t.Routes = append(t.Routes, fsm.Route{To: anywhere, Target: id})
			fsm.RouteTables.Save(d, t.ID, t)
		}
	}
	return nil
}

func (s *Service) newDefaultVPC(v *fsm.View, owner fsm.AccountID) (fsm.Command, error) {
	vpcID, err := s.NewID("vpc")
	if err != nil {
		return nil, err
	}
	groupID, err := s.NewID("sg")
	if err != nil {
		return nil, err
	}
	vni, err := s.newVNI()
	if err != nil {
		return nil, err
	}
	cmd := &fsm.CreateDefaultVPC{
		VPC: fsm.VPC{
			ID: fsm.VPCID(vpcID), Account: owner, CIDR: defaultVPCRange, VNI: vni, Default: true, Created: s.Now(), DNSNames: true,
		},
		Group: fsm.SecurityGroup{
			ID: fsm.SecurityGroupID(groupID), Account: owner, VPC: fsm.VPCID(vpcID), Name: defaultGroupName, Description: defaultGroupWords,
		},
	}
	for _, zone := range fsm.Zones(v) {
		subnet, ok, err := s.newDefaultSubnet(cmd.VPC, zone, cmd.Subnets)
		if err != nil {
			return nil, err
		}
		if ok {
			cmd.Subnets = append(cmd.Subnets, subnet)
		}
	}
	return cmd, nil
}

func (s *Service) newDefaultSubnet(vpc fsm.VPC, zone string, used []fsm.Subnet) (fsm.Subnet, bool, error) {
	whole, err := netip.ParsePrefix(vpc.CIDR)
	if err != nil {
		return fsm.Subnet{}, false, err
	}
	part, ok := freeRange(whole, defaultSubnetBits, used)
	if !ok {
		return fsm.Subnet{}, false, nil
	}
	id, err := s.NewID("subnet")
	return fsm.Subnet{
		ID: fsm.SubnetID(id), Account: vpc.Account, VPC: vpc.ID, Zone: zone, CIDR: part.String(), Default: true,
	}, true, err
}

// newVNI draws the number of a VXLAN, 1 to 1<<24-1; one that is taken is drawn again.
func (s *Service) newVNI() (uint32, error) {
	for {
		raw, err := s.Draw(3)
		if err != nil {
			return 0, err
		}
		if vni := uint32(raw[0])<<16 | uint32(raw[1])<<8 | uint32(raw[2]); vni != 0 {
			return vni, nil
		}
	}
}

// GiveNetworks completes the default network of every account.
func (s *Service) GiveNetworks(ctx context.Context) error {
	var bare []fsm.AccountID
	err := s.Control.View(func(v *fsm.View) error {
		bare = nil
		for _, a := range fsm.Accounts(v, "") {
			cmd, err := s.nextDefault(v, a.ID)
			if err != nil {
				return err
			}
			if cmd != nil {
				bare = append(bare, a.ID)
			}
		}
		return nil
	})
	for _, id := range bare {
		err = errors.Join(err, s.EnsureDefaultVPC(ctx, id))
	}
	return err
}
