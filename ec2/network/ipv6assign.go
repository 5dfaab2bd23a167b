package network

import (
	"context"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/awsd/auth/principal"
	"hive/ec2/base"
	"hive/fsm"
)

// AssignIpv6Addresses gives an interface further IPv6 addresses and prefixes.
func (s *Service) AssignIpv6Addresses(ctx context.Context, c *principal.Caller, in *sdk.AssignIpv6AddressesInput) (*sdk.AssignIpv6AddressesOutput, error) {
	asked := AskedSix{Addresses: in.Ipv6Addresses, Count: in.Ipv6AddressCount, Prefixes: in.Ipv6Prefixes, MorePrefixes: int(aws.ToInt32(in.Ipv6PrefixCount))}
	if err := asked.check(); err != nil {
		return nil, err
	}
	if len(asked.Addresses)+asked.more()+len(asked.Prefixes)+asked.MorePrefixes == 0 {
		return nil, base.Bad(base.CodeMissing, "Either 'ipv6AddressCount' or 'ipv6Addresses' should be provided")
	}
	out := &sdk.AssignIpv6AddressesOutput{NetworkInterfaceId: in.NetworkInterfaceId}
	return out, s.changeInterface(ctx, c, in.NetworkInterfaceId, nil, func(d *fsm.Draft, n *fsm.Interface) error {
		addresses, prefixes := len(n.Six), len(n.SixPrefixes)
		if err := s.addSixes(d, n, asked, nil); err != nil {
			return err
		}
		if most := mostAddresses(d, n); len(n.HeldSix()) > most {
			return errSixLimit(most)
		}
		out.AssignedIpv6Addresses, out.AssignedIpv6Prefixes = n.Six[addresses:], n.SixPrefixes[prefixes:]
		return nil
	})
}

// UnassignIpv6Addresses takes IPv6 addresses and prefixes from an interface.
func (s *Service) UnassignIpv6Addresses(ctx context.Context, c *principal.Caller, in *sdk.UnassignIpv6AddressesInput) (*sdk.UnassignIpv6AddressesOutput, error) {
	if len(in.Ipv6Addresses)+len(in.Ipv6Prefixes) == 0 {
		return nil, base.Missing("ipv6Addresses")
	}
	out := &sdk.UnassignIpv6AddressesOutput{NetworkInterfaceId: in.NetworkInterfaceId, UnassignedIpv6Addresses: in.Ipv6Addresses, UnassignedIpv6Prefixes: in.Ipv6Prefixes}
	return out, s.changeInterface(ctx, c, in.NetworkInterfaceId, nil, func(_ *fsm.Draft, n *fsm.Interface) error {
		for _, text := range in.Ipv6Addresses {
			at := slices.Index(n.Six, canonical(text))
			if at < 0 {
				return base.Invalid("Some of the specified addresses are not assigned to interface %s: %s is not one of its IPv6 addresses", n.ID, text)
			}
			if at == 0 && n.PrimarySix {
				return base.Invalid("Address %s is the primary IPv6 address of interface %s and cannot be unassigned "+
					"until the interface is detached.", text, n.ID)
			}
			n.Six = slices.Delete(slices.Clone(n.Six), at, at+1)
		}
		for _, p := range in.Ipv6Prefixes {
			if !slices.Contains(n.SixPrefixes, p) {
				return base.Invalid("Some of the specified prefixes are not assigned to interface %s: %s is not one of its prefixes", n.ID, p)
			}
		}
		n.SixPrefixes = without(n.SixPrefixes, in.Ipv6Prefixes...)
		return nil
	})
}

// keepPrimarySix has the first IPv6 address of an interface stay. As in AWS, that cannot be taken back.
func keepPrimarySix(n *fsm.Interface, keep bool) error {
	switch {
	case !keep && n.PrimarySix:
		return base.Invalid("The primary IPv6 address of interface %s cannot be disabled.", n.ID)
	case keep && len(n.Six) == 0:
		return base.Invalid("The interface %s has no IPv6 address.", n.ID)
	}
	n.PrimarySix = keep
	return nil
}

// sixesOut returns the IPv6 addresses and prefixes of an interface as answers have them.
func sixesOut(n fsm.Interface) (addresses []types.NetworkInterfaceIpv6Address, prefixes []types.Ipv6PrefixSpecification) {
	addresses = []types.NetworkInterfaceIpv6Address{}
	for i, a := range n.Six {
		addresses = append(addresses, types.NetworkInterfaceIpv6Address{Ipv6Address: aws.String(a), IsPrimaryIpv6: aws.Bool(i == 0 && n.PrimarySix)})
	}
	for _, p := range n.SixPrefixes {
		prefixes = append(prefixes, types.Ipv6PrefixSpecification{Ipv6Prefix: aws.String(p)})
	}
	return addresses, prefixes
}
