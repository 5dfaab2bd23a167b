// Package fsmtest offers a Raft group with a single member for unit tests. It has a real state machine and applies
// commands at once. It is never in the binary.
package fsmtest

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"io"
	"log/slog"
	"path/filepath"
	"sync"
	"testing"

	"github.com/hashicorp/raft"

	"hive/fsm"
)

// Group is a Raft group without Raft: it applies every accepted command at once.
type Group struct {
	*fsm.Machine

	mu   sync.Mutex // guards next and orders proposals
	next uint64
}

// New returns an empty group of the given class. It is closed when the test ends.
func New(t testing.TB, class fsm.Class) *Group {
	t.Helper()
	m, err := fsm.Open(fsm.Config{
		Path: filepath.Join(t.TempDir(), "state.db"), Class: class, BootID: "test",
		Log: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := m.Close(); err != nil {
			t.Error(err)
		}
	})
	return &Group{Machine: m}
}

// Propose applies cmd and returns the error of its Check. The command is encoded and decoded as in a log.
func (g *Group) Propose(ctx context.Context, cmd fsm.Command) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	entry, err := fsm.EncodeEntry(cmd, fsm.OriginOf(ctx))
	if err != nil {
		return err
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.next++
	switch answer := g.Apply(&raft.Log{Index: g.next, Type: raft.LogCommand, Data: entry}).(type) {
	case nil:
		return nil
	case error:
		return answer
	default:
		panic("fsm answers nil or an error")
	}
}

// ReadIndex returns at once, because the local state is always current.
func (g *Group) ReadIndex(ctx context.Context) error { return ctx.Err() }

// Keep keeps the present state and returns a function that restores it, as often as a test needs it. The group then
// goes on like a node that was behind and got a snapshot from its leader, because a state never goes back to an older
// index: restore gives the snapshot the next one.
func (g *Group) Keep(t testing.TB) (restore func()) {
	t.Helper()
	snap, err := g.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	defer snap.Release()
	var kept memorySink
	if err := snap.Persist(&kept); err != nil {
		t.Fatal(err)
	}
	return func() {
		t.Helper()
		g.mu.Lock()
		defer g.mu.Unlock()
		g.next++
		state := bytes.Clone(kept.Bytes())
		content, sum := state[:len(state)-sha256.Size], state[len(state)-sha256.Size:]
		binary.BigEndian.PutUint64(content[snapshotIndex:], g.next)
		now := sha256.Sum256(content)
		copy(sum, now[:])
		if err := g.Restore(io.NopCloser(bytes.NewReader(state))); err != nil {
			t.Fatal(err)
		}
	}
}

// snapshotIndex is where a snapshot has its applied index. Its last bytes are the SHA-256 of all before (fsm/snapshot.go).
const snapshotIndex = len("HIVESNAP") + 2

// memorySink keeps a snapshot in memory.
type memorySink struct{ bytes.Buffer }

func (*memorySink) ID() string    { return "memory" }
func (*memorySink) Cancel() error { return nil }
func (*memorySink) Close() error  { return nil }
