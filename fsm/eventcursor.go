package fsm

import (
	"maps"
	"slices"
)

// eventCursors record, for each Raft group, up to which log index its notices have been published.
var eventCursors = NewTable(Schema[GroupID, eventCursor]{Name: "eventcursor"})

type eventCursor struct {
	Index uint64 `cbor:"1,keyasint"`
}

// maxEventCursors limits how many cursors one command moves. A cluster has one control group and a few index groups.
const maxEventCursors = 1024

var eventKinds = []KindEntry{
	{280, Control, func() Command { return new(AdvanceEvents) }},
}

// EventCursors returns, for each Raft group, the index of the last entry whose notices have all been published.
func EventCursors(v *View) map[GroupID]uint64 {
	out := map[GroupID]uint64{}
	for id, c := range eventCursors.From(v, "") {
		out[id] = c.Index
	}
	return out
}

// AdvanceEvents records up to where the notices of Raft groups have been published. A cursor never moves back, so when
// two nodes publish for a moment, the slower one has no effect.
type AdvanceEvents struct {
	Cursors map[GroupID]uint64 `cbor:"1,keyasint"`
}

// Check refuses a Raft group without a name, and more groups than a cluster has (ErrInvalid).
func (c *AdvanceEvents) Check(*View) error {
	if _, unnamed := c.Cursors[""]; unnamed || len(c.Cursors) > maxEventCursors {
		return Errorf(ErrInvalid, "event cursors")
	}
	for id := range c.Cursors {
		if len(id) > maxIAMName {
			return Errorf(ErrInvalid, "event cursors")
		}
	}
	return nil
}

func (c *AdvanceEvents) Record(w *Writer) {
	for _, id := range slices.Sorted(maps.Keys(c.Cursors)) {
		if have, _ := eventCursors.Get(&w.View, id); c.Cursors[id] > have.Index {
			eventCursors.Put(w, id, eventCursor{Index: c.Cursors[id]})
		}
	}
}
