//go:build system

package test

import (
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/test/rig"
)

// reachByIPv6 gives the guests' VPC and subnet IPv6 ranges and the guests addresses. Their kernels learn the router from advertisements.
func reachByIPv6(t *testing.T, l *lab) {
	_, err := l.via(1).AssociateVpcCidrBlock(soon(t), &ec2.AssociateVpcCidrBlockInput{VpcId: &l.vpc, AmazonProvidedIpv6CidrBlock: aws.Bool(true)})
	must(t, err)
	vpcs, err := l.via(2).DescribeVpcs(soon(t), &ec2.DescribeVpcsInput{VpcIds: []string{l.vpc}})
	must(t, err)
	around := *vpcs.Vpcs[0].Ipv6CidrBlockAssociationSet[0].Ipv6CidrBlock
	a := l.describe(t, l.a.id)
	_, err = l.via(1).AssociateSubnetCidrBlock(soon(t), &ec2.AssociateSubnetCidrBlockInput{SubnetId: a.SubnetId, Ipv6CidrBlock: aws.String(around[:len(around)-len("/56")] + "/64")})
	must(t, err)
	addresses := map[string]string{}
	for _, id := range []string{l.a.id, l.b.id} {
		i := l.describe(t, id)
		out, err := l.via(3).AssignIpv6Addresses(soon(t), &ec2.AssignIpv6AddressesInput{NetworkInterfaceId: primary(i).NetworkInterfaceId, Ipv6AddressCount: aws.Int32(1)})
		must(t, err)
		addresses[id] = out.AssignedIpv6Addresses[0]
		dev := l.netDevice(t, id, *primary(i).MacAddress)
		l.waitSh(t, id, "a router", "ip -6 route show default | grep -q 'via fe80::1 dev "+dev+"'")
		l.on(t, id, "ip -6 addr add "+addresses[id]+"/128 dev "+dev)
	}
	l.waitSh(t, l.a.id, "an answer by IPv6", "ping -6 -c 1 -w 5 "+addresses[l.b.id])
	l.on(t, l.b.id, "ping -6 -c 3 -w 10 -s 1300 "+addresses[l.a.id])
	_, err = l.via(1).ModifyPrivateDnsNameOptions(soon(t), &ec2.ModifyPrivateDnsNameOptionsInput{InstanceId: &l.b.id, EnableResourceNameDnsAAAARecord: aws.Bool(true)})
	must(t, err)
	l.waitSh(t, l.a.id, "the name of "+l.b.id, "nslookup -type=AAAA "+l.b.id+"."+rig.Region+".compute.internal fd00:ec2::253 | grep "+addresses[l.b.id])
}

func primary(i types.Instance) types.InstanceNetworkInterface {
	for _, n := range i.NetworkInterfaces {
		if *n.Attachment.DeviceIndex == 0 {
			return n
		}
	}
	return types.InstanceNetworkInterface{}
}
