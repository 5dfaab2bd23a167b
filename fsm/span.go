package fsm

import (
	"iter"
	"slices"
	"strings"
)

// Span is a range of objects, from Start up to but excluding End. An empty End is unbounded, so the zero Span contains
// every object. Bounds have at most one zero byte, which keeps all records of a key on the same side.
type Span struct {
	Start ObjectID `cbor:"50,keyasint,omitempty"`
	End   ObjectID `cbor:"51,keyasint,omitempty"`
}

// BucketSpan returns the span of a bucket's objects.
func BucketSpan(name BucketName) Span { return Span{NewObjectID(name, ""), ObjectID(name) + "\x01"} }

// Contains reports whether an object is in the span.
func (s Span) Contains(id ObjectID) bool { return s.Start <= id && s.reaches(id) }

// Overlaps reports whether an object can be in both spans.
func (s Span) Overlaps(other Span) bool { return s.reaches(other.Start) && other.reaches(s.Start) }

func (s Span) reaches(id ObjectID) bool { return s.End == "" || id < s.End }

// OwnedSpan says which objects an index group owns. A group without this record owns all of its keyspace.
type OwnedSpan struct {
	Span
	// Empty is set in a new group until it adopts keys. Start equals End then.
	Empty bool `cbor:"1,keyasint,omitempty"`
	// Released is set while the group has records beyond End.
	Released bool `cbor:"2,keyasint,omitempty"`
	// Offset is added to log indexes to get revisions and sequencers above those of the group's source.
	Offset uint64 `cbor:"3,keyasint,omitempty"`
	// Inherited is the place of the source's last notice at the latest adoption.
	Inherited uint64 `cbor:"4,keyasint,omitempty"`

	// Attempt is that of the last CloseSpan. If it has succeeded, Closed and Empty are set.
	Attempt uint64 `cbor:"5,keyasint,omitempty"`
	Closed  bool   `cbor:"6,keyasint,omitempty"`
	// Merged is the last merge that has extended the span.
	Merged Merge `cbor:"7,keyasint,omitzero"`
}

const (
	spanTable = "span"
	spanKey   = "span"
)

var ownedSpans = NewTable(Schema[string, OwnedSpan]{Name: spanTable})

// SpanTable changes when keys enter or leave an index group.
var SpanTable AnyTable = ownedSpans

// OwnedSpan returns the group's record, or the zero value if it has none.
func (v *View) OwnedSpan() OwnedSpan { return *v.ownedSpan() }

var ownsAll OwnedSpan

func (v *View) ownedSpan() *OwnedSpan {
	if v.owned == nil {
		v.owned = &ownsAll
		if raw := v.stored(spanTable, spanKey); raw != nil {
			v.owned = new(OwnedSpan)
			decode(spanTable, raw, []byte(spanKey), v.owned)
		}
	}
	return v.owned
}

func (w *Writer) setOwnedSpan(o OwnedSpan) {
	ownedSpans.Put(w, spanKey, o)
	w.owned = &o
}

// revision returns the Rev of the records that the view's last entry writes.
func (v *View) revision() uint64 { return v.index + v.ownedSpan().Offset }

// Span returns the objects that an index group owns, and false if it owns none yet.
func (v *View) Span() (Span, bool) {
	o := v.ownedSpan()
	return o.Span, !o.Empty
}

// InheritedNotices returns the place up to which the notices of a group's parent can be about keys of this group.
func InheritedNotices(v *View) uint64 { return v.ownedSpan().Inherited }

// Owns returns ErrMoved unless the group owns an object.
func (v *View) Owns(id ObjectID) error {
	if o := v.ownedSpan(); o.Empty || !o.Contains(id) {
		return errKeyMoved()
	}
	return nil
}

func errKeyMoved() error { return Errorf(ErrMoved, "key") }

// Unbounded returns the same view with the records that are entering or leaving the group. They may be outdated.
func (v *View) Unbounded() *View {
	all := *v
	all.unbounded, all.opened = true, slices.Clip(v.opened)
	return &all
}

