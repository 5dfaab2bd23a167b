package raftnode

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// held are committed entries that a follower has not applied yet because nobody waits for them there. A transaction for many
// entries costs little more than one for a single entry.
//
// An entry is applied at once when this node proposed it, when it may have been appended by this node as the leader (raft then
// waits for the answer), or when anybody waits for an index. Who reads the state without waiting for an index cannot tell an
// entry that is held back from one that has not arrived yet.
type held struct {
	// patience is how long entries are held back; 0 holds none.
	patience time.Duration

	entries []*raft.Log // guarded by applier.applying
	timer   *time.Timer // runs while there are entries; guarded by applier.applying

	some    atomic.Bool   // there are entries
	waiting atomic.Int64  // how many wait for an index
	led     atomic.Uint64 // the latest term in which this node may have appended entries as the leader
}

const (
	// applyWithin is for how long the followers of an index group may hold entries back, and for how long its leader may keep a
	// commit from them.
	applyWithin = 25 * time.Millisecond
	// maxHeld is how many entries are held back at most.
	maxHeld = 4 * maxBatch
)

// leads says that this node may append entries in term.
func (a *applier) leads(term uint64) {
	for {
		led := a.held.led.Load()
		if led >= term || a.held.led.CompareAndSwap(led, term) {
			return
		}
	}
}

// hold holds entries back, if that is allowed. applying is held.
func (a *applier) hold(entries []*raft.Log) bool {
	h := &a.held
	if h.patience == 0 || entries[0].Term <= h.led.Load() || h.waiting.Load() > 0 || len(h.entries)+len(entries) > maxHeld || a.proposed(entries) {
		return false
	}
	if len(h.entries) == 0 {
		h.timer = time.AfterFunc(h.patience, a.flush)
	}
	h.entries = append(h.entries, entries...)
	h.some.Store(true)
	if h.waiting.Load() > 0 { // somebody who came meanwhile may have seen none
		go a.flush()
	}
	return true
}

// proposed tells whether anybody here waits for the answer to one of entries.
func (a *applier) proposed(entries []*raft.Log) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(a.pending) == 0 {
		return false
	}
	for _, entry := range entries {
		if id, _, err := decodeTag(entry.Extensions); err == nil && a.pending[id] != nil {
			return true
		}
	}
	return false
}

// take answers what is held back, to be applied now. applying is held.
func (h *held) take() []*raft.Log {
	if len(h.entries) == 0 {
		return nil
	}
	h.timer.Stop()
	out := h.entries
	h.entries = nil
	h.some.Store(false)
	return out
}

// flush applies what is held back.
func (a *applier) flush() {
	a.applying.Lock()
	defer a.applying.Unlock()
	if entries := a.held.take(); len(entries) > 0 {
		a.apply(entries)
	}
}

// hurry has entries applied as they come until the function that it answers is called. It never waits for the disk.
func (a *applier) hurry() (end func()) {
	a.held.waiting.Add(1)
	if a.held.some.Load() {
		go a.flush()
	}
	return func() { a.held.waiting.Add(-1) }
}

// reach returns once the state contains the entry at index.
func (a *applier) reach(ctx context.Context, index uint64) error {
	if a.machine.Applied() < index {
		defer a.hurry()()
	}
	return a.machine.Wait(ctx, index)
}
