package messages

import (
	"context"
	"errors"
	"time"

	"hive/fsm"
	"hive/index"
	"hive/service"
	"hive/service/sqs/sqsfsm"
)

const (
	// recordBytes is what the records of a message take beyond its content.
	recordBytes = 400
	// wary is how long sends look at their queue first after one has found it full. That can cost a round trip.
	wary = time.Minute
)

// admit returns the command for a batch, or refuses it before it takes any space in a log or a blob.
func (s *Store) admit(ctx context.Context, b Batch) (*sqsfsm.SendMessages, error) {
	cmd := &sqsfsm.SendMessages{Queue: b.Queue, Messages: b.Messages, Moved: b.Moved}
	var bytes int64
	for i := range b.Messages {
		bytes += int64(len(b.Messages[i].Content.Data))
	}
	overQuota := s.cfg.Charge(ctx, b.Account, bytes)
	if overQuota != nil && !(b.Relayed && errors.Is(overQuota, fsm.ErrLimit)) {
		return nil, overQuota
	}
	return cmd, s.cfg.Router.Do(ctx, sqsfsm.QueueObject(b.Queue), func(g index.Group) error {
		room, short := s.cfg.Room(g.Nodes)
		if short && room == 0 {
			return service.ErrNoSpace
		}
		err := s.cfg.Control.View(func(v *fsm.View) error {
			if cmd.LimitMiB = fsm.QuotaOf(v, b.Account, sqsfsm.QuotaQueueMiB); short {
				room /= max(sqsfsm.Module.Store.Holders(v, b.Account), 1)
			}
			return nil
		})
		last := s.lastRefusal.Load()
		if err != nil || !short && overQuota == nil && (last == nil || time.Since(*last) > wary) {
			return err
		}
		var have sqsfsm.Backlog
		switch err := g.Read(ctx, func(v *fsm.View) error { have = sqsfsm.BacklogOf(v, b.Queue); return cmd.Check(v) }); {
		case err != nil || have.Count == 0:
			return err
		case short && have.Bytes+have.Count*recordBytes >= room:
			return service.ErrNoSpace
		}
		return overQuota
	})
}
