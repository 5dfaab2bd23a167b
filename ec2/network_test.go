package ec2

import (
	"net/netip"
	"testing"

	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/ec2/base"
	"hive/ec2/ec2test"
)

func TestAnInstanceHasTheAddressThatWasAskedFor(t *testing.T) {
	r := newRig(t)
	ctx, ami := t.Context(), r.Image()
	r.run(ami, "t3.nano", 1)
	subnets, err := r.Client.DescribeSubnets(ctx, &sdk.DescribeSubnetsInput{Filters: []types.Filter{{Name: str("availability-zone"), Values: []string{"us-test-1b"}}}})
	if err != nil {
		t.Fatal(err)
	}
	subnet := subnets.Subnets[0]
	base := netip.MustParsePrefix(*subnet.CidrBlock).Addr()
	for range 9 {
		base = base.Next()
	}
	in := ec2test.LaunchInput(ami, "t3.nano", 1, 1)
	in.NetworkInterfaces = []types.InstanceNetworkInterfaceSpecification{{DeviceIndex: new(int32), SubnetId: subnet.SubnetId, PrivateIpAddress: str(base.String())}}
	out, err := r.Client.RunInstances(ctx, in)
	if err != nil || *out.Instances[0].PrivateIpAddress != base.String() || *out.Instances[0].SubnetId != *subnet.SubnetId {
		t.Fatalf("%v, %v", out, err)
	}
	in.ClientToken = nil // the SDK has filled in one of its own
	_, err = r.Client.RunInstances(ctx, in)
	ec2test.WantCode(t, err, "InvalidIPAddress.InUse")
	in.ClientToken = nil
	in.NetworkInterfaces[0].PrivateIpAddress = str(netip.MustParsePrefix(*subnet.CidrBlock).Addr().Next().String())
	_, err = r.Client.RunInstances(ctx, in)
	ec2test.WantCode(t, err, "InvalidParameterValue")
	id := *out.Instances[0].InstanceId
	nics, err := r.Client.DescribeNetworkInterfaces(ctx, &sdk.DescribeNetworkInterfacesInput{
		Filters: []types.Filter{{Name: str("attachment.instance-id"), Values: []string{id}}},
	})
	if err != nil || len(nics.NetworkInterfaces) != 1 || *nics.NetworkInterfaces[0].PrivateIpAddress != base.String() ||
		*nics.NetworkInterfaces[0].AvailabilityZone != "us-test-1b" {
		t.Errorf("%v, %v", nics, err)
	}
}

func TestZonesAndRegionsAreTheClusters(t *testing.T) {
	r := newRig(t)
	ctx := t.Context()
	r.Kill(2)
	zones, err := r.Client.DescribeAvailabilityZones(ctx, &sdk.DescribeAvailabilityZonesInput{})
	if err != nil || len(zones.AvailabilityZones) != 2 {
		t.Fatalf("%v, %v", zones, err)
	}
	a, b := zones.AvailabilityZones[0], zones.AvailabilityZones[1]
	if *a.ZoneName != "us-test-1a" || *a.GroupName != "us-test-1-zg-1" || *a.ZoneId != "us-test-1-az1" || a.State != "available" || *b.ZoneId != "us-test-1-az2" || b.State != "unavailable" {
		t.Errorf("zones %+v %+v", a, b)
	}
	_, err = r.Client.DescribeAvailabilityZones(ctx, &sdk.DescribeAvailabilityZonesInput{ZoneNames: []string{"us-test-1x"}})
	ec2test.WantCode(t, err, "InvalidParameterValue")
	regions, err := r.Client.DescribeRegions(ctx, &sdk.DescribeRegionsInput{})
	if err != nil || len(regions.Regions) != 1 || *regions.Regions[0].RegionName != ec2test.Region {
		t.Errorf("%v, %v", regions, err)
	}
}

func TestTypesAreOnOfferWhereANodeCanRunThem(t *testing.T) {
	r := newRig(t)
	ctx := t.Context()
	all, err := r.Client.DescribeInstanceTypes(ctx, &sdk.DescribeInstanceTypesInput{})
	if err != nil {
		t.Fatal(err)
	}
	for _, x := range all.InstanceTypes {
		if x.ProcessorInfo.SupportedArchitectures[0] != base.ArchX86 {
			t.Errorf("%s of %v on nodes that run x86_64 alone", x.InstanceType, x.ProcessorInfo.SupportedArchitectures)
		}
	}
	one, err := r.Client.DescribeInstanceTypes(ctx, &sdk.DescribeInstanceTypesInput{InstanceTypes: []types.InstanceType{"m5.4xlarge"}})
	if err != nil || *one.InstanceTypes[0].VCpuInfo.DefaultVCpus != 16 || *one.InstanceTypes[0].MemoryInfo.SizeInMiB != 65536 {
		t.Errorf("%v, %v", one, err)
	}
	_, err = r.Client.DescribeInstanceTypes(ctx, &sdk.DescribeInstanceTypesInput{InstanceTypes: []types.InstanceType{"t3.micro", "t9.x"}})
	ec2test.WantCode(t, err, "InvalidInstanceType")
	offers, err := r.Client.DescribeInstanceTypeOfferings(ctx, &sdk.DescribeInstanceTypeOfferingsInput{
		LocationType: types.LocationTypeAvailabilityZone, Filters: []types.Filter{{Name: str("instance-type"), Values: []string{"t3.*"}}},
	})
	if err != nil || len(offers.InstanceTypeOfferings) != 10 { // nano to large in two zones
		t.Errorf("%d offerings, %v", len(offers.InstanceTypeOfferings), err)
	}
}
