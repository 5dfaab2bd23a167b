package sqsfsm

import (
	"encoding/binary"
	"iter"
	"strings"

	"hive/fsm"
)

// The messages of a queue are in the index group that owns QueueObject. All of their keys start with that and a zero
// byte, so a split never divides a queue. Numbers in keys are 8 bytes, big endian:
//
//	backlog           (nothing follows)
//	message           sequence number
//	message-content   sequence number; so is the keyed blob of a large one
//	message-group     group, zero byte, sequence number
//	message-schedule  class, time, receipt, sequence number: see messageschedule.go
//	message-once      deduplication key
var (
	backlogs        = fsm.NewTable(fsm.Schema[string, Backlog]{Name: "backlog", Spanned: true})
	messages        = fsm.NewTable(fsm.Schema[string, Message]{Name: "message", Spanned: true})
	messageContents = fsm.NewTable(fsm.Schema[string, MessageContent]{Name: "message-content", Spanned: true})
	messageGroups   = fsm.NewTable(fsm.Schema[string, struct{}]{Name: "message-group", Spanned: true})
	messageSchedule = fsm.NewTable(fsm.Schema[string, scheduled]{Name: "message-schedule", Spanned: true})
	messageOnces    = fsm.NewTable(fsm.Schema[string, MessageOnce]{Name: "message-once", Spanned: true})
)

// BacklogTable changes with the messages of any queue.
var BacklogTable fsm.AnyTable = backlogs

// queueBucket is no valid name of a bucket, and sorts before all that are. Splits move the upper part of a span, so the
// growth of buckets never moves a queue.
const queueBucket = "+queues"

// QueueObject returns the position of a queue in the index.
func QueueObject(q QueueID) fsm.ObjectID { return fsm.NewObjectID(queueBucket, string(q)) }

// QueueSpan returns the span of all queues.
func QueueSpan() fsm.Span { return fsm.BucketSpan(queueBucket) }

func (q QueueID) key(parts ...string) string {
	return queueBucket + "\x00" + string(q) + "\x00" + strings.Join(parts, "")
}

func (q QueueID) messageKey(seq uint64) string { return q.key(fsm.KeyNumber(seq)) }

// lastNumber returns the number at the end of a key.
func lastNumber(key string) uint64 { return binary.BigEndian.Uint64([]byte(key[len(key)-8:])) }

// Backlog has the counters of a queue. It exists from the first message on.
type Backlog struct {
	Last   uint64 `cbor:"1,keyasint"`           // the highest sequence number, and so the number of messages ever added
	Purged uint64 `cbor:"2,keyasint,omitempty"` // messages up to this number are being deleted
	Count  int64  `cbor:"3,keyasint,omitempty"`
	Bytes  int64  `cbor:"4,keyasint,omitempty"`
	// Taken counts the messages with a receipt, even if their visibility timeout has ended.
	Taken int64 `cbor:"5,keyasint,omitempty"`
	// These only grow.
	Sent     uint64 `cbor:"6,keyasint,omitempty"`
	Received uint64 `cbor:"7,keyasint,omitempty"`
	Deleted  uint64 `cbor:"8,keyasint,omitempty"`
}

// MessageID is a random UUID.
type MessageID [16]byte

// Message is the part of a message that changes with each receive. Its times are Unix ms.
type Message struct {
	ID    MessageID `cbor:"1,keyasint"`
	Sent  int64     `cbor:"2,keyasint"`
	Size  int64     `cbor:"3,keyasint"`           // of its stored content
	Group string    `cbor:"4,keyasint,omitempty"` // in FIFO queues
	// Visible is the end of its delay or of its visibility timeout. It is 0 for a new message without a delay.
	Visible      int64  `cbor:"5,keyasint,omitempty"`
	Receipt      uint64 `cbor:"6,keyasint,omitempty"` // identifies its latest receive from this queue
	Receives     int64  `cbor:"7,keyasint,omitempty"`
	FirstReceive int64  `cbor:"8,keyasint,omitempty"`
	LastReceive  int64  `cbor:"9,keyasint,omitempty"`
	// Progress is what a service that consumes the queue has done with the message, in a format of its own.
	Progress string `cbor:"10,keyasint,omitempty" level:"4"`
}

// longestHidden is the longest visibility timeout in ms, and a margin for the difference between clocks.
const longestHidden = (12*60 + 5) * 60_000

// Hidden reports whether a message is delayed or in flight. A time too far ahead comes from a wrong clock.
func (m *Message) Hidden(now int64) bool { return now < m.Visible && m.Visible <= now+longestHidden }

// MessageContent is what the sender gave, in a format that the service defines.
type MessageContent struct {
	Key  []byte `cbor:"1,keyasint,omitempty"` // the sealed data key, if it is encrypted
	Data []byte `cbor:"2,keyasint,omitempty"` // empty if it is in a blob
}

// MessageOnce lets a repeated request have the result of the first one.
type MessageOnce struct {
	Until   int64     `cbor:"1,keyasint"`
	Seqs    []uint64  `cbor:"2,keyasint"`
	ID      MessageID `cbor:"3,keyasint,omitzero"`  // of a sent message
	Receipt uint64    `cbor:"4,keyasint,omitempty"` // of a receive
}

// onceWindow is SQS's deduplication interval, in ms.
const onceWindow = 5 * 60_000

// MessageOnceOf returns the result of a request within the deduplication interval.
func MessageOnceOf(v *fsm.View, q QueueID, key string, now int64) (MessageOnce, bool) {
	once, ok := messageOnces.Get(v, q.key(key))
	return once, ok && now < once.Until && once.Until <= now+2*onceWindow
}

