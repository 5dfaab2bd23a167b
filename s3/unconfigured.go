package s3

import (
	"context"

	sdk "github.com/aws/aws-sdk-go-v2/service/s3"

	"hive/awsd/auth/principal"
)

// This file implements configurations that no bucket of Hive can have. A read returns the response of S3 for a bucket
// without the configuration, and a deletion succeeds. Operations that would add one have no handler. Clients such as
// Terraform read all of these before they change a bucket.

// unset answers a read of a configuration that no bucket can have.
func (s *Service) unset(ctx context.Context, c *principal.Caller, bucket, expected *string, none fault) error {
	if _, err := s.bucket(ctx, c, bucket, expected); err != nil {
		return err
	}
	return none.with("BucketName", *bucket)
}

// exists refuses a bucket that does not exist or that the caller may not use.
func (s *Service) exists(ctx context.Context, c *principal.Caller, bucket, expected *string) error {
	_, err := s.bucket(ctx, c, bucket, expected)
	return err
}

func (s *Service) GetBucketMetadataConfiguration(ctx context.Context, c *principal.Caller, in *sdk.GetBucketMetadataConfigurationInput) (*sdk.GetBucketMetadataConfigurationOutput, error) {
	return nil, s.unset(ctx, c, in.Bucket, in.ExpectedBucketOwner, noMetadataTables)
}

func (s *Service) DeleteBucketMetadataConfiguration(ctx context.Context, c *principal.Caller, in *sdk.DeleteBucketMetadataConfigurationInput) (*sdk.DeleteBucketMetadataConfigurationOutput, error) {
	return &sdk.DeleteBucketMetadataConfigurationOutput{}, s.exists(ctx, c, in.Bucket, in.ExpectedBucketOwner)
}

func (s *Service) GetBucketMetadataTableConfiguration(ctx context.Context, c *principal.Caller, in *sdk.GetBucketMetadataTableConfigurationInput) (*sdk.GetBucketMetadataTableConfigurationOutput, error) {
	return nil, s.unset(ctx, c, in.Bucket, in.ExpectedBucketOwner, noMetadataTables)
}

func (s *Service) DeleteBucketMetadataTableConfiguration(ctx context.Context, c *principal.Caller, in *sdk.DeleteBucketMetadataTableConfigurationInput) (*sdk.DeleteBucketMetadataTableConfigurationOutput, error) {
	return &sdk.DeleteBucketMetadataTableConfigurationOutput{}, s.exists(ctx, c, in.Bucket, in.ExpectedBucketOwner)
}
