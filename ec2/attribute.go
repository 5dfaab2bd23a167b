package ec2

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/ec2/base"
	"hive/ec2/network"
	"hive/fsm"
)

func textValue(s string) *types.AttributeValue {
	if s == "" {
		return &types.AttributeValue{}
	}
	return &types.AttributeValue{Value: &s}
}

// attributes fill in the one attribute that DescribeInstanceAttribute is asked for.
var attributes = map[types.InstanceAttributeName]func(r instanceRow, out *sdk.DescribeInstanceAttributeOutput){
	types.InstanceAttributeNameInstanceType: func(r instanceRow, out *sdk.DescribeInstanceAttributeOutput) { out.InstanceType = textValue(r.Type) },
	types.InstanceAttributeNameKernel:       func(_ instanceRow, out *sdk.DescribeInstanceAttributeOutput) { out.KernelId = textValue("") },
	types.InstanceAttributeNameRamdisk:      func(_ instanceRow, out *sdk.DescribeInstanceAttributeOutput) { out.RamdiskId = textValue("") },
	types.InstanceAttributeNameUserData: func(r instanceRow, out *sdk.DescribeInstanceAttributeOutput) {
		out.UserData = textValue(base64.StdEncoding.EncodeToString(r.UserData))
	},
	types.InstanceAttributeNameDisableApiTermination: func(r instanceRow, out *sdk.DescribeInstanceAttributeOutput) {
		out.DisableApiTermination = base.Truth(r.Protected)
	},
	types.InstanceAttributeNameInstanceInitiatedShutdownBehavior: func(r instanceRow, out *sdk.DescribeInstanceAttributeOutput) {
		out.InstanceInitiatedShutdownBehavior = textValue(r.OnShutdown)
	},
	types.InstanceAttributeNameRootDeviceName: func(r instanceRow, out *sdk.DescribeInstanceAttributeOutput) {
		out.RootDeviceName = textValue(r.RootDevice)
	},
	types.InstanceAttributeNameBlockDeviceMapping: func(r instanceRow, out *sdk.DescribeInstanceAttributeOutput) { out.BlockDeviceMappings = r.mappings() },
	types.InstanceAttributeNameProductCodes: func(_ instanceRow, out *sdk.DescribeInstanceAttributeOutput) {
		out.ProductCodes = []types.ProductCode{}
	},
	types.InstanceAttributeNameSourceDestCheck: func(r instanceRow, out *sdk.DescribeInstanceAttributeOutput) {
		out.SourceDestCheck = base.Truth(r.nic == nil || !r.nic.AnySource)
	},
	types.InstanceAttributeNameGroupSet: func(r instanceRow, out *sdk.DescribeInstanceAttributeOutput) {
		out.Groups = network.GroupsOut(r.groups)
	},
	types.InstanceAttributeNameEbsOptimized: func(r instanceRow, out *sdk.DescribeInstanceAttributeOutput) {
		out.EbsOptimized = base.Truth(r.optimized)
	},
	types.InstanceAttributeNameSriovNetSupport: func(_ instanceRow, out *sdk.DescribeInstanceAttributeOutput) { out.SriovNetSupport = textValue("") },
	types.InstanceAttributeNameEnaSupport:      func(r instanceRow, out *sdk.DescribeInstanceAttributeOutput) { out.EnaSupport = base.Truth(r.ena) },
	types.InstanceAttributeNameEnclaveOptions: func(_ instanceRow, out *sdk.DescribeInstanceAttributeOutput) {
		out.EnclaveOptions = &types.EnclaveOptions{Enabled: aws.Bool(false)}
	},
	types.InstanceAttributeNameDisableApiStop: func(r instanceRow, out *sdk.DescribeInstanceAttributeOutput) {
		out.DisableApiStop = base.Truth(r.Unstopped)
	},
}

