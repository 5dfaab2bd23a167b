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
	"time"

	"hive/fsm"
	"hive/index"
	"hive/internal/supervise"
	"hive/service"
	"hive/service/kms/datakey"
	"hive/service/kms/keystore"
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
	// LowOnSpace reports whether one of the nodes has a nearly full disk. No nodes stand for all members.
	LowOnSpace func([]fsm.NodeID) bool
}

// Store is safe for concurrent use.
type Store struct {
	cfg     Config
	waiting *waiters
	keys    *datakey.Cache
}

// New returns a Store. Its Watcher must run for Await to return.
func New(cfg Config) *Store {
	return &Store{cfg: cfg, waiting: newWaiters(), keys: datakey.New(cfg.Control, cfg.Keys, cfg.Rand)}
}

const (
	// maxInline is the largest content that goes through Raft. It keeps a batch of ten within one frame of the journal.
	maxInline = 8 << 10
	// lowSpaceMiB limits a backlog while a replica's disk is nearly full. Queues with consumers keep working.
	lowSpaceMiB = 16
)

func (s *Store) now() int64 { return s.cfg.Clock().UnixMilli() }

func (s *Store) propose(ctx context.Context, q fsm.QueueID, cmd fsm.Command) error {
	return s.cfg.Router.Do(ctx, fsm.QueueObject(q), func(g index.Group) error { return g.Propose(ctx, cmd) })
}

// reader is Ask or Peek of an index.Query.
type reader[Request, Response any] = func(context.Context, index.Group, Request) (Response, error)

func read[Request, Response any](
	ctx context.Context, s *Store, q fsm.QueueID, query reader[Request, Response], req Request,
) (out Response, err error) {
	err = s.cfg.Router.Do(ctx, fsm.QueueObject(q), func(g index.Group) (err error) {
		out, err = query(ctx, g, req)
		return err
	})
	return out, err
}

// Batch is messages for one queue.
type Batch struct {
	Queue    fsm.QueueID
	Messages []fsm.NewMessage // with all data in Content
	LimitMiB int64
	Moved    bool
}

// Send adds messages to a queue, and returns once a majority of its replicas has synced them.
// Errors: fsm.ErrLimit, service.ErrNoSpace, and those of Blobs and of Raft.
func (s *Store) Send(ctx context.Context, b Batch) error {
	if err := s.storeLarge(ctx, b.Messages); err != nil {
		return err
	}
	err := s.cfg.Router.Do(ctx, fsm.QueueObject(b.Queue), func(g index.Group) error {
		cmd := &fsm.SendMessages{Queue: b.Queue, Messages: b.Messages, Now: s.now(), LimitMiB: b.LimitMiB, Moved: b.Moved}
		if (b.LimitMiB == fsm.NoLimit || b.LimitMiB > lowSpaceMiB) && s.cfg.LowOnSpace(g.Nodes) {
			cmd.LimitMiB = lowSpaceMiB
		}
		err := g.Propose(ctx, cmd)
		if cmd.LimitMiB != b.LimitMiB && errors.Is(err, fsm.ErrLimit) {
			return service.ErrNoSpace
		}
		return err
	})
	if err == nil {
		s.waiting.wake(b.Queue, len(b.Messages))
	}
	return err
}

// storeLarge moves large contents to blobs. If no command records them, the blob layer collects them as orphans.
func (s *Store) storeLarge(ctx context.Context, all []fsm.NewMessage) error {
	writes := supervise.NewGroup()
	for i := range all {
		m := &all[i]
		if m.Size = int64(len(m.Content.Data)); m.Size <= maxInline {
			continue
		}
		writes.Go(func() error {
			ref, owed, err := s.cfg.Blobs.Write(ctx, fmt.Sprintf("message/%x", m.ID), bytes.NewReader(m.Content.Data), m.Size)
			m.Blob, m.Content.Data = &fsm.NewBlob{Ref: ref, Owed: owed}, nil
			return err
		})
	}
	return writes.Wait()
}

type onceRequest struct {
	Queue fsm.QueueID
	Keys  []string
	Now   int64
}

var onceQuery = index.NewQuery("messages.once", func(v *fsm.View, req onceRequest) (all []fsm.MessageHandle, _ error) {
	for _, key := range req.Keys {
		once, ok := fsm.MessageOnceOf(v, req.Queue, key, req.Now)
		if !ok {
			return nil, fsm.Errorf(fsm.ErrNotFound, "deduplication key")
		}
		all = append(all, fsm.MessageHandle{Seq: once.Seqs[0], ID: once.ID})
	}
	return all, nil
})

// SendOnce is Send for messages with deduplication keys. It returns each one's handle, or that of the earlier message
// which it repeats.
func (s *Store) SendOnce(ctx context.Context, b Batch) ([]fsm.MessageHandle, error) {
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
func (s *Store) Delete(ctx context.Context, q fsm.QueueID, handles []fsm.MessageHandle) error {
	return s.propose(ctx, q, &fsm.DeleteMessages{Queue: q, Messages: handles, Now: s.now()})
}

// Drop deletes messages that have expired or moved to another queue.
func (s *Store) Drop(ctx context.Context, q fsm.QueueID, handles []fsm.MessageHandle) error {
	if len(handles) == 0 {
		return nil
	}
	return s.propose(ctx, q, &fsm.DeleteMessages{Queue: q, Messages: handles, Now: s.now(), Dropped: true})
}

// Hide changes visibility timeouts. It returns fsm.ErrConflict if one of the receipts is not the latest.
func (s *Store) Hide(ctx context.Context, q fsm.QueueID, changes []fsm.VisibilityChange) error {
	if len(changes) == 0 {
		return nil
	}
	return s.propose(ctx, q, &fsm.HideMessages{Queue: q, Changes: changes})
}

// Receipt proves that its holder has received a message.
type Receipt struct {
	fsm.MessageHandle
	Receipt uint64 `cbor:"3,keyasint"`
}

// Standing is the present state of a received message.
type Standing struct {
	Message *fsm.Message // nil if it has been deleted
	Latest  bool         // nobody has received it, or its message group, again
}

type standingRequest struct {
	Queue    fsm.QueueID
	Receipts []Receipt
}

var standingQuery = index.NewQuery("messages.standing", func(v *fsm.View, req standingRequest) ([]Standing, error) {
	all := make([]Standing, len(req.Receipts))
	for i, r := range req.Receipts {
		if m, ok := fsm.FindMessage(v, req.Queue, r.MessageHandle); ok {
			all[i] = Standing{&m.Message, fsm.Holds(v, req.Queue, &m, r.Receipt)}
		}
	}
	return all, nil
})

// Check returns the standing of each receipt.
func (s *Store) Check(ctx context.Context, q fsm.QueueID, receipts []Receipt) ([]Standing, error) {
	return read(ctx, s, q, standingQuery.Ask, standingRequest{q, receipts})
}
