package fsm

import "slices"

// Vacant reports whether an index group has no keys and no work left, so that it can retire.
func Vacant(v *View) bool {
	for _, table := range slices.Concat(spannedTables, attachedTables, []string{garbageTable.Name}) {
		for range v.scan(table, nil, nil) {
			return false
		}
	}
	if cursor, ok := NotifyCursorOf(v); ok {
		if _, left := NoticesAfter(v, cursor.Place, 1); len(left) > 0 {
			return false
		}
	}
	return !HasNotifyBacklog(v)
}

// HasNotifyBacklog reports whether notifications wait in an index group for their target.
func HasNotifyBacklog(v *View) bool {
	for target := range NotifyBacklogs.Scan(v, "") {
		for range WaitingFor(v, target) {
			return true
		}
	}
	return false
}

// CloseSpan gives up all of a group's span, if the group is Vacant and has recorded no notice after Notice. Only the first
// command of an attempt counts, so one that comes late cannot close a group after its merge was cancelled.
type CloseSpan struct {
	Attempt uint64 `cbor:"1,keyasint"`
	Notice  uint64 `cbor:"2,keyasint,omitempty"`
}

func (c *CloseSpan) Check(v *View) error {
	if o := v.ownedSpan(); o.Closed || o.Attempt >= c.Attempt {
		return errSpanChanged()
	}
	return nil
}

func (c *CloseSpan) Record(w *Writer) {
	o := w.OwnedSpan()
	if o.Attempt = c.Attempt; !o.Empty && NewestNotice(&w.View) == c.Notice && Vacant(&w.View) {
		o.Closed, o.Empty = true, true
	}
	w.setOwnedSpan(o)
}

// Merge gives the span of a retired group to the group below it, its heir.
type Merge struct {
	Span
	// Next is the number of the first group that was created afterward. No lower one has keys between the heir's start and
	// End.
	Next   int    `cbor:"1,keyasint"`
	Rev    uint64 `cbor:"2,keyasint"`           // no revision in the retired group is higher
	Notify bool   `cbor:"3,keyasint,omitempty"` // it had a NotifyCursor
}

// ExtendSpan has the heir take over a span.
type ExtendSpan struct {
	Merge Merge `cbor:"1,keyasint"`
	// Floor is an index of the control group from which on the directory has given the span to the heir. Earlier changes of
	// its buckets have not reached the heir, so their gates must be opened from a later revision.
	Floor uint64 `cbor:"2,keyasint"`
}

func (c *ExtendSpan) Check(v *View) error {
	o := v.ownedSpan()
	last := o.Merged
	later := c.Merge.Next > last.Next || c.Merge.Next == last.Next && c.Merge.Start > last.Start
	if !later || o.Empty || o.Released || o.End != c.Merge.Start && o.End != c.Merge.End { // a repair may have set the end
		return errSpanChanged()
	}
	return nil
}

func (c *ExtendSpan) Record(w *Writer) {
	o := w.OwnedSpan()
	for _, name := range KeysOf(&w.View, Gates) {
		if gate, _ := Gates.Get(&w.View, name); gate.Seq <= c.Floor && !o.Overlaps(BucketSpan(name)) {
			forgetBucket(w, name)
		}
	}
	if floor, _ := gateFloors.Get(&w.View, gateFloorKey); c.Floor > floor.Seq {
		gateFloors.Put(w, gateFloorKey, gateFloor{Seq: c.Floor})
	}
	o.End, o.Merged, o.Offset = c.Merge.End, c.Merge, max(w.revision(), c.Merge.Rev)-w.index
	w.setOwnedSpan(o)
	if c.Merge.Notify {
		(&NeedNotices{}).Record(w)
	}
}
