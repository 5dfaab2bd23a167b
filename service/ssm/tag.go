package ssm

import (
	"context"
	"errors"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ssm"
	"github.com/aws/aws-sdk-go-v2/service/ssm/types"

	"hive/awsd/api/ssmapi"
	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/awsd/protocol"
	"hive/fsm"
	"hive/service/ssm/ssmfsm"
)

func tagIn(t types.Tag) fsm.Tag {
	return fsm.Tag{Key: aws.ToString(t.Key), Value: aws.ToString(t.Value)}
}

func tagOut(t fsm.Tag) types.Tag { return types.Tag{Key: &t.Key, Value: &t.Value} }

func adding(tags []types.Tag) operation.TagChange {
	return operation.TagChange{Add: operation.Each(tags, tagIn)}
}

// tagged changes the tags of the parameter that a request names. Only parameters can have tags here.
func (s *Service) tagged(ctx context.Context, c *principal.Caller, kind types.ResourceTypeForTagging, name string,
	change operation.TagChange) error {
	if kind != types.ResourceTypeForTaggingParameter {
		return bad("InvalidResourceType", "The resource type %s is not supported: it must be Parameter.", kind)
	}
	err := s.steps.Change(ctx, func(d *fsm.Draft) error {
		x, err := s.own(d, c, name)
		if err != nil {
			return err
		}
		if x.Tags, err = s.steps.Retag(x.Tags, change); err != nil {
			return err
		}
		ssmfsm.Parameters.Save(d, ssmfsm.ParameterKey(x.Account, x.Name), x)
		return nil
	})
	return asResource(err, name)
}

// asResource words that a parameter does not exist as the operations on tags do.
func asResource(err error, name string) error {
	if refused := (*protocol.Error)(nil); errors.As(err, &refused) && refused.Code == "ParameterNotFound" {
		return bad("InvalidResourceId", "The resource ID is not valid: there is no parameter %s.", name)
	}
	return err
}

// AddTagsToResource gives tags to a parameter.
func (s *Service) AddTagsToResource(ctx context.Context, c *principal.Caller, in *sdk.AddTagsToResourceInput) (*sdk.AddTagsToResourceOutput, error) {
	return &sdk.AddTagsToResourceOutput{}, s.tagged(ctx, c, in.ResourceType, *in.ResourceId, adding(in.Tags))
}

// RemoveTagsFromResource takes tags from a parameter.
func (s *Service) RemoveTagsFromResource(ctx context.Context, c *principal.Caller, in *sdk.RemoveTagsFromResourceInput) (*sdk.RemoveTagsFromResourceOutput, error) {
	change := operation.TagChange{Remove: in.TagKeys}
	return &sdk.RemoveTagsFromResourceOutput{}, s.tagged(ctx, c, in.ResourceType, *in.ResourceId, change)
}

// ListTagsForResource returns the tags of a parameter.
func (s *Service) ListTagsForResource(ctx context.Context, c *principal.Caller, in *sdk.ListTagsForResourceInput) (*sdk.ListTagsForResourceOutput, error) {
	if in.ResourceType != types.ResourceTypeForTaggingParameter {
		return nil, bad("InvalidResourceType", "The resource type %s is not supported: it must be Parameter.", in.ResourceType)
	}
	out := &sdk.ListTagsForResourceOutput{TagList: []types.Tag{}}
	err := s.steps.Read(ctx, func(v *fsm.View) error {
		name, err := s.wholeName(c, *in.ResourceId)
		if err != nil {
			return err
		}
		x, err := s.find(v, c, name)
		out.TagList = operation.Each(x.Tags, tagOut)
		return err
	})
	return out, asResource(err, *in.ResourceId)
}

// ListTagged implements service.TagSource.
func (s *Service) ListTagged(v *fsm.View, owner fsm.AccountID, visit func(string, []fsm.Tag)) {
	for _, x := range ssmfsm.Parameters.By(v, fsm.ByAccount, string(owner)) {
		visit(*s.arn(x), x.Tags)
	}
}

// Retag implements service.TagSource.
func (s *Service) Retag(ctx context.Context, c *principal.Caller, arn string, change operation.TagChange) error {
	name, _ := ssmfsm.SplitParameter(arn)
	if *s.arn(ssmfsm.Parameter{Account: account(c), Name: name}) != arn {
		return asResource(notFound(arn), arn)
	}
	in := &sdk.AddTagsToResourceInput{
		ResourceType: types.ResourceTypeForTaggingParameter, ResourceId: &name, Tags: operation.Each(change.Add, tagOut),
	}
	if err := change.Validate(ssmapi.API(), "AddTagsToResource", in); err != nil {
		return err
	}
	return s.tagged(ctx, c, in.ResourceType, arn, change)
}
