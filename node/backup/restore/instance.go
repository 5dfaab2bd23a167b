package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/awsd/auth/principal"
	"hive/awsd/protocol"
	"hive/ec2"
	"hive/fsm"
)

func (j *job) instance(ctx context.Context, saved *fsm.View) (string, error) {
	original, _ := fsm.Instances.Get(saved, fsm.InstanceID(j.original.ID))
	var id fsm.InstanceID
	var in *sdk.RunInstancesInput
	err := j.live(ctx, func(v *fsm.View) (err error) {
		for _, x := range fsm.Instances.By(v, fsm.ByAccount, string(j.account)) {
			ended := x.State == fsm.InstanceTerminated || x.State == fsm.InstanceShuttingDown
			if !ended && j.marks(fsm.TagsOf(v, string(x.ID))) {
				id = x.ID
				return nil
			}
		}
		in, err = j.launchRequest(v, saved, original)
		return err
	})
	if err == nil && id == "" {
		id, err = j.launch(ctx, saved, original, in)
	}
	if err != nil {
		return "", err
	}
	return string(id), j.deleteSnapshots(ctx)
}

func (j *job) launch(
	ctx context.Context, saved *fsm.View, original fsm.Instance, in *sdk.RunInstancesInput,
) (fsm.InstanceID, error) {
	volumes := slices.DeleteFunc(fsm.VolumesOf(saved, original.ID), fsm.Volume.InCDROM)
	if !slices.ContainsFunc(volumes, func(x fsm.Volume) bool { return x.Attachment.Device == original.RootDevice }) {
		return "", errors.New("the instance had no root volume: restore its other volumes individually")
	}
	state, err := j.firmware(saved, original)
	if err != nil {
		return "", err
	}
	disks, err := j.restoreDisks(ctx, saved, j.account, volumes...)
	if err != nil {
		return "", err
	}
	for _, d := range disks {
		mapping := types.BlockDeviceMapping{DeviceName: &d.Attachment.Device, Ebs: d.blockDevice()}
		mapping.Ebs.DeleteOnTermination = &d.Attachment.DeleteOnTermination
		in.BlockDeviceMappings = append(in.BlockDeviceMappings, mapping)
		state.VolumeTags[d.Attachment.Device] = userTags(fsm.TagsOf(saved, string(d.ID)))
	}
	in.ClientToken = new(string(disks[0].snapshot.ID))
	root := principal.RootOf(string(j.account), j.Region)
	id, err := j.EC2.RunSaved(ctx, root, in, state)
	if refusal, ok := errors.AsType[*protocol.Error](err); ok && refusal.Code == "InsufficientAddressCapacity" {
		j.note("The instance has no public IP address, because none is free.")
		in.NetworkInterfaces[0].AssociatePublicIpAddress = nil
		return j.EC2.RunSaved(ctx, root, in, state)
	}
	return id, err
}

// firmware returns the instance with its UEFI variables and its TPM, which may unlock its disks.
func (j *job) firmware(saved *fsm.View, original fsm.Instance) (out ec2.SavedInstance, err error) {
	out = ec2.SavedInstance{Instance: original, VolumeTags: map[string][]fsm.Tag{}}
	if x, ok := fsm.VariablesOf.Get(saved, original.ID); ok {
		out.Variables = &fsm.UEFIVariables{Vars: x.Vars, First: x.First}
	}
	tpm, ok := fsm.TPMs.Get(saved, original.ID)
	if !ok {
		return out, nil
	}
	state, err := j.source.box.Open(tpm.State, fsm.TPMContext(original.ID))
	out.SealTPM = func(id fsm.InstanceID) (*fsm.TPM, error) {
		sealed, err := j.Sealer.Seal(state, fsm.TPMContext(id))
		return &fsm.TPM{State: sealed, Keys: tpm.Keys}, err
	}
	return out, err
}

func (j *job) launchRequest(v, saved *fsm.View, x fsm.Instance) (*sdk.RunInstancesInput, error) {
	nic, err := j.networkInterface(v, saved, x)
	if err != nil {
		return nil, err
	}
	in := &sdk.RunInstancesInput{
		ImageId: new(string(x.Image)), InstanceType: types.InstanceType(x.Type), MinCount: new(int32(1)),
		MaxCount: new(int32(1)), DisableApiTermination: &x.Protected, DisableApiStop: &x.Unstopped,
		InstanceInitiatedShutdownBehavior: types.ShutdownBehavior(x.OnShutdown),
		Monitoring:                        &types.RunInstancesMonitoringEnabled{Enabled: &x.Detailed},
		NetworkInterfaces:                 []types.InstanceNetworkInterfaceSpecification{nic},
		TagSpecifications:                 j.tagSpecifications(saved, types.ResourceTypeInstance),
	}
	if x.Metadata.TokensRequired {
		in.MetadataOptions = &types.InstanceMetadataOptionsRequest{HttpTokens: types.HttpTokensStateRequired}
	}
	if aws.ToBool(x.Nested) {
		in.CpuOptions = &types.CpuOptionsRequest{NestedVirtualization: "enabled"}
	}
	if profile, ok := fsm.InstanceProfileByID(v, j.account, x.Profile); ok {
		in.IamInstanceProfile = &types.IamInstanceProfileSpecification{Name: &profile.Name}
	} else if x.Profile != "" {
		j.note("The instance profile does not exist in this account.")
	}
	if len(x.UserData) > 0 {
		j.note("The user data was not restored, because cloud-init would run it again.")
	}
	return in, nil
}

// networkInterface keeps the subnet, the security groups and the private address, where that is possible.
func (j *job) networkInterface(
	v, saved *fsm.View, x fsm.Instance,
) (out types.InstanceNetworkInterfaceSpecification, err error) {
	old, _ := fsm.Interfaces.Get(saved, x.Interface)
	out.DeviceIndex = new(int32(0))
	if !fsm.WantsPublic(saved, old) {
		out.AssociatePublicIpAddress = new(false)
	}
	subnet, _ := fsm.Subnets.Get(v, cmp.Or(fsm.SubnetID(j.in.Subnet), x.Subnet))
	if subnet.Account != j.account {
		if j.in.Subnet != "" {
			return out, fmt.Errorf("account %s has no subnet %s", j.account, j.in.Subnet)
		}
		j.note("Subnet %s does not exist in this account, so the instance is in the default VPC and security group.", x.Subnet)
		return out, nil
	}
	out.SubnetId, out.Groups = new(string(subnet.ID)), j.securityGroups(v, old, subnet.VPC)
	if subnet.ID == x.Subnet {
		out.AssociatePublicIpAddress = old.PublicOnStart
		if _, taken := fsm.AddressTaken(v, subnet.ID, x.Address); !taken {
			out.PrivateIpAddress = &x.Address
		}
	}
	return out, nil
}
