package ec2

import (
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"

	"hive/ec2/ec2test"
	"hive/fsm"
)

func TestAnotherAccountAttachesAnInterfaceByPermission(t *testing.T) {
	r := newRig(t)
	ctx := t.Context()
	home, _ := r.twoVPCs()
	n := r.nic(home)
	const instance = "i-0123456789abcdef9"
	r.Must(&fsm.RegisterImage{Image: fsm.Image{ID: "ami-bob", Account: ec2test.BobID, Name: "bob"}}, &fsm.LaunchInstances{
		Instances: []fsm.Instance{{ID: instance, Account: ec2test.BobID, Image: "ami-bob", Type: "t3.nano", Zone: "us-test-1a", Node: "n-node1"}},
		Capacity:  []fsm.NodeCapacity{{Node: "n-node1", VCPUs: 1, Memory: 1}},
	})
	r.Observe(instance, fsm.InstanceRunning)
	attach := func() (*sdk.AttachNetworkInterfaceOutput, error) {
		return r.Bob.AttachNetworkInterface(ctx, &sdk.AttachNetworkInterfaceInput{InstanceId: aws.String(instance), NetworkInterfaceId: n.NetworkInterfaceId, DeviceIndex: aws.Int32(1)})
	}
	_, err := attach()
	ec2test.WantCode(t, err, "InvalidNetworkInterfaceID.NotFound")
	made, err := r.Client.CreateNetworkInterfacePermission(ctx, &sdk.CreateNetworkInterfacePermissionInput{
		NetworkInterfaceId: n.NetworkInterfaceId, AwsAccountId: aws.String(string(ec2test.BobID)), Permission: "INSTANCE-ATTACH",
	})
	if err != nil {
		t.Fatal(err)
	}
	tie, err := attach()
	if err != nil {
		t.Fatal(err)
	}
	r.settleInterface(n, *tie.AttachmentId, fsm.Attaching)
	now, err := r.Client.DescribeNetworkInterfaces(ctx, &sdk.DescribeNetworkInterfacesInput{NetworkInterfaceIds: []string{*n.NetworkInterfaceId}})
	if err != nil || *now.NetworkInterfaces[0].Attachment.InstanceOwnerId != string(ec2test.BobID) {
		t.Errorf("%+v, %v", now, err)
	}
	id := made.InterfacePermission.NetworkInterfacePermissionId
	remove := func(force bool) error {
		_, err := r.Client.DeleteNetworkInterfacePermission(ctx, &sdk.DeleteNetworkInterfacePermissionInput{NetworkInterfacePermissionId: id, Force: &force})
		return err
	}
	ec2test.WantCode(t, remove(false), "OperationNotPermitted")
	if _, err := r.Bob.DetachNetworkInterface(ctx, &sdk.DetachNetworkInterfaceInput{AttachmentId: tie.AttachmentId}); err != nil {
		t.Error(err)
	}
	r.settleInterface(n, *tie.AttachmentId, fsm.Detaching)
	if err := remove(false); err != nil {
		t.Error(err)
	}
	ec2test.WantCode(t, remove(true), "InvalidNetworkInterfacePermissionID.NotFound")
	list, err := r.Client.DescribeNetworkInterfacePermissions(ctx, &sdk.DescribeNetworkInterfacePermissionsInput{})
	if err != nil || len(list.NetworkInterfacePermissions) != 0 {
		t.Errorf("%+v, %v", list, err)
	}
}
