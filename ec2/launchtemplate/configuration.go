package launchtemplate

import (
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	scalingtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/awsd/operation"
)

// OfConfiguration returns the launch of one instance from the definition of a stored launch configuration.
func OfConfiguration(definition []byte) (*sdk.RunInstancesInput, error) {
	var in autoscaling.CreateLaunchConfigurationInput
	if err := unmarshal(definition, &in); err != nil {
		return nil, err
	}
	return Configured(&in), nil
}

// Configured returns the launch of one instance as a launch configuration describes it.
func Configured(c *autoscaling.CreateLaunchConfigurationInput) *sdk.RunInstancesInput {
	in := &sdk.RunInstancesInput{
		MinCount: aws.Int32(1), MaxCount: aws.Int32(1), ImageId: c.ImageId, UserData: c.UserData,
		InstanceType: types.InstanceType(aws.ToString(c.InstanceType)), EbsOptimized: c.EbsOptimized,
		KeyName:             operation.Optional(aws.ToString(c.KeyName)),
		BlockDeviceMappings: operation.Each(c.BlockDeviceMappings, configuredDevice),
	}
	if m := c.InstanceMonitoring; m != nil {
		in.Monitoring = &types.RunInstancesMonitoringEnabled{Enabled: m.Enabled}
	}
	if m := c.MetadataOptions; m != nil {
		in.MetadataOptions = &types.InstanceMetadataOptionsRequest{
			HttpEndpoint: types.InstanceMetadataEndpointState(m.HttpEndpoint),
			HttpTokens:   types.HttpTokensState(m.HttpTokens), HttpPutResponseHopLimit: m.HttpPutResponseHopLimit,
		}
	}
	if profile := aws.ToString(c.IamInstanceProfile); strings.HasPrefix(profile, "arn:") {
		in.IamInstanceProfile = &types.IamInstanceProfileSpecification{Arn: &profile}
	} else if profile != "" {
		in.IamInstanceProfile = &types.IamInstanceProfileSpecification{Name: &profile}
	}
	if aws.ToString(c.SpotPrice) != "" {
		in.InstanceMarketOptions = SpotMarket(c.SpotPrice)
	}
	for _, group := range c.SecurityGroups {
		if strings.HasPrefix(group, "sg-") {
			in.SecurityGroupIds = append(in.SecurityGroupIds, group)
		} else {
			in.SecurityGroups = append(in.SecurityGroups, group)
		}
	}
	if c.AssociatePublicIpAddress != nil {
		in.NetworkInterfaces = []types.InstanceNetworkInterfaceSpecification{{
			DeviceIndex: aws.Int32(0), AssociatePublicIpAddress: c.AssociatePublicIpAddress, Groups: in.SecurityGroupIds,
		}}
		in.SecurityGroupIds = nil
	}
	return in
}

func configuredDevice(m scalingtypes.BlockDeviceMapping) types.BlockDeviceMapping {
	out := types.BlockDeviceMapping{DeviceName: m.DeviceName, VirtualName: m.VirtualName}
	if aws.ToBool(m.NoDevice) {
		out.NoDevice = new("")
	} else if e := m.Ebs; e != nil {
		out.Ebs = &types.EbsBlockDevice{
			DeleteOnTermination: e.DeleteOnTermination, Encrypted: e.Encrypted, Iops: e.Iops, SnapshotId: e.SnapshotId,
			Throughput: e.Throughput, VolumeSize: e.VolumeSize, VolumeType: types.VolumeType(aws.ToString(e.VolumeType)),
		}
	}
	return out
}
