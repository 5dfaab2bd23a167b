package logs

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/cloudwatchlogs"
	"github.com/aws/aws-sdk-go-v2/service/cloudwatchlogs/types"

	"hive/ec2/ec2test"
	"hive/fsm"
	"hive/service/logs/logsfsm"
)

func TestABatchIsRefusedOrLosesOnlyTheEventsThatItIsToldOf(t *testing.T) {
	r := newRig(t)
	r.streams("a")
	r.fails("ResourceNotFoundException")(r.put("b", at(0, "x")))
	r.fails("ResourceNotFoundException")(r.put("b", at(-maxAge-1, "x")))
	r.fails("InvalidParameterException")(r.put("a", at(1, "x"), at(0, "x")))
	r.fails("InvalidParameterException")(r.put("a", at(-day-1, "x"), at(0, "x")))
	r.fails("InvalidParameterException")(r.put("a", at(0, strings.Repeat("x", maxBatchSize-eventOverhead+1))))
	out, err := r.put("a", at(-maxAge-1, "old"), at(0, "hunter2"), at(maxAhead, "soon"), at(maxAhead+1, "late"))
	r.NoError(err)
	r.equal([]int32{*out.RejectedLogEventsInfo.TooOldLogEventEndIndex, *out.RejectedLogEventsInfo.TooNewLogEventStartIndex}, "[1 3]")
	r.equal(r.filter(sdk.FilterLogEventsInput{}), "[hunter2 soon]")
	for _, blob := range r.blobs.Stored.Range {
		if strings.Contains(fmt.Sprintf("%s", blob), "hunter2") {
			t.Error("a blob is not encrypted")
		}
	}
	r.Must(&fsm.SetQuota{Account: ec2test.AliceID, Name: logsfsm.QuotaLogMiB, Limit: 0})
	r.fails("LimitExceededException")(r.put("a", at(0, "x")))
}

func TestWhatExpiresOrIsDeletedVanishesAtOnceAndFreesItsBlobsLater(t *testing.T) {
	r, ctx := newRig(t), t.Context()
	after := func(messages string, blobs, groups int) {
		t.Helper()
		r.equal(r.filter(sdk.FilterLogEventsInput{}), messages)
		r.NoError(r.service.sweep(ctx))
		r.equal(r.filter(sdk.FilterLogEventsInput{}), messages)
		r.equal(fmt.Sprint(r.stored()), fmt.Sprint(blobs, groups))
	}
	r.streams("a", "b")
	r.ok(r.put("a", at(-day/2, "1")))
	r.ok(r.put("a", at(-day/2, "2"), at(0, "3")))
	for range 501 { // more than one command deletes
		r.ok(r.put("b", at(0, "deleted")))
	}
	r.ok(r.DeleteLogStream(ctx, &sdk.DeleteLogStreamInput{LogGroupName: app, LogStreamName: aws.String("b")}))
	r.streams("b")
	r.ok(r.put("b", at(0, "4")))
	after("[1 2 3 4]", 3, 1)

	r.ok(r.PutRetentionPolicy(ctx, &sdk.PutRetentionPolicyInput{LogGroupName: app, RetentionInDays: aws.Int32(1)}))
	r.passed.Store(100 * day)
	r.doubted.Store(100 * day)
	after("[1 2 3 4]", 3, 1)
	r.doubted.Store(99*day + day/4)
	after("[3 4]", 2, 1)

	r.ok(r.DeleteLogGroup(ctx, &sdk.DeleteLogGroupInput{LogGroupName: app}))
	r.ok(r.CreateLogGroup(ctx, &sdk.CreateLogGroupInput{LogGroupName: app, DeletionProtectionEnabled: aws.Bool(true)}))
	after("[]", 0, 0)
	r.fails("ValidationException")(r.DeleteLogGroup(ctx, &sdk.DeleteLogGroupInput{LogGroupName: app}))
}

func TestStreamsAreListedByNameOrByTheirLastEvent(t *testing.T) {
	r := newRig(t)
	r.streams("web/2", "web/1", "db", "web/10")
	for i, stream := range []string{"db", "web/1", "web/2", "db"} {
		r.ok(r.put(stream, at(int64(i), "x")))
	}
	for want, in := range map[string]sdk.DescribeLogStreamsInput{
		"[db web/1 web/10 web/2]": {}, "[web/10 web/1]": {LogStreamNamePrefix: aws.String("web/1"), Descending: aws.Bool(true)},
		"[web/10 web/1 web/2 db]": {OrderBy: "LastEventTime"}, "[db web/2 web/1 web/10]": {OrderBy: "LastEventTime", Descending: aws.Bool(true)},
	} {
		var names []string
		in.LogGroupName, in.Limit = app, aws.Int32(1)
		for pages := sdk.NewDescribeLogStreamsPaginator(r.Client, &in); pages.HasMorePages(); {
			page, err := pages.NextPage(t.Context())
			r.NoError(err)
			names = append(names, *page.LogStreams[0].LogStreamName)
		}
		r.equal(names, want)
	}
}

func TestMetricFiltersCountByTheTimeOfEachEvent(t *testing.T) {
	r := newRig(t)
	put := func(pattern string, x types.MetricTransformation) (any, error) {
		x.MetricNamespace = aws.String("Shop")
		return r.PutMetricFilter(t.Context(), &sdk.PutMetricFilterInput{
			LogGroupName: app, FilterName: x.MetricName, FilterPattern: &pattern, MetricTransformations: []types.MetricTransformation{x},
		})
	}
	latency := types.MetricTransformation{MetricName: aws.String("Latency"), MetricValue: aws.String("$.ms"), Dimensions: map[string]string{"Path": "$.path"}}
	r.fails("InvalidParameterException")(put("ERROR", latency))
	r.fails("InvalidParameterException")(put("{ $.ms > }", latency))
	r.ok(put("{ $.ms > 0 }", latency))
	r.ok(put("ERROR", types.MetricTransformation{MetricName: aws.String("Errors"), MetricValue: aws.String("1"), DefaultValue: aws.Float64(0)}))
	r.streams("a")
	r.ok(r.put("a", at(-1, "ERROR"), at(0, `{"ms":2,"path":"/"}`), at(1, `{"ms":3,"path":"/"}`), at(2, `{"ms":9,"path":"\u0000"}`)))
	var got []string
	for _, p := range r.points {
		got = append(got, fmt.Sprint(p.Series.Name, p.Series.Dimensions, p.Time-noon/1000, p.Set.Sum))
	}
	slices.Sort(got)
	r.equal(got, "[Errors[] -60 1 Errors[] 0 0 Latency[{Path /}] 0 5]")
}
