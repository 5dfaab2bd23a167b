package s3

import (
	"context"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3control"
	control "github.com/aws/aws-sdk-go-v2/service/s3control/types"

	"hive/awsd/auth/principal"
	"hive/fsm"
)

// PutPublicAccessBlock restricts public access to all buckets and access points of an account.
func (k *Control) PutPublicAccessBlock(ctx context.Context, c *principal.Caller, in *s3control.PutPublicAccessBlockInput) (*s3control.PutPublicAccessBlockOutput, error) {
	account, err := ownAccount(c, in.AccountId)
	if err == nil && in.PublicAccessBlockConfiguration == nil {
		err = malformedXML.with()
	}
	if err != nil {
		return nil, err
	}
	return &s3control.PutPublicAccessBlockOutput{}, k.service.steps.Decide(ctx, func(v *fsm.View) (fsm.Command, error) {
		d := fsm.NewDraft(v)
		fsm.AccountBlocks.Save(d, account, blockIn(account, in.PublicAccessBlockConfiguration))
		return d.Command(), nil
	})
}

// DeletePublicAccessBlock removes these restrictions, if there are any. Those of the buckets and access points stay.
func (k *Control) DeletePublicAccessBlock(ctx context.Context, c *principal.Caller, in *s3control.DeletePublicAccessBlockInput) (*s3control.DeletePublicAccessBlockOutput, error) {
	account, err := ownAccount(c, in.AccountId)
	if err != nil {
		return nil, err
	}
	return &s3control.DeletePublicAccessBlockOutput{}, k.service.steps.Decide(ctx, func(v *fsm.View) (fsm.Command, error) {
		d := fsm.NewDraft(v)
		if _, ok := fsm.AccountBlocks.Read(d, account); ok {
			fsm.AccountBlocks.Remove(d, account)
		}
		return d.Command(), nil
	})
}

// GetPublicAccessBlock returns the restrictions of an account.
func (k *Control) GetPublicAccessBlock(ctx context.Context, c *principal.Caller, in *s3control.GetPublicAccessBlockInput) (*s3control.GetPublicAccessBlockOutput, error) {
	account, err := ownAccount(c, in.AccountId)
	if err != nil {
		return nil, err
	}
	out := &s3control.GetPublicAccessBlockOutput{}
	return out, k.service.view(ctx, k.service.cfg.Control, func(v *fsm.View) error {
		b, ok := fsm.AccountBlocks.Get(v, account)
		if !ok {
			return noPublicAccessBlock.with("AccountId", string(account))
		}
		out.PublicAccessBlockConfiguration = blockOut(b)
		return nil
	})
}

func blockIn(owner fsm.AccountID, b *control.PublicAccessBlockConfiguration) fsm.PublicAccessBlock {
	return fsm.PublicAccessBlock{
		Owner: owner, BlockACLs: aws.ToBool(b.BlockPublicAcls), IgnoreACLs: aws.ToBool(b.IgnorePublicAcls), Policy: aws.ToBool(b.BlockPublicPolicy),
		Restrict: aws.ToBool(b.RestrictPublicBuckets),
	}
}

func blockOut(b fsm.PublicAccessBlock) *control.PublicAccessBlockConfiguration {
	return &control.PublicAccessBlockConfiguration{
		BlockPublicAcls: &b.BlockACLs, IgnorePublicAcls: &b.IgnoreACLs, BlockPublicPolicy: &b.Policy, RestrictPublicBuckets: &b.Restrict,
	}
}
