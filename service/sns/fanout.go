package sns

import (
	"context"
	"errors"
	"slices"
	"strings"

	"hive/awsd/operation"
	"hive/awsd/protocol"
	"hive/fsm"
	"hive/internal/fair"
	"hive/internal/supervise"
	"hive/service"
	"hive/service/sqs/messages"
)

const subscribersAtOnce = 16

// fanOut hands the next messages of a topic to its subscribers, and reports whether there were any.
func (s *Service) fanOut(ctx context.Context, id fsm.QueueID) (more bool, err error) {
	r, err := s.routeOf(ctx, id)
	if err != nil {
		return false, err
	}
	if r == nil {
		return false, s.cfg.Messages.Destroy(ctx, id)
	}
	release, err := s.fanOuts.Acquire(fair.WithTenant(ctx, string(r.topic.Account)), 1)
	if err != nil {
		return false, err
	}
	defer release()
	ctx, cancel := context.WithTimeout(ctx, workFor)
	defer cancel()
	all, err := s.take(ctx, messages.Owned{Queue: id, Account: r.topic.Account}, maxBatch)
	if err != nil || len(all) == 0 {
		return false, err
	}
	if r, err = s.routeOf(ctx, id); err != nil || r == nil { // again, for subscriptions that are older than these messages
		return false, err
	}
	work := supervise.NewGroup()
	work.SetLimit(subscribersAtOnce)
	for _, to := range r.subscribers {
		work.Go(func() error { return s.handOver(ctx, to, all) })
	}
	if err := work.Wait(); err != nil {
		return false, err
	}
	return true, s.cfg.Messages.Drop(ctx, id, handlesOf(all))
}

// handOver sends messages to a queue at once. For other subscribers, and after a failure that may pass, it adds them to
// the subscription's own queue, so that no subscriber delays another.
func (s *Service) handOver(ctx context.Context, to *subscriber, all []pending) error {
	wanted := slices.DeleteFunc(slices.Clone(all), func(m pending) bool { return !to.wants(m) })
	if s.count(to.topic, "NumberOfNotificationsFilteredOut", len(all)-len(wanted)); len(wanted) == 0 {
		return nil
	}
	direct, err := s.mayOvertake(ctx, to)
	if err != nil {
		return err
	}
	if direct {
		limited, cancel := context.WithTimeout(ctx, operation.Deadline/2) // leaves time to postpone them
		results := s.toQueue(limited, to, to.Endpoint, wanted)
		cancel()
		wanted = s.settle(ctx, to, wanted, results, func(_ pending, err error) bool { return protocol.IsFinal(err) })
	}
	if len(wanted) == 0 {
		return nil
	}
	err = s.postpone(ctx, &to.Subscription, operation.Each(wanted, func(m pending) *notification { return m.notification }))
	if errors.Is(err, fsm.ErrLimit) || errors.Is(err, service.ErrNoSpace) {
		s.cfg.Log.Warn("notifications dropped: too many wait for a subscriber", "subscription", to.ID, "messages", len(wanted))
		s.count(to.topic, "NumberOfNotificationsFailed", len(wanted))
		return nil
	}
	return err
}

// mayOvertake reports whether new messages can bypass the subscription's own queue.
func (s *Service) mayOvertake(ctx context.Context, to *subscriber) (bool, error) {
	if to.Protocol != "sqs" || !to.topic.FIFO() {
		return to.Protocol == "sqs", nil
	}
	stats, err := s.cfg.Messages.Stats(ctx, to.ID)
	return stats.Backlog.Count == 0, err
}

// postpone adds messages to a subscription's own queue.
func (s *Service) postpone(ctx context.Context, x *fsm.Subscription, all []*notification) error {
	batch, err := s.newBatch(messages.Owned{Queue: x.ID, Account: x.Account}, all, strings.HasSuffix(x.Topic, ".fifo"))
	if err != nil {
		return err
	}
	return s.cfg.Messages.Send(ctx, batch)
}

// settle counts the results of an attempt, and returns the messages that need another one. Those for which final is true
// go to the subscription's dead-letter queue, if it has one.
func (s *Service) settle(
	ctx context.Context, to *subscriber, all []pending, results []error, final func(pending, error) bool,
) (again []pending) {
	var failed []pending
	for i, m := range all {
		switch {
		case results[i] != nil && !final(m, results[i]):
			again = append(again, m)
		case results[i] != nil:
			s.cfg.Log.Info("notification not delivered", "subscription", to.ID, "message", m.id(), "err", results[i])
			if !m.Confirmation {
				failed = append(failed, m)
			}
		case !m.Confirmation:
			s.count(to.topic, "NumberOfNotificationsDelivered", 1)
		}
	}
	if dead := deadLetterQueue(to.Attributes["RedrivePolicy"]); dead != "" && len(failed) > 0 {
		for i, err := range s.toQueue(ctx, to, dead, failed) {
			switch {
			case err == nil:
				s.count(to.topic, "NumberOfNotificationsRedrivenToDlq", 1)
			case protocol.IsFinal(err):
				s.count(to.topic, "NumberOfNotificationsFailedToRedriveToDlq", 1)
			default:
				again = append(again, failed[i])
			}
		}
	}
	s.count(to.topic, "NumberOfNotificationsFailed", len(failed))
	return again
}
