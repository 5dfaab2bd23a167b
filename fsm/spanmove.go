package fsm

import (
	"fmt"
)

// These commands move keys from one index group to a new one: see index/DESIGN.md. Each names the bound of the span
// that its proposer saw, and is refused with ErrConflict if that has changed. So a former leader's late command does no
// harm.
var spanKinds = []KindEntry{
	{1200, Index, func() Command { return new(BeginSpan) }},
	{1201, Index, func() Command { return new(ReleaseKeys) }},
	{1202, Index, func() Command { return new(AdoptKeys) }},
	{1203, Index, func() Command { return new(DropKeys) }},
	{1204, Index, func() Command { return new(ResetSpan) }},
	{1205, Index, func() Command { return new(CloseSpan) }},
	{1206, Index, func() Command { return new(ExtendSpan) }},
}

func errSpanChanged() error { return Errorf(ErrConflict, "span") }

// BeginSpan gives a new group an empty span, which grows downward from End.
type BeginSpan struct {
	End ObjectID `cbor:"1,keyasint,omitempty"`
}

func (c *BeginSpan) Check(v *View) error {
	if v.OwnedSpan() != (OwnedSpan{}) {
		return errSpanChanged()
	}
	return nil
}

func (c *BeginSpan) Record(w *Writer) {
	w.setOwnedSpan(OwnedSpan{Span: Span{c.End, c.End}, Empty: true})
}

// ReleaseKeys gives up the upper end of a group's span. It is refused with ErrInUse while a search for versions to
// replicate is running, because neither group would see the keys in between.
type ReleaseKeys struct{ Span }

// NextRelease returns the command that releases up to n records of each table, and no key below floor.
func NextRelease(v *View, floor ObjectID, n int) *ReleaseKeys {
	span := Span{floor, v.ownedSpan().End}
	for _, table := range spannedTables {
		span.Start = v.objectFromEnd(table, span, n)
	}
	return &ReleaseKeys{span}
}

func (c *ReleaseKeys) Check(v *View) error {
	if o := v.ownedSpan(); o.Empty || o.Released || o.End != c.End || c.Start <= o.Start || !o.reaches(c.Start) {
		return errSpanChanged()
	}
	for bucket, search := range Resyncs.Scan(v, "") {
		if !search.Done && c.Overlaps(BucketSpan(bucket)) {
			return Refuse(ErrInUse, "resync", string(bucket))
		}
	}
	return nil
}

func (c *ReleaseKeys) Record(w *Writer) {
	o := w.OwnedSpan()
	o.End, o.Released = c.Start, true
	w.setOwnedSpan(o)
}

// AdoptKeys writes records of a span that another group has released, which ends where this group's span starts.
type AdoptKeys struct {
	Span
	Buckets []MovedBucket `cbor:"1,keyasint,omitempty"`
	Records []MovedRecord `cbor:"2,keyasint,omitempty"`
	// Last is set when all records are there. The group owns the span from then on.
	Last   bool   `cbor:"3,keyasint,omitempty"`
	Rev    uint64 `cbor:"4,keyasint,omitempty"` // no revision in the source is higher
	Notice uint64 `cbor:"5,keyasint,omitempty"` // the place of the source's last notice
	Notify bool   `cbor:"6,keyasint,omitempty"` // the source has a NotifyCursor
}

// MovedBucket is what the source knows about a bucket whose records move.
type MovedBucket struct {
	Name    BucketName `cbor:"1,keyasint"`
	Gate    Gate       `cbor:"2,keyasint"`
	Metered bool       `cbor:"3,keyasint,omitempty"`
}

func (c *AdoptKeys) known() error {
	for i := range c.Records {
		if table := c.Records[i].Table; !moves(table) {
			return fmt.Errorf("table %s: %w", table, ErrUnknownKind)
		}
	}
	return nil
}

func (c *AdoptKeys) Check(v *View) error {
	if o := v.OwnedSpan(); o == (OwnedSpan{}) || o.Start != c.End || !c.reaches(c.Start) {
		return errSpanChanged()
	}
	return nil
}

