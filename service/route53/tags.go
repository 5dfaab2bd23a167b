package route53

import (
	"context"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/route53"
	"github.com/aws/aws-sdk-go-v2/service/route53/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/fsm"
)

const (
	maxTags   = 50
	arnPrefix = "arn:aws:route53:::"
	// zoneARN and checkARN are ARNs without their id.
	zoneARN  = arnPrefix + "hostedzone/"
	checkARN = arnPrefix + "healthcheck/"
)

// ChangeTagsForResource adds and removes tags of a hosted zone or health check.
func (s *Service) ChangeTagsForResource(
	ctx context.Context, c *principal.Caller, in *sdk.ChangeTagsForResourceInput,
) (*sdk.ChangeTagsForResourceOutput, error) {
	change := operation.TagChange{Add: operation.Each(in.AddTags, tagIn), Remove: in.RemoveTagKeys}
	arn := arnPrefix + string(in.ResourceType) + "/" + bare(in.ResourceId)
	return &sdk.ChangeTagsForResourceOutput{}, s.Retag(ctx, c, arn, change)
}

func (s *Service) tagsOf(
	ctx context.Context, c *principal.Caller, kind types.TagResourceType, id string,
) (*types.ResourceTagSet, error) {
	out := &types.ResourceTagSet{ResourceId: &id, ResourceType: kind}
	if kind != types.TagResourceTypeHealthcheck {
		z, err := s.one(ctx, c, &id)
		out.Tags = operation.Each(z.Tags, tagOut)
		return out, err
	}
	x, err := s.readCheck(ctx, c, id)
	if err != nil {
		return nil, err
	}
	out.Tags = operation.Each(x.Tags, tagOut)
	return out, nil
}

// ListTagsForResource lists the tags of a hosted zone or health check.
func (s *Service) ListTagsForResource(
	ctx context.Context, c *principal.Caller, in *sdk.ListTagsForResourceInput,
) (*sdk.ListTagsForResourceOutput, error) {
	tags, err := s.tagsOf(ctx, c, in.ResourceType, bare(in.ResourceId))
	return &sdk.ListTagsForResourceOutput{ResourceTagSet: tags}, err
}

// ListTagsForResources lists the tags of several hosted zones or health checks.
func (s *Service) ListTagsForResources(
	ctx context.Context, c *principal.Caller, in *sdk.ListTagsForResourcesInput,
) (*sdk.ListTagsForResourcesOutput, error) {
	out := &sdk.ListTagsForResourcesOutput{ResourceTagSets: []types.ResourceTagSet{}}
	for _, id := range in.ResourceIds {
		tags, err := s.tagsOf(ctx, c, in.ResourceType, bare(&id))
		if err != nil {
			return nil, err
		}
		out.ResourceTagSets = append(out.ResourceTagSets, *tags)
	}
	return out, nil
}

func tagIn(t types.Tag) fsm.Tag {
	return fsm.Tag{Key: aws.ToString(t.Key), Value: aws.ToString(t.Value)}
}

func tagOut(t fsm.Tag) types.Tag { return types.Tag{Key: &t.Key, Value: &t.Value} }

// ListTagged implements service.TagSource.
func (s *Service) ListTagged(v *fsm.View, owner fsm.AccountID, visit func(string, []fsm.Tag)) {
	for _, z := range fsm.HostedZones.Scan(v, fsm.HostedZoneKey(owner, "")) {
		visit(zoneARN+string(z.ID), z.Tags)
	}
	for _, x := range fsm.DNSHealthChecks.By(v, fsm.ByAccount, string(owner)) {
		visit(checkARN+x.ID, x.Tags)
	}
}

// Retag implements service.TagSource.
func (s *Service) Retag(ctx context.Context, c *principal.Caller, arn string, change operation.TagChange) error {
	return s.steps.Change(ctx, func(d *fsm.Draft) error {
		if id, ok := strings.CutPrefix(arn, checkARN); ok {
			return retagCheck(d, c, id, change)
		}
		z, err := zone(d, c, &arn)
		if err != nil || zoneARN+string(z.ID) != arn {
			return noZone(&arn)
		}
		if z.Tags = change.Merge(z.Tags); len(z.Tags) > maxTags {
			return invalid("A hosted zone can have at most %d tags.", maxTags)
		}
		fsm.HostedZones.Save(d, fsm.HostedZoneKey(z.Account, z.ID), z)
		return nil
	})
}

func retagCheck(d *fsm.Draft, c *principal.Caller, id string, change operation.TagChange) error {
	x, err := findCheck(d.View(), account(c), id)
	if err != nil {
		return err
	}
	if x.Tags = change.Merge(x.Tags); len(x.Tags) > maxTags {
		return invalid("A health check can have at most %d tags.", maxTags)
	}
	fsm.DNSHealthChecks.Save(d, x.Key(), x.DNSHealthCheck)
	return nil
}
