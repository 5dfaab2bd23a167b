// Package tagging implements the Resource Groups Tagging API. It stores nothing and knows no kind of resource: the
// services that own the resources list, validate and change their tags.
package tagging

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/resourcegroupstaggingapi"
	"github.com/aws/aws-sdk-go-v2/service/resourcegroupstaggingapi/types"

	"hive/awsd/api/taggingapi"
	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/awsd/protocol"
	"hive/fsm"
	"hive/service"
)

// Service implements the operations.
type Service struct {
	env     service.Env
	steps   *operation.Steps
	sources service.TagSources
}

// New returns a Service.
func New(env service.Env, sources service.TagSources) *Service {
	return &Service{env, operation.NewSteps(env.Control, taggingapi.API().Service, nil), sources}
}

// Definition declares the service to the node.
func (s *Service) Definition() service.Definition {
	return service.Definition{API: taggingapi.API(), Handlers: taggingapi.Bind(s)}
}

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

func invalid(format string, args ...any) error {
	return protocol.Errorf(http.StatusBadRequest, "InvalidParameterException", format, args...)
}

// taggedRow is a resource with its tags.
type taggedRow struct {
	arn, kind string
	tags      []fsm.Tag
}

func (s *Service) rows(ctx context.Context, c *principal.Caller) (out []taggedRow, err error) {
	err = s.steps.Read(ctx, func(v *fsm.View) error {
		for _, source := range s.sources {
			source.ListTagged(v, fsm.AccountID(c.Account), func(arn string, tags []fsm.Tag) {
				if len(tags) > 0 {
					a, _ := principal.ParseARN(arn)
					out = append(out, taggedRow{arn, a.Service + ":" + a.Type, fsm.MergeTags(nil, tags)})
				}
			})
		}
		return nil
	})
	slices.SortFunc(out, func(a, b taggedRow) int { return strings.Compare(a.arn, b.arn) })
	return out, err
}

