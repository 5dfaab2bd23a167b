package elb

import (
	"context"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"
	"github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/fsm"
)

// retag returns tags with further ones, which replace those of the same key.
func (s *Service) retag(have []fsm.Tag, more []types.Tag) ([]fsm.Tag, error) {
	given := operation.Each(more, func(t types.Tag) fsm.Tag { return fsm.Tag{Key: aws.ToString(t.Key), Value: aws.ToString(t.Value)} })
	for i, t := range given {
		if slices.ContainsFunc(given[:i], func(o fsm.Tag) bool { return o.Key == t.Key }) {
			return nil, bad("DuplicateTagKeys", "The tag key '%s' was specified more than once", t.Key)
		}
	}
	out := slices.DeleteFunc(slices.Clone(have), func(o fsm.Tag) bool {
		return slices.ContainsFunc(given, func(t fsm.Tag) bool { return o.Key == t.Key })
	})
	out = append(out, given...)
	if err := operation.CheckTags(&s.steps.Service.Parameters, out); err != nil {
		return nil, err
	}
	slices.SortFunc(out, func(a, b fsm.Tag) int { return strings.Compare(a.Key, b.Key) })
	return out, nil
}

// tagged is a resource that has tags. save adds it to the decision with other ones.
type tagged struct {
	tags []fsm.Tag
	save func([]fsm.Tag)
}

// taggedBy reads the resources of ARNs. Listeners are parts of their load balancer's record, which is saved once for all of them.
type taggedBy struct {
	s         *Service
	d         *fsm.Draft
	c         *principal.Caller
	balancers map[string]*fsm.LoadBalancer
}

func (b *taggedBy) find(arn string) (tagged, error) {
	fields := strings.SplitN(arn, ":", 6)
	kind, _, _ := strings.Cut(fields[len(fields)-1], "/")
	switch kind {
	case "loadbalancer":
		x, err := b.s.balancer(b.d, b.c, arn)
		if err != nil {
			return tagged{}, err
		}
		own := b.own(x)
		return tagged{own.Tags, func(tags []fsm.Tag) { own.Tags = tags }}, nil
	case "listener":
		x, at, err := b.s.listener(b.d, b.c, arn)
		if err != nil {
			return tagged{}, err
		}
		l := &b.own(x).Listeners[at]
		return tagged{l.Tags, func(tags []fsm.Tag) { l.Tags = tags }}, nil
	case "targetgroup":
		x, err := b.s.group(b.d, b.c, arn)
		return tagged{x.Tags, func(tags []fsm.Tag) { x.Tags = tags; fsm.TargetGroups.Save(b.d, x.Key(), x) }}, err
	}
	return tagged{}, invalid("'%s' is not a valid ARN of a load balancer, a listener or a target group", arn)
}

func (b *taggedBy) own(x fsm.LoadBalancer) *fsm.LoadBalancer {
	if b.balancers[x.Key()] == nil {
		x.Listeners = slices.Clone(x.Listeners)
		b.balancers[x.Key()] = &x
	}
	return b.balancers[x.Key()]
}

// changeTags changes the tags of resources, of all or of none.
func (s *Service) changeTags(ctx context.Context, c *principal.Caller, arns []string, change func([]fsm.Tag) ([]fsm.Tag, error)) error {
	arns = slices.Clone(arns)
	slices.Sort(arns)
	return s.change(ctx, func(d *fsm.Draft) error {
		by := taggedBy{s, d, c, map[string]*fsm.LoadBalancer{}}
		for _, arn := range slices.Compact(arns) {
			x, err := by.find(arn)
			if err != nil {
				return err
			}
			tags, err := change(x.tags)
			if err != nil {
				return err
			}
			x.save(tags)
		}
		for key, x := range by.balancers {
			fsm.LoadBalancers.Save(d, key, *x)
		}
		return nil
	})
}

// AddTags gives tags to load balancers, target groups and listeners.
func (s *Service) AddTags(ctx context.Context, c *principal.Caller, in *sdk.AddTagsInput) (*sdk.AddTagsOutput, error) {
	return &sdk.AddTagsOutput{}, s.changeTags(ctx, c, in.ResourceArns, func(have []fsm.Tag) ([]fsm.Tag, error) { return s.retag(have, in.Tags) })
}

// RemoveTags takes tags from load balancers, target groups and listeners.
func (s *Service) RemoveTags(ctx context.Context, c *principal.Caller, in *sdk.RemoveTagsInput) (*sdk.RemoveTagsOutput, error) {
	return &sdk.RemoveTagsOutput{}, s.changeTags(ctx, c, in.ResourceArns, func(have []fsm.Tag) ([]fsm.Tag, error) {
		return slices.DeleteFunc(slices.Clone(have), func(t fsm.Tag) bool { return slices.Contains(in.TagKeys, t.Key) }), nil
	})
}

// maxDescribed is how many resources DescribeTags describes at once, as in AWS.
const maxDescribed = 20

// DescribeTags describes the tags of load balancers, target groups and listeners.
func (s *Service) DescribeTags(ctx context.Context, c *principal.Caller, in *sdk.DescribeTagsInput) (*sdk.DescribeTagsOutput, error) {
	if len(in.ResourceArns) > maxDescribed {
		return nil, invalid("Cannot have more than %d resources described", maxDescribed)
	}
	out := &sdk.DescribeTagsOutput{}
	return out, s.read(ctx, func(d *fsm.Draft) error {
		out.TagDescriptions = []types.TagDescription{}
		by := taggedBy{s, d, c, map[string]*fsm.LoadBalancer{}}
		for _, arn := range in.ResourceArns {
			x, err := by.find(arn)
			if err != nil {
				return err
			}
			out.TagDescriptions = append(out.TagDescriptions, types.TagDescription{ResourceArn: &arn, Tags: operation.Each(x.tags, func(t fsm.Tag) types.Tag {
				return types.Tag{Key: &t.Key, Value: &t.Value}
			})})
		}
		return nil
	})
}
