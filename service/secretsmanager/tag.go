package secretsmanager

import (
	"context"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/secretsmanager"
	"github.com/aws/aws-sdk-go-v2/service/secretsmanager/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/fsm"
	"hive/service/secretsmanager/secretsfsm"
)

func adding(tags []types.Tag) operation.TagChange {
	tagIn := func(t types.Tag) fsm.Tag { return fsm.Tag{Key: aws.ToString(t.Key), Value: aws.ToString(t.Value)} }
	return operation.TagChange{Add: operation.Each(tags, tagIn)}
}

func tagsOut(tags []fsm.Tag) []types.Tag {
	return operation.Each(tags, func(t fsm.Tag) types.Tag { return types.Tag{Key: &t.Key, Value: &t.Value} })
}

// TagResource adds or replaces tags.
func (s *Service) TagResource(
	ctx context.Context, c *principal.Caller, in *sdk.TagResourceInput,
) (*sdk.TagResourceOutput, error) {
	_, err := s.update(ctx, c, *in.SecretId, s.retagging(adding(in.Tags)))
	return &sdk.TagResourceOutput{}, err
}

// UntagResource removes tags.
func (s *Service) UntagResource(
	ctx context.Context, c *principal.Caller, in *sdk.UntagResourceInput,
) (*sdk.UntagResourceOutput, error) {
	_, err := s.update(ctx, c, *in.SecretId, s.retagging(operation.TagChange{Remove: in.TagKeys}))
	return &sdk.UntagResourceOutput{}, err
}

func (s *Service) retagging(change operation.TagChange) func(*fsm.Draft, *secretsfsm.Secret) error {
	return func(_ *fsm.Draft, x *secretsfsm.Secret) (err error) {
		if slices.ContainsFunc(change.Remove, func(key string) bool { return strings.HasPrefix(key, "aws:") }) {
			return invalid("Tag keys starting with 'aws:' are reserved for internal use")
		}
		x.Tags, err = s.steps.Retag(x.Tags, change)
		return err
	}
}

// ListTagged implements service.TagSource.
func (s *Service) ListTagged(v *fsm.View, owner fsm.AccountID, visit func(string, []fsm.Tag)) {
	for _, x := range secretsfsm.Secrets.By(v, fsm.ByAccount, string(owner)) {
		visit(x.ARN, x.Tags)
	}
}

// Retag implements service.TagSource. It needs the complete ARN, because the Tagging API authorizes the ARN as given.
func (s *Service) Retag(ctx context.Context, c *principal.Caller, arn string, change operation.TagChange) error {
	_, err := s.update(ctx, c, arn, func(d *fsm.Draft, x *secretsfsm.Secret) error {
		if x.ARN != arn {
			return errNotFound
		}
		return s.retagging(change)(d, x)
	})
	return err
}
