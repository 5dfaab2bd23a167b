package raftnode

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/hashicorp/raft"
)

// Position is where a group's log ends.
type Position struct {
	Term  uint64 `json:"term"`
	Index uint64 `json:"index"`
}

// Before reports whether a log that ends at p lacks entries of one that ends at other. Raft's voters compare logs like this.
func (p Position) Before(other Position) bool { return mark(p).before(mark(other)) }

// Suffixes of directories that are not a group's yet: one that is being made, and a whole one that is to take the place of another.
const (
	dirNew  = ".new"
	dirNext = ".next"
)

// Found makes the directory of a group that begins with a state, which WriteState has written. cfg.Node is its only member, and its
// log goes on behind end, or behind the state if that is later. The directory is there whole or not at all.
func Found(cfg Config, state io.Reader, end Position) (err error) {
	final := cfg.Dir
	if _, err := os.Lstat(final); !errors.Is(err, os.ErrNotExist) {
		return errors.Join(fmt.Errorf("raft group %s: %s already exists", cfg.Group, final), err)
	}
	cfg.Dir = final + dirNew
	if err := os.RemoveAll(cfg.Dir); err != nil { // of an interrupted attempt
		return err
	}
	defer func() {
		if err != nil {
			err = errors.Join(fmt.Errorf("raft group %s: %w", cfg.Group, err), os.RemoveAll(cfg.Dir))
		}
	}()
	source := bufio.NewReader(state)
	head, err := source.Peek(stateHead)
	if err != nil {
		return fmt.Errorf("the saved state: %w", err)
	}
	end = Position{max(end.Term, 1), max(end.Index, stateIndex(head), 1)}
	if err := storeState(&cfg, source, end); err != nil {
		return err
	}
	g, err := Open(cfg)
	if err != nil {
		return err
	}
	err = g.store.contain(func() error { return g.store.setUint64([]byte(keyCurrentTerm), end.Term) })
	if err := errors.Join(err, g.Close()); err != nil {
		return err
	}
	return moveDir(cfg.Dir, final)
}

// storeState makes a state the snapshot with which the group begins.
func storeState(cfg *Config, state io.Reader, end Position) error {
	cfg.defaults()
	if err := os.MkdirAll(cfg.Dir, 0o700); err != nil {
		return err
	}
	snaps, err := raft.NewFileSnapshotStoreWithLogger(cfg.Dir, cfg.Snapshots.Retain, newHclog(cfg.Log))
	if err != nil {
		return err
	}
	self := raft.Configuration{Servers: []raft.Server{{ID: raft.ServerID(cfg.Node), Address: raft.ServerAddress(cfg.Node), Suffrage: raft.Voter}}}
	sink, err := snaps.Create(raft.SnapshotVersionMax, end.Index, end.Term, self, end.Index, noPeers{})
	if err != nil {
		return err
	}
	if _, err := io.Copy(sink, state); err != nil {
		return errors.Join(err, sink.Cancel())
	}
	return sink.Close()
}

// moveDir renames a directory, for good once it returns.
func moveDir(from, to string) error {
	if err := os.Rename(from, to); err != nil {
		return err
	}
	return syncDir(to + "/..")
}

// Refound makes this node the only member of a group that has lost its quorum. The state then has every entry of this node's log,
// also those that were never committed: which of them were cannot be known without the others. The group must not run. Its old
// directory is kept, and returned. An interrupted call is repeated.
func Refound(cfg Config) (kept string, err error) {
	next := cfg
	next.Dir += dirNext
	if _, err := os.Lstat(cfg.Dir); errors.Is(err, os.ErrNotExist) { // it was interrupted between the last two steps
		return "", moveDir(next.Dir, cfg.Dir)
	}
	if err := os.RemoveAll(next.Dir); err != nil {
		return "", err
	}
	g, err := Open(cfg)
	if err != nil {
		return "", err
	}
	if err := errors.Join(g.refoundIn(next), g.Close()); err != nil {
		return "", err
	}
	if kept, err = SetAside(cfg.Dir); err != nil {
		return "", err
	}
	return kept, moveDir(next.Dir, cfg.Dir)
}

// SetAside moves a group's directory away, so that the node can join the group again. It returns the new name, or "" if an interrupted
// call has moved the directory already.
func SetAside(dir string) (kept string, err error) {
	if _, err := os.Lstat(dir); errors.Is(err, os.ErrNotExist) {
		return "", nil
	}
	kept = dir + ".before-" + time.Now().UTC().Format("20060102T150405.000")
	return kept, moveDir(dir, kept)
}

func (g *Group) refoundIn(cfg Config) error {
	end, err := g.catchUp()
	if err != nil {
		return err
	}
	r, w := io.Pipe()
	go func() { w.CloseWithError(g.WriteState(w)) }() //nolint:errcheck // it always returns nil
	err = Found(cfg, r, Position{end.Term + 1, end.Index})
	return errors.Join(err, r.Close())
}

// catchUp applies all of the log, and returns where it ends.
func (g *Group) catchUp() (Position, error) {
	base, _, _, err := g.newestSnapshot()
	if err != nil {
		return Position{}, err
	}
	end := Position{g.store.terms.term.Load(), max(g.store.last, base.Index)}
	for next := max(g.machine.Applied(), base.Index) + 1; next <= g.store.last; {
		var entries []*raft.Log
		for ; next <= g.store.last && len(entries) < maxBatch; next++ {
			entry := new(raft.Log)
			if err := g.store.readLog(next, entry); err != nil {
				return end, fmt.Errorf("entry %d: %w", next, err)
			}
			entries = append(entries, entry)
		}
		g.applier.applying.Lock()
		g.applier.apply(entries)
		g.applier.applying.Unlock()
		if err := g.machine.Failure(); err != nil {
			return end, err
		}
	}
	return end, nil
}

// WriteState writes the state as it is now, in the form that Found reads.
func (g *Group) WriteState(w io.Writer) error {
	s, err := g.applier.Snapshot()
	if err != nil {
		return err
	}
	defer s.Release()
	return s.Persist(plainSink{w})
}

// plainSink has a snapshot written elsewhere than among the group's own.
type plainSink struct{ io.Writer }

func (plainSink) ID() string    { return "" }
func (plainSink) Cancel() error { return nil }
func (plainSink) Close() error  { return nil }

// LogEnd returns where this node's log ends.
func (g *Group) LogEnd() (Position, error) {
	last, err := g.store.LastIndex()
	if err != nil {
		return Position{}, err
	}
	if last > 0 {
		var entry raft.Log
		err := g.store.readLog(last, &entry)
		return Position{entry.Term, last}, err
	}
	all, err := g.snaps.List()
	if err != nil || len(all) == 0 {
		return Position{}, err
	}
	return Position{all[0].Term, all[0].Index}, nil
}

var _ raft.SnapshotSink = plainSink{}
