package cloudwatch

import (
	"context"
	"errors"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/cloudwatch/types"

	"hive/cloudwatch/points"
	"hive/fsm"
	"hive/internal/supervise"
	"hive/internal/tick"
)

// lookEvery is the time between two looks at all alarms. One whose period is longer is evaluated once for each minute all the same.
const lookEvery = 10 * time.Second

// Run evaluates the alarms of all accounts where this node leads, and does their actions, until ctx ends.
func (s *Service) Run(ctx context.Context) error {
	judged := map[fsm.AlarmID]int64{} // the period after which an alarm was last evaluated, and its revision
	for {
		changed := s.cfg.Changed(fsm.Alarms)
		if s.cfg.Leads() {
			s.look(ctx, judged)
		} else {
			clear(judged)
		}
		select {
		case <-tick.After(lookEvery):
		case <-changed:
		case <-ctx.Done():
			return nil
		}
	}
}

// look evaluates the alarms for which a period has ended, or whose definition is new.
func (s *Service) look(ctx context.Context, judged map[fsm.AlarmID]int64) {
	var all []fsm.Alarm
	err := s.cfg.Control.View(func(v *fsm.View) error {
		for _, x := range fsm.Alarms.Scan(v, "") {
			all = append(all, x)
		}
		return nil
	})
	if err != nil {
		return // the state is closed
	}
	for _, x := range all {
		if ctx.Err() != nil {
			return
		}
		current := fsm.Alarms.Revision(s.cfg.Control, fsm.AlarmKey(x.Account, x.Name))
		supervise.Do(ctx, supervise.Record("alarm", x.ARN(s.cfg.Region), x.Rev, current), func() {
			s.handleAlarm(ctx, x, judged)
		})
	}
}

// handleAlarm executes an alarm's pending actions, and evaluates it if that is due.
func (s *Service) handleAlarm(ctx context.Context, x fsm.Alarm, judged map[fsm.AlarmID]int64) {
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

func (s *Service) evaluateAlarm(ctx context.Context, x fsm.Alarm) error {
	v, err := s.verdict(ctx, x)
	if err != nil || v.state == "" || v.state == x.State {
		return err
	}
	return s.change(ctx, func(d *fsm.Draft) error {
		now, ok := fsm.Alarms.Read(d, fsm.AlarmKey(x.Account, x.Name))
		if !ok || now.ID != x.ID || now.Defined != x.Defined {
			return nil // it was changed meanwhile, and is evaluated again
		}
		return s.turn(d, now, v)
	})
}

// verdict reads what an alarm is about, and decides.
func (s *Service) verdict(ctx context.Context, x fsm.Alarm) (verdict, error) {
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
	found, err := s.evaluate(ctx, string(x.Account), queries, span{from: end - period*int64(*d.EvaluationPeriods+more), to: end})
	if err != nil {
		return verdict{}, err
	}
	var samples []sample
	for _, r := range found {
		if r.StatusCode == types.StatusCodePartialData {
			return verdict{}, nil // too few nodes answer to tell
		}
		for i, t := range r.Timestamps {
			samples = append(samples, sample{t.Unix(), r.Values[i]})
		}
	}
	return judge(&d, samples, end, period), nil
}
