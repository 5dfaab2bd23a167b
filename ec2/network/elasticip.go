package network

import (
	"cmp"
	"context"
	"encoding/binary"
	"net/netip"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/ec2/base"
	"hive/fsm"
)

// publicPool is the name that EC2 gives to the pool of addresses that are not a customer's own.
const publicPool = "amazon"

// addressRow is an Elastic IP address with what answers and filters need of other records.
type addressRow struct {
	fsm.Address
	tags   []fsm.Tag
	nic    fsm.Interface // the zero value while the address is not associated
	region string
}

func (r addressRow) out() types.Address {
	out := types.Address{
		AllocationId: aws.String(string(r.ID)), Domain: types.DomainTypeVpc, NetworkBorderGroup: &r.region, PublicIp: &r.Public,
		PublicIpv4Pool: aws.String(publicPool), Tags: base.TagsHeld(r.tags),
	}
	if r.Association != "" {
		out.AssociationId, out.PrivateIpAddress = &r.Association, &r.Private
		out.NetworkInterfaceId, out.NetworkInterfaceOwnerId = aws.String(string(r.Interface)), aws.String(string(r.nic.Account))
		out.SubnetId = aws.String(string(r.nic.Subnet))
		if r.nic.Instance != "" {
			out.InstanceId = aws.String(string(r.nic.Instance))
		}
	}
	return out
}

var addressFilters = operation.Filters[addressRow]{
	Names: map[string]func(addressRow) []string{
		"allocation-id":              func(r addressRow) []string { return base.One(r.ID) },
		"association-id":             func(r addressRow) []string { return base.One(r.Association) },
		"domain":                     func(addressRow) []string { return base.One(types.DomainTypeVpc) }, // of earlier versions of the API
		"instance-id":                func(r addressRow) []string { return base.One(r.nic.Instance) },
		"network-border-group":       func(r addressRow) []string { return base.One(r.region) },
		"network-interface-id":       func(r addressRow) []string { return base.One(r.Interface) },
		"network-interface-owner-id": func(r addressRow) []string { return base.One(r.nic.Account) },
		"private-ip-address":         func(r addressRow) []string { return base.One(r.Private) },
		"public-ip":                  func(r addressRow) []string { return base.One(r.Public) },
	},
	Tags: func(r addressRow) []fsm.Tag { return r.tags },
}

func (s *Service) addressRows(v *fsm.View, owner fsm.AccountID) (out []addressRow) {
	for _, x := range fsm.Addresses.By(v, fsm.ByAccount, string(owner)) {
		nic, _ := fsm.Interfaces.Get(v, x.Interface)
		out = append(out, addressRow{x, fsm.TagsOf(v, string(x.ID)), nic, s.Region})
	}
	return out
}

// DescribeAddresses lists Elastic IP addresses.
func (s *Service) DescribeAddresses(ctx context.Context, c *principal.Caller, in *sdk.DescribeAddressesInput) (*sdk.DescribeAddressesOutput, error) {
	rows, _, err := operation.List(ctx, s.Steps, in, operation.Listing[addressRow]{
		Filters: addressFilters, Kind: "eipalloc", IDs: in.AllocationIds, Key: func(r addressRow) string { return string(r.ID) },
		Rows: func(v *fsm.View) ([]addressRow, error) {
			rows := s.addressRows(v, base.Account(c))
			if len(in.PublicIps) == 0 {
				return rows, nil
			}
			for _, ip := range in.PublicIps {
				if !slices.ContainsFunc(rows, func(r addressRow) bool { return r.Public == ip }) {
					return nil, errNoAddress(ip)
				}
			}
			return slices.DeleteFunc(rows, func(r addressRow) bool { return !slices.Contains(in.PublicIps, r.Public) }), nil
		},
	})
	return &sdk.DescribeAddressesOutput{Addresses: operation.Each(rows, addressRow.out)}, err
}

func errNoAddress(ip string) error {
	return base.Bad("InvalidAddress.NotFound", "Address '%s' not found.", ip)
}

