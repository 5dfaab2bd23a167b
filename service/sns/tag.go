package sns

import (
	"context"
	"errors"
	"net/http"

	sdk "github.com/aws/aws-sdk-go-v2/service/sns"
	"github.com/aws/aws-sdk-go-v2/service/sns/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/awsd/protocol"
	"hive/fsm"
	"hive/service/sns/snsfsm"
)

func adding(tags []types.Tag) operation.TagChange {
	return operation.TagChange{Add: operation.Each(tags, func(t types.Tag) fsm.Tag { return fsm.Tag{Key: *t.Key, Value: *t.Value} })}
}

// asResource returns the error that the operations on tags have for a missing topic.
func asResource(err error) error {
	if errors.Is(err, errNoTopic) {
		return protocol.Errorf(http.StatusNotFound, "ResourceNotFound", "Resource does not exist")
	}
	return err
}

// TagResource adds or replaces tags of a topic.
func (s *Service) TagResource(
	ctx context.Context, c *principal.Caller, in *sdk.TagResourceInput,
) (*sdk.TagResourceOutput, error) {
	return &sdk.TagResourceOutput{}, s.Retag(ctx, c, *in.ResourceArn, adding(in.Tags))
}

// UntagResource removes tags of a topic.
func (s *Service) UntagResource(
	ctx context.Context, c *principal.Caller, in *sdk.UntagResourceInput,
) (*sdk.UntagResourceOutput, error) {
	return &sdk.UntagResourceOutput{}, s.Retag(ctx, c, *in.ResourceArn, operation.TagChange{Remove: in.TagKeys})
}

// ListTagsForResource returns the tags of a topic.
func (s *Service) ListTagsForResource(
	ctx context.Context, c *principal.Caller, in *sdk.ListTagsForResourceInput,
) (*sdk.ListTagsForResourceOutput, error) {
	out := &sdk.ListTagsForResourceOutput{}
	return out, s.steps.Read(ctx, func(v *fsm.View) error {
		x, err := s.find(v, c.Account, *in.ResourceArn)
		out.Tags = operation.Each(x.Tags, func(t fsm.Tag) types.Tag { return types.Tag{Key: &t.Key, Value: &t.Value} })
		return asResource(err)
	})
}

// ListTagged implements service.TagSource.
func (s *Service) ListTagged(v *fsm.View, owner fsm.AccountID, visit func(string, []fsm.Tag)) {
	for _, x := range snsfsm.Topics.Scan(v, snsfsm.TopicKey(owner, "")) {
		visit(s.arn(&x), x.Tags)
	}
}

// Retag implements service.TagSource.
func (s *Service) Retag(ctx context.Context, c *principal.Caller, arn string, change operation.TagChange) error {
	return asResource(s.update(ctx, c, arn, func(_ *fsm.View, x *snsfsm.Topic) (err error) {
		x.Tags, err = s.steps.Retag(x.Tags, change)
		return err
	}))
}
