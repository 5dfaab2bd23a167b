package cloudwatch

import (
	"math"
	"strconv"
	"strings"

	"hive/service/cloudwatch/points"
)

// statistic computes one number of a set of samples. ok is false if the set does not tell it.
type statistic func(points.Set) (value float64, ok bool)

// plainStatistics are those that every set has.
var plainStatistics = map[string]statistic{
	"SampleCount": func(s points.Set) (float64, bool) { return s.Count, true },
	"Average":     func(s points.Set) (float64, bool) { return s.Sum / s.Count, true },
	"Sum":         func(s points.Set) (float64, bool) { return s.Sum, true },
	"Minimum":     func(s points.Set) (float64, bool) { return s.Min, true },
	"Maximum":     func(s points.Set) (float64, bool) { return s.Max, true },
}

// statisticOf returns the statistic of a name, or nil. Source: "CloudWatch statistics definitions", User Guide.
func statisticOf(name string) statistic {
	if f := plainStatistics[name]; f != nil {
		return f
	}
	lower := strings.ToLower(name)
	if lower == "iqm" {
		return trimmed("tm", bounds{low: 25, high: 75, percent: true})
	}
	if p, ok := percentileOf(name); ok {
		return func(s points.Set) (float64, bool) { return percentile(s, p) }
	}
	for _, kind := range []string{"tm", "wm", "tc", "ts", "pr"} {
		if text, ok := strings.CutPrefix(lower, kind); ok {
			if b, ok := parseBounds(kind, text); ok {
				return trimmed(kind, b)
			}
		}
	}
	return nil
}

// percentileOf parses a name such as p99.9.
func percentileOf(name string) (float64, bool) {
	text, ok := strings.CutPrefix(strings.ToLower(name), "p")
	p, err := strconv.ParseFloat(text, 64)
	return p, ok && err == nil && p >= 0 && p <= 100
}

// percentile returns the value below which p percent of the samples lie.
func percentile(s points.Set, p float64) (float64, bool) {
	if s.Values == nil {
		return 0, false
	}
	rank, seen := p/100*(s.Count-1), 0.0
	for i, v := range s.Values {
		last := seen + v.Count - 1 // the rank of the value's last sample
		if rank <= last || i == len(s.Values)-1 {
			return v.Value, true
		}
		if rank < last+1 { // between two samples
			return v.Value + (rank-last)*(s.Values[i+1].Value-v.Value), true
		}
		seen += v.Count
	}
	return 0, false
}

// bounds are the limits of a trimmed statistic: percentiles, or values.
type bounds struct {
	low, high float64
	percent   bool
}

// parseBounds reads "90" and "(10%:90%)", "(:500)", "(5:)".
func parseBounds(kind, text string) (bounds, bool) {
	if p, err := strconv.ParseFloat(text, 64); err == nil {
		return bounds{0, p, true}, p >= 0 && p <= 100 && kind != "pr"
	}
	text, open := strings.CutPrefix(text, "(")
	text, end := strings.CutSuffix(text, ")")
	low, high, two := strings.Cut(text, ":")
	if !open || !end || !two || low == "" && high == "" {
		return bounds{}, false
	}
	b := bounds{math.Inf(-1), math.Inf(1), strings.HasSuffix(low+high, "%")}
	if b.percent {
		b.low, b.high = 0, 100
	}
	for _, x := range []struct {
		text string
		to   *float64
	}{{low, &b.low}, {high, &b.high}} {
		number, percent := strings.CutSuffix(x.text, "%")
		if number == "" {
			continue
		}
		f, err := strconv.ParseFloat(number, 64)
		if err != nil || math.Abs(f) > largest || percent != b.percent || percent && (f < 0 || f > 100) {
			return b, false
		}
		*x.to = f
	}
	return b, b.low <= b.high && (kind != "pr" || !b.percent)
}

// trimmed returns a statistic of the samples between two bounds: their mean (tm), count (tc), sum (ts) or share (pr), or the mean after
// all others were set to the bounds (wm).
func trimmed(kind string, b bounds) statistic {
	return func(s points.Set) (float64, bool) {
		if s.Values == nil {
			return 0, false
		}
		low, high := b.low, b.high
		if b.percent {
			low, _ = percentile(s, b.low)
			high, _ = percentile(s, b.high)
		}
		count, sum, winsorized := 0.0, 0.0, 0.0
		for _, v := range s.Values {
			winsorized += min(max(v.Value, low), high) * v.Count
			if (v.Value > low || b.percent && v.Value == low) && v.Value <= high { // an absolute lower bound is exclusive
				count, sum = count+v.Count, sum+v.Value*v.Count
			}
		}
		switch kind {
		case "tc":
			return count, true
		case "ts":
			return sum, true
		case "pr":
			return 100 * count / s.Count, true
		case "wm":
			return winsorized / s.Count, true
		}
		return sum / count, count > 0
	}
}
