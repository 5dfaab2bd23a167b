package rbin

import (
	"context"
	"slices"
	"strings"

	sdk "github.com/aws/aws-sdk-go-v2/service/rbin"
	"github.com/aws/aws-sdk-go-v2/service/rbin/types"

	"hive/awsd/api/rbinapi"
	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/fsm"
)

// retag returns tags with further ones, which replace those of the same key.
func retag(have []fsm.Tag, more []types.Tag) ([]fsm.Tag, error) {
	out := slices.DeleteFunc(slices.Clone(have), func(t fsm.Tag) bool {
		return slices.ContainsFunc(more, func(o types.Tag) bool { return *o.Key == t.Key })
	})
	for _, t := range more {
		out = append(out, fsm.Tag{Key: *t.Key, Value: *t.Value})
	}
	operation.SortByKey(out, func(t fsm.Tag) string { return t.Key })
	return out, operation.CheckTags(&rbinapi.API().Service.Parameters, out)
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
	_, err := s.change(ctx, c, s.named(c, *in.ResourceArn), func(_ *fsm.Draft, x *fsm.RetentionRule) (err error) {
		x.Tags, err = retag(x.Tags, in.Tags)
		return err
	})
	return &sdk.TagResourceOutput{}, err
}

// UntagResource takes tags from a rule.
func (s *Service) UntagResource(ctx context.Context, c *principal.Caller, in *sdk.UntagResourceInput) (*sdk.UntagResourceOutput, error) {
	_, err := s.change(ctx, c, s.named(c, *in.ResourceArn), func(_ *fsm.Draft, x *fsm.RetentionRule) error {
		x.Tags = slices.DeleteFunc(x.Tags, func(t fsm.Tag) bool { return slices.Contains(in.TagKeys, t.Key) })
		return nil
	})
	return &sdk.UntagResourceOutput{}, err
}

// ListTagsForResource lists the tags of a rule.
func (s *Service) ListTagsForResource(ctx context.Context, c *principal.Caller, in *sdk.ListTagsForResourceInput) (*sdk.ListTagsForResourceOutput, error) {
	x, err := s.read(ctx, c, s.named(c, *in.ResourceArn))
	return &sdk.ListTagsForResourceOutput{Tags: tagsOut(x.Tags)}, err
}