// DescribeInstanceAttribute tells one attribute of an instance.
func (s *Service) DescribeInstanceAttribute(ctx context.Context, c *principal.Caller, in *sdk.DescribeInstanceAttributeInput) (*sdk.DescribeInstanceAttributeOutput, error) {
	id, err := base.RequiredID("i", "InstanceId", in.InstanceId)
	if err != nil {
		return nil, err
	}
	fill, ok := attributes[in.Attribute]
	if !ok {
		return nil, base.Missing("Attribute")
	}
	if err := operation.DryRun(in.DryRun); err != nil {
		return nil, err
	}
	out := &sdk.DescribeInstanceAttributeOutput{InstanceId: aws.String(id)}
	err = s.Steps.Read(ctx, func(v *fsm.View) error {
		rows, err := instanceRows(v, base.Account(c), []string{id})
		if err == nil {
			fill(rows[0], out)
		}
		return err
	})
	return out, err
}

// ModifyInstanceAttribute changes one attribute: the type or the user data of a stopped instance, its protection from
// termination, or what it does when its guest powers off.
func (s *Service) ModifyInstanceAttribute(ctx context.Context, c *principal.Caller, in *sdk.ModifyInstanceAttributeInput) (*sdk.ModifyInstanceAttributeOutput, error) {
	id, err := base.RequiredID("i", "InstanceId", in.InstanceId)
	if err != nil {
		return nil, err
	}
	if in, err = namedAttribute(in); err != nil {
		return nil, err
	}
	change, err := attributeChange(in)
	if err != nil {
		return nil, err
	}
	if len(in.Groups) > 0 || in.SourceDestCheck != nil {
		return &sdk.ModifyInstanceAttributeOutput{}, s.modifyPrimaryInterface(ctx, c, in)
	}
	if in.DisableApiStop != nil || len(in.BlockDeviceMappings) > 0 {
		return &sdk.ModifyInstanceAttributeOutput{}, s.modifyRecords(ctx, c, in)
	}
	err = s.Steps.Decide(ctx, func(v *fsm.View) (fsm.Command, error) {
		own, err := ownInstances(v, base.Account(c), []string{id})
		if err != nil {
			return nil, err
		}
		cmd := modificationOf(own[0])
		if err := change(newInstanceRow(v, own[0]), cmd); err != nil {
			return nil, err
		}
		return cmd, operation.DryRun(in.DryRun)
	})
	switch {
	case errors.Is(err, fsm.ErrInvalid):
		return nil, base.Bad("IncorrectInstanceState", "The instance '%s' is not in the 'stopped' state.", id)
	case err != nil:
		return nil, err
	}
	s.Changed(ctx, c, "instance attribute changed", "instance", id)
	return &sdk.ModifyInstanceAttributeOutput{}, nil
}

// ResetInstanceAttribute turns the source/destination check on again. The kernel and the RAM disk are always those of the instance's volume.
func (s *Service) ResetInstanceAttribute(ctx context.Context, c *principal.Caller, in *sdk.ResetInstanceAttributeInput) (*sdk.ResetInstanceAttributeOutput, error) {
	if _, err := base.RequiredID("i", "InstanceId", in.InstanceId); err != nil {
		return nil, err
	}
	if in.Attribute != types.InstanceAttributeNameSourceDestCheck {
		return nil, base.Bad(base.CodeUnsupported, "The attribute %s cannot be changed.", in.Attribute)
	}
	on := &sdk.ModifyInstanceAttributeInput{InstanceId: in.InstanceId, SourceDestCheck: base.Truth(true), DryRun: in.DryRun}
	return &sdk.ResetInstanceAttributeOutput{}, s.modifyPrimaryInterface(ctx, c, on)
}

