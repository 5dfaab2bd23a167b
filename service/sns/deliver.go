package sns

import (
	"context"
	"errors"
	"slices"
	"time"

	"hive/awsd/protocol"
	"hive/internal/fair"
	"hive/internal/mailer"
	"hive/internal/supervise"
	"hive/service/sqs/messages"
	"hive/service/sqs/sqsfsm"
)

// errRejected is the cause of a failure that an endpoint has declared permanent.
var errRejected = errors.New("rejected")

// attemptFor is how long an endpoint has for a message, as in AWS.
const attemptFor = 15 * time.Second

// deliverDue attempts the next messages in a subscription's own queue, and reports whether there were any.
func (s *Service) deliverDue(ctx context.Context, id sqsfsm.QueueID) (more bool, err error) {
	to, standby, err := s.subscriberOf(ctx, id)
	switch {
	case err != nil:
		return false, err
	case to == nil:
		return false, s.cfg.Messages.Destroy(ctx, id)
	case standby && to.Protocol != "sqs": // the original cluster may still deliver them
		return false, nil
	}
	most, pace := maxBatch, time.Duration(0)
	if t := to.policy.Throttle; t != nil && t.PerSecond > 0 {
		most, pace = min(most, t.PerSecond), time.Second/time.Duration(t.PerSecond)
	}
	began := time.Now()
	n, err := s.deliverSome(ctx, to, most)
	select {
	case <-time.After(time.Until(began.Add(time.Duration(n) * pace))):
	case <-ctx.Done():
	}
	return n > 0, err
}

func (s *Service) deliverSome(ctx context.Context, to *subscriber, most int) (int, error) {
	release, err := s.deliveries.Acquire(fair.WithTenant(ctx, string(to.Account)), 1)
	if err != nil {
		return 0, err
	}
	defer release()
	ctx, cancel := context.WithTimeout(ctx, workFor)
	defer cancel()
	all, err := s.take(ctx, messages.Owned{Queue: to.ID, Account: to.Account}, most)
	if err != nil || len(all) == 0 {
		return 0, err
	}
	results := s.attempt(ctx, to, all)
	if ctx.Err() != nil { // this node is stopping, which is no failure of the endpoint
		return 0, ctx.Err()
	}
	again := s.settle(ctx, to, all, results, func(m pending, err error) bool {
		_, retries := to.policy.Retry.delay(int(m.from.Message.Receives))
		return !retries || errors.Is(err, errRejected) || errors.Is(err, mailer.ErrNoMailbox) || protocol.IsFinal(err)
	})
	var later []sqsfsm.VisibilityChange
	for _, m := range again {
		wait, _ := to.policy.Retry.delay(int(m.from.Message.Receives))
		r := m.from.Receipt()
		later = append(later, sqsfsm.VisibilityChange{MessageHandle: r.MessageHandle, Receipt: r.Receipt, Until: s.now() + wait.Milliseconds()})
	}
	done := slices.DeleteFunc(slices.Clone(all), func(m pending) bool {
		return slices.ContainsFunc(again, m.is)
	})
	return len(all), errors.Join(s.cfg.Messages.Drop(ctx, to.ID, handlesOf(done)), s.cfg.Messages.Hide(ctx, to.ID, later))
}

// attempt sends messages to a subscriber, and returns the error of each.
func (s *Service) attempt(ctx context.Context, to *subscriber, all []pending) []error {
	ctx, cancel := context.WithTimeout(ctx, attemptFor)
	defer cancel()
	switch {
	case to.Protocol == "sqs":
		return s.toQueue(ctx, to, to.Endpoint, all)
	case isMail(to.Protocol):
		return s.toMailbox(ctx, to, all)
	}
	results := make([]error, len(all))
	var posts supervise.WaitGroup
	for i, m := range all {
		posts.Go(func() { results[i] = s.post(ctx, to, m.notification) })
	}
	posts.Wait()
	return results
}
