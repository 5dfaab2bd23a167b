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
)

// sweepEvery only decides when space is freed: reads already hide what has expired or been deleted.
const sweepEvery = 10 * time.Minute

func (s *Service) sweeper() reconcile.Loop {
	loop := s.cfg.Controller("logs-sweeper", s.sweep)
	loop.Interval = sweepEvery
	return loop
}

const surveyPage = 1000

var surveyQuery = index.NewQuery("logs.survey", func(v *fsm.View, after fsm.LogGroupID) (page []fsm.LogGroupID, _ error) {
	for id := range fsm.LogGroupsAfter(v, after) {
		if page = append(page, id); len(page) == surveyPage {
			break
		}
	}
	return page, nil
})

// survey returns the log groups that have records in the index. If an index group fails, it returns those of the others too.
func (s *Service) survey(ctx context.Context) (all []fsm.LogGroupID, failed error) {
	var mu sync.Mutex // guards the results
	err := s.cfg.Router.Each(ctx, fsm.LogSpan(), func(ctx context.Context, g index.Group) error {
		for after := fsm.LogGroupID(""); ; {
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
	commands := make([]fsm.ExpireLogs, len(all))
	err := s.steps.Read(ctx, func(v *fsm.View) error {
		for i, id := range all {
			commands[i] = fsm.ExpireLogs{Group: id, All: true}
			for _, x := range fsm.LogGroups.By(v, fsm.ByID, string(id)) {
				commands[i] = fsm.ExpireLogs{Group: id, Before: s.retainedFrom(&x)}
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

var expiredQuery = index.NewQuery("logs.expired", func(v *fsm.View, cmd *fsm.ExpireLogs) (bool, error) {
	return cmd.Check(v) == nil, nil
})

func (s *Service) expire(ctx context.Context, cmd *fsm.ExpireLogs) error {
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
