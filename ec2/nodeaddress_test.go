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

func TestAddressesOfANodesPoolAreForItsInstances(t *testing.T) {
	r := newRig(t)
	ctx := t.Context()
	for i := range r.Nodes {
		r.Nodes[i].Zone = "us-test-1a"
	}
	ami := r.Image()
	here := r.run(ami, "t3.nano", 1)[0]
	r.Observe(here, fsm.InstanceRunning)
	own := r.NodeOf(here)
	var away fsm.NodeID
	for _, n := range r.Nodes {
		if n.ID != own {
			away = n.ID
		}
	}
	r.pool(fsm.AddressPool{Range: "192.0.2.1-192.0.2.4", Node: away})
	allocate := func(address string) string {
		t.Helper()
		out, err := r.Client.AllocateAddress(ctx, &sdk.AllocateAddressInput{Address: &address})
		if err != nil {
			t.Fatal(err)
		}
		return *out.AllocationId
	}
	elastic := allocate("192.0.2.1")
	associate := func(allocation string) error {
		_, err := r.Client.AssociateAddress(ctx, &sdk.AssociateAddressInput{AllocationId: &allocation, InstanceId: &here})
		return err
	}
	err := associate(elastic)
	ec2test.WantCode(t, err, "InvalidParameterValue")
	if err == nil || !strings.Contains(err.Error(), "can be used only on node "+string(away)+", but") || !strings.Contains(err.Error(), "Stop the instance and try again") {
		t.Errorf("the refusal does not say what to do: %v", err)
	}
	r.stop(here)
	if err := associate(elastic); err != nil {
		t.Fatal(err)
	}
	r.startAgain(here)
	if got := r.NodeOf(here); got != away {
		t.Errorf("it started on %s, but its address is for %s", got, away)
	}
	if got := aws.ToString(r.instance(here).PublicIpAddress); got != "192.0.2.1" {
		t.Errorf("its address is %s", got)
	}

	for range 6 { // spread over the nodes, of which one has addresses to lend
		id := r.run(ami, "t3.nano", 1)[0]
		r.Observe(id, fsm.InstanceRunning)
		if has := r.instance(id).PublicIpAddress != nil; has && r.NodeOf(id) != away {
			t.Errorf("an instance on %s has an address for %s", r.NodeOf(id), away)
		}
	}

	r.pool(fsm.AddressPool{Range: "198.51.100.1-198.51.100.1", Node: own})
	if err := associate(allocate("198.51.100.1")); err == nil { // in place of the other, which does not matter then
		t.Error("the instance has an address that its node does not answer for")
	}
	r.stop(here)
	for i := range r.Nodes {
		if r.Nodes[i].ID == away {
			r.Kill(i)
		}
	}
	_, err = r.Client.StartInstances(ctx, &sdk.StartInstancesInput{InstanceIds: []string{here}})
	ec2test.WantCode(t, err, "InsufficientInstanceCapacity")
	if err == nil || !strings.Contains(err.Error(), "on the node "+string(away)) {
		t.Errorf("the refusal does not name the node: %v", err)
	}
	if err := associate(allocate("192.0.2.4")); err != nil {
		t.Error(err)
	}
}

func TestAnInterfaceTakesItsAddressToTheNodeOfThePool(t *testing.T) {
	r := newRig(t)
	ctx := t.Context()
	for i := range r.Nodes {
		r.Nodes[i].Zone = "us-test-1a"
	}
	ami := r.Image()
	first := r.run(ami, "t3.nano", 1)[0]
	r.Observe(first, fsm.InstanceRunning)
	subnet := r.instance(first).SubnetId
	made, err := r.Client.CreateNetworkInterface(ctx, &sdk.CreateNetworkInterfaceInput{SubnetId: subnet})
	if err != nil {
		t.Fatal(err)
	}
	nic := made.NetworkInterface.NetworkInterfaceId
	for _, node := range r.Nodes[1:] { // the first of the other nodes that the launch would choose, and then another one
		if node.ID == r.NodeOf(first) {
			continue
		}
		r.pool(fsm.AddressPool{Range: "192.0.2.1-192.0.2.1", Node: node.ID})
		out, err := r.Client.AllocateAddress(ctx, &sdk.AllocateAddressInput{})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := r.Client.AssociateAddress(ctx, &sdk.AssociateAddressInput{AllocationId: out.AllocationId, NetworkInterfaceId: nic}); err != nil {
			t.Fatal(err)
		}
		_, err = r.Client.AttachNetworkInterface(ctx, &sdk.AttachNetworkInterfaceInput{NetworkInterfaceId: nic, InstanceId: &first, DeviceIndex: aws.Int32(1)})
		ec2test.WantCode(t, err, "InvalidParameterValue")
		launch := ec2test.LaunchInput(ami, "t3.nano", 1, 1)
		launch.NetworkInterfaces = []types.InstanceNetworkInterfaceSpecification{{DeviceIndex: aws.Int32(0), NetworkInterfaceId: nic}}
		started, err := r.Client.RunInstances(ctx, launch)
		if err != nil {
			t.Fatal(err)
		}
		if got := r.NodeOf(*started.Instances[0].InstanceId); got != node.ID {
			t.Errorf("it runs on %s, but its address is for %s", got, node.ID)
		}
		return
	}
}
