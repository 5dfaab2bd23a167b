package logs

import (
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/cloudwatchlogs"
	"github.com/aws/aws-sdk-go-v2/service/cloudwatchlogs/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/fsm"
	"hive/internal/budget"
	"hive/service/logs/logsfsm"
	"hive/service/logs/pattern"
)

// AWS's limits.
const (
	maxFilters    = 100
	maxDimensions = 3
)

func filterIndex(x *logsfsm.LogGroup, name string) (int, bool) {
	return slices.BinarySearchFunc(x.Filters, name, func(f logsfsm.MetricFilter, name string) int { return strings.Compare(f.Name, name) })
}

// PutMetricFilter creates or replaces a metric filter. It applies to the events that are stored afterwards.
func (s *Service) PutMetricFilter(
	ctx context.Context, c *principal.Caller, in *sdk.PutMetricFilterInput,
) (*sdk.PutMetricFilterOutput, error) {
	f, err := readFilter(in)
	if err != nil {
		return nil, err
	}
	f.Created = s.now()
	return &sdk.PutMetricFilterOutput{}, s.update(ctx, c, *in.LogGroupName, func(x *logsfsm.LogGroup) error {
		if err := s.checkRegexpCount(x, &f); err != nil {
			return err
		}
		switch i, exists := filterIndex(x, f.Name); {
		case exists:
			f.Created = x.Filters[i].Created
			x.Filters[i] = f
		case len(x.Filters) == maxFilters:
			return bad("LimitExceededException", "Resource limit exceeded. A log group can have %d metric filters.", maxFilters)
		default:
			x.Filters = slices.Insert(x.Filters, i, f)
		}
		return nil
	})
}

func readFilter(in *sdk.PutMetricFilterInput) (f logsfsm.MetricFilter, err error) {
	if in.ApplyOnTransformedLogs || in.FieldSelectionCriteria != nil || len(in.EmitSystemFieldDimensions) > 0 {
		return f, unsupported("applyOnTransformedLogs, fieldSelectionCriteria or emitSystemFieldDimensions")
	}
	t := in.MetricTransformations[0] // the model allows exactly one
	f = logsfsm.MetricFilter{
		Name: *in.FilterName, Pattern: *in.FilterPattern, Namespace: *t.MetricNamespace, Metric: *t.MetricName, Value: *t.MetricValue,
		Unit: string(t.Unit), Dimensions: t.Dimensions,
	}
	if t.DefaultValue != nil {
		f.Default = strconv.FormatFloat(*t.DefaultValue, 'g', -1, 64)
	}
	p, err := parsePattern(f.Pattern)
	if err != nil {
		return f, err
	}
	return f, checkTransformation(&f, p)
}

func checkTransformation(f *logsfsm.MetricFilter, p *pattern.Pattern) error {
	_, isNumber := number(f.Value)
	_, validDefault := number(f.Default)
	problem := ""
	switch {
	case !printable(f.Namespace) || !printable(f.Metric) || strings.HasPrefix(f.Namespace, "AWS/"):
		problem = "the name and the namespace must be printable ASCII, and the namespace cannot start with AWS/"
	case !isNumber && !p.Has(f.Value), f.Default != "" && !validDefault:
		problem = "a value must be a number or a field of the pattern"
	case len(f.Dimensions) > maxDimensions:
		problem = "there can be at most 3 dimensions"
	case len(f.Dimensions) > 0 && f.Default != "":
		problem = "dimensions and default value are mutually exclusive properties"
	}
	for name, field := range f.Dimensions {
		if !printable(name) || !p.Has(field) {
			problem = "a dimension must have a printable name, and a field of the pattern as its value"
		}
	}
	if problem != "" {
		return invalid("Invalid metric transformation: %s", problem)
	}
	return nil
}

