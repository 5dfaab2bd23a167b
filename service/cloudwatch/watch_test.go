package cloudwatch

import (
	"bytes"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/cloudwatch"
	"github.com/aws/aws-sdk-go-v2/service/cloudwatch/types"

	"hive/ec2/ec2test"
	"hive/fsm"
	"hive/internal/supervise"
	"hive/service/cloudwatch/alarmfsm"
)

func TestABrokenAlarmAffectsNoOther(t *testing.T) {
	r, workers := newRig(t), supervise.New(slog.New(slog.DiscardHandler))
	ctx := workers.Context(t.Context())
	put := func(name, expression string) error {
		_, err := r.alice.PutMetricAlarm(ctx, &sdk.PutMetricAlarmInput{
			AlarmName: &name, EvaluationPeriods: aws.Int32(1), Threshold: aws.Float64(10),
			ComparisonOperator: types.ComparisonOperatorGreaterThanThreshold,
			Metrics: []types.MetricDataQuery{
				metricQuery("never", "Errors", "a"), {Id: aws.String("e"), Expression: &expression},
			},
		})
		return err
	}
	const good = "TIME_SERIES(500)+never"
	for _, text := range []string{"never+", "missing", "[never,never]", "SUM(never)"} {
		if err := put("refused", text); err == nil || !strings.Contains(err.Error(), "ValidationError") {
			t.Errorf("%s: %v", text, err)
		}
	}
	if err := errors.Join(put("a", good), put("b", good), put("c", good)); err != nil {
		t.Fatal(err)
	}
	// No request can store these: a lacks its threshold, which panics, and b has an unknown function.
	for name, word := range map[string]string{"a": `"Threshold`, "b": "TIME_SERIES"} {
		r.write(func(d *fsm.Draft) {
			key := alarmfsm.AlarmKey(ec2test.AliceID, name)
			x, _ := alarmfsm.Alarms.Read(d, key)
			x.State, x.Definition = stateOK, bytes.Replace(x.Definition, []byte(word), []byte(word+"X"), 1)
			alarmfsm.Alarms.Save(d, key, x)
		})
	}
	check := func(quarantined int, want ...string) {
		t.Helper()
		r.NoError(r.evaluateAll(ctx, map[alarmfsm.AlarmID]int64{}))
		var got []string
		r.View(func(v *fsm.View) {
			for _, x := range alarmfsm.Alarms.Scan(v, "") {
				got = append(got, x.State)
			}
		})
		if report := workers.Report(); !slices.Equal(got, want) || len(report.Quarantined) != quarantined {
			t.Errorf("states %v, want %v; %+v", got, want, report)
		}
	}
	check(1, stateOK, stateUnknown, stateAlarm)
	if err := put("a", good); err != nil {
		t.Fatal(err)
	}
	key := alarmfsm.AlarmKey(ec2test.AliceID, "b")
	r.write(func(d *fsm.Draft) {
		x, _ := alarmfsm.Alarms.Read(d, key)
		x.Reason = "Unchecked: Initial alarm creation"
		alarmfsm.Alarms.Save(d, key, x)
	})
	check(0, stateAlarm, stateUnknown, stateAlarm)
	r.View(func(v *fsm.View) {
		if x, _ := alarmfsm.Alarms.Get(v, key); !strings.Contains(x.Reason, "TIME_SERIESX is not supported") {
			t.Errorf("the reason is %q", x.Reason)
		}
	})
}

func TestAPercentileAlarmCanIgnoreLowSampleCounts(t *testing.T) {
	r := newRig(t)
	for _, mode := range []string{"evaluate", "ignore"} {
		in := few(mode)
		in.Statistic, in.ExtendedStatistic, in.EvaluateLowSampleCountPercentile = "", aws.String("p50"), &mode
		in.EvaluationPeriods, in.DatapointsToAlarm = aws.Int32(30), aws.Int32(1)
		if _, err := r.alice.PutMetricAlarm(t.Context(), in); err != nil {
			t.Fatal(err)
		}
	}
	check := func(name, want string) {
		t.Helper()
		if got := r.alarm(name).StateValue; string(got) != want {
			t.Errorf("%s is %s, want %s", name, got, want)
		}
	}
	r.wait(19, 1) // the median needs 20 samples
	check("evaluate", stateAlarm)
	check("ignore", stateUnknown)
	r.wait(1, 1)
	check("ignore", stateAlarm)
}
