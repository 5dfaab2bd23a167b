package cloudwatch

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/cloudwatch"
	"github.com/aws/aws-sdk-go-v2/service/cloudwatch/types"
)

// metricQuery asks for a metric of the namespace Shop by the minute, without showing it.
func metricQuery(id, name, site string) types.MetricDataQuery {
	return types.MetricDataQuery{Id: &id, ReturnData: aws.Bool(false), MetricStat: &types.MetricStat{
		Metric: &types.Metric{Namespace: aws.String("Shop"), MetricName: &name, Dimensions: []types.Dimension{{Name: aws.String("Site"), Value: &site}}}, Period: aws.Int32(60), Stat: aws.String("Sum"),
	}}
}

func TestQueriesAreBounded(t *testing.T) {
	r := newRig(t)
	doubled := []types.MetricDataQuery{metricQuery("m1", "Orders", "a"), {Id: aws.String("e0"), Expression: aws.String("[m1,m1]"), ReturnData: aws.Bool(false)}}
	for i := 1; i < 60; i++ {
		doubled = append(doubled, types.MetricDataQuery{Id: aws.String(fmt.Sprint("e", i)), Expression: aws.String(fmt.Sprintf("[e%d,e%d]", i-1, i-1)), ReturnData: aws.Bool(i == 59)})
	}
	var long []types.MetricDataQuery
	for i := range 500 {
		q := metricQuery(fmt.Sprint("m", i), "Orders", "a")
		q.ReturnData = nil
		long = append(long, q)
	}
	for want, queries := range map[string][]types.MetricDataQuery{"more than 500 time series": doubled, "must have fewer data points": long} {
		_, err := r.alice.GetMetricData(t.Context(), &sdk.GetMetricDataInput{StartTime: aws.Time(r.now.AddDate(0, 0, -14)), EndTime: &r.now, MetricDataQueries: queries})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

func TestExpressionsComputeWithMetrics(t *testing.T) {
	r := newRig(t)
	ctx, began := t.Context(), r.now
	put := func(name, site string, minute int, value float64) {
		t.Helper()
		_, err := r.alice.PutMetricData(ctx, &sdk.PutMetricDataInput{Namespace: aws.String("Shop"), MetricData: []types.MetricDatum{{
			MetricName: &name, Value: &value, Timestamp: aws.Time(began.Add(time.Duration(minute) * time.Minute)), Dimensions: []types.Dimension{{Name: aws.String("Site"), Value: &site}},
		}}})
		if err != nil {
			t.Fatal(err)
		}
	}
	for i, v := range []float64{1, 2, 4} {
		put("Orders", "a", i, v)
	}
	put("Orders", "b", 0, 10)
	put("Orders", "b", 2, 30)
	ask := func(expression string) string {
		out, err := r.alice.GetMetricData(ctx, &sdk.GetMetricDataInput{
			StartTime: &began, EndTime: aws.Time(began.Add(4 * time.Minute)), ScanBy: types.ScanByTimestampAscending,
			MetricDataQueries: []types.MetricDataQuery{metricQuery("m1", "Orders", "a"), metricQuery("m2", "Orders", "b"), {Id: aws.String("e"), Expression: &expression}},
		})
		if err != nil {
			_, why, _ := strings.Cut(err.Error(), "Error in expression 'e': ")
			return why
		}
		var text []string
		for _, x := range out.MetricDataResults {
			line := *x.Label + ":"
			for i, at := range x.Timestamps {
				line += fmt.Sprintf(" %d=%v", int(at.Sub(began).Minutes()), x.Values[i])
			}
			text = append(text, line)
		}
		return strings.Join(text, "; ")
	}
	for expression, want := range map[string]string{
		"m1":                            "e: 0=1 1=2 2=4",
		"m1+m2*2":                       "e: 0=21 1=2 2=64",
		"-m1^2+1":                       "e: 0=2 1=5 2=17",
		"(m1 + 1) / 2":                  "e: 0=1 1=1.5 2=2.5",
		"m1 >= 2 AND m1 < 4":            "e: 0=0 1=1 2=0",
		"SUM(METRICS())":                "e: 0=11 1=2 2=34",
		"SUM([m1,m2])":                  "e: 0=11 1=2 2=34",
		"AVG(METRICS('m'))":             "e: 0=5.5 1=1 2=17",
		"m1/SUM(m1)*7":                  "e: 0=1 1=2 2=4",
		"FILL(m2, 0)":                   "e: 0=10 1=0 2=30 3=0",
		"FILL(m2, REPEAT)":              "e: 0=10 1=10 2=30 3=30",
		"FILL(m2, LINEAR)":              "e: 0=10 1=20 2=30",
		"DIFF(m1)":                      "e: 1=1 2=2",
		"RATE(m1)*PERIOD(m1)":           "e: 1=1 2=2",
		"RUNNING_SUM(m1)":               "e: 0=1 1=3 2=7",
		"IF(m1 > 1, m1, 0)":             "e: 0=0 1=2 2=4",
		"TIME_SERIES(MAX(m1))":          "e: 0=4 1=4 2=4 3=4",
		"m1/0":                          "e:",
		"SORT(METRICS(), MAX, DESC, 1)": "Orders: 0=10 2=30",
		`SEARCH('{Shop,Site} MetricName="Orders"', 'Sum', 60)`: "a Orders: 0=1 1=2 2=4; b Orders: 0=10 2=30",
		`SUM(SEARCH('{Shop,Site} orders', 'Sum', 60))`:         "e: 0=11 1=2 2=34",
		`SEARCH('{Shop} Orders', 'Sum', 60)`:                   "",
		"SUM(m1)":                                              "the result is a scalar but must be a time series: convert it with TIME_SERIES",
		"m1+":                                                  "it ends unexpectedly",
		"e+1":                                                  "",
		"(m1":                                                  "a parenthesis is not closed",
		"m1 m2":                                                "m2 is not expected",
		"ANOMALY_DETECTION_BAND(m1)":                           "the function ANOMALY_DETECTION_BAND is not supported, or does not accept this argument",
		strings.Repeat("(", 200):                               "it is nested too deeply",
	} {
		got := ask(expression)
		if expression == "e+1" {
			want = "it refers to itself"
		}
		if got != want {
			t.Errorf("%s is %q, want %q", expression, got, want)
		}
	}
}
