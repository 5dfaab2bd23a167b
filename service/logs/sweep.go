package logs

import (
	"context"
	"errors"
	"sync"
	"time"

	"hive/awsd/operation"
	"hive/fsm"
	"hive/index"
	"hive/internal/reconcile"
	"hive/service/logs/logsfsm"
)

// sweepEvery only decides when space is freed: reads already hide what has expired or been deleted.
const sweepEvery = 10 * time.Minute

// sweepAfter is the delay after a log group has changed, because its account may be waiting for the space.
const sweepAfter = 5 * time.Second

func (s *Service) sweeper() reconcile.Loop {
	loop := s.cfg.Controller("logs-sweeper", s.sweep, logsfsm.LogGroups)
	loop.Interval, loop.Debounce = sweepEvery, sweepAfter
	return loop
}

const surveyPage = 1000

var surveyQuery = index.NewQuery("logs.survey", func(v *fsm.View, after logsfsm.LogGroupID) (page []logsfsm.LogGroupID, _ error) {
	for id := range logsfsm.LogGroupsAfter(v, after) {
		if page = append(page, id); len(page) == surveyPage {
			break
		}
	}
	return page, nil
})

// survey returns the log groups that have records in the index. If an index group fails, it returns those of the others too.
func (s *Service) survey(ctx context.Context) (all []logsfsm.LogGroupID, failed error) {
	var mu sync.Mutex // guards the results
	err := s.cfg.Router.Each(ctx, logsfsm.LogSpan(), func(ctx context.Context, g index.Group) error {
		for after := logsfsm.LogGroupID(""); ; {
			limited, cancel := context.WithTimeout(ctx, operation.Deadline)
			page, err := surveyQuery.Ask(limited, g, after)
			cancel()
			mu.Lock()
			all, failed = append(all, page...), errors.Join(failed, err)
			mu.Unlock()
			if len(page) < surveyPage {
				return nil
			}
			after = page[len(page)-1]
		}
	})
	return all, errors.Join(failed, err)
}

// sweep deletes expired events, and the records of deleted streams and groups.
func (s *Service) sweep(ctx context.Context) error {
	used := false // members of older versions do not know the queries
	if err := s.cfg.Control.View(func(v *fsm.View) error { used = fsm.LevelReached(v, 3); return nil }); err != nil || !used {
		return err
	}
	// The survey comes first. A group is created before its first stream, so one without a record has been deleted.
	all, failed := s.survey(ctx)
	commands := make([]logsfsm.ExpireLogs, len(all))
	err := s.steps.Read(ctx, func(v *fsm.View) error {
		for i, id := range all {
			commands[i] = logsfsm.ExpireLogs{Group: id, All: true}
			for _, x := range logsfsm.LogGroups.By(v, fsm.ByID, string(id)) {
				commands[i] = logsfsm.ExpireLogs{Group: id, Before: s.retainedFrom(&x)}
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	for i := range commands {
		failed = errors.Join(failed, s.expire(ctx, &commands[i]))
	}
	return failed
}

var expiredQuery = index.NewQuery("logs.expired", func(v *fsm.View, cmd *logsfsm.ExpireLogs) (bool, error) {
	return cmd.Check(v) == nil, nil
})

func (s *Service) expire(ctx context.Context, cmd *logsfsm.ExpireLogs) error {
	for {
		if more, err := ask(ctx, s, cmd.Group, expiredQuery, cmd); !more {
			return err
		}
		cmd.Now = s.now()
		if err := s.propose(ctx, cmd.Group, cmd); err != nil && !errors.Is(err, fsm.ErrNotFound) {
			return err
		}
	}
}

// sweepBriefly frees what it can of a deleted stream within a request. The sweeper does the rest.
func (s *Service) sweepBriefly(ctx context.Context, x *logsfsm.LogGroup) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	if err := s.expire(ctx, &logsfsm.ExpireLogs{Group: x.ID, Before: s.retainedFrom(x)}); err != nil {
		s.cfg.Log.DebugContext(ctx, "deleted events are left to the sweeper", "group", x.ID, "err", err)
	}
}
