package fsm

import (
	"fmt"
	"iter"

	"go.etcd.io/bbolt"
)

// rawTable implements Table for all types of records. A record is an any that holds a *V, or nil if it is missing.
// Schema describes the fields.
type rawTable struct {
	name           string
	spanned        bool
	keyedByAccount bool
	is             Resource
	indexes        []rawIndex // the declared ones, and those that owner and id imply
	newRecord      func() any

	watch      func(w *Writer, key string, old, now any)
	watched    func(v *View, key string) bool
	owner      func(record any) AccountID
	quotaFor   func(record any) string
	charge     func(record any) (AccountID, string, int64)
	retire     func(record any) bool
	given      func(record any) bool
	inEveryVPC func(vpc *VPC, id string) any
	guest      func(v *View, record any, who AccountID) bool
	id         func(record any) string
}

// storedRecords is a sequence of keys with their encoded records.
type storedRecords = iter.Seq2[[]byte, []byte]

// get decodes the record under key into record, and reports whether there is one.
func (t *rawTable) get(v *View, key string, record any) bool {
	t.mustOwn(v, key)
	raw := v.stored(t.name, key)
	if raw != nil {
		decode(t.name, raw, []byte(key), record)
	}
	return raw != nil
}

// load is like get, into a new record.
func (t *rawTable) load(v *View, key string) (record any, ok bool) {
	record = t.newRecord()
	return record, t.get(v, key, record)
}

func (t *rawTable) has(v *View, key string) bool {
	t.mustOwn(v, key)
	return v.stored(t.name, key) != nil
}

func (t *rawTable) put(w *Writer, key string, record any) {
	if len(key) == 0 || len(key) > bbolt.MaxKeySize {
		panic(unfitKey{Errorf(ErrInvalid, "key of %d bytes in table %s", len(key), t.name)})
	}
	t.mustOwn(&w.View, key)
	if r, ok := record.(interface{ setRev(uint64) }); ok {
		r.setRev(w.revision())
	}
	raw, err := encoder.Marshal(record)
	if err != nil {
		panic(corruptState{fmt.Errorf("encode %s/%q: %w", t.name, key, err)})
	}
	k := []byte(key)
	bucket, have := w.prepare(t.name, k)
	old := t.before(w, have, key)
	w.store(bucket, t.name, k, have, raw)
	t.note(w, key, old, record)
	t.changed(w, key, old, record)
}

func (t *rawTable) delete(w *Writer, key string) {
	t.mustOwn(&w.View, key)
	bucket := w.table(t.name)
	if bucket == nil {
		return
	}
	have := w.lookup(bucket, t.name, []byte(key))
	if have == nil {
		return
	}
	old := t.before(w, have, key)
	w.erase(bucket, t.name, []byte(key), have)
	t.note(w, key, old, nil)
	if old != nil {
		t.changed(w, key, old, nil)
	}
}

// before decodes the record that a change replaces. It returns nil if there is none, or if nothing depends on it.
func (t *rawTable) before(w *Writer, raw []byte, key string) any {
	if raw == nil || !t.watches(w, key) && len(t.indexes) == 0 {
		return nil
	}
	old := t.newRecord()
	decode(t.name, raw, []byte(key), old)
	return old
}

func (t *rawTable) watches(w *Writer, key string) bool {
	return t.watch != nil && (t.watched == nil || t.watched(&w.View, key))
}

// changed updates indexes, quotas and events. old is nil for a new record, and now is nil for a removed one.
func (t *rawTable) changed(w *Writer, key string, old, now any) {
	t.reindex(w, key, old, now)
	t.follow(w, key, old, now)
	if t.watches(w, key) {
		t.watch(w, key, old, now)
	}
}

// dropOf removes the records whose key is the account, or begins with the account and a zero byte.
func (t *rawTable) dropOf(w *Writer, account AccountID) {
	var gone []string
	for k := range w.scan(t.name, []byte(account), []byte(account)) {
		if rest := k[len(account):]; len(rest) == 0 || rest[0] == 0 {
			gone = append(gone, string(k))
		}
	}
	for _, k := range gone {
		t.delete(w, k)
	}
}

func (t *rawTable) count(v *View) (n int) {
	for range v.scan(t.name, nil, nil) {
		n++
	}
	return n
}

// edge returns the first or the last key of a table, and whether it has one.
func (t *rawTable) edge(v *View, last bool) (string, bool) {
	if v.remote != nil {
		k := v.remote.edge(t.name, last)
		return string(k), k != nil
	}
	bucket := v.table(t.name)
	if bucket == nil {
		return "", false
	}
	c := pages{bucket.Cursor(), v, t.name}
	move := c.First
	if last {
		move = c.last
	}
	k, raw := step(move)
	c.whole(k, raw)
	return string(k), k != nil
}

// decoded decodes each stored record into a new one.
func (t *rawTable) decoded(all storedRecords) iter.Seq2[string, any] {
	return func(yield func(string, any) bool) {
		for key, raw := range all {
			record := t.newRecord()
			decode(t.name, raw, key, record)
			if !yield(string(key), record) {
				return
			}
		}
	}
}

// keyRange selects the keys of a table that begin with prefix and, unless before is empty, are below it.
type keyRange struct {
	view                  *View
	table, prefix, before string
}

func (r keyRange) backward(yield func(key, raw []byte) bool) {
	r.view.back(r.table, []byte(r.prefix), []byte(r.before))(yield)
}
