package sqsfsm

import (
	"cmp"

	"hive/fsm"
)

// The times of these commands are Unix ms by the proposer's clock. They know nothing of a queue's record, which is in
// the control group: the proposer applies its settings.
var messageKinds = []fsm.KindEntry{
	{Kind: 1250, Class: fsm.Index, New: func() fsm.Command { return new(SendMessages) }},
	{Kind: 1251, Class: fsm.Index, New: func() fsm.Command { return new(ReceiveMessages) }},
	{Kind: 1252, Class: fsm.Index, New: func() fsm.Command { return new(HideMessages) }},
	{Kind: 1253, Class: fsm.Index, New: func() fsm.Command { return new(DeleteMessages) }},
	{Kind: 1254, Class: fsm.Index, New: func() fsm.Command { return new(PurgeMessages) }},
	{Kind: 1255, Class: fsm.Index, New: func() fsm.Command { return new(ExpireMessages) }},
}

// SendMessages adds messages to a queue.
type SendMessages struct {
	Queue    QueueID      `cbor:"1,keyasint"`
	Messages []NewMessage `cbor:"2,keyasint"`
	Now      int64        `cbor:"3,keyasint"`
	LimitMiB int64        `cbor:"4,keyasint"`           // of the backlog, or NoLimit
	Moved    bool         `cbor:"5,keyasint,omitempty"` // they come from another queue, and do not count as sent
}

// NewMessage is a message to add.
type NewMessage struct {
	Message
	Content MessageContent `cbor:"20,keyasint"`
	Blob    *fsm.NewBlob   `cbor:"21,keyasint,omitempty"`
	// Once is a deduplication key. The message is dropped if another one had it within the interval.
	Once string `cbor:"22,keyasint,omitempty"`
}

// NewBlobs implements fsm.BlobKeeper.
func (c *SendMessages) NewBlobs() (out []fsm.NewBlob) {
	for i := range c.Messages {
		if b := c.Messages[i].Blob; b != nil {
			out = append(out, *b)
		}
	}
	return out
}

// Check refuses messages for a full queue (ErrLimit).
func (c *SendMessages) Check(v *fsm.View) error {
	if b := BacklogOf(v, c.Queue); c.LimitMiB != fsm.NoLimit && b.Bytes>>20 >= c.LimitMiB {
		return fsm.OverLimit(QuotaQueueMiB, c.LimitMiB)
	}
	return nil
}

func (c *SendMessages) Record(w *fsm.Writer) {
	editQueue(w, c.Queue, func(e *queueWriter) {
		for i := range c.Messages {
			c.add(e, &c.Messages[i])
		}
	})
}

func (c *SendMessages) add(e *queueWriter, m *NewMessage) {
	seq := e.backlog.Last + 1
	if m.Once != "" {
		if _, repeated := MessageOnceOf(&e.View, c.Queue, m.Once, c.Now); repeated {
			if m.Blob != nil {
				m.Blob.Discard(e.Writer, c.Now)
			}
			return
		}
		e.remember(m.Once, MessageOnce{Seqs: []uint64{seq}, ID: m.ID}, c.Now)
	}
	if e.backlog.Last = seq; !c.Moved {
		e.backlog.Sent++
	}
	e.replace(seq, nil, &m.Message)
	messageContents.Put(e.Writer, c.Queue.messageKey(seq), m.Content)
	if m.Blob != nil {
		m.Blob.Keep(e.Writer, c.Queue.messageKey(seq))
	}
}

// ReceiveMessages takes the next messages of a queue and hides them. Unlike other commands, it chooses when it is
// applied: concurrent proposers would all choose the same messages. ReceivedMessages returns them.
type ReceiveMessages struct {
	Queue   QueueID `cbor:"1,keyasint"`
	Most    int     `cbor:"2,keyasint"`
	Now     int64   `cbor:"3,keyasint"`
	Until   int64   `cbor:"4,keyasint"`
	Receipt uint64  `cbor:"5,keyasint"`           // random, not 0
	Once    string  `cbor:"6,keyasint,omitempty"` // a key under which the result is remembered
}

// Check refuses the command if no message is due (ErrNotFound).
func (c *ReceiveMessages) Check(v *fsm.View) error {
	if c.Receipt == 0 || c.Most < 1 {
		return fsm.Errorf(fsm.ErrInvalid, "receive")
	}
	if len(DueLanes(v, c.Queue, c.Now, 1)) == 0 {
		return fsm.Errorf(fsm.ErrNotFound, "message")
	}
	return nil
}

func (c *ReceiveMessages) Record(w *fsm.Writer) {
	var taken []QueuedMessage
	for _, first := range DueLanes(&w.View, c.Queue, c.Now, c.Most) {
		if len(taken) == c.Most {
			break
		}
		for m := range laneAt(&w.View, c.Queue, first) {
			if len(taken) == c.Most || m.Hidden(c.Now) {
				break
			}
			taken = append(taken, m)
		}
	}
	editQueue(w, c.Queue, func(e *queueWriter) {
		once := MessageOnce{Receipt: c.Receipt}
		for _, old := range taken {
			m := old.Message
			m.Visible, m.Receipt, m.LastReceive = c.Until, c.Receipt, c.Now
			if m.Receives++; m.FirstReceive == 0 {
				m.FirstReceive = c.Now
			}
			e.replace(old.Seq, &old.Message, &m)
			once.Seqs = append(once.Seqs, old.Seq)
		}
		if e.backlog.Received += uint64(len(taken)); c.Once != "" {
			e.remember(c.Once, once, c.Now)
		}
	})
}

