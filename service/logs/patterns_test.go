package logs

import (
	"fmt"
	"strings"
	"testing"

	sdk "github.com/aws/aws-sdk-go-v2/service/cloudwatchlogs"
	"github.com/aws/aws-sdk-go-v2/service/cloudwatchlogs/types"

	"hive/awsd/auth/principal"
	"hive/ec2/ec2test"
	"hive/service/logs/logsfsm"
)

var costly = "%a" + strings.Repeat(".{0,999}", 20) + "z%"

func (r *rig) putPattern(name, text string) (any, error) {
	return r.PutMetricFilter(r.T.Context(), &sdk.PutMetricFilterInput{
		LogGroupName: app, FilterName: &name, FilterPattern: &text,
		MetricTransformations: []types.MetricTransformation{{MetricNamespace: app, MetricName: &name, MetricValue: new("1")}},
	})
}

func TestCostlyPatternsAreRefused(t *testing.T) {
	r := newRig(t)
	refused := r.fails("InvalidParameterException")
	for _, text := range []string{costly, "{$.a=" + costly + "}", "[a=" + costly + "]", strings.Repeat("%a.{999}z% ", 9)} {
		refused(r.putPattern("f", text))
		refused(r.FilterLogEvents(t.Context(), &sdk.FilterLogEventsInput{LogGroupName: app, FilterPattern: &text}))
	}
	refused(r.TestMetricFilter(t.Context(), &sdk.TestMetricFilterInput{
		FilterPattern: new("%a.{0,999}z%"), LogEventMessages: []string{strings.Repeat("a", 100_000)},
	}))
	for i := range maxRegexpFilters {
		r.ok(r.putPattern(fmt.Sprint(i), "%a+%"))
	}
	r.fails("LimitExceededException")(r.putPattern("more", "%a+%"))
	r.ok(r.putPattern("0", "%b+%"))
	r.ok(r.putPattern("more", "{$.a=b*}"))
}

func TestAStoredPatternWorksUntilItsTimeIsUp(t *testing.T) {
	r := newRig(t)
	r.streams("s")
	r.ok(r.putPattern("costly", "a"))
	r.ok(r.putPattern("plain", "a"))
	r.NoError(r.service.update(t.Context(), &principal.Caller{Account: ec2test.AliceID}, *app, func(x *logsfsm.LogGroup) error {
		x.Filters[0].Pattern = costly // as version 0.3.0 accepted it
		return nil
	}))
	r.ok(r.put("s", at(0, "abz")))
	r.equal(len(r.points), 2)
	r.points, r.service.limits.matchFor = nil, 0
	r.ok(r.put("s", at(1, strings.Repeat("a", 100_000)+"z")))
	r.equal([]any{len(r.points), r.points[0].Series.Name}, "[1 plain]")
}
