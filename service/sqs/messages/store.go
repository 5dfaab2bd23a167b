// Package messages keeps the messages of queues in the index groups, and large ones in the blob layer. It knows neither
// the settings of a queue nor the format of its messages, and authorizes nobody. See service/sqs/DESIGN.md.
package messages

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"sync/atomic"
	"time"

	"hive/fsm"
	"hive/index"
	"hive/internal/supervise"
	"hive/service"
	"hive/service/kms/datakey"
	"hive/service/kms/keystore"
	"hive/service/sqs/sqsfsm"
)

// Config has the dependencies of a Store.
type Config struct {
	Control fsm.Source
	Keys    *keystore.Store
	Router  *index.Router
	Blobs   service.Blobs
	Clock   func() time.Time
	Rand    io.Reader
	Log     *slog.Logger
	Charge  service.Charge
	// Room returns how many bytes all backlogs of one account may have, if one of the nodes is short of disk space. No nodes
	// stand for all members.
	Room func([]fsm.NodeID) (bytes int64, limited bool)
}

// Store is safe for concurrent use.
type Store struct {
	cfg     Config
	waiting *waiters
	keys    *datakey.Cache

	lastRefusal atomic.Pointer[time.Time] // of messages for a full queue
}

// New returns a Store. Its Watcher must run for Await to return.
func New(cfg Config) *Store {
	return &Store{cfg: cfg, waiting: newWaiters(), keys: datakey.New(cfg.Control, cfg.Keys, cfg.Rand)}
}

// maxInline is the largest content that goes through Raft. It keeps a batch of ten within one frame of the journal.
const maxInline = 8 << 10

func (s *Store) now() int64 { return s.cfg.Clock().UnixMilli() }

func (s *Store) propose(ctx context.Context, q sqsfsm.QueueID, cmd fsm.Command) error {
	return s.cfg.Router.Do(ctx, sqsfsm.QueueObject(q), func(g index.Group) error { return g.Propose(ctx, cmd) })
}

// reader is Ask or Peek of an index.Query.
type reader[Request, Response any] = func(context.Context, index.Group, Request) (Response, error)

func read[Request, Response any](
	ctx context.Context, s *Store, q sqsfsm.QueueID, query reader[Request, Response], req Request,
) (out Response, err error) {
	err = s.cfg.Router.Do(ctx, sqsfsm.QueueObject(q), func(g index.Group) (err error) {
		out, err = query(ctx, g, req)
		return err
	})
	return out, err
}

// Batch is messages for one queue.
type Batch struct {
	Owned
	Messages []sqsfsm.NewMessage // with all data in Content
	Moved    bool
	// Relayed says that they have been acknowledged, and still count in another queue. An empty queue takes them even if the
	// account is over its quota, so that consumers can drain both.
	Relayed bool
}

// Send adds messages to a queue, and returns once a majority of its replicas has synced them.
// Errors: fsm.ErrLimit, service.ErrNoSpace, and those of Blobs and of Raft.
func (s *Store) Send(ctx context.Context, b Batch) error {
	cmd, err := s.admit(ctx, b)
	if err != nil {
		return err
	}
	if err := s.storeLarge(ctx, b.Messages); err != nil {
		service.DiscardBlobs(ctx, s.cfg.Blobs, s.cfg.Log, cmd)
		return err
	}
	cmd.Now = s.now()
	switch err = s.propose(ctx, b.Queue, cmd); {
	case err == nil:
		s.waiting.wake(b.Queue, len(b.Messages))
	case errors.Is(err, fsm.ErrLimit):
		s.lastRefusal.Store(new(time.Now()))
		service.DiscardBlobs(ctx, s.cfg.Blobs, s.cfg.Log, cmd)
	}
	return err
}

