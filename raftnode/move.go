package raftnode

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"hive/internal/vfs"
)

// An append goes into the journal and into memory. bolt gets the entries later, many in one transaction:
//
//   - when a file of the journal is full, while the other one is written;
//   - when nothing was appended for a while, and at a clean end;
//   - before anything else happens to the log: an entry is cut off, an append does not follow the last entry or is very large.
//
// So the journal only ever has entries that follow those in bolt. bolt notes the last turn of the journal whose entries it
// has, after it has them. If the power fails in between, they are moved again, and nothing else has happened to them.

// keyJournal is the last turn of the journal whose entries bolt has, 8 bytes.
const keyJournal = "Journal"

// moveAfter is how long a log is quiet before its last entries move.
const moveAfter = 5 * time.Second

// moveBytes is how much moves in one transaction: a change of the term waits for it.
const moveBytes = 1 << 20

// young are the entries that are in the journal and not in bolt.
type young struct {
	wake chan struct{} // has room for one: a turn of the journal has begun

	moving sync.Mutex // held while entries move, or leave bolt at the front; guards moved
	moved  uint64     // the value of keyJournal; 0 when there is none yet

	mu      sync.RWMutex // guards what is below
	entries []raft.Log   // sealed, without a gap
	over    uint64       // the last turn that is not written any more
	overAt  uint64       // and the last entry in it
	bolted  uint64       // the last entry in bolt
}

// get reads a sealed entry.
func (y *young) get(index uint64, l *raft.Log) bool {
	y.mu.RLock()
	defer y.mu.RUnlock()
	if len(y.entries) == 0 || index < y.entries[0].Index || index-y.entries[0].Index >= uint64(len(y.entries)) {
		return false
	}
	*l = y.entries[index-y.entries[0].Index]
	return true
}

// last is the index of the last entry, 0 for none.
func (y *young) last() uint64 {
	y.mu.RLock()
	defer y.mu.RUnlock()
	if len(y.entries) == 0 {
		return 0
	}
	return y.entries[len(y.entries)-1].Index
}

func (y *young) add(entries []raft.Log) {
	y.mu.Lock()
	defer y.mu.Unlock()
	y.entries = append(y.entries, entries...)
}

// inBolt is the last entry in bolt.
func (y *young) inBolt() uint64 {
	y.mu.RLock()
	defer y.mu.RUnlock()
	return y.bolted
}

func (y *young) setInBolt(last uint64) {
	y.mu.Lock()
	defer y.mu.Unlock()
	y.bolted = last
}

// end says that a turn, whose last entry is last, is not written any more.
func (y *young) end(turn, last uint64) {
	y.mu.Lock()
	defer y.mu.Unlock()
	y.over, y.overAt = turn, last
}

// ended are the entries of the turns that are over and have not moved, and the last of these turns. moving is held.
func (y *young) ended() (turn uint64, entries []raft.Log, any bool) {
	y.mu.RLock()
	defer y.mu.RUnlock()
	if y.over <= y.moved {
		return 0, nil, false // overAt may have been cut off since
	}
	n := 0
	if len(y.entries) > 0 && y.overAt >= y.entries[0].Index {
		n = int(y.overAt - y.entries[0].Index + 1)
	}
	return y.over, y.entries[:n:n], true
}

// drop lets the first n entries go, which bolt has.
func (y *young) drop(n int) {
	if n == 0 {
		return
	}
	y.mu.Lock()
	defer y.mu.Unlock()
	y.bolted = y.entries[n-1].Index
	y.entries = append([]raft.Log(nil), y.entries[n:]...) // the memory of the first ones is free
}

func (y *young) wakeUp() {
	select {
	case y.wake <- struct{}{}:
	default:
	}
}

