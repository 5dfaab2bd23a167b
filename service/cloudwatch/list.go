package cloudwatch

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/cloudwatch"
	"github.com/aws/aws-sdk-go-v2/service/cloudwatch/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/service/cloudwatch/points"
)

const (
	listPage = 500
	listed   = 14 * 24 * time.Hour // a metric without new points is no longer listed
	recently = 3 * time.Hour
)

// ListMetrics lists the account's metrics with data of the last two weeks.
func (s *Service) ListMetrics(ctx context.Context, c *principal.Caller, in *sdk.ListMetricsInput) (*sdk.ListMetricsOutput, error) {
	if owner := aws.ToString(in.OwningAccount); owner != "" && owner != c.Account {
		return nil, invalid("The value %s for parameter OwningAccount is invalid: an account can list only its own metrics.", owner)
	}
	since := s.cfg.Clock().Add(-listed)
	if in.RecentlyActive != "" {
		since = s.cfg.Clock().Add(-recently)
	}
	found, err := s.cfg.Points.List(ctx, c.Account, aws.ToString(in.Namespace), "", since)
	if err != nil {
		return nil, err
	}
	rows := slices.DeleteFunc(found.Found, func(x points.Listed) bool {
		return in.MetricName != nil && x.Name != *in.MetricName || !hasDimensions(x.Dimensions, in.Dimensions)
	})
	page, err := s.steps.Page(in.NextToken, nil, listPage)
	if err != nil {
		return nil, err
	}
	rows, next := operation.Cut(page, rows, listKey)
	out := &sdk.ListMetricsOutput{NextToken: next, Metrics: []types.Metric{}}
	for _, x := range rows {
		out.Metrics = append(out.Metrics, metricOf(x.Series))
		if aws.ToBool(in.IncludeLinkedAccounts) {
			out.OwningAccounts = append(out.OwningAccounts, c.Account)
		}
	}
	return out, nil
}

// listKey orders metrics as points.Store.List does.
func listKey(x points.Listed) string {
	parts := []string{x.Account, x.Namespace, x.Name}
	for _, d := range x.Dimensions {
		parts = append(parts, d.Name, d.Value)
	}
	return strings.Join(parts, "\x00")
}

func metricOf(x points.Series) types.Metric {
	out := types.Metric{Namespace: &x.Namespace, MetricName: &x.Name, Dimensions: []types.Dimension{}}
	for _, d := range x.Dimensions {
		out.Dimensions = append(out.Dimensions, types.Dimension{Name: &d.Name, Value: &d.Value})
	}
	return out
}

func hasDimensions(has []points.Dimension, filters []types.DimensionFilter) bool {
	return !slices.ContainsFunc(filters, func(f types.DimensionFilter) bool {
		return !slices.ContainsFunc(has, func(d points.Dimension) bool {
			return d.Name == *f.Name && (f.Value == nil || *f.Value == d.Value)
		})
	})
}
