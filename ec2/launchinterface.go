package ec2

import (
	"cmp"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/ec2/base"
	"hive/ec2/network"
	"hive/fsm"
)

// moreInterface is an interface that a launch gives to each instance besides the primary one.
type moreInterface struct {
	device int
	kept   bool // it stays when the instance is terminated
	id     string
	// The remaining fields are for a new interface, without an id.
	subnet    string // "": the default subnet of the instance's zone
	groups    []string
	addresses network.AskedAddresses
	about     string // description
}

// newInterfaceMembers are the members of a request that describe a new interface.
var newInterfaceMembers = []string{
	"SubnetId", "Groups", "PrivateIpAddress", "PrivateIpAddresses", "SecondaryPrivateIpAddressCount", "Ipv4Prefixes", "Ipv4PrefixCount",
	"Ipv6Addresses", "Ipv6AddressCount", "Ipv6Prefixes", "Ipv6PrefixCount", "PrimaryIpv6", "Description", "DeviceIndex", "DeleteOnTermination",
}

// checkMore reads the form of all interfaces but the primary one, which it returns.
func (l *launch) checkMore(list []types.InstanceNetworkInterfaceSpecification) (types.InstanceNetworkInterfaceSpecification, error) {
	device := func(n types.InstanceNetworkInterfaceSpecification) int32 { return aws.ToInt32(n.DeviceIndex) }
	list = slices.Clone(list)
	slices.SortStableFunc(list, func(a, b types.InstanceNetworkInterfaceSpecification) int { return cmp.Compare(device(a), device(b)) })
	if device(list[0]) != 0 {
		return list[0], base.Invalid("When specifying network interfaces, you must include a device at index 0.")
	}
	for i, n := range list[1:] {
		if device(n) == device(list[i]) {
			return n, base.Invalid("Each network interface requires a unique device index.")
		}
		x := moreInterface{
			device: int(device(n)), kept: n.DeleteOnTermination != nil && !*n.DeleteOnTermination, id: aws.ToString(n.NetworkInterfaceId),
			subnet: aws.ToString(n.SubnetId), groups: n.Groups, about: aws.ToString(n.Description),
		}
		if err := x.check(n, l.max); err != nil {
			return n, err
		}
		l.more = append(l.more, x)
	}
	return list[0], nil
}

func (x *moreInterface) check(n types.InstanceNetworkInterfaceSpecification, instances int) (err error) {
	if x.id != "" {
		if err := constants.Supports(&n, "NetworkInterfaceId", "DeviceIndex", "DeleteOnTermination"); err != nil {
			return err
		}
		x.kept = !aws.ToBool(n.DeleteOnTermination)
		if instances > 1 {
			return errShared()
		}
		return base.CheckID("eni", x.id)
	}
	if err := constants.Supports(&n, newInterfaceMembers...); err != nil {
		return err
	}
	if x.subnet != "" {
		if err := base.CheckID("subnet", x.subnet); err != nil {
			return err
		}
	}
	x.addresses, err = addressesAsked(n, instances)
	return cmp.Or(err, base.CheckIDs("sg", x.groups))
}

// addressesAsked reads the addresses that a new interface of each instance is to have.
func addressesAsked(n types.InstanceNetworkInterfaceSpecification, instances int) (network.AskedAddresses, error) {
	out, err := network.AddressesAsked(n.PrivateIpAddress, n.PrivateIpAddresses, n.SecondaryPrivateIpAddressCount)
	if err == nil {
		out, err = out.WithPrefixes(n.Ipv4Prefixes, n.Ipv4PrefixCount)
	}
	if err == nil {
		out.Six, err = network.SixAsked(n.Ipv6Addresses, n.Ipv6AddressCount, n.Ipv6Prefixes, n.Ipv6PrefixCount)
		out.Six.Primary = aws.ToBool(n.PrimaryIpv6)
	}
	if err == nil && instances > 1 && (out.Primary != "" || len(out.Secondary)+len(out.Prefixes)+len(out.Six.Addresses)+len(out.Six.Prefixes) > 0) {
		return out, errShared()
	}
	return out, err
}

func errShared() error {
	return base.Bad(base.CodeCombination, "Network interfaces cannot be shared: an interface or a private IP address can be assigned to only one instance")
}

// subnetOf returns the subnet of an interface that a launch names, or of that it makes in the zone.
func (x moreInterface) subnetOf(v *fsm.View, l *launch, zone string) (fsm.Subnet, error) {
	id := fsm.SubnetID(x.subnet)
	if x.id != "" {
		n, ok := fsm.Interfaces.Get(v, fsm.InterfaceID(x.id))
		if !ok || n.Account != base.Account(l.caller) {
			return fsm.Subnet{}, base.NotFound(x.id)
		}
		id = n.Subnet
	}
	if id == "" {
		vpc, _ := fsm.DefaultVPC(v, base.Account(l.caller))
		subnet, ok := network.DefaultSubnets(v, vpc.ID)[zone]
		if !ok {
			return subnet, base.Bad("MissingInput", "No default subnet for availability zone: '%s'.", zone)
		}
		return subnet, nil
	}
	subnet, ok := fsm.Subnets.Get(v, id)
	if !ok || subnet.Account != base.Account(l.caller) {
		return subnet, base.NotFound(string(id))
	}
	return subnet, nil
}

