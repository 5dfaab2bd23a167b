package cloudwatch

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/cloudwatch"
	"github.com/aws/aws-sdk-go-v2/service/cloudwatch/types"

	"hive/awsd/auth/principal"
	"hive/awsd/protocol"
	"hive/service/cloudwatch/points"
)

// Limits of PutMetricData. Source: its page and that of MetricDatum in the CloudWatch API Reference.
const (
	maxDatums     = 1000
	maxDimensions = 30
	maxEntities   = 2
	maxValues     = 150 // different ones of a datum
	oldest        = 14 * 24 * time.Hour
	newest        = 2 * time.Hour
)

var largest = math.Ldexp(1, 360)

// PutMetricData stores data points of the account's own metrics.
func (s *Service) PutMetricData(ctx context.Context, c *principal.Caller, in *sdk.PutMetricDataInput) (*sdk.PutMetricDataOutput, error) {
	namespace := *in.Namespace
	switch {
	case strings.HasPrefix(namespace, "AWS/"):
		return nil, invalid("The value AWS/ for parameter Namespace is invalid.")
	case !printable(namespace):
		return nil, invalid("The value for parameter Namespace must have only printable ASCII characters and must not be blank.")
	}
	all, err := pointsOf(in, s.cfg.Clock())
	if err != nil {
		return nil, err
	}
	for i := range all {
		all[i].Series.Account, all[i].Series.Namespace = c.Account, namespace
	}
	err = s.cfg.Points.Put(ctx, all)
	switch {
	case errors.Is(err, points.ErrTooMany):
		return nil, bad("LimitExceeded", "The account has reached its limit of %d metrics with data in the past two weeks.", points.MaxMetrics)
	case errors.Is(err, points.ErrOneCopy):
		s.cfg.Log.WarnContext(ctx, "metric data rejected", "account", c.Account, "err", err)
		return nil, s.steps.Service.InDoubt
	}
	return &sdk.PutMetricDataOutput{}, err
}

// pointsOf checks the data of a request. Entities are not stored, because no operation returns them.
func pointsOf(in *sdk.PutMetricDataInput, now time.Time) (all []points.Point, err error) {
	if err := checkEntities(in); err != nil {
		return nil, err
	}
	for i, group := range append([]types.EntityMetricData{{MetricData: in.MetricData}}, in.EntityMetricData...) {
		if len(all)+len(group.MetricData) > maxDatums {
			return nil, invalid("The collection MetricData must not have a size greater than %d.", maxDatums)
		}
		path := ""
		if i > 0 {
			path = fmt.Sprintf("EntityMetricData.member.%d.", i)
		}
		for j := range group.MetricData {
			p, err := pointOf(&group.MetricData[j], fmt.Sprintf("%sMetricData.member.%d.", path, j+1), now)
			if err != nil {
				return nil, err
			}
			all = append(all, p)
		}
	}
	if len(all) == 0 {
		return nil, missing("MetricData")
	}
	return all, nil
}

func checkEntities(in *sdk.PutMetricDataInput) error {
	switch {
	case len(in.EntityMetricData) > 0 && in.StrictEntityValidation == nil:
		return missing("StrictEntityValidation")
	case !aws.ToBool(in.StrictEntityValidation):
		return nil
	case len(in.EntityMetricData) > maxEntities:
		return invalid("The collection EntityMetricData must not have a size greater than %d.", maxEntities)
	}
	for i, x := range in.EntityMetricData {
		if x.Entity == nil || x.Entity.KeyAttributes["Type"] == "" {
			return missing(fmt.Sprintf("EntityMetricData.member.%d.Entity.KeyAttributes.Type", i+1))
		}
	}
	return nil
}

// pointOf checks one datum. path is its place in the request.
func pointOf(d *types.MetricDatum, path string, now time.Time) (points.Point, error) {
	p := points.Point{Unit: string(d.Unit), Time: now.Unix()}
	p.Series.Name = *d.MetricName
	if !printable(p.Series.Name) {
		return p, invalid("The value for parameter %sMetricName must have only printable ASCII characters and must not be blank.", path)
	}
	var err error
	if p.Series.Dimensions, err = dimensionsOf(d.Dimensions, path+"Dimensions"); err != nil {
		return p, err
	}
	if d.Timestamp != nil {
		if p.Time = d.Timestamp.Unix(); d.Timestamp.Before(now.Add(-oldest)) {
			return p, invalid("The parameter %sTimestamp must specify a time within the past two weeks.", path)
		}
		if d.Timestamp.After(now.Add(newest)) {
			return p, invalid("The parameter %sTimestamp must specify a time no more than two hours in the future.", path)
		}
	}
	switch aws.ToInt32(d.StorageResolution) {
	case 0, 60:
	case 1:
		p.Fine = true
	default:
		return p, invalid("The value %d for parameter %sStorageResolution is invalid: specify 1 or 60.", *d.StorageResolution, path)
	}
	p.Set, err = setOf(d, path)
	return p, err
}