// DescribeAddressesAttribute lists the reverse names of Elastic IP addresses. No address has one, because Hive does not serve the
// reverse zone of the operator's public addresses.
func (s *Service) DescribeAddressesAttribute(
	ctx context.Context, c *principal.Caller, in *sdk.DescribeAddressesAttributeInput,
) (*sdk.DescribeAddressesAttributeOutput, error) {
	rows, next, err := operation.List(ctx, s.Steps, in, operation.Listing[addressRow]{
		Kind: "eipalloc", IDs: in.AllocationIds, Key: func(r addressRow) string { return string(r.ID) }, Limits: operation.Limits{Least: 1, Most: 1000},
		Rows: func(v *fsm.View) ([]addressRow, error) { return s.addressRows(v, base.Account(c)), nil },
	})
	return &sdk.DescribeAddressesAttributeOutput{NextToken: next, Addresses: operation.Each(rows, func(r addressRow) types.AddressAttribute {
		return types.AddressAttribute{AllocationId: aws.String(string(r.ID)), PublicIp: &r.Public}
	})}, err
}

// AllocateAddress gives the account a free address of the operator's pools.
func (s *Service) AllocateAddress(ctx context.Context, c *principal.Caller, in *sdk.AllocateAddressInput) (*sdk.AllocateAddressOutput, error) {
	always := base.Constants{
		"AllocateAddressInput.Domain": string(types.DomainTypeVpc), "AllocateAddressInput.NetworkBorderGroup": s.Region,
		"AllocateAddressInput.PublicIpv4Pool": publicPool,
	}
	if err := always.Supports(in, "Address", "TagSpecifications"); err != nil {
		return nil, err
	}
	tags, err := base.SpecifiedTags(in.TagSpecifications, types.ResourceTypeElasticIp)
	if err != nil {
		return nil, err
	}
	seed, err := s.Draw(4)
	if err != nil {
		return nil, err
	}
	var made fsm.Address
	err = s.change(ctx, in.DryRun, func(d *fsm.Draft) error {
		public, err := freePublic(d, aws.ToString(in.Address), binary.BigEndian.Uint32(seed))
		if err != nil {
			return err
		}
		id, err := s.NewID("eipalloc")
		made = fsm.Address{Public: public, ID: fsm.AddressID(id), Account: base.Account(c), Domain: s.PublicDomain.At(d.View())}
		fsm.Addresses.Save(d, public, made)
		d.Tag(made.Account, id, tags[types.ResourceTypeElasticIp])
		return err
	})
	if err != nil {
		return nil, err
	}
	return &sdk.AllocateAddressOutput{
		AllocationId: aws.String(string(made.ID)), Domain: types.DomainTypeVpc, NetworkBorderGroup: &s.Region, PublicIp: &made.Public,
		PublicIpv4Pool: aws.String(publicPool),
	}, nil
}

// freePublic returns an address of a pool that nobody has: the one that was asked for, or any. The decision is refused if the pool is
// removed meanwhile.
func freePublic(d *fsm.Draft, asked string, seed uint32) (string, error) {
	v := d.View()
	if asked != "" {
		a, err := netip.ParseAddr(asked)
		if err != nil || !a.Is4() {
			return "", base.Bad("InvalidAddress.Malformed", "Address '%s' is not valid.", asked)
		}
		p, ok := fsm.PoolOf(v, a)
		if !ok {
			return "", errNoAddress(asked)
		}
		fsm.AddressPools.Read(d, p.Range)
		if fsm.Addresses.Has(v, asked) {
			return "", base.Bad("InvalidIPAddress.InUse", "Address %s is in use.", asked)
		}
		return asked, nil
	}
	given := func(string) bool { return false }
	a, pool, err := freeIn(v, seed, func(p fsm.AddressPool) bool { return p.Node == "" }, given)
	if a == "" && err == nil { // rather one that suits every instance
		a, pool, err = freeIn(v, seed, func(p fsm.AddressPool) bool { return p.Node != "" }, given)
	}
	switch {
	case err != nil:
		return "", err
	case a == "":
		return "", errNoCapacity()
	}
	fsm.AddressPools.Read(d, pool)
	return a, nil
}

// findAddress reads an address of the caller by its allocation id or, as in EC2-Classic, by the address itself.
func findAddress(d *fsm.Draft, c *principal.Caller, allocation, public *string) (fsm.Address, error) {
	if id := aws.ToString(allocation); id != "" {
		if err := base.CheckID("eipalloc", id); err != nil {
			return fsm.Address{}, err
		}
		for _, x := range fsm.Addresses.ReadBy(d, fsm.ByID, id) {
			if x.Account == base.Account(c) {
				return x, nil
			}
		}
		return fsm.Address{}, base.NotFound(id)
	}
	ip := aws.ToString(public)
	if ip == "" {
		return fsm.Address{}, base.Missing("AllocationId")
	}
	x, ok := fsm.Addresses.Read(d, ip)
	if !ok || x.Lent() || x.Account != base.Account(c) {
		return fsm.Address{}, errNoAddress(ip)
	}
	return x, nil
}

