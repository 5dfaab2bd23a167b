package network

import (
	"context"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/ec2/base"
	"hive/fsm"
)

func errAddressLimit(most int) error {
	return base.Bad("PrivateIpAddressLimitExceeded", "Number of private addresses will exceed limit: the interface can have at most %d.", most)
}

// AskedAddresses are the addresses that a request wants for a new interface.
type AskedAddresses struct {
	Primary   string // "": any
	Secondary []string
	More      int // further secondary addresses, any

	Prefixes     []string
	MorePrefixes int // any

	Six AskedSix
}

// AddressesAsked reads the members about addresses that several requests have in common.
func AddressesAsked(primary *string, list []types.PrivateIpAddressSpecification, more *int32) (AskedAddresses, error) {
	out := AskedAddresses{Primary: aws.ToString(primary), More: int(aws.ToInt32(more))}
	for _, a := range list {
		switch text := aws.ToString(a.PrivateIpAddress); {
		case text == "":
			return out, base.Missing("privateIpAddress")
		case !aws.ToBool(a.Primary):
			out.Secondary = append(out.Secondary, text)
		case out.Primary != "" && out.Primary != text:
			return out, base.Invalid("Only one primary private IP address can be specified")
		default:
			out.Primary = text
		}
	}
	switch {
	case out.More < 0:
		return out, base.Invalid("Value (%d) for parameter secondaryPrivateIpAddressCount is invalid.", out.More)
	case out.More > 0 && len(out.Secondary) > 0:
		return out, base.Bad(base.CodeCombination, "Secondary private IP addresses and their count may not be specified on the same request")
	case 1+len(out.Secondary)+out.More > MaxAddresses:
		return out, errAddressLimit(MaxAddresses)
	}
	return out, nil
}

// WithPrefixes adds the members about prefixes.
func (x AskedAddresses) WithPrefixes(list []types.Ipv4PrefixSpecificationRequest, more *int32) (AskedAddresses, error) {
	for _, p := range list {
		x.Prefixes = append(x.Prefixes, aws.ToString(p.Ipv4Prefix))
	}
	x.MorePrefixes = int(aws.ToInt32(more))
	switch {
	case x.MorePrefixes < 0:
		return x, base.Invalid("Value (%d) for parameter ipv4PrefixCount is invalid. It must not be negative.", x.MorePrefixes)
	case x.MorePrefixes > 0 && len(x.Prefixes) > 0:
		return x, base.Bad(base.CodeCombination, "Only one of 'ipv4PrefixCount' or 'ipv4Prefixes' can be specified")
	case 1+len(x.Secondary)+x.More+len(x.Prefixes)+x.MorePrefixes > MaxAddresses:
		return x, errAddressLimit(MaxAddresses)
	}
	return x, nil
}

// choose returns the addresses of a new interface, the primary one first.
func (s *Service) choose(d *fsm.Draft, subnet fsm.Subnet, asked AskedAddresses, given []string) ([]string, error) {
	if asked.Primary != "" {
		return s.PickAddresses(d, subnet, append([]string{asked.Primary}, asked.Secondary...), asked.More, given)
	}
	out, err := s.PickAddresses(d, subnet, asked.Secondary, asked.More+1, given)
	if err != nil {
		return nil, err
	}
	named := len(asked.Secondary)
	return append(slices.Clone(out[named:]), out[:named]...), nil
}

// PickAddresses returns the named addresses of a subnet and any others after them. Neither an interface nor given has one of them.
func (s *Service) PickAddresses(d *fsm.Draft, subnet fsm.Subnet, named []string, more int, given []string) ([]string, error) {
	var out []string
	for _, text := range named {
		a, err := CheckAddress(subnet, text)
		if err != nil {
			return nil, err
		}
		if slices.Contains(out, a) || slices.Contains(given, a) || fsm.HolderOf(d, subnet.ID, a) != "" {
			return nil, ErrAddressInUse(a)
		}
		out = append(out, a)
	}
	free, err := s.freeAddresses(d, subnet, slices.Concat(out, given), more)
	return append(out, free...), err
}