// modifyPrimaryInterface changes an attribute that an instance has from its primary interface.
func (s *Service) modifyPrimaryInterface(ctx context.Context, c *principal.Caller, in *sdk.ModifyInstanceAttributeInput) error {
	var nic string
	err := s.Steps.Read(ctx, func(v *fsm.View) error {
		own, err := ownInstances(v, base.Account(c), []string{*in.InstanceId})
		if err != nil {
			return err
		}
		if newInstanceRow(v, own[0]).nic == nil {
			return wrongState(*in.InstanceId, "modified")
		}
		nic = string(own[0].Interface)
		return nil
	})
	if err != nil {
		return err
	}
	_, err = s.ModifyNetworkInterfaceAttribute(ctx, c, &sdk.ModifyNetworkInterfaceAttributeInput{
		NetworkInterfaceId: &nic, DryRun: in.DryRun, Groups: in.Groups, SourceDestCheck: in.SourceDestCheck,
	})
	return err
}

// modifyRecords changes whether the API can stop an instance, or which of its volumes are deleted with it.
func (s *Service) modifyRecords(ctx context.Context, c *principal.Caller, in *sdk.ModifyInstanceAttributeInput) error {
	err := s.Steps.Decide(ctx, func(v *fsm.View) (fsm.Command, error) {
		own, err := ownInstances(v, base.Account(c), []string{*in.InstanceId})
		if err != nil {
			return nil, err
		}
		d := fsm.NewDraft(v)
		i, _ := fsm.Instances.Read(d, own[0].ID)
		if i.State == fsm.InstanceShuttingDown || i.State == fsm.InstanceTerminated {
			return nil, wrongState(*in.InstanceId, "modified")
		}
		if in.DisableApiStop != nil && i.Unstopped != aws.ToBool(in.DisableApiStop.Value) {
			i.Unstopped = !i.Unstopped
			fsm.Instances.Save(d, i.ID, i)
		}
		r := newInstanceRow(v, i)
		for _, m := range in.BlockDeviceMappings {
			if err := keepVolume(d, r, m); err != nil {
				return nil, err
			}
		}
		return d.Command(), operation.DryRun(in.DryRun)
	})
	if err == nil {
		s.Changed(ctx, c, "instance attribute changed", "instance", *in.InstanceId)
	}
	return err
}

// keepVolume sets whether the volume at a device is deleted with its instance. The other members can only be as they are.
func keepVolume(d *fsm.Draft, r instanceRow, m types.InstanceBlockDeviceMappingSpecification) error {
	at := slices.IndexFunc(r.volumes, func(x fsm.Volume) bool { return x.Attachment.Device == aws.ToString(m.DeviceName) })
	if at < 0 {
		return base.Bad("InvalidInstanceAttributeValue", "No device is currently mapped at %s", aws.ToString(m.DeviceName))
	}
	x := r.volumes[at]
	if m.Ebs == nil || m.NoDevice != nil || m.VirtualName != nil || m.Ebs.VolumeId != nil && *m.Ebs.VolumeId != string(x.ID) {
		return base.Bad(base.CodeUnsupported, "Only DeleteOnTermination of the device %s can be changed.", x.Attachment.Device)
	}
	if m.Ebs.DeleteOnTermination != nil && *m.Ebs.DeleteOnTermination != x.Attachment.DeleteOnTermination {
		attachment := *x.Attachment
		attachment.DeleteOnTermination = *m.Ebs.DeleteOnTermination
		x.Attachment = &attachment
		fsm.Volumes.Save(d, x.ID, x)
	}
	return nil
}

// modification puts a change of an instance into the command, or refuses it.
type modification func(instanceRow, *fsm.ModifyInstance) error

