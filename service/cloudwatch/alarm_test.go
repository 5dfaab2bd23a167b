package cloudwatch

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	sdk "github.com/aws/aws-sdk-go-v2/service/cloudwatch"
	"github.com/aws/aws-sdk-go-v2/service/cloudwatch/types"

	"hive/awsd"
	"hive/awsd/api/cloudwatchapi"
	"hive/awsd/catalogue/cataloguetest"
	"hive/ec2/ec2test"
	"hive/fsm"
	"hive/service/cloudwatch/alarmfsm"
	"hive/service/cloudwatch/points"
	"hive/service/iam/actions"
)

// TestMissingDataIsTreatedAsTheAlarmSays has the cases of CloudWatch's manual, "How alarm state is evaluated when data is missing". O is a
// value within the threshold, X one beyond it.
func TestMissingDataIsTreatedAsTheAlarmSays(t *testing.T) {
	const keeps = ""
	for _, c := range []struct {
		points                                   string
		needed                                   int32
		missing, ignore, breaching, notBreaching string
	}{
		{"O-X-X", 3, stateOK, stateOK, stateOK, stateOK},
		{"O----", 3, stateOK, stateOK, stateOK, stateOK},
		{"-----", 3, stateUnknown, keeps, stateAlarm, stateOK},
		{"OXX-X", 3, stateAlarm, stateAlarm, stateAlarm, stateAlarm},
		{"--X--", 3, stateAlarm, keeps, stateAlarm, stateOK},
		{"O-X-X", 2, stateAlarm, stateAlarm, stateAlarm, stateAlarm},
		{"OOXOX", 2, stateAlarm, stateAlarm, stateAlarm, stateAlarm},
		{"O-X--", 2, stateOK, stateOK, stateAlarm, stateOK},
		{"----O", 2, stateOK, stateOK, stateAlarm, stateOK},
		{"----X", 2, keeps, keeps, stateAlarm, stateOK}, // not old enough yet: an alarm must not be premature
	} {
		var samples []sample
		for i, p := range c.points {
			if p != '-' {
				samples = append(samples, sample{int64(i) * 60, map[rune]float64{'O': 1, 'X': 9}[p]})
			}
		}
		for treat, want := range map[string]string{"missing": c.missing, "ignore": c.ignore, "breaching": c.breaching, "notBreaching": c.notBreaching} {
			d := definition{EvaluationPeriods: aws.Int32(3), DatapointsToAlarm: &c.needed, Threshold: aws.Float64(5), ComparisonOperator: types.ComparisonOperatorGreaterThanThreshold, TreatMissingData: &treat}
			if got := judge(&d, samples, 300, 60); got.state != want {
				t.Errorf("%s, %d of 3, %s: %q (%s), want %q", c.points, c.needed, treat, got.state, got.reason, want)
			}
		}
	}
}

// memory has the points of a test.
type memory struct{ all []points.Point }

func (m *memory) Put(_ context.Context, all []points.Point) error {
	m.all = append(m.all, all...)
	return nil
}

func (m *memory) Read(_ context.Context, s points.Series, from, to, _ int64) (out points.Reading[points.Bucket], err error) {
	for _, p := range m.all {
		if p.Series.Same(s) && p.Time >= from && p.Time < to {
			out.Found = append(out.Found, points.Bucket{Time: p.Time - p.Time%60, Unit: p.Unit, Set: p.Set})
		}
	}
	return out, nil
}

func (m *memory) List(_ context.Context, account, _, _ string, _ time.Time) (out points.Reading[points.Listed], err error) {
	for _, p := range m.all {
		if p.Series.Account == account && !slices.ContainsFunc(out.Found, func(x points.Listed) bool { return x.Same(p.Series) }) {
			out.Found = append(out.Found, points.Listed{Series: p.Series, Last: p.Time})
		}
	}
	return out, nil
}

// deeds notes the actions of alarms.
type deeds struct {
	done []string
	down bool
}

func (d *deeds) Instance(_ context.Context, account fsm.AccountID, id, what string) (bool, error) {
	d.done = append(d.done, what+" "+id)
	return true, nil
}

func (d *deeds) Tell(_ context.Context, target fsm.NotificationTarget, body []byte) error {
	if d.down {
		return errors.New("away")
	}
	d.done = append(d.done, target.Name+" "+string(body))
	return nil
}

func (d *deeds) Publish(_ context.Context, _, topic, subject string, _ []byte) error {
	d.done = append(d.done, topic+" "+subject)
	return nil
}

type rig struct {
	*ec2test.Rig
	*Service
	points     *memory
	deeds      *deeds
	now        time.Time
	alice, bob *sdk.Client
}