// groupsFor returns the security groups that a request names for an interface: the VPC's default one when it names none.
func groupsFor(d *fsm.Draft, c *principal.Caller, n *fsm.Interface, ids []string) ([]fsm.SecurityGroupID, error) {
	if len(ids) == 0 {
		if g, ok := DefaultGroup(d.View(), n.VPC); ok {
			ids = []string{string(g.ID)}
		}
	}
	var out []fsm.SecurityGroupID
	for _, id := range ids {
		g, ok := fsm.SecurityGroups.Read(d, fsm.SecurityGroupID(id))
		switch {
		case !ok || g.Account != base.Account(c):
			return nil, base.Bad("InvalidSecurityGroupID.NotFound", "The securityGroup ID '%s' does not exist", id)
		case g.VPC != n.VPC:
			return nil, base.Bad("InvalidParameter", "Security group %s and subnet %s belong to different networks.", id, n.Subnet)
		}
		out = append(out, g.ID)
	}
	slices.Sort(out)
	return slices.Compact(out), nil
}

// newInterfaceStatus is the status in the answer to CreateNetworkInterface. AWS answers "pending", which the SDK's type does not list. The
// interface is available at once.
const newInterfaceStatus = types.NetworkInterfaceStatus("pending")

// CreateNetworkInterface makes an interface that is attached to no instance.
func (s *Service) CreateNetworkInterface(ctx context.Context, c *principal.Caller, in *sdk.CreateNetworkInterfaceInput) (*sdk.CreateNetworkInterfaceOutput, error) {
	always := base.Constants{"CreateNetworkInterfaceInput.InterfaceType": "interface"}
	if err := always.Supports(in, "SubnetId", "ClientToken", "Description", "Groups", "PrivateIpAddress", "PrivateIpAddresses", "SecondaryPrivateIpAddressCount",
		"Ipv4PrefixCount", "Ipv4Prefixes", "Ipv6AddressCount", "Ipv6Addresses", "Ipv6PrefixCount", "Ipv6Prefixes", "EnablePrimaryIpv6", "TagSpecifications"); err != nil {
		return nil, err
	}
	id, err := base.RequiredID("subnet", "subnetId", in.SubnetId)
	if err != nil {
		return nil, err
	}
	if err := base.CheckIDs("sg", in.Groups); err != nil {
		return nil, err
	}
	asked, err := AddressesAsked(in.PrivateIpAddress, in.PrivateIpAddresses, in.SecondaryPrivateIpAddressCount)
	if err == nil {
		asked, err = asked.WithPrefixes(in.Ipv4Prefixes, in.Ipv4PrefixCount)
	}
	if err == nil {
		asked.Six, err = SixAsked(in.Ipv6Addresses, in.Ipv6AddressCount, in.Ipv6Prefixes, in.Ipv6PrefixCount)
		asked.Six.Primary = aws.ToBool(in.EnablePrimaryIpv6)
	}
	if err != nil {
		return nil, err
	}
	tags, err := base.SpecifiedTags(in.TagSpecifications, types.ResourceTypeNetworkInterface)
	if err != nil {
		return nil, err
	}
	token, err := s.Steps.Once(c, in, s.Clock())
	if err != nil {
		return nil, err
	}
	var made interfaceRow
	err = s.change(ctx, in.DryRun, func(d *fsm.Draft) error {
		if ids, err := s.Steps.Made(d.View(), token); err != nil || ids != nil {
			if err == nil {
				made, err = s.interfaceOf(d.View(), c, ids[0])
			}
			return err
		}
		subnet, err := owned(d, c, fsm.Subnets, fsm.SubnetID(id))
		if err != nil {
			return err
		}
		n, err := s.NewInterface(d, c, subnet, asked, in.Groups, nil)
		if err != nil {
			return err
		}
		n.Description = aws.ToString(in.Description)
		made = s.interfaceRow(d.View(), n, tags[types.ResourceTypeNetworkInterface])
		fsm.Interfaces.Save(d, n.ID, n)
		d.Tag(n.Account, string(n.ID), made.tags)
		d.Once(token, string(n.ID))
		return nil
	})
	if err != nil {
		return nil, err
	}
	s.Changed(ctx, c, "network interface created", "interface", made.ID, "subnet", id, "address", made.Address)
	out := made.out()
	out.Status = newInterfaceStatus
	return &sdk.CreateNetworkInterfaceOutput{NetworkInterface: &out, ClientToken: in.ClientToken}, nil
}

