package cloudwatch

import (
	"cmp"
	"math"
	"slices"
	"time"
)

// dateParts are the functions of a data point's time in UTC.
var dateParts = map[string]func(time.Time) int{
	"MINUTE": time.Time.Minute, "HOUR": time.Time.Hour, "DATE": time.Time.Day, "YEAR": time.Time.Year,
	"DAY":   func(t time.Time) int { return cmp.Or(int(t.Weekday()), 7) }, // Monday is 1
	"MONTH": func(t time.Time) int { return int(t.Month()) },
	"EPOCH": func(t time.Time) int { return int(t.Unix()) },
}

// empty returns a series without values in the period of the expression.
func (p *parser) empty() series {
	return series{label: p.id, period: cmp.Or(p.period, p.longestPeriod)}
}

// constant is TIME_SERIES(number).
func (p *parser) constant(number float64) (value, error) {
	return p.dense(single(p.empty()), func(series, int64) float64 { return number })
}

// dense replaces the values of each series by those of at, for every period of the request. NaN leaves a gap.
func (p *parser) dense(x value, at func(s series, t int64) float64) (value, error) {
	for _, s := range x.series {
		if err := p.spend(seriesCost + p.periods(s.period)); err != nil {
			return value{}, err
		}
	}
	return x.mapped(func(s series) series {
		start, count := p.start(s.period), p.periods(s.period)
		samples := make([]sample, 0, count)
		for i := range count {
			t := start + i*s.period
			samples = appendFinite(samples, t, at(s, t))
		}
		s.samples = samples
		return s
	}), nil
}

// fill is FILL(x, number | series | REPEAT | LINEAR).
func (p *parser) fill() (value, error) {
	x, err := p.binary(0)
	if err != nil {
		return x, err
	}
	comma, repeat := p.accept(","), p.accept("REPEAT")
	linear := !repeat && p.accept("LINEAR")
	var filler value
	if comma && !repeat && !linear {
		if filler, err = p.binary(0); err != nil {
			return filler, err
		}
	}
	if !comma || !p.accept(")") || x.scalar || len(filler.series) > 1 {
		return value{}, p.fail("FILL requires time series, followed by a number, one time series, REPEAT or LINEAR")
	}
	return p.dense(x, func(s series, t int64) float64 {
		switch i, found := s.find(t); {
		case found:
			return s.samples[i].value
		case repeat && i > 0:
			return s.samples[i-1].value
		case linear && i > 0 && i < len(s.samples):
			a, b := s.samples[i-1], s.samples[i]
			return a.value + (b.value-a.value)*float64(t-a.time)/float64(b.time-a.time)
		}
		if f, ok := filler.at(t); ok {
			return f
		}
		return math.NaN()
	})
}

// find returns the index of the first sample that is not before t, and whether it is at t.
func (x series) find(t int64) (int, bool) {
	return slices.BinarySearchFunc(x.samples, t, func(s sample, t int64) int { return cmp.Compare(s.time, t) })
}
