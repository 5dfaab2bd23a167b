package network

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/ec2/ec2test"
	"hive/fsm"
)

func (r *rig) sixPool(prefix, zone string) {
	r.T.Helper()
	r.decide(func(d *fsm.Draft) { fsm.AddressPools.Save(d, prefix, fsm.AddressPool{Range: prefix, Zone: zone}) })
}

func TestAVPCGetsAPublicIPv6RangeWhileAPoolHasOne(t *testing.T) {
	r := newRig(t)
	pool := netip.MustParsePrefix("2001:db8:1:200::/55")
	r.sixPool(pool.String(), "")
	seen := map[string]bool{}
	for range 2 {
		vpc := r.sixVPC("10.1.0.0/16")
		got := vpc.Ipv6CidrBlockAssociationSet[0]
		cidr, err := netip.ParsePrefix(*got.Ipv6CidrBlock)
		if err != nil || cidr.Bits() != 56 || !pool.Contains(cidr.Addr()) || seen[cidr.String()] || got.Ipv6AddressAttribute != types.Ipv6AddressAttributePublic {
			t.Errorf("%s (%s), %v", cidr, got.Ipv6AddressAttribute, err)
		}
		seen[cidr.String()] = true
	}
	last := r.sixVPC("10.1.0.0/16")
	if got := last.Ipv6CidrBlockAssociationSet[0]; !strings.HasPrefix(*got.Ipv6CidrBlock, "fd") || got.Ipv6AddressAttribute != types.Ipv6AddressAttributePrivate {
		t.Errorf("without a free range: %+v", got)
	}
	for _, vpc := range r.vpcsWith("ipv6-cidr-block-association.ipv6-pool", "Amazon") {
		if *vpc.VpcId == *last.VpcId {
			continue
		}
		if _, err := r.Client.DeleteVpc(t.Context(), &sdk.DeleteVpcInput{VpcId: vpc.VpcId}); err != nil {
			t.Fatal(err)
		}
		if got := *r.sixVPC("10.1.0.0/16").Ipv6CidrBlockAssociationSet[0].Ipv6CidrBlock; !seen[got] {
			t.Errorf("the range of a deleted VPC is not given again, but %s", got)
		}
		break
	}
	if got, err := r.Client.AllocateAddress(t.Context(), &sdk.AllocateAddressInput{}); err == nil {
		t.Errorf("an Elastic IP address of a pool for IPv6: %+v", got)
	}
}

func TestAPoolForOneZoneServesItsSubnetsAlone(t *testing.T) {
	r := newRig(t)
	here, there := ec2test.Region+"a", ec2test.Region+"b"
	r.sixPool("2001:db8:1:100::/60", here)
	if got := *r.sixVPC("10.1.0.0/16").Ipv6CidrBlockAssociationSet[0].Ipv6CidrBlock; !strings.HasPrefix(got, "fd") {
		t.Errorf("the region has %s of a pool for one zone", got)
	}
	in := &sdk.CreateVpcInput{CidrBlock: aws.String("10.1.0.0/16"), AmazonProvidedIpv6CidrBlock: aws.Bool(true), Ipv6CidrBlockNetworkBorderGroup: &here}
	out, err := r.Client.CreateVpc(t.Context(), in)
	if err != nil {
		t.Fatal(err)
	}
	if got := out.Vpc.Ipv6CidrBlockAssociationSet[0]; *got.Ipv6CidrBlock != "2001:db8:1:100::/60" || *got.NetworkBorderGroup != here {
		t.Errorf("%s in %s", *got.Ipv6CidrBlock, *got.NetworkBorderGroup)
	}
	_, err = r.Client.CreateVpc(t.Context(), in)
	ec2test.WantCode(t, err, "InsufficientAddressCapacity")
	in.Ipv6CidrBlockNetworkBorderGroup = &there
	_, err = r.Client.CreateVpc(t.Context(), in)
	ec2test.WantCode(t, err, "InvalidParameterValue")
	subnet := &sdk.CreateSubnetInput{VpcId: out.Vpc.VpcId, CidrBlock: aws.String("10.1.0.0/24"), Ipv6CidrBlock: aws.String("2001:db8:1:103::/64"), AvailabilityZone: &there}
	_, err = r.Client.CreateSubnet(t.Context(), subnet)
	ec2test.WantCode(t, err, "InvalidParameterValue")
	subnet.AvailabilityZone = &here
	made, err := r.Client.CreateSubnet(t.Context(), subnet)
	if err != nil {
		t.Fatal(err)
	}
	if got := made.Subnet.Ipv6CidrBlockAssociationSet[0]; got.Ipv6AddressAttribute != types.Ipv6AddressAttributePublic {
		t.Errorf("%+v", got)
	}
}
