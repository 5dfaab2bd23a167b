package elb

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"
	"github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/fsm"
)

// pages are the limits of all listings.
var pages = operation.Limits{Least: 1, Most: 400}

// fourOnly are members of requests that have one value here, because load balancers have IPv4 addresses alone.
var fourOnly = operation.Constants{
	"CreateLoadBalancerInput.IpAddressType": "ipv4", "CreateLoadBalancerInput.EnablePrefixForIpv6SourceNat": "off",
	"SetSubnetsInput.IpAddressType": "ipv4", "SetSubnetsInput.EnablePrefixForIpv6SourceNat": "off",
	"CreateTargetGroupInput.IpAddressType": "ipv4",
}

// CreateLoadBalancer creates a network load balancer with an interface in each subnet. It works at once. As in AWS, a repeated request finds what the
// first one has made.
func (s *Service) CreateLoadBalancer(ctx context.Context, c *principal.Caller, in *sdk.CreateLoadBalancerInput) (*sdk.CreateLoadBalancerOutput, error) {
	if in.Type != types.LoadBalancerTypeEnumNetwork {
		return nil, unsuitable("Load balancers of type '%s' are not supported: set the type to 'network'.", orApplication(in.Type))
	}
	if err := s.supports(fourOnly, in, "Name", "Scheme", "SecurityGroups", "SubnetMappings", "Subnets", "Tags", "Type"); err != nil {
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
		Created: s.cfg.Clock().UnixMilli(), Tags: tags,
	}
	err = s.steps.Change(ctx, func(d *fsm.Draft) error {
		x := made
		if err := s.findSubnets(d, c, &x, places); err != nil {
			return err
		}
		var err error
		if x.Groups, err = groupsOf(d, c, &x, in.SecurityGroups); err != nil {
			return err
		}
		if old, exists := fsm.LoadBalancers.Read(d, x.Key()); exists {
			if old.Internal == x.Internal && slices.Equal(old.Groups, x.Groups) && sameSubnets(interfacesOf(d.View(), &old), places) {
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

// orApplication returns the type that a request means. AWS creates an application load balancer unless the request says otherwise.
func orApplication(t types.LoadBalancerTypeEnum) types.LoadBalancerTypeEnum {
	if t == "" {
		return types.LoadBalancerTypeEnumApplication
	}
	return t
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
		AvailabilityZones: r.zonesOut(), CanonicalHostedZoneId: aws.String(s.hostedZone()), CreatedTime: aws.Time(time.UnixMilli(r.Created).UTC()),
		DNSName:       aws.String(r.Name + "-" + strings.TrimPrefix(string(r.ID), "elb-") + ".elb." + s.cfg.Region + ".amazonaws.com"),
		IpAddressType: types.IpAddressTypeIpv4, LoadBalancerArn: aws.String(r.ARN(s.cfg.Region)), LoadBalancerName: aws.String(r.Name), Scheme: types.LoadBalancerSchemeEnumInternetFacing,
		State: &types.LoadBalancerState{Code: types.LoadBalancerStateEnumActive}, Type: types.LoadBalancerTypeEnumNetwork, VpcId: aws.String(string(r.VPC)),
	}
	if r.Internal {
		out.Scheme = types.LoadBalancerSchemeEnumInternal
	}
	if len(r.Groups) > 0 {
		out.SecurityGroups = groupIDs(r.Groups)
	}
	if r.Enforces {
		out.EnforceSecurityGroupInboundRulesOnPrivateLinkTraffic = aws.String("on")
	}
	return out
}

// hostedZone returns the id of the zone in which load balancers have their names. AWS has one for each region.
func (s *Service) hostedZone() string {
	return "ZELB" + strings.ToUpper(strings.ReplaceAll(s.cfg.Region, "-", ""))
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
		zone := types.AvailabilityZone{SubnetId: aws.String(string(n.Subnet)), ZoneName: aws.String(r.zones[n.Subnet]), LoadBalancerAddresses: []types.LoadBalancerAddress{}}
		if address != (types.LoadBalancerAddress{}) {
			zone.LoadBalancerAddresses = append(zone.LoadBalancerAddresses, address)
		}
		return zone
	})
	operation.SortByKey(out, func(z types.AvailabilityZone) string { return *z.ZoneName })
	return out
}
