package network

import (
	"cmp"
	"encoding/binary"
	"net/netip"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/ec2/base"
	"hive/fsm"
)

const (
	// sixPool is the name of the pool that IPv6 ranges come from. Clients recognise ranges that they did not choose themselves by it.
	sixPool     = "Amazon"
	anywhereSix = "::/0"
)

// services has the addresses of the cluster's own services that guests reach by IPv6. No VPC gets a range in it.
var services = netip.MustParsePrefix("fd00:ec2::/32")

// sixAsked tells whether a request asks for an IPv6 range, and for which network border group: the region, or a zone that has a pool for itself.
func (s *Service) sixAsked(provided *bool, border *string) (asked bool, group string, err error) {
	asked, group = aws.ToBool(provided), aws.ToString(border)
	if group != "" && !asked {
		return false, "", base.Bad(base.CodeCombination, "The parameter ipv6CidrBlockNetworkBorderGroup requires amazonProvidedIpv6CidrBlock")
	}
	return asked, cmp.Or(group, s.Region), nil
}

// addSix gives a VPC another IPv6 range that no other VPC has: one of the operator's pools, or else a unique local one (RFC 4193).
func (s *Service) addSix(d *fsm.Draft, vpc *fsm.VPC, group string) (fsm.VPCBlock, error) {
	if len(vpc.Six) >= maxBlocks {
		return fsm.VPCBlock{}, base.Bad("CidrLimitExceeded", "The maximum number of CIDR blocks per VPC has been reached: %d.", maxBlocks)
	}
	id, err := s.NewID("vpc-cidr-assoc")
	if err != nil {
		return fsm.VPCBlock{}, err
	}
	added := fsm.VPCBlock{ID: id}
	if group != s.Region {
		added.Zone = group
	}
	cidr, err := s.publicSix(d, added.Zone)
	if err == nil && !cidr.IsValid() {
		cidr, err = s.localSix(d)
	}
	if err != nil {
		return fsm.VPCBlock{}, err
	}
	added.CIDR = cidr.String()
	vpc.Six = append(slices.Clone(vpc.Six), added)
	return added, nil
}

// publicSix returns a free range of a pool, or none if the pools for the whole region have none. A zone must have one.
func (s *Service) publicSix(d *fsm.Draft, zone string) (netip.Prefix, error) {
	seed, err := s.Draw(4)
	if err != nil {
		return netip.Prefix{}, err
	}
	known := zone == ""
	for id, p := range fsm.AddressPools.Scan(d.View(), "") {
		pool, six := p.Six()
		if !six || p.Zone != zone {
			continue
		}
		known = true
		if cidr, free := fsm.FreeSix(d.View(), pool, binary.BigEndian.Uint32(seed)); free {
			fsm.AddressPools.Save(d, id, p) // so that of two decisions at the same time one is made again
			return cidr, nil
		}
	}
	switch {
	case !known:
		return netip.Prefix{}, base.Invalid("Value (%s) for parameter ipv6CidrBlockNetworkBorderGroup is invalid. "+
			"Specify %s, or a zone that has a pool of IPv6 addresses.", zone, s.Region)
	case zone != "":
		return netip.Prefix{}, errNoCapacity()
	}
	return netip.Prefix{}, nil
}

// localSix draws a unique local range.
func (s *Service) localSix(d *fsm.Draft) (netip.Prefix, error) {
	taken := []netip.Prefix{services}
	for _, x := range fsm.VPCs.Scan(d.View(), "") {
		for _, b := range x.Six {
			if p, err := netip.ParsePrefix(b.CIDR); err == nil {
				taken = append(taken, p)
			}
		}
	}
	for {
		raw, err := s.Draw(5)
		if err != nil {
			return netip.Prefix{}, err
		}
		address := [16]byte{0xfd}
		copy(address[1:], raw)
		cidr := netip.PrefixFrom(netip.AddrFrom16(address), fsm.SixRangeBits)
		if !slices.ContainsFunc(taken, cidr.Overlaps) {
			return cidr, nil
		}
	}
}

// admitSix lets IPv6 packets pass where an existing VPC lets all IPv4 packets pass, as AWS does when the VPC gets its first IPv6 range: by
// the default network ACL, and out of the security groups. What was changed since the VPC was made stays as it is.
func (s *Service) admitSix(d *fsm.Draft, vpc fsm.VPCID) error {
	for _, x := range fsm.NetworkACLs.ReadBy(d, fsm.ByVPC, string(vpc)) {
		if before := len(x.Entries); x.Default {
			if x.AllowSix(); len(x.Entries) > before {
				fsm.NetworkACLs.Save(d, x.ID, x)
			}
		}
	}
	all := terms{egress: true, protocol: allProtocols, from: anyPort, to: anyPort, cidr: anywhere}
	for _, g := range fsm.SecurityGroups.ReadBy(d, fsm.ByVPC, string(vpc)) {
		if !g.Ruled {
			continue // its rules follow from the VPC
		}
		var out []terms
		for _, r := range rules(d, g) {
			if r.Egress {
				out = append(out, termsOf(r))
			}
		}
		if !slices.Equal(out, []terms{all}) {
			continue
		}
		if err := s.letOut(d, g, anywhereSix); err != nil {
			return err
		}
	}
	return nil
}

// letOut adds the rule that lets all packets to a range out of a security group.
func (s *Service) letOut(d *fsm.Draft, g fsm.SecurityGroup, cidr string) error {
	rule, err := s.newRule(g, asked{terms: terms{egress: true, protocol: allProtocols, from: anyPort, to: anyPort, cidr: cidr}})
	fsm.SecurityGroupRules.Save(d, rule.ID, rule)
	return err
}

func (s *Service) sixBlockOut(b fsm.VPCBlock, state types.VpcCidrBlockStateCode) types.VpcIpv6CidrBlockAssociation {
	return types.VpcIpv6CidrBlockAssociation{
		AssociationId: aws.String(b.ID), IpSource: types.IpSourceAmazon, Ipv6AddressAttribute: sixAttribute(b), Ipv6CidrBlock: aws.String(b.CIDR),
		Ipv6CidrBlockState: &types.VpcCidrBlockState{State: state}, Ipv6Pool: aws.String(sixPool), NetworkBorderGroup: aws.String(cmp.Or(b.Zone, s.Region)),
	}
}

// sixAttribute tells whether the internet can reach the addresses of a range.
func sixAttribute(b fsm.VPCBlock) types.Ipv6AddressAttribute {
	if p, err := netip.ParsePrefix(b.CIDR); err == nil && fsm.PublicSix(p) {
		return types.Ipv6AddressAttributePublic
	}
	return types.Ipv6AddressAttributePrivate
}

// isSix tells whether a range that a record has is for IPv6.
func isSix(cidr string) bool {
	p, err := netip.ParsePrefix(cidr)
	return err == nil && p.Addr().Is6()
}
