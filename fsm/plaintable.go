package fsm

import (
	"bytes"
	"fmt"
	"iter"
	"reflect"
	"slices"
	"sync"

	"go.etcd.io/bbolt"
)

// plainTable is a table without the type of its records. The compiler translates the methods of Table again for each of the many tables.
// So these call functions that take a plainTable and do the work, and that are never inlined. A record is a pointer to the table's type
// here.
type plainTable struct {
	table   string
	of      reflect.Type
	is      Resource
	indexes []plainIndex
	blank   func() any
	// The remaining functions are those of the Table. They are nil if the table has none.
	watch      func(w *Writer, key string, old, now any)
	accountOf  func(any) AccountID
	isGiven    func(any) bool
	inEveryVPC func(*VPC, string) any
	guest      func(*View, any, AccountID) bool
	id         func(any) string
}

type plainIndex struct {
	name   IndexName
	bucket string
	of     func(any) []string
}

// plainTables has the plain tables by name. Each is made when it is first needed.
var plainTables sync.Map

// plainFor returns the plain table of a name and a type. If it is not known yet, the caller gives it its functions and registers it.
//
//go:noinline
func plainFor(name string, of reflect.Type, is *Resource) (p *plainTable, known bool) {
	if kept, ok := plainTables.Load(name); ok {
		if p, ok := kept.(*plainTable); ok && p.of == of {
			return p, true
		}
	}
	return &plainTable{table: name, of: of, is: *is}, false
}

//go:noinline
func (t *plainTable) addIndex(name IndexName, of func(any) []string) {
	t.indexes = append(t.indexes, plainIndex{name, indexBucket(t.table, name), of})
}

//go:noinline
func (t *plainTable) register() *plainTable {
	t.deriveIndexes()
	plainTables.Store(t.table, t)
	return t
}

func (t *Table[K, V]) plain() *plainTable {
	p, known := plainFor(t.Name, reflect.TypeFor[V](), &t.Is)
	if known {
		return p
	}
	p.blank = func() any { return new(V) }
	for _, ix := range t.Indexes {
		p.addIndex(ix.Name, func(x any) []string { return ix.Of(x.(*V)) })
	}
	if t.Watch != nil {
		p.watch = func(w *Writer, key string, old, now any) {
			before, _ := old.(*V)
			after, _ := now.(*V)
			t.Watch(w, K(key), before, after)
		}
	}
	if t.Owner != nil {
		p.accountOf = func(x any) AccountID { return t.Owner(x.(*V)) }
	}
	if t.Given != nil {
		p.isGiven = func(x any) bool { return t.Given(x.(*V)) }
	}
	if t.InEveryVPC != nil {
		p.inEveryVPC = func(vpc *VPC, id string) any { x := t.InEveryVPC(vpc, id); return &x }
	}
	if t.Guest != nil {
		p.guest = func(v *View, x any, who AccountID) bool { return t.Guest(v, x.(*V), who) }
	}
	if t.ID != nil {
		p.id = func(x any) string { return t.ID(x.(*V)) }
	}
	return p.register()
}

// get reads the record under a key into val, a pointer, and reports whether there is one.
//
//go:noinline
func (v *View) get(table, key string, val any) bool {
	bucket := v.table(table)
	if bucket == nil {
		return false
	}
	k := []byte(key)
	raw := v.lookup(bucket, table, k)
	if raw == nil {
		return false
	}
	decode(table, raw, k, val)
	return true
}

//go:noinline
func (v *View) has(table, key string) bool {
	bucket := v.table(table)
	return bucket != nil && v.lookup(bucket, table, []byte(key)) != nil
}

func decode(table string, raw, key []byte, val any) {
	defer unreadable()
	body, err := openValue(table, key, raw)
	if line, ok := val.(*ObjectLine); ok && err == nil && line.decodeUsual(body) {
		return
	}
	if err == nil {
		err = decoder.Unmarshal(body, val)
	}
	if err != nil {
		panic(corruptState{fmt.Errorf("record %s/%q: %w", table, key, err)})
	}
}

