package network

import (
	"context"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/ec2/base"
	"hive/fsm"
)

// DescribeAccountAttributes tells the attributes that mean something here: the platform and the default VPC.
func (s *Service) DescribeAccountAttributes(ctx context.Context, c *principal.Caller, in *sdk.DescribeAccountAttributesInput) (*sdk.DescribeAccountAttributesOutput, error) {
	if err := operation.DryRun(in.DryRun); err != nil {
		return nil, err
	}
	vpc := "none"
	err := s.Steps.Read(ctx, func(v *fsm.View) error {
		if x, ok := fsm.DefaultVPC(v, base.Account(c)); ok {
			vpc = string(x.ID)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	out := &sdk.DescribeAccountAttributesOutput{AccountAttributes: []types.AccountAttribute{}}
	for _, a := range []struct {
		name  types.AccountAttributeName
		value string
	}{{types.AccountAttributeNameSupportedPlatforms, "VPC"}, {types.AccountAttributeNameDefaultVpc, vpc}} {
		if len(in.AttributeNames) == 0 || slices.Contains(in.AttributeNames, a.name) {
			out.AccountAttributes = append(out.AccountAttributes, types.AccountAttribute{
				AttributeName: aws.String(string(a.name)), AttributeValues: []types.AccountAttributeValue{{AttributeValue: aws.String(a.value)}},
			})
		}
	}
	return out, nil
}
