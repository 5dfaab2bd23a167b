package cloudwatch

import (
	"cmp"
	"math"
	"slices"
	"strings"
	"time"
)

// each has the functions of single numbers.
var eachNumber = map[string]func(float64) float64{
	"ABS": math.Abs, "CEIL": math.Ceil, "FLOOR": math.Floor, "LOG": math.Log, "LOG10": math.Log10,
}

// summaries make one number of many. They summarise one series, or several for each moment.
var summaries = map[string]func([]float64) float64{
	"AVG": func(all []float64) float64 { return sum(all) / float64(len(all)) }, "SUM": sum, "MAX": slices.Max[[]float64], "MIN": slices.Min[[]float64],
	"DATAPOINT_COUNT": func(all []float64) float64 { return float64(len(all)) },
	"STDDEV": func(all []float64) float64 {
		mean, squares := sum(all)/float64(len(all)), 0.0
		for _, f := range all {
			squares += (f - mean) * (f - mean)
		}
		return math.Sqrt(squares / float64(len(all)))
	},
}

func sum(all []float64) (out float64) {
	for _, f := range all {
		out += f
	}
	return out
}

// changes make another series of one.
var changes = map[string]func(series) series{
	"DIFF":      func(x series) series { return x.steps(func(a, b sample) float64 { return b.value - a.value }) },
	"DIFF_TIME": func(x series) series { return x.steps(func(a, b sample) float64 { return float64(b.time - a.time) }) },
	"RATE": func(x series) series {
		return x.steps(func(a, b sample) float64 { return (b.value - a.value) / float64(b.time-a.time) })
	},
	"RUNNING_SUM": func(x series) series {
		total, out := 0.0, make([]sample, 0, len(x.samples))
		for _, s := range x.samples {
			total += s.value
			out = appendFinite(out, s.time, total)
		}
		x.samples = out
		return x
	},
}

// steps computes a value of each two neighbours.
func (x series) steps(f func(a, b sample) float64) series {
	out := make([]sample, 0, len(x.samples))
	for i := 1; i < len(x.samples); i++ {
		out = appendFinite(out, x.samples[i].time, f(x.samples[i-1], x.samples[i]))
	}
	x.samples = out
	return x
}

// call reads the arguments of a function and applies it.
func (p *parser) call(name string) (value, error) {
	switch name {
	case "SEARCH":
		return p.search()
	case "FILL":
		return p.fill()
	case "SORT":
		return p.sort()
	case "METRICS":
		return p.metrics()
	}
	args, err := p.list(")")
	switch {
	case err != nil:
		return value{}, err
	case name == "IF" && (len(args) == 2 || len(args) == 3):
		return p.choose(args)
	case name == "SLICE" && (len(args) == 2 || len(args) == 3):
		return p.slice(args)
	case summaries[name] != nil && len(args) > 1: // AVG(m1,m2) is AVG([m1,m2])
		if args[0], err = p.array(args); err != nil {
			return value{}, err
		}
	case len(args) != 1:
		return value{}, p.fail("the function %s is not supported, or does not accept %d arguments", name, len(args))
	}
	return p.apply(name, args[0])
}

// apply applies a function of one argument.
func (p *parser) apply(name string, x value) (value, error) {
	if err := p.spend(x.size()); err != nil {
		return value{}, err
	}
	switch {
	case eachNumber[name] != nil:
		return x.each(eachNumber[name]), nil
	case name == "TIME_SERIES" && x.scalar:
		return p.constant(x.number)
	case x.scalar: // the others need series
	case changes[name] != nil:
		return x.mapped(changes[name]), nil
	case summaries[name] != nil && x.all:
		return single(p.aggregate(name, x.series)), nil
	case summaries[name] != nil:
		return scalar(x.series[0].summary(name)), nil
	case dateParts[name] != nil:
		return p.dense(x, func(_ series, t int64) float64 { return float64(dateParts[name](time.Unix(t, 0).UTC())) })
	case (name == "FIRST" || name == "LAST") && len(x.series) == 0:
		return single(p.empty()), nil
	case name == "FIRST":
		return single(x.series[0]), nil
	case name == "LAST":
		return single(x.series[len(x.series)-1]), nil
	case name == "METRIC_COUNT":
		return scalar(float64(len(x.series))), nil
	case name == "PERIOD" && len(x.series) == 1:
		return scalar(float64(x.series[0].period)), nil
	case name == "REMOVE_EMPTY":
		isEmpty := func(s series) bool { return len(s.samples) == 0 }
		return value{all: true, series: slices.DeleteFunc(slices.Clone(x.series), isEmpty)}, nil
	}
	return value{}, p.fail("the function %s is not supported, or does not accept this argument", name)
}

