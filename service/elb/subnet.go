package elb

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"
	"github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/awsd/protocol"
	"hive/fsm"
)

// place is a subnet in which a load balancer is to have an interface.
type place struct {
	subnet     fsm.SubnetID
	address    string // private; "": any
	allocation string // of an Elastic IP address; "": any public address
}

// placesAsked reads the subnets of a request, which names them in one of two ways.
func placesAsked(subnets []string, mappings []types.SubnetMapping) ([]place, error) {
	var out []place
	for _, id := range subnets {
		out = append(out, place{subnet: fsm.SubnetID(id)})
	}
	for _, m := range mappings {
		if aws.ToString(m.IPv6Address) != "" || aws.ToString(m.SourceNatIpv6Prefix) != "" {
			return nil, unsuitable("Load balancers support only IPv4. Omit IPv6Address and SourceNatIpv6Prefix from the subnet mappings.")
		}
		out = append(out, place{fsm.SubnetID(aws.ToString(m.SubnetId)), aws.ToString(m.PrivateIPv4Address), aws.ToString(m.AllocationId)})
	}
	switch {
	case len(subnets) > 0 && len(mappings) > 0:
		return nil, invalid("You must specify either subnets or subnet mappings, not both")
	case len(out) == 0:
		return nil, invalid("At least one subnet must be specified")
	}
	for i, p := range out {
		if p.subnet == "" {
			return nil, invalid("Each subnet mapping must have a subnet ID")
		}
		if slices.ContainsFunc(out[:i], func(o place) bool { return o.subnet == p.subnet }) {
			return nil, unsuitable("The subnet '%s' is specified more than once", p.subnet)
		}
		if p.allocation != "" && slices.ContainsFunc(out[:i], func(o place) bool { return o.allocation == p.allocation }) {
			return nil, unsuitable("The allocation ID '%s' is specified more than once", p.allocation)
		}
	}
	return out, nil
}

// findSubnets checks the subnets of a load balancer, and finds its VPC unless it has one.
func (s *Service) findSubnets(d *fsm.Draft, c *principal.Caller, x *fsm.LoadBalancer, places []place) error {
	zones := map[string]bool{}
	for _, p := range places {
		subnet, ok := fsm.Subnets.Read(d, p.subnet)
		if !ok || subnet.Account != account(c) {
			return bad("SubnetNotFound", "The subnet ID '%s' does not exist", p.subnet)
		}
		if x.VPC == "" {
			x.VPC = subnet.VPC
		}
		switch {
		case subnet.VPC != x.VPC:
			return bad("InvalidSubnet", "All subnets must belong to the same VPC: '%s'", x.VPC)
		case zones[subnet.Zone]:
			return unsuitable("A load balancer cannot be attached to multiple subnets in the same Availability Zone")
		case x.Internal && p.allocation != "":
			return unsuitable("Elastic IP addresses cannot be specified for an internal load balancer")
		case !x.Internal && p.address != "":
			return unsuitable("Private IPv4 addresses can be specified for an internal load balancer only")
		}
		zones[subnet.Zone] = true
	}
	if x.Internal {
		return nil
	}
	for range fsm.InternetGateways.ReadBy(d, fsm.ByVPC, string(x.VPC)) {
		return nil
	}
	return bad("InvalidSubnet", "VPC %s has no internet gateway", x.VPC)
}

// place adds interfaces in subnets, and saves the load balancer.
func (s *Service) place(d *fsm.Draft, c *principal.Caller, x *fsm.LoadBalancer, places []place) error {
	var nics []fsm.Interface
	var allocations []string
	for _, p := range places {
		nics = append(nics, fsm.Interface{Subnet: p.subnet, Address: p.address, Groups: x.Groups, Manager: string(x.ID), Description: "ELB " + x.Path()})
		if !x.Internal {
			allocations = append(allocations, p.allocation)
		} else if p.address == "" {
			x.Drawn = append(x.Drawn, p.subnet)
		}
	}
	fsm.LoadBalancers.Save(d, x.Key(), *x)
	if len(nics) == 0 {
		return nil
	}
	return inOwnWords(s.cfg.Network.AddManaged(d, c, nics, allocations))
}

