package network

import (
	"context"
	"regexp"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"

	"hive/awsd/auth/principal"
	"hive/ec2/base"
	"hive/fsm"
)

// AttachNetworkInterface gives an existing interface to an instance. A running guest gets it while it runs.
func (s *Service) AttachNetworkInterface(ctx context.Context, c *principal.Caller, in *sdk.AttachNetworkInterfaceInput) (*sdk.AttachNetworkInterfaceOutput, error) {
	if err := base.Constants(nil).Supports(in, "DeviceIndex", "InstanceId", "NetworkInterfaceId"); err != nil {
		return nil, err
	}
	instance, err := base.RequiredID("i", "instanceId", in.InstanceId)
	if err != nil {
		return nil, err
	}
	nic, err := base.RequiredID("eni", "networkInterfaceId", in.NetworkInterfaceId)
	if err != nil {
		return nil, err
	}
	if in.DeviceIndex == nil {
		return nil, base.Missing("deviceIndex")
	}
	attachment, err := s.NewID("eni-attach")
	if err != nil {
		return nil, err
	}
	device := int(*in.DeviceIndex)
	err = s.change(ctx, in.DryRun, func(d *fsm.Draft) error {
		n, err := attachableBy(d, c, fsm.InterfaceID(nic))
		if err != nil {
			return err
		}
		i, err := owned(d, c, fsm.Instances, fsm.InstanceID(instance))
		if err != nil {
			return err
		}
		if err := attachable(d, n, i, device); err != nil {
			return err
		}
		n.Instance, n.Device, n.Kept, n.Attachment, n.Attached = i.ID, device, true, attachment, s.Now()
		if i.Runs() {
			n.State = fsm.Attaching
		}
		fsm.Interfaces.Save(d, n.ID, n)
		return nil
	})
	if err != nil {
		return nil, err
	}
	s.Changed(ctx, c, "network interface attached", "interface", nic, "instance", instance, "device", device)
	return &sdk.AttachNetworkInterfaceOutput{AttachmentId: &attachment, NetworkCardIndex: aws.Int32(0)}, nil
}

// attachable says why an instance cannot get an interface.
func attachable(d *fsm.Draft, n fsm.Interface, i fsm.Instance, device int) error {
	subnet, _ := fsm.Subnets.Get(d.View(), n.Subnet)
	switch {
	case i.State == fsm.InstanceTerminated:
		return base.NotFound(string(i.ID))
	case n.Instance != "" || n.Manager != "":
		return ErrInterfaceInUse(n.ID)
	case i.State != fsm.InstanceRunning && i.State != fsm.InstanceStopped:
		return base.Bad("IncorrectState", "Instance '%s' is not 'running'.", i.ID)
	case i.Runs() && i.Hardware.E1000:
		return errNoHotPlug(i.ID)
	case subnet.Zone != i.Zone:
		return base.Bad(base.CodeCombination, "You may not attach a network interface to an instance if they are not in the same availability zone")
	}
	count := 1
	for _, other := range fsm.Interfaces.ReadBy(d, fsm.ByInstance, string(i.ID)) {
		if count++; other.Device == device {
			return base.Invalid("Instance '%s' already has an interface attached at device index '%d'.", i.ID, device)
		}
	}
	if err := CheckDevices(i.Type, count, device, n); err != nil {
		return err
	}
	return joinsNode(d, n, i)
}

func errNoHotPlug(id fsm.InstanceID) error {
	return base.Bad("IncorrectState",
		"Instance '%s' has e1000 network interfaces, which cannot be hot-plugged. Stop it first.", id)
}

