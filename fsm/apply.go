package fsm

import (
	"errors"
	"fmt"
	"sync"

	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"
)

// Apply applies a single entry.
func (m *Machine) Apply(entry *raft.Log) any { return m.ApplyBatch([]*raft.Log{entry})[0] }

// ApplyBatch applies committed entries, usually in one transaction. It returns one answer per entry: nil, or the error
// of the command's Check. Entries that were applied before are skipped.
//
// An entry that this version does not understand stops the state machine. The entries before it are applied and those
// after it are not, so the state does not depend on how entries were batched.
func (m *Machine) ApplyBatch(entries []*raft.Log) []any {
	answers := make([]any, len(entries))
	for next := 0; next < len(entries); {
		done, err := m.applySome(entries[next:], answers[next:])
		if errors.Is(err, ErrStateCorrupt) && m.cfg.Repair != nil {
			clear(answers[next:])
			if err = m.cfg.Repair(err); err == nil {
				done, err = m.applySome(entries[next:], answers[next:])
			}
		}
		if next += done; err != nil {
			for err = m.fail(err); next < len(answers); next++ {
				answers[next] = err
			}
		}
	}
	return answers
}

// maxWrites is the number of written records after which a transaction takes no further entry. bbolt splits and frees
// pages only at the commit, so adjacent writes cost the square of their number, as when a replica catches up on a split.
const maxWrites = 2048

// applySome applies the first entries in one transaction. It returns their number, and an error if no more can follow.
func (m *Machine) applySome(entries []*raft.Log, answers []any) (done int, err error) {
	if err := m.Failure(); err != nil {
		return 0, err
	}
	m.mu.RLock()
	defer m.mu.RUnlock()
	m.writing.Lock()
	defer m.writing.Unlock()
	b := batch{class: m.cfg.Class, entries: entries, answers: answers, log: &m.log}
	before := m.Applied()
	for again := true; again; {
		err = m.cfg.Write(func() (err error) {
			again, err = b.commit(&m.db)
			return err
		})
		if errors.Is(err, ErrStateCorrupt) {
			m.spoilt.Store(true)
		}
		if err != nil {
			return 0, err
		}
	}
	m.behind.add(entries[:b.done])
	if b.header.applied > before {
		m.advance(b.header.applied, b.written)
	}
	return b.done, b.stop
}

// batch is a series of entries that are applied in one transaction.
type batch struct {
	class    Class
	tables   *sync.Map // of the stateDB
	fillings fillings  // of the stateDB
	entries  []*raft.Log
	answers  []any
	unfit    map[uint64]error // entries that write what no table can hold or the group does not own, by index
	header   header
	done     int
	writes   int             // of records
	stop     error           // the reason for which entries[done] and the following ones are not applied
	written  map[string]bool // tables
	log      *changeLog
	changes  []loggedChange
}

// errAgain rolls back a transaction that has to be repeated without an unfit entry.
var errAgain = errors.New("apply the batch again")

// commit applies the batch in one transaction. It returns again when an entry turned out to be unfit after it had
// written a part of its changes. Nothing is committed then, and the next attempt refuses that entry.
func (b *batch) commit(db *stateDB) (again bool, err error) {
	b.tables, b.fillings = db.tables, db.fillings
	err = transact(db.DB, b.apply)
	if errors.Is(err, errAgain) {
		return true, db.learnTables() // forget the tables that the transaction had created
	}
	return false, err
}

func (b *batch) apply(tx *bbolt.Tx) error {
	b.header, b.done, b.stop, b.written, b.changes = headerOf(tx), 0, nil, map[string]bool{}, nil
	b.writes = 0
	for i, entry := range b.entries {
		if b.writes >= maxWrites {
			break
		}
		refusal, err := b.applyOne(tx, entry)
		if errors.Is(err, errAgain) {
			return err
		}
		if err != nil {
			b.stop = fmt.Errorf("entry %d: %w", entry.Index, err)
			break
		}
		if refusal != nil {
			b.answers[i] = refusal
		}
		b.header.applied = max(b.header.applied, entry.Index)
		b.done++
	}
	b.log.add(b.changes) // before the commit, so that no view is ahead of the log
	return edit(func() error { return b.header.write(tx) })
}

func (b *batch) applyOne(tx *bbolt.Tx, entry *raft.Log) (refusal, failure error) {
	if entry.Index <= b.header.applied || entry.Type != raft.LogCommand {
		return nil, nil
	}
	if unfit := b.unfit[entry.Index]; unfit != nil {
		return unfit, nil
	}
	cmd, origin, err := decodeEntry(b.class, entry.Data)
	if err != nil {
		return nil, err
	}
	view := View{tx: tx, index: entry.Index, tables: b.tables}
	if !entry.AppendedAt.IsZero() {
		view.time = entry.AppendedAt.UnixMilli()
	}
	if err := check(cmd, &view); err != nil {
		return err, nil
	}
	w := &Writer{View: view, header: &b.header, origin: origin, written: b.written, fillings: b.fillings}
	if b.class == Control {
		w.changes = &b.changes
	}
	return nil, b.record(cmd, w)
}

func check(cmd Command, v *View) (err error) {
	defer catchMoved(&err)
	return cmd.Check(v)
}

func (b *batch) record(cmd Command, w *Writer) (err error) {
	refuse := func(refusal error) {
		if b.unfit == nil {
			b.unfit = map[uint64]error{}
		}
		b.unfit[w.index], err = refusal, errAgain
	}
	defer func() {
		switch p := recover().(type) {
		case nil:
		case unfitKey:
			refuse(p.err)
		case movedKey:
			refuse(errKeyMoved())
		default:
			panic(p)
		}
	}()
	cmd.Record(w)
	w.openCall()
	b.writes += w.writes
	return nil
}
