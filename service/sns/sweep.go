package sns

import (
	"context"
	"errors"
	"time"

	"hive/fsm"
	"hive/internal/reconcile"
	"hive/service/sns/snsfsm"
	"hive/service/sqs/sqsfsm"
)

func (s *Service) sweeper() reconcile.Loop {
	loop := s.cfg.Controller("sns-sweeper", s.sweep)
	loop.Interval = time.Hour
	return loop
}

// sweep deletes subscriptions that nobody has confirmed, old messages, and the queues of what has been deleted.
func (s *Service) sweep(ctx context.Context) error {
	used := false
	err := s.cfg.Control.View(func(v *fsm.View) error { used = fsm.IdentitySigners.Has(v, fsm.TopicSigner); return nil })
	if err != nil || !used {
		return err
	}
	return errors.Join(s.dropUnconfirmed(ctx), s.sweepQueues(ctx, snsfsm.TopicPrefix), s.sweepQueues(ctx, snsfsm.SubscriptionPrefix))
}

func (s *Service) dropUnconfirmed(ctx context.Context) error {
	const atOnce = 500
	for found := atOnce; found == atOnce; {
		err := s.steps.Change(ctx, func(d *fsm.Draft) error {
			found = 0
			for key, x := range snsfsm.Subscriptions.Scan(d.View(), "") {
				if s.expired(&x) && found < atOnce {
					snsfsm.Subscriptions.Remove(d, key)
					found++
				}
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (s *Service) sweepQueues(ctx context.Context, prefix string) error {
	// The survey comes first. A record is created before its first message, so a queue without one has lost it.
	all, failed := s.cfg.Messages.Survey(ctx, prefix+"-")
	exists := map[sqsfsm.QueueID]bool{}
	err := s.steps.Read(ctx, func(v *fsm.View) error {
		for _, stats := range all {
			exists[stats.Queue] = snsfsm.HasTopicQueue(v, stats.Queue)
		}
		return nil
	})
	if err != nil {
		return err
	}
	for _, stats := range all {
		if exists[stats.Queue] {
			err = s.cfg.Messages.Expire(ctx, stats.Queue, s.cfg.ExpiryClock().Add(-keepFor).UnixMilli())
		} else {
			err = s.cfg.Messages.Destroy(ctx, stats.Queue)
		}
		failed = errors.Join(failed, err)
	}
	return failed
}
