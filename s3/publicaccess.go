package s3

import (
	"context"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"hive/awsd/auth/principal"
	"hive/fsm"
)

// PutPublicAccessBlock restricts public access to a bucket.
func (s *Service) PutPublicAccessBlock(ctx context.Context, c *principal.Caller, in *sdk.PutPublicAccessBlockInput) (*sdk.PutPublicAccessBlockOutput, error) {
	want := in.PublicAccessBlockConfiguration
	if want == nil {
		return nil, malformedXML.with()
	}
	return &sdk.PutPublicAccessBlockOutput{}, s.setBlock(ctx, c, in.Bucket, in.ExpectedBucketOwner, fsm.SetPublicAccessBlock{Block: fsm.PublicAccessBlock{
		BlockACLs: aws.ToBool(want.BlockPublicAcls), IgnoreACLs: aws.ToBool(want.IgnorePublicAcls),
		Policy: aws.ToBool(want.BlockPublicPolicy), Restrict: aws.ToBool(want.RestrictPublicBuckets),
	}})
}

// DeletePublicAccessBlock removes these restrictions, if there are any.
func (s *Service) DeletePublicAccessBlock(ctx context.Context, c *principal.Caller, in *sdk.DeletePublicAccessBlockInput) (*sdk.DeletePublicAccessBlockOutput, error) {
	return &sdk.DeletePublicAccessBlockOutput{}, s.setBlock(ctx, c, in.Bucket, in.ExpectedBucketOwner, fsm.SetPublicAccessBlock{Remove: true})
}

func (s *Service) setBlock(ctx context.Context, c *principal.Caller, bucket, expected *string, cmd fsm.SetPublicAccessBlock) error {
	b, err := s.ownBucket(ctx, c, bucket, expected)
	if err != nil {
		return err
	}
	cmd.Name, cmd.Block.Owner = fsm.BucketName(*bucket), b.Owner
	return scope{bucket: cmd.Name}.gone(s.cfg.Control.Propose(ctx, &cmd))
}

func (s *Service) GetPublicAccessBlock(ctx context.Context, c *principal.Caller, in *sdk.GetPublicAccessBlockInput) (*sdk.GetPublicAccessBlockOutput, error) {
	if _, err := s.ownBucket(ctx, c, in.Bucket, in.ExpectedBucketOwner); err != nil {
		return nil, err
	}
	var b fsm.PublicAccessBlock
	err := s.local(s.cfg.Control, func(v *fsm.View) error {
		var ok bool
		if b, ok = fsm.PublicAccessBlocks.Get(v, fsm.BucketName(*in.Bucket)); !ok {
			return noPublicAccessBlock.with("BucketName", *in.Bucket)
		}
		return nil
	})
	return &sdk.GetPublicAccessBlockOutput{PublicAccessBlockConfiguration: &types.PublicAccessBlockConfiguration{
		BlockPublicAcls: &b.BlockACLs, IgnorePublicAcls: &b.IgnoreACLs, BlockPublicPolicy: &b.Policy, RestrictPublicBuckets: &b.Restrict,
	}}, err
}

// accessOfNew returns the access settings of a new bucket. As in AWS since April 2023, its owner owns every object, and
// public access is blocked. While nodes of the first release
// are members, which would stop at such settings, a bucket is created without them, as there.
func (s *Service) accessOfNew(c *principal.Caller, in *sdk.CreateBucketInput) (*fsm.BucketAccess, *fsm.PublicAccessBlock, error) {
	owner := fsm.AccountID(c.Account)
	access := &fsm.BucketAccess{Owner: owner, Ownership: fsm.BucketOwnerEnforced}
	block := &fsm.PublicAccessBlock{Owner: owner, BlockACLs: true, IgnoreACLs: true, Policy: true, Restrict: true}
	if s.cfg.PublicBuckets != nil && s.cfg.PublicBuckets() {
		access.Ownership, block = fsm.OwnershipRemoved, nil
	}
	if in.ObjectOwnership != "" {
		var ok bool
		if access.Ownership, ok = ownerships[in.ObjectOwnership]; !ok {
			return nil, nil, invalidArgument.with("ArgumentName", "x-amz-object-ownership", "ArgumentValue", string(in.ObjectOwnership))
		}
	}
	asked := askedACL{canned: string(in.ACL), headers: [5]*string{in.GrantRead, in.GrantWrite, in.GrantReadACP, in.GrantWriteACP, in.GrantFullControl}}
	err := s.local(s.cfg.Control, func(v *fsm.View) (err error) {
		if !asked.given() {
			if in.ObjectOwnership == "" && !fsm.LevelReached(v, 2) {
				access, block = nil, nil
			}
			return nil
		}
		access.ACL, err = s.allowedACL(v, fsm.BucketName(*in.Bucket), asked, owner, owner)
		return err
	})
	switch {
	case err != nil:
		return nil, nil, err
	case access == nil:
		return nil, nil, nil
	case access.ACL != nil && !access.Ownership.Lists():
		return nil, nil, sharedACL.with("BucketName", *in.Bucket)
	case access.ACL.Public() && block != nil:
		return nil, nil, publicACL.with()
	}
	return access, block, nil
}
