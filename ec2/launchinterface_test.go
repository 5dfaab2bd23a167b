package ec2

import (
	"slices"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/ec2/ec2test"
	"hive/fsm"
)

// twoVPCs returns a subnet of the default VPC and one of another VPC in the same zone.
func (r *rig) twoVPCs() (home, other string) {
	r.T.Helper()
	ctx := r.T.Context()
	if err := r.service.EnsureDefaultVPC(ctx, ec2test.AliceID); err != nil {
		r.T.Fatal(err)
	}
	subnets, err := r.Client.DescribeSubnets(ctx, &sdk.DescribeSubnetsInput{Filters: []types.Filter{{Name: aws.String("availability-zone"), Values: []string{"us-test-1a"}}}})
	if err != nil {
		r.T.Fatal(err)
	}
	vpc, err := r.Client.CreateVpc(ctx, &sdk.CreateVpcInput{CidrBlock: aws.String("10.1.0.0/16")})
	if err != nil {
		r.T.Fatal(err)
	}
	made, err := r.Client.CreateSubnet(ctx, &sdk.CreateSubnetInput{VpcId: vpc.Vpc.VpcId, CidrBlock: aws.String("10.1.1.0/24"), AvailabilityZone: aws.String("us-test-1a")})
	if err != nil {
		r.T.Fatal(err)
	}
	return *subnets.Subnets[0].SubnetId, *made.Subnet.SubnetId
}

func (r *rig) nic(subnet string) types.NetworkInterface {
	r.T.Helper()
	out, err := r.Client.CreateNetworkInterface(r.T.Context(), &sdk.CreateNetworkInterfaceInput{SubnetId: &subnet})
	if err != nil {
		r.T.Fatal(err)
	}
	return *out.NetworkInterface
}

func (r *rig) nics(instance string) (ids []string) {
	r.View(func(v *fsm.View) {
		for _, n := range fsm.InterfacesOf(v, fsm.InstanceID(instance)) {
			ids = append(ids, string(n.ID))
		}
	})
	return ids
}

func device(index int32, change func(*types.InstanceNetworkInterfaceSpecification)) types.InstanceNetworkInterfaceSpecification {
	n := types.InstanceNetworkInterfaceSpecification{DeviceIndex: &index}
	if change != nil {
		change(&n)
	}
	return n
}

func TestInstancesAreLaunchedWithSeveralInterfaces(t *testing.T) {
	r := newRig(t)
	ctx := t.Context()
	ami := r.Image()
	home, other := r.twoVPCs()
	own := r.nic(other)
	in := ec2test.LaunchInput(ami, "t3.small", 1, 1)
	in.NetworkInterfaces = []types.InstanceNetworkInterfaceSpecification{
		device(2, func(n *types.InstanceNetworkInterfaceSpecification) { n.NetworkInterfaceId = own.NetworkInterfaceId }),
		device(1, func(n *types.InstanceNetworkInterfaceSpecification) {
			n.SubnetId, n.Description, n.SecondaryPrivateIpAddressCount, n.DeleteOnTermination = &other, aws.String("storage"), aws.Int32(1), aws.Bool(false)
		}),
		device(0, func(n *types.InstanceNetworkInterfaceSpecification) {
			n.SubnetId, n.SecondaryPrivateIpAddressCount, n.Description = &home, aws.Int32(2), aws.String("first")
		}),
	}
	out, err := r.Client.RunInstances(ctx, in)
	if err != nil {
		t.Fatal(err)
	}
	i := out.Instances[0]
	if len(i.NetworkInterfaces) != 3 || *i.SubnetId != home {
		t.Fatalf("%+v", i)
	}
	for n, want := range []struct {
		subnet, about string
		addresses     int
		goes          bool
	}{{home, "first", 3, true}, {other, "storage", 2, false}, {other, "", 1, false}} {
		x := i.NetworkInterfaces[n]
		if int(*x.Attachment.DeviceIndex) != n || *x.SubnetId != want.subnet || *x.Description != want.about || len(x.PrivateIpAddresses) != want.addresses ||
			*x.Attachment.DeleteOnTermination != want.goes || len(x.Groups) != 1 {
			t.Errorf("interface %d: %+v", n, x)
		}
	}
	if *i.NetworkInterfaces[2].NetworkInterfaceId != *own.NetworkInterfaceId {
		t.Errorf("%+v", i.NetworkInterfaces[2])
	}
	found, err := r.Client.DescribeInstances(ctx, &sdk.DescribeInstancesInput{Filters: []types.Filter{
		{Name: aws.String("network-interface.subnet-id"), Values: []string{other}}, {Name: aws.String("network-interface.attachment.device-index"), Values: []string{"2"}},
	}})
	if err != nil || len(found.Reservations) != 1 {
		t.Errorf("%+v, %v", found, err)
	}
	r.Observe(*i.InstanceId, fsm.InstanceRunning)
	if _, err := r.Client.TerminateInstances(ctx, &sdk.TerminateInstancesInput{InstanceIds: []string{*i.InstanceId}}); err != nil {
		t.Fatal(err)
	}
	r.Observe(*i.InstanceId, fsm.InstanceTerminated)
	left, err := r.Client.DescribeNetworkInterfaces(ctx, &sdk.DescribeNetworkInterfacesInput{})
	if err != nil || len(left.NetworkInterfaces) != 2 || left.NetworkInterfaces[0].Status != types.NetworkInterfaceStatusAvailable {
		t.Errorf("after the termination: %+v, %v", left, err)
	}
}

