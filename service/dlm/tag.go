package dlm

import (
	"context"
	"strings"

	sdk "github.com/aws/aws-sdk-go-v2/service/dlm"

	"hive/awsd/api/dlmapi"
	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/fsm"
	"hive/service/dlm/dlmfsm"
)

func adding(tags map[string]string) operation.TagChange {
	return operation.TagChange{Add: operation.TagsFromMap(tags)}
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
	if x := (dlmfsm.SnapshotPolicy{ID: dlmfsm.SnapshotPolicyID(id), Account: account(c)}); x.ARN(s.cfg.Region) != arn {
		return arn
	}
	return id
}

// ListTagged implements service.TagSource.
func (s *Service) ListTagged(v *fsm.View, owner fsm.AccountID, visit func(string, []fsm.Tag)) {
	for _, x := range dlmfsm.SnapshotPolicies.By(v, fsm.ByAccount, string(owner)) {
		visit(x.ARN(s.cfg.Region), x.Tags)
	}
}

// Retag implements service.TagSource.
func (s *Service) Retag(ctx context.Context, c *principal.Caller, arn string, change operation.TagChange) error {
	in := &sdk.TagResourceInput{ResourceArn: &arn, Tags: tagsOut(change.Add)}
	if err := change.Validate(dlmapi.API(), "TagResource", in); err != nil {
		return err
	}
	return s.steps.Change(ctx, func(d *fsm.Draft) error {
		x, err := policy(d, c, s.named(c, arn))
		if err != nil {
			return err
		}
		if x.Tags, err = s.steps.Retag(x.Tags, change); err != nil {
			return err
		}
		dlmfsm.SnapshotPolicies.Save(d, x.ID, x)
		return nil
	})
}

// TagResource gives tags to a policy.
func (s *Service) TagResource(ctx context.Context, c *principal.Caller, in *sdk.TagResourceInput) (*sdk.TagResourceOutput, error) {
	return &sdk.TagResourceOutput{}, s.Retag(ctx, c, *in.ResourceArn, adding(in.Tags))
}

// UntagResource takes tags from a policy.
func (s *Service) UntagResource(ctx context.Context, c *principal.Caller, in *sdk.UntagResourceInput) (*sdk.UntagResourceOutput, error) {
	return &sdk.UntagResourceOutput{}, s.Retag(ctx, c, *in.ResourceArn, operation.TagChange{Remove: in.TagKeys})
}

// ListTagsForResource lists the tags of a policy.
func (s *Service) ListTagsForResource(ctx context.Context, c *principal.Caller, in *sdk.ListTagsForResourceInput) (*sdk.ListTagsForResourceOutput, error) {
	x, err := s.own(ctx, c, s.named(c, *in.ResourceArn))
	return &sdk.ListTagsForResourceOutput{Tags: tagsOut(x.Tags)}, err
}