// NewInterface returns a new interface in a subnet, which the caller records. It does not get an address in given.
func (s *Service) NewInterface(
	d *fsm.Draft, c *principal.Caller, subnet fsm.Subnet, asked AskedAddresses, groups, given []string,
) (fsm.Interface, error) {
	n := fsm.Interface{Account: subnet.Account, VPC: subnet.VPC, Subnet: subnet.ID, Created: s.Now()}
	id, err := s.NewID("eni")
	if err != nil {
		return n, err
	}
	n.ID = fsm.InterfaceID(id)
	if n.MAC, err = s.NewMAC(); err != nil {
		return n, err
	}
	if n.Groups, err = groupsFor(d, c, &n, groups); err != nil {
		return n, err
	}
	addresses, err := s.choose(d, subnet, asked, given)
	if err != nil {
		return n, err
	}
	n.Address, n.Secondary = addresses[0], addresses[1:]
	if n.Prefixes, err = s.PickPrefixes(d, subnet, asked.Prefixes, asked.MorePrefixes, slices.Concat(addresses, given)); err != nil {
		return n, err
	}
	return n, s.GiveSix(d, &n, asked.Six, given)
}

// interfaceOf reads one interface of the caller with what belongs to it.
func (s *Service) interfaceOf(v *fsm.View, c *principal.Caller, id string) (interfaceRow, error) {
	n, ok := fsm.Interfaces.Get(v, fsm.InterfaceID(id))
	if !ok || n.Account != base.Account(c) {
		return interfaceRow{}, base.NotFound(id)
	}
	return s.interfaceRow(v, n, fsm.TagsOf(v, id)), nil
}

// DeleteNetworkInterface deletes an interface that is attached to no instance.
func (s *Service) DeleteNetworkInterface(ctx context.Context, c *principal.Caller, in *sdk.DeleteNetworkInterfaceInput) (*sdk.DeleteNetworkInterfaceOutput, error) {
	id, err := base.RequiredID("eni", "networkInterfaceId", in.NetworkInterfaceId)
	if err != nil {
		return nil, err
	}
	err = s.change(ctx, in.DryRun, func(d *fsm.Draft) error {
		n, err := owned(d, c, fsm.Interfaces, fsm.InterfaceID(id))
		if err != nil {
			return err
		}
		if n.Instance != "" || n.Manager != "" {
			return base.Invalid("Network interface '%s' is currently in use.", id)
		}
		fsm.Interfaces.Remove(d, n.ID)
		return nil
	})
	if err != nil {
		return nil, err
	}
	s.Changed(ctx, c, "network interface deleted", "interface", id)
	return &sdk.DeleteNetworkInterfaceOutput{}, nil
}

// changeInterface has edit change an interface of the caller.
func (s *Service) changeInterface(ctx context.Context, c *principal.Caller, id *string, dry *bool, edit func(*fsm.Draft, *fsm.Interface) error) error {
	name, err := base.RequiredID("eni", "networkInterfaceId", id)
	if err != nil {
		return err
	}
	err = s.change(ctx, dry, func(d *fsm.Draft) error {
		n, err := manageable(d, c, name)
		if err != nil {
			return err
		}
		if err := edit(d, &n); err != nil {
			return err
		}
		fsm.Interfaces.Save(d, n.ID, n)
		return nil
	})
	if err == nil {
		s.Changed(ctx, c, "network interface changed", "interface", name)
	}
	return err
}

