package node

import (
	"context"
	"errors"

	awskms "github.com/aws/aws-sdk-go-v2/service/kms"
	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"

	"hive/awsd/kmsapi"
	"hive/awsd/protocol"
	"hive/awsd/s3api"
	"hive/iam/actions"
	"hive/iam/principal"
)

// mayList returns a function that tells whether a caller may list a bucket (s3:ListBucket).
func (n *Node) mayList() func(ctx context.Context, c *principal.Caller, bucket, key string) (bool, error) {
	may := n.may("ListObjectsV2")
	return func(ctx context.Context, c *principal.Caller, bucket, key string) (bool, error) {
		return may(ctx, c, &awss3.ListObjectsV2Input{Bucket: &bucket, Prefix: &key})
	}
}

// maySee returns a function that tells whether a caller may see the lock of a version. in is the input of the operation
// that would read it.
func (n *Node) maySee() func(ctx context.Context, c *principal.Caller, in any) (bool, error) {
	retention, hold := n.may("GetObjectRetention"), n.may("GetObjectLegalHold")
	return func(ctx context.Context, c *principal.Caller, in any) (bool, error) {
		if _, is := in.(*awss3.GetObjectRetentionInput); is {
			return retention(ctx, c, in)
		}
		return hold(ctx, c, in)
	}
}

// may returns a function that tells whether a caller may call an operation of S3 with an input.
func (n *Node) may(operation string) func(ctx context.Context, c *principal.Caller, in any) (bool, error) {
	service, needs := s3api.API().Service, actions.New(n.cfg.Region, n.control.View).Of("s3", operation)
	return func(ctx context.Context, c *principal.Caller, in any) (bool, error) {
		err := n.who.authorizer.Authorize(ctx, service, c, needs(c, in))
		if no := (*protocol.Error)(nil); errors.As(err, &no) {
			return false, nil
		}
		return err == nil, err
	}
}

// mayUseKey returns a function that tells whether a caller may use a key of KMS for an object or a volume.
func (n *Node) mayUseKey() func(ctx context.Context, c *principal.Caller, operation, key string) (bool, error) {
	service, needs := kmsapi.API().Service, actions.New(n.cfg.Region, n.control.View).Access("kms")
	return func(ctx context.Context, c *principal.Caller, operation, key string) (bool, error) {
		var input any = &awskms.DecryptInput{KeyId: &key}
		switch operation {
		case "GenerateDataKey":
			input = &awskms.GenerateDataKeyInput{KeyId: &key}
		case "GenerateDataKeyWithoutPlaintext":
			input = &awskms.GenerateDataKeyWithoutPlaintextInput{KeyId: &key}
		}
		err := n.who.authorizer.Authorize(ctx, service, c, needs(c, operation, input))
		if no := (*protocol.Error)(nil); errors.As(err, &no) {
			return false, nil
		}
		return err == nil, err
	}
}
