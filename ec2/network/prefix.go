package network

import (
	"context"
	"net/netip"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/awsd/auth/principal"
	"hive/ec2/base"
	"hive/fsm"
)

// prefixBits is the length of the prefixes that interfaces have, as in AWS.
const prefixBits = 28

// slotsOf returns how much of the limit of its addresses an interface uses. A prefix counts as one address.
func slotsOf(n *fsm.Interface) int { return len(n.Addresses()) + len(n.Prefixes) }

// PickPrefixes returns the named prefixes of a subnet and any others after them. Neither an interface nor given has an address in one of
// them.
func (s *Service) PickPrefixes(d *fsm.Draft, subnet fsm.Subnet, named []string, more int, given []string) ([]string, error) {
	var out []string
	free := func(p netip.Prefix) bool {
		if slices.Contains(out, p.String()) {
			return false
		}
		for _, a := range fsm.AddressesIn(p.String()) {
			if _, taken := fsm.AddressTaken(d.View(), subnet.ID, a); taken || slices.Contains(given, a) {
				return false
			}
		}
		return true
	}
	for _, text := range named {
		p, err := netip.ParsePrefix(text)
		if err != nil || !p.Addr().Is4() || p.Bits() != prefixBits || p != p.Masked() {
			return nil, base.Invalid("Value (%s) for parameter ipv4Prefixes is invalid. It must be a /%d IPv4 prefix.", text, prefixBits)
		}
		if !assignable(subnet, p) {
			return nil, base.Invalid("Prefix %s does not fall within the subnet's assignable address range", text)
		}
		if !free(p) {
			return nil, base.Bad("InvalidIPAddress.InUse", "Prefix %s is in use.", text)
		}
		out = append(out, text)
	}
	if more > 0 {
		for _, p := range candidates(d.View(), subnet) {
			if len(out) < len(named)+more && free(p) {
				out = append(out, p.String())
			}
		}
		if len(out) < len(named)+more {
			return nil, base.Bad("InsufficientCidrBlocks", "The specified subnet does not have enough free cidr blocks to satisfy the request.")
		}
	}
	for _, p := range out { // so that no other decision takes their addresses
		for _, a := range fsm.AddressesIn(p) {
			fsm.HolderOf(d, subnet.ID, a)
		}
	}
	return out, nil
}

// assignable tells whether interfaces in the subnet can have all addresses of a range.
func assignable(subnet fsm.Subnet, p netip.Prefix) bool {
	all := fsm.AddressesIn(p.String())
	_, first := CheckAddress(subnet, all[0])
	_, last := CheckAddress(subnet, all[len(all)-1])
	return first == nil && last == nil
}

// candidates returns the prefixes of a subnet from which one is chosen: first those that are reserved for it, then those that nothing
// reserves.
func candidates(v *fsm.View, subnet fsm.Subnet) []netip.Prefix {
	whole, err := netip.ParsePrefix(subnet.CIDR)
	if err != nil || whole.Bits() > prefixBits {
		return nil
	}
	var reserved, others []netip.Prefix
	reservations := reservationsIn(v, subnet.ID)
	for i := range 1 << (prefixBits - whole.Bits()) {
		p := netip.PrefixFrom(addressAt(whole, uint32(i)<<(32-prefixBits)), prefixBits)
		at := slices.IndexFunc(reservations, func(r reservation) bool { return r.cidr.Overlaps(p) })
		switch {
		case !assignable(subnet, p):
		case at < 0:
			others = append(others, p)
		case reservations[at].Type == fsm.ReservedForPrefixes && reservations[at].cidr.Bits() <= prefixBits:
			reserved = append(reserved, p)
		}
	}
	return append(reserved, others...)
}

// assignPrefixes gives an interface prefixes.
func (s *Service) assignPrefixes(ctx context.Context, c *principal.Caller, in *sdk.AssignPrivateIpAddressesInput) (*sdk.AssignPrivateIpAddressesOutput, error) {
	more := int(aws.ToInt32(in.Ipv4PrefixCount))
	switch {
	case len(in.PrivateIpAddresses) > 0 || in.SecondaryPrivateIpAddressCount != nil:
		return nil, base.Bad(base.CodeCombination, "Prefixes and addresses cannot be assigned in the same request")
	case more < 0 || more == 0 && len(in.Ipv4Prefixes) == 0:
		return nil, base.Invalid("Value (%d) for parameter ipv4PrefixCount is invalid. It must be greater than 0.", more)
	case more > 0 && len(in.Ipv4Prefixes) > 0:
		return nil, base.Bad(base.CodeCombination, "Only one of 'ipv4PrefixCount' or 'ipv4Prefixes' can be specified")
	}
	out := &sdk.AssignPrivateIpAddressesOutput{NetworkInterfaceId: in.NetworkInterfaceId}
	return out, s.changeInterface(ctx, c, in.NetworkInterfaceId, nil, func(d *fsm.Draft, n *fsm.Interface) error {
		subnet, _ := fsm.Subnets.Read(d, n.Subnet)
		added, err := s.PickPrefixes(d, subnet, in.Ipv4Prefixes, more, nil)
		if err != nil {
			return err
		}
		if most := mostAddresses(d, n); slotsOf(n)+len(added) > most {
			return errAddressLimit(most)
		}
		n.Prefixes = append(n.Prefixes, added...)
		out.AssignedIpv4Prefixes = nil
		for _, p := range added {
			out.AssignedIpv4Prefixes = append(out.AssignedIpv4Prefixes, types.Ipv4PrefixSpecification{Ipv4Prefix: aws.String(p)})
		}
		return nil
	})
}
