package fsm

import (
	"fmt"
	"iter"
	"strings"
)

// This file has the state of S3's event notifications. The leader of each index group reads the notices of its group (see Notice) and sends
// those that buckets ask for to notification targets:
//
//	notice -> NotifyCursor moves on -> target
//	                    \ the target does not take it -> WaitingMessage -> target, later
//
// An index group has a cursor only while a bucket asks for notifications. Otherwise nothing here is written or read.

// NotificationTarget is where notifications can be sent. An operator adds it. Its key is its name.
type NotificationTarget struct {
	Meta
	Name    string    `cbor:"1,keyasint"`
	Kind    string    `cbor:"2,keyasint"`           // TargetWebhook or TargetNATS
	Account AccountID `cbor:"3,keyasint,omitempty"` // whose buckets alone may use it; "": those of all accounts
	Shown   string    `cbor:"4,keyasint"`           // its URL without secrets
	URL     []byte    `cbor:"5,keyasint"`           // sealed with SecretContext("url")
	Token   []byte    `cbor:"6,keyasint,omitempty"` // of a webhook, sealed with SecretContext("token")
	Subject string    `cbor:"7,keyasint,omitempty"` // of NATS
	Created int64     `cbor:"8,keyasint"`           // Unix time in ms
}

// The kinds of NotificationTarget, as they stand in MinIO's ARNs.
const (
	TargetWebhook = "webhook"
	TargetNATS    = "nats"
)

// NotificationTargets has the notification targets of the cluster, in the control group.
var NotificationTargets = NewTable(Schema[string, NotificationTarget]{Name: "notification-target"})

// SecretContext binds a sealed field to its target.
func (t *NotificationTarget) SecretContext(field string) string {
	return "notification-target/" + t.Name + "/" + field
}

// NotifyCursor tells up to where an index group's notices have been handled. A place is the number of a notice among all that the group has
// ever recorded.
type NotifyCursor struct {
	Meta
	Place uint64 `cbor:"1,keyasint"`
	Lost  uint64 `cbor:"2,keyasint,omitempty"` // notices that were removed before they were handled
}

// NotifyCursors holds a single record, under notifyCursorKey.
var NotifyCursors = NewTable(Schema[string, NotifyCursor]{Name: "notify-cursor"})

const notifyCursorKey = "cursor"

// NotifyCursorOf returns the cursor of an index group, and whether it has one.
func NotifyCursorOf(v *View) (NotifyCursor, bool) { return NotifyCursors.Get(v, notifyCursorKey) }

// NoticesAfter returns up to most notices after a place, in order, and the place of the first one.
func NoticesAfter(v *View, place uint64, most int) (first uint64, out []Noticed) {
	first = max(place+1, firstPlace(v))
	for _, n := range notices.From(v, noticeAt(first)) {
		if len(out) == most {
			break
		}
		out = append(out, n.whole())
	}
	return first, out
}

// NoticesNeeded is how many notices an index group keeps at most for a cursor that has not passed them. It keeps NoticesKept in any case.
const NoticesNeeded = 5 * NoticesKept

// maxTrimmed limits how many old notices one notice removes, so that no command takes long after a cursor has moved far.
const maxTrimmed = 4

// oldestKept returns the place of the oldest notice that must stay. last is the place of the newest.
func oldestKept(v *View, last uint64) uint64 {
	usual := last + 1 - min(last, NoticesKept)
	if last <= NoticesKept {
		return usual
	}
	cursor, ok := NotifyCursorOf(v)
	if !ok || cursor.Place+1 >= usual {
		return usual
	}
	return max(cursor.Place+1, last+1-min(last, NoticesNeeded))
}

// NotifyBacklog describes the messages that a target has not taken. Its key is the target's name.
type NotifyBacklog struct {
	Meta
	Next    uint64 `cbor:"1,keyasint"`           // number of the next message
	Waiting int64  `cbor:"2,keyasint,omitempty"` // messages that wait
	Since   int64  `cbor:"3,keyasint,omitempty"` // when the first of them began to wait, Unix ms
	Why     string `cbor:"4,keyasint,omitempty"` // why the target did not take the last one that was tried
	Dropped uint64 `cbor:"5,keyasint,omitempty"` // messages that were dropped because they were too many or too old
	Last    int64  `cbor:"6,keyasint,omitempty"` // when one was dropped, Unix ms
}

// NotifyBacklogs has the backlogs of an index group.
var NotifyBacklogs = NewTable(Schema[string, NotifyBacklog]{Name: "notify-backlog"})

// WaitingMessage is a notification that its target has not taken yet.
type WaitingMessage struct {
	Order string `cbor:"1,keyasint,omitempty"` // messages with the same text are delivered in order
	Body  []byte `cbor:"2,keyasint"`
	At    int64  `cbor:"3,keyasint"` // when it began to wait, Unix ms
}

// waitingMessages are keyed by the target's name, a zero byte and the message's number in 16 hex digits.
var waitingMessages = NewTable(Schema[string, WaitingMessage]{Name: "notify-message"})

func waitingKey(target string, n uint64) string { return Key(target, fmt.Sprintf("%016x", n)) }

// MaxWaiting is how many messages wait for a target in each index group. If there are more, the oldest are dropped.
const MaxWaiting = 50_000

// WaitingFor iterates over the messages that wait for a target, from the oldest on, with their numbers.
func WaitingFor(v *View, target string) iter.Seq2[uint64, WaitingMessage] {
	return func(yield func(uint64, WaitingMessage) bool) {
		for k, m := range waitingMessages.Scan(v, target+"\x00") {
			var n uint64
			if _, err := fmt.Sscanf(k[strings.IndexByte(k, 0)+1:], "%x", &n); err != nil || !yield(n, m) {
				return
			}
		}
	}
}