// DeleteMetricFilter deletes a metric filter.
func (s *Service) DeleteMetricFilter(
	ctx context.Context, c *principal.Caller, in *sdk.DeleteMetricFilterInput,
) (*sdk.DeleteMetricFilterOutput, error) {
	return &sdk.DeleteMetricFilterOutput{}, s.update(ctx, c, *in.LogGroupName, func(x *logsfsm.LogGroup) error {
		i, exists := filterIndex(x, *in.FilterName)
		if !exists {
			return bad("ResourceNotFoundException", "The specified metric filter does not exist.")
		}
		x.Filters = slices.Delete(x.Filters, i, i+1)
		return nil
	})
}

// DescribeMetricFilters lists the metric filters of one group, or of all.
func (s *Service) DescribeMetricFilters(
	ctx context.Context, c *principal.Caller, in *sdk.DescribeMetricFiltersInput,
) (*sdk.DescribeMetricFiltersOutput, error) {
	if (in.MetricName == nil) != (in.MetricNamespace == nil) {
		return nil, invalid("metricName and metricNamespace must be used together.")
	}
	page, err := s.steps.Page(in.NextToken, in.Limit, pageSize)
	if err != nil {
		return nil, err
	}
	key := func(f types.MetricFilter) string { return *f.LogGroupName + " " + *f.FilterName } // a space sorts first
	var all []types.MetricFilter
	err = s.steps.Read(ctx, func(v *fsm.View) error {
		all = nil
		name := aws.ToString(in.LogGroupName)
		for _, x := range logsfsm.LogGroups.Scan(v, logsfsm.LogGroupKey(fsm.AccountID(c.Account), name)) {
			if name != "" && x.Name != name || len(all) > page.Max {
				break
			}
			for _, f := range x.Filters {
				if out := filterOut(x.Name, f); key(out) > page.After && isListed(in, &f) {
					all = append(all, out)
				}
			}
		}
		if _, err := s.find(v, c, name); name != "" {
			return err
		}
		return nil
	})
	all, next := operation.Cut(page, all, key)
	return &sdk.DescribeMetricFiltersOutput{MetricFilters: all, NextToken: next}, err
}

func isListed(in *sdk.DescribeMetricFiltersInput, f *logsfsm.MetricFilter) bool {
	return strings.HasPrefix(f.Name, aws.ToString(in.FilterNamePrefix)) &&
		(in.MetricName == nil || f.Metric == *in.MetricName && f.Namespace == *in.MetricNamespace)
}

func filterOut(group string, f logsfsm.MetricFilter) types.MetricFilter {
	t := types.MetricTransformation{
		MetricName: &f.Metric, MetricNamespace: &f.Namespace, MetricValue: &f.Value, Unit: types.StandardUnit(f.Unit), Dimensions: f.Dimensions,
	}
	if value, ok := number(f.Default); ok {
		t.DefaultValue = &value
	}
	return types.MetricFilter{
		LogGroupName: &group, FilterName: &f.Name, FilterPattern: &f.Pattern, CreationTime: &f.Created,
		MetricTransformations: []types.MetricTransformation{t},
	}
}

// TestMetricFilter applies a pattern to some messages.
func (s *Service) TestMetricFilter(
	ctx context.Context, c *principal.Caller, in *sdk.TestMetricFilterInput,
) (*sdk.TestMetricFilterOutput, error) {
	p, err := parsePattern(*in.FilterPattern)
	if err == nil {
		err = checkPrice(p, in.LogEventMessages)
	}
	if err != nil {
		return nil, err
	}
	out := &sdk.TestMetricFilterOutput{Matches: []types.MetricFilterMatchRecord{}}
	return out, s.evaluate(ctx, fsm.AccountID(c.Account), func(m *budget.Meter) error {
		for i, message := range in.LogEventMessages {
			if fields, ok := p.Match(pattern.NewEvent(m, message)); ok {
				out.Matches = append(out.Matches, types.MetricFilterMatchRecord{
					EventNumber: int64(i + 1), EventMessage: &message, ExtractedValues: fields.Columns,
				})
			}
		}
		return nil
	})
}
