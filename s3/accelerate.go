package s3

import (
	"context"
	"strings"

	sdk "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"hive/awsd/auth/principal"
)

// GetBucketAccelerateConfiguration returns what a client has set, or nothing if acceleration was never set.
func (s *Service) GetBucketAccelerateConfiguration(ctx context.Context, c *principal.Caller, in *sdk.GetBucketAccelerateConfigurationInput) (*sdk.GetBucketAccelerateConfigurationOutput, error) {
	status, err := s.said(ctx, c, in.Bucket, in.ExpectedBucketOwner, "accelerate")
	return &sdk.GetBucketAccelerateConfigurationOutput{Status: types.BucketAccelerateStatus(status)}, err
}

// PutBucketAccelerateConfiguration keeps the status. In AWS, it opens a second endpoint for distant clients. Here all clients
// already use the endpoint of a node.
func (s *Service) PutBucketAccelerateConfiguration(ctx context.Context, c *principal.Caller, in *sdk.PutBucketAccelerateConfigurationInput) (*sdk.PutBucketAccelerateConfigurationOutput, error) {
	want := in.AccelerateConfiguration
	switch {
	case want == nil:
		return nil, malformedXML.with()
	case strings.Contains(*in.Bucket, "."):
		return nil, invalidRequest.says("S3 Transfer Acceleration is not supported for buckets with periods (.) in their names")
	case want.Status == "":
		return &sdk.PutBucketAccelerateConfigurationOutput{}, s.exists(ctx, c, in.Bucket, in.ExpectedBucketOwner)
	}
	return &sdk.PutBucketAccelerateConfigurationOutput{}, s.say(ctx, c, in.Bucket, in.ExpectedBucketOwner, "accelerate", string(want.Status))
}
