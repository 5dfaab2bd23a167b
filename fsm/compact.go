package fsm

import (
	"context"
	"errors"
	"io"
	"os"
	"sync"
	"time"

	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"
)

// bbolt reuses free pages but never returns them to the file system. Compact copies the state to a new file while reads and
// writes continue, repeats there the entries that were applied meanwhile, and puts the copy in the file's place.

// Suffixes of the files that are to replace a state file.
const (
	restoreSuffix = ".restore"
	compactSuffix = ".compact"
)

const (
	// maxBehind is the size of the entries at which a copy is given up because it cannot keep up.
	maxBehind = 256 << 20
	// lastRound is the number of entries that may be repeated while further ones wait.
	lastRound = 256
)

// errOvertaken ends a compaction that can be tried again later.
var errOvertaken = errors.New("the state was replaced, or changes faster than it can be copied")

// behind has the entries that a copy lacks. Machine.writing guards it.
type behind struct {
	entries []*raft.Log
	bytes   int
}

func (b *behind) add(entries []*raft.Log) {
	if b == nil {
		return
	}
	for _, e := range entries {
		if b.bytes += len(e.Data); b.bytes <= maxBehind {
			b.entries = append(b.entries, new(*e))
		}
	}
}

// Size returns the bytes of the state file's pages that are in use, and of those that are free.
func (m *Machine) Size() (used, free int64, err error) {
	err = m.View(func(v *View) error {
		stats := v.tx.DB().Stats()
		free = int64(stats.FreePageN+stats.PendingPageN) * int64(os.Getpagesize())
		used = max(v.tx.Size()-free, 0)
		return nil
	})
	return used, free, err
}

// Compact returns the state file's free pages to the file system. It needs space for the pages in use. After an error, the
// state is as before. Calls must not overlap with each other or with Close.
func (m *Machine) Compact(ctx context.Context) error {
	m.trackEntries(new(behind))
	defer m.trackEntries(nil)
	cfg := Config{Path: m.cfg.Path + compactSuffix, Class: m.cfg.Class, BootID: m.cfg.BootID, Log: m.cfg.Log}
	fresh, err := Open(cfg)
	if err != nil {
		return errors.Join(err, removeCopies(m.cfg.Path, compactSuffix))
	}
	old, err := m.copyTo(ctx, fresh)
	for done := false; err == nil && !done; {
		if err = ctx.Err(); err == nil {
			done, err = m.catchUp(fresh, old)
		}
	}
	if err != nil {
		return errors.Join(err, fresh.Close(), removeCopies(m.cfg.Path, compactSuffix))
	}
	go closeWhenIdle(old)
	return nil
}

func (m *Machine) trackEntries(b *behind) {
	m.writing.Lock()
	defer m.writing.Unlock()
	m.behind = b
}

// copyTo fills an empty Machine through a snapshot, which verifies every record. It returns the file that it has read.
func (m *Machine) copyTo(ctx context.Context, fresh *Machine) (*bbolt.DB, error) {
	state, err := m.Copy()
	if err != nil {
		return nil, err
	}
	defer state.Close()
	r, w := io.Pipe()
	defer context.AfterFunc(ctx, func() { w.CloseWithError(ctx.Err()) })()
	var writer sync.WaitGroup
	defer writer.Wait()
	writer.Go(func() { w.CloseWithError(state.Write(w)) })
	return state.from.tx.DB(), fresh.Restore(r)
}

// catchUp applies to the copy what it lacks. If that was little, it also switches to the copy, and reports so.
func (m *Machine) catchUp(fresh *Machine, old *bbolt.DB) (switched bool, err error) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	m.writing.Lock()
	resume := sync.OnceFunc(m.writing.Unlock)
	defer resume()
	lacks := *m.behind
	if *m.behind = (behind{}); lacks.bytes > maxBehind || m.db.DB != old || m.spoilt.Load() {
		return false, errOvertaken
	}
	last := len(lacks.entries) <= lastRound
	if !last {
		resume()
	}
	fresh.ApplyBatch(lacks.entries) // the answers are refusals, which were given the first time too
	if err := fresh.Failure(); err != nil || !last {
		return false, err
	}
	if fresh.Applied() != m.Applied() {
		return false, errOvertaken
	}
	// Both files are marked as open, so the state is rebuilt whichever of them a loss of power leaves.
	if err := os.Rename(fresh.cfg.Path, m.cfg.Path); err != nil {
		return false, err
	}
	m.beginning.Lock()
	defer m.beginning.Unlock()
	m.db = fresh.db
	return true, nil
}

// closeWhenIdle closes a replaced file. bbolt's Close would wait too, but would make all readers wait for the slowest.
func closeWhenIdle(db *bbolt.DB) {
	for db.Stats().OpenTxN > 0 {
		time.Sleep(100 * time.Millisecond)
	}
	db.Close() //nolint:errcheck // it has been unlinked
}

// removeCopies removes what an interrupted restore or compaction has left.
func removeCopies(path string, suffixes ...string) (err error) {
	for _, suffix := range suffixes {
		err = errors.Join(err, os.RemoveAll(path+suffix), os.RemoveAll(path+suffix+restoreSuffix))
	}
	return err
}
