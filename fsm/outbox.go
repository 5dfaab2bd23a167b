package fsm

import (
	"encoding/binary"
	"strconv"
)

// Notice is an entry of the outbox: a change of state that is to be published as an event. It holds the part of an
// EventBridge event that does not depend on the publishing node. It is recorded in the same transaction as the change.
type Notice struct {
	Source     string    `cbor:"1,keyasint"`           // "aws.ec2"
	DetailType string    `cbor:"2,keyasint"`           // "EC2 Instance State-change Notification"
	Account    AccountID `cbor:"3,keyasint,omitempty"` // "" for events of the cluster itself
	Resources  []string  `cbor:"4,keyasint,omitempty"` // ARNs, with REGION for the region
	// Detail maps a path to a text. The path consists of names separated by dots. If it ends in "#", the value is JSON
	// instead of a text. The path "#" alone has the whole detail as JSON.
	Detail map[string]string `cbor:"5,keyasint,omitempty"`
	Time   int64             `cbor:"6,keyasint,omitempty"` // Unix ms when the leader appended the command to its log
}

// Noticed is a Notice with its position: the log index of its command, and its number among the notices of that
// command.
type Noticed struct {
	Index uint64 `cbor:"10,keyasint"`
	Seq   int    `cbor:"11,keyasint,omitempty"`
	Notice
}

// NoticesKept is how many notices a Raft group keeps. The oldest are removed first. Those that notifications of buckets still need stay
// longer, up to NoticesNeeded.
const NoticesKept = 20_000

// noticeKey is the number of a notice among all that the Raft group ever recorded, in 8 bytes, big endian.
type noticeKey string

func noticeAt(n uint64) noticeKey {
	var raw [8]byte
	binary.BigEndian.PutUint64(raw[:], n)
	return noticeKey(raw[:])
}

// keptNotice is a notice as it is stored.
type keptNotice struct {
	Noticed
	Object *objectFacts `cbor:"12,keyasint,omitempty"` // set in the short form of a notice about an object
}

func (k *keptNotice) whole() Noticed {
	if k.Object == nil {
		return k.Noticed
	}
	return k.Object.expand(k.Noticed)
}

var notices = NewTable(Schema[noticeKey, keptNotice]{Name: "notice"})

// Notices returns the notices of commands after an index of the log, in order. It returns max of them, and more if
// needed to complete the last command.
func Notices(v *View, after uint64, max int) []Noticed {
	var out []Noticed
	for _, n := range notices.From(v, firstNotice(v, after)) {
		if len(out) >= max && n.Index != out[len(out)-1].Index {
			break
		}
		out = append(out, n.whole())
	}
	return out
}

// OldestNotice returns the log index of the oldest notice that is kept, or 0 when there is none.
func OldestNotice(v *View) uint64 {
	for _, n := range notices.From(v, "") {
		return n.Index
	}
	return 0
}

// NewestNotice returns the log index of the last notice, or 0 when there is none.
func NewestNotice(v *View) uint64 {
	n, _ := notices.Get(v, noticeAt(lastPlace(v)))
	return n.Index
}

// firstNotice returns the key of the first notice after an index of the log. It can search by bisection, because keys
// and log indexes grow together.
func firstNotice(v *View, after uint64) noticeKey {
	low, high := firstPlace(v), lastPlace(v)+1
	for low < high {
		mid := low + (high-low)/2
		if n, ok := notices.Get(v, noticeAt(mid)); ok && n.Index > after {
			high = mid
		} else {
			low = mid + 1
		}
	}
	return noticeAt(low)
}

func firstPlace(v *View) uint64 {
	if k, ok := notices.raw.edge(v, false); ok {
		return binary.BigEndian.Uint64([]byte(k))
	}
	return 1
}

func lastPlace(v *View) uint64 {
	if k, ok := notices.raw.edge(v, true); ok {
		return binary.BigEndian.Uint64([]byte(k))
	}
	return 0
}

// Publish adds a notice of the present command to the outbox.
func (w *Writer) Publish(n Notice) { w.keep(n, nil) }

func (w *Writer) keep(n Notice, object *objectFacts) {
	place := lastPlace(&w.View) + 1
	n.Time = w.time
	notices.Put(w, noticeAt(place), keptNotice{Noticed{Index: w.index, Seq: w.told, Notice: n}, object})
	w.told++
	old := firstPlace(&w.View)
	for end := min(oldestKept(&w.View, place), old+maxTrimmed); old < end; old++ {
		notices.Delete(w, noticeAt(old))
	}
}

// number formats a number for Notice.Detail.
func number[T ~int | ~int32 | ~int64 | ~uint64](n T) string { return strconv.FormatInt(int64(n), 10) }
