package network

import (
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"

	"hive/ec2/ec2test"
	"hive/fsm"
)

func TestInterfacesOfABridgedSubnetStayInTheOperatorsRange(t *testing.T) {
	r, ctx := newRig(t), t.Context()
	subnet := r.subnet(r.vpc("10.1.0.0/16"), "10.1.1.0/24")
	var bridge fsm.Command
	r.View(func(v *fsm.View) {
		d := fsm.NewDraft(v)
		x, _ := fsm.Subnets.Read(d, fsm.SubnetID(subnet))
		x.Bridge = &fsm.Bridge{Link: "eth0", Range: "10.1.1.96-10.1.1.96"}
		fsm.Subnets.Save(d, x.ID, x)
		bridge = d.Command()
	})
	r.Must(bridge)
	described, err := r.Client.DescribeSubnets(ctx, &sdk.DescribeSubnetsInput{SubnetIds: []string{subnet}})
	if r.NoError(err); *described.Subnets[0].AvailableIpAddressCount != 1 {
		t.Errorf("%d addresses are available", *described.Subnets[0].AvailableIpAddressCount)
	}
	n := r.nic(&sdk.CreateNetworkInterfaceInput{SubnetId: &subnet})
	if *n.PrivateIpAddress != "10.1.1.96" {
		t.Errorf("the interface has %s", *n.PrivateIpAddress)
	}
	_, err = r.Client.CreateNetworkInterface(ctx,
		&sdk.CreateNetworkInterfaceInput{SubnetId: &subnet, PrivateIpAddress: aws.String("10.1.1.254")})
	ec2test.WantCode(t, err, "InvalidParameterValue")
	for in, code := range map[*sdk.AssignPrivateIpAddressesInput]string{
		{PrivateIpAddresses: []string{"10.1.1.97"}}:    "InvalidParameterValue",
		{Ipv4Prefixes: []string{"10.1.1.16/28"}}:       "InvalidParameterValue",
		{SecondaryPrivateIpAddressCount: aws.Int32(1)}: "InsufficientFreeAddressesInSubnet",
		{Ipv4PrefixCount: aws.Int32(1)}:                "InsufficientCidrBlocks",
	} {
		in.NetworkInterfaceId = n.NetworkInterfaceId
		_, err := r.Client.AssignPrivateIpAddresses(ctx, in)
		ec2test.WantCode(t, err, code)
	}
}