// ReleaseAddress gives an address back to its pool.
func (s *Service) ReleaseAddress(ctx context.Context, c *principal.Caller, in *sdk.ReleaseAddressInput) (*sdk.ReleaseAddressOutput, error) {
	always := base.Constants{"ReleaseAddressInput.NetworkBorderGroup": s.Region}
	if err := always.Supports(in, "AllocationId", "PublicIp"); err != nil {
		return nil, err
	}
	return &sdk.ReleaseAddressOutput{}, s.change(ctx, in.DryRun, func(d *fsm.Draft) error {
		x, err := findAddress(d, c, in.AllocationId, in.PublicIp)
		if err != nil {
			return err
		}
		if x.Association != "" {
			return base.Bad("InvalidIPAddress.InUse", "Address %s is in use.", x.Public)
		}
		fsm.Addresses.Remove(d, x.Public)
		return nil
	})
}

// AssociateAddress gives an address to an interface. Unless the request forbids it, the address leaves the interface that had it, and
// another address leaves the private address that it was associated with.
func (s *Service) AssociateAddress(ctx context.Context, c *principal.Caller, in *sdk.AssociateAddressInput) (*sdk.AssociateAddressOutput, error) {
	made, err := s.NewID("eipassoc")
	if err != nil {
		return nil, err
	}
	err = s.change(ctx, in.DryRun, func(d *fsm.Draft) error {
		x, err := findAddress(d, c, in.AllocationId, in.PublicIp)
		if err != nil {
			return err
		}
		nic, err := interfaceFor(d, c, in)
		if err == nil {
			err = unmanaged(nic)
		}
		if err == nil {
			err = inUseByManager(d, x)
		}
		if err != nil {
			return err
		}
		private := cmp.Or(aws.ToString(in.PrivateIpAddress), nic.Address)
		if private != nic.Address && !slices.Contains(nic.Secondary, private) {
			return base.Invalid("Value (%s) for parameter privateIpAddress is invalid. It is not an address of %s.", private, nic.ID)
		}
		if err := canBePublic(d, x, nic, private); err != nil {
			return err
		}
		if x.Interface == nic.ID && x.Private == private {
			made = x.Association
			return nil
		}
		stays := in.AllowReassociation != nil && !*in.AllowReassociation
		if stays && x.Association != "" {
			return errAssociated(string(x.ID), x.Association)
		}
		for _, other := range fsm.Addresses.ReadBy(d, fsm.ByInterface, string(nic.ID)) {
			if other.Private != private {
				continue
			}
			if other.Lent() {
				fsm.Addresses.Remove(d, other.Public)
				continue
			}
			if stays {
				return errAssociated(string(nic.ID), other.Association)
			}
			other.Disassociate()
			fsm.Addresses.Save(d, other.Public, other)
		}
		if x.Interface != "" && x.Interface != nic.ID {
			if err := s.lendAgain(d, x); err != nil {
				return err
			}
		}
		x.Association, x.Interface, x.Private = made, nic.ID, private
		fsm.Addresses.Save(d, x.Public, x)
		return nil
	})
	if err != nil {
		return nil, err
	}
	return &sdk.AssociateAddressOutput{AssociationId: &made}, nil
}

func errAssociated(id, association string) error {
	return base.Bad("Resource.AlreadyAssociated", "resource %s is already associated with associate-id %s", id, association)
}

// interfaceFor reads the interface that a request names itself or by its instance. Terraform names both when it moves an address to another
// instance: the interface is then that of the old one. EC2 takes the instance's own interface.
func interfaceFor(d *fsm.Draft, c *principal.Caller, in *sdk.AssociateAddressInput) (fsm.Interface, error) {
	instance, id := aws.ToString(in.InstanceId), aws.ToString(in.NetworkInterfaceId)
	switch {
	case id != "":
		if err := base.CheckID("eni", id); err != nil {
			return fsm.Interface{}, err
		}
		x, err := owned(d, c, fsm.Interfaces, fsm.InterfaceID(id))
		if err == nil && instance != "" && string(x.Instance) != instance {
			return onlyInterface(d, c, instance)
		}
		return x, err
	case instance == "":
		return fsm.Interface{}, base.Missing("instanceId")
	}
	return onlyInterface(d, c, instance)
}

