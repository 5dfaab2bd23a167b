package route53

import (
	"context"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/route53"
	"github.com/aws/aws-sdk-go-v2/service/route53/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/fsm"
)

// maxTags is the number of tags that a hosted zone can have.
const maxTags = 50

// onlyZones refuses the other type of resource that has tags in Route 53.
func onlyZones(kind types.TagResourceType) error {
	if kind != types.TagResourceTypeHostedzone {
		return invalid("Health checks are not supported: ResourceType must be hostedzone.")
	}
	return nil
}

// ChangeTagsForResource adds and removes tags of a hosted zone.
func (s *Service) ChangeTagsForResource(ctx context.Context, c *principal.Caller, in *sdk.ChangeTagsForResourceInput) (*sdk.ChangeTagsForResourceOutput, error) {
	if err := onlyZones(in.ResourceType); err != nil {
		return nil, err
	}
	change := operation.TagChange{Add: operation.Each(in.AddTags, tagIn), Remove: in.RemoveTagKeys}
	return &sdk.ChangeTagsForResourceOutput{}, s.Retag(ctx, c, zoneARN+bare(in.ResourceId), change)
}

func tagsOut(z fsm.HostedZone) types.ResourceTagSet {
	out := types.ResourceTagSet{ResourceId: aws.String(string(z.ID)), ResourceType: types.TagResourceTypeHostedzone, Tags: []types.Tag{}}
	for _, tag := range z.Tags {
		out.Tags = append(out.Tags, types.Tag{Key: aws.String(tag.Key), Value: aws.String(tag.Value)})
	}
	return out
}

// ListTagsForResource lists the tags of a hosted zone.
func (s *Service) ListTagsForResource(ctx context.Context, c *principal.Caller, in *sdk.ListTagsForResourceInput) (*sdk.ListTagsForResourceOutput, error) {
	if err := onlyZones(in.ResourceType); err != nil {
		return nil, err
	}
	z, err := s.one(ctx, c, in.ResourceId)
	if err != nil {
		return nil, err
	}
	out := tagsOut(z)
	return &sdk.ListTagsForResourceOutput{ResourceTagSet: &out}, nil
}

// ListTagsForResources lists the tags of several hosted zones.
func (s *Service) ListTagsForResources(ctx context.Context, c *principal.Caller, in *sdk.ListTagsForResourcesInput) (*sdk.ListTagsForResourcesOutput, error) {
	if err := onlyZones(in.ResourceType); err != nil {
		return nil, err
	}
	out := &sdk.ListTagsForResourcesOutput{ResourceTagSets: []types.ResourceTagSet{}}
	for _, id := range in.ResourceIds {
		z, err := s.one(ctx, c, &id)
		if err != nil {
			return nil, err
		}
		out.ResourceTagSets = append(out.ResourceTagSets, tagsOut(z))
	}
	return out, nil
}

func tagIn(t types.Tag) fsm.Tag {
	return fsm.Tag{Key: aws.ToString(t.Key), Value: aws.ToString(t.Value)}
}

// zoneARN is the ARN of a hosted zone without its id.
const zoneARN = "arn:aws:route53:::hostedzone/"

// ListTagged implements tagging.Source.
func (s *Service) ListTagged(v *fsm.View, owner fsm.AccountID, visit func(string, []fsm.Tag)) {
	for _, z := range fsm.HostedZones.Scan(v, fsm.HostedZoneKey(owner, "")) {
		visit(zoneARN+string(z.ID), z.Tags)
	}
}

// Retag implements tagging.Source.
func (s *Service) Retag(ctx context.Context, c *principal.Caller, arn string, change operation.TagChange) error {
	_, err := s.change(ctx, c, nil, func(d *fsm.Draft) error {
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
	return err
}