// movedKey is the value of the panic when a record outside of the span is used. The view or command fails with
// ErrMoved.
type movedKey struct{}

func catchMoved(err *error) {
	switch p := recover().(type) {
	case nil:
	case movedKey:
		*err = errKeyMoved()
	default:
		panic(p)
	}
}

func (t *rawTable) mustOwn(v *View, key string) {
	if t.spanned && !v.unbounded && v.Owns(ObjectID(key)) != nil {
		panic(movedKey{})
	}
}

// scan is View.scan, limited to the span if that applies to the table.
func (t *rawTable) scan(v *View, start, prefix string) storedRecords {
	if !t.spanned || v.unbounded {
		return v.scan(t.name, []byte(start), []byte(prefix))
	}
	span, ok := v.Span()
	if !ok {
		return func(func([]byte, []byte) bool) {}
	}
	span.Start = max(span.Start, ObjectID(start))
	return v.scanSpan(t.name, span, []byte(prefix))
}

func (v *View) scanSpan(table string, span Span, prefix []byte) iter.Seq2[[]byte, []byte] {
	all := v.scan(table, []byte(span.Start), prefix)
	if span.End == "" {
		return all
	}
	return func(yield func([]byte, []byte) bool) {
		all(func(k, raw []byte) bool { return string(k) < string(span.End) && yield(k, raw) })
	}
}

// objectOf returns the object that a key of a spanned table belongs to.
func objectOf(key []byte) ObjectID {
	bucket, rest := ObjectID(key).Split()
	name, _, _ := strings.Cut(rest, "\x00")
	return NewObjectID(bucket, name)
}

// FirstStored returns the lowest object of which a group has a record, whether it owns it or not.
func FirstStored(v *View) (first ObjectID, ok bool) {
	for _, table := range spannedTables {
		for key := range v.scan(table, nil, nil) {
			if id := objectOf(key); !ok || id < first {
				first, ok = id, true
			}
			break
		}
	}
	return first, ok
}

// countedTables have the records that make up the size of a span.
var countedTables = []string{Objects.Name, Versions.Name, Uploads.Name}

// CountKeys returns the number of objects, versions and uploads that a group owns. It reads all of their keys.
func CountKeys(v *View) int { return CountKeysFrom(v, "") }

// CountKeysFrom is CountKeys without the keys below from.
func CountKeysFrom(v *View, from ObjectID) (total int) {
	for _, n := range countKeys(v, from) {
		total += n
	}
	return total
}

func countKeys(v *View, from ObjectID) []int {
	counts := make([]int, len(countedTables))
	if span, ok := v.Span(); ok {
		span.Start = max(span.Start, from)
		for i, table := range countedTables {
			for range v.scanSpan(table, span, nil) {
				counts[i]++
			}
		}
	}
	return counts
}

// SplitKey returns a key at and above which a group has about fromEnd of the records that CountKeys counts. It reports
// false if that would leave none below, as when all are versions of one key.
func SplitKey(v *View, fromEnd int) (ObjectID, bool) {
	counts, total := countKeys(v, ""), 0
	for _, n := range counts {
		total += n
	}
	if fromEnd >= total {
		return "", false
	}
	most := slices.Max(counts)
	table := countedTables[slices.Index(counts, most)] // its distribution stands for all
	span, _ := v.Span()
	at := v.objectFromEnd(table, span, max(fromEnd*most/total, 1))
	for range v.scanSpan(table, Span{span.Start, at}, nil) {
		return at, at > span.Start
	}
	return "", false
}

// objectFromEnd returns the object of the n-th last record in a span, or the span's start if it has fewer.
func (v *View) objectFromEnd(table string, span Span, n int) ObjectID {
	for k := range v.back(table, nil, []byte(span.End)) {
		if string(k) < string(span.Start) {
			break
		}
		if n--; n == 0 {
			return objectOf(k)
		}
	}
	return span.Start
}