// inOwnWords gives a refusal of EC2 a code that clients of load balancers know.
func inOwnWords(err error) error {
	var refused *protocol.Error
	switch {
	case !errors.As(err, &refused):
		return err
	case strings.HasPrefix(refused.Code, "InvalidAllocationID"):
		return bad("AllocationIdNotFound", "The allocation IDs do not exist: %s", refused.Message)
	case refused.Code == "Resource.AlreadyAssociated":
		return bad("ResourceInUse", "The allocation IDs are not available for use: %s", refused.Message)
	case refused.Code == "InsufficientFreeAddressesInSubnet":
		return bad("InvalidSubnet", "Not enough IP space available: %s", refused.Message)
	}
	return unsuitable("The network interfaces of the load balancer cannot be created: %s", refused.Message)
}

// interfacesOf returns the interfaces of a load balancer.
func interfacesOf(v *fsm.View, x *fsm.LoadBalancer) (out []fsm.Interface) {
	for _, n := range fsm.Interfaces.By(v, fsm.ByVPC, string(x.VPC)) {
		if n.Manager == string(x.ID) {
			out = append(out, n)
		}
	}
	return out
}

func sameSubnets(have []fsm.Interface, places []place) bool {
	return len(have) == len(places) && !slices.ContainsFunc(have, func(n fsm.Interface) bool {
		return !slices.ContainsFunc(places, func(p place) bool { return p.subnet == n.Subnet })
	})
}

// SetSubnets gives a load balancer an interface in each of the named subnets, and removes those in other subnets. An interface that stays keeps its
// addresses.
func (s *Service) SetSubnets(ctx context.Context, c *principal.Caller, in *sdk.SetSubnetsInput) (*sdk.SetSubnetsOutput, error) {
	if err := s.supports(fourOnly, in, "LoadBalancerArn", "SubnetMappings", "Subnets"); err != nil {
		return nil, err
	}
	places, err := placesAsked(in.Subnets, in.SubnetMappings)
	if err != nil {
		return nil, err
	}
	err = s.steps.Change(ctx, func(d *fsm.Draft) error {
		x, err := s.balancer(d, c, *in.LoadBalancerArn)
		if err != nil {
			return err
		}
		if err := s.findSubnets(d, c, &x, places); err != nil {
			return err
		}
		left := slices.Clone(places)
		for _, n := range fsm.Interfaces.ReadBy(d, fsm.ByVPC, string(x.VPC)) {
			if n.Manager != string(x.ID) {
				continue
			}
			at := slices.IndexFunc(left, func(p place) bool { return p.subnet == n.Subnet })
			if at < 0 || left[at].address != "" {
				x.Drawn = slices.DeleteFunc(slices.Clone(x.Drawn), func(id fsm.SubnetID) bool { return id == n.Subnet })
			}
			if at < 0 {
				fsm.Interfaces.Remove(d, n.ID)
				continue
			}
			if !keeps(d.View(), n, left[at]) {
				return unsuitable("The addresses of a load balancer in the subnet '%s' cannot be changed: remove the subnet first, and add it again", n.Subnet)
			}
			left = slices.Delete(left, at, at+1)
		}
		return s.place(d, c, &x, left)
	})
	if err != nil {
		return nil, err
	}
	out := &sdk.SetSubnetsOutput{IpAddressType: types.IpAddressTypeIpv4}
	return out, s.read(ctx, func(d *fsm.Draft) error {
		x, err := s.balancer(d, c, *in.LoadBalancerArn)
		out.AvailabilityZones = balancerRowOf(d.View(), x).zonesOut()
		return err
	})
}

