package managed

import (
	"context"
	"encoding/base64"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/fsm"
)

// Guest describes an instance to launch. It keeps nothing: a service replaces it instead of restarting it.
type Guest struct {
	Image     fsm.ImageID
	Type      string
	Interface fsm.InterfaceID // in the tenant's VPC
	UserData  []byte
	Tags      []types.TagSpecification
}

// GuestOf returns the instance that has an interface, or the zero value.
func GuestOf(v *fsm.View, id fsm.InterfaceID) fsm.Instance {
	n, _ := fsm.Interfaces.Get(v, id)
	guest, _ := fsm.Instances.Get(v, n.Instance)
	return guest
}

// Launch starts a guest. It needs no client token, because only one instance can have the interface. The root volume is
// encrypted, because guests keep keys there.
func (a Account) Launch(ctx context.Context, g Guest) error {
	return a.Call(ctx, &ec2.RunInstancesInput{
		ImageId: new(string(g.Image)), InstanceType: types.InstanceType(g.Type), MinCount: aws.Int32(1), MaxCount: aws.Int32(1),
		UserData: new(base64.StdEncoding.EncodeToString(g.UserData)), TagSpecifications: g.Tags,
		NetworkInterfaces: []types.InstanceNetworkInterfaceSpecification{
			{NetworkInterfaceId: new(string(g.Interface)), DeviceIndex: aws.Int32(0)},
		},
		BlockDeviceMappings: []types.BlockDeviceMapping{
			{DeviceName: new("/dev/xvda"), Ebs: &types.EbsBlockDevice{Encrypted: new(true)}},
		},
	})
}

// Retire terminates a guest that has stopped or is not wanted. It reports whether the caller has to wait for its end.
func (a Account) Retire(ctx context.Context, guest *fsm.Instance, wanted bool) (ending bool, err error) {
	switch {
	case guest.State == fsm.InstanceShuttingDown:
		return true, nil
	case guest.ID == "" || wanted && guest.State != fsm.InstanceStopped:
		return false, nil
	}
	return true, a.Call(ctx, &ec2.TerminateInstancesInput{InstanceIds: []string{string(guest.ID)}})
}