// storeLarge moves large contents to blobs.
func (s *Store) storeLarge(ctx context.Context, all []sqsfsm.NewMessage) error {
	writes := supervise.NewGroup()
	for i := range all {
		m := &all[i]
		if m.Size = int64(len(m.Content.Data)); m.Size <= maxInline {
			continue
		}
		writes.Go(func() error {
			ref, owed, err := s.cfg.Blobs.Write(ctx, fmt.Sprintf("message/%x", m.ID), bytes.NewReader(m.Content.Data), m.Size)
			if err == nil {
				m.Blob, m.Content.Data = &fsm.NewBlob{Ref: ref, Owed: owed}, nil
			}
			return err
		})
	}
	return writes.Wait()
}

type onceRequest struct {
	Queue sqsfsm.QueueID
	Keys  []string
	Now   int64
}

var onceQuery = index.NewQuery("messages.once", func(v *fsm.View, req onceRequest) (all []sqsfsm.MessageHandle, _ error) {
	for _, key := range req.Keys {
		once, ok := sqsfsm.MessageOnceOf(v, req.Queue, key, req.Now)
		if !ok {
			return nil, fsm.Errorf(fsm.ErrNotFound, "deduplication key")
		}
		all = append(all, sqsfsm.MessageHandle{Seq: once.Seqs[0], ID: once.ID})
	}
	return all, nil
})

// SendOnce is Send for messages with deduplication keys. It returns each one's handle, or that of the earlier message
// which it repeats.
func (s *Store) SendOnce(ctx context.Context, b Batch) ([]sqsfsm.MessageHandle, error) {
	req := onceRequest{Queue: b.Queue, Now: s.now()} // before the command's, so no interval has ended in between
	for i := range b.Messages {
		req.Keys = append(req.Keys, b.Messages[i].Once)
	}
	if err := s.Send(ctx, b); err != nil {
		return nil, err
	}
	return read(ctx, s, b.Queue, onceQuery.Peek, req)
}

// Delete deletes messages for their consumer.
func (s *Store) Delete(ctx context.Context, q sqsfsm.QueueID, handles []sqsfsm.MessageHandle) error {
	return s.propose(ctx, q, &sqsfsm.DeleteMessages{Queue: q, Messages: handles, Now: s.now()})
}

// Drop deletes messages that have expired or moved to another queue.
func (s *Store) Drop(ctx context.Context, q sqsfsm.QueueID, handles []sqsfsm.MessageHandle) error {
	if len(handles) == 0 {
		return nil
	}
	return s.propose(ctx, q, &sqsfsm.DeleteMessages{Queue: q, Messages: handles, Now: s.now(), Dropped: true})
}

// Hide changes visibility timeouts. It returns fsm.ErrConflict if one of the receipts is not the latest.
func (s *Store) Hide(ctx context.Context, q sqsfsm.QueueID, changes []sqsfsm.VisibilityChange) error {
	if len(changes) == 0 {
		return nil
	}
	return s.propose(ctx, q, &sqsfsm.HideMessages{Queue: q, Changes: changes})
}

// Receipt proves that its holder has received a message.
type Receipt struct {
	sqsfsm.MessageHandle
	Receipt uint64 `cbor:"3,keyasint"`
}

// Standing is the present state of a received message.
type Standing struct {
	Message *sqsfsm.Message // nil if it has been deleted
	Latest  bool            // nobody has received it, or its message group, again
}

type standingRequest struct {
	Queue    sqsfsm.QueueID
	Receipts []Receipt
}

var standingQuery = index.NewQuery("messages.standing", func(v *fsm.View, req standingRequest) ([]Standing, error) {
	all := make([]Standing, len(req.Receipts))
	for i, r := range req.Receipts {
		if m, ok := sqsfsm.FindMessage(v, req.Queue, r.MessageHandle); ok {
			all[i] = Standing{&m.Message, sqsfsm.Holds(v, req.Queue, &m, r.Receipt)}
		}
	}
	return all, nil
})

// Check returns the standing of each receipt.
func (s *Store) Check(ctx context.Context, q sqsfsm.QueueID, receipts []Receipt) ([]Standing, error) {
	return read(ctx, s, q, standingQuery.Ask, standingRequest{q, receipts})
}
