package ec2

import (
	"context"
	"errors"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/resourcegroupstaggingapi"
	"github.com/aws/aws-sdk-go-v2/service/resourcegroupstaggingapi/types"

	"hive/awsd/auth/principal"
	"hive/awsd/protocol"
	"hive/ec2/base"
	"hive/fsm"
)

// Tagging answers the Resource Groups Tagging API over the resources of EC2, the buckets of S3 and what IAM has.
// Source: Resource Groups Tagging API reference.
type Tagging struct {
	s   *Service
	iam Entities
}

// Entities are IAM's things, by their ARNs. Their tags are IAM's to check and to keep.
type Entities interface {
	// Tagged are the tags of those of an account that the API lists.
	Tagged(v *fsm.View, account fsm.AccountID) map[string][]fsm.Tag
	TagARN(ctx context.Context, c *principal.Caller, arn string, tags []fsm.Tag) error
	UntagARN(ctx context.Context, c *principal.Caller, arn string, keys []string) error
}

// NewTagging is a Tagging over the resources of s and over entities.
func NewTagging(s *Service, entities Entities) *Tagging { return &Tagging{s, entities} }

// Limits of the API.
const (
	maxTagFilters      = 50
	maxTagFilterValues = 20
	maxNamedARNs       = 100
	maxTagTargets      = 20
	defaultResources   = 50
	maxResources       = 100
	tagPage            = 200 // keys and values of an answer
)

func badTagging(format string, args ...any) error {
	return protocol.Errorf(http.StatusBadRequest, "InvalidParameterException", format, args...)
}

// arnOf is the ARN of a resource of an account, and its type; tags call a bucket by its ARN.
func (t *Tagging) arnOf(account fsm.AccountID, id string) (arn, typ string) {
	kind, ok := base.KindOf(id)
	if !ok {
		return id, "s3:bucket"
	}
	owner := string(account)
	if kind.Prefix == "ami" || kind.Prefix == "snap" {
		owner = ""
	}
	return "arn:aws:ec2:" + t.s.Region + ":" + owner + ":" + kind.TagType + "/" + id, "ec2:" + kind.TagType
}

// iamARNs is what the ARNs of IAM's things in the caller's account begin with.
func iamARNs(c *principal.Caller) string { return "arn:aws:iam::" + c.Account + ":" }

// taggedRow is a resource with its tags.
type taggedRow struct {
	arn, kind string
	tags      []fsm.Tag
}

func (t *Tagging) rows(ctx context.Context, c *principal.Caller) (out []taggedRow, err error) {
	err = t.s.Steps.Read(ctx, func(v *fsm.View) error {
		out = nil
		for id, r := range fsm.TaggedResources(v, base.Account(c)) {
			arn, kind := t.arnOf(r.Account, id)
			out = append(out, taggedRow{arn, kind, r.Tags})
		}
		for arn, tags := range t.iam.Tagged(v, base.Account(c)) {
			kind, _, _ := strings.Cut(strings.TrimPrefix(arn, iamARNs(c)), "/")
			out = append(out, taggedRow{arn, "iam:" + kind, tags})
		}
		return nil
	})
	slices.SortFunc(out, func(a, b taggedRow) int { return strings.Compare(a.arn, b.arn) })
	return out, err
}

// GetResources lists resources that have tags, in order of ARN.
func (t *Tagging) GetResources(ctx context.Context, c *principal.Caller, in *sdk.GetResourcesInput) (*sdk.GetResourcesOutput, error) {
	if err := checkGetResources(in); err != nil {
		return nil, err
	}
	rows, err := t.rows(ctx, c)
	if err != nil {
		return nil, err
	}
	rows = slices.DeleteFunc(rows, func(r taggedRow) bool { return !wanted(in, r) })
	limit := defaultResources
	switch {
	case len(in.ResourceARNList) > 0:
		limit = maxNamedARNs // there are no pages of what is named
	case in.ResourcesPerPage != nil:
		limit = int(*in.ResourcesPerPage)
	}
	rows, next := placed(rows, func(r taggedRow) string { return r.arn }, in.PaginationToken, limit)
	out := &sdk.GetResourcesOutput{ResourceTagMappingList: []types.ResourceTagMapping{}, PaginationToken: next}
	for _, r := range rows {
		m := types.ResourceTagMapping{ResourceARN: aws.String(r.arn), Tags: []types.Tag{}}
		for _, tag := range r.tags {
			m.Tags = append(m.Tags, types.Tag{Key: aws.String(tag.Key), Value: aws.String(tag.Value)})
		}
		out.ResourceTagMappingList = append(out.ResourceTagMappingList, m)
	}
	return out, nil
}

