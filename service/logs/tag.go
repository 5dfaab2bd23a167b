package logs

import (
	"context"
	"strings"

	sdk "github.com/aws/aws-sdk-go-v2/service/cloudwatchlogs"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/fsm"
	"hive/service/logs/logsfsm"
)

func adding(tags map[string]string) operation.TagChange {
	return operation.TagChange{Add: operation.TagsFromMap(tags)}
}

func checkARN(arn string) error {
	if !strings.HasPrefix(arn, "arn:") || strings.HasSuffix(arn, ":*") {
		return bad("ValidationException", "Invalid resourceArn")
	}
	return nil
}

// TagResource adds or replaces tags of a group.
func (s *Service) TagResource(ctx context.Context, c *principal.Caller, in *sdk.TagResourceInput) (*sdk.TagResourceOutput, error) {
	return &sdk.TagResourceOutput{}, s.Retag(ctx, c, *in.ResourceArn, adding(in.Tags))
}

// UntagResource removes tags of a group.
func (s *Service) UntagResource(ctx context.Context, c *principal.Caller, in *sdk.UntagResourceInput) (*sdk.UntagResourceOutput, error) {
	return &sdk.UntagResourceOutput{}, s.Retag(ctx, c, *in.ResourceArn, operation.TagChange{Remove: in.TagKeys})
}

// ListTagsForResource returns the tags of a group.
func (s *Service) ListTagsForResource(
	_ context.Context, c *principal.Caller, in *sdk.ListTagsForResourceInput,
) (*sdk.ListTagsForResourceOutput, error) {
	if err := checkARN(*in.ResourceArn); err != nil {
		return nil, err
	}
	tags, err := s.tagsOf(c, in.ResourceArn)
	return &sdk.ListTagsForResourceOutput{Tags: tags}, err
}

// TagLogGroup is the older form of TagResource.
func (s *Service) TagLogGroup(ctx context.Context, c *principal.Caller, in *sdk.TagLogGroupInput) (*sdk.TagLogGroupOutput, error) {
	return &sdk.TagLogGroupOutput{}, s.retag(ctx, c, *in.LogGroupName, adding(in.Tags))
}

// UntagLogGroup is the older form of UntagResource.
func (s *Service) UntagLogGroup(ctx context.Context, c *principal.Caller, in *sdk.UntagLogGroupInput) (*sdk.UntagLogGroupOutput, error) {
	return &sdk.UntagLogGroupOutput{}, s.retag(ctx, c, *in.LogGroupName, operation.TagChange{Remove: in.Tags})
}

// ListTagsLogGroup is the older form of ListTagsForResource.
func (s *Service) ListTagsLogGroup(
	_ context.Context, c *principal.Caller, in *sdk.ListTagsLogGroupInput,
) (*sdk.ListTagsLogGroupOutput, error) {
	tags, err := s.tagsOf(c, in.LogGroupName)
	return &sdk.ListTagsLogGroupOutput{Tags: tags}, err
}

func (s *Service) tagsOf(c *principal.Caller, identifier *string) (map[string]string, error) {
	x, err := s.group(c, nil, identifier)
	tags := map[string]string{}
	for _, t := range x.Tags {
		tags[t.Key] = t.Value
	}
	return tags, err
}

// ListTagged implements service.TagSource.
func (s *Service) ListTagged(v *fsm.View, owner fsm.AccountID, visit func(string, []fsm.Tag)) {
	for _, x := range logsfsm.LogGroups.Scan(v, logsfsm.LogGroupKey(owner, "")) {
		visit(s.arn(&x), x.Tags)
	}
}

// Retag implements service.TagSource.
func (s *Service) Retag(ctx context.Context, c *principal.Caller, arn string, change operation.TagChange) error {
	if err := checkARN(arn); err != nil {
		return err
	}
	return s.retag(ctx, c, arn, change)
}

func (s *Service) retag(ctx context.Context, c *principal.Caller, identifier string, change operation.TagChange) error {
	return s.update(ctx, c, identifier, func(x *logsfsm.LogGroup) (err error) {
		x.Tags, err = s.steps.Retag(x.Tags, change)
		return err
	})
}
