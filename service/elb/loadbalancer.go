package elb

import (
	"context"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"
	"github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/ec2/network"
	"hive/fsm"
)

// pages are the limits of all listings.
var pages = operation.Limits{Least: 1, Most: 400}

// noSourceNAT has the members of requests that only UDP listeners with IPv6 would need.
var noSourceNAT = operation.Constants{
	"CreateLoadBalancerInput.EnablePrefixForIpv6SourceNat": "off", "SetSubnetsInput.EnablePrefixForIpv6SourceNat": "off",
}

// CreateLoadBalancer creates a load balancer with an interface in each subnet. It is active at once. As in AWS, a
// repeated request finds what the first one has made.
func (s *Service) CreateLoadBalancer(ctx context.Context, c *principal.Caller, in *sdk.CreateLoadBalancerInput) (*sdk.CreateLoadBalancerOutput, error) {
	if in.Type == types.LoadBalancerTypeEnumGateway {
		return nil, unsuitable("Gateway Load Balancers are not supported: set the type to 'application' or 'network'.")
	}
	err := s.supports(noSourceNAT, in,
		"IpAddressType", "Name", "Scheme", "SecurityGroups", "SubnetMappings", "Subnets", "Tags", "Type")
	if err != nil {
		return nil, err
	}
	if err := checkName("load balancer", *in.Name); err != nil {
		return nil, err
	}
	tags, err := s.retag(nil, adding(in.Tags))
	if err != nil {
		return nil, err
	}
	places, err := placesAsked(in.Subnets, in.SubnetMappings)
	if err != nil {
		return nil, err
	}
	id, err := s.newID()
	if err != nil {
		return nil, err
	}
	made := fsm.LoadBalancer{
		ID: fsm.LoadBalancerID("elb-" + id), Account: account(c), Name: *in.Name, Internal: in.Scheme == types.LoadBalancerSchemeEnumInternal,
		Created: s.cfg.Clock().UnixMilli(), Tags: tags, Application: in.Type != types.LoadBalancerTypeEnumNetwork,
	}
	if err := setAddressType(&made, in.IpAddressType); err != nil {
		return nil, err
	}
	err = s.steps.Change(ctx, func(d *fsm.Draft) error {
		x := made
		if !x.Internal {
			x.Domain = s.cfg.PublicDomain.At(d.View())
		}
		if err := s.findSubnets(d, c, &x, places); err != nil {
			return err
		}
		var err error
		if x.Groups, err = groupsOf(d, c, &x, in.SecurityGroups); err != nil {
			return err
		}
		if g, ok := network.DefaultGroup(d.View(), x.VPC); ok && x.Application && len(x.Groups) == 0 {
			x.Groups = []fsm.SecurityGroupID{g.ID}
		}
		if old, exists := fsm.LoadBalancers.Read(d, x.Key()); exists {
			if old.Internal == x.Internal && old.Application == x.Application && old.IPAddressType == x.IPAddressType &&
				slices.Equal(old.Groups, x.Groups) && sameSubnets(interfacesOf(d.View(), &old), places) {
				return nil
			}
			return bad("DuplicateLoadBalancerName", "A load balancer with the same name '%s' exists, but with different settings", x.Name)
		}
		return s.place(d, c, &x, places)
	})
	if err != nil {
		return nil, err
	}
	if s.cfg.LinkRole != nil {
		// The load balancer works without the role, and the next one tries again.
		if err := s.cfg.LinkRole(ctx, made.Account, principal.BalancingService); err != nil {
			s.cfg.Log.WarnContext(ctx, "cannot create the service-linked role", "account", made.Account, "err", err)
		}
	}
	out := &sdk.CreateLoadBalancerOutput{}
	return out, s.read(ctx, func(d *fsm.Draft) error {
		x, _ := fsm.LoadBalancers.Read(d, made.Key())
		out.LoadBalancers = []types.LoadBalancer{s.balancerOut(balancerRowOf(d.View(), x))}
		return nil
	})
}

// DeleteLoadBalancer deletes a load balancer with its listeners and interfaces. As in AWS, it succeeds if there is none.
func (s *Service) DeleteLoadBalancer(ctx context.Context, c *principal.Caller, in *sdk.DeleteLoadBalancerInput) (*sdk.DeleteLoadBalancerOutput, error) {
	return &sdk.DeleteLoadBalancerOutput{}, s.steps.Change(ctx, func(d *fsm.Draft) error {
		x, err := s.balancer(d, c, *in.LoadBalancerArn)
		if isGone(err) {
			return nil
		}
		if err != nil {
			return err
		}
		if valueOf(x.Attributes, balancerAttributes(&x), deletionProtection) == yes {
			return bad("OperationNotPermitted", "Load balancer '%s' cannot be deleted because deletion protection is enabled", *in.LoadBalancerArn)
		}
		for _, n := range fsm.Interfaces.ReadBy(d, fsm.ByVPC, string(x.VPC)) {
			if n.Manager == string(x.ID) {
				fsm.Interfaces.Remove(d, n.ID)
			}
		}
		fsm.LoadBalancers.Remove(d, x.Key())
		return nil
	})
}

