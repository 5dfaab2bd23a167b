package ec2

import (
	"context"
	"errors"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/ec2/base"
	"hive/fsm"
)

// maxTagged is how many resources one request can tag, as in EC2.
const maxTagged = 1000

// checkTagged refuses resources that cannot have tags.
func checkTagged(ids []string) error {
	if len(ids) == 0 {
		return base.Missing("resourceIdSet")
	}
	if len(ids) > maxTagged {
		return base.Invalid("A request can specify at most %d resources", maxTagged)
	}
	for _, id := range ids {
		kind, ok := base.KindOf(id)
		if !ok {
			return base.Bad("InvalidID", "The ID '%s' is not valid", id)
		}
		if err := base.CheckID(kind.Prefix, id); err != nil {
			return err
		}
	}
	return nil
}

// CreateTags gives tags to resources, replacing those of the same key.
func (s *Service) CreateTags(ctx context.Context, c *principal.Caller, in *sdk.CreateTagsInput) (*sdk.CreateTagsOutput, error) {
	if err := checkTagged(in.Resources); err != nil {
		return nil, err
	}
	tags, err := base.ValidTags(in.Tags)
	if err != nil {
		return nil, err
	}
	if len(tags) == 0 {
		return nil, base.Missing("Tag")
	}
	err = s.changeTags(ctx, c, in.Resources, in.DryRun, &fsm.AddTags{Account: base.Account(c), Resources: in.Resources, Tags: tags})
	return &sdk.CreateTagsOutput{}, err
}

// DeleteTags takes tags from resources: those of a key, of a key and a value, or all.
func (s *Service) DeleteTags(ctx context.Context, c *principal.Caller, in *sdk.DeleteTagsInput) (*sdk.DeleteTagsOutput, error) {
	if err := checkTagged(in.Resources); err != nil {
		return nil, err
	}
	cmd := &fsm.RemoveTags{Account: base.Account(c), Resources: in.Resources}
	for _, t := range in.Tags {
		if err := base.CheckTagKey(aws.ToString(t.Key)); err != nil {
			return nil, err
		}
		cmd.Tags = append(cmd.Tags, fsm.TagMatch{Key: *t.Key, Value: t.Value})
	}
	err := s.changeTags(ctx, c, in.Resources, in.DryRun, cmd)
	return &sdk.DeleteTagsOutput{}, err
}

func (s *Service) changeTags(ctx context.Context, c *principal.Caller, ids []string, dry *bool, change fsm.TagChange) error {
	err := s.Steps.Decide(ctx, func(v *fsm.View) (fsm.Command, error) {
		cmd, err := fsm.TagShared(v, change)
		if add, ok := change.(*fsm.AddTags); ok && err == nil {
			err = checkHardwareTags(v, add)
		}
		if err != nil {
			return nil, err
		}
		return cmd, operation.DryRun(dry)
	})
	if errors.Is(err, fsm.ErrLimit) {
		return base.TagLimit()
	}
	if err == nil {
		s.Changed(ctx, c, "tags changed", "resources", ids)
	}
	return err
}

// tagRow is one tag of one resource.
type tagRow struct {
	fsm.Tag
	resource, kind string
}

func (r tagRow) order() string { return fsm.Key(r.resource, r.Key) }

var tagFilters = operation.Filters[tagRow]{
	Names: map[string]func(tagRow) []string{
		"key":           func(r tagRow) []string { return base.One(r.Key) },
		"resource-id":   func(r tagRow) []string { return base.One(r.resource) },
		"resource-type": func(r tagRow) []string { return base.One(r.kind) },
		"value":         func(r tagRow) []string { return []string{r.Value} },
	},
	Tags: func(r tagRow) []fsm.Tag { return []fsm.Tag{r.Tag} },
}

// DescribeTags tells of tags, in order of resource and key.
func (s *Service) DescribeTags(ctx context.Context, c *principal.Caller, in *sdk.DescribeTagsInput) (*sdk.DescribeTagsOutput, error) {
	rows, next, err := operation.List(ctx, s.Steps, in, operation.Listing[tagRow]{
		Filters: tagFilters, Key: tagRow.order, Rows: func(v *fsm.View) ([]tagRow, error) { return tagRows(v, base.Account(c)), nil },
	})
	if err != nil {
		return nil, err
	}
	out := &sdk.DescribeTagsOutput{NextToken: next, Tags: make([]types.TagDescription, 0, len(rows))}
	for _, r := range rows {
		out.Tags = append(out.Tags, types.TagDescription{
			Key: aws.String(r.Key), Value: aws.String(r.Value), ResourceId: aws.String(r.resource), ResourceType: types.ResourceType(r.kind),
		})
	}
	return out, nil
}

// tagRows are all tags of an account's resources.
func tagRows(v *fsm.View, owner fsm.AccountID) []tagRow {
	var out []tagRow
	for id, r := range fsm.TaggedResources(v, owner) {
		kind, ok := base.KindOf(id)
		if !ok {
			continue
		}
		for _, t := range r.Tags {
			out = append(out, tagRow{t, id, kind.TagType})
		}
	}
	return out
}

// taggedARN returns the ARN by which the Tagging API knows a resource, or "" if the id is not one of EC2.
func (s *Service) taggedARN(owner fsm.AccountID, id string) string {
	kind, ok := base.KindOf(id)
	if !ok {
		return ""
	}
	if kind.Prefix == "ami" || kind.Prefix == "snap" {
		owner = ""
	}
	return "arn:aws:ec2:" + s.Region + ":" + string(owner) + ":" + kind.TagType + "/" + id
}

// ListTagged implements service.TagSource.
func (s *Service) ListTagged(v *fsm.View, owner fsm.AccountID, visit func(string, []fsm.Tag)) {
	for id, x := range fsm.TaggedResources(v, owner) {
		if arn := s.taggedARN(owner, id); arn != "" {
			visit(arn, x.Tags)
		}
	}
}

// Retag implements service.TagSource.
func (s *Service) Retag(ctx context.Context, c *principal.Caller, arn string, change operation.TagChange) error {
	_, id, _ := strings.Cut(arn, "/")
	if s.taggedARN(base.Account(c), id) != arn {
		return base.Bad("InvalidID", "The ID '%s' is not valid", arn)
	}
	return s.changeTags(ctx, c, []string{id}, nil, change.Command(base.Account(c), id))
}