// onlyInterface reads the interface of an instance that has no other.
func onlyInterface(d *fsm.Draft, c *principal.Caller, instance string) (fsm.Interface, error) {
	if err := base.CheckID("i", instance); err != nil {
		return fsm.Interface{}, err
	}
	if x, ok := fsm.Instances.Get(d.View(), fsm.InstanceID(instance)); !ok || x.Account != base.Account(c) {
		return fsm.Interface{}, base.NotFound(instance)
	}
	var nics []fsm.Interface
	for _, x := range fsm.Interfaces.ReadBy(d, fsm.ByInstance, instance) {
		nics = append(nics, x)
	}
	switch len(nics) {
	case 0: // it is terminated
		return fsm.Interface{}, base.NotFound(instance)
	case 1:
		return nics[0], nil
	}
	return fsm.Interface{}, base.Bad("InvalidInstanceID", "There are multiple interfaces attached to instance '%s'. Please specify an interface ID for the operation instead.", instance)
}

// canBePublic refuses an interface whose VPC has no internet gateway, and one in another zone or on another node
// than the address is for.
func canBePublic(d *fsm.Draft, x fsm.Address, nic fsm.Interface, private string) error {
	attached := false
	for range fsm.InternetGateways.ReadBy(d, fsm.ByVPC, string(nic.VPC)) {
		attached = true
	}
	if !attached {
		return base.Bad("Gateway.NotAttached", "Network %s is not attached to any internet gateway", nic.VPC)
	}
	public, err := netip.ParseAddr(x.Public)
	if err != nil {
		return err
	}
	subnet, _ := fsm.Subnets.Get(d.View(), nic.Subnet)
	if err := needsIPv4(subnet, "public IPv4 addresses"); err != nil {
		return err
	}
	if p, _ := fsm.PoolOf(d.View(), public); p.Zone != "" && p.Zone != subnet.Zone {
		return base.Invalid("Address %s can be used only in Availability Zone %s. The interface %s is in %s.", x.Public, p.Zone, nic.ID, subnet.Zone)
	}
	return suitsNode(d, x, nic, private)
}

// DisassociateAddress takes an address from its interface.
func (s *Service) DisassociateAddress(ctx context.Context, c *principal.Caller, in *sdk.DisassociateAddressInput) (*sdk.DisassociateAddressOutput, error) {
	return &sdk.DisassociateAddressOutput{}, s.change(ctx, in.DryRun, func(d *fsm.Draft) error {
		x, err := associatedAddress(d, c, aws.ToString(in.AssociationId), in.PublicIp)
		if err == nil {
			err = inUseByManager(d, x)
		}
		if err != nil {
			return err
		}
		if err := s.lendAgain(d, x); err != nil {
			return err
		}
		x.Disassociate()
		fsm.Addresses.Save(d, x.Public, x)
		return nil
	})
}

func associatedAddress(d *fsm.Draft, c *principal.Caller, association string, public *string) (fsm.Address, error) {
	if association == "" {
		if aws.ToString(public) == "" {
			return fsm.Address{}, base.Missing("AssociationId")
		}
		x, err := findAddress(d, c, nil, public)
		if err == nil && x.Association == "" {
			err = base.Bad("InvalidAssociationID.NotFound", "The address '%s' is not associated", x.Public)
		}
		return x, err
	}
	for _, x := range fsm.Addresses.ReadBy(d, fsm.ByAccount, c.Account) {
		if x.Association == association {
			return x, nil
		}
	}
	return fsm.Address{}, base.Bad("InvalidAssociationID.NotFound", "The association ID '%s' does not exist", association)
}

func (x PublicAddress) association() *types.NetworkInterfaceAssociation {
	if x.Public == "" {
		return nil
	}
	out := &types.NetworkInterfaceAssociation{IpOwnerId: aws.String(x.IPOwner()), PublicDnsName: &x.DNSName, PublicIp: &x.Public}
	if !x.Lent() {
		out.AllocationId, out.AssociationId = aws.String(string(x.ID)), &x.Association
	}
	return out
}
