package sqs

import (
	"context"
	"errors"
	"time"

	"hive/fsm"
	"hive/internal/reconcile"
	"hive/internal/supervise"
	"hive/service/cloudwatch/points"
	"hive/service/sqs/messages"
	"hive/service/sqs/sqsfsm"
)

const (
	// sweepEvery is the period of SQS's metrics.
	sweepEvery = time.Minute
	// sweepFor limits the deletions of a pass, so that a large purge does not delay the next metrics.
	sweepFor     = 45 * time.Second
	sweepsAtOnce = 4
)

// sweeper publishes the metrics of all queues, and deletes messages that have expired or lost their queue.
type sweeper struct {
	*Service
	last map[sqsfsm.QueueID]sqsfsm.Backlog // at the last pass; nil if this node has not led it
	// unused is open while no queue has existed since a pass that found nothing.
	unused <-chan struct{}
}

func (s *Service) sweeper() reconcile.Loop {
	w := &sweeper{Service: s}
	loop := s.cfg.Controller("sqs-sweeper", w.pass)
	loop.Reset = func() { w.last, w.unused = nil, nil }
	loop.Next = func() time.Duration { return sweepEvery - time.Duration(s.cfg.Clock().UnixNano())%sweepEvery }
	return loop
}

func (w *sweeper) pass(ctx context.Context) error {
	if w.unused != nil {
		select {
		case <-w.unused:
		default:
			return nil
		}
	}
	changed := w.cfg.Control.Changed(sqsfsm.Queues)
	// The survey comes first. A queue is created before its first message, so one without a record has been deleted.
	all, failed := w.cfg.Messages.Survey(ctx, sqsfsm.QueuePrefix+"-")
	queues := map[sqsfsm.QueueID]*sqsfsm.Queue{}
	err := w.steps.Read(ctx, func(v *fsm.View) error {
		for _, x := range sqsfsm.Queues.Scan(v, "") {
			queues[x.ID] = &x
		}
		return nil
	})
	if err != nil {
		return err
	}
	if w.unused = nil; failed == nil && len(all)+len(queues) == 0 {
		w.unused = changed
	}
	return errors.Join(failed, w.publish(ctx, all, queues, failed == nil), w.expire(ctx, all, queues))
}

func (w *sweeper) expire(ctx context.Context, all []messages.Stats, queues map[sqsfsm.QueueID]*sqsfsm.Queue) error {
	ctx, cancel := context.WithTimeout(ctx, sweepFor)
	defer cancel()
	work := supervise.NewGroup()
	work.SetLimit(sweepsAtOnce)
	for _, stats := range all {
		work.Go(func() (err error) {
			x := queues[stats.Queue]
			if x == nil {
				return w.cfg.Messages.Destroy(ctx, stats.Queue)
			}
			supervise.Do(ctx, w.resource(x), func() { err = w.cfg.Messages.Expire(ctx, x.ID, w.expiredBefore(x)) })
			return err
		})
	}
	if err := work.Wait(); ctx.Err() == nil {
		return err
	}
	return nil // the next pass continues
}

// publish stores the metrics of the last minute. complete says that all has every queue with messages.
func (w *sweeper) publish(ctx context.Context, all []messages.Stats, queues map[sqsfsm.QueueID]*sqsfsm.Queue, complete bool) error {
	var out []points.Point
	now, last := w.cfg.Clock(), w.last
	if w.last = nil; complete {
		w.last = map[sqsfsm.QueueID]sqsfsm.Backlog{}
	}
	for _, stats := range all {
		x := queues[stats.Queue]
		if x == nil {
			continue
		}
		add := func(name, unit string, value int64) { out = append(out, pointOf(x, now, name, unit, value)) }
		add("ApproximateNumberOfMessagesVisible", "Count", stats.Visible())
		add("ApproximateNumberOfMessagesNotVisible", "Count", stats.InFlight)
		add("ApproximateNumberOfMessagesDelayed", "Count", stats.Delayed)
		add("ApproximateAgeOfOldestMessage", "Seconds", stats.Age(now))
		if before, b := last[x.ID], stats.Backlog; last != nil && b.Last >= before.Last {
			add("NumberOfMessagesSent", "Count", int64(b.Sent-before.Sent))
			add("NumberOfMessagesReceived", "Count", int64(b.Received-before.Received))
			add("NumberOfMessagesDeleted", "Count", int64(b.Deleted-before.Deleted))
		}
		if complete {
			w.last[x.ID] = stats.Backlog
		}
	}
	if len(out) == 0 {
		return nil
	}
	if err := w.cfg.PutMetrics(ctx, out); !errors.Is(err, points.ErrOneCopy) {
		return err
	}
	return nil
}

func pointOf(x *sqsfsm.Queue, at time.Time, name, unit string, value int64) points.Point {
	return points.Point{
		Series: points.Series{
			Account: string(x.Account), Namespace: "AWS/SQS", Name: name,
			Dimensions: []points.Dimension{{Name: "QueueName", Value: x.Name}},
		},
		Unit: unit, Time: at.Unix(), Set: points.Sampled([]points.Value{{Value: float64(value), Count: 1}}),
	}
}