func (c *AdoptKeys) Record(w *Writer) {
	for _, b := range c.Buckets {
		if have, ok := Gates.Get(&w.View, b.Name); !ok || have.Seq < b.Gate.Seq {
			Gates.Put(w, b.Name, b.Gate)
		}
		if b.Metered && !Metered(&w.View, b.Name) {
			(&MeterBucket{Bucket: b.Name}).Record(w)
		}
	}
	_, metered := meters.raw.edge(&w.View, false)
	for i := range c.Records {
		c.Records[i].put(w, metered)
	}
	if !c.Last {
		return
	}
	o := w.OwnedSpan()
	o.Start, o.Empty, o.Inherited = c.Start, false, c.Notice
	o.Offset = max(w.revision(), c.Rev) - w.index
	w.setOwnedSpan(o)
	if c.Notify {
		(&NeedNotices{}).Record(w)
	}
}

// Adoption builds the AdoptKeys commands for a released span. Its records cannot change, so each may come from another
// view of the source.
type Adoption struct {
	Span
	next    spanPosition
	read    bool // all records
	pending []MovedRecord
}

// Next returns the next command, which has about size bytes or one record. No command follows one with Last.
func (a *Adoption) Next(v *View, size int) *AdoptKeys {
	c := &AdoptKeys{Span: a.Span, Rev: v.revision(), Notice: lastPlace(v)}
	_, c.Notify = NotifyCursorOf(v)
	if len(a.pending) == 0 {
		c.Buckets = a.fill(v, size)
	}
	n := 0
	for ; n < len(a.pending) && size > 0; n++ {
		size -= a.pending[n].size()
	}
	c.Records, a.pending = a.pending[:n:n], a.pending[n:]
	c.Last = a.read && len(a.pending) == 0
	return c
}

// fill reads the next records and returns their buckets.
func (a *Adoption) fill(v *View, size int) (buckets []MovedBucket) {
	var last BucketName
	for at, records := range spanRecords(v, a.Span, a.next) {
		if size <= 0 {
			a.next = at
			return buckets
		}
		// A receipt does not keep its bucket from being deleted, so a gate that came with it could outlive the bucket.
		if name := bucketIn(at.key); name != last && records[0].Table != RenameReceipts.Name {
			if gate, ok := Gates.Get(v, name); ok {
				buckets = append(buckets, MovedBucket{name, gate, Metered(v, name)})
			}
			last = name
		}
		for i := range records {
			size -= records[i].size()
		}
		a.pending = append(a.pending, records...)
	}
	a.read = true
	return buckets
}

// DropKeys deletes released records, which another group has adopted. It is repeated until OwnedSpan.Released is false.
type DropKeys struct {
	From ObjectID `cbor:"1,keyasint"` // the end of the group's span
}

// droppedAtOnce is the number of records after which DropKeys stops. It determines the state, so it must not change.
const droppedAtOnce = 4096

func (c *DropKeys) Check(v *View) error {
	if o := v.ownedSpan(); !o.Released || o.End != c.From {
		return errSpanChanged()
	}
	return nil
}

func (c *DropKeys) Record(w *Writer) {
	var gone []MovedRecord
	for _, records := range spanRecords(&w.View, Span{Start: c.From}, spanPosition{}) {
		if gone = append(gone, records...); len(gone) >= droppedAtOnce {
			break
		}
	}
	_, metered := meters.raw.edge(&w.View, false)
	for i := range gone {
		gone[i].drop(w, metered)
	}
	if len(gone) >= droppedAtOnce {
		return
	}
	o := w.OwnedSpan()
	o.Released = false
	w.setOwnedSpan(o)
	var left []BucketName // nobody will remove their gates here
	for name := range Gates.From(&w.View, bucketIn(c.From)) {
		if !o.Overlaps(BucketSpan(name)) {
			left = append(left, name)
		}
	}
	for _, name := range left {
		forgetBucket(w, name)
	}
}

// ResetSpan sets a group's span whatever other groups own. Only RepairSpans uses it.
type ResetSpan struct {
	Span
	Seen *Span `cbor:"1,keyasint,omitempty"` // if set, the span that the group must still have
}

func (c *ResetSpan) Check(v *View) error {
	if c.Seen != nil && *c.Seen != v.ownedSpan().Span {
		return errSpanChanged()
	}
	return nil
}

func (c *ResetSpan) Record(w *Writer) {
	o := w.OwnedSpan()
	o.Span, o.Empty, o.Released, o.Closed = c.Span, false, false, false
	if c.End != "" {
		for range spanRecords(&w.View, Span{Start: c.End}, spanPosition{}) {
			o.Released = true
			break
		}
	}
	w.setOwnedSpan(o)
}
