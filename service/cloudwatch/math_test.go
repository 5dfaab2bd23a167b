package cloudwatch

import (
	"context"
	"errors"
	"fmt"
	"math"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/cloudwatch"
	"github.com/aws/aws-sdk-go-v2/service/cloudwatch/types"

	"hive/awsd/auth/principal"
	"hive/awsd/protocol"
	"hive/service"
	"hive/service/cloudwatch/alarmfsm"
	"hive/service/cloudwatch/points"
)

// sunday is the time of the first data point of sparse.
var sunday = time.Date(2030, 1, 6, 12, 0, 0, 0, time.UTC)

// sparse returns an evaluation of expressions e0, e1, … over metrics with gaps.
func sparse(ctx context.Context, length time.Duration, expressions ...string) *evaluation {
	store := &memory{}
	var queries []types.MetricDataQuery
	for _, m := range []struct{ id, site, values string }{
		{"a", "web-1", "30 20 0 0"}, {"b", "web-2", "20 - 20 -"}, {"c", `DBHost "x" (3)`, "1 1 0 0"}, {"never", "none", ""},
	} {
		q := metricQuery(m.id, "OrderCount", m.site)
		queries = append(queries, q)
		series, _ := seriesOf("1", q.MetricStat.Metric)
		for i, text := range strings.Fields(m.values) {
			if v, err := strconv.ParseFloat(text, 64); err == nil {
				set := points.Sampled([]points.Value{{Value: v, Count: 1}})
				store.all = append(store.all, points.Point{Series: series, Time: sunday.Unix() + 60*int64(i), Set: set})
			}
		}
	}
	for i, text := range expressions {
		queries = append(queries, types.MetricDataQuery{Id: aws.String(fmt.Sprint("e", i)), Expression: &text})
	}
	end := sunday.Add(length)
	s := &Service{cfg: Config{Points: store, Env: service.Env{Clock: func() time.Time { return end }}}}
	return s.newEvaluation(ctx, "1", queries, span{from: sunday.Unix(), to: end.Unix()})
}

// documented follows "Using math expressions" and "CloudWatch search expression syntax" in the CloudWatch User Guide.
var documented = map[string]string{
	"a+b":                              "[50 20 20 0]",
	"never-b":                          "[-20 -20]",
	"a<b":                              "[0 0 1 0]",
	"a/b":                              "[1.5 0]",
	"a>15 AND b>15":                    "[1 0 0 0]",
	"a-[b,c]":                          "[10 20 -20 0][29 19 0 0]",
	"AVG([a,b])":                       "[25 10 10 0]",
	"MAX([b,5])":                       "[20 5 20 5]",
	"c+SUM(never)":                     "[1 1 0 0]",
	"c*DATAPOINT_COUNT(b)":             "[2 2 0 0]",
	"DATAPOINT_COUNT([a,b])":           "[2 1 2 1]",
	"IF(c,b,5)":                        "[20 0 5 5]",
	"IF(c,5,b)":                        "[5 5 20]",
	"IF(0,a)":                          "[]",
	"IF(DAY(b)==7,HOUR(b)+MINUTE(b))":  "[12 13 14 15]",
	"FILL(b,MIN(b)-1)":                 "[20 19 20 19]",
	"FILL([b],c)":                      "[20 1 20 0]",
	"FILL(SUM([]),7)":                  "[7 7 7 7]",
	"TIME_SERIES(1/0)":                 "[]",
	"SLICE([a,b,c],1)":                 "[20 20][1 1 0 0]",
	"SLICE([a],1e30)":                  "",
	"SLICE([b],-1e30,1e30)":            "[20 20]",
	"SLICE([a],AVG(never))":            "ValidationError",
	"SORT([never,b,c],AVG,ASC,1e30)":   "[1 1 0 0][20 20][]",
	"FIRST(REMOVE_EMPTY([never]))":     "[]",
	"SELECT AVG(OrderCount) FROM Shop": "ValidationError",

	`SEARCH('{Shop,Site}, COUNT AND NOT web', 'Sum')`: "[2]",
	`SEARCH('Site=(db OR web/2)', 'Sum')`:             "[40][2]",
	`SEARCH('"DBHost \"x\" \(3\)"', 'Sum')`:           "[2]",
	`SEARCH('couNT OR "Order"', 'Sum')`:               "",
	`SEARCH('web :aws.AccountId = "2"', 'Sum')`:       "",
	`SEARCH('(web', 'Sum')`:                           "ValidationError",

	// Grafana builds these for a variable with several values, and for * without "Match exact".
	`REMOVE_EMPTY(SEARCH('{"Shop","Site"} MetricName="OrderCount" "Site"=("web-1" OR "web-2")', 'Sum', 300))`: "[50][40]",

	`REMOVE_EMPTY(SEARCH('Namespace="Shop" MetricName="OrderCount" "Site"', 'Sum', 300))`: "[50][40][2]",
}

func TestMetricMathFollowsTheDocumentation(t *testing.T) {
	for text, want := range documented {
		results, err := sparse(t.Context(), 4*time.Minute, text).results()
		got := ""
		for _, r := range results {
			got += fmt.Sprint(r.Values)
		}
		if refused, ok := errors.AsType[*protocol.Error](err); ok {
			got = refused.Code
		}
		if got != want {
			t.Errorf("%s is %s (%v), want %s", text, got, err, want)
		}
	}
}

