package logs

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"hive/internal/budget"
	"hive/service/cloudwatch/points"
	"hive/service/logs/logsfsm"
	"hive/service/logs/pattern"
)

// number reads a value in the range that CloudWatch accepts.
func number(text string) (float64, bool) {
	n, err := strconv.ParseFloat(text, 64)
	return n, err == nil && math.Abs(n) <= 0x1p360
}

// printable reports whether a text can be a part of a metric's identity.
func printable(text string) bool {
	return len(text) <= 1024 && strings.TrimSpace(text) != "" && !strings.ContainsFunc(text, func(r rune) bool { return r < ' ' || r > '~' })
}

// sample is a minute of one series of a filter.
type sample struct {
	filter     int
	minute     int64
	dimensions [maxDimensions]string // their values, in the order of their names
}

// maxSamples bounds what one batch adds to CloudWatch. Only fields with many values reach it.
const maxSamples = 10_000

// measure returns the value of an event for a filter with the given dimensions.
func measure(f *logsfsm.MetricFilter, p *pattern.Pattern, names []string, e *pattern.Event) (value float64, dimensions [maxDimensions]string, ok bool) {
	fields, matches := p.Match(e)
	if !matches {
		value, ok = number(f.Default)
		return value, dimensions, ok
	}
	text := f.Value
	if strings.HasPrefix(text, "$") {
		text, _ = fields.Get(text)
	}
	value, ok = number(text)
	for i, name := range names {
		dimensions[i], _ = fields.Get(f.Dimensions[name])
		ok = ok && printable(dimensions[i])
	}
	return value, dimensions, ok
}

// tally has how often each value occurs in each sample.
type tally map[sample]map[float64]float64

// activeFilter is a metric filter while it is applied.
type activeFilter struct {
	index   int
	pattern *pattern.Pattern
	names   []string // of its dimensions
}

func (t tally) add(m *budget.Meter, x *logsfsm.LogGroup, events []event, filters ...activeFilter) {
	for _, e := range events {
		parsed := pattern.NewEvent(m, e.Message)
		for _, f := range filters {
			value, dimensions, ok := measure(&x.Filters[f.index], f.pattern, f.names, parsed)
			if !m.Spend(16) {
				return
			}
			at := sample{f.index, e.Time / 60_000, dimensions}
			if ok && t[at] == nil && len(t) < maxSamples {
				t[at] = map[float64]float64{}
			}
			if ok && t[at] != nil {
				t[at][value]++
			}
		}
	}
}

// applyFilters stores what a group's metric filters find in a batch, at the times of its events.
func (s *Service) applyFilters(ctx context.Context, x *logsfsm.LogGroup, events []event) error {
	if len(x.Filters) == 0 {
		return nil
	}
	var cheap, costly []activeFilter
	for i, f := range x.Filters {
		p, err := s.storedPattern(x.Account, f.Pattern)
		if err != nil {
			return err
		}
		if active := (activeFilter{i, p, slices.Sorted(maps.Keys(f.Dimensions))}); p.RegexpSize <= maxCheapSize {
			cheap = append(cheap, active)
		} else {
			costly = append(costly, active)
		}
	}
	counts := tally{}
	// If the time runs out, only the costly filters miss events. At most one of them is compiled at a time.
	err := s.evaluate(ctx, x.Account, func(m *budget.Meter) error {
		counts.add(m, x, events, cheap...)
		for i := range costly {
			counts.add(m, x, events, costly[i])
			costly[i].pattern = nil
		}
		return nil
	})
	if errors.Is(err, errCostly) {
		s.counts.Add(points.Counter{Account: string(x.Account), Resource: x.Name, Name: "MetricFilterTimeouts", Unit: "None"}, 1)
	}
	var all []points.Point
	for at, values := range counts {
		all = append(all, pointOf(x, at, slices.Sorted(maps.Keys(x.Filters[at.filter].Dimensions)), values))
	}
	return errors.Join(err, s.putPoints(ctx, all))
}

func pointOf(x *logsfsm.LogGroup, at sample, names []string, counts map[float64]float64) points.Point {
	f := &x.Filters[at.filter]
	p := points.Point{
		Series: points.Series{Account: string(x.Account), Namespace: f.Namespace, Name: f.Metric}, Unit: cmp.Or(f.Unit, "None"), Time: at.minute * 60,
	}
	for i, name := range names {
		p.Series.Dimensions = append(p.Series.Dimensions, points.Dimension{Name: name, Value: at.dimensions[i]})
	}
	var values []points.Value
	for value, count := range counts {
		values = append(values, points.Value{Value: value, Count: count})
	}
	p.Set = points.Sampled(values)
	return p
}

// putPoints keeps the metrics without dimensions going while the others exceed the account's limit.
func (s *Service) putPoints(ctx context.Context, all []points.Point) (err error) {
	if len(all) > 0 {
		err = s.cfg.PutMetrics(ctx, all)
	}
	if errors.Is(err, points.ErrTooMany) {
		if all = slices.DeleteFunc(all, func(p points.Point) bool { return len(p.Series.Dimensions) > 0 }); len(all) > 0 {
			err = errors.Join(err, s.cfg.PutMetrics(ctx, all))
		}
	}
	return err
}
