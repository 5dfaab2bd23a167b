package ssm

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ssm"
	"github.com/aws/aws-sdk-go-v2/service/ssm/types"

	"hive/awsd/api/ssmapi"
	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/awsd/protocol"
	"hive/fsm"
)

// tagsOf checks and returns the tags of a request.
func tagsOf(tags []types.Tag) ([]fsm.Tag, error) {
	var out []fsm.Tag
	for _, t := range tags {
		out = append(out, fsm.Tag{Key: aws.ToString(t.Key), Value: aws.ToString(t.Value)})
	}
	codes := ssmapi.API().Service.Parameters
	return out, operation.CheckTags(&codes, out)
}

// tagged changes the tags of the parameter that a request names. Only parameters can have tags here.
func (s *Service) tagged(ctx context.Context, c *principal.Caller, kind types.ResourceTypeForTagging, name string, change func([]fsm.Tag) ([]fsm.Tag, error)) error {
	if kind != types.ResourceTypeForTaggingParameter {
		return bad("InvalidResourceType", "The resource type %s is not supported: it must be Parameter.", kind)
	}
	err := s.change(ctx, func(d *fsm.Draft) error {
		x, err := s.own(d, c, name)
		if err != nil {
			return err
		}
		if x.Tags, err = change(slices.Clone(x.Tags)); err != nil {
			return err
		}
		fsm.Parameters.Save(d, fsm.ParameterKey(x.Account, x.Name), x)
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
	tags, err := tagsOf(in.Tags)
	if err != nil {
		return nil, err
	}
	return &sdk.AddTagsToResourceOutput{}, s.tagged(ctx, c, in.ResourceType, *in.ResourceId, func(have []fsm.Tag) ([]fsm.Tag, error) {
		have = slices.DeleteFunc(have, func(t fsm.Tag) bool {
			return slices.ContainsFunc(tags, func(o fsm.Tag) bool { return o.Key == t.Key })
		})
		have = append(have, tags...)
		slices.SortFunc(have, func(a, b fsm.Tag) int { return strings.Compare(a.Key, b.Key) })
		if len(have) > fsm.MaxResourceTags {
			codes := ssmapi.API().Service.Parameters
			return nil, codes.ManyTags(fsm.MaxResourceTags)
		}
		return have, nil
	})
}

// RemoveTagsFromResource takes tags from a parameter.
func (s *Service) RemoveTagsFromResource(ctx context.Context, c *principal.Caller, in *sdk.RemoveTagsFromResourceInput) (*sdk.RemoveTagsFromResourceOutput, error) {
	return &sdk.RemoveTagsFromResourceOutput{}, s.tagged(ctx, c, in.ResourceType, *in.ResourceId, func(have []fsm.Tag) ([]fsm.Tag, error) {
		return slices.DeleteFunc(have, func(t fsm.Tag) bool { return slices.Contains(in.TagKeys, t.Key) }), nil
	})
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
		for _, t := range x.Tags {
			out.TagList = append(out.TagList, types.Tag{Key: aws.String(t.Key), Value: aws.String(t.Value)})
		}
		return err
	})
	return out, asResource(err, *in.ResourceId)
}