// CheckDevices refuses more interfaces than an instance type can have, a device index that none can have, and an interface with more
// addresses than one of such an instance can have.
func CheckDevices(instanceType string, count, device int, n fsm.Interface) error {
	limit := LimitOf(instanceType)
	switch {
	case device < 0 || device > maxDevice:
		return base.Invalid("Value (%d) for parameter deviceIndex is invalid. It must be between 0 and %d.", device, maxDevice)
	case count > limit.Interfaces:
		return base.Bad("AttachmentLimitExceeded", "Interface count %d exceeds the limit for %s", count, instanceType)
	case slotsOf(&n) > limit.Addresses:
		return base.Bad("InvalidInterface.IpAddressLimitExceeded", "Interface %s has %d private IP addresses and prefixes, which exceeds the limit of %d for %s", n.ID, slotsOf(&n), limit.Addresses, instanceType)
	case len(n.HeldSix()) > limit.Addresses:
		return base.Bad("InvalidInterface.IpAddressLimitExceeded", "Interface %s has %d IPv6 addresses and prefixes, which exceeds the limit of %d for %s", n.ID, len(n.HeldSix()), limit.Addresses, instanceType)
	}
	return nil
}

// maxDevice is the largest device index.
const maxDevice = 127

// ErrInterfaceInUse is the answer to a request that gives an instance the interface of another one.
func ErrInterfaceInUse(id fsm.InterfaceID) error {
	return base.Bad("InvalidNetworkInterface.InUse", "Interface: [%s] in use.", id)
}

// DetachNetworkInterface takes an interface from its instance. A running guest is asked to release it.
func (s *Service) DetachNetworkInterface(ctx context.Context, c *principal.Caller, in *sdk.DetachNetworkInterfaceInput) (*sdk.DetachNetworkInterfaceOutput, error) {
	id := aws.ToString(in.AttachmentId)
	if id == "" {
		return nil, base.Missing("attachmentId")
	}
	var was fsm.Interface
	err := s.change(ctx, in.DryRun, func(d *fsm.Draft) error {
		n, err := attachmentNamed(d, c, id)
		if err != nil {
			return err
		}
		was = n
		i, _ := fsm.Instances.Read(d, n.Instance)
		force := aws.ToBool(in.Force)
		switch {
		case n.Device == 0:
			return base.Bad("OperationNotPermitted", "The network interface at device index 0 and networkCard index 0 cannot be detached.")
		case !i.Runs():
			n.Detach()
		case i.Hardware.E1000:
			return errNoHotPlug(i.ID)
		case n.State == fsm.Detaching && (n.Forced || !force):
			return nil // it is asked for already
		default:
			n.State, n.Forced = fsm.Detaching, force
		}
		fsm.Interfaces.Save(d, n.ID, n)
		return nil
	})
	if err != nil {
		return nil, err
	}
	s.Changed(ctx, c, "network interface detached", "interface", was.ID, "instance", was.Instance, "force", aws.ToBool(in.Force))
	return &sdk.DetachNetworkInterfaceOutput{}, nil
}

var attachmentID = regexp.MustCompile(`^eni-attach-([0-9a-f]{8}|[0-9a-f]{17})$`)

// attachmentNamed reads the interface that has an attachment. The interface or its instance is the caller's.
func attachmentNamed(d *fsm.Draft, c *principal.Caller, id string) (fsm.Interface, error) {
	if !attachmentID.MatchString(id) {
		return fsm.Interface{}, base.Bad("InvalidNetworkInterfaceAttachmentId.Malformed", "Invalid id: \"%s\" (expecting \"eni-attach-...\")", id)
	}
	for _, n := range fsm.Interfaces.By(d.View(), fsm.ByAccount, c.Account) {
		if n.Instance != "" && n.AttachmentID() == id {
			return owned(d, c, fsm.Interfaces, n.ID)
		}
	}
	for _, i := range fsm.Instances.By(d.View(), fsm.ByAccount, c.Account) {
		for _, n := range fsm.InterfacesOf(d.View(), i.ID) {
			if n.AttachmentID() == id {
				n, _ = fsm.Interfaces.Read(d, n.ID)
				return n, nil
			}
		}
	}
	return fsm.Interface{}, errNoAttachment(id)
}
