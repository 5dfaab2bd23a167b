package ec2

import (
	"cmp"
	"context"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/ec2/base"
	"hive/fsm"
)

// Options that every instance has alike. They can be set to what they are, so that programs that set them always, and
// those that give back what a description told, go on.

// ModifyPrivateDnsNameOptions changes how an instance's host is named, and which records the name with the instance's id has in its VPC. The
// guest learns its name when it renews its lease.
func (s *Service) ModifyPrivateDnsNameOptions(ctx context.Context, c *principal.Caller, in *sdk.ModifyPrivateDnsNameOptionsInput) (*sdk.ModifyPrivateDnsNameOptionsOutput, error) {
	id, err := base.RequiredID("i", "InstanceId", in.InstanceId)
	if err != nil {
		return nil, err
	}
	if err := constants.Supports(in, "InstanceId", "EnableResourceNameDnsARecord", "EnableResourceNameDnsAAAARecord", "PrivateDnsHostnameType"); err != nil {
		return nil, err
	}
	err = s.Steps.Decide(ctx, func(v *fsm.View) (fsm.Command, error) {
		own, err := ownInstances(v, base.Account(c), []string{id})
		if err != nil {
			return nil, err
		}
		d := fsm.NewDraft(v)
		i, _ := fsm.Instances.Read(d, own[0].ID)
		i.NameA, i.NameAAAA = cmp.Or(in.EnableResourceNameDnsARecord, i.NameA), cmp.Or(in.EnableResourceNameDnsAAAARecord, i.NameAAAA)
		if in.PrivateDnsHostnameType != "" {
			i.NamedByID = in.PrivateDnsHostnameType == types.HostnameTypeResourceName
		}
		fsm.Instances.Save(d, i.ID, i)
		return d.Command(), operation.DryRun(in.DryRun)
	})
	if err != nil {
		return nil, err
	}
	s.Changed(ctx, c, "instance names changed", "instance", id)
	return &sdk.ModifyPrivateDnsNameOptionsOutput{Return: aws.Bool(true)}, nil
}
