package elb

import (
	"context"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"
	"github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2/types"

	"hive/awsd/api/elbapi"
	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/fsm"
)

func tagIn(t types.Tag) fsm.Tag {
	return fsm.Tag{Key: aws.ToString(t.Key), Value: aws.ToString(t.Value)}
}

func tagOut(t fsm.Tag) types.Tag { return types.Tag{Key: &t.Key, Value: &t.Value} }

func adding(tags []types.Tag) operation.TagChange {
	return operation.TagChange{Add: operation.Each(tags, tagIn)}
}

// retag is Steps.Retag with this service's own error for duplicate keys.
func (s *Service) retag(have []fsm.Tag, change operation.TagChange) ([]fsm.Tag, error) {
	for i, t := range change.Add {
		if slices.ContainsFunc(change.Add[:i], func(o fsm.Tag) bool { return o.Key == t.Key }) {
			return nil, bad("DuplicateTagKeys", "The tag key '%s' was specified more than once", t.Key)
		}
	}
	return s.steps.Retag(have, change)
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
	switch a, _ := principal.ParseARN(arn); a.Type {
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
func (s *Service) changeTags(ctx context.Context, c *principal.Caller, arns []string, change operation.TagChange) error {
	arns = slices.Clone(arns)
	slices.Sort(arns)
	return s.steps.Change(ctx, func(d *fsm.Draft) error {
		by := taggedBy{s, d, c, map[string]*fsm.LoadBalancer{}}
		for _, arn := range slices.Compact(arns) {
			x, err := by.find(arn)
			if err != nil {
				return err
			}
			tags, err := s.retag(x.tags, change)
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
	return &sdk.AddTagsOutput{}, s.changeTags(ctx, c, in.ResourceArns, adding(in.Tags))
}

// RemoveTags takes tags from load balancers, target groups and listeners.
func (s *Service) RemoveTags(ctx context.Context, c *principal.Caller, in *sdk.RemoveTagsInput) (*sdk.RemoveTagsOutput, error) {
	return &sdk.RemoveTagsOutput{}, s.changeTags(ctx, c, in.ResourceArns, operation.TagChange{Remove: in.TagKeys})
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
			out.TagDescriptions = append(out.TagDescriptions,
				types.TagDescription{ResourceArn: &arn, Tags: operation.Each(x.tags, tagOut)})
		}
		return nil
	})
}

// ListTagged implements tagging.Source.
func (s *Service) ListTagged(v *fsm.View, owner fsm.AccountID, visit func(string, []fsm.Tag)) {
	for _, x := range fsm.LoadBalancers.By(v, fsm.ByAccount, string(owner)) {
		visit(x.ARN(s.cfg.Region), x.Tags)
		for _, l := range x.Listeners {
			visit(x.ListenerARN(s.cfg.Region, l), l.Tags)
		}
	}
	for _, x := range fsm.TargetGroups.By(v, fsm.ByAccount, string(owner)) {
		visit(x.ARN(s.cfg.Region), x.Tags)
	}
}

// Retag implements tagging.Source.
func (s *Service) Retag(ctx context.Context, c *principal.Caller, arn string, change operation.TagChange) error {
	in := &sdk.AddTagsInput{ResourceArns: []string{arn}, Tags: operation.Each(change.Add, tagOut)}
	if err := change.Validate(elbapi.API(), "AddTags", in); err != nil {
		return err
	}
	return s.changeTags(ctx, c, in.ResourceArns, change)
}
