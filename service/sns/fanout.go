package sns

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"hive/awsd/operation"
	"hive/awsd/protocol"
	"hive/internal/fair"
	"hive/internal/supervise"
	"hive/service/sns/snsfsm"
	"hive/service/sqs/messages"
	"hive/service/sqs/sqsfsm"
)

const (
	subscribersAtOnce = 16
	// turnFor is the time after which a fan-out records its progress and lets other topics have their turn.
	turnFor = 5 * time.Second
	// retryStep is by how much the wait grows with each attempt to hand a message over.
	retryStep = 3 * time.Second
)

// fanOut hands the next messages of a topic to its subscribers, and reports whether there were any.
func (s *Service) fanOut(ctx context.Context, id sqsfsm.QueueID) (more bool, err error) {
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
	ends := time.Now().Add(s.turn)
	all, err := s.take(ctx, messages.Owned{Queue: id, Account: r.topic.Account}, maxBatch)
	if err != nil || len(all) == 0 {
		return false, err
	}
	if r, err = s.routeOf(ctx, id); err != nil || r == nil { // again, for subscriptions that are older than these messages
		return false, err
	}
	return true, s.keepProgress(ctx, id, all, s.visit(ctx, r.subscribers, all, ends))
}

// visit hands messages to the subscribers that lack them, until the time ends. It returns the progress of each message.
func (s *Service) visit(ctx context.Context, subscribers []*subscriber, all []pending, ends time.Time) []progress {
	progresses := operation.Each(all, func(m pending) progress { return parseProgress(m.from.Message.Progress, subscribers) })
	for chunk := range slices.Chunk(subscribers, subscribersAtOnce) {
		var work supervise.WaitGroup
		offered, failed := make([][]pending, len(chunk)), make([][]pending, len(chunk))
		for i, to := range chunk {
			if offered[i] = offer(to, all, progresses); len(offered[i]) > 0 {
				work.Go(func() { failed[i] = s.handOver(ctx, to, offered[i]) })
			}
		}
		work.Wait()
		for i, to := range chunk {
			for _, m := range offered[i] {
				progresses[slices.IndexFunc(all, m.is)].record(to.ID, !slices.ContainsFunc(failed[i], m.is))
			}
		}
		if len(slices.Concat(offered...)) > 0 && time.Now().After(ends) {
			break
		}
	}
	return progresses
}

// offer returns the messages to hand to a subscriber now.
func offer(to *subscriber, all []pending, progresses []progress) (out []pending) {
	for i, m := range all {
		switch p := &progresses[i]; {
		case !p.lacks(to.ID):
		case to.ID > p.after && p.stuck:
			for later := range progresses[i:] { // they must not overtake it
				progresses[i+later].stuck = true
			}
			return out
		default:
			out = append(out, m)
		}
	}
	return out
}

// keepProgress deletes the messages that all subscribers have, and records for the others where their next turn begins.
func (s *Service) keepProgress(ctx context.Context, id sqsfsm.QueueID, all []pending, progresses []progress) error {
	var done []pending
	var later []sqsfsm.VisibilityChange
	for i, m := range all {
		p, r := &progresses[i], m.from.Receipt()
		if p.after >= p.last && len(p.failed) == 0 {
			done = append(done, m)
			continue
		}
		change := sqsfsm.VisibilityChange{MessageHandle: r.MessageHandle, Receipt: r.Receipt, Until: s.now(), Progress: p.String()}
		if len(p.failed) > 0 {
			change.Until += min(m.from.Message.Receives*retryStep.Milliseconds(), workFor.Milliseconds())
		}
		later = append(later, change)
	}
	// During an upgrade, Hide is refused. The messages then return after their lease, for all subscribers.
	return errors.Join(s.cfg.Messages.Drop(ctx, id, handlesOf(done)), s.cfg.Messages.Hide(ctx, id, later))
}

// handOver sends messages to a queue at once. For other subscribers, and after a failure that may pass, it adds them to
// the subscription's own queue, so that no subscriber delays another. It returns the messages for which neither has worked.
func (s *Service) handOver(ctx context.Context, to *subscriber, all []pending) (failed []pending) {
	ctx, cancel := context.WithTimeout(ctx, workFor/2)
	defer cancel()
	wanted, err := s.filtered(ctx, to, all)
	if err != nil {
		return all
	}
	if s.count(to.topic, "NumberOfNotificationsFilteredOut", len(all)-len(wanted)); len(wanted) == 0 {
		return nil
	}
	direct, err := s.mayOvertake(ctx, to)
	if err == nil && direct {
		limited, cancel := context.WithTimeout(ctx, operation.Deadline/2) // leaves time to postpone them
		results := s.toQueue(limited, to, to.Endpoint, wanted)
		cancel()
		wanted = s.settle(ctx, to, wanted, results, func(_ pending, err error) bool { return protocol.IsFinal(err) })
	}
	if err == nil && len(wanted) > 0 {
		err = s.postpone(ctx, &to.Subscription, operation.Each(wanted, func(m pending) *notification { return m.notification }))
	}
	if err == nil {
		return nil
	}
	s.cfg.Log.Info("notifications wait in their topic", "subscription", to.ID, "messages", len(wanted), "err", err)
	return wanted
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
func (s *Service) postpone(ctx context.Context, x *snsfsm.Subscription, all []*notification) error {
	batch, err := s.newBatch(messages.Owned{Queue: x.ID, Account: x.Account}, all, strings.HasSuffix(x.Topic, ".fifo"))
	if err != nil {
		return err
	}
	batch.Relayed = true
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
