package s3

import (
	"context"
	"errors"
	"fmt"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"hive/awsd/auth/access"
	"hive/awsd/auth/policy"
	"hive/awsd/auth/principal"
	"hive/awsd/protocol"
	"hive/fsm"
)

// maxPolicy is the maximum length of a bucket policy in bytes.
const maxPolicy = 20 << 10

// PutBucketPolicy replaces a bucket's policy. The new policy applies on all nodes when the call returns.
func (s *Service) PutBucketPolicy(ctx context.Context, c *principal.Caller, in *sdk.PutBucketPolicyInput) (*sdk.PutBucketPolicyOutput, error) {
	b, err := s.ownBucket(ctx, c, in.Bucket, in.ExpectedBucketOwner)
	if err != nil {
		return nil, err
	}
	text, name := aws.ToString(in.Policy), fsm.BucketName(*in.Bucket)
	if len(text) > maxPolicy {
		return nil, malformedPolicy.says(fmt.Sprintf("The policy is %d bytes long. The maximum is %d.", len(text), maxPolicy))
	}
	if advice := protocol.EncodingAdvice(text); advice != "" {
		return nil, malformedPolicy.says("Policies must be valid JSON and the first byte must be '{'." + advice)
	}
	var p fsm.BucketPolicy
	err = s.local(s.cfg.Control, func(v *fsm.View) error {
		p, err = access.ReadBucketPolicy(v, b.Owner, name, text)
		return err
	})
	if bad := (*policy.MalformedError)(nil); errors.As(err, &bad) {
		return nil, malformedPolicy.says(bad.Message, "Detail", bad.Detail)
	}
	if err != nil {
		return nil, err
	}
	err = s.setPolicy(ctx, name, p)
	if errors.Is(err, fsm.ErrDenied) {
		err = accessDenied.says("User: " + c.ARN + " is not authorized to perform: s3:PutBucketPolicy on resource: \"" + bucketARN(string(name)) +
			"\" because public policies are prevented by the BlockPublicPolicy setting in S3 Block Public Access.")
	}
	return &sdk.PutBucketPolicyOutput{}, err
}

// DeleteBucketPolicy removes a bucket's policy, if there is one.
func (s *Service) DeleteBucketPolicy(ctx context.Context, c *principal.Caller, in *sdk.DeleteBucketPolicyInput) (*sdk.DeleteBucketPolicyOutput, error) {
	b, err := s.ownBucket(ctx, c, in.Bucket, in.ExpectedBucketOwner)
	if err != nil {
		return nil, err
	}
	return &sdk.DeleteBucketPolicyOutput{}, s.setPolicy(ctx, fsm.BucketName(*in.Bucket), fsm.BucketPolicy{Owner: b.Owner})
}

func (s *Service) setPolicy(ctx context.Context, name fsm.BucketName, p fsm.BucketPolicy) error {
	return scope{bucket: name}.gone(s.cfg.Control.Propose(ctx, &fsm.SetBucketPolicy{Name: name, Policy: p}))
}

// GetBucketPolicy returns the policy's original text.
func (s *Service) GetBucketPolicy(ctx context.Context, c *principal.Caller, in *sdk.GetBucketPolicyInput) (*sdk.GetBucketPolicyOutput, error) {
	p, err := s.policy(ctx, c, in.Bucket, in.ExpectedBucketOwner)
	if err != nil {
		return nil, err
	}
	return &sdk.GetBucketPolicyOutput{Policy: &p.Text}, nil
}

// GetBucketPolicyStatus reports whether a bucket's policy or access control list grants access to everybody. A bucket
// with neither has no status.
func (s *Service) GetBucketPolicyStatus(ctx context.Context, c *principal.Caller, in *sdk.GetBucketPolicyStatusInput) (*sdk.GetBucketPolicyStatusOutput, error) {
	p, err := s.policy(ctx, c, in.Bucket, in.ExpectedBucketOwner)
	if err != nil && codeOf(err) != noSuchBucketPolicy.code {
		return nil, err
	}
	x, sharingErr := s.sharing(fsm.BucketName(*in.Bucket))
	switch {
	case sharingErr != nil:
		return nil, sharingErr
	case !x.access.Ownership.Lists() && err != nil:
		return nil, err
	case x.access.Ownership.Lists():
		p.Public = p.Public || x.access.ACL.Public() && !x.block.IgnoreACLs
	}
	return &sdk.GetBucketPolicyStatusOutput{PolicyStatus: &types.PolicyStatus{IsPublic: &p.Public}}, nil
}

func (s *Service) policy(ctx context.Context, c *principal.Caller, bucket, expected *string) (p fsm.BucketPolicy, err error) {
	if _, err := s.ownBucket(ctx, c, bucket, expected); err != nil {
		return p, err
	}
	return p, s.local(s.cfg.Control, func(v *fsm.View) error {
		var ok bool
		if p, ok = fsm.BucketPolicies.Get(v, fsm.BucketName(*bucket)); !ok {
			return noSuchBucketPolicy.with("BucketName", *bucket)
		}
		return nil
	})
}

// ownBucket is like bucket, for operations that only the bucket's own account may use, whatever the policy says.
func (s *Service) ownBucket(ctx context.Context, c *principal.Caller, bucket, expected *string) (fsm.Bucket, error) {
	b, err := s.bucket(ctx, c, bucket, expected)
	if err == nil && string(b.Owner) != c.Account {
		err = methodNotAllowed.with()
	}
	return b, err
}