func checkGetResources(in *sdk.GetResourcesInput) error {
	switch {
	case len(in.ResourceARNList) > 0 && (len(in.TagFilters) > 0 || len(in.ResourceTypeFilters) > 0):
		return badTagging("ResourceARNList cannot be specified together with TagFilters or ResourceTypeFilters.")
	case len(in.ResourceARNList) > 0 && (in.ResourcesPerPage != nil || in.TagsPerPage != nil || aws.ToString(in.PaginationToken) != ""):
		return badTagging("ResourceARNList cannot be specified together with ResourcesPerPage, TagsPerPage or PaginationToken.")
	case len(in.ResourceARNList) > maxNamedARNs:
		return badTagging("ResourceARNList can have at most %d ARNs.", maxNamedARNs)
	case in.ResourcesPerPage != nil && (*in.ResourcesPerPage < 1 || *in.ResourcesPerPage > maxResources):
		return badTagging("ResourcesPerPage must be between 1 and %d.", maxResources)
	case in.TagsPerPage != nil && (*in.TagsPerPage < 100 || *in.TagsPerPage > 500 || *in.TagsPerPage%100 != 0):
		return badTagging("TagsPerPage must be a multiple of 100 from 100 to 500.")
	case len(in.TagFilters) > maxTagFilters:
		return badTagging("There can be at most %d TagFilters.", maxTagFilters)
	case aws.ToBool(in.ExcludeCompliantResources) && !aws.ToBool(in.IncludeComplianceDetails):
		return badTagging("ExcludeCompliantResources can be specified only with IncludeComplianceDetails.")
	case aws.ToBool(in.IncludeComplianceDetails):
		return badTagging("IncludeComplianceDetails is not supported: tag policies are not available.")
	}
	for _, f := range in.TagFilters {
		if aws.ToString(f.Key) == "" {
			return badTagging("A tag filter must have a key.")
		}
		if len(f.Values) > maxTagFilterValues {
			return badTagging("A tag filter can have at most %d values.", maxTagFilterValues)
		}
	}
	for _, kind := range in.ResourceTypeFilters {
		if service, _, _ := strings.Cut(kind, ":"); service == "" || strings.ContainsAny(kind, " /") {
			return badTagging("%q is not a valid resource type: specify SERVICE or SERVICE:TYPE, such as ec2:instance.",
				kind)
		}
	}
	for _, arn := range in.ResourceARNList {
		if strings.Count(arn, ":") < 5 || !strings.HasPrefix(arn, "arn:") {
			return badTagging("%q is not a valid ARN.", arn)
		}
	}
	return nil
}

// wanted tells whether a resource is asked for: of one of the types, with a tag for each filter.
func wanted(in *sdk.GetResourcesInput, r taggedRow) bool {
	if len(in.ResourceARNList) > 0 && !slices.Contains(in.ResourceARNList, r.arn) {
		return false
	}
	service, _, _ := strings.Cut(r.kind, ":")
	if len(in.ResourceTypeFilters) > 0 && !slices.Contains(in.ResourceTypeFilters, service) && !slices.Contains(in.ResourceTypeFilters, r.kind) {
		return false
	}
	for _, f := range in.TagFilters {
		has := func(tag fsm.Tag) bool {
			return tag.Key == *f.Key && (len(f.Values) == 0 || slices.Contains(f.Values, tag.Value))
		}
		if !slices.ContainsFunc(r.tags, has) {
			return false
		}
	}
	return true
}

// placed is the items after a token, limit at most, and the next token: empty, as this API has it, when there is none.
func placed[T any](items []T, key func(T) string, token *string, limit int) ([]T, *string) {
	start := 0
	if after := aws.ToString(token); after != "" {
		start, _ = slices.BinarySearchFunc(items, after, func(x T, after string) int {
			if key(x) <= after {
				return -1
			}
			return 1
		})
	}
	items = items[start:]
	if len(items) <= limit {
		return items, aws.String("")
	}
	return items[:limit], aws.String(key(items[limit-1]))
}

// GetTagKeys lists the keys of all tags, in order.
func (t *Tagging) GetTagKeys(ctx context.Context, c *principal.Caller, in *sdk.GetTagKeysInput) (*sdk.GetTagKeysOutput, error) {
	found, err := t.collect(ctx, c, func(tag fsm.Tag) (string, bool) { return tag.Key, true })
	keys, next := placed(found, func(s string) string { return s }, in.PaginationToken, tagPage)
	return &sdk.GetTagKeysOutput{TagKeys: keys, PaginationToken: next}, err
}

// GetTagValues lists the values that tags of a key have, in order.
func (t *Tagging) GetTagValues(ctx context.Context, c *principal.Caller, in *sdk.GetTagValuesInput) (*sdk.GetTagValuesOutput, error) {
	found, err := t.collect(ctx, c, func(tag fsm.Tag) (string, bool) { return tag.Value, tag.Key == aws.ToString(in.Key) })
	values, next := placed(found, func(s string) string { return s }, in.PaginationToken, tagPage)
	return &sdk.GetTagValuesOutput{TagValues: values, PaginationToken: next}, err
}

