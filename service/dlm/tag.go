package dlm

import (
	"context"
	"maps"
	"slices"
	"strings"

	sdk "github.com/aws/aws-sdk-go-v2/service/dlm"

	"hive/awsd/api/dlmapi"
	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/fsm"
)

// retag returns tags with further ones, which replace those of the same key. They are in order of key.
func retag(have []fsm.Tag, more map[string]string) ([]fsm.Tag, error) {
	all := map[string]string{}
	for _, t := range have {
		all[t.Key] = t.Value
	}
	maps.Copy(all, more)
	var out []fsm.Tag
	for _, key := range slices.Sorted(maps.Keys(all)) {
		out = append(out, fsm.Tag{Key: key, Value: all[key]})
	}
	codes := dlmapi.API().Service.Parameters
	return out, operation.CheckTags(&codes, out)
}

func tagsOut(tags []fsm.Tag) map[string]string {
	out := map[string]string{}
	for _, t := range tags {
		out[t.Key] = t.Value
	}
	return out
}

// named returns the id in a policy's ARN. An ARN of another region or account leads to no policy.
func (s *Service) named(c *principal.Caller, arn string) string {
	id := arn[strings.LastIndexByte(arn, '/')+1:]
	if x := (fsm.SnapshotPolicy{ID: fsm.SnapshotPolicyID(id), Account: account(c)}); x.ARN(s.cfg.Region) != arn {
		return arn
	}
	return id
}

// changeTags changes the tags of a policy.
func (s *Service) changeTags(ctx context.Context, c *principal.Caller, arn string, change func([]fsm.Tag) ([]fsm.Tag, error)) error {
	return s.change(ctx, func(d *fsm.Draft) error {
		x, err := policy(d, c, s.named(c, arn))
		if err != nil {
			return err
		}
		if x.Tags, err = change(x.Tags); err != nil {
			return err
		}
		fsm.SnapshotPolicies.Save(d, x.ID, x)
		return nil
	})
}

// TagResource gives tags to a policy.
func (s *Service) TagResource(ctx context.Context, c *principal.Caller, in *sdk.TagResourceInput) (*sdk.TagResourceOutput, error) {
	return &sdk.TagResourceOutput{}, s.changeTags(ctx, c, *in.ResourceArn, func(have []fsm.Tag) ([]fsm.Tag, error) { return retag(have, in.Tags) })
}

// UntagResource takes tags from a policy.
func (s *Service) UntagResource(ctx context.Context, c *principal.Caller, in *sdk.UntagResourceInput) (*sdk.UntagResourceOutput, error) {
	return &sdk.UntagResourceOutput{}, s.changeTags(ctx, c, *in.ResourceArn, func(have []fsm.Tag) ([]fsm.Tag, error) {
		return slices.DeleteFunc(slices.Clone(have), func(t fsm.Tag) bool { return slices.Contains(in.TagKeys, t.Key) }), nil
	})
}

// ListTagsForResource lists the tags of a policy.
func (s *Service) ListTagsForResource(ctx context.Context, c *principal.Caller, in *sdk.ListTagsForResourceInput) (*sdk.ListTagsForResourceOutput, error) {
	x, err := s.own(ctx, c, s.named(c, *in.ResourceArn))
	return &sdk.ListTagsForResourceOutput{Tags: tagsOut(x.Tags)}, err
}
