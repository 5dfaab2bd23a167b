package cloudwatch

import (
	"cmp"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/cloudwatch/types"
)

// Source: "Using dynamic labels", CloudWatch User Guide.
var placeholder = regexp.MustCompile(`\$\{(?:([A-Z_]+)|PROP\(['"](.*?)['"]\))\}`)

// maxLabel is the length in bytes at which a label is cut. One label is repeated for every series of an array.
const maxLabel = 2048

func (e *evaluation) setZone(options *types.LabelOptions) error {
	if options == nil || aws.ToString(options.Timezone) == "" {
		return nil
	}
	t, err := time.ParseInLocation("-0700", *options.Timezone, time.UTC)
	if err != nil {
		return invalid("The value %s for parameter LabelOptions.Timezone is invalid: specify an offset such as +0130.",
			*options.Timezone)
	}
	e.zone = t.Location()
	return nil
}

// label returns the label of x, which is a series of the query's value v.
func (e *evaluation) label(q *types.MetricDataQuery, v value, x series) string {
	if q.Expression != nil && !v.all {
		x.label = *q.Id
	}
	template := cutLabel(aws.ToString(q.Label))
	if template == "" {
		return x.label
	}
	if len(v.series) > 1 && !strings.Contains(template, "${LABEL}") && !strings.Contains(template, "${PROP(") {
		template += " ${LABEL}"
	}
	values, size := map[string]string{"${LABEL}": x.label}, 0
	return cutLabel(placeholder.ReplaceAllStringFunc(template, func(text string) string {
		if size > maxLabel {
			return ""
		}
		if _, known := values[text]; !known {
			names := placeholder.FindStringSubmatch(text)
			if names[1] != "" {
				values[text] = cmp.Or(e.labelStatistic(x, names[1]), text)
			} else {
				values[text] = cmp.Or(e.labelProperty(x, names[2]), "--")
			}
		}
		size += len(values[text])
		return values[text]
	}))
}

func cutLabel(s string) string { return strings.ToValidUTF8(s[:min(len(s), maxLabel)], "") }

// labelProperty returns ${PROP('name')}, or "" if the series does not have it.
func (e *evaluation) labelProperty(x series, name string) string {
	switch {
	case name == "AccountId", name == "AccountLabel":
		return e.account
	case name == "Region":
		return e.cfg.Region
	case name == "Period":
		return strconv.FormatInt(x.period, 10)
	case x.source == nil:
		return ""
	case name == "MetricName":
		return *x.source.Metric.MetricName
	case name == "Namespace":
		return *x.source.Metric.Namespace
	case name == "Stat":
		return *x.source.Stat
	}
	for _, d := range x.source.Metric.Dimensions {
		if name == "Dim."+*d.Name {
			return *d.Value
		}
	}
	return ""
}

var pointStatistic = regexp.MustCompile(
	`^(?:(FIRST|LAST|MIN|MAX)(|_TIME|_TIME_RELATIVE)|(FIRST_LAST|MIN_MAX)(_RANGE|_TIME_RANGE))$`)

// labelStatistic returns ${name}, or "" if there is no such placeholder.
func (e *evaluation) labelStatistic(x series, name string) string {
	format := func(f float64) string { return strconv.FormatFloat(f, 'g', 10, 64) }
	duration := func(seconds int64) string { return (time.Duration(seconds) * time.Second).Abs().String() }
	parts := pointStatistic.FindStringSubmatch(name)
	switch {
	case parts == nil && summaries[name] == nil:
		return ""
	case len(x.samples) == 0 && name != "DATAPOINT_COUNT":
		return "--"
	case parts == nil:
		return format(x.summary(name))
	}
	byValue := func(a, b sample) int { return cmp.Compare(a.value, b.value) }
	point := map[string]sample{
		"FIRST": x.samples[0], "LAST": x.samples[len(x.samples)-1],
		"MIN": slices.MinFunc(x.samples, byValue), "MAX": slices.MaxFunc(x.samples, byValue),
	}
	first, second, _ := strings.Cut(parts[1]+parts[3], "_")
	switch a, b := point[first], point[second]; parts[2] + parts[4] {
	case "_TIME":
		return time.Unix(a.time, 0).In(e.zone).Format(time.DateTime)
	case "_TIME_RELATIVE":
		return duration(e.now.Unix() - a.time)
	case "_RANGE":
		return format(math.Abs(b.value - a.value))
	case "_TIME_RANGE":
		return duration(b.time - a.time)
	default:
		return format(a.value)
	}
}