func newRig(t *testing.T) *rig {
	r := &rig{Rig: ec2test.New(t), points: &memory{}, deeds: &deeds{}, now: time.Now().Truncate(time.Hour)}
	env := r.Env()
	env.Clock, env.Rand = func() time.Time { return r.now }, rand.Reader
	r.Service = New(Config{Env: env, Points: r.points, Actions: r.deeds})
	door := httptest.NewServer(cataloguetest.Watch(t, awsd.New(awsd.Config{
		Region: ec2test.Region, Keys: ec2test.TwoUsers{}, Authorizer: ec2test.TwoUsers{},
		Services: []awsd.Service{{API: cloudwatchapi.API(), Handlers: cloudwatchapi.Bind(r.Service), Access: actions.New(ec2test.Region, r.Group.View, permissions).Access("monitoring")}},
	})))
	t.Cleanup(door.Close)
	as := func(key string) *sdk.Client {
		return sdk.New(sdk.Options{
			Region: ec2test.Region, BaseEndpoint: &door.URL, RetryMaxAttempts: 1, HTTPClient: ec2test.WholeBodies{}, Credentials: credentials.NewStaticCredentialsProvider(key, "secret", ""),
		})
	}
	r.alice, r.bob = as("AKIAALICE"), as("AKIABOB")
	return r
}

// write changes records without an operation.
func (r *rig) write(choose func(*fsm.Draft)) {
	r.T.Helper()
	if err := r.steps.Change(r.T.Context(), func(d *fsm.Draft) error { choose(d); return nil }); err != nil {
		r.T.Fatal(err)
	}
}

// wait lets time pass, with a value of the metric Orders for each minute, and evaluates the alarms.
func (r *rig) wait(minutes int, value float64) {
	r.T.Helper()
	for range minutes {
		_, err := r.alice.PutMetricData(r.T.Context(), &sdk.PutMetricDataInput{Namespace: aws.String("Shop"), MetricData: []types.MetricDatum{
			{MetricName: aws.String("Orders"), Value: &value, Timestamp: aws.Time(r.now)},
		}})
		if err != nil {
			r.T.Fatal(err)
		}
		r.now = r.now.Add(time.Minute)
		r.NoError(r.evaluateAll(r.T.Context(), map[alarmfsm.AlarmID]int64{}))
		r.NoError(r.evaluateAll(r.T.Context(), map[alarmfsm.AlarmID]int64{})) // does the actions of the first look
	}
}

func few(name string, actions ...string) *sdk.PutMetricAlarmInput {
	return &sdk.PutMetricAlarmInput{
		AlarmName: &name, Namespace: aws.String("Shop"), MetricName: aws.String("Orders"), Statistic: types.StatisticSum, Period: aws.Int32(60), EvaluationPeriods: aws.Int32(2),
		Threshold: aws.Float64(3), ComparisonOperator: types.ComparisonOperatorLessThanThreshold, AlarmActions: actions, Tags: []types.Tag{{Key: aws.String("team"), Value: aws.String("shop")}},
	}
}

func (r *rig) alarm(name string) types.MetricAlarm {
	r.T.Helper()
	out, err := r.alice.DescribeAlarms(r.T.Context(), &sdk.DescribeAlarmsInput{AlarmNames: []string{name}})
	if err != nil || len(out.MetricAlarms) != 1 {
		r.T.Fatal(out, err)
	}
	return out.MetricAlarms[0]
}

func TestAnAlarmTurnsWithItsMetricAndTellsItsTarget(t *testing.T) {
	r := newRig(t)
	ctx := t.Context()
	topic := "arn:aws:sns:" + ec2test.Region + ":" + ec2test.AliceID + ":pager"
	if _, err := r.alice.PutMetricAlarm(ctx, few("few", topic)); err == nil || !strings.Contains(err.Error(), "Create the topic first") {
		t.Fatalf("a target that does not exist: %v", err)
	}
	r.write(func(d *fsm.Draft) { fsm.NotificationTargets.Save(d, "pager", fsm.NotificationTarget{Name: "pager"}) })
	if _, err := r.alice.PutMetricAlarm(ctx, few("few", topic)); err != nil {
		t.Fatal(err)
	}
	if a := r.alarm("few"); a.StateValue != types.StateValueInsufficientData || *a.StateReason != "Unchecked: Initial alarm creation" || *a.Threshold != 3 || len(a.AlarmActions) != 1 {
		t.Errorf("a new alarm is %+v", a)
	}
	r.wait(2, 5)
	if a := r.alarm("few"); a.StateValue != types.StateValueOk {
		t.Errorf("after two good minutes: %s, %s", a.StateValue, *a.StateReason)
	}
	r.deeds.down = true
	r.wait(2, 1)
	a := r.alarm("few")
	if a.StateValue != types.StateValueAlarm || !strings.HasPrefix(*a.StateReason, "Threshold Crossed: 2 out of the last 2 datapoints [1.0 (") || !strings.HasSuffix(*a.StateReason, "were less than the threshold (3.0) (minimum 2 datapoints for OK -> ALARM transition).") {
		t.Errorf("after two bad minutes: %s, %s", a.StateValue, *a.StateReason)
	}
	if len(r.deeds.done) > 0 {
		t.Errorf("a target that is away was told %v", r.deeds.done)
	}
	r.deeds.down = false
	r.wait(1, 1)
	if len(r.deeds.done) != 1 || !strings.Contains(r.deeds.done[0], `"NewStateValue":"ALARM"`) || !strings.Contains(r.deeds.done[0], `"OldStateValue":"OK"`) {
		t.Errorf("the target was told %v", r.deeds.done)
	}
	history, err := r.alice.DescribeAlarmHistory(ctx, &sdk.DescribeAlarmHistoryInput{AlarmName: aws.String("few")})
	if err != nil {
		t.Fatal(err)
	}
	text := ""
	for _, h := range history.AlarmHistoryItems {
		text += *h.HistorySummary + "\n"
	}
	if want := "Successfully executed action " + topic + "\nAlarm updated from OK to ALARM\nAlarm updated from INSUFFICIENT_DATA to OK\nAlarm \"few\" created\n"; text != want {
		t.Errorf("its history is\n%s\nwant\n%s", text, want)
	}
	if out, err := r.bob.DescribeAlarms(ctx, &sdk.DescribeAlarmsInput{}); err != nil || len(out.MetricAlarms) > 0 {
		t.Errorf("another account sees %v, %v", out, err)
	}
}

