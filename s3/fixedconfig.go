package s3

import (
	"context"

	sdk "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"hive/awsd/auth/principal"
	"hive/fsm"
)

// This file implements settings of buckets for which Hive supports only one value. A request for that value succeeds
// and can be read back. A request for any other value is refused.

// said returns the last value that a client has set, or "".
func (s *Service) said(ctx context.Context, c *principal.Caller, bucket, expected *string, setting string) (string, error) {
	if err := s.exists(ctx, c, bucket, expected); err != nil {
		return "", err
	}
	return s.kept(fsm.BucketName(*bucket), setting)
}

// kept is like said, for callers that have already checked the access to the bucket.
func (s *Service) kept(name fsm.BucketName, setting string) (value string, err error) {
	err = s.local(s.cfg.Control, func(v *fsm.View) error {
		settings, _ := fsm.BucketSettingsOf.Get(v, name)
		value = settings.Values[setting]
		return nil
	})
	return value, err
}

// say stores the value that a client sets, unless it is stored already.
func (s *Service) say(ctx context.Context, c *principal.Caller, bucket, expected *string, setting, value string) error {
	b, err := s.bucket(ctx, c, bucket, expected)
	if err != nil {
		return err
	}
	name := fsm.BucketName(*bucket)
	if now, err := s.kept(name, setting); err != nil || now == value {
		return err
	}
	return scope{bucket: name}.gone(s.cfg.Control.Propose(ctx, &fsm.SetBucketSetting{Name: name, Owner: b.Owner, Setting: setting, Value: value}))
}

// GetBucketAbac returns that access control by a bucket's tags is disabled.
func (s *Service) GetBucketAbac(ctx context.Context, c *principal.Caller, in *sdk.GetBucketAbacInput) (*sdk.GetBucketAbacOutput, error) {
	return &sdk.GetBucketAbacOutput{AbacStatus: &types.AbacStatus{Status: types.BucketAbacStatusDisabled}}, s.exists(ctx, c, in.Bucket, in.ExpectedBucketOwner)
}

// PutBucketAbac accepts only Disabled.
func (s *Service) PutBucketAbac(ctx context.Context, c *principal.Caller, in *sdk.PutBucketAbacInput) (*sdk.PutBucketAbacOutput, error) {
	if in.AbacStatus == nil {
		return nil, malformedXML.with()
	}
	if in.AbacStatus.Status == types.BucketAbacStatusEnabled {
		return nil, notImplemented.says("Attribute-based access control with bucket tags is not supported.")
	}
	return &sdk.PutBucketAbacOutput{}, s.exists(ctx, c, in.Bucket, in.ExpectedBucketOwner)
}