// attributeChange is the one change that a request asks for.
func attributeChange(in *sdk.ModifyInstanceAttributeInput) (modification, error) {
	spread, err := namedAttribute(in)
	if err != nil {
		return nil, err
	}
	if err := constants.Supports(spread, "InstanceId", "InstanceType", "UserData", "DisableApiTermination", "InstanceInitiatedShutdownBehavior",
		"SourceDestCheck", "DisableApiStop", "EbsOptimized", "EnaSupport", "Groups", "BlockDeviceMappings"); err != nil {
		return nil, err
	}
	var changes []modification
	if v := spread.InstanceType; v != nil {
		changes = append(changes, changeType(aws.ToString(v.Value)))
	}
	if v := spread.UserData; v != nil {
		changes = append(changes, func(_ instanceRow, cmd *fsm.ModifyInstance) error {
			if cmd.UserData = v.Value; len(v.Value) > maxUserData {
				return base.Invalid("User data is limited to %d bytes", maxUserData)
			}
			return nil
		})
	}
	if v := spread.DisableApiTermination; v != nil {
		changes = append(changes, func(_ instanceRow, cmd *fsm.ModifyInstance) error {
			cmd.Protected = aws.ToBool(v.Value)
			return nil
		})
	}
	if v := spread.InstanceInitiatedShutdownBehavior; v != nil {
		changes = append(changes, changeOnShutdown(aws.ToString(v.Value)))
	}
	changes = append(changes, fixedAttributes(spread)...)
	switch len(changes) {
	case 0:
		return nil, base.Bad(base.CodeMissing, "No attributes specified.")
	case 1:
		return changes[0], nil
	}
	return nil, base.Bad(base.CodeCombination, "Fields for multiple attribute types specified: change one attribute at a time.")
}

// fixedAttributes are the changes of attributes that can only be set to what they are.
func fixedAttributes(in *sdk.ModifyInstanceAttributeInput) (out []modification) {
	for _, fixed := range []struct {
		value *types.AttributeBooleanValue
		name  string
		is    func(instanceRow) bool
	}{
		{in.EnaSupport, "EnaSupport", func(r instanceRow) bool { return r.ena }},
		{in.EbsOptimized, "EbsOptimized", func(r instanceRow) bool { return r.optimized }},
	} {
		if fixed.value != nil {
			out = append(out, func(r instanceRow, _ *fsm.ModifyInstance) error {
				if is := fixed.is(r); aws.ToBool(fixed.value.Value) != is {
					return base.Bad(base.CodeUnsupported, "%s is always %t in Hive.", fixed.name, is)
				}
				return nil
			})
		}
	}
	for _, given := range []bool{in.SourceDestCheck != nil, len(in.Groups) > 0, in.DisableApiStop != nil, len(in.BlockDeviceMappings) > 0} {
		if given {
			out = append(out, elsewhere)
		}
	}
	return out
}

// elsewhere stands for a change that modifyPrimaryInterface or modifyRecords makes.
func elsewhere(instanceRow, *fsm.ModifyInstance) error { return nil }

func changeType(name string) modification {
	return func(r instanceRow, cmd *fsm.ModifyInstance) error {
		t, err := checkType(name)
		if err != nil {
			return err
		}
		if t.Arch != r.Arch {
			return base.Invalid("The architecture '%s' of the specified instance type does not match the architecture '%s' of the instance.", t.Arch, r.Arch)
		}
		cmd.Type, cmd.VCPUs, cmd.Memory, cmd.GPUs = t.Name, t.VCPUs, t.Memory, t.GPUs
		return nil
	}
}

func changeOnShutdown(behaviour string) modification {
	return func(_ instanceRow, cmd *fsm.ModifyInstance) error {
		if behaviour != onShutdownStop && behaviour != onShutdownTerminate {
			return base.Invalid("Invalid value '%s' for instanceInitiatedShutdownBehavior. It must be stop or terminate.", behaviour)
		}
		cmd.OnShutdown = behaviour
		return nil
	}
}