func TestAnAlarmCanBeSetTaggedSilencedAndDeleted(t *testing.T) {
	r := newRig(t)
	ctx := t.Context()
	r.write(func(d *fsm.Draft) {
		fsm.Instances.Save(d, "i-1", fsm.Instance{ID: "i-1", Account: ec2test.AliceID, State: fsm.InstanceRunning})
	})
	in := few("busy", "arn:aws:automate:"+ec2test.Region+":ec2:stop")
	if _, err := r.alice.PutMetricAlarm(ctx, in); err == nil || !strings.Contains(err.Error(), "InstanceId") {
		t.Errorf("an alarm without an instance would stop one: %v", err)
	}
	in.Namespace, in.MetricName, in.Dimensions = aws.String("AWS/EC2"), aws.String("CPUUtilization"), []types.Dimension{{Name: aws.String("InstanceId"), Value: aws.String("i-1")}}
	if _, err := r.alice.PutMetricAlarm(ctx, in); err != nil {
		t.Fatal(err)
	}
	set := func(state types.StateValue) {
		t.Helper()
		if _, err := r.alice.SetAlarmState(ctx, &sdk.SetAlarmStateInput{AlarmName: in.AlarmName, StateValue: state, StateReason: aws.String("test")}); err != nil {
			t.Fatal(err)
		}
		r.NoError(r.evaluateAll(ctx, map[alarmfsm.AlarmID]int64{}))
	}
	set(types.StateValueAlarm)
	if got := fmt.Sprint(r.deeds.done); got != "[stop i-1]" {
		t.Errorf("it has done %s", got)
	}
	if _, err := r.alice.DisableAlarmActions(ctx, &sdk.DisableAlarmActionsInput{AlarmNames: []string{"busy"}}); err != nil {
		t.Fatal(err)
	}
	set(types.StateValueOk)
	set(types.StateValueAlarm)
	if a := r.alarm("busy"); len(r.deeds.done) != 1 || *a.ActionsEnabled {
		t.Errorf("without actions, it has done %v", r.deeds.done)
	}
	arn := r.alarm("busy").AlarmArn
	if _, err := r.alice.TagResource(ctx, &sdk.TagResourceInput{ResourceARN: arn, Tags: []types.Tag{{Key: aws.String("a"), Value: aws.String("b")}}}); err != nil {
		t.Fatal(err)
	}
	if _, err := r.alice.UntagResource(ctx, &sdk.UntagResourceInput{ResourceARN: arn, TagKeys: []string{"team"}}); err != nil {
		t.Fatal(err)
	}
	if out, err := r.alice.ListTagsForResource(ctx, &sdk.ListTagsForResourceInput{ResourceARN: arn}); err != nil || len(out.Tags) != 1 || *out.Tags[0].Key != "a" {
		t.Errorf("its tags are %v, %v", out, err)
	}
	var none *types.ResourceNotFoundException
	if _, err := r.bob.ListTagsForResource(ctx, &sdk.ListTagsForResourceInput{ResourceARN: arn}); !errors.As(err, &none) {
		t.Errorf("another account gets %v", err)
	}
	if _, err := r.alice.DeleteAlarms(ctx, &sdk.DeleteAlarmsInput{AlarmNames: []string{"busy", "none"}}); err != nil {
		t.Fatal(err)
	}
	if out, err := r.alice.DescribeAlarms(ctx, &sdk.DescribeAlarmsInput{}); err != nil || len(out.MetricAlarms) > 0 {
		t.Errorf("left: %v, %v", out, err)
	}
}
