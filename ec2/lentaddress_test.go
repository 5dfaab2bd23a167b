package ec2

import (
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/ec2/ec2test"
	"hive/fsm"
)

func (r *rig) pool(p fsm.AddressPool) {
	r.T.Helper()
	r.View(func(v *fsm.View) {
		d := fsm.NewDraft(v)
		fsm.AddressPools.Save(d, p.Range, p)
		r.Must(d.Command())
	})
}

func (r *rig) instance(id string) types.Instance {
	r.T.Helper()
	out, err := r.Client.DescribeInstances(r.T.Context(), &sdk.DescribeInstancesInput{InstanceIds: []string{id}})
	if err != nil {
		r.T.Fatal(err)
	}
	return out.Reservations[0].Instances[0]
}

func (r *rig) stop(id string) {
	r.T.Helper()
	if _, err := r.Client.StopInstances(r.T.Context(), &sdk.StopInstancesInput{InstanceIds: []string{id}}); err != nil {
		r.T.Fatal(err)
	}
	r.Observe(id, fsm.InstanceStopped)
}

func (r *rig) startAgain(id string) {
	r.T.Helper()
	if _, err := r.Client.StartInstances(r.T.Context(), &sdk.StartInstancesInput{InstanceIds: []string{id}}); err != nil {
		r.T.Fatal(err)
	}
	r.Observe(id, fsm.InstanceRunning)
}

func askedPublic(ami string, public bool) *sdk.RunInstancesInput {
	in := ec2test.LaunchInput(ami, "t3.nano", 1, 1)
	in.NetworkInterfaces = []types.InstanceNetworkInterfaceSpecification{{DeviceIndex: aws.Int32(0), AssociatePublicIpAddress: &public}}
	return in
}

func TestAnInstanceHasAPublicAddressWhileItRuns(t *testing.T) {
	r := newRig(t)
	ctx := t.Context()
	ami := r.Image()
	before := r.run(ami, "t3.nano", 1)[0] // there is no pool yet
	r.Observe(before, fsm.InstanceRunning)
	if i := r.instance(before); i.PublicIpAddress != nil || i.NetworkInterfaces[0].Association != nil {
		t.Errorf("without a pool: %+v", i)
	}
	_, err := r.Client.RunInstances(ctx, askedPublic(ami, true))
	ec2test.WantCode(t, err, "InsufficientAddressCapacity")
	if err == nil || !strings.Contains(err.Error(), "hive network pool add") {
		t.Errorf("the refusal does not say what to do: %v", err)
	}

	r.pool(fsm.AddressPool{Range: "198.51.100.1-198.51.100.9", Elastic: true})
	r.pool(fsm.AddressPool{Range: "198.51.100.10-198.51.100.10", Zone: "us-test-1c"})
	r.pool(fsm.AddressPool{Range: "192.0.2.1-192.0.2.2"})
	launch := askedPublic(ami, true)
	launch.Placement = &types.Placement{AvailabilityZone: aws.String("us-test-1a")}
	out, err := r.Client.RunInstances(ctx, launch)
	if err != nil {
		t.Fatal(err)
	}
	id := *out.Instances[0].InstanceId
	r.Observe(id, fsm.InstanceRunning)
	i := r.instance(id)
	public := aws.ToString(i.PublicIpAddress)
	name := fsm.PublicName(ec2test.Region, public)
	if !strings.HasPrefix(public, "192.0.2.") || aws.ToString(i.PublicDnsName) != name {
		t.Fatalf("%s %s", public, aws.ToString(i.PublicDnsName))
	}
	if a := i.NetworkInterfaces[0].Association; *a.PublicIp != public || *a.IpOwnerId != "amazon" || *a.PublicDnsName != name {
		t.Errorf("%+v", a)
	}
	for filter, value := range map[string]string{"ip-address": public, "dns-name": name, "network-interface.association.ip-owner-id": "amazon", "network-interface.addresses.association.public-dns-name": name} {
		found, err := r.Client.DescribeInstances(ctx, &sdk.DescribeInstancesInput{Filters: []types.Filter{{Name: &filter, Values: []string{value}}}})
		if err != nil || len(found.Reservations) != 1 {
			t.Errorf("%s: %+v, %v", filter, found, err)
		}
	}
	nics, err := r.Client.DescribeNetworkInterfaces(ctx, &sdk.DescribeNetworkInterfacesInput{Filters: []types.Filter{{Name: str("association.public-dns-name"), Values: []string{name}}}})
	if err != nil || len(nics.NetworkInterfaces) != 1 {
		t.Fatalf("%+v, %v", nics, err)
	}
	if a := nics.NetworkInterfaces[0].Association; *a.PublicIp != public || *a.IpOwnerId != "amazon" || a.AllocationId != nil || a.AssociationId != nil {
		t.Errorf("%+v", a)
	}
	if own, err := r.Client.DescribeAddresses(ctx, &sdk.DescribeAddressesInput{}); err != nil || len(own.Addresses) != 0 {
		t.Errorf("%+v, %v", own, err)
	}
	_, err = r.Client.AssociateAddress(ctx, &sdk.AssociateAddressInput{PublicIp: &public, InstanceId: &id})
	ec2test.WantCode(t, err, "InvalidAddress.NotFound")

	r.stop(id)
	if i := r.instance(id); i.PublicIpAddress != nil || aws.ToString(i.PublicDnsName) != "" {
		t.Errorf("stopped: %+v", i)
	}
	r.stop(before)
	r.startAgain(before) // its default subnet says so
	r.startAgain(id)
	if a, b := r.instance(before).PublicIpAddress, r.instance(id).PublicIpAddress; a == nil || b == nil || *a == *b {
		t.Errorf("started again: %v %v", a, b)
	}
	launch.ClientToken = nil
	_, err = r.Client.RunInstances(ctx, launch)
	ec2test.WantCode(t, err, "InsufficientAddressCapacity")
	without := ec2test.LaunchInput(ami, "t3.nano", 1, 1)
	without.Placement = launch.Placement
	if out, err := r.Client.RunInstances(ctx, without); err != nil || out.Instances[0].PublicIpAddress != nil {
		t.Errorf("the pool is empty: %+v, %v", out, err)
	}
}

