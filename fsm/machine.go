package fsm

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/bbolt"
	bbolterrors "go.etcd.io/bbolt/errors"
)

// Machine is the state machine of one Raft group on this node and implements raft.FSM. It keeps the state in a bbolt
// file.
//
// The file is derived from snapshot and log. It is therefore written without a sync per transaction, and Open decides
// whether its content can be trusted.
type Machine struct {
	cfg     Config
	rebuilt bool

	// mu guards the fields below. Restore takes it to swap db while no View is open.
	mu sync.RWMutex
	db stateDB
	// spoilt is set when a write has met damage. bbolt may then hold the locks of db for ever.
	spoilt  atomic.Bool
	log     changeLog
	damaged chan error // has a buffer of one

	// Compact must not wait for views, so it replaces db under these two and a read lock of mu.
	writing   sync.Mutex   // held while entries are applied; guards behind
	beginning sync.RWMutex // held while a read transaction begins
	behind    *behind      // nil unless the state is being compacted

	// notify guards the fields below.
	notify  sync.Mutex
	applied uint64
	changes changes
	failure error
	failed  chan struct{} // closed when failure is set
}

// Config configures a Machine.
type Config struct {
	Path  string // of the state file
	Class Class
	// BootID is the boot id of the host. If the host has not rebooted since the file was opened, the page cache has
	// survived a kill of the process and the file is complete.
	BootID string
	Log    *slog.Logger
	// Write runs a write to the file. It may run the write again after a failure, because a failed write has changed
	// nothing. Nil runs it once.
	Write func(func() error) error
	// Repair is called when entries cannot be applied because the file is damaged. It must call Rebuild. The entries
	// are applied afterwards. Nil stops the state machine instead.
	Repair func(cause error) error
}

// bbolt maps this much of the state file into memory from the start. While the file is smaller, a commit never has to
// wait for readers in order to map it again. Readers can be slow: a snapshot that is being sent, or a View whose caller
// waits for a proposal. This reserves address space, not memory.
const initialMap = 16 << 30

// Open opens the state file or creates it.
//
// The file is complete if it was closed cleanly or was last opened under the present boot id. If it is not complete, or
// if any record in it is damaged, Open replaces it with an empty one. Rebuilt then returns true, and the caller must
// restore the newest snapshot before it replays the log.
//
// Open returns ErrStateInUse when another process has the file open.
func Open(cfg Config) (*Machine, error) {
	if cfg.Write == nil {
		cfg.Write = func(fn func() error) error { return fn() }
	}
	rebuilt := false
	err := believe(cfg)
	if errors.Is(err, ErrStateCorrupt) {
		cfg.Log.Warn("state file will be rebuilt from snapshot and log", "path", cfg.Path, "cause", err)
		err = os.Remove(cfg.Path)
		rebuilt = true
	}
	if errors.Is(err, os.ErrNotExist) {
		err = nil
		rebuilt = true
	}
	if err == nil {
		err = removeCopies(cfg.Path, restoreSuffix, compactSuffix)
	}
	if err != nil {
		return nil, fmt.Errorf("open state file: %w", err)
	}
	db, applied, err := openState(cfg)
	if err != nil {
		return nil, err
	}
	m := &Machine{
		cfg: cfg, db: db, applied: applied, rebuilt: rebuilt || applied == 0,
		failed: make(chan struct{}), damaged: make(chan error, 1),
	}
	m.log.restart(applied)
	return m, nil
}

// believe returns nil when the state file is whole and its content can be trusted.
func believe(cfg Config) error {
	h, err := checkState(cfg.Path)
	if err != nil {
		return err
	}
	if h.class != cfg.Class {
		return corruptf("it is of class %v", h.class)
	}
	if !h.clean && h.boot != cfg.BootID {
		return corruptf("it was open when the machine went down")
	}
	return nil
}

// Rebuilt reports that the state is empty: the caller must restore the newest snapshot, if there is one.
func (m *Machine) Rebuilt() bool { return m.rebuilt }

// stateDB is an open state file.
type stateDB struct {
	*bbolt.DB
	// tables maps the name of each existing table to the index of the log entry that created it, or to 0.
	tables   *sync.Map
	fillings fillings
}

// learnTables reads the names of the existing tables.
func (db *stateDB) learnTables() error {
	db.tables.Clear()
	return db.View(func(tx *bbolt.Tx) error {
		return tx.ForEach(func(name []byte, _ *bbolt.Bucket) error {
			db.tables.Store(string(name), uint64(0))
			return nil
		})
	})
}

// openState opens a file that believe has accepted, or an empty one, and marks it as open under the present boot id.
func openState(cfg Config) (db stateDB, applied uint64, err error) {
	db.DB, err = bbolt.Open(cfg.Path, 0o600, &bbolt.Options{
		NoSync: true, NoGrowSync: true, NoFreelistSync: true, FreelistType: bbolt.FreelistMapType,
		InitialMmapSize: initialMap, Timeout: time.Second,
	})
	if errors.Is(err, bbolterrors.ErrTimeout) {
		err = ErrStateInUse
	}
	if err != nil {
		return db, 0, fmt.Errorf("open state file %s: %w", cfg.Path, err)
	}
	db.tables, db.fillings = new(sync.Map), fillings{}
	if err := db.learnTables(); err != nil {
		return db, 0, errors.Join(err, db.Close())
	}
	err = updateSynced(db.DB, func(tx *bbolt.Tx) error {
		h, current := header{}, false
		if meta := tx.Bucket(metaBucket); meta != nil {
			h = headerOf(tx)
			current = h.readIndexes(meta.Get(keyIndexes))
		}
		applied = h.applied
		h.class, h.boot, h.clean = cfg.Class, cfg.BootID, false
		if !current {
			if err := buildIndexes(tx, &h, db.tables); err != nil {
				return err
			}
		}
		return h.write(tx)
	})
	if err != nil {
		return db, 0, errors.Join(fmt.Errorf("mark state file %s: %w", cfg.Path, err), db.Close())
	}
	return db, applied, nil
}

