package messages

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"time"

	"hive/fsm"
	"hive/index"
	"hive/service/sqs/sqsfsm"
)

// ErrTooManyInFlight means that no message can be received until others have been deleted.
var ErrTooManyInFlight = errors.New("too many messages are in flight")

// Request is what a consumer asks for.
type Request struct {
	Queue      sqsfsm.QueueID
	Most       int
	Visibility time.Duration
	Once       string // if set, a repeated request gets the same messages while they are in flight
}

// Received is a message in flight.
type Received struct {
	Message sqsfsm.QueuedMessage
	Content sqsfsm.MessageContent // see Decode
	Blob    *fsm.BlobRef
	Purged  bool
}

// Receipt returns what its consumer needs to delete the message.
func (r *Received) Receipt() Receipt { return Receipt{r.Message.Handle(), r.Message.Receipt} }

func withContents(v *fsm.View, q sqsfsm.QueueID, taken []sqsfsm.QueuedMessage) []Received {
	all, purged := make([]Received, len(taken)), sqsfsm.BacklogOf(v, q).Purged
	for i, m := range taken {
		all[i] = Received{Message: m, Purged: m.Seq <= purged}
		all[i].Content, all[i].Blob = sqsfsm.MessageContentOf(v, q, m.Seq)
	}
	return all
}

type dueness struct{ Due, Full bool }

var dueQuery = index.NewQuery("messages.due", func(v *fsm.View, cmd *sqsfsm.ReceiveMessages) (dueness, error) {
	return dueness{cmd.Check(v) == nil, sqsfsm.BacklogOf(v, cmd.Queue).Taken >= sqsfsm.MaxInFlight}, nil
})

var takenQuery = index.NewQuery("messages.taken", func(v *fsm.View, cmd *sqsfsm.ReceiveMessages) ([]Received, error) {
	return withContents(v, cmd.Queue, sqsfsm.ReceivedMessages(v, cmd.Queue, cmd.Until, cmd.Receipt)), nil
})

// repeatQuery returns the messages of an earlier request with the same key, if all of them are still in flight.
var repeatQuery = index.NewQuery("messages.repeat", func(v *fsm.View, cmd *sqsfsm.ReceiveMessages) ([]Received, error) {
	once, ok := sqsfsm.MessageOnceOf(v, cmd.Queue, cmd.Once, cmd.Now)
	if !ok {
		return nil, nil
	}
	var taken []sqsfsm.QueuedMessage
	for _, seq := range once.Seqs {
		m, ok := sqsfsm.MessageAt(v, cmd.Queue, seq)
		if !ok || !m.Hidden(cmd.Now) || !sqsfsm.Holds(v, cmd.Queue, &m, once.Receipt) {
			return nil, nil
		}
		taken = append(taken, m)
	}
	return withContents(v, cmd.Queue, taken), nil
})

// Receive takes the next messages of a queue, and does not wait for any. An empty queue costs no write.
func (s *Store) Receive(ctx context.Context, r Request) ([]Received, error) {
	var random [8]byte
	if _, err := io.ReadFull(s.cfg.Rand, random[:]); err != nil {
		return nil, fmt.Errorf("generate a receipt: %w", err)
	}
	now := s.now()
	cmd := &sqsfsm.ReceiveMessages{
		Queue: r.Queue, Most: r.Most, Now: now, Until: now + r.Visibility.Milliseconds(), Once: r.Once,
		Receipt: binary.BigEndian.Uint64(random[:]) | 1,
	}
	if r.Once != "" {
		if again, err := s.repeat(ctx, cmd); err != nil || len(again) > 0 {
			return again, err
		}
	}
	if due, err := s.due(ctx, cmd); !due {
		return nil, err
	}
	if err := s.propose(ctx, r.Queue, cmd); errors.Is(err, fsm.ErrNotFound) {
		return nil, nil // other consumers came first
	} else if err != nil {
		return nil, err
	}
	return read(ctx, s, r.Queue, takenQuery.Peek, cmd)
}

// due asks the leader only before it reports an empty queue, because the command checks the rest itself.
func (s *Store) due(ctx context.Context, cmd *sqsfsm.ReceiveMessages) (bool, error) {
	found, err := read(ctx, s, cmd.Queue, func(ctx context.Context, g index.Group, _ struct{}) (dueness, error) {
		if _, local := g.Local(); local {
			if found, err := dueQuery.Peek(ctx, g, cmd); err == nil && found.Due {
				return found, nil
			}
		}
		return dueQuery.Ask(ctx, g, cmd)
	}, struct{}{})
	if err == nil && found.Full && !found.Due {
		err = ErrTooManyInFlight
	}
	return err == nil && found.Due, err
}

// repeat returns the messages of an earlier request, and starts their visibility timeout again.
func (s *Store) repeat(ctx context.Context, cmd *sqsfsm.ReceiveMessages) ([]Received, error) {
	again, err := read(ctx, s, cmd.Queue, repeatQuery.Ask, cmd)
	if err != nil {
		return nil, err
	}
	changes := make([]sqsfsm.VisibilityChange, len(again))
	for i := range again {
		m := &again[i].Message
		changes[i] = sqsfsm.VisibilityChange{MessageHandle: m.Handle(), Receipt: m.Receipt, Until: cmd.Until}
	}
	if err = s.Hide(ctx, cmd.Queue, changes); errors.Is(err, fsm.ErrConflict) {
		return nil, nil
	}
	return again, err
}

// data returns the data of a message's content, wherever it is stored.
func (s *Store) data(ctx context.Context, m *Received) ([]byte, error) {
	if m.Blob == nil {
		return m.Content.Data, nil
	}
	body, err := s.cfg.Blobs.Read(ctx, *m.Blob, 0, -1)
	if err != nil {
		return nil, err
	}
	data := make([]byte, m.Blob.Size)
	_, err = io.ReadFull(body, data)
	return data, errors.Join(err, body.Close())
}

// asideFor is the time between attempts to read a message whose content is lost.
const asideFor = 10 * time.Minute

// setAsideIfLost takes a message whose blob is lost out of its group and hides it, and reports that. The message stays until it
// expires, so operators see it and a backup can still fill it. A standby waits for that instead, to keep the order.
func (s *Store) setAsideIfLost(ctx context.Context, q sqsfsm.QueueID, m *Received) bool {
	waits := m.Blob == nil
	err := s.cfg.Control.View(func(v *fsm.View) error { waits = waits || fsm.InStandby(v); return nil })
	if err != nil || waits {
		return false
	}
	lost, err := s.cfg.Blobs.Lost(ctx, *m.Blob)
	if lost {
		r := m.Receipt()
		err = s.Hide(ctx, q, []sqsfsm.VisibilityChange{
			{MessageHandle: r.MessageHandle, Receipt: r.Receipt, Until: s.now() + asideFor.Milliseconds(), SetAside: true},
		})
		s.cfg.Log.WarnContext(ctx, "skipping a message whose content is lost", "queue", q, "message", m.Message.Seq, "err", err)
	}
	return lost && err == nil
}