// balancerRow is a load balancer with what answers need of other records.
type balancerRow struct {
	fsm.LoadBalancer
	interfaces []fsm.Interface
	zones      map[fsm.SubnetID]string
	public     map[fsm.InterfaceID]fsm.Address
}

func balancerRowOf(v *fsm.View, x fsm.LoadBalancer) balancerRow {
	r := balancerRow{x, interfacesOf(v, &x), map[fsm.SubnetID]string{}, map[fsm.InterfaceID]fsm.Address{}}
	for _, n := range r.interfaces {
		subnet, _ := fsm.Subnets.Get(v, n.Subnet)
		r.zones[n.Subnet] = subnet.Zone
		for _, a := range fsm.Addresses.By(v, fsm.ByInterface, string(n.ID)) {
			r.public[n.ID] = a
		}
	}
	return r
}

// DescribeLoadBalancers describes load balancers in order of their names.
func (s *Service) DescribeLoadBalancers(ctx context.Context, c *principal.Caller, in *sdk.DescribeLoadBalancersInput) (*sdk.DescribeLoadBalancersOutput, error) {
	if len(in.Names) > 0 && len(in.LoadBalancerArns) > 0 {
		return nil, invalid("Load balancer names and load balancer ARNs cannot be specified at the same time")
	}
	rows, next, err := operation.List(ctx, s.steps, in, operation.Listing[balancerRow]{
		Limits: pages, Key: func(r balancerRow) string { return r.Name },
		Rows: func(v *fsm.View) (out []balancerRow, err error) {
			d := fsm.NewDraft(v)
			for _, arn := range in.LoadBalancerArns {
				x, err := s.balancer(d, c, arn)
				if err != nil {
					return nil, err
				}
				out = append(out, balancerRowOf(v, x))
			}
			for _, name := range in.Names {
				x, ok := fsm.LoadBalancers.Get(v, fsm.BalancerKey(account(c), name))
				if !ok {
					return nil, bad("LoadBalancerNotFound", "Load balancers '[%s]' not found", name)
				}
				out = append(out, balancerRowOf(v, x))
			}
			if len(in.Names)+len(in.LoadBalancerArns) > 0 {
				return out, nil
			}
			for _, x := range fsm.LoadBalancers.By(v, fsm.ByAccount, c.Account) {
				out = append(out, balancerRowOf(v, x))
			}
			return out, nil
		},
	})
	return &sdk.DescribeLoadBalancersOutput{LoadBalancers: operation.Each(rows, s.balancerOut), NextMarker: next}, err
}

func (s *Service) balancerOut(r balancerRow) types.LoadBalancer {
	out := types.LoadBalancer{
		LoadBalancerArn: aws.String(r.ARN(s.cfg.Region)), LoadBalancerName: &r.Name, VpcId: aws.String(string(r.VPC)),
		DNSName: aws.String(r.DNSName(s.cfg.Region)), CanonicalHostedZoneId: aws.String(r.HostedZoneID(s.cfg.Region)),
		AvailabilityZones: r.zonesOut(), IpAddressType: addressTypeOut(&r.LoadBalancer),
		Type: types.LoadBalancerTypeEnumNetwork, Scheme: types.LoadBalancerSchemeEnumInternetFacing,
		State: &types.LoadBalancerState{Code: types.LoadBalancerStateEnumActive}, CreatedTime: operation.Time(r.Created),
		EnablePrefixForIpv6SourceNat: types.EnablePrefixForIpv6SourceNatEnumOff,
	}
	if r.Application {
		out.Type = types.LoadBalancerTypeEnumApplication
	}
	if r.Internal {
		out.Scheme = types.LoadBalancerSchemeEnumInternal
	}
	if len(r.Groups) > 0 {
		out.SecurityGroups = groupIDs(r.Groups)
	}
	out.EnforceSecurityGroupInboundRulesOnPrivateLinkTraffic = operation.Optional(privateLinkRules(&r.LoadBalancer))
	return out
}

// zonesOut describes the subnets in order of their zones.
func (r balancerRow) zonesOut() []types.AvailabilityZone {
	out := operation.Each(r.interfaces, func(n fsm.Interface) types.AvailabilityZone {
		address := types.LoadBalancerAddress{}
		if a, ok := r.public[n.ID]; ok && !a.Lent() {
			address.AllocationId, address.IpAddress = aws.String(string(a.ID)), aws.String(a.Public)
		}
		if r.Internal && !slices.Contains(r.Drawn, n.Subnet) { // AWS tells only a chosen address; Terraform would try to take any other away
			address.PrivateIPv4Address = aws.String(n.Address)
		}
		if slices.Contains(r.ChosenIPv6, n.Subnet) {
			address.IPv6Address = &n.Six[0]
		}
		zone := types.AvailabilityZone{SubnetId: aws.String(string(n.Subnet)), ZoneName: aws.String(r.zones[n.Subnet]), LoadBalancerAddresses: []types.LoadBalancerAddress{}}
		if address != (types.LoadBalancerAddress{}) {
			zone.LoadBalancerAddresses = append(zone.LoadBalancerAddresses, address)
		}
		return zone
	})
	operation.SortByKey(out, func(z types.AvailabilityZone) string { return *z.ZoneName })
	return out
}