func TestEachOfManyInstancesGetsItsInterfaces(t *testing.T) {
	r := newRig(t)
	ami := r.Image()
	in := ec2test.LaunchInput(ami, "t3.nano", 2, 2)
	in.NetworkInterfaces = []types.InstanceNetworkInterfaceSpecification{device(0, nil), device(1, nil)}
	out, err := r.Client.RunInstances(t.Context(), in)
	if err != nil {
		t.Fatal(err)
	}
	var addresses []string
	for _, i := range out.Instances {
		for _, n := range i.NetworkInterfaces {
			addresses = append(addresses, *n.SubnetId+*n.PrivateIpAddress)
		}
	}
	slices.Sort(addresses)
	if len(slices.Compact(addresses)) != 4 {
		t.Errorf("%v", addresses)
	}
}

func TestLaunchesWithImpossibleInterfacesAreRefused(t *testing.T) {
	r := newRig(t)
	ami := r.Image()
	home, _ := r.twoVPCs()
	own := r.nic(home)
	far, err := r.Client.DescribeSubnets(t.Context(), &sdk.DescribeSubnetsInput{Filters: []types.Filter{{Name: aws.String("availability-zone"), Values: []string{"us-test-1b"}}}})
	if err != nil {
		t.Fatal(err)
	}
	existing := func(n *types.InstanceNetworkInterfaceSpecification) { n.NetworkInterfaceId = own.NetworkInterfaceId }
	at := func(subnet *string) func(*types.InstanceNetworkInterfaceSpecification) {
		return func(n *types.InstanceNetworkInterfaceSpecification) { n.SubnetId = subnet }
	}
	for _, x := range []struct {
		name, code string
		count      int32
		nics       []types.InstanceNetworkInterfaceSpecification
	}{
		{"no primary interface", "InvalidParameterValue", 1, []types.InstanceNetworkInterfaceSpecification{device(1, nil)}},
		{"an index twice", "InvalidParameterValue", 1, []types.InstanceNetworkInterfaceSpecification{device(0, nil), device(1, nil), device(1, nil)}},
		{"more than the type can have", "AttachmentLimitExceeded", 1, []types.InstanceNetworkInterfaceSpecification{device(0, nil), device(1, nil), device(2, nil)}},
		{"one interface for two instances", "InvalidParameterCombination", 2, []types.InstanceNetworkInterfaceSpecification{device(0, nil), device(1, existing)}},
		{"one interface twice", "InvalidNetworkInterface.InUse", 1, []types.InstanceNetworkInterfaceSpecification{device(0, existing), device(1, existing)}},
		{"two zones", "InvalidParameterCombination", 1, []types.InstanceNetworkInterfaceSpecification{device(0, at(&home)), device(1, at(far.Subnets[0].SubnetId))}},
		{"too many addresses", "InvalidInterface.IpAddressLimitExceeded", 1, []types.InstanceNetworkInterfaceSpecification{device(0, func(n *types.InstanceNetworkInterfaceSpecification) {
			n.SecondaryPrivateIpAddressCount = aws.Int32(2)
		})}},
	} {
		in := ec2test.LaunchInput(ami, "t3.nano", x.count, x.count)
		in.NetworkInterfaces = x.nics
		t.Log(x.name)
		_, err := r.Client.RunInstances(t.Context(), in)
		ec2test.WantCode(t, err, x.code)
	}
}

