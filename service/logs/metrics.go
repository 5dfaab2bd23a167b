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
	"sync"

	"hive/fsm"
	"hive/service/cloudwatch/points"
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

func (s *Service) patternOf(f *fsm.MetricFilter) (pattern.Pattern, error) {
	cache, err := s.patterns.Get(s.cfg.Control, func(*fsm.View) (*sync.Map, error) { return new(sync.Map), nil }, fsm.LogGroups)
	if err != nil {
		return nil, err
	}
	if p, ok := cache.Load(f.Pattern); ok {
		return p.(pattern.Pattern), nil //nolint:forcetypeassert // nothing else is stored
	}
	p, err := pattern.Parse(f.Pattern)
	if err == nil {
		cache.Store(f.Pattern, p)
	}
	return p, err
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
func measure(f *fsm.MetricFilter, p pattern.Pattern, names []string, e *pattern.Event) (value float64, dimensions [maxDimensions]string, ok bool) {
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

// applyFilters stores what a group's metric filters find in a batch, at the times of its events.
func (s *Service) applyFilters(ctx context.Context, x *fsm.LogGroup, events []event) (err error) {
	if len(x.Filters) == 0 {
		return nil
	}
	patterns, names := make([]pattern.Pattern, len(x.Filters)), make([][]string, len(x.Filters))
	for i := range x.Filters {
		if patterns[i], err = s.patternOf(&x.Filters[i]); err != nil {
			return err
		}
		names[i] = slices.Sorted(maps.Keys(x.Filters[i].Dimensions))
	}
	counts := map[sample]map[float64]float64{}
	for _, e := range events {
		parsed := pattern.NewEvent(e.Message)
		for i := range x.Filters {
			value, dimensions, ok := measure(&x.Filters[i], patterns[i], names[i], parsed)
			at := sample{i, e.Time / 60_000, dimensions}
			if ok && counts[at] == nil && len(counts) < maxSamples {
				counts[at] = map[float64]float64{}
			}
			if ok && counts[at] != nil {
				counts[at][value]++
			}
		}
	}
	var all []points.Point
	for at, values := range counts {
		all = append(all, pointOf(x, at, names[at.filter], values))
	}
	return s.putPoints(ctx, all)
}

func pointOf(x *fsm.LogGroup, at sample, names []string, counts map[float64]float64) points.Point {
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
