package ec2

import (
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/ec2/ec2test"
)

// sixSubnet returns a subnet with an IPv6 range, and that range without "::/64".
func (r *rig) sixSubnet(assign bool) (id, start string) {
	r.T.Helper()
	ctx := r.T.Context()
	vpc, err := r.Client.CreateVpc(ctx, &sdk.CreateVpcInput{CidrBlock: aws.String("10.1.0.0/16"), AmazonProvidedIpv6CidrBlock: aws.Bool(true)})
	if err != nil {
		r.T.Fatal(err)
	}
	start = strings.TrimSuffix(*vpc.Vpc.Ipv6CidrBlockAssociationSet[0].Ipv6CidrBlock, "::/56") + ":1"
	subnet, err := r.Client.CreateSubnet(ctx, &sdk.CreateSubnetInput{VpcId: vpc.Vpc.VpcId, CidrBlock: aws.String("10.1.1.0/24"), Ipv6CidrBlock: aws.String(start + "::/64")})
	if err != nil {
		r.T.Fatal(err)
	}
	_, err = r.Client.ModifySubnetAttribute(ctx, &sdk.ModifySubnetAttributeInput{SubnetId: subnet.Subnet.SubnetId, AssignIpv6AddressOnCreation: &types.AttributeBooleanValue{Value: &assign}})
	if err != nil {
		r.T.Fatal(err)
	}
	return *subnet.Subnet.SubnetId, start
}

func TestInstancesAreLaunchedWithIPv6Addresses(t *testing.T) {
	r := newRig(t)
	ami := r.Image()
	plain, start := r.sixSubnet(false)
	assigning, _ := r.sixSubnet(true)
	fixed := []types.InstanceIpv6Address{{Ipv6Address: aws.String(start + "::beef")}}
	for name, x := range map[string]struct {
		n, want int32 // instances, and addresses of each
		change  func(*sdk.RunInstancesInput)
		code    string
	}{
		"nothing asked":            {1, 0, func(in *sdk.RunInstancesInput) { in.SubnetId = &plain }, ""},
		"the subnet assigns":       {2, 1, func(in *sdk.RunInstancesInput) { in.SubnetId = &assigning }, ""},
		"none, though it assigns":  {1, 0, func(in *sdk.RunInstancesInput) { in.SubnetId, in.Ipv6AddressCount = &assigning, aws.Int32(0) }, ""},
		"a number":                 {2, 2, func(in *sdk.RunInstancesInput) { in.SubnetId, in.Ipv6AddressCount = &plain, aws.Int32(2) }, ""},
		"an address":               {1, 1, func(in *sdk.RunInstancesInput) { in.SubnetId, in.Ipv6Addresses = &plain, fixed }, ""},
		"an address for two":       {2, 0, func(in *sdk.RunInstancesInput) { in.SubnetId, in.Ipv6Addresses = &plain, fixed }, "InvalidParameterCombination"},
		"more than the type can":   {1, 0, func(in *sdk.RunInstancesInput) { in.SubnetId, in.Ipv6AddressCount = &plain, aws.Int32(3) }, "InvalidInterface.IpAddressLimitExceeded"},
		"a subnet without a range": {1, 0, func(in *sdk.RunInstancesInput) { in.Ipv6AddressCount = aws.Int32(1) }, "InvalidParameterValue"},
		"of interfaces, and besides": {1, 0, func(in *sdk.RunInstancesInput) {
			in.Ipv6AddressCount, in.NetworkInterfaces = aws.Int32(1), []types.InstanceNetworkInterfaceSpecification{device(0, nil)}
		}, "InvalidParameterCombination"},
	} {
		in := ec2test.LaunchInput(ami, "t3.nano", x.n, x.n)
		x.change(in)
		out, err := r.Client.RunInstances(t.Context(), in)
		if ec2test.WantCode(t, err, x.code); err != nil {
			continue
		}
		seen := map[string]bool{}
		for _, i := range out.Instances {
			nic := i.NetworkInterfaces[0]
			if int32(len(nic.Ipv6Addresses)) != x.want || x.want > 0 && *i.Ipv6Address != *nic.Ipv6Addresses[0].Ipv6Address {
				t.Errorf("%s: %s has %+v", name, aws.ToString(i.Ipv6Address), nic.Ipv6Addresses)
			}
			for _, a := range nic.Ipv6Addresses {
				seen[*a.Ipv6Address] = true
			}
		}
		if int32(len(seen)) != x.n*x.want {
			t.Errorf("%s: two interfaces have the same address: %v", name, seen)
		}
	}
}

func TestInterfacesOfALaunchHaveIPv6AddressesAndPrefixes(t *testing.T) {
	r := newRig(t)
	ami := r.Image()
	subnet, start := r.sixSubnet(true)
	nics := []types.LaunchTemplateInstanceNetworkInterfaceSpecificationRequest{
		{DeviceIndex: aws.Int32(0), SubnetId: &subnet, PrimaryIpv6: aws.Bool(true), Ipv6Addresses: []types.InstanceIpv6AddressRequest{{Ipv6Address: aws.String(start + "::10")}}},
		{DeviceIndex: aws.Int32(1), SubnetId: &subnet, Ipv6AddressCount: aws.Int32(1), Ipv6Prefixes: []types.Ipv6PrefixSpecificationRequest{{Ipv6Prefix: aws.String(start + ":7::/80")}}},
	}
	template := r.template("six", types.RequestLaunchTemplateData{InstanceType: "t3.nano", NetworkInterfaces: nics})
	in := ec2test.LaunchInput(ami, "t3.nano", 1, 1)
	in.LaunchTemplate = &types.LaunchTemplateSpecification{LaunchTemplateId: &template}
	out, err := r.Client.RunInstances(t.Context(), in)
	if err != nil {
		t.Fatal(err)
	}
	i := out.Instances[0]
	first, second := i.NetworkInterfaces[0], i.NetworkInterfaces[1]
	if *i.Ipv6Address != start+"::10" || !*first.Ipv6Addresses[0].IsPrimaryIpv6 || len(second.Ipv6Addresses) != 1 || *second.Ipv6Prefixes[0].Ipv6Prefix != start+":7::/80" {
		t.Errorf("%+v, %+v", first, second)
	}
	for filter, value := range map[string]string{
		"ipv6-address": start + "::10", "network-interface.ipv6-addresses.ipv6-address": *second.Ipv6Addresses[0].Ipv6Address,
		"network-interface.ipv6-addresses.is-primary-ipv6": "true", "network-interface.ipv6-prefixes.ipv6-prefix": start + ":7::/80",
	} {
		found, err := r.Client.DescribeInstances(t.Context(), &sdk.DescribeInstancesInput{Filters: []types.Filter{{Name: &filter, Values: []string{value}}}})
		if err != nil || len(found.Reservations) != 1 {
			t.Errorf("by %s: %+v, %v", filter, found, err)
		}
	}
	data, err := r.Client.GetLaunchTemplateData(t.Context(), &sdk.GetLaunchTemplateDataInput{InstanceId: i.InstanceId})
	if err != nil || aws.ToInt32(data.LaunchTemplateData.NetworkInterfaces[0].Ipv6AddressCount) != 1 {
		t.Errorf("%+v, %v", data, err)
	}
}
