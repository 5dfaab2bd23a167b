package s3

import (
	"context"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"hive/awsd/auth/principal"
	"hive/fsm"
)

// This file has the configurations of inventories. inventoryrun.go delivers the inventories, inventoryrow.go has their rows,
// and inventoryfile.go their files.

const opInventory = "PutBucketInventoryConfiguration"

// PutBucketInventoryConfiguration sets an inventory of a bucket. As with access logs, the policy of the destination is asked at
// each delivery and not here.
func (s *Service) PutBucketInventoryConfiguration(ctx context.Context, c *principal.Caller, in *sdk.PutBucketInventoryConfigurationInput) (*sdk.PutBucketInventoryConfigurationOutput, error) {
	if in.InventoryConfiguration == nil {
		return nil, malformedXML.with()
	}
	if err := checkInventory(in.InventoryConfiguration); err != nil {
		return nil, err
	}
	return &sdk.PutBucketInventoryConfigurationOutput{}, s.keep(ctx, c, byID(in.Bucket, in.ExpectedBucketOwner, "Inventory", in.Id), in.InventoryConfiguration.Id, in)
}

func checkInventory(i *types.InventoryConfiguration) error {
	if i.Destination == nil || i.Destination.S3BucketDestination == nil || i.Schedule == nil {
		return malformedXML.with()
	}
	to := i.Destination.S3BucketDestination
	if bucket := inventoryTarget(to); !validBucketName(string(bucket)) {
		return invalidArgument.says("The destination of an inventory must be the ARN of a bucket: arn:aws:s3:::NAME.", "ArgumentName", "Bucket", "ArgumentValue", aws.ToString(to.Bucket))
	}
	for _, f := range i.OptionalFields {
		if inventoryFields[f] == nil {
			return notImplemented.says("The optional field "+string(f)+" of inventories is not supported.", "OptionalField", string(f))
		}
	}
	return nil
}

func inventoryTarget(to *types.InventoryS3BucketDestination) fsm.BucketName {
	return fsm.BucketName(strings.TrimPrefix(aws.ToString(to.Bucket), bucketARN("")))
}

func (s *Service) GetBucketInventoryConfiguration(ctx context.Context, c *principal.Caller, in *sdk.GetBucketInventoryConfigurationInput) (*sdk.GetBucketInventoryConfigurationOutput, error) {
	found, _, err := s.configured(ctx, c, byID(in.Bucket, in.ExpectedBucketOwner, "Inventory", in.Id), noConfiguration.with())
	if err != nil {
		return nil, err
	}
	return &sdk.GetBucketInventoryConfigurationOutput{InventoryConfiguration: found.(*sdk.PutBucketInventoryConfigurationInput).InventoryConfiguration}, nil //nolint:forcetypeassert // see configured
}

func (s *Service) DeleteBucketInventoryConfiguration(ctx context.Context, c *principal.Caller, in *sdk.DeleteBucketInventoryConfigurationInput) (*sdk.DeleteBucketInventoryConfigurationOutput, error) {
	return &sdk.DeleteBucketInventoryConfigurationOutput{}, s.unconfigure(ctx, c, byID(in.Bucket, in.ExpectedBucketOwner, "Inventory", in.Id), nil)
}

func (s *Service) ListBucketInventoryConfigurations(ctx context.Context, c *principal.Caller, in *sdk.ListBucketInventoryConfigurationsInput) (*sdk.ListBucketInventoryConfigurationsOutput, error) {
	all, next, err := s.listConfigured(ctx, c, byID(in.Bucket, in.ExpectedBucketOwner, "Inventory", nil), in.ContinuationToken)
	out := &sdk.ListBucketInventoryConfigurationsOutput{ContinuationToken: in.ContinuationToken, NextContinuationToken: next, IsTruncated: aws.Bool(next != nil)}
	for _, one := range all {
		out.InventoryConfigurationList = append(out.InventoryConfigurationList, *one.(*sdk.PutBucketInventoryConfigurationInput).InventoryConfiguration) //nolint:forcetypeassert // see configured
	}
	return out, err
}
