package s3

import (
	"context"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"hive/awsd/auth/principal"
	"hive/fsm"
)

func encryptionOf(bucket, expected *string) configuration {
	return configuration{bucket: bucket, expected: expected, operation: "PutBucketEncryption"}
}

// PutBucketEncryption sets how new objects of a bucket are encrypted if their requests do not say it, and whether SSE-C is
// blocked. As in S3, the key of KMS is checked only when an object needs it.
func (s *Service) PutBucketEncryption(ctx context.Context, c *principal.Caller, in *sdk.PutBucketEncryptionInput) (*sdk.PutBucketEncryptionOutput, error) {
	if in.ServerSideEncryptionConfiguration == nil || len(in.ServerSideEncryptionConfiguration.Rules) != 1 {
		return nil, malformedXML.with()
	}
	if by := in.ServerSideEncryptionConfiguration.Rules[0].ApplyServerSideEncryptionByDefault; by != nil {
		switch {
		case by.SSEAlgorithm == types.ServerSideEncryptionAwsKmsDsse:
			return nil, notImplemented.says("Server-side encryption with " + string(by.SSEAlgorithm) + " is not supported: use AES256 or aws:kms.")
		case by.SSEAlgorithm != types.ServerSideEncryptionAes256 && by.SSEAlgorithm != types.ServerSideEncryptionAwsKms:
			return nil, malformedXML.with()
		case by.SSEAlgorithm == types.ServerSideEncryptionAes256 && anySet(by.KMSMasterKeyID):
			return nil, invalidArgument.says("a KMSMasterKeyID is not applicable if the default sse algorithm is not aws:kms or aws:kms:dsse",
				"ArgumentName", "ApplyServerSideEncryptionByDefault")
		}
	}
	return &sdk.PutBucketEncryptionOutput{}, s.configure(ctx, c, encryptionOf(in.Bucket, in.ExpectedBucketOwner), in, nil)
}

func (s *Service) GetBucketEncryption(ctx context.Context, c *principal.Caller, in *sdk.GetBucketEncryptionInput) (*sdk.GetBucketEncryptionOutput, error) {
	found, _, err := s.configured(ctx, c, encryptionOf(in.Bucket, in.ExpectedBucketOwner), noEncryption.with("BucketName", *in.Bucket))
	if err != nil {
		return nil, err
	}
	return &sdk.GetBucketEncryptionOutput{ServerSideEncryptionConfiguration: found.(*sdk.PutBucketEncryptionInput).ServerSideEncryptionConfiguration}, nil //nolint:forcetypeassert // see configured
}

func (s *Service) DeleteBucketEncryption(ctx context.Context, c *principal.Caller, in *sdk.DeleteBucketEncryptionInput) (*sdk.DeleteBucketEncryptionOutput, error) {
	return &sdk.DeleteBucketEncryptionOutput{}, s.unconfigure(ctx, c, encryptionOf(in.Bucket, in.ExpectedBucketOwner), nil)
}

// cryptRule is the configuration of a bucket's encryption. A bucket without one has the zero value.
type cryptRule struct {
	*types.ServerSideEncryptionRule
}

// defaultEncryption reads the configuration in this node's state.
func (s *Service) defaultEncryption(bucket fsm.BucketName) (cryptRule, error) {
	text := ""
	err := s.local(s.cfg.Control, func(v *fsm.View) error {
		found, _ := fsm.BucketConfigs.Get(v, fsm.NewBucketConfigKey(bucket, "PutBucketEncryption", ""))
		text = found.Text
		return nil
	})
	if err != nil || text == "" {
		return cryptRule{}, err
	}
	in, err := documents.ReadDocument("PutBucketEncryption", text)
	if err != nil {
		return cryptRule{}, err
	}
	return cryptRule{&in.(*sdk.PutBucketEncryptionInput).ServerSideEncryptionConfiguration.Rules[0]}, nil //nolint:forcetypeassert // see ReadDocument
}

func (r cryptRule) blocksCustomerKeys() bool {
	return r.ServerSideEncryptionRule != nil && r.BlockedEncryptionTypes != nil && slices.Contains(r.BlockedEncryptionTypes.EncryptionType, types.EncryptionTypeSseC)
}

// complete adds what a request leaves to the bucket. A rule that names no encryption stands for SSE-S3, as in S3.
func (r cryptRule) complete(w cryptWish) cryptWish {
	if r.ServerSideEncryptionRule == nil {
		return w
	}
	if w.method == "" {
		w.method = types.ServerSideEncryptionAes256
		if by := r.ApplyServerSideEncryptionByDefault; by != nil {
			w.method, w.key = by.SSEAlgorithm, by.KMSMasterKeyID
		}
	}
	if w.bucketKey == nil {
		w.bucketKey = aws.Bool(aws.ToBool(r.BucketKeyEnabled))
	}
	return w
}
