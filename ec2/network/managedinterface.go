package network

import (
	"cmp"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/awsd/auth/principal"
	"hive/ec2/base"
	"hive/fsm"
)

// Some interfaces are a part of another resource, such as a NAT gateway. The account sees them, and only that resource changes them.

// managers are the kinds of resources that have such interfaces, by the prefix of their ids.
var managers = map[string]types.NetworkInterfaceType{
	"nat":  "nat_gateway", // the SDK's constant is another word than AWS answers
	"vpce": types.NetworkInterfaceTypeVpcEndpoint,
	"elb":  types.NetworkInterfaceTypeNetworkLoadBalancer,
}

// kind returns the type of the interface. As in AWS, those of Application Load Balancers have no type of their own.
func (r interfaceRow) kind() types.NetworkInterfaceType {
	prefix, _, _ := strings.Cut(r.Manager, "-")
	if kind, ok := managers[prefix]; ok && !strings.HasPrefix(r.Description, "ELB app/") {
		return kind
	}
	return types.NetworkInterfaceTypeInterface
}

// requester returns who made a managed interface, and nil for one of the account.
func (r interfaceRow) requester() *string {
	switch {
	case r.Manager == "":
		return nil
	case strings.HasPrefix(r.Manager, "elb-"):
		return aws.String("amazon-elb")
	case r.OfManagedGuest():
		return aws.String("amazon-" + r.GuestManager().Service)
	}
	return aws.String("amazon-aws")
}

func (r interfaceRow) managedAttachment() *types.NetworkInterfaceAttachment {
	return &types.NetworkInterfaceAttachment{
		AttachmentId: aws.String("ela-attach-" + strings.TrimPrefix(string(r.ID), "eni-")), DeleteOnTermination: aws.Bool(false), DeviceIndex: aws.Int32(1),
		InstanceOwnerId: r.requester(), Status: types.AttachmentStatusAttached,
	}
}

// unmanaged refuses an interface that another resource manages.
func unmanaged(n fsm.Interface) error {
	if n.Manager == "" {
		return nil
	}
	return base.Bad("OperationNotPermitted", "You are not allowed to manage the interface %s. It is managed by %s.", n.ID, n.Manager)
}

// inUseByManager refuses an Elastic IP address of an interface that another resource manages.
func inUseByManager(d *fsm.Draft, x fsm.Address) error {
	if x.Interface == "" {
		return nil
	}
	n, _ := fsm.Interfaces.Read(d, x.Interface)
	if n.Manager == "" {
		return nil
	}
	return base.Bad("InvalidIPAddress.InUse", "Address %s is in use by %s.", x.Public, n.Manager)
}

// PutManaged creates or updates interfaces of another service's resource within a decision. A new one has no ID, but
// its subnet, manager, description and security groups, and an address if it needs a certain one. Six has at most one
// address, or "" for any. With allocations the interfaces are public: each has the Elastic IP address of its
// allocation, or an auto-assigned one where that is "". Without, they lose their auto-assigned addresses.
func (s *Service) PutManaged(d *fsm.Draft, c *principal.Caller, nics []fsm.Interface, allocations []string) error {
	var lent []fsm.Address
	for i, asked := range nics {
		n, err := s.ManagedInterface(d, c, asked)
		if err != nil {
			return err
		}
		fsm.Interfaces.Save(d, n.ID, n)
		public := false
		for key, x := range fsm.Addresses.ReadBy(d, fsm.ByInterface, string(n.ID)) {
			if public = true; allocations == nil && x.Lent() {
				fsm.Addresses.Remove(d, key)
			}
		}
		if public || allocations == nil {
			continue
		}
		if allocations[i] != "" {
			if _, err := s.giveElastic(d, c, n, allocations[i], n.Address); err != nil {
				return err
			}
			continue
		}
		x, ok, err := s.free(d.View(), n, "", lent)
		if err != nil || !ok {
			return cmp.Or(err, errNoCapacity())
		}
		fsm.Addresses.Save(d, x.Public, x)
		lent = append(lent, x)
	}
	return nil
}

// ManagedInterface completes an interface of PutManaged with its ID and its private addresses.
func (s *Service) ManagedInterface(d *fsm.Draft, c *principal.Caller, asked fsm.Interface) (fsm.Interface, error) {
	six := AskedSix{Addresses: asked.Six, Count: aws.Int32(0)}
	if slices.Contains(asked.Six, "") {
		six = AskedSix{Count: aws.Int32(1)}
	}
	if asked.ID != "" {
		if old, _ := fsm.Interfaces.Read(d, asked.ID); slices.Equal(old.Six, asked.Six) {
			return asked, nil
		}
		asked.Six = nil
		err := s.addSixes(d, &asked, six, nil)
		return asked, err
	}
	subnet, err := owned(d, c, fsm.Subnets, asked.Subnet)
	if err := cmp.Or(err, needsIPv4(subnet, "load balancers")); err != nil {
		return asked, err
	}
	n, err := s.NewInterface(d, c, subnet, AskedAddresses{Primary: asked.Address, Six: six}, nil, nil)
	n.Groups, n.Manager, n.Description = asked.Groups, asked.Manager, asked.Description
	return n, err
}
