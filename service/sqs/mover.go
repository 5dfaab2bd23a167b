package sqs

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"time"

	"hive/awsd/operation"
	"hive/awsd/protocol"
	"hive/fsm"
	"hive/internal/reconcile"
	"hive/internal/supervise"
	"hive/service"
	"hive/service/kms/keystore"
	"hive/service/sqs/messages"
	"hive/service/sqs/sqsfsm"
)

const (
	// moveEvery is the time in which a task moves its rate of messages and records its progress.
	moveEvery = time.Second
	// moveVisibility is how long the messages of an interrupted move wait for the next attempt.
	moveVisibility = 30 * time.Second
	movesAtOnce    = 16
)

// mover carries out the tasks that move messages out of dead-letter queues.
type mover struct {
	*Service
	began   time.Time // of the last pass that had work
	running bool
}

func (s *Service) mover() reconcile.Loop {
	m := &mover{Service: s}
	loop := s.cfg.Controller("sqs-move-tasks", m.pass, sqsfsm.Queues)
	loop.Reset = func() { m.running = false }
	loop.Next = func() time.Duration {
		if m.running {
			return 0
		}
		return service.ResyncInterval
	}
	return loop
}

func (m *mover) pass(ctx context.Context) error {
	select {
	case <-time.After(time.Until(m.began.Add(moveEvery))):
	case <-ctx.Done():
		return nil
	}
	var sources []sqsfsm.Queue
	err := m.cfg.Control.View(func(v *fsm.View) error {
		for _, x := range sqsfsm.Queues.Scan(v, "") {
			if x.RunningMove() != nil {
				sources = append(sources, x)
			}
		}
		return nil
	})
	if m.running = len(sources) > 0; !m.running {
		return err
	}
	m.began = time.Now()
	work := supervise.NewGroup()
	work.SetLimit(movesAtOnce)
	for _, x := range sources {
		work.Go(func() (err error) {
			supervise.Do(ctx, m.resource(&x), func() { err = m.advance(ctx, &x) })
			return err
		})
	}
	return work.Wait()
}

func (s *Service) resource(x *sqsfsm.Queue) supervise.Resource {
	return supervise.Record("queue", x.ID, x.Rev, sqsfsm.Queues.Revision(s.cfg.Control, x.Key()))
}

// moveFailure is a reason to end a task. Other errors are retried.
type moveFailure string

func (f moveFailure) Error() string { return string(f) }

func failureOf(err error) string {
	if f, ok := errors.AsType[moveFailure](err); ok {
		return string(f)
	}
	if errors.Is(err, keystore.ErrDeleted) {
		return "KMS.NotFoundException"
	}
	if refusal, ok := errors.AsType[*protocol.Error](translate(err)); ok && refusal.Status < http.StatusInternalServerError {
		return refusal.Code
	}
	return ""
}

// advance moves one interval's messages of a queue's task. A task ends with the number of messages that it found at its
// start, because those that fail again come back.
func (s *Service) advance(ctx context.Context, x *sqsfsm.Queue) error {
	task := x.RunningMove()
	budget := min(int64(cmp.Or(task.Rate, maxMoveRate)), task.Total-task.Moved)
	moved, empty, err := s.moveUpTo(ctx, x, budget)
	failure := failureOf(err)
	if failure != "" {
		err = nil
	}
	return errors.Join(err, s.steps.Change(ctx, func(d *fsm.Draft) error {
		now, _ := sqsfsm.Queues.Read(d, x.Key())
		i := slices.IndexFunc(now.Moves, func(other sqsfsm.MoveTask) bool { return other.ID == task.ID })
		if i < 0 {
			return nil
		}
		t := &now.Moves[i]
		switch t.Moved += moved; {
		case t.State == sqsfsm.MoveRunning && failure != "":
			t.State, t.Failure, t.Permitted = sqsfsm.MoveFailed, failure, nil
		case t.State == sqsfsm.MoveRunning && (empty || t.Moved >= t.Total):
			t.State, t.Permitted = sqsfsm.MoveCompleted, nil
		case moved == 0:
			return nil
		}
		sqsfsm.Queues.Save(d, now.Key(), now)
		return nil
	}))
}

// moveUpTo moves messages, and reports whether the queue has none left. Those in flight count as left, because they may be
// from an interrupted move.
func (s *Service) moveUpTo(ctx context.Context, x *sqsfsm.Queue, budget int64) (moved int64, empty bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, operation.Deadline)
	defer cancel()
	for began := time.Now(); moved < budget && time.Since(began) < moveEvery; {
		request := messages.Request{Queue: x.ID, Most: int(min(budget-moved, maxBatch)), Visibility: moveVisibility}
		taken, err := s.cfg.Messages.Receive(ctx, request)
		if err != nil {
			return moved, false, err
		}
		if len(taken) == 0 {
			stats, err := s.cfg.Messages.Stats(ctx, x.ID)
			return moved, err == nil && stats.Backlog.Count == stats.Delayed, err
		}
		n, err := s.redrive(ctx, x, taken)
		if moved += int64(n); err != nil {
			return moved, false, err
		}
	}
	return moved, false, nil
}

// redrive sends received messages to their destinations in order, and returns how many have moved.
func (s *Service) redrive(ctx context.Context, x *sqsfsm.Queue, taken []messages.Received) (moved int, err error) {
	if taken, err = s.dropExpired(ctx, x, taken); err != nil {
		return 0, err
	}
	all, err := s.newDecoder(x, nil).decodeAll(ctx, taken)
	for len(all) > 0 && err == nil {
		name := destinationOf(x, all[0])
		n := slices.IndexFunc(all, func(m incoming) bool { return destinationOf(x, m) != name })
		if n < 0 {
			n = len(all)
		}
		if err = s.moveTo(ctx, x, name, all[:n]); err == nil {
			moved, all = moved+n, all[n:]
		}
	}
	return moved, err
}

func destinationOf(x *sqsfsm.Queue, m incoming) string {
	return cmp.Or(x.RunningMove().Destination, m.Source)
}

func (s *Service) moveTo(ctx context.Context, x *sqsfsm.Queue, name string, all []incoming) error {
	to, err := s.byName(x.Account, name)
	switch {
	case err != nil:
		return err
	case name == "":
		return moveFailure("CouldNotDetermineMessageSource")
	case to == nil:
		return moveFailure(errNoQueue.Code)
	case !slices.Contains(x.RunningMove().Permitted, to.ID):
		return moveFailure("AccessDenied")
	}
	return s.transfer(ctx, x, to, all, false)
}
