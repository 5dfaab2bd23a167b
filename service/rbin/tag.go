package rbin

import (
	"context"
	"strings"

	sdk "github.com/aws/aws-sdk-go-v2/service/rbin"
	"github.com/aws/aws-sdk-go-v2/service/rbin/types"

	"hive/awsd/api/rbinapi"
	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/fsm"
)

func tagIn(t types.Tag) fsm.Tag { return fsm.Tag{Key: *t.Key, Value: *t.Value} }

func adding(tags []types.Tag) operation.TagChange {
	return operation.TagChange{Add: operation.Each(tags, tagIn)}
}

func tagsOut(tags []fsm.Tag) []types.Tag {
	return operation.Each(tags, func(t fsm.Tag) types.Tag { return types.Tag{Key: &t.Key, Value: &t.Value} })
}

// named returns the identifier in a rule's ARN. An ARN of another region or account leads to no rule.
func (s *Service) named(c *principal.Caller, arn string) string {
	return strings.TrimPrefix(arn, (&fsm.RetentionRule{Account: fsm.AccountID(c.Account)}).ARN(s.cfg.Region))
}

// TagResource gives tags to a rule, also to a locked one.
func (s *Service) TagResource(ctx context.Context, c *principal.Caller, in *sdk.TagResourceInput) (*sdk.TagResourceOutput, error) {
	return &sdk.TagResourceOutput{}, s.Retag(ctx, c, *in.ResourceArn, adding(in.Tags))
}

// UntagResource takes tags from a rule.
func (s *Service) UntagResource(ctx context.Context, c *principal.Caller, in *sdk.UntagResourceInput) (*sdk.UntagResourceOutput, error) {
	return &sdk.UntagResourceOutput{}, s.Retag(ctx, c, *in.ResourceArn, operation.TagChange{Remove: in.TagKeys})
}

// ListTagsForResource lists the tags of a rule.
func (s *Service) ListTagsForResource(ctx context.Context, c *principal.Caller, in *sdk.ListTagsForResourceInput) (*sdk.ListTagsForResourceOutput, error) {
	x, err := s.read(ctx, c, s.named(c, *in.ResourceArn))
	return &sdk.ListTagsForResourceOutput{Tags: tagsOut(x.Tags)}, err
}

// ListTagged implements service.TagSource.
func (s *Service) ListTagged(v *fsm.View, owner fsm.AccountID, visit func(string, []fsm.Tag)) {
	for _, x := range fsm.RetentionRules.By(v, fsm.ByAccount, string(owner)) {
		visit(x.ARN(s.cfg.Region), x.Tags)
	}
}

// Retag implements service.TagSource.
func (s *Service) Retag(ctx context.Context, c *principal.Caller, arn string, change operation.TagChange) error {
	in := &sdk.TagResourceInput{ResourceArn: &arn, Tags: tagsOut(change.Add)}
	if err := change.Validate(rbinapi.API(), "TagResource", in); err != nil {
		return err
	}
	_, err := s.change(ctx, c, s.named(c, arn), func(_ *fsm.Draft, x *fsm.RetentionRule) (err error) {
		x.Tags, err = s.steps.Retag(x.Tags, change)
		return err
	})
	return err
}
