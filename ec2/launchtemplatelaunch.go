package ec2

import (
	"context"
	"encoding/base64"
	"strconv"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/ec2/base"
	"hive/ec2/launchtemplate"
	"hive/fsm"
)

// Tags of the instances that are launched from a launch template. Source: "Launch instances from a launch template", Amazon EC2 User Guide.
const (
	tagOfTemplate = "aws:ec2launchtemplate:id"
	tagOfVersion  = "aws:ec2launchtemplate:version"
)

// launchAsked checks the form of a request, joined with the launch template and the parameter that it names.
func (s *Service) launchAsked(ctx context.Context, c *principal.Caller, in *sdk.RunInstancesInput) (*launch, error) {
	if launchtemplate.Plain(in) {
		return s.newLaunch(c, in)
	}
	var full launchtemplate.Joined
	err := s.Steps.Read(ctx, func(v *fsm.View) (err error) {
		full, err = launchtemplate.Join(v, base.Account(c), in)
		return err
	})
	if err != nil {
		return nil, err
	}
	l, err := s.newLaunch(c, full.RunInstancesInput)
	if err != nil {
		return nil, err
	}
	if from := full.Version; from != nil {
		l.tags[types.ResourceTypeInstance] = append(l.tags[types.ResourceTypeInstance],
			fsm.Tag{Key: tagOfTemplate, Value: string(from.Template)}, fsm.Tag{Key: tagOfVersion, Value: strconv.FormatInt(from.Number, 10)})
	}
	// The same request stays the same when its template has got a new version.
	l.once, err = s.Steps.Once(c, in, s.Clock())
	return l, err
}

// GetLaunchTemplateData returns an instance as the data of a launch template. It leaves out the instance's own interface and address, which
// no other instance could have.
func (s *Service) GetLaunchTemplateData(ctx context.Context, c *principal.Caller, in *sdk.GetLaunchTemplateDataInput) (*sdk.GetLaunchTemplateDataOutput, error) {
	id, err := base.RequiredID("i", "InstanceId", in.InstanceId)
	if err != nil {
		return nil, err
	}
	out := &sdk.GetLaunchTemplateDataOutput{}
	err = s.Steps.Read(ctx, func(v *fsm.View) error {
		rows, err := instanceRows(v, base.Account(c), []string{id})
		if err == nil {
			out.LaunchTemplateData = s.templateOf(rows[0])
		}
		return err
	})
	if err == nil {
		err = operation.DryRun(in.DryRun)
	}
	return out, err
}

// templateOf returns an instance as the data of a launch template.
func (s *Service) templateOf(r instanceRow) *types.ResponseLaunchTemplateData {
	i := s.instanceOut(r)
	out := &types.ResponseLaunchTemplateData{
		BlockDeviceMappings: make([]types.LaunchTemplateBlockDeviceMapping, 0, len(r.volumes)),
		CapacityReservationSpecification: &types.LaunchTemplateCapacityReservationSpecificationResponse{
			CapacityReservationPreference: i.CapacityReservationSpecification.CapacityReservationPreference,
			CapacityReservationTarget:     i.CapacityReservationSpecification.CapacityReservationTarget,
		},
		CpuOptions: &types.LaunchTemplateCpuOptions{
			CoreCount: i.CpuOptions.CoreCount, ThreadsPerCore: i.CpuOptions.ThreadsPerCore,
			NestedVirtualization: i.CpuOptions.NestedVirtualization,
		},
		DisableApiTermination: aws.Bool(r.Protected), EbsOptimized: i.EbsOptimized, EnclaveOptions: &types.LaunchTemplateEnclaveOptions{Enabled: aws.Bool(false)},
		HibernationOptions: &types.LaunchTemplateHibernationOptions{Configured: &r.Hibernation}, ImageId: i.ImageId,
		InstanceInitiatedShutdownBehavior: types.ShutdownBehavior(r.OnShutdown), InstanceType: i.InstanceType, KeyName: i.KeyName,
		MetadataOptions: &types.LaunchTemplateInstanceMetadataOptions{
			HttpEndpoint: types.LaunchTemplateInstanceMetadataEndpointState(i.MetadataOptions.HttpEndpoint), HttpPutResponseHopLimit: i.MetadataOptions.HttpPutResponseHopLimit,
			HttpProtocolIpv6: types.LaunchTemplateInstanceMetadataProtocolIpv6(i.MetadataOptions.HttpProtocolIpv6),
			HttpTokens:       types.LaunchTemplateHttpTokensState(i.MetadataOptions.HttpTokens), InstanceMetadataTags: types.LaunchTemplateInstanceMetadataTagsState(i.MetadataOptions.InstanceMetadataTags),
		},
		MaintenanceOptions: &types.LaunchTemplateInstanceMaintenanceOptions{AutoRecovery: types.LaunchTemplateAutoRecoveryState(i.MaintenanceOptions.AutoRecovery)},
		Monitoring:         &types.LaunchTemplatesMonitoring{Enabled: aws.Bool(r.Detailed)},
		Placement:          &types.LaunchTemplatePlacement{AvailabilityZone: i.Placement.AvailabilityZone, GroupName: i.Placement.GroupName, Tenancy: types.TenancyDefault},
	}
	if i.IamInstanceProfile != nil {
		out.IamInstanceProfile = &types.LaunchTemplateIamInstanceProfileSpecification{Arn: i.IamInstanceProfile.Arn}
	}
	if len(r.UserData) > 0 {
		out.UserData = aws.String(base64.StdEncoding.EncodeToString(r.UserData))
	}
	for _, x := range r.volumes {
		m := mappingOut(fsm.BlockMapping{
			Device: x.Attachment.Device, Snapshot: x.Snapshot, Size: x.Size, Type: x.Type, DeleteOnTermination: x.Attachment.DeleteOnTermination, IOPS: chosenIOPS(x), Throughput: x.Throughput,
		}, len(x.Key) > 0)
		out.BlockDeviceMappings = append(out.BlockDeviceMappings, types.LaunchTemplateBlockDeviceMapping{DeviceName: m.DeviceName, Ebs: &types.LaunchTemplateEbsBlockDevice{
			DeleteOnTermination: m.Ebs.DeleteOnTermination, Encrypted: m.Ebs.Encrypted, Iops: m.Ebs.Iops, SnapshotId: m.Ebs.SnapshotId, Throughput: m.Ebs.Throughput,
			VolumeSize: m.Ebs.VolumeSize, VolumeType: m.Ebs.VolumeType,
		}})
	}
	for _, n := range i.NetworkInterfaces {
		nic := types.LaunchTemplateInstanceNetworkInterfaceSpecification{
			DeleteOnTermination: n.Attachment.DeleteOnTermination, DeviceIndex: n.Attachment.DeviceIndex, InterfaceType: n.InterfaceType, SubnetId: n.SubnetId,
		}
		if len(n.Ipv6Addresses) > 0 {
			nic.Ipv6AddressCount = aws.Int32(int32(len(n.Ipv6Addresses)))
		}
		for _, g := range n.Groups {
			nic.Groups = append(nic.Groups, *g.GroupId)
		}
		out.NetworkInterfaces = append(out.NetworkInterfaces, nic)
	}
	return out
}