// appendJournal appends sealed entries to the journal, unless they have to go to bolt. s.mu is held.
func (s *logStore) appendJournal(sealed []raft.Log) (done bool, err error) {
	size := frameSize(sealed)
	if s.last == 0 || sealed[0].Index != s.last+1 || !s.journal.takes(size) {
		return false, nil
	}
	if !s.armed {
		if err := s.arm(); noRoom(err) {
			return false, nil // bolt may have room in its file
		} else if err != nil {
			return false, fmt.Errorf("create a journal: %w", err)
		}
	}
	if !s.journal.fits(size) {
		if err := s.endTurn(); err != nil {
			return false, err
		}
	}
	begins := s.journal.at == 0
	if err := s.journal.put(sealed); err != nil {
		return false, fmt.Errorf("journal: %w", err)
	}
	s.young.add(sealed)
	if begins {
		s.young.wakeUp()
	}
	return true, nil
}

// arm makes the directory one with a journal.
func (s *logStore) arm() error {
	if err := s.journal.open(true); err != nil {
		return err
	}
	s.young.moving.Lock()
	defer s.young.moving.Unlock()
	if s.young.moved == 0 {
		var random [8]byte
		if _, err := rand.Read(random[:]); err != nil {
			return err
		}
		first := binary.BigEndian.Uint64(random[:])>>2 | 1
		if err := s.noteMoved(first); err != nil {
			return err
		}
		s.journal.turn = first + 1
	}
	if err := s.announce(logForm{journal: true, packs: s.bolt.on.Load()}); err != nil {
		return err
	}
	s.armed = true
	return nil
}

// noteMoved notes that bolt has the entries of turn, and all before. moving is held.
func (s *logStore) noteMoved(turn uint64) error {
	err := s.writeValue([]byte(keyJournal), binary.BigEndian.AppendUint64(nil, turn))
	if err == nil {
		s.young.moved = turn
	}
	return err
}

// appendBolt appends sealed entries to bolt. Where they leave a gap, a snapshot covers what stands before it. s.mu is held.
func (s *logStore) appendBolt(sealed []raft.Log) error {
	if err := s.moveAll(); err != nil {
		return err
	}
	if s.last != 0 && sealed[0].Index > s.last+1 {
		if err := s.bolt.DeleteRange(0, s.last); err != nil {
			return fmt.Errorf("remove entries before a snapshot: %w", err)
		}
		s.last = 0
		s.young.setInBolt(0)
	}
	if err := s.bolt.StoreLogs(pointers(sealed)); err != nil {
		return err
	}
	s.young.setInBolt(sealed[len(sealed)-1].Index)
	return nil
}

func pointers(logs []raft.Log) []*raft.Log {
	out := make([]*raft.Log, len(logs))
	for i := range logs {
		out[i] = &logs[i]
	}
	return out
}

// endTurn begins the journal's next turn. It takes the file of the turn before the present one, whose entries move first if
// they have not yet. s.mu is held.
func (s *logStore) endTurn() error {
	if err := s.move(); err != nil {
		return err
	}
	s.young.end(s.journal.turn, s.last)
	s.journal.begin()
	return nil
}

// moveAll leaves nothing in the journal, not even an append that has failed: it must not come back behind what follows now.
// s.mu is held.
func (s *logStore) moveAll() error {
	if s.journal.begun {
		if err := s.endTurn(); err != nil {
			return err
		}
	}
	return s.move()
}

// move writes the entries of the turns that are over to bolt. After an error it may be called again.
func (s *logStore) move() error {
	s.young.moving.Lock()
	defer s.young.moving.Unlock()
	turn, entries, any := s.young.ended()
	if !any {
		return nil
	}
	for left := entries; len(left) > 0; {
		n, size := 0, 0
		for ; n < len(left) && (n == 0 || size < moveBytes); n++ {
			size += len(left[n].Data) + entryHead
			l := left[n]
			if err := unseal(l.Index, &l); err != nil {
				return fmt.Errorf("in memory: %w", err)
			}
		}
		if err := s.bolt.StoreLogs(pointers(left[:n])); err != nil {
			return fmt.Errorf("move entries out of the journal: %w", err)
		}
		left = left[n:]
	}
	if err := s.noteMoved(turn); err != nil {
		return fmt.Errorf("move entries out of the journal: %w", err)
	}
	s.young.drop(len(entries))
	return nil
}