func TestDynamicLabels(t *testing.T) {
	for label, want := range map[string]string{
		"${LABEL}|&|${PROP('Dim.Site')}":        "web-1 OrderCount|&|web-1",
		"${PROP('Stat')} ${PROP('Dim.x')} ${X}": "Sum -- ${X}",
		"${AVG} ${MIN_MAX_RANGE} ${LAST_TIME}":  "12.5 30 2030-01-06 13:33:00",
	} {
		e := sparse(t.Context(), 4*time.Minute, `SEARCH('"web-1"', 'Sum', 60)`)
		e.queries[len(e.queries)-1].Label = &label
		if err := e.setZone(&types.LabelOptions{Timezone: aws.String("+0130")}); err != nil {
			t.Fatal(err)
		}
		results, err := e.results()
		if err != nil {
			t.Fatal(err)
		}
		if got := *results[0].Label; got != want {
			t.Errorf("%s is %q, want %q", label, got, want)
		}
	}
}

func TestPeriodsStartAtTheStartTime(t *testing.T) {
	e := sparse(t.Context(), 4*time.Minute, `SEARCH('"web-1"', 'Sum', 3600)`)
	e.span.from += 75
	r, err := e.results()
	if err != nil || !slices.Equal(r[0].Values, []float64{20}) || !r[0].Timestamps[0].Equal(sunday.Add(time.Minute)) {
		t.Error(r, err)
	}
}

func TestCostIsChargedBeforeMemoryIsAllocated(t *testing.T) {
	many := "[" + strings.Repeat("a,", 399) + "a]"
	var chain []string
	for i := range 490 {
		chain = append(chain, fmt.Sprint(strings.Repeat("1^", 500), "e", i+1))
	}
	for name, expressions := range map[string][]string{
		"FILL":        {"FILL(" + many + ",0)"},
		"dates":       {"HOUR(" + many + ")"},
		"an operator": {many + "+TIME_SERIES(1)"},
		"a sign":      {"FILL(a,0)", "-" + strings.ReplaceAll(many, "a", "e0")},
		"a sum":       {"FILL(a,0)", "SUM(" + strings.ReplaceAll(many, "a", "e0") + ")"},
		"results":     append([]string{"FILL(a,0)"}, slices.Repeat([]string{"e0"}, 400)...),
		"depth":       append(chain, "a"),
	} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, err := sparse(t.Context(), 70*24*time.Hour, expressions...).results()
		runtime.ReadMemStats(&after)
		used := after.TotalAlloc - before.TotalAlloc
		t.Logf("%s: %d KiB", name, used>>10)
		if err == nil || used > 100<<20 {
			t.Errorf("%s: %d MiB allocated, %v", name, used>>20, err)
		}
	}
}

func FuzzMetricMath(f *testing.F) {
	for text := range documented {
		f.Add(text, "RATE(FILL(e0,LINEAR))", "${MAX_TIME}", uint8(4))
	}
	f.Fuzz(func(t *testing.T, first, second, label string, minutes uint8) {
		e := sparse(t.Context(), time.Duration(minutes)*time.Minute, first, second)
		e.queries[len(e.queries)-1].Label = &label
		results, err := e.results()
		if _, refused := errors.AsType[*protocol.Error](err); err != nil && !refused {
			t.Fatal(err)
		}
		for _, r := range results {
			for i, v := range r.Values {
				if math.IsNaN(v) || math.IsInf(v, 0) || i > 0 && !r.Timestamps[i].After(r.Timestamps[i-1]) {
					t.Fatal(r.Timestamps, r.Values)
				}
			}
		}
	})
}

func FuzzStatistic(f *testing.F) {
	for _, name := range []string{"p99.9", "TM(10%:90%)", "WM(inf:)", "PR(:5)", "Average"} {
		f.Add(name, 1.0, 1e100, 0.5)
	}
	f.Fuzz(func(t *testing.T, name string, a, b, count float64) {
		set, err := setOf(&types.MetricDatum{Values: []float64{a, b}, Counts: []float64{count, 2}}, "")
		if stat := statisticOf(name); stat != nil && err == nil {
			if v, ok := stat(set); ok && (math.IsNaN(v) || math.IsInf(v, 0)) {
				t.Errorf("%s of %v is %v", name, set, v)
			}
		}
	})
}

// FuzzAlarm wants every definition that is accepted to be stored and evaluated.
func FuzzAlarm(f *testing.F) {
	for text := range documented {
		f.Add(text, int32(60), int32(3), int32(2), 5.0, "breaching")
	}
	f.Add("a", int32(1), int32(1), int32(1), math.Inf(1), "ignore")
	f.Fuzz(func(t *testing.T, text string, period, n, m int32, threshold float64, treat string) {
		e := sparse(t.Context(), 4*time.Minute, text)
		e.queries[len(e.queries)-1].Period = &period
		d := sdk.PutMetricAlarmInput{
			Metrics: e.queries, EvaluationPeriods: &n, DatapointsToAlarm: &m, Threshold: &threshold,
			TreatMissingData: &treat, ComparisonOperator: types.ComparisonOperatorLessThanThreshold,
		}
		if min(period, n, m) < 1 || e.checkAlarm(t.Context(), &principal.Caller{Account: "1"}, &d) != nil {
			return
		}
		stored, err := encodeDefinition(d)
		if err != nil {
			t.Fatal(err)
		}
		v, err := e.verdict(t.Context(), alarmfsm.Alarm{Account: "1", Definition: stored})
		if err != nil || v.state != "" && v.reason == "" {
			t.Error(v, err)
		}
	})
}
