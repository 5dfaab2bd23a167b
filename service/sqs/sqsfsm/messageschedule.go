package sqsfsm

import (
	"iter"
	"slices"
	"strings"

	"hive/fsm"
)

// The schedule finds the next messages to receive, however many others are hidden. It has one slot for each lane. A lane
// is a message group of a FIFO queue, or a single message of a standard queue. A slot's key ends with the sequence
// number of its lane's first message.
const (
	classReady    = "r" // time and receipt are 0, so these are in the order of their arrival
	classDelayed  = "d" // by the end of the delay
	classInFlight = "f" // by the time when the last message of a receive becomes visible again
	classOnce     = "o" // no lane: the end of a deduplication interval, followed by its key
)

type scheduled struct {
	InFlight int64 `cbor:"1,keyasint,omitempty"` // messages of the lane
}

type slot struct {
	key string // "" for an empty lane
	scheduled
}

// MaxInFlight is SQS's limit on the messages of a queue that are received and not yet deleted.
const MaxInFlight = 120_000

func (q QueueID) slotKey(class string, at int64, rest ...string) string {
	return q.key(append([]string{class, fsm.KeyNumber(uint64(at))}, rest...)...)
}

func (q QueueID) onceSlot(until int64, key string) string { return q.slotKey(classOnce, until, key) }

// laneOf iterates over the messages of a group, or over m alone if the group is "". m may be nil.
func laneOf(v *fsm.View, q QueueID, group string, seq uint64, m *Message) iter.Seq[QueuedMessage] {
	return func(yield func(QueuedMessage) bool) {
		if group == "" {
			if m != nil {
				yield(QueuedMessage{*m, seq})
			}
			return
		}
		for key := range messageGroups.Scan(v, q.key(group, "\x00")) {
			if member, _ := MessageAt(v, q, lastNumber(key)); !yield(member) {
				return
			}
		}
	}
}

// laneAt iterates over the lane whose first message has a sequence number.
func laneAt(v *fsm.View, q QueueID, seq uint64) iter.Seq[QueuedMessage] {
	first, _ := MessageAt(v, q, seq)
	return laneOf(v, q, first.Group, seq, &first.Message)
}

// slotOf returns the slot of a message's lane. A receive takes a lane's first messages, so it reads eleven at most.
func (e *queueWriter) slotOf(group string, seq uint64, m *Message) (s slot) {
	var first QueuedMessage
	var visible int64
	for next := range laneOf(&e.View, e.queue, group, seq, m) {
		if first.Seq == 0 {
			first, visible = next, next.Visible
		}
		if first.Receipt == 0 || next.Receipt != first.Receipt {
			break
		}
		visible = max(visible, next.Visible)
		s.InFlight++
	}
	class := classReady
	switch {
	case first.Seq == 0:
		return s
	case first.Receipt != 0:
		class = classInFlight
	case visible != 0:
		class = classDelayed
	}
	s.key = e.queue.slotKey(class, visible, fsm.KeyNumber(first.Receipt), fsm.KeyNumber(first.Seq))
	return s
}

func (e *queueWriter) reschedule(before, after slot) {
	if before.key != "" && before.key != after.key {
		messageSchedule.Delete(e.Writer, before.key)
	}
	if after.key != "" && before != after {
		messageSchedule.Put(e.Writer, after.key, after.scheduled)
	}
}

// slotsBetween iterates over the slots of a class with a time above from and up to to.
func slotsBetween(v *fsm.View, q QueueID, class string, from, to int64) iter.Seq2[string, scheduled] {
	return func(yield func(string, scheduled) bool) {
		last := q.slotKey(class, to)
		for key, s := range messageSchedule.From(v, q.slotKey(class, from+1)) {
			if key > last && !strings.HasPrefix(key, last) || !yield(key, s) {
				return
			}
		}
	}
}

const endOfTime = 1<<63 - 1

// dueIn returns the first messages of up to most lanes of a class that are not Hidden.
func dueIn(v *fsm.View, q QueueID, class string, now int64, most int) (seqs []uint64) {
	for _, times := range [][2]int64{{-1, now}, {now + longestHidden, endOfTime}} {
		for key := range slotsBetween(v, q, class, times[0], times[1]) {
			if seqs = append(seqs, lastNumber(key)); len(seqs) >= most {
				return seqs
			}
		}
	}
	return seqs
}

// DueLanes returns the first messages of up to most lanes that can be received. Retries alternate with new messages, so
// that they neither wait behind a long backlog nor starve it. This order determines the state, so it must not change.
func DueLanes(v *fsm.View, q QueueID, now int64, most int) (seqs []uint64) {
	b := BacklogOf(v, q)
	if b.Count == 0 {
		return nil
	}
	var turns [2][]uint64
	if b.Taken > 0 {
		turns[0] = dueIn(v, q, classInFlight, now, most)
	}
	if b.Taken < MaxInFlight {
		turns[1] = append(dueIn(v, q, classDelayed, now, most), dueIn(v, q, classReady, now, most)...)
		slices.Sort(turns[1])
	}
	for turn := b.Received % 2; len(seqs) < most && len(turns[0])+len(turns[1]) > 0; turn ^= 1 {
		if next := turns[turn]; len(next) > 0 {
			seqs, turns[turn] = append(seqs, next[0]), next[1:]
		}
	}
	return seqs
}

// ReceivedMessages returns the messages that a ReceiveMessages command has taken, unless they have changed since.
func ReceivedMessages(v *fsm.View, q QueueID, until int64, receipt uint64) (taken []QueuedMessage) {
	for key := range messageSchedule.Scan(v, q.slotKey(classInFlight, until, fsm.KeyNumber(receipt))) {
		for m := range laneAt(v, q, lastNumber(key)) {
			if m.Receipt != receipt {
				break
			}
			taken = append(taken, m)
		}
	}
	return taken
}

// countedDelays bounds the time that HiddenMessages takes.
const countedDelays = 1_000_000

// HiddenMessages counts the messages of a queue that are in flight and those that are delayed.
func HiddenMessages(v *fsm.View, q QueueID, now int64) (inFlight, delayed int64) {
	for _, s := range slotsBetween(v, q, classInFlight, now, now+longestHidden) {
		inFlight += s.InFlight
	}
	if oldest, _ := OldestMessage(v, q); oldest.Group != "" { // only the first of each group has a slot
		for _, m := range messages.Back(v, q.key(), "") {
			if m.Receipt != 0 || !m.Hidden(now) || delayed == countedDelays {
				break
			}
			delayed++
		}
		return inFlight, delayed
	}
	for range slotsBetween(v, q, classDelayed, now, now+longestHidden) {
		if delayed++; delayed == countedDelays {
			break
		}
	}
	return inFlight, delayed
}

// endedOnces returns the slots of up to most deduplication intervals that have ended.
func endedOnces(v *fsm.View, q QueueID, now int64, most int) (slots []string) {
	for key := range slotsBetween(v, q, classOnce, -1, now) {
		if len(slots) == most {
			break
		}
		slots = append(slots, key)
	}
	return slots
}