// deleteMoved removes entries that are in bolt, but not the last one.
func (s *logStore) deleteMoved(low, high uint64) error {
	s.young.moving.Lock()
	defer s.young.moving.Unlock()
	return s.bolt.DeleteRange(low, high)
}

// keepMoving moves entries when a turn is over, or the log is quiet, until ctx ends.
func (s *logStore) keepMoving(ctx context.Context) {
	var look <-chan time.Time // nil while nothing is in the journal
	var seen uint64           // the last entry when it was looked at
	for {
		quiet := false
		select {
		case <-s.young.wake:
		case <-look:
			quiet = true
		case <-ctx.Done():
			return
		}
		err := s.disk.writeBehind(func() error {
			if quiet {
				if err := s.endQuietTurn(seen); err != nil {
					return err
				}
			}
			return s.move()
		})
		if err != nil {
			if !noRoom(err) { // without room it was tried until the group has ended, and the journal keeps the entries
				s.fail(fmt.Errorf("raft log: %w", err))
			}
			return
		}
		s.mu.Lock()
		seen, look = s.last, nil
		if s.journal.begun {
			look = time.After(moveAfter)
		}
		s.mu.Unlock()
	}
}

// endQuietTurn ends the turn when the last entry is still the one that was seen.
func (s *logStore) endQuietTurn(seen uint64) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.journal.begun || s.last != seen {
		return nil
	}
	return s.endTurn()
}

// openJournal reads what the journal has, behind the last entry of bolt, which is s.last.
func (s *logStore) openJournal() error {
	err := s.journal.open(false)
	if vfs.IsNotExist(err) {
		return fmt.Errorf("%w: %w", ErrLogMissing, err)
	}
	if err != nil {
		return err
	}
	if s.young.moved == 0 {
		return fmt.Errorf("%w: it has no record of its journal", ErrLogCorrupt)
	}
	r, err := s.journal.recover(s.young.moved)
	if err != nil {
		return fmt.Errorf("journal: %w", err)
	}
	for len(r.entries) > 0 && r.entries[0].Index <= s.last { // they were being moved
		r.entries = r.entries[1:]
	}
	last := s.last
	if n := len(r.entries); n > 0 && r.entries[0].Index == s.last+1 && s.last > 0 {
		last = r.entries[n-1].Index
	} else if n > 0 {
		return fmt.Errorf("%w: it ends at entry %d, but the journal starts at %d", ErrLogCorrupt, s.last, r.entries[0].Index)
	}
	if r.synced > last {
		return fmt.Errorf("%w: entries %d to %d of the journal cannot be read", ErrLogCorrupt, last+1, r.synced)
	}
	s.armed = true
	s.young.add(r.entries)
	s.young.end(s.young.moved+1, last)
	s.last = last
	s.young.wakeUp()
	return nil
}

// loadMoved reads which turns of the journal bolt has.
func (s *logStore) loadMoved() error {
	value, err := s.readValue([]byte(keyJournal))
	if errors.Is(err, raftboltdb.ErrKeyNotFound) {
		return nil // a directory without a journal so far
	}
	if err != nil {
		return err
	}
	s.young.moved, err = decodeUint64([]byte(keyJournal), value)
	s.journal.turn = s.young.moved + 1
	return err
}

// close moves what is left and closes the files. Without room for that the entries stay in the journal.
func (s *logStore) close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	err := s.moveAll()
	if err == nil && s.armed {
		err = s.announce(logForm{packs: s.bolt.on.Load()})
	}
	if noRoom(err) {
		err = nil
	}
	return errors.Join(err, s.release())
}

// release closes the files as they are.
func (s *logStore) release() error { return errors.Join(s.journal.close(), s.bolt.Close()) }