func (t *Tagging) collect(ctx context.Context, c *principal.Caller, of func(fsm.Tag) (string, bool)) ([]string, error) {
	rows, err := t.rows(ctx, c)
	if err != nil {
		return nil, err
	}
	found := map[string]bool{}
	for _, r := range rows {
		for _, tag := range r.tags {
			if s, ok := of(tag); ok {
				found[s] = true
			}
		}
	}
	return slices.AppendSeq([]string{}, slices.Values(slices.Sorted(maps.Keys(found)))), nil
}

// TagResources gives tags to resources. What cannot have them is told for each by itself.
func (t *Tagging) TagResources(ctx context.Context, c *principal.Caller, in *sdk.TagResourcesInput) (*sdk.TagResourcesOutput, error) {
	if err := checkTargets(in.ResourceARNList); err != nil {
		return nil, err
	}
	var tags []fsm.Tag
	for _, key := range slices.Sorted(maps.Keys(in.Tags)) {
		if err := base.CheckTagKey(key); err != nil {
			return nil, badTagging("%v", err)
		}
		tags = append(tags, fsm.Tag{Key: key, Value: in.Tags[key]})
	}
	if len(tags) == 0 || len(tags) > fsm.MaxResourceTags {
		return nil, badTagging("Tags must have 1 to %d tags.", fsm.MaxResourceTags)
	}
	return &sdk.TagResourcesOutput{FailedResourcesMap: t.each(ctx, in.ResourceARNList, func(arn string) error {
		if strings.HasPrefix(arn, iamARNs(c)) {
			return t.iam.TagARN(ctx, c, arn, tags)
		}
		return t.change(ctx, c, arn, func(id string) fsm.TagChange {
			return &fsm.AddTags{Account: base.Account(c), Resources: []string{id}, Tags: tags}
		})
	})}, nil
}

// UntagResources takes tags from resources.
func (t *Tagging) UntagResources(ctx context.Context, c *principal.Caller, in *sdk.UntagResourcesInput) (*sdk.UntagResourcesOutput, error) {
	if err := checkTargets(in.ResourceARNList); err != nil {
		return nil, err
	}
	if len(in.TagKeys) == 0 || len(in.TagKeys) > fsm.MaxResourceTags {
		return nil, badTagging("TagKeys must have 1 to %d keys.", fsm.MaxResourceTags)
	}
	var match []fsm.TagMatch
	for _, key := range in.TagKeys {
		match = append(match, fsm.TagMatch{Key: key})
	}
	return &sdk.UntagResourcesOutput{FailedResourcesMap: t.each(ctx, in.ResourceARNList, func(arn string) error {
		if strings.HasPrefix(arn, iamARNs(c)) {
			return t.iam.UntagARN(ctx, c, arn, in.TagKeys)
		}
		return t.change(ctx, c, arn, func(id string) fsm.TagChange {
			return &fsm.RemoveTags{Account: base.Account(c), Resources: []string{id}, Tags: match}
		})
	})}, nil
}

func checkTargets(arns []string) error {
	if len(arns) == 0 || len(arns) > maxTagTargets {
		return badTagging("ResourceARNList must have 1 to %d ARNs.", maxTagTargets)
	}
	return nil
}

// each changes the tags of each resource and collects the failures.
func (t *Tagging) each(ctx context.Context, arns []string, change func(arn string) error) map[string]types.FailureInfo {
	failed := map[string]types.FailureInfo{}
	for _, arn := range arns {
		if err := change(arn); err != nil {
			failed[arn] = t.failure(ctx, arn, err)
		}
	}
	return failed
}

// failure tells of one resource in the words of the service that it belongs to.
func (t *Tagging) failure(ctx context.Context, arn string, err error) types.FailureInfo {
	if refusal := (*protocol.Error)(nil); errors.As(err, &refusal) {
		return types.FailureInfo{StatusCode: int32(refusal.Status), ErrorCode: types.ErrorCode(refusal.Code), ErrorMessage: &refusal.Message}
	}
	t.s.Log.ErrorContext(ctx, "tags were not changed", "resource", arn, "err", err)
	return types.FailureInfo{StatusCode: http.StatusInternalServerError, ErrorCode: types.ErrorCodeInternalServiceException, ErrorMessage: aws.String("Try again.")}
}

// change proposes a command for a resource of EC2 or a bucket.
func (t *Tagging) change(ctx context.Context, c *principal.Caller, arn string, cmd func(id string) fsm.TagChange) error {
	id := arn[strings.LastIndexByte(arn, '/')+1:]
	_, known := base.KindOf(id)
	if bucket := fsm.BucketName("").Resource(); strings.HasPrefix(arn, bucket) {
		id, known = arn, true
	}
	if own, _ := t.arnOf(base.Account(c), id); !known || own != arn {
		return badTagging("%s is not a taggable resource in this Region.", arn)
	}
	err := t.s.changeTags(ctx, c, []string{id}, nil, cmd(id))
	if id == arn && errors.Is(err, fsm.ErrNotFound) {
		return badTagging("The bucket %s does not exist.", arn)
	}
	return err
}