// updateSynced runs fn in a transaction and syncs the changed pages before the page that makes them valid. After a
// power failure the file has either the old or the new marks that believe reads, never a mix.
func updateSynced(db *bbolt.DB, fn func(*bbolt.Tx) error) error {
	db.NoSync = false
	defer func() { db.NoSync = true }()
	return transact(db, fn)
}

// transact is db.Update, except that it does not roll back a transaction that has met damage. To roll back, bbolt would
// read every page of the file in a goroutine of its own and panic there. So the transaction is left open with its
// locks, and the file must not be written or closed any more.
func transact(db *bbolt.DB, fn func(*bbolt.Tx) error) (err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer catchCorrupt(&err)
	tx, err := beginWrite(db)
	if err != nil {
		return err
	}
	if err := fn(tx); err != nil {
		return errors.Join(err, tx.Rollback())
	}
	return edit(tx.Commit)
}

func beginWrite(db *bbolt.DB) (*bbolt.Tx, error) {
	defer unreadable()
	return db.Begin(true)
}

// Close syncs the file and marks it as closed cleanly. It waits for Views and snapshots to end.
func (m *Machine) Close() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.spoilt.Load() {
		return m.discard()
	}
	err := m.db.Sync() // must be on disk before the mark
	if err == nil {
		err = updateSynced(m.db.DB, func(tx *bbolt.Tx) error {
			h := headerOf(tx)
			h.clean = true
			return h.write(tx)
		})
	}
	if errors.Is(err, ErrStateCorrupt) {
		return m.discard()
	}
	return errors.Join(err, m.db.Close())
}

// discard removes a damaged file. The next start of the node builds the state again.
func (m *Machine) discard() error {
	if err := os.Remove(m.cfg.Path); !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil
}

// View runs fn with a consistent read of the state. It returns ErrStateCorrupt when it meets a damaged record, or a gap
// between records (see Damaged).
//
// fn must not call View again. If a Restore came between the two calls, it would wait for the first one while the
// second one waits for it.
func (m *Machine) View(fn func(*View) error) (err error) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	defer func() {
		if damage := (corruptState{}); errors.As(err, &damage) {
			m.report(err)
		}
	}()
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer catchCorrupt(&err)
	defer catchMoved(&err)
	floor := m.Applied()
	tx, tables, err := m.begin()
	if err != nil {
		return err
	}
	defer tx.Rollback() //nolint:errcheck // a read-only transaction has nothing to roll back
	v := &View{tx: tx, index: headerOf(tx).applied, tables: tables}
	if m.cfg.Class == Control {
		v.log = &m.log
	}
	if v.index < floor { // bbolt starts from the newer of its first two pages; this one is damaged, so it took the other
		panic(corruptState{fmt.Errorf("the state is of entry %d, %d was applied", v.index, floor)})
	}
	return fn(v)
}

// begin starts a read transaction. When bbolt cannot read its first pages, it panics and keeps its locks, and every
// later read would wait for ever. begin ends the process in that case. The next process builds the state again.
func (m *Machine) begin() (tx *bbolt.Tx, tables *sync.Map, err error) {
	m.beginning.RLock()
	defer m.beginning.RUnlock()
	defer func() {
		if p := recover(); p != nil {
			go panic(fmt.Sprintf("state file %s cannot be read any more: %v", m.cfg.Path, p)) // in a goroutine, so that no caller can recover it
			select {}
		}
	}()
	tx, err = m.db.Begin(false)
	return tx, m.db.tables, err
}

func catchCorrupt(err *error) {
	switch p := recover().(type) {
	case nil:
	case corruptState:
		*err = p
	default:
		panic(p)
	}
}

// Applied returns the index of the last applied entry.
func (m *Machine) Applied() uint64 {
	m.notify.Lock()
	defer m.notify.Unlock()
	return m.applied
}

// Wait returns once the entry at index has been applied.
func (m *Machine) Wait(ctx context.Context, index uint64) error {
	for {
		m.notify.Lock()
		applied, changed, failure := m.applied, m.changes.next(), m.failure
		m.notify.Unlock()
		if failure != nil {
			return failure
		}
		if applied >= index {
			return nil
		}
		select {
		case <-changed:
		case <-m.failed:
		case <-ctx.Done():
			return fmt.Errorf("wait for index %d, at %d: %w", index, applied, ctx.Err())
		}
	}
}

// Failed returns a channel that is closed when an entry could not be applied. No entry is applied after that. The node
// must stop; Failure returns the cause.
func (m *Machine) Failed() <-chan struct{} { return m.failed }

// Failure returns the reason for which Failed is closed.
func (m *Machine) Failure() error {
	m.notify.Lock()
	defer m.notify.Unlock()
	return m.failure
}

func (m *Machine) fail(err error) error {
	m.notify.Lock()
	defer m.notify.Unlock()
	if m.failure == nil {
		m.failure = fmt.Errorf("%v state machine stopped: %w", m.cfg.Class, err)
		close(m.failed)
	}
	return m.failure
}

// advance sets the applied index and wakes those who wait for it or for a change of the written tables. nil means all
// tables.
func (m *Machine) advance(applied uint64, tables map[string]bool) {
	m.notify.Lock()
	defer m.notify.Unlock()
	m.applied = applied
	m.changes.tell(tables)
}
