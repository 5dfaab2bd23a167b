package cloudwatch

import (
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/cloudwatch"
	"github.com/aws/aws-sdk-go-v2/service/cloudwatch/types"

	"hive/service/cloudwatch/points"
)

// TestALargeRequestIsCompressed sends as many data as a request can have. The SDK compresses them.
func TestALargeRequestIsCompressed(t *testing.T) {
	r := newRig(t)
	in := &sdk.PutMetricDataInput{Namespace: aws.String("Shop")}
	for i := range maxDatums {
		in.MetricData = append(in.MetricData, types.MetricDatum{MetricName: aws.String(fmt.Sprint("Orders", i)), Value: aws.Float64(float64(i))})
	}
	if _, err := r.alice.PutMetricData(t.Context(), in); err != nil {
		t.Fatal(err)
	}
	if len(r.points.all) != maxDatums || r.points.all[maxDatums-1].Set.Sum != maxDatums-1 {
		t.Errorf("%d points came", len(r.points.all))
	}
	in.MetricData = append(in.MetricData, in.MetricData[0])
	if _, err := r.alice.PutMetricData(t.Context(), in); err == nil {
		t.Error("a request with too many data was accepted")
	}
}

func TestBadDataIsRefusedWithItsPlace(t *testing.T) {
	r := newRig(t)
	name, one := aws.String("Orders"), aws.Float64(1)
	for want, d := range map[string]types.MetricDatum{
		"At least one of the parameters":                                   {MetricName: name},
		"are mutually exclusive":                                           {MetricName: name, Value: one, Values: []float64{1}},
		"must specify a time within the past":                              {MetricName: name, Value: one, Timestamp: aws.Time(r.now.Add(-15 * 24 * time.Hour))},
		"no more than two hours in the future":                             {MetricName: name, Value: one, Timestamp: aws.Time(r.now.Add(3 * time.Hour))},
		"The value NaN for parameter MetricData.member.1.Value is invalid": {MetricName: name, Value: aws.Float64(math.NaN())},
		"must have the same number of elements":                            {MetricName: name, Values: []float64{1, 2}, Counts: []float64{1}},
		"The dimension a is specified more than once":                      {MetricName: name, Value: one, Dimensions: []types.Dimension{{Name: aws.String("a"), Value: name}, {Name: aws.String("a"), Value: name}}},
		"StorageResolution is invalid":                                     {MetricName: name, Value: one, StorageResolution: aws.Int32(5)},
		"printable ASCII":                                                  {MetricName: aws.String("\x00"), Value: one},
	} {
		_, err := r.alice.PutMetricData(t.Context(), &sdk.PutMetricDataInput{Namespace: aws.String("Shop"), MetricData: []types.MetricDatum{d}})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
	if len(r.points.all) > 0 {
		t.Errorf("refused data was stored: %v", r.points.all)
	}
}

func TestStatisticsOfManySamples(t *testing.T) {
	var all []points.Value
	for i := range 100 {
		all = append(all, points.Value{Value: float64(i + 1), Count: 1})
	}
	set := points.Sampled(all)
	for name, want := range map[string]float64{
		"Average": 50.5, "p0": 1, "p50": 50.5, "p100": 100, "IQM": 50.5, "TC(10:20)": 10, "TS(1:4)": 9, "PR(:25)": 25, "tm(0%:100%)": 50.5, "WM(2:99)": 50.5,
	} {
		if got, ok := statisticOf(name)(set); !ok || math.Abs(got-want) > 1e-9 {
			t.Errorf("%s is %v, %t; want %v", name, got, ok, want)
		}
	}
	for _, name := range []string{"", "avg", "p101", "p", "tm(", "TM(9:1)", "PR(1%:2%)", "xx5"} {
		if statisticOf(name) != nil {
			t.Errorf("%q is a statistic", name)
		}
	}
	if _, ok := statisticOf("p50")(points.Set{Count: 2, Sum: 3, Min: 1, Max: 2}); ok {
		t.Error("a statistic set has a percentile")
	}
}