// BacklogOf returns the counters of a queue.
func BacklogOf(v *fsm.View, q QueueID) Backlog {
	b, _ := backlogs.Get(v, q.key())
	return b
}

// QueuesAfter iterates over the queues with a Backlog whose IDs are above after.
func QueuesAfter(v *fsm.View, after QueueID) iter.Seq2[QueueID, Backlog] {
	return func(yield func(QueueID, Backlog) bool) {
		for key, b := range backlogs.From(v, after.key("\x00")) {
			if !yield(QueueID(key[len(queueBucket)+1:len(key)-1]), b) {
				return
			}
		}
	}
}

// QueuedMessage is a message with its sequence number.
type QueuedMessage struct {
	Message
	Seq uint64 `cbor:"20,keyasint"`
}

// MessageHandle names a message. The ID keeps a handle from matching another message after a restore.
type MessageHandle struct {
	Seq uint64    `cbor:"1,keyasint"`
	ID  MessageID `cbor:"2,keyasint"`
}

// Handle returns the name of the message.
func (m *QueuedMessage) Handle() MessageHandle { return MessageHandle{m.Seq, m.ID} }

// MessageAt returns the message with a sequence number.
func MessageAt(v *fsm.View, q QueueID, seq uint64) (QueuedMessage, bool) {
	m, ok := messages.Get(v, q.messageKey(seq))
	return QueuedMessage{m, seq}, ok
}

// FindMessage returns the message of a handle, unless it has been deleted.
func FindMessage(v *fsm.View, q QueueID, h MessageHandle) (QueuedMessage, bool) {
	m, ok := MessageAt(v, q, h.Seq)
	return m, ok && m.ID == h.ID
}

// OldestMessage returns the message that was added first.
func OldestMessage(v *fsm.View, q QueueID) (QueuedMessage, bool) {
	for key, m := range messages.Scan(v, q.key()) {
		return QueuedMessage{m, lastNumber(key)}, true
	}
	return QueuedMessage{}, false
}

// MessageContentOf returns the content of a message, and the blob with its data if that is large.
func MessageContentOf(v *fsm.View, q QueueID, seq uint64) (MessageContent, *fsm.BlobRef) {
	content, _ := messageContents.Get(v, q.messageKey(seq))
	if len(content.Data) == 0 {
		if b, ok := fsm.KeyedBlobAt(v, q.messageKey(seq)); ok {
			return content, &b.Ref
		}
	}
	return content, nil
}

// queueWriter changes a queue within a command, and keeps its schedule and counters in step with its messages.
type queueWriter struct {
	*fsm.Writer
	queue   QueueID
	backlog Backlog
}

// editQueue calls edit and then stores the counters.
func editQueue(w *fsm.Writer, q QueueID, edit func(*queueWriter)) {
	e := &queueWriter{w, q, BacklogOf(&w.View, q)}
	before := e.backlog
	if edit(e); e.backlog != before {
		backlogs.Put(w, q.key(), e.backlog)
	}
}

// replace changes the message with a sequence number. old is nil for a new one, and now is nil to remove it.
func (e *queueWriter) replace(seq uint64, old, now *Message) {
	group, key := fsm.Either(old, now).Group, e.queue.messageKey(seq)
	before := e.slotOf(group, seq, old)
	if now != nil {
		messages.Put(e.Writer, key, *now)
	} else {
		messages.Delete(e.Writer, key)
	}
	if group != "" {
		if member := e.queue.key(group, "\x00", fsm.KeyNumber(seq)); old == nil {
			messageGroups.Put(e.Writer, member, struct{}{})
		} else if now == nil {
			messageGroups.Delete(e.Writer, member)
		}
	}
	e.reschedule(before, e.slotOf(group, seq, now))
	e.countMessage(old, -1)
	e.countMessage(now, 1)
}

func (e *queueWriter) countMessage(m *Message, sign int64) {
	if m == nil {
		return
	}
	e.backlog.Count += sign
	e.backlog.Bytes += sign * m.Size
	if m.Receipt != 0 {
		e.backlog.Taken += sign
	}
}

func (e *queueWriter) remove(m *QueuedMessage, now int64) {
	e.replace(m.Seq, &m.Message, nil)
	messageContents.Delete(e.Writer, e.queue.messageKey(m.Seq))
	fsm.DropKeyedBlob(e.Writer, e.queue.messageKey(m.Seq), now)
}

// remember starts the deduplication interval of a key. It also forgets two old keys, so that they cannot pile up.
func (e *queueWriter) remember(key string, once MessageOnce, now int64) {
	e.forget(now, 2)
	if old, ok := messageOnces.Get(&e.View, e.queue.key(key)); ok {
		messageSchedule.Delete(e.Writer, e.queue.onceSlot(old.Until, key))
	}
	once.Until = now + onceWindow
	messageOnces.Put(e.Writer, e.queue.key(key), once)
	messageSchedule.Put(e.Writer, e.queue.onceSlot(once.Until, key), scheduled{})
}

// forget deletes up to most keys whose deduplication interval has ended.
func (e *queueWriter) forget(now int64, most int) {
	for _, slot := range endedOnces(&e.View, e.queue, now, most) {
		messageSchedule.Delete(e.Writer, slot)
		messageOnces.Delete(e.Writer, e.queue.key(slot[len(e.queue.onceSlot(0, "")):]))
	}
}