// setOf returns the samples of a datum, which has them in one of three forms.
func setOf(d *types.MetricDatum, path string) (points.Set, error) {
	switch several := d.StatisticValues != nil || len(d.Values) > 0; {
	case d.Value == nil && !several:
		return points.Set{}, bad("MissingParameter", "At least one of the parameters %sValue, %sValues and %sStatisticValues must be specified.", path, path, path)
	case d.Value != nil && several:
		return points.Set{}, combination("The parameters %sValue, %sValues and %sStatisticValues are mutually exclusive and you have specified more than one.", path, path, path)
	case d.Value != nil:
		if err := checkNumber(*d.Value, path+"Value"); err != nil {
			return points.Set{}, err
		}
		return points.Sampled([]points.Value{{Value: *d.Value, Count: 1}}), nil
	case d.StatisticValues == nil:
		return valueSet(d, path)
	}
	set, err := statisticSet(d.StatisticValues, path+"StatisticValues.")
	if err != nil || len(d.Values) == 0 {
		return set, err
	}
	// The CloudWatch agent sends exact statistics together with a histogram for percentiles.
	histogram, err := valueSet(d, path)
	for i := range histogram.Values {
		v := &histogram.Values[i]
		v.Value, v.Count = min(max(v.Value, set.Min), set.Max), v.Count*set.Count/histogram.Count
	}
	set.Values = histogram.Values
	return set, err
}

// valueSet returns the samples in Values and Counts.
func valueSet(d *types.MetricDatum, path string) (points.Set, error) {
	if len(d.Values) > maxValues {
		return points.Set{}, invalid("The collection %sValues must have from 1 to %d elements.", path, maxValues)
	}
	if len(d.Counts) > 0 && len(d.Counts) != len(d.Values) {
		return points.Set{}, invalid("The parameters %sValues and %sCounts must have the same number of elements.", path, path)
	}
	values := make([]points.Value, 0, len(d.Values))
	for i, v := range d.Values {
		count := 1.0
		if len(d.Counts) > 0 {
			count = d.Counts[i]
		}
		if err := checkNumber(v, fmt.Sprintf("%sValues.member.%d", path, i+1)); err != nil {
			return points.Set{}, err
		}
		if err := checkNumber(count, fmt.Sprintf("%sCounts.member.%d", path, i+1)); err != nil {
			return points.Set{}, err
		}
		if count < 0 {
			return points.Set{}, invalid("The value %v for parameter %sCounts.member.%d is invalid: it must not be negative.", count, path, i+1)
		}
		if count > 0 {
			values = append(values, points.Value{Value: v, Count: count})
		}
	}
	if len(values) == 0 {
		return points.Set{}, invalid("The collection %sCounts must have a value greater than 0.", path)
	}
	return points.Sampled(values), nil
}

func statisticSet(in *types.StatisticSet, path string) (points.Set, error) {
	set := points.Set{Count: aws.ToFloat64(in.SampleCount), Sum: aws.ToFloat64(in.Sum), Min: aws.ToFloat64(in.Minimum), Max: aws.ToFloat64(in.Maximum)}
	for _, x := range []struct {
		name  string
		value float64
	}{{"SampleCount", set.Count}, {"Sum", set.Sum}, {"Minimum", set.Min}, {"Maximum", set.Max}} {
		if err := checkNumber(x.value, path+x.name); err != nil {
			return set, err
		}
	}
	switch {
	case set.Count <= 0:
		return set, invalid("The value %v for parameter %sSampleCount is invalid: it must be above 0.", set.Count, path)
	case set.Min > set.Max:
		return set, combination("The value for parameter %sMaximum must be greater than or equal to the value for parameter %sMinimum.", path, path)
	case set.Min == set.Max: // so each sample is known
		set.Values = []points.Value{{Value: set.Min, Count: set.Count}}
	}
	return set, nil
}

func checkNumber(f float64, path string) *protocol.Error {
	if math.IsNaN(f) || math.IsInf(f, 0) || math.Abs(f) > largest {
		return invalid("The value %v for parameter %s is invalid.", f, path)
	}
	return nil
}

// dimensionsOf checks the dimensions that identify a metric.
func dimensionsOf(in []types.Dimension, path string) ([]points.Dimension, error) {
	if len(in) > maxDimensions {
		return nil, invalid("The collection %s must not have a size greater than %d.", path, maxDimensions)
	}
	out, seen := make([]points.Dimension, 0, len(in)), map[string]bool{}
	for i, d := range in {
		name, value := aws.ToString(d.Name), aws.ToString(d.Value)
		switch {
		case !printable(name) || strings.HasPrefix(name, ":"):
			return nil, invalid("The value for parameter %s.member.%d.Name must have only printable ASCII characters, and not begin with a colon.", path, i+1)
		case !printable(value):
			return nil, invalid("The value for parameter %s.member.%d.Value must have only printable ASCII characters and must not be blank.", path, i+1)
		case seen[name]:
			return nil, invalid("The dimension %s is specified more than once in %s.", name, path)
		}
		seen[name] = true
		out = append(out, points.Dimension{Name: name, Value: value})
	}
	return out, nil
}

// printable tells whether a text can be part of a metric's name.
func printable(s string) bool {
	return strings.TrimSpace(s) != "" && !strings.ContainsFunc(s, func(r rune) bool { return r < ' ' || r > '~' })
}
