package cloudwatch

import (
	"context"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/cloudwatch/types"

	"hive/service/cloudwatch/points"
)

// sample is one value of a metric or of an expression. Time is the beginning of its period.
type sample struct {
	time  int64
	value float64
}

// span is the time that a request is about: from its beginning up to its end, in periods that are counted from base.
type span struct{ from, to, base int64 }

// roundStart rounds the beginning of a request for statistics as CloudWatch does: to the minute, and by age to five minutes or the hour.
func roundStart(t, now time.Time) int64 {
	step := int64(60)
	switch age := now.Sub(t); {
	case age > 63*24*time.Hour:
		step = 3600
	case age > 15*24*time.Hour:
		step = 300
	}
	return t.Unix() - t.Unix()%step
}

// sets returns what was measured of a series in each period of a span. Without a unit, all count.
func (s *Service) sets(ctx context.Context, series points.Series, unit types.StandardUnit, w span, period int64) (out []points.Bucket, partial bool, err error) {
	step := period
	if w.base%period != 0 {
		step = gcd(period, w.base%period) // the steps in which the points are read must divide the periods
	}
	read, err := s.cfg.Points.Read(ctx, series, w.from, w.to, step)
	if err != nil {
		return nil, false, err
	}
	for _, b := range read.Found {
		if unit != "" && string(unit) != b.Unit {
			continue
		}
		at := b.Time - (b.Time-w.base)%period
		if n := len(out); n > 0 && out[n-1].Time == at {
			out[n-1].Set.Join(b.Set)
		} else {
			out = append(out, points.Bucket{Time: at, Unit: b.Unit, Set: b.Set})
		}
	}
	return out, read.Partial, nil
}

func gcd(a, b int64) int64 {
	for b != 0 {
		a, b = b, a%b
	}
	return max(a, -a)
}

// samples returns a statistic of a series in each period of a span, in order of time.
func (s *Service) samples(ctx context.Context, account string, m *types.MetricStat, w span) (out []sample, partial bool, err error) {
	series, err := seriesOf(account, m.Metric)
	if err != nil || w.from >= w.to {
		return nil, false, err
	}
	period := int64(*m.Period)
	sets, partial, err := s.sets(ctx, series, m.Unit, w, period)
	stat := statisticOf(*m.Stat)
	for _, b := range sets {
		if v, ok := stat(b.Set); ok {
			out = appendFinite(out, b.Time, v)
		}
	}
	return out, partial, err
}

func seriesOf(account string, m *types.Metric) (points.Series, error) {
	switch {
	case m.Namespace == nil:
		return points.Series{}, missing("Namespace")
	case m.MetricName == nil:
		return points.Series{}, missing("MetricName")
	}
	dimensions, err := dimensionsOf(m.Dimensions, "Dimensions")
	return points.Series{Account: account, Namespace: *m.Namespace, Name: *m.MetricName, Dimensions: dimensions}, err
}

func checkPeriod(period int32) error {
	switch {
	case period == 1, period == 5, period == 10, period == 20, period == 30, period >= 60 && period%60 == 0:
		return nil
	}
	return invalid("The value %d for parameter Period is invalid: it must be 1, 5, 10, 20, 30 or a multiple of 60.", period)
}