// HideMessages changes the visibility timeouts of messages.
type HideMessages struct {
	Queue   QueueID            `cbor:"1,keyasint"`
	Changes []VisibilityChange `cbor:"2,keyasint"`
}

// VisibilityChange is the new end of a visibility timeout.
type VisibilityChange struct {
	MessageHandle
	Receipt uint64 `cbor:"3,keyasint"`
	Until   int64  `cbor:"4,keyasint"`

	Progress string `cbor:"5,keyasint,omitempty" level:"4"` // replaces Message.Progress, if set
	// SetAside takes the message out of its message group, so that the following ones do not wait for it.
	SetAside bool `cbor:"6,keyasint,omitempty" level:"4"`
}

// Check refuses all changes if a message has been deleted or received again (ErrConflict). So a consumer never believes
// that it still has a message, or its message group, which another one has received.
func (c *HideMessages) Check(v *fsm.View) error {
	for _, change := range c.Changes {
		if m, ok := FindMessage(v, c.Queue, change.MessageHandle); !ok || !Holds(v, c.Queue, &m, change.Receipt) {
			return fsm.Errorf(fsm.ErrConflict, "message")
		}
	}
	return nil
}

// Holds reports whether a receipt is the latest one of a message and of its lane.
func Holds(v *fsm.View, q QueueID, m *QueuedMessage, receipt uint64) bool {
	for first := range laneOf(v, q, m.Group, m.Seq, &m.Message) {
		return receipt != 0 && m.Receipt == receipt && first.Receipt == receipt
	}
	return false
}

func (c *HideMessages) Record(w *fsm.Writer) {
	editQueue(w, c.Queue, func(e *queueWriter) {
		for _, change := range c.Changes {
			old, _ := MessageAt(&w.View, c.Queue, change.Seq)
			m := old.Message
			if m.Visible, m.Progress = change.Until, cmp.Or(change.Progress, m.Progress); !change.SetAside {
				e.replace(old.Seq, &old.Message, &m)
				continue
			}
			m.Group = ""
			e.replace(old.Seq, &old.Message, nil)
			e.replace(old.Seq, nil, &m)
		}
	})
}

// DeleteMessages deletes messages. It skips those that are gone.
type DeleteMessages struct {
	Queue    QueueID         `cbor:"1,keyasint"`
	Messages []MessageHandle `cbor:"2,keyasint"`
	Now      int64           `cbor:"3,keyasint"`
	Dropped  bool            `cbor:"4,keyasint,omitempty"` // no consumer has asked, so they do not count as deleted
}

func (c *DeleteMessages) Check(v *fsm.View) error { return v.Owns(QueueObject(c.Queue)) }

func (c *DeleteMessages) Record(w *fsm.Writer) {
	editQueue(w, c.Queue, func(e *queueWriter) {
		for _, h := range c.Messages {
			if m, ok := FindMessage(&w.View, c.Queue, h); ok {
				if e.remove(&m, c.Now); !c.Dropped {
					e.backlog.Deleted++
				}
			}
		}
	})
}

// PurgeMessages marks all present messages of a queue for ExpireMessages.
type PurgeMessages struct {
	Queue QueueID `cbor:"1,keyasint"`
}

func (c *PurgeMessages) Check(v *fsm.View) error { return v.Owns(QueueObject(c.Queue)) }

func (c *PurgeMessages) Record(w *fsm.Writer) {
	editQueue(w, c.Queue, func(e *queueWriter) { e.backlog.Purged = e.backlog.Last })
}

// ExpireMessages deletes a queue's first messages while they are purged or too old, and old deduplication keys. It is
// repeated until it is refused.
type ExpireMessages struct {
	Queue      QueueID `cbor:"1,keyasint"`
	Now        int64   `cbor:"2,keyasint"`
	SentBefore int64   `cbor:"3,keyasint,omitempty"`
	All        bool    `cbor:"4,keyasint,omitempty"` // the queue has been deleted, so all of its records go
}

// expiredAtOnce keeps one command from delaying others. It determines the state, so it must not change.
const expiredAtOnce = 500

func (c *ExpireMessages) expired(v *fsm.View, most int) (out []QueuedMessage) {
	purged := BacklogOf(v, c.Queue).Purged
	for key, m := range messages.Scan(v, c.Queue.key()) {
		seq := lastNumber(key)
		if len(out) == most || !c.All && seq > purged && m.Sent >= c.SentBefore {
			break
		}
		out = append(out, QueuedMessage{m, seq})
	}
	return out
}

// Check refuses the command if nothing is left to delete (ErrNotFound).
func (c *ExpireMessages) Check(v *fsm.View) error {
	if c.All && backlogs.Has(v, c.Queue.key()) || len(c.expired(v, 1))+len(endedOnces(v, c.Queue, c.Now, 1)) > 0 {
		return nil
	}
	return fsm.Errorf(fsm.ErrNotFound, "message")
}

func (c *ExpireMessages) Record(w *fsm.Writer) {
	ended := c.Now
	if c.All {
		ended = endOfTime
	}
	editQueue(w, c.Queue, func(e *queueWriter) {
		for _, m := range c.expired(&w.View, expiredAtOnce) {
			e.remove(&m, c.Now)
		}
		e.forget(ended, expiredAtOnce)
	})
	if c.All && BacklogOf(&w.View, c.Queue).Count == 0 && len(endedOnces(&w.View, c.Queue, ended, 1)) == 0 {
		backlogs.Delete(w, c.Queue.key())
	}
}
