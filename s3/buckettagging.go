package s3

import (
	"context"
	"errors"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"hive/awsd/auth/principal"
	"hive/fsm"
)

// GetBucketTagging lists a bucket's tags by key. Without tags it returns NoSuchTagSet.
func (s *Service) GetBucketTagging(ctx context.Context, c *principal.Caller, in *sdk.GetBucketTaggingInput) (*sdk.GetBucketTaggingOutput, error) {
	if _, err := s.bucket(ctx, c, in.Bucket, in.ExpectedBucketOwner); err != nil {
		return nil, err
	}
	out := &sdk.GetBucketTaggingOutput{}
	err := s.local(s.cfg.Control, func(v *fsm.View) error {
		for _, t := range fsm.TagsOf(v, fsm.BucketName(*in.Bucket).Resource()) {
			out.TagSet = append(out.TagSet, types.Tag{Key: aws.String(t.Key), Value: aws.String(t.Value)})
		}
		return nil
	})
	if err == nil && len(out.TagSet) == 0 {
		err = noSuchTagSet.with("BucketName", *in.Bucket)
	}
	return out, err
}

// PutBucketTagging replaces a bucket's tags.
func (s *Service) PutBucketTagging(ctx context.Context, c *principal.Caller, in *sdk.PutBucketTaggingInput) (*sdk.PutBucketTaggingOutput, error) {
	if in.Tagging == nil {
		return nil, malformedXML.with()
	}
	tags, err := bucketTags(in.Tagging.TagSet)
	if err != nil {
		return nil, err
	}
	return &sdk.PutBucketTaggingOutput{}, s.setBucketTags(ctx, c, in.Bucket, in.ExpectedBucketOwner, tags)
}

// DeleteBucketTagging removes a bucket's tags.
func (s *Service) DeleteBucketTagging(ctx context.Context, c *principal.Caller, in *sdk.DeleteBucketTaggingInput) (*sdk.DeleteBucketTaggingOutput, error) {
	return &sdk.DeleteBucketTaggingOutput{}, s.setBucketTags(ctx, c, in.Bucket, in.ExpectedBucketOwner, nil)
}

func (s *Service) setBucketTags(ctx context.Context, c *principal.Caller, bucket, expected *string, tags []fsm.Tag) error {
	b, err := s.bucket(ctx, c, bucket, expected)
	if err != nil {
		return err
	}
	name := fsm.BucketName(*bucket)
	err = s.cfg.Control.Propose(ctx, &fsm.SetTags{Account: b.Owner, Resource: name.Resource(), Tags: tags})
	if errors.Is(err, fsm.ErrNotFound) {
		return scope{bucket: name}.noSuchBucket()
	}
	return err
}
