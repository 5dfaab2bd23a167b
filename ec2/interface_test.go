package ec2

import (
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/ec2/base"
	"hive/ec2/ec2test"
	"hive/fsm"
)

func TestAnInstanceTakesAnExistingInterfaceAndLeavesIt(t *testing.T) {
	r := newRig(t)
	ctx := t.Context()
	ami := r.Image()
	if err := r.service.EnsureDefaultVPC(ctx, ec2test.AliceID); err != nil {
		t.Fatal(err)
	}
	subnets, err := r.Client.DescribeSubnets(ctx, &sdk.DescribeSubnetsInput{})
	if err != nil {
		t.Fatal(err)
	}
	made, err := r.Client.CreateNetworkInterface(ctx, &sdk.CreateNetworkInterfaceInput{SubnetId: subnets.Subnets[0].SubnetId, SecondaryPrivateIpAddressCount: aws.Int32(1)})
	if err != nil {
		t.Fatal(err)
	}
	nic := made.NetworkInterface
	launch := &sdk.RunInstancesInput{
		ImageId: &ami, InstanceType: "t3.nano", MinCount: aws.Int32(1), MaxCount: aws.Int32(1),
		NetworkInterfaces: []types.InstanceNetworkInterfaceSpecification{{DeviceIndex: aws.Int32(0), NetworkInterfaceId: nic.NetworkInterfaceId}},
	}
	out, err := r.Client.RunInstances(ctx, launch)
	if err != nil {
		t.Fatal(err)
	}
	i := out.Instances[0]
	if has := i.NetworkInterfaces[0]; *has.NetworkInterfaceId != *nic.NetworkInterfaceId || *i.PrivateIpAddress != *nic.PrivateIpAddress ||
		len(has.PrivateIpAddresses) != 2 || *has.Attachment.DeleteOnTermination || *i.SubnetId != *nic.SubnetId {
		t.Errorf("%+v", i)
	}
	launch.ClientToken = nil // the SDK has added one
	_, err = r.Client.RunInstances(ctx, launch)
	ec2test.WantCode(t, err, "InvalidNetworkInterface.InUse")
	_, err = r.Client.DeleteNetworkInterface(ctx, &sdk.DeleteNetworkInterfaceInput{NetworkInterfaceId: nic.NetworkInterfaceId})
	ec2test.WantAnswer(t, "while it is attached", err, "InvalidParameterValue", "Network interface '"+*nic.NetworkInterfaceId+"' is currently in use.")

	group, err := r.Client.CreateSecurityGroup(ctx, &sdk.CreateSecurityGroupInput{GroupName: aws.String("web"), Description: aws.String("web")})
	if err != nil {
		t.Fatal(err)
	}
	for _, change := range []*sdk.ModifyInstanceAttributeInput{{Groups: []string{*group.GroupId}}, {SourceDestCheck: base.Truth(false)}} {
		change.InstanceId = i.InstanceId
		if _, err := r.Client.ModifyInstanceAttribute(ctx, change); err != nil {
			t.Fatal(err)
		}
	}
	now, err := r.Client.DescribeInstances(ctx, &sdk.DescribeInstancesInput{InstanceIds: []string{*i.InstanceId}})
	if err != nil {
		t.Fatal(err)
	}
	if x := now.Reservations[0].Instances[0]; len(x.SecurityGroups) != 1 || *x.SecurityGroups[0].GroupId != *group.GroupId || *x.SourceDestCheck {
		t.Errorf("%+v", x)
	}

	if _, err := r.Client.TerminateInstances(ctx, &sdk.TerminateInstancesInput{InstanceIds: []string{*i.InstanceId}}); err != nil {
		t.Fatal(err)
	}
	r.Observe(*i.InstanceId, fsm.InstanceTerminated)
	left, err := r.Client.DescribeNetworkInterfaces(ctx, &sdk.DescribeNetworkInterfacesInput{NetworkInterfaceIds: []string{*nic.NetworkInterfaceId}})
	if err != nil || left.NetworkInterfaces[0].Status != types.NetworkInterfaceStatusAvailable || left.NetworkInterfaces[0].Attachment != nil {
		t.Errorf("%+v, %v", left, err)
	}
}