func TestInterfacesAreAttachedAndDetached(t *testing.T) {
	r := newRig(t)
	ctx := t.Context()
	ami := r.Image()
	home, other := r.twoVPCs()
	in := ec2test.LaunchInput(ami, "t3.nano", 1, 1)
	in.SubnetId = &home
	out, err := r.Client.RunInstances(ctx, in)
	if err != nil {
		t.Fatal(err)
	}
	id, one, two := out.Instances[0].InstanceId, r.nic(other), r.nic(home)
	attach := func(n types.NetworkInterface, index int32) (*sdk.AttachNetworkInterfaceOutput, error) {
		return r.Client.AttachNetworkInterface(ctx, &sdk.AttachNetworkInterfaceInput{InstanceId: id, NetworkInterfaceId: n.NetworkInterfaceId, DeviceIndex: &index})
	}
	state := func(n types.NetworkInterface) string {
		now, err := r.Client.DescribeNetworkInterfaces(ctx, &sdk.DescribeNetworkInterfacesInput{NetworkInterfaceIds: []string{*n.NetworkInterfaceId}})
		if err != nil {
			t.Fatal(err)
		}
		if a := now.NetworkInterfaces[0].Attachment; a != nil {
			return string(a.Status)
		}
		return string(now.NetworkInterfaces[0].Status)
	}
	_, err = attach(one, 1)
	ec2test.WantCode(t, err, "IncorrectState") // it is pending
	r.Observe(*id, fsm.InstanceRunning)
	_, err = attach(one, 0)
	ec2test.WantAnswer(t, "the primary interface's index", err, "InvalidParameterValue", "Instance '"+*id+"' already has an interface attached at device index '0'.")
	tie, err := attach(one, 1)
	if err != nil || state(one) != "attaching" {
		t.Fatalf("%s, %v", state(one), err)
	}
	_, err = attach(two, 2)
	ec2test.WantAnswer(t, "a third interface", err, "AttachmentLimitExceeded", "Interface count 3 exceeds the limit for t3.nano")
	_, err = attach(one, 2)
	ec2test.WantCode(t, err, "InvalidNetworkInterface.InUse")
	r.settleInterface(one, *tie.AttachmentId, fsm.Attaching) // as the instance's node does
	if state(one) != "attached" || len(r.nics(*id)) != 2 {
		t.Errorf("%s, %v", state(one), r.nics(*id))
	}
	_, err = r.Client.AssignPrivateIpAddresses(ctx, &sdk.AssignPrivateIpAddressesInput{NetworkInterfaceId: one.NetworkInterfaceId, SecondaryPrivateIpAddressCount: aws.Int32(2)})
	ec2test.WantCode(t, err, "PrivateIpAddressLimitExceeded")

	detach := func(attachment *string, force bool) error {
		_, err := r.Client.DetachNetworkInterface(ctx, &sdk.DetachNetworkInterfaceInput{AttachmentId: attachment, Force: &force})
		return err
	}
	ec2test.WantCode(t, detach(out.Instances[0].NetworkInterfaces[0].Attachment.AttachmentId, false), "OperationNotPermitted")
	ec2test.WantCode(t, detach(aws.String("eni-attach-01234567"), false), "InvalidAttachmentID.NotFound")
	ec2test.WantCode(t, detach(aws.String("eni-01234567"), false), "InvalidNetworkInterfaceAttachmentId.Malformed")
	for _, force := range []bool{false, true, false} {
		if err := detach(tie.AttachmentId, force); err != nil || state(one) != "detaching" {
			t.Errorf("%s, %v", state(one), err)
		}
	}
	r.View(func(v *fsm.View) {
		if n, _ := fsm.Interfaces.Get(v, fsm.InterfaceID(*one.NetworkInterfaceId)); !n.Forced {
			t.Errorf("%+v", n)
		}
	})
	r.settleInterface(one, *tie.AttachmentId, fsm.Detaching)
	if state(one) != "available" {
		t.Error(state(one))
	}

	if _, err := r.Client.StopInstances(ctx, &sdk.StopInstancesInput{InstanceIds: []string{*id}}); err != nil {
		t.Fatal(err)
	}
	r.Observe(*id, fsm.InstanceStopped)
	if tie, err = attach(two, 1); err != nil || state(two) != "attached" {
		t.Fatalf("to a stopped instance: %s, %v", state(two), err)
	}
	if err := detach(tie.AttachmentId, false); err != nil || state(two) != "available" {
		t.Errorf("from a stopped instance: %s, %v", state(two), err)
	}
}

// settleInterface records that the guest has got or released an interface.
func (r *rig) settleInterface(n types.NetworkInterface, attachment, state string) {
	r.T.Helper()
	var cmd fsm.Command
	r.View(func(v *fsm.View) {
		cmd = fsm.SettleAttachment(v, fsm.InterfaceID(*n.NetworkInterfaceId), attachment, state)
	})
	r.Must(cmd)
}
