package messages

import (
	"context"
	"errors"
	"strings"
	"sync"
	"time"

	"hive/awsd/operation"
	"hive/fsm"
	"hive/index"
	"hive/service/sqs/sqsfsm"
)

// Stats describes the messages of a queue.
type Stats struct {
	Queue             sqsfsm.QueueID
	Backlog           sqsfsm.Backlog
	InFlight, Delayed int64
	Oldest            int64 // when the first message was sent, in Unix ms; 0 if there is none
}

// Visible returns the number of messages that are neither in flight nor delayed.
func (s *Stats) Visible() int64 { return max(s.Backlog.Count-s.InFlight-s.Delayed, 0) }

// Age returns the age of the oldest message in seconds, or 0.
func (s *Stats) Age(now time.Time) int64 {
	if s.Oldest == 0 {
		return 0
	}
	return max(now.UnixMilli()-s.Oldest, 0) / 1000
}

func statsOf(v *fsm.View, q sqsfsm.QueueID, now int64) Stats {
	oldest, _ := sqsfsm.OldestMessage(v, q)
	s := Stats{Queue: q, Backlog: sqsfsm.BacklogOf(v, q), Oldest: oldest.Sent}
	s.InFlight, s.Delayed = sqsfsm.HiddenMessages(v, q, now)
	return s
}

type statsRequest struct {
	Queue sqsfsm.QueueID
	Now   int64
}

var statsQuery = index.NewQuery("messages.stats", func(v *fsm.View, req statsRequest) (Stats, error) {
	return statsOf(v, req.Queue, req.Now), nil
})

// Stats counts the messages of a queue.
func (s *Store) Stats(ctx context.Context, q sqsfsm.QueueID) (Stats, error) {
	return read(ctx, s, q, statsQuery.Ask, statsRequest{q, s.now()})
}

// statsPage is the number of queues that one view reads.
const statsPage = 100

// surveyQuery returns the queues after the one in the request.
var surveyQuery = index.NewQuery("messages.survey", func(v *fsm.View, req statsRequest) (page []Stats, _ error) {
	for q := range sqsfsm.QueuesAfter(v, req.Queue) {
		if page = append(page, statsOf(v, q, req.Now)); len(page) == statsPage {
			break
		}
	}
	return page, nil
})

// Survey returns the queues with an ID prefix that have ever had a message. It may miss one that a split is moving. If a
// group fails, it returns the queues of the others together with the error.
func (s *Store) Survey(ctx context.Context, prefix string) (all []Stats, failed error) {
	var mu sync.Mutex // guards the results
	err := s.cfg.Router.Each(ctx, sqsfsm.QueueSpan(), func(ctx context.Context, g index.Group) error {
		found, err := s.survey(ctx, g, prefix)
		mu.Lock()
		defer mu.Unlock()
		all, failed = append(all, found...), errors.Join(failed, err)
		return nil
	})
	return all, errors.Join(failed, err)
}

func (s *Store) survey(ctx context.Context, g index.Group, prefix string) (all []Stats, err error) {
	for after := sqsfsm.QueueID(prefix); ; {
		limited, cancel := context.WithTimeout(ctx, operation.Deadline)
		page, err := surveyQuery.Ask(limited, g, statsRequest{after, s.now()})
		cancel()
		for _, stats := range page {
			if after = stats.Queue; !strings.HasPrefix(string(after), prefix) {
				return all, nil
			}
			all = append(all, stats)
		}
		if len(page) < statsPage {
			return all, err
		}
	}
}

// Purge marks all present messages of a queue as Purged. Expire deletes them.
func (s *Store) Purge(ctx context.Context, q sqsfsm.QueueID) error {
	return s.propose(ctx, q, &sqsfsm.PurgeMessages{Queue: q})
}

var expiredQuery = index.NewQuery("messages.expired", func(v *fsm.View, cmd *sqsfsm.ExpireMessages) (bool, error) {
	return cmd.Check(v) == nil, nil
})

// Expire deletes the purged messages of a queue, and those that were sent before a time in Unix ms.
func (s *Store) Expire(ctx context.Context, q sqsfsm.QueueID, sentBefore int64) error {
	return s.expire(ctx, &sqsfsm.ExpireMessages{Queue: q, Now: s.now(), SentBefore: sentBefore})
}

// Destroy deletes all records of a queue.
func (s *Store) Destroy(ctx context.Context, q sqsfsm.QueueID) error {
	return s.expire(ctx, &sqsfsm.ExpireMessages{Queue: q, Now: s.now(), All: true})
}

func (s *Store) expire(ctx context.Context, cmd *sqsfsm.ExpireMessages) error {
	for {
		if done, err := s.expireSome(ctx, cmd); done || err != nil {
			return err
		}
	}
}

func (s *Store) expireSome(ctx context.Context, cmd *sqsfsm.ExpireMessages) (done bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, operation.Deadline)
	defer cancel()
	if more, err := read(ctx, s, cmd.Queue, expiredQuery.Ask, cmd); !more {
		return true, err
	}
	if err = s.propose(ctx, cmd.Queue, cmd); errors.Is(err, fsm.ErrNotFound) {
		return true, nil
	}
	return false, err
}