// GetResources lists resources that have tags, in order of ARN.
func (s *Service) GetResources(ctx context.Context, c *principal.Caller,
	in *sdk.GetResourcesInput) (*sdk.GetResourcesOutput, error) {
	if err := checkGetResources(in); err != nil {
		return nil, err
	}
	rows, err := s.rows(ctx, c)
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
	rows, next := page(rows, func(r taggedRow) string { return r.arn }, in.PaginationToken, limit)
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
		return invalid("ResourceARNList cannot be specified together with TagFilters or ResourceTypeFilters.")
	case len(in.ResourceARNList) > 0 &&
		(in.ResourcesPerPage != nil || in.TagsPerPage != nil || aws.ToString(in.PaginationToken) != ""):
		return invalid("ResourceARNList cannot be specified together with ResourcesPerPage, TagsPerPage or PaginationToken.")
	case len(in.ResourceARNList) > maxNamedARNs:
		return invalid("ResourceARNList can have at most %d ARNs.", maxNamedARNs)
	case in.ResourcesPerPage != nil && (*in.ResourcesPerPage < 1 || *in.ResourcesPerPage > maxResources):
		return invalid("ResourcesPerPage must be between 1 and %d.", maxResources)
	case in.TagsPerPage != nil && (*in.TagsPerPage < 100 || *in.TagsPerPage > 500 || *in.TagsPerPage%100 != 0):
		return invalid("TagsPerPage must be a multiple of 100 from 100 to 500.")
	case len(in.TagFilters) > maxTagFilters:
		return invalid("There can be at most %d TagFilters.", maxTagFilters)
	case aws.ToBool(in.ExcludeCompliantResources) && !aws.ToBool(in.IncludeComplianceDetails):
		return invalid("ExcludeCompliantResources can be specified only with IncludeComplianceDetails.")
	case aws.ToBool(in.IncludeComplianceDetails):
		return invalid("IncludeComplianceDetails is not supported: tag policies are not available.")
	}
	for _, f := range in.TagFilters {
		if aws.ToString(f.Key) == "" {
			return invalid("A tag filter must have a key.")
		}
		if len(f.Values) > maxTagFilterValues {
			return invalid("A tag filter can have at most %d values.", maxTagFilterValues)
		}
	}
	for _, kind := range in.ResourceTypeFilters {
		if service, _, _ := strings.Cut(kind, ":"); service == "" || strings.ContainsAny(kind, " /") {
			return invalid("%q is not a valid resource type: specify SERVICE or SERVICE:TYPE, such as ec2:instance.",
				kind)
		}
	}
	for _, arn := range in.ResourceARNList {
		if strings.Count(arn, ":") < 5 || !strings.HasPrefix(arn, "arn:") {
			return invalid("%q is not a valid ARN.", arn)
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
	if len(in.ResourceTypeFilters) > 0 && !slices.Contains(in.ResourceTypeFilters, service) &&
		!slices.Contains(in.ResourceTypeFilters, r.kind) {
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

// page is the items after a token, limit at most, and the next token: empty, as this API has it, when there is none.
func page[T any](items []T, key func(T) string, token *string, limit int) ([]T, *string) {
	items, _ = operation.Cut(operation.Page{After: aws.ToString(token)}, items, key)
	if len(items) <= limit {
		return items, aws.String("")
	}
	return items[:limit], aws.String(key(items[limit-1]))
}

// GetTagKeys lists the keys of all tags, in order.
func (s *Service) GetTagKeys(ctx context.Context, c *principal.Caller,
	in *sdk.GetTagKeysInput) (*sdk.GetTagKeysOutput, error) {
	found, err := s.collect(ctx, c, func(tag fsm.Tag) (string, bool) { return tag.Key, true })
	keys, next := page(found, func(s string) string { return s }, in.PaginationToken, tagPage)
	return &sdk.GetTagKeysOutput{TagKeys: keys, PaginationToken: next}, err
}

// GetTagValues lists the values that tags of a key have, in order.
func (s *Service) GetTagValues(ctx context.Context, c *principal.Caller,
	in *sdk.GetTagValuesInput) (*sdk.GetTagValuesOutput, error) {
	found, err := s.collect(ctx, c, func(tag fsm.Tag) (string, bool) { return tag.Value, tag.Key == aws.ToString(in.Key) })
	values, next := page(found, func(s string) string { return s }, in.PaginationToken, tagPage)
	return &sdk.GetTagValuesOutput{TagValues: values, PaginationToken: next}, err
}

func (s *Service) collect(ctx context.Context, c *principal.Caller, of func(fsm.Tag) (string, bool)) ([]string, error) {
	rows, err := s.rows(ctx, c)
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
	return append([]string{}, slices.Sorted(maps.Keys(found))...), nil
}

// TagResources gives tags to resources. What cannot have them is told for each by itself.
func (s *Service) TagResources(ctx context.Context, c *principal.Caller,
	in *sdk.TagResourcesInput) (*sdk.TagResourcesOutput, error) {
	if err := checkTargets(in.ResourceARNList); err != nil {
		return nil, err
	}
	tags := operation.TagsFromMap(in.Tags)
	if len(tags) == 0 || len(tags) > fsm.MaxResourceTags {
		return nil, invalid("Tags must have 1 to %d tags.", fsm.MaxResourceTags)
	}
	if err := operation.CheckTags(&s.steps.Service.Parameters, tags); err != nil {
		return nil, err
	}
	failed := s.each(ctx, c, in.ResourceARNList, operation.TagChange{Add: tags})
	return &sdk.TagResourcesOutput{FailedResourcesMap: failed}, nil
}

// UntagResources takes tags from resources.
func (s *Service) UntagResources(ctx context.Context, c *principal.Caller,
	in *sdk.UntagResourcesInput) (*sdk.UntagResourcesOutput, error) {
	if err := checkTargets(in.ResourceARNList); err != nil {
		return nil, err
	}
	if len(in.TagKeys) == 0 || len(in.TagKeys) > fsm.MaxResourceTags {
		return nil, invalid("TagKeys must have 1 to %d keys.", fsm.MaxResourceTags)
	}
	for _, key := range in.TagKeys {
		if err := operation.CheckTagKey(&s.steps.Service.Parameters, key); err != nil {
			return nil, err
		}
	}
	failed := s.each(ctx, c, in.ResourceARNList, operation.TagChange{Remove: in.TagKeys})
	return &sdk.UntagResourcesOutput{FailedResourcesMap: failed}, nil
}

func checkTargets(arns []string) error {
	if len(arns) == 0 || len(arns) > maxTagTargets {
		return invalid("ResourceARNList must have 1 to %d ARNs.", maxTagTargets)
	}
	return nil
}

// each changes the tags of each resource and collects the failures.
func (s *Service) each(ctx context.Context, c *principal.Caller, arns []string,
	change operation.TagChange) map[string]types.FailureInfo {
	failed := map[string]types.FailureInfo{}
	for _, arn := range arns {
		if err := s.retag(ctx, c, arn, change); err != nil {
			failed[arn] = s.failure(ctx, arn, err)
		}
	}
	return failed
}

// failure tells of one resource in the words of the service that it belongs to.
func (s *Service) failure(ctx context.Context, arn string, err error) types.FailureInfo {
	if refusal := (*protocol.Error)(nil); errors.As(err, &refusal) {
		return types.FailureInfo{StatusCode: int32(refusal.Status), ErrorCode: types.ErrorCode(refusal.Code),
			ErrorMessage: &refusal.Message}
	}
	s.env.Log.ErrorContext(ctx, "tags were not changed", "resource", arn, "err", err)
	return types.FailureInfo{StatusCode: http.StatusInternalServerError, ErrorCode: types.ErrorCodeInternalServiceException,
		ErrorMessage: aws.String("Try again.")}
}

// retag passes a change to the service that owns the resource.
func (s *Service) retag(ctx context.Context, c *principal.Caller, arn string, change operation.TagChange) error {
	a, _ := principal.ParseARN(arn)
	source := cmp.Or(s.sources[a.Service+":"+a.Type], s.sources[a.Service])
	if source == nil || a.Account != "" && a.Account != c.Account || a.Region != "" && a.Region != s.env.Region {
		return invalid("%s is not a taggable resource in this Region.", arn)
	}
	return source.Retag(ctx, c, arn, change)
}
