package fsm

import "iter"

// Table is a named map from ordered keys to records. Tables are variables beside the type of their records, created by
// NewTable. The data itself is in the Machine.
//
// Go compiles every method of Table for each type of record, and again in each package that uses that table. So the
// methods only convert types, and all logic belongs to rawTable.
type Table[K ~string, V any] struct {
	Schema[K, V] // read-only

	raw *rawTable
	// As methods, these would be inlined with their closures into every method that iterates.
	decoded func(storedRecords) iter.Seq2[K, V]
	keys    func(iter.Seq[string]) iter.Seq[K]
}

// AnyTable is a table with records of any type.
type AnyTable interface {
	String() string
	Count(*View) int
	untyped() *rawTable
}

// String returns the table's name.
func (t *Table[K, V]) String() string { return t.Name }

func (t *Table[K, V]) untyped() *rawTable { return t.raw }

// Get returns the record under key, and whether there is one.
func (t *Table[K, V]) Get(v *View, key K) (val V, ok bool) {
	ok = t.raw.get(v, string(key), &val)
	return val, ok
}

// Has reports whether there is a record under key, without reading it.
func (t *Table[K, V]) Has(v *View, key K) bool { return t.raw.has(v, string(key)) }

// Put writes val under key. If the record embeds Meta, Put sets its Rev.
func (t *Table[K, V]) Put(w *Writer, key K, val V) { t.raw.put(w, string(key), &val) }

// Delete removes the record under key, if any.
func (t *Table[K, V]) Delete(w *Writer, key K) { t.raw.delete(w, string(key)) }

// Count returns the number of records. It decodes none.
func (t *Table[K, V]) Count(v *View) int { return t.raw.count(v) }

// Scan iterates over the records whose key begins with prefix, in the byte order of keys. The table must not be written
// inside the loop.
func (t *Table[K, V]) Scan(v *View, prefix K) iter.Seq2[K, V] {
	return t.decoded(t.raw.scan(v, string(prefix), string(prefix)))
}

// From iterates over the records from start on, in the byte order of keys.
func (t *Table[K, V]) From(v *View, start K) iter.Seq2[K, V] {
	return t.decoded(t.raw.scan(v, string(start), ""))
}

// Back iterates over the records whose key begins with prefix and is below before, from the last to the first. If
// before is empty, it begins with the last record.
func (t *Table[K, V]) Back(v *View, prefix, before K) iter.Seq2[K, V] {
	return t.decoded(keyRange{v, t.Name, string(prefix), string(before)}.backward)
}

// By iterates over the records that an index finds by value, in the byte order of their keys. The table must not be
// written inside the loop.
func (t *Table[K, V]) By(v *View, index IndexName, value string) iter.Seq2[K, V] {
	return t.decoded(t.raw.by(v, index, value))
}

// KeysBy iterates over the keys of the records that an index finds by value. It does not read the records.
func (t *Table[K, V]) KeysBy(v *View, index IndexName, value string) iter.Seq[K] {
	return t.keys(t.raw.keysBy(v, index, value))
}

// Values iterates over the values in an index, each once, in byte order.
func (t *Table[K, V]) Values(v *View, index IndexName) iter.Seq[string] {
	return indexView{v, t.Name, index}.values
}

// Revision returns a function that reads the revision of a record in a view of its own. The revision of a missing
// record is 0. The table's records must embed Meta.
func (t *Table[K, V]) Revision(state viewer, key K) func() (uint64, error) {
	return recordRef{state, t.raw, string(key)}.revision
}

// Read is like Get. The decision is refused if the record changes before it is applied.
func (t *Table[K, V]) Read(d *Draft, key K) (val V, ok bool) {
	ok = t.raw.read(d, string(key), &val)
	return val, ok
}

// ReadBy is like By. The decision is refused if a record is added to the listing, removed from it or changed before the
// decision is applied.
func (t *Table[K, V]) ReadBy(d *Draft, index IndexName, value string) iter.Seq2[K, V] {
	return t.decoded(t.raw.readBy(d, index, value))
}

// Drafted is like Get on the state after the decision. A response uses it to describe what its request has changed.
func (t *Table[K, V]) Drafted(d *Draft, key K) (val V, ok bool) {
	ok = t.raw.drafted(d, string(key), &val)
	return val, ok
}

// Save writes a record. The decision is refused if the record changes before it is applied.
func (t *Table[K, V]) Save(d *Draft, key K, val V) { t.raw.save(d, string(key), &val) }

// Remove removes a record and its tags.
func (t *Table[K, V]) Remove(d *Draft, key K) { t.raw.remove(d, string(key)) }

// Insertion returns a decision that creates one record and needs no view. It is refused if the record exists.
func (t *Table[K, V]) Insertion(key K, val V) Command { return t.raw.insertion(string(key), &val) }
