package autoscaling

import (
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/fsm"
	"hive/service/autoscaling/scalingfsm"
)

// taggedType is the only type of resource that has tags here.
const taggedType = "auto-scaling-group"

func plainTag(t scalingfsm.ScalingTag) fsm.Tag { return t.Tag }

// retag changes the tags of a group. Keys that are not in propagate keep their PropagateAtLaunch.
func (s *Service) retag(have []scalingfsm.ScalingTag, change operation.TagChange,
	propagate map[string]bool) ([]scalingfsm.ScalingTag, error) {
	tags, err := s.steps.Retag(operation.Each(have, plainTag), change)
	return operation.Each(tags, func(t fsm.Tag) scalingfsm.ScalingTag {
		on, set := propagate[t.Key]
		was := slices.ContainsFunc(have, func(o scalingfsm.ScalingTag) bool { return o.Propagate && o.Tag.Key == t.Key })
		return scalingfsm.ScalingTag{Tag: t, Propagate: on || !set && was}
	}), err
}

func (s *Service) addTags(have []scalingfsm.ScalingTag, tags []types.Tag) ([]scalingfsm.ScalingTag, error) {
	change, propagate := operation.TagChange{}, map[string]bool{}
	for _, t := range tags {
		change.Add = append(change.Add, fsm.Tag{Key: aws.ToString(t.Key), Value: aws.ToString(t.Value)})
		propagate[aws.ToString(t.Key)] = aws.ToBool(t.PropagateAtLaunch)
	}
	return s.retag(have, change, propagate)
}

// ListTagged implements service.TagSource.
func (s *Service) ListTagged(v *fsm.View, owner fsm.AccountID, visit func(string, []fsm.Tag)) {
	for _, x := range scalingfsm.ScalingGroups.By(v, fsm.ByAccount, string(owner)) {
		visit(x.ARN(s.cfg.Region), operation.Each(x.Tags, plainTag))
	}
}

// Retag implements service.TagSource.
func (s *Service) Retag(ctx context.Context, c *principal.Caller, arn string, change operation.TagChange) error {
	_, name, _ := strings.Cut(arn, "/")
	return s.steps.Change(ctx, func(d *fsm.Draft) (err error) {
		g, ok := scalingfsm.ScalingGroups.Read(d, scalingfsm.ScalingGroupKey(account(c), name))
		if !ok || g.ARN(s.cfg.Region) != arn {
			return invalid("AutoScalingGroup not found - AutoScaling Group %s not found", name)
		}
		g.Tags, err = s.retag(g.Tags, change, nil)
		scalingfsm.ScalingGroups.Save(d, g.Key(), g)
		return err
	})
}

func tagOut(group string, t scalingfsm.ScalingTag) types.TagDescription {
	return types.TagDescription{ResourceId: &group, ResourceType: aws.String(taggedType), Key: &t.Tag.Key, Value: &t.Tag.Value, PropagateAtLaunch: &t.Propagate}
}

// changeTags changes the tags of the groups that a request names.
func (s *Service) changeTags(ctx context.Context, c *principal.Caller, tags []types.Tag, change func(have []scalingfsm.ScalingTag, named []types.Tag) ([]scalingfsm.ScalingTag, error)) error {
	named := map[string][]types.Tag{}
	var groups []string
	for _, t := range tags {
		if aws.ToString(t.ResourceType) != taggedType || aws.ToString(t.ResourceId) == "" {
			return invalid("Each tag must have the ResourceType %s, and the name of the group as its ResourceId.", taggedType)
		}
		if named[*t.ResourceId] == nil {
			groups = append(groups, *t.ResourceId)
		}
		named[*t.ResourceId] = append(named[*t.ResourceId], t)
	}
	return s.steps.Change(ctx, func(d *fsm.Draft) error {
		for _, name := range groups {
			g, ok := scalingfsm.ScalingGroups.Read(d, scalingfsm.ScalingGroupKey(account(c), name))
			if !ok {
				return invalid("AutoScalingGroup not found - AutoScaling Group %s not found", name)
			}
			var err error
			if g.Tags, err = change(g.Tags, named[name]); err != nil {
				return err
			}
			scalingfsm.ScalingGroups.Save(d, g.Key(), g)
		}
		return nil
	})
}

// CreateOrUpdateTags gives tags to groups. Instances that run already do not get them.
func (s *Service) CreateOrUpdateTags(ctx context.Context, c *principal.Caller, in *sdk.CreateOrUpdateTagsInput) (*sdk.CreateOrUpdateTagsOutput, error) {
	return &sdk.CreateOrUpdateTagsOutput{}, s.changeTags(ctx, c, in.Tags, s.addTags)
}

// DeleteTags takes tags from groups. A value that is given has to match.
func (s *Service) DeleteTags(ctx context.Context, c *principal.Caller, in *sdk.DeleteTagsInput) (*sdk.DeleteTagsOutput, error) {
	return &sdk.DeleteTagsOutput{}, s.changeTags(ctx, c, in.Tags, func(have []scalingfsm.ScalingTag, named []types.Tag) ([]scalingfsm.ScalingTag, error) {
		return slices.DeleteFunc(slices.Clone(have), func(t scalingfsm.ScalingTag) bool {
			return slices.ContainsFunc(named, func(o types.Tag) bool {
				return *o.Key == t.Tag.Key && (aws.ToString(o.Value) == "" || *o.Value == t.Tag.Value)
			})
		}), nil
	})
}

// tagRow is a tag of a group.
type tagRow struct {
	scalingfsm.ScalingTag
	group string
}

var tagFilters = operation.Filters[tagRow]{Names: map[string]func(tagRow) []string{
	"auto-scaling-group":  func(r tagRow) []string { return []string{r.group} },
	"key":                 func(r tagRow) []string { return []string{r.Tag.Key} },
	"value":               func(r tagRow) []string { return []string{r.Tag.Value} },
	"propagate-at-launch": func(r tagRow) []string { return []string{strconv.FormatBool(r.Propagate)} },
}}

// DescribeTags describes the tags of the account's groups, in order of group and key.
func (s *Service) DescribeTags(ctx context.Context, c *principal.Caller, in *sdk.DescribeTagsInput) (*sdk.DescribeTagsOutput, error) {
	rows, next, err := operation.List(ctx, s.steps, in, operation.Listing[tagRow]{
		Filters: tagFilters, Limits: pages, Key: func(r tagRow) string { return fsm.Key(r.group, r.Tag.Key) },
		Rows: func(v *fsm.View) (rows []tagRow, err error) {
			for _, g := range scalingfsm.ScalingGroups.Scan(v, scalingfsm.ScalingGroupKey(account(c), "")) {
				for _, t := range g.Tags {
					rows = append(rows, tagRow{t, g.Name})
				}
			}
			return rows, nil
		},
	})
	return &sdk.DescribeTagsOutput{NextToken: next, Tags: operation.Each(rows, func(r tagRow) types.TagDescription { return tagOut(r.group, r.ScalingTag) })}, err
}
