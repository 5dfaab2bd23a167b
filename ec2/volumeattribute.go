package ec2

import (
	"context"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/ec2/base"
	"hive/fsm"
)

// DescribeVolumeAttribute tells one attribute of a volume.
func (s *Service) DescribeVolumeAttribute(ctx context.Context, c *principal.Caller, in *ec2.DescribeVolumeAttributeInput) (*ec2.DescribeVolumeAttributeOutput, error) {
	id, err := base.RequiredID("vol", "volumeId", in.VolumeId)
	if err != nil {
		return nil, err
	}
	var x fsm.Volume
	err = s.Steps.Read(ctx, func(v *fsm.View) (err error) {
		x, err = ownVolume(v, base.Account(c), fsm.VolumeID(id))
		return err
	})
	if err != nil {
		return nil, err
	}
	out := &ec2.DescribeVolumeAttributeOutput{VolumeId: &id}
	switch in.Attribute {
	case types.VolumeAttributeNameAutoEnableIO:
		out.AutoEnableIO = &types.AttributeBooleanValue{Value: aws.Bool(x.AutoEnableIO)}
	case types.VolumeAttributeNameProductCodes:
		out.ProductCodes = []types.ProductCode{}
	default:
		return nil, base.Missing("attribute")
	}
	return out, operation.DryRun(in.DryRun)
}

// ModifyVolumeAttribute sets whether I/O is enabled again by itself after AWS has disabled it. Hive never disables it: a volume whose
// content is in doubt does not open. So the attribute is only told again.
func (s *Service) ModifyVolumeAttribute(ctx context.Context, c *principal.Caller, in *ec2.ModifyVolumeAttributeInput) (*ec2.ModifyVolumeAttributeOutput, error) {
	id, err := base.RequiredID("vol", "volumeId", in.VolumeId)
	if err != nil {
		return nil, err
	}
	if in.AutoEnableIO == nil || in.AutoEnableIO.Value == nil {
		return nil, base.Missing("autoEnableIO")
	}
	err = s.Steps.Decide(ctx, func(v *fsm.View) (fsm.Command, error) {
		x, err := ownVolume(v, base.Account(c), fsm.VolumeID(id))
		if err != nil {
			return nil, err
		}
		d := fsm.NewDraft(v)
		if x.AutoEnableIO != *in.AutoEnableIO.Value {
			x.AutoEnableIO = *in.AutoEnableIO.Value
			fsm.Volumes.Save(d, x.ID, x)
		}
		return d.Command(), operation.DryRun(in.DryRun)
	})
	return &ec2.ModifyVolumeAttributeOutput{}, err
}

// EnableVolumeIO has nothing to do, because the I/O of a volume is never disabled.
func (s *Service) EnableVolumeIO(ctx context.Context, c *principal.Caller, in *ec2.EnableVolumeIOInput) (*ec2.EnableVolumeIOOutput, error) {
	id, err := base.RequiredID("vol", "volumeId", in.VolumeId)
	if err != nil {
		return nil, err
	}
	err = s.Steps.Read(ctx, func(v *fsm.View) error {
		_, err := ownVolume(v, base.Account(c), fsm.VolumeID(id))
		return err
	})
	if err != nil {
		return nil, err
	}
	return &ec2.EnableVolumeIOOutput{}, operation.DryRun(in.DryRun)
}