// put writes a record and updates all that follows from it.
func (t *plainTable) put(w *Writer, key string, val any) {
	if len(key) == 0 || len(key) > bbolt.MaxKeySize {
		panic(unfitKey{Errorf(ErrInvalid, "key of %d bytes in table %s", len(key), t.table)})
	}
	if r, ok := val.(interface{ setRev(uint64) }); ok {
		r.setRev(w.index)
	}
	raw, err := encoder.Marshal(val)
	if err != nil {
		panic(corruptState{fmt.Errorf("encode %s/%q: %w", t.table, key, err)})
	}
	k := []byte(key)
	bucket, have := w.prepare(t.table, k)
	old := t.before(have, key)
	w.header.remove(have)
	raw = sealValue(t.table, k, raw)
	if err := edit(func() error { return bucket.Put(k, raw) }); err != nil {
		panic(corruptState{fmt.Errorf("put %s/%q: %w", t.table, key, err)})
	}
	w.header.add(raw)
	w.written[t.table] = true
	t.note(w, key, old, val)
	t.changed(w, key, old, val)
}

// delete removes the record under a key, if any.
func (t *plainTable) delete(w *Writer, key string) {
	bucket := w.table(t.table)
	if bucket == nil {
		return
	}
	have := w.lookup(bucket, t.table, []byte(key))
	old := t.before(have, key)
	w.header.remove(have)
	if err := edit(func() error { return bucket.Delete([]byte(key)) }); err != nil {
		panic(corruptState{fmt.Errorf("delete %s/%q: %w", t.table, key, err)})
	}
	if have == nil {
		return
	}
	t.note(w, key, old, nil)
	if w.written[t.table] = true; old != nil {
		t.changed(w, key, old, nil)
	}
}

// before decodes the record that a change replaces. It returns nil when there is none, or when nothing follows from the table's changes.
func (t *plainTable) before(raw []byte, key string) any {
	if t.watch == nil && t.indexes == nil && t.accountOf == nil || raw == nil {
		return nil
	}
	old := t.blank()
	decode(t.table, raw, []byte(key), old)
	return old
}

// changed updates what follows from a change. old is nil for a new record, and now is nil for a removed one.
func (t *plainTable) changed(w *Writer, key string, old, now any) {
	t.reindex(w, key, old, now)
	t.follow(w, key, old, now)
	if t.watch != nil {
		t.watch(w, key, old, now)
	}
}

// dropOf removes the records whose key is the account, or begins with the account and a zero byte.
func (t *plainTable) dropOf(w *Writer, account AccountID) {
	var gone []string
	for k := range w.scan(t.table, []byte(account), []byte(account)) {
		if rest := string(k)[len(account):]; rest == "" || rest[0] == 0 {
			gone = append(gone, string(k))
		}
	}
	for _, k := range gone {
		t.delete(w, k)
	}
}

// edge returns the first or the last key of a table, and whether it has one.
//
//go:noinline
func (v *View) edge(table string, last bool) (string, bool) {
	bucket := v.table(table)
	if bucket == nil {
		return "", false
	}
	c := pages{bucket.Cursor(), v, table}
	move := c.First
	if last {
		move = c.last
	}
	k, raw := step(move)
	c.whole(k, raw)
	return string(k), k != nil
}

// back iterates over the records whose key begins with prefix and is below before, from the last to the first. If before is empty, it
// begins with the last record.
//
//go:noinline
func (v *View) back(table string, prefix, before []byte) iter.Seq2[[]byte, []byte] {
	return func(yield func([]byte, []byte) bool) {
		bucket := v.table(table)
		if bucket == nil {
			return
		}
		c := pages{bucket.Cursor(), v, table}
		end := before
		if len(before) == 0 {
			end = append(slices.Clone(prefix), bytes.Repeat([]byte{0xff}, 16)...)
		}
		first := c.last
		if k, _ := c.seek(end); k != nil {
			first = func() ([]byte, []byte) { return c.before(k) }
		}
		for k, raw := first(); k != nil; k, raw = c.before(k) {
			if !bytes.HasPrefix(k, prefix) {
				c.whole(k, raw)
				return
			}
			if !yield(k, raw) {
				return
			}
		}
	}
}

// scan iterates over the records from start on whose key begins with prefix, in the byte order of keys.
//
//go:noinline
func (v *View) scan(table string, start, prefix []byte) iter.Seq2[[]byte, []byte] {
	return func(yield func([]byte, []byte) bool) {
		bucket := v.table(table)
		if bucket == nil {
			return
		}
		c := pages{bucket.Cursor(), v, table}
		for k, raw := c.seek(start); k != nil; k, raw = c.after(k) {
			if !bytes.HasPrefix(k, prefix) {
				c.whole(k, raw)
				return
			}
			if !yield(k, raw) {
				return
			}
		}
	}
}