func TestAnElasticIPReplacesTheAddressOfTheLaunch(t *testing.T) {
	r := newRig(t)
	ctx := t.Context()
	r.pool(fsm.AddressPool{Range: "192.0.2.1-192.0.2.9"})
	id := r.run(r.Image(), "t3.nano", 1)[0]
	r.Observe(id, fsm.InstanceRunning)
	first := *r.instance(id).PublicIpAddress
	own, err := r.Client.AllocateAddress(ctx, &sdk.AllocateAddressInput{})
	if err != nil {
		t.Fatal(err)
	}
	tie, err := r.Client.AssociateAddress(ctx, &sdk.AssociateAddressInput{AllocationId: own.AllocationId, InstanceId: &id, AllowReassociation: aws.Bool(false)})
	if err != nil {
		t.Fatal(err)
	}
	if i := r.instance(id); *i.PublicIpAddress != *own.PublicIp || *i.NetworkInterfaces[0].Association.IpOwnerId != string(ec2test.AliceID) {
		t.Errorf("%+v", i)
	}
	r.View(func(v *fsm.View) {
		if fsm.Addresses.Has(v, first) {
			t.Errorf("%s has not gone back to its pool", first)
		}
	})
	if _, err := r.Client.DisassociateAddress(ctx, &sdk.DisassociateAddressInput{AssociationId: tie.AssociationId}); err != nil {
		t.Fatal(err)
	}
	again := r.instance(id).PublicIpAddress
	if again == nil || *again == *own.PublicIp {
		t.Fatalf("after the disassociation: %v", again)
	}

	nic := *r.instance(id).NetworkInterfaces[0].NetworkInterfaceId
	wants := func(want bool) {
		t.Helper()
		if _, err := r.Client.ModifyNetworkInterfaceAttribute(ctx, &sdk.ModifyNetworkInterfaceAttributeInput{NetworkInterfaceId: &nic, AssociatePublicIpAddress: &want}); err != nil {
			t.Fatal(err)
		}
		out, err := r.Client.DescribeNetworkInterfaceAttribute(ctx, &sdk.DescribeNetworkInterfaceAttributeInput{NetworkInterfaceId: &nic, Attribute: types.NetworkInterfaceAttributeAssociatePublicIpAddress})
		if err != nil || *out.AssociatePublicIpAddress != want || (r.instance(id).PublicIpAddress != nil) != want {
			t.Errorf("%t: %+v, %v, %+v", want, out, err, r.instance(id))
		}
	}
	wants(false)
	r.stop(id)
	r.startAgain(id)
	if a := r.instance(id).PublicIpAddress; a != nil {
		t.Errorf("%s, although the interface wants none", *a)
	}
	wants(true)
	if _, err := r.Client.TerminateInstances(ctx, &sdk.TerminateInstancesInput{InstanceIds: []string{id}}); err != nil {
		t.Fatal(err)
	}
	r.Observe(id, fsm.InstanceTerminated)
	r.View(func(v *fsm.View) {
		for public := range fsm.Addresses.Scan(v, "") {
			if public != *own.PublicIp {
				t.Errorf("%s has not gone back to its pool", public)
			}
		}
	})
}

// Terraform sends the interface of the old instance along when it moves an address.
func TestAnAddressMovesToTheNamedInstance(t *testing.T) {
	r := newRig(t)
	r.pool(fsm.AddressPool{Range: "192.0.2.1-192.0.2.9"})
	ids := r.run(r.Image(), "t3.nano", 2)
	own, err := r.Client.AllocateAddress(t.Context(), &sdk.AllocateAddressInput{})
	if err != nil {
		t.Fatal(err)
	}
	old := r.instance(ids[0]).NetworkInterfaces[0].NetworkInterfaceId
	for _, id := range ids {
		r.Observe(id, fsm.InstanceRunning)
		in := &sdk.AssociateAddressInput{AllocationId: own.AllocationId, InstanceId: &id, NetworkInterfaceId: old}
		if _, err := r.Client.AssociateAddress(t.Context(), in); err != nil {
			t.Fatal(err)
		}
		if got := r.instance(id).PublicIpAddress; got == nil || *got != *own.PublicIp {
			t.Errorf("%s has the address %v, want %s", id, got, *own.PublicIp)
		}
	}
}
