package cloudwatch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/cloudwatch/types"

	"hive/awsd/protocol"
	"hive/fsm"
	"hive/internal/reconcile"
	"hive/internal/supervise"
	"hive/service"
	"hive/service/cloudwatch/alarmfsm"
	"hive/service/cloudwatch/points"
)

// accountShare is the time that one account's alarms get in a pass, so that they cannot delay those of others.
const accountShare = service.ResyncInterval

// Controller returns the loop that evaluates each alarm once a minute and executes its actions.
func (s *Service) Controller() reconcile.Loop {
	evaluated := map[alarmfsm.AlarmID]int64{} // the minute of an alarm's last evaluation, plus its revision
	loop := s.cfg.Controller("alarms", func(ctx context.Context) error { return s.evaluateAll(ctx, evaluated) }, alarmfsm.Alarms)
	loop.Reset = func() { clear(evaluated) }
	return loop
}

// evaluateAll evaluates the alarms for which a period has ended, or whose definition is new.
func (s *Service) evaluateAll(ctx context.Context, judged map[alarmfsm.AlarmID]int64) error {
	var all []alarmfsm.Alarm
	err := s.cfg.Control.View(func(v *fsm.View) error {
		for _, x := range alarmfsm.Alarms.Scan(v, "") {
			all = append(all, x)
		}
		return nil
	})
	if err != nil {
		return err
	}
	// Those that have waited longest come first, so that an account over its share still has all alarms evaluated.
	slices.SortStableFunc(all, func(a, b alarmfsm.Alarm) int {
		return cmp.Compare(judged[a.ID]-a.Defined, judged[b.ID]-b.Defined)
	})
	spent := map[fsm.AccountID]time.Duration{}
	for _, x := range all {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if spent[x.Account] >= accountShare {
			continue
		}
		started := s.cfg.Clock()
		current := alarmfsm.Alarms.Revision(s.cfg.Control, alarmfsm.AlarmKey(x.Account, x.Name))
		supervise.Do(ctx, supervise.Record("alarm", x.ARN(s.cfg.Region), x.Rev, current), func() {
			s.handleAlarm(ctx, x, judged)
		})
		spent[x.Account] += s.cfg.Clock().Sub(started)
	}
	return nil
}

// handleAlarm executes an alarm's pending actions, and evaluates it if that is due.
func (s *Service) handleAlarm(ctx context.Context, x alarmfsm.Alarm, judged map[alarmfsm.AlarmID]int64) {
	if len(x.Owed) > 0 {
		s.settle(ctx, x)
	}
	round := s.cfg.Clock().Unix()/60 + x.Defined
	if judged[x.ID] == round {
		return
	}
	if err := s.evaluateAlarm(ctx, x); err != nil {
		if ctx.Err() == nil && !errors.Is(err, fsm.ErrNewer) && !errors.Is(err, points.ErrClosed) {
			s.cfg.Log.WarnContext(ctx, "an alarm cannot be evaluated", "alarm", x.Name, "account", x.Account, "err", err)
		}
		return
	}
	judged[x.ID] = round
}

func (s *Service) evaluateAlarm(ctx context.Context, x alarmfsm.Alarm) error {
	v, err := s.verdict(ctx, x)
	if err != nil || v.state == "" || v.state == x.State && !changesFailure(x.Reason, v.reason) {
		return err
	}
	return s.steps.Change(ctx, func(d *fsm.Draft) error {
		now, ok := alarmfsm.Alarms.Read(d, alarmfsm.AlarmKey(x.Account, x.Name))
		if !ok || now.ID != x.ID || now.Defined != x.Defined {
			return nil // it was changed meanwhile, and is evaluated again
		}
		return s.turn(d, now, v)
	})
}

// evaluationFailed starts the reason of an alarm whose expression is refused.
const evaluationFailed = "Evaluation failed: "

// changesFailure reports whether evaluation has started or stopped to fail. That is recorded even if the state stays.
func changesFailure(old, reason string) bool {
	return strings.HasPrefix(old, evaluationFailed) != strings.HasPrefix(reason, evaluationFailed)
}

// verdict reads what an alarm is about, and decides.
func (s *Service) verdict(ctx context.Context, x alarmfsm.Alarm) (verdict, error) {
	d, err := definitionOf(x)
	if err != nil {
		return verdict{}, err
	}
	queries, err := queriesOf(&d)
	if err != nil {
		return verdict{}, err
	}
	period := periodOf(queries)
	end := s.cfg.Clock().Unix()
	end -= end % period
	window := span{from: end - period*int64(*d.EvaluationPeriods+more), to: end}
	r, err := s.alarmSeries(ctx, string(x.Account), queries, window)
	if refused, ok := errors.AsType[*protocol.Error](err); ok { // the alarm must not stay OK unnoticed
		return verdict{state: stateUnknown, reason: fmt.Sprintf("%s%.900s", evaluationFailed, refused.Message)}, nil
	}
	if err != nil || r.StatusCode == types.StatusCodePartialData { // too few nodes answer to tell
		return verdict{}, err
	}
	if few, err := s.lowSampleCount(ctx, string(x.Account), d, end); few || err != nil {
		return verdict{}, err
	}
	samples := make([]sample, len(r.Values))
	for i, t := range r.Timestamps {
		samples[i] = sample{t.Unix(), r.Values[i]}
	}
	return judge(&d, samples, end, period), nil
}

// lowSampleCount reports whether an alarm on a percentile keeps its state because too few samples are behind it.
// Source: "Percentile-based CloudWatch alarms and low data samples", CloudWatch User Guide.
func (s *Service) lowSampleCount(ctx context.Context, account string, d definition, end int64) (bool, error) {
	p, ok := percentileOf(aws.ToString(d.ExtendedStatistic))
	if !ok || p == 0 || p == 100 || aws.ToString(d.EvaluateLowSampleCountPercentile) != "ignore" {
		return false, nil
	}
	d.Statistic, d.ExtendedStatistic = types.StatisticSampleCount, nil
	queries, err := queriesOf(&d)
	if err != nil {
		return false, err
	}
	window := span{from: end - int64(*d.Period)*int64(*d.EvaluationPeriods), to: end}
	counts, err := s.alarmSeries(ctx, account, queries, window)
	total := 0.0
	for _, n := range counts.Values {
		total += n
	}
	return total > 0 && total < 1000/min(p, 100-p), err // without any sample, TreatMissingData decides
}

// alarmSeries evaluates the one time series that an alarm watches.
func (s *Service) alarmSeries(
	ctx context.Context, account string, queries []types.MetricDataQuery, w span,
) (out types.MetricDataResult, err error) {
	found, err := s.newEvaluation(ctx, account, queries, w).results()
	if err != nil || len(found) == 0 {
		return out, err
	}
	if len(found) > 1 {
		return out, bad("ValidationError", "The alarm must watch one time series, not %d: combine them, for example with MAX.",
			len(found))
	}
	return found[0], nil
}
