package fsm

import (
	"slices"
	"sort"
	"sync"
)

// Change says that a command has written or removed a record. A reader that keeps something it has derived from the state learns from
// the changes what to read again.
type Change struct {
	Table, Key string
	// values are those under which indexes found the record before and after the change.
	values []IndexValue
}

// IndexValue is a value under which an index finds a record.
type IndexValue struct {
	Index IndexName
	Value string
}

// Under returns the values under which an index found the record before the change or finds it now.
func (c Change) Under(index IndexName) (out []string) {
	for _, x := range c.values {
		if x.Index == index && x.Value != "" && !slices.Contains(out, x.Value) {
			out = append(out, x.Value)
		}
	}
	return out
}

// Of tells whether the change is one of a table.
func (c Change) Of(t AnyTable) bool { return c.Table == t.String() }

// changeLog has the last changes of the state, in the order of the log's entries. It is only in memory.
type changeLog struct {
	mu      sync.Mutex
	after   uint64 // the log has every change by the entries after this one
	entries []loggedChange
}

type loggedChange struct {
	index uint64 // of the entry
	Change
}

// changesKept is how many changes the log has at least, if there were that many. A reader that is further behind reads everything again.
const changesKept = 4096

// add appends the changes of a transaction that is about to be committed. If it is not, the same entries are applied again, and their
// changes take the place of the present ones.
func (l *changeLog) add(list []loggedChange) {
	if len(list) == 0 {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	keep := sort.Search(len(l.entries), func(i int) bool { return l.entries[i].index >= list[0].index })
	l.entries = append(l.entries[:keep], list...) // readers copy what they need under the lock
	if extra := len(l.entries) - changesKept; extra > changesKept {
		l.after = l.entries[extra-1].index
		l.entries = slices.Clone(l.entries[extra:])
	}
}

// restart forgets all changes, because the state was replaced by that of an entry.
func (l *changeLog) restart(at uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.after, l.entries = at, nil
}

// between returns the changes after one entry and up to another. ok is false if the log does not have them all.
func (l *changeLog) between(from, to uint64) (out []Change, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if from < l.after {
		return nil, false
	}
	first := sort.Search(len(l.entries), func(i int) bool { return l.entries[i].index > from })
	for _, c := range l.entries[first:] {
		if c.index > to {
			break
		}
		out = append(out, c.Change)
	}
	return out, true
}

// ChangesSince returns what has changed between an earlier view, whose Index is given, and this one. ok is false if that is no longer
// known; then anything can have changed.
func (v *View) ChangesSince(index uint64) (changes []Change, ok bool) {
	if v.log == nil || index > v.index {
		return nil, false
	}
	return v.log.between(index, v.index)
}

// note adds a change to the transaction's. old is nil for a new record, and now is nil for a removed one.
func (t *rawTable) note(w *Writer, key string, old, now any) {
	if w.changes == nil {
		return
	}
	c := Change{Table: t.name, Key: key}
	c.values = make([]IndexValue, 0, len(t.indexes))
	for _, ix := range t.indexes {
		for _, x := range []any{old, now} {
			if x == nil {
				continue
			}
			for _, value := range ix.of(x) {
				c.values = append(c.values, IndexValue{ix.name, value})
			}
		}
	}
	*w.changes = append(*w.changes, loggedChange{w.index, c})
}