// confine removes the zones of a site in which an instance could not have all of its interfaces.
func confine(v *fsm.View, l *launch, x site) (site, error) {
	for _, n := range l.more {
		if n.id == "" && n.subnet == "" {
			continue
		}
		subnet, err := n.subnetOf(v, l, "")
		if err != nil {
			return x, err
		}
		if x.subnets = only(x.subnets, subnet.Zone); len(x.subnets) == 0 {
			return x, base.Bad(base.CodeCombination, "You may not attach a network interface to an instance if they are not in the same availability zone")
		}
	}
	return x, nil
}

// addInterfaces gives new instances the interfaces and addresses that a request wants besides one interface with one address.
func (s *Service) addInterfaces(v *fsm.View, l *launch, cmd *fsm.LaunchInstances) error {
	d := fsm.NewDraft(v) // only to read; the command checks by itself what has changed
	for _, i := range cmd.Instances {
		if err := s.addToPrimary(d, l, cmd, i); err != nil {
			return err
		}
		for _, x := range l.more {
			if err := s.addInterface(d, l, cmd, i, x); err != nil {
				return err
			}
		}
	}
	return nil
}

// given returns the addresses of a subnet that a launch gives to its instances so far.
func given(cmd *fsm.LaunchInstances, subnet fsm.SubnetID) (out []string) {
	for _, n := range cmd.Interfaces {
		if n.Subnet == subnet {
			out = append(append(out, n.Held()...), n.HeldSix()...)
		}
	}
	return out
}

// addToPrimary completes the primary interface if it is new.
func (s *Service) addToPrimary(d *fsm.Draft, l *launch, cmd *fsm.LaunchInstances, i fsm.Instance) error {
	at := slices.IndexFunc(cmd.Interfaces, func(n fsm.Interface) bool { return n.ID == i.Interface })
	if at < 0 {
		at := slices.IndexFunc(cmd.Existing, func(n fsm.Interface) bool { return n.ID == i.Interface })
		return network.CheckDevices(i.Type, 1+len(l.more), 0, cmd.Existing[at])
	}
	n := &cmd.Interfaces[at]
	n.Description = l.about
	subnet, _ := fsm.Subnets.Get(d.View(), n.Subnet)
	taken := func(needed bool) []string { // it goes through all interfaces of the launch, and most launches pick no more addresses
		if !needed {
			return nil
		}
		return given(cmd, n.Subnet)
	}
	more, err := s.PickAddresses(d, subnet, l.extra.Secondary, l.extra.More, taken(len(l.extra.Secondary)+l.extra.More > 0))
	if err != nil {
		return err
	}
	n.Secondary = more
	if n.Prefixes, err = s.PickPrefixes(d, subnet, l.extra.Prefixes, l.extra.MorePrefixes, taken(len(l.extra.Prefixes)+l.extra.MorePrefixes > 0)); err != nil {
		return err
	}
	if err := s.GiveSix(d, n, l.extra.Six, taken(subnet.Six != nil)); err != nil {
		return err
	}
	return network.CheckDevices(i.Type, 1+len(l.more), 0, *n)
}

func (s *Service) addInterface(d *fsm.Draft, l *launch, cmd *fsm.LaunchInstances, i fsm.Instance, x moreInterface) error {
	subnet, err := x.subnetOf(d.View(), l, i.Zone)
	if err != nil {
		return err
	}
	var n fsm.Interface
	if x.id != "" {
		n, _ = fsm.Interfaces.Get(d.View(), fsm.InterfaceID(x.id))
		taken := slices.ContainsFunc(cmd.Existing, func(other fsm.Interface) bool { return other.ID == n.ID })
		if n.Instance != "" || taken {
			return network.ErrInterfaceInUse(n.ID)
		}
	} else if n, err = s.NewInterface(d, l.caller, subnet, x.addresses, x.groups, given(cmd, subnet.ID)); err != nil {
		return err
	} else {
		n.Description = x.about
	}
	if err := network.CheckDevices(i.Type, 1+len(l.more), x.device, n); err != nil {
		return err
	}
	n.Instance, n.Device, n.Kept, n.Attached = i.ID, x.device, x.kept, i.Created
	if n.Attachment, err = s.NewID("eni-attach"); err != nil {
		return err
	}
	if x.id != "" {
		cmd.Existing = append(cmd.Existing, n)
		return nil
	}
	cmd.Interfaces = append(cmd.Interfaces, n)
	tagged(cmd, l, types.ResourceTypeNetworkInterface, string(n.ID))
	return nil
}