// namedAttribute is the request with what Attribute and Value say put where the other form of the request has it.
func namedAttribute(in *sdk.ModifyInstanceAttributeInput) (*sdk.ModifyInstanceAttributeInput, error) {
	if in.Attribute == "" {
		return in, nil
	}
	out, value := *in, aws.ToString(in.Value)
	out.Attribute, out.Value = "", nil
	boolean := func() (*types.AttributeBooleanValue, error) {
		b, err := strconv.ParseBool(strings.ToLower(value))
		if err != nil {
			return nil, base.Invalid("Invalid value '%s' for %s. It must be true or false.", value, in.Attribute)
		}
		return base.Truth(b), nil
	}
	var err error
	switch in.Attribute {
	case types.InstanceAttributeNameInstanceType:
		out.InstanceType = textValue(value)
	case types.InstanceAttributeNameInstanceInitiatedShutdownBehavior:
		out.InstanceInitiatedShutdownBehavior = textValue(value)
	case types.InstanceAttributeNameUserData:
		raw, e := base64.StdEncoding.DecodeString(value)
		if e != nil {
			return nil, base.Bad("InvalidUserData.Malformed", "Invalid BASE64 encoding of user data.")
		}
		out.UserData = &types.SecureBlobAttributeValue{Value: raw}
	case types.InstanceAttributeNameDisableApiTermination:
		out.DisableApiTermination, err = boolean()
	case types.InstanceAttributeNameSourceDestCheck:
		out.SourceDestCheck, err = boolean()
	case types.InstanceAttributeNameDisableApiStop:
		out.DisableApiStop, err = boolean()
	case types.InstanceAttributeNameEbsOptimized:
		out.EbsOptimized, err = boolean()
	default:
		return nil, base.Bad(base.CodeUnsupported, "The attribute %s cannot be changed.", in.Attribute)
	}
	return &out, err
}

// ModifyInstanceMetadataOptions changes how an instance reaches the metadata service, from now on.
func (s *Service) ModifyInstanceMetadataOptions(ctx context.Context, c *principal.Caller, in *sdk.ModifyInstanceMetadataOptionsInput) (*sdk.ModifyInstanceMetadataOptionsOutput, error) {
	id, err := base.RequiredID("i", "InstanceId", in.InstanceId)
	if err != nil {
		return nil, err
	}
	wanted := &types.InstanceMetadataOptionsRequest{
		HttpEndpoint: in.HttpEndpoint, HttpProtocolIpv6: in.HttpProtocolIpv6, HttpPutResponseHopLimit: in.HttpPutResponseHopLimit,
		HttpTokens: in.HttpTokens, InstanceMetadataTags: in.InstanceMetadataTags,
	}
	if err := checkMetadata(wanted); err != nil {
		return nil, err
	}
	var options fsm.MetadataOptions
	err = s.Steps.Decide(ctx, func(v *fsm.View) (fsm.Command, error) {
		own, err := ownInstances(v, base.Account(c), []string{id})
		if err != nil {
			return nil, err
		}
		cmd := modificationOf(own[0])
		cmd.Metadata = changedMetadata(cmd.Metadata, wanted)
		options = cmd.Metadata
		settings, _ := fsm.EC2SettingsOf.Get(v, own[0].Account)
		return cmd, cmp.Or(errTokens(settings, options), operation.DryRun(in.DryRun))
	})
	switch {
	case errors.Is(err, fsm.ErrInvalid):
		return nil, wrongState(id, "modified")
	case err != nil:
		return nil, err
	}
	s.Changed(ctx, c, "instance metadata options changed", "instance", id)
	return &sdk.ModifyInstanceMetadataOptionsOutput{InstanceId: aws.String(id), InstanceMetadataOptions: metadataOut(options)}, nil
}

// modificationOf is a modification that changes nothing yet.
func modificationOf(i fsm.Instance) *fsm.ModifyInstance {
	return &fsm.ModifyInstance{
		ID: i.ID, Account: i.Account, Rev: i.Rev, Type: i.Type, VCPUs: i.VCPUs, Memory: i.Memory, UserData: i.UserData,
		OnShutdown: i.OnShutdown, Protected: i.Protected, Metadata: i.Metadata,
	}
}