// ModifyNetworkInterfaceAttribute changes one attribute of an interface.
func (s *Service) ModifyNetworkInterfaceAttribute(ctx context.Context, c *principal.Caller, in *sdk.ModifyNetworkInterfaceAttributeInput) (*sdk.ModifyNetworkInterfaceAttributeOutput, error) {
	if err := base.Constants(nil).Supports(in, "NetworkInterfaceId", "AssociatePublicIpAddress", "Attachment", "Description", "EnablePrimaryIpv6", "Groups", "SourceDestCheck"); err != nil {
		return nil, err
	}
	var edits []func(*fsm.Draft, *fsm.Interface) error
	if in.Description != nil {
		edits = append(edits, func(_ *fsm.Draft, n *fsm.Interface) error {
			n.Description = aws.ToString(in.Description.Value)
			return nil
		})
	}
	if in.SourceDestCheck != nil {
		edits = append(edits, func(_ *fsm.Draft, n *fsm.Interface) error {
			n.AnySource = !aws.ToBool(in.SourceDestCheck.Value)
			return nil
		})
	}
	if in.EnablePrimaryIpv6 != nil {
		edits = append(edits, func(_ *fsm.Draft, n *fsm.Interface) error { return keepPrimarySix(n, *in.EnablePrimaryIpv6) })
	}
	if in.AssociatePublicIpAddress != nil {
		edits = append(edits, func(d *fsm.Draft, n *fsm.Interface) error {
			return s.setPublicOnStart(d, n, *in.AssociatePublicIpAddress)
		})
	}
	if len(in.Groups) > 0 {
		if err := base.CheckIDs("sg", in.Groups); err != nil {
			return nil, err
		}
		edits = append(edits, func(d *fsm.Draft, n *fsm.Interface) (err error) {
			n.Groups, err = groupsFor(d, c, n, in.Groups)
			return err
		})
	}
	if a := in.Attachment; a != nil {
		if err := base.Constants(nil).Supports(a, "AttachmentId", "DeleteOnTermination"); err != nil {
			return nil, err
		}
		edits = append(edits, func(_ *fsm.Draft, n *fsm.Interface) error {
			if n.Instance == "" || n.AttachmentID() != aws.ToString(a.AttachmentId) {
				return errNoAttachment(aws.ToString(a.AttachmentId))
			}
			n.Kept = !aws.ToBool(a.DeleteOnTermination)
			return nil
		})
	}
	switch len(edits) {
	case 0:
		return nil, base.Bad(base.CodeMissing, "No attributes specified.")
	case 1:
		return &sdk.ModifyNetworkInterfaceAttributeOutput{}, s.changeInterface(ctx, c, in.NetworkInterfaceId, in.DryRun, edits[0])
	}
	return nil, base.Bad(base.CodeCombination, "Fields for multiple attribute types specified: change one attribute at a time.")
}

func errNoAttachment(id string) error {
	return base.Bad("InvalidAttachmentID.NotFound", "The interface attachment '%s' does not exist.", id)
}

// ResetNetworkInterfaceAttribute turns the source/destination check on.
func (s *Service) ResetNetworkInterfaceAttribute(ctx context.Context, c *principal.Caller, in *sdk.ResetNetworkInterfaceAttributeInput) (*sdk.ResetNetworkInterfaceAttributeOutput, error) {
	if aws.ToString(in.SourceDestCheck) == "" {
		return nil, base.Bad(base.CodeMissing, "No attributes specified.")
	}
	return &sdk.ResetNetworkInterfaceAttributeOutput{}, s.changeInterface(ctx, c, in.NetworkInterfaceId, in.DryRun, func(_ *fsm.Draft, n *fsm.Interface) error {
		n.AnySource = false
		return nil
	})
}

// DescribeNetworkInterfaceAttribute answers one attribute of an interface.
func (s *Service) DescribeNetworkInterfaceAttribute(ctx context.Context, c *principal.Caller, in *sdk.DescribeNetworkInterfaceAttributeInput) (*sdk.DescribeNetworkInterfaceAttributeOutput, error) {
	id, err := base.RequiredID("eni", "networkInterfaceId", in.NetworkInterfaceId)
	if err != nil {
		return nil, err
	}
	if err := operation.DryRun(in.DryRun); err != nil {
		return nil, err
	}
	var r interfaceRow
	err = s.Steps.Read(ctx, func(v *fsm.View) error {
		r, err = s.interfaceOf(v, c, id)
		return err
	})
	if err != nil {
		return nil, err
	}
	out := &sdk.DescribeNetworkInterfaceAttributeOutput{NetworkInterfaceId: aws.String(id)}
	switch in.Attribute {
	case types.NetworkInterfaceAttributeAttachment:
		out.Attachment = r.attachment()
	case types.NetworkInterfaceAttributeDescription:
		out.Description = &types.AttributeValue{Value: aws.String(r.Description)}
	case types.NetworkInterfaceAttributeGroupSet:
		out.Groups = GroupsOut(r.groups)
	case types.NetworkInterfaceAttributeSourceDestCheck:
		out.SourceDestCheck = base.Truth(!r.AnySource)
	case types.NetworkInterfaceAttributeAssociatePublicIpAddress:
		out.AssociatePublicIpAddress = &r.wantsPublic
	default:
		return nil, base.Bad(base.CodeMissing, "No attributes specified.")
	}
	return out, nil
}
