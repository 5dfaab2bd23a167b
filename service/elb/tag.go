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

// tagged is a resource that has tags. save replaces them; it is nil for a default rule, which has none.
type tagged struct {
	tags []fsm.Tag
	save func([]fsm.Tag)
}

func taggedAt(tags *[]fsm.Tag) tagged { return tagged{*tags, func(now []fsm.Tag) { *tags = now }} }

func (e *edit) tagged(arn string) (tagged, error) {
	switch a, _ := principal.ParseARN(arn); a.Type {
	case "loadbalancer":
		x, err := e.balancer(arn)
		if err != nil {
			return tagged{}, err
		}
		return taggedAt(&x.Tags), nil
	case "listener":
		_, l, err := e.listener(arn)
		if err != nil {
			return tagged{}, err
		}
		return taggedAt(&l.Tags), nil
	case "listener-rule":
		r, err := e.rule(arn)
		if err != nil || r.rule == nil {
			return tagged{}, err
		}
		return taggedAt(&r.rule.Tags), nil
	case "truststore":
		x, err := e.s.trustStore(e.d, e.c, arn)
		return tagged{x.Tags, func(tags []fsm.Tag) { x.Tags = tags; fsm.TrustStores.Save(e.d, x.Key(), x) }}, err
	case "targetgroup":
		x, err := e.s.group(e.d, e.c, arn)
		return tagged{x.Tags, func(tags []fsm.Tag) { x.Tags = tags; fsm.TargetGroups.Save(e.d, x.Key(), x) }}, err
	}
	return tagged{}, invalid("'%s' is not a valid ARN of an Elastic Load Balancing resource", arn)
}

// changeTags changes the tags of resources, of all or of none.
func (s *Service) changeTags(ctx context.Context, c *principal.Caller, arns []string, change operation.TagChange) error {
	arns = slices.Compact(slices.Sorted(slices.Values(arns)))
	return s.edit(ctx, c, func(e *edit) error {
		for _, arn := range arns {
			x, err := e.tagged(arn)
			if err != nil {
				return err
			}
			if x.save == nil {
				return errDefaultRule(arn)
			}
			tags, err := s.retag(x.tags, change)
			if err != nil {
				return err
			}
			x.save(tags)
		}
		return nil
	})
}

// AddTags gives tags to resources of any type.
func (s *Service) AddTags(ctx context.Context, c *principal.Caller, in *sdk.AddTagsInput) (*sdk.AddTagsOutput, error) {
	return &sdk.AddTagsOutput{}, s.changeTags(ctx, c, in.ResourceArns, adding(in.Tags))
}

// RemoveTags takes tags from resources of any type.
func (s *Service) RemoveTags(ctx context.Context, c *principal.Caller, in *sdk.RemoveTagsInput) (*sdk.RemoveTagsOutput, error) {
	return &sdk.RemoveTagsOutput{}, s.changeTags(ctx, c, in.ResourceArns, operation.TagChange{Remove: in.TagKeys})
}

// maxDescribed is how many resources DescribeTags describes at once, as in AWS.
const maxDescribed = 20

// DescribeTags describes the tags of resources of any type.
func (s *Service) DescribeTags(ctx context.Context, c *principal.Caller, in *sdk.DescribeTagsInput) (*sdk.DescribeTagsOutput, error) {
	if len(in.ResourceArns) > maxDescribed {
		return nil, invalid("Cannot have more than %d resources described", maxDescribed)
	}
	out := &sdk.DescribeTagsOutput{}
	return out, s.read(ctx, func(d *fsm.Draft) error {
		out.TagDescriptions = []types.TagDescription{}
		e := s.newEdit(d, c)
		for _, arn := range in.ResourceArns {
			x, err := e.tagged(arn)
			if err != nil {
				return err
			}
			out.TagDescriptions = append(out.TagDescriptions,
				types.TagDescription{ResourceArn: &arn, Tags: operation.Each(x.tags, tagOut)})
		}
		return nil
	})
}

// ListTagged implements service.TagSource.
func (s *Service) ListTagged(v *fsm.View, owner fsm.AccountID, visit func(string, []fsm.Tag)) {
	for _, x := range fsm.LoadBalancers.By(v, fsm.ByAccount, string(owner)) {
		visit(x.ARN(s.cfg.Region), x.Tags)
		for _, l := range x.Listeners {
			visit(x.ListenerARN(s.cfg.Region, l), l.Tags)
			for _, r := range l.Rules {
				visit(x.RuleARN(s.cfg.Region, l.ID, r.ID), r.Tags)
			}
		}
	}
	for _, x := range fsm.TrustStores.By(v, fsm.ByAccount, string(owner)) {
		visit(x.ARN(s.cfg.Region), x.Tags)
	}
	for _, x := range fsm.TargetGroups.By(v, fsm.ByAccount, string(owner)) {
		visit(x.ARN(s.cfg.Region), x.Tags)
	}
}

// Retag implements service.TagSource.
func (s *Service) Retag(ctx context.Context, c *principal.Caller, arn string, change operation.TagChange) error {
	in := &sdk.AddTagsInput{ResourceArns: []string{arn}, Tags: operation.Each(change.Add, tagOut)}
	if err := change.Validate(elbapi.API(), "AddTags", in); err != nil {
		return err
	}
	return s.changeTags(ctx, c, in.ResourceArns, change)
}