// keeps tells whether an interface has the addresses that are asked for.
func keeps(v *fsm.View, n fsm.Interface, p place) bool {
	if p.address != "" && p.address != n.Address {
		return false
	}
	for _, a := range fsm.Addresses.By(v, fsm.ByInterface, string(n.ID)) {
		return p.allocation == "" || p.allocation == string(a.ID)
	}
	return p.allocation == ""
}

// groupsOf checks the security groups that a load balancer is to have.
func groupsOf(d *fsm.Draft, c *principal.Caller, x *fsm.LoadBalancer, ids []string) ([]fsm.SecurityGroupID, error) {
	var out []fsm.SecurityGroupID
	for _, id := range ids {
		g, ok := fsm.SecurityGroups.Read(d, fsm.SecurityGroupID(id))
		switch {
		case !ok || g.Account != account(c):
			return nil, bad("InvalidSecurityGroup", "The security group '%s' does not exist", id)
		case g.VPC != x.VPC:
			return nil, unsuitable("One or more security groups are invalid: '%s' does not belong to VPC '%s'", id, x.VPC)
		}
		out = append(out, g.ID)
	}
	slices.Sort(out)
	return slices.Compact(out), nil
}

func groupIDs(groups []fsm.SecurityGroupID) []string {
	return operation.Each(groups, func(id fsm.SecurityGroupID) string { return string(id) })
}

// SetSecurityGroups replaces the security groups of a load balancer. As in AWS, one that was created without any cannot get some.
func (s *Service) SetSecurityGroups(ctx context.Context, c *principal.Caller, in *sdk.SetSecurityGroupsInput) (*sdk.SetSecurityGroupsOutput, error) {
	always := operation.Constants{"SetSecurityGroupsInput.EnforceSecurityGroupInboundRulesOnPrivateLinkTraffic": "on"}
	if err := s.supports(always, in, "LoadBalancerArn", "SecurityGroups"); err != nil {
		return nil, err
	}
	out := &sdk.SetSecurityGroupsOutput{EnforceSecurityGroupInboundRulesOnPrivateLinkTraffic: types.EnforceSecurityGroupInboundRulesOnPrivateLinkTrafficEnumOn}
	return out, s.steps.Change(ctx, func(d *fsm.Draft) error {
		x, err := s.balancer(d, c, *in.LoadBalancerArn)
		if err != nil {
			return err
		}
		groups, err := groupsOf(d, c, &x, in.SecurityGroups)
		switch {
		case err != nil:
			return err
		case len(x.Groups) == 0 && len(groups) > 0:
			return unsuitable("You cannot set security groups for a Network Load Balancer that was created without them: create another one")
		case len(x.Groups) > 0 && len(groups) == 0:
			return unsuitable("You must specify at least one security group")
		}
		x.Groups = groups
		x.Enforces = x.Enforces || len(groups) > 0 && in.EnforceSecurityGroupInboundRulesOnPrivateLinkTraffic != ""
		for _, n := range fsm.Interfaces.ReadBy(d, fsm.ByVPC, string(x.VPC)) {
			if n.Manager == string(x.ID) {
				n.Groups = groups
				fsm.Interfaces.Save(d, n.ID, n)
			}
		}
		fsm.LoadBalancers.Save(d, x.Key(), x)
		out.SecurityGroupIds = groupIDs(groups)
		return nil
	})
}

// SetIpAddressType accepts what every load balancer has: IPv4 addresses.
func (s *Service) SetIpAddressType(ctx context.Context, c *principal.Caller, in *sdk.SetIpAddressTypeInput) (*sdk.SetIpAddressTypeOutput, error) {
	if in.IpAddressType != types.IpAddressTypeIpv4 {
		return nil, unsuitable("The IP address type '%s' is not supported: load balancers support only IPv4. Use 'ipv4'.", in.IpAddressType)
	}
	return &sdk.SetIpAddressTypeOutput{IpAddressType: in.IpAddressType}, s.read(ctx, func(d *fsm.Draft) error {
		_, err := s.balancer(d, c, *in.LoadBalancerArn)
		return err
	})
}