// summary reduces a series to a number. That is NaN if it is not defined without values.
func (x series) summary(name string) float64 {
	if len(x.samples) == 0 && name != "SUM" && name != "DATAPOINT_COUNT" {
		return math.NaN()
	}
	all := make([]float64, len(x.samples))
	for i, s := range x.samples {
		all[i] = s.value
	}
	return summaries[name](all)
}

// aggregate reduces an array to one series, with a value wherever one of its series has one.
func (p *parser) aggregate(name string, array []series) series {
	if len(array) == 0 {
		return p.empty()
	}
	out, all := series{label: p.id}, make([]sample, 0, value{series: array}.size())
	for _, x := range array {
		out.period, all = max(out.period, x.period), append(all, x.samples...)
	}
	slices.SortFunc(all, func(a, b sample) int { return cmp.Compare(a.time, b.time) })
	out.samples = all[:0] // it never overtakes the loop
	var values []float64
	for i, s := range all {
		if values = append(values, s.value); i+1 < len(all) && all[i+1].time == s.time {
			continue
		}
		result := summaries[name](values)
		if name == "AVG" { // missing values count as 0
			result = sum(values) / float64(len(array))
		}
		out.samples, values = appendFinite(out.samples, s.time, result), values[:0]
	}
	return out
}

// choose is IF(condition, a, b). A missing value of a counts as 0; a missing value of b drops the point.
func (p *parser) choose(args []value) (value, error) {
	condition, yes, no := args[0], args[1], single(p.empty())
	if len(args) == 3 {
		no = args[2]
	}
	switch {
	case condition.scalar && condition.number != 0 && !math.IsNaN(condition.number):
		return yes, nil
	case condition.scalar:
		return no, nil
	case max(len(condition.series), len(yes.series), len(no.series)) > 1:
		return value{}, p.fail("each argument of IF must be a number or one time series")
	}
	if err := p.spend(condition.size()); err != nil {
		return value{}, err
	}
	return condition.mapped(func(x series) series {
		out := series{label: p.id, period: x.period, samples: make([]sample, 0, len(x.samples))}
		for _, s := range x.samples {
			if s.value != 0 {
				f, _ := yes.at(s.time)
				out.samples = appendFinite(out.samples, s.time, f)
			} else if f, ok := no.at(s.time); ok {
				out.samples = appendFinite(out.samples, s.time, f)
			}
		}
		return out
	}), nil
}

// slice is SLICE(array, from[, to]). Indexes outside the array are clamped.
func (p *parser) slice(args []value) (value, error) {
	array := args[0].series
	bounds := [2]int{0, len(array)}
	for i, index := range args[1:] {
		if args[0].scalar || !index.scalar || math.IsNaN(index.number) {
			return value{}, p.fail("array bounds must be numbers, and a metric without data has no value")
		}
		bounds[i] = int(min(max(index.number, 0), float64(len(array))))
	}
	return value{all: true, series: array[bounds[0]:max(bounds[0], bounds[1])]}, nil
}

// sort is SORT(array, AVG | MIN | MAX | SUM, ASC | DESC[, limit]). Series without a rank come last.
func (p *parser) sort() (value, error) {
	x, err := p.binary(0)
	if err != nil {
		return x, err
	}
	commas, by := p.accept(","), strings.ToUpper(p.take())
	commas = p.accept(",") && commas
	sign, limit := map[string]float64{"ASC": -1, "DESC": 1}[strings.ToUpper(p.take())], scalar(maxSeries)
	if p.accept(",") {
		if limit, err = p.binary(0); err != nil {
			return limit, err
		}
	}
	if !p.accept(")") || !commas || x.scalar || summaries[by] == nil || sign == 0 {
		return value{}, p.fail("SORT requires an array, a function and an order: SORT(METRICS(), AVG, DESC)")
	}
	if err := p.spend(x.size()); err != nil {
		return value{}, err
	}
	ranks, order := make([]float64, len(x.series)), make([]int, len(x.series))
	for i, s := range x.series {
		ranks[i], order[i] = sign*s.summary(by), i
	}
	slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(ranks[b], ranks[a]) })
	sorted := make([]series, len(order))
	for i, from := range order {
		sorted[i] = x.series[from]
	}
	return p.slice([]value{{series: sorted}, scalar(0), limit})
}

// metrics is METRICS(): all queries of metrics, or those whose ids have a text.
func (p *parser) metrics() (value, error) {
	with, _ := p.quoted()
	if p.take() != ")" {
		return value{}, p.fail("METRICS accepts at most one string")
	}
	var all []value
	for _, q := range p.queries {
		if q.MetricStat == nil || !strings.Contains(*q.Id, with) {
			continue
		}
		v, err := p.query(*q.Id)
		if err != nil {
			return v, err
		}
		all = append(all, v)
	}
	return p.array(all)
}
