package raftnode

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"hive/internal/vfs"
)

// ram is a boltStore whose every operation is durable at once, as a transaction is.
type ram struct {
	logs   map[uint64]raft.Log
	conf   map[string][]byte
	before func() // called before each change
}

func (r *ram) bounds() (first, last uint64) {
	if len(r.logs) == 0 {
		return 0, 0
	}
	keys := slices.Sorted(maps.Keys(r.logs))
	return keys[0], keys[len(keys)-1]
}

func (r *ram) FirstIndex() (uint64, error) { first, _ := r.bounds(); return first, nil }
func (r *ram) LastIndex() (uint64, error)  { _, last := r.bounds(); return last, nil }
func (r *ram) StoreLog(l *raft.Log) error  { return r.StoreLogs([]*raft.Log{l}) }
func (r *ram) Close() error                { return nil }

func (r *ram) GetLog(index uint64, l *raft.Log) error {
	have, ok := r.logs[index]
	if !ok {
		return raft.ErrLogNotFound
	}
	*l = have
	return nil
}

func (r *ram) StoreLogs(logs []*raft.Log) error {
	r.before()
	for _, l := range logs {
		r.logs[l.Index] = *l
	}
	return nil
}

func (r *ram) DeleteRange(low, high uint64) error {
	r.before()
	maps.DeleteFunc(r.logs, func(index uint64, _ raft.Log) bool { return low <= index && index <= high })
	return nil
}

func (r *ram) Set(key, value []byte) error {
	r.before()
	r.conf[string(key)] = value
	return nil
}

func (r *ram) Get(key []byte) ([]byte, error) {
	value, ok := r.conf[string(key)]
	if !ok {
		return nil, raftboltdb.ErrKeyNotFound
	}
	return value, nil
}

// plate is all that a log has on its disk.
type plate struct {
	bolt    *ram
	fs      *vfs.Mem
	journal bool // of the marker
	packs   bool // of the marker
	// upgraded allows packs.
	upgraded bool
	full     int // how many syncs of the journal find no room
}

func newPlate() *plate {
	return &plate{bolt: &ram{logs: map[uint64]raft.Log{}, conf: map[string][]byte{}}, fs: vfs.NewMem(1 << 30)}
}

// crash is the plate after a loss of power, or after the end of the process when torn is nil and kill is set.
func (p *plate) crash(torn *rand.Rand) *plate {
	return &plate{
		bolt: &ram{logs: maps.Clone(p.bolt.logs), conf: maps.Clone(p.bolt.conf)}, fs: p.fs.CrashClone(torn), journal: p.journal,
		packs: p.packs, upgraded: p.upgraded,
	}
}

// open opens the log. before is called before each change of the plate.
func (p *plate) open(before func()) (*logStore, error) {
	p.bolt.before = before
	s := newLogStore(p.bolt, vfs.Hooked(p.fs, func(op vfs.Op) error {
		if op.Name != "read" && op.Name != "open" {
			before()
		}
		if op.Name == "datasync" && p.full > 0 {
			p.full--
			return vfs.ErrNoSpace
		}
		return nil
	}), ".")
	s.journal.limit = 16 * journalBlock
	s.disk = newDisk(time.Hour, func(error) {})
	s.announce = func(form logForm) error {
		before()
		p.journal, p.packs = form.journal, form.packs
		return nil
	}
	s.upgraded = func() bool { return p.upgraded }
	return s, s.load(p.journal)
}

// inBolt is the log without the journal. Without packs it is read as the first release does: one entry from each record.
func (p *plate) inBolt(t *testing.T) (out []raft.Log) {
	t.Helper()
	for _, index := range slices.Sorted(maps.Keys(p.bolt.logs)) {
		record := p.bolt.logs[index]
		entries := []raft.Log{record}
		if p.packs {
			var err error
			if entries, err = unpack(&record); err != nil {
				t.Fatal(err)
			}
		}
		for i, l := range entries {
			if err := unseal(index+uint64(i), &l); err != nil {
				t.Fatal(err)
			}
			out = append(out, l)
		}
	}
	return out
}

// content is the log as raft reads it.
func content(t *testing.T, s *logStore) (out []raft.Log) {
	t.Helper()
	first, err := s.FirstIndex()
	if err != nil {
		t.Fatal(err)
	}
	last, err := s.LastIndex()
	if err != nil {
		t.Fatal(err)
	}
	for i := first; i <= last && first > 0; i++ {
		var l raft.Log
		if err := s.readLog(i, &l); err != nil {
			t.Fatalf("entry %d of %d to %d: %v", i, first, last, err)
		}
		out = append(out, l)
	}
	return out
}

func sameLog(a, b []raft.Log) bool {
	return slices.EqualFunc(a, b, func(x, y raft.Log) bool {
		return x.Index == y.Index && x.Term == y.Term && x.Type == y.Type && bytes.Equal(x.Data, y.Data) &&
			bytes.Equal(x.Extensions, y.Extensions) && x.AppendedAt.Equal(y.AppendedAt)
	})
}

// change is what raft does to a log: the log before and after it, and in between, where that may be seen after a crash.
type change struct {
	run     func(*logStore) error
	results [][]raft.Log
}

// draw chooses something that raft, or the group, might do with a log that has have.
func draw(r *rand.Rand, have []raft.Log, term uint64) change {
	next := uint64(1)
	if len(have) > 0 {
		next = have[len(have)-1].Index + 1
	}
	batch := func(from uint64, size int) (refs []*raft.Log, plain []raft.Log) {
		for i := range 1 + r.IntN(5) {
			l := raft.Log{Index: from + uint64(i), Term: term, Data: make([]byte, r.IntN(size)), Extensions: []byte{byte(i)}}
			for j := range l.Data {
				l.Data[j] = byte(r.Uint32())
			}
			if r.IntN(3) > 0 {
				l.AppendedAt = time.Unix(int64(r.Uint32()), int64(r.IntN(1e9)))
			}
			refs, plain = append(refs, &l), append(plain, l)
		}
		return refs, plain
	}
	appends := func(from uint64, size int, kept []raft.Log, between ...[]raft.Log) change {
		refs, plain := batch(from, size)
		return change{func(s *logStore) error { return s.append(refs) }, append(between, slices.Concat(kept, plain))}
	}
	locked := func(fn func(*logStore) error) change {
		return change{func(s *logStore) error {
			s.mu.Lock()
			defer s.mu.Unlock()
			return fn(s)
		}, [][]raft.Log{have}}
	}
	switch n := r.IntN(40); {
	case n == 0 && len(have) > 0: // behind a snapshot
		return appends(next+3, 900, nil, nil)
	case n == 1:
		return appends(next, 9000, have) // too large for the journal, some of them
	case n <= 3 && len(have) > 1: // a later leader has something else
		keep := r.IntN(len(have))
		return change{func(s *logStore) error { return s.deleteRange(have[keep].Index, next-1) }, [][]raft.Log{have[:keep]}}
	case n <= 5 && len(have) > 1: // a snapshot covers it
		cut := 1 + r.IntN(len(have)-1)
		return change{func(s *logStore) error { return s.deleteRange(have[0].Index, have[cut-1].Index) }, [][]raft.Log{have[cut:]}}
	case n <= 9:
		return change{(*logStore).move, [][]raft.Log{have}}
	case n == 10:
		return locked((*logStore).moveAll)
	case n == 11:
		return locked(func(s *logStore) error {
			if !s.journal.begun {
				return nil
			}
			return s.endTurn()
		})
	default:
		return appends(next, 900, have)
	}
}

func TestLogSurvivesALossOfPowerAtEveryMoment(t *testing.T) {
	t.Parallel()
	for seed := range uint64(16) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			r := rand.New(rand.NewPCG(seed, 1))
			p := newPlate()
			var have []raft.Log
			may := [][]raft.Log{nil} // what the log may be after a loss of power now
			check := func(p *plate) []raft.Log {
				s, err := p.open(func() {})
				if err != nil {
					t.Fatalf("refused: %v", err)
				}
				if len(s.bolt.spans) > 0 && !p.packs {
					t.Fatal("the log has packs, and its marker does not say so")
				}
				got := content(t, s)
				if !slices.ContainsFunc(may, func(want []raft.Log) bool { return sameLog(got, want) }) {
					t.Fatalf("%d entries are there, there were %d", len(got), len(have))
				}
				return got
			}
			before := func() {
				after := p.crash(r)
				first := check(after)
				if again := check(after.crash(r)); !sameLog(first, again) {
					t.Fatalf("%d entries were there once, then %d", len(first), len(again))
				}
			}
			s, err := p.open(before)
			if err != nil {
				t.Fatal(err)
			}
			term := uint64(1)
			if err := s.SetUint64([]byte(keyCurrentTerm), 1<<40); err != nil {
				t.Fatal(err)
			}
			for step := range 150 {
				if r.IntN(20) == 0 {
					term++
				}
				p.upgraded = seed >= 6 && step >= 20
				c := draw(r, have, term)
				may = append([][]raft.Log{have}, c.results...)
				if r.IntN(10) == 0 {
					p.full = 1
				}
				err := c.run(s)
				switch p.full = 0; {
				case err == nil:
					have = c.results[len(c.results)-1]
				case !noRoom(err):
					t.Fatalf("step %d: %v", step, err)
				case r.IntN(2) == 0: // the group ends without having found room
				default:
					if err := c.run(s); err != nil {
						t.Fatalf("step %d, again: %v", step, err)
					}
					have = c.results[len(c.results)-1]
				}
				ended := err != nil && !sameLog(have, c.results[len(c.results)-1])
				may = [][]raft.Log{have}
				if got := content(t, s); !sameLog(got, have) {
					t.Fatalf("step %d: %d entries, want %d", step, len(got), len(have))
				}
				end := r.IntN(25)
				if ended { // nobody was told that the entries are there, and they may be
					end = r.IntN(2)
					may = append(may, c.results...)
				}
				switch end {
				case 0:
					p = p.crash(r)
					have = check(p)
					may = [][]raft.Log{have}
				case 1:
					if err := s.close(); err != nil {
						t.Fatal(err)
					}
					if p.journal {
						t.Fatal("the journal is not empty after a clean end")
					}
					if p.packs && !p.upgraded {
						t.Fatal("the marker has packs before the upgrade")
					}
					if old := p.inBolt(t); !sameLog(old, have) {
						t.Fatalf("bolt has %d entries of %d", len(old), len(have))
					}
					may = [][]raft.Log{have}
				default:
					continue
				}
				if s, err = p.open(before); err != nil {
					t.Fatalf("step %d: %v", step, err)
				}
			}
		})
	}
}

// grown is a log of which some entries are in the journal only.
func grown(t *testing.T) (p *plate, s *logStore, next uint64) {
	t.Helper()
	p = newPlate()
	s, err := p.open(func() {})
	if err != nil {
		t.Fatal(err)
	}
	if err := s.SetUint64([]byte(keyCurrentTerm), 1); err != nil {
		t.Fatal(err)
	}
	for next = 1; next <= 20; next++ {
		if err := s.append([]*raft.Log{{Index: next, Term: 1, Data: []byte("entry")}}); err != nil {
			t.Fatal(err)
		}
	}
	return p, s, next
}

func TestEntryWhoseSyncFailedIsNotCountedOnUnlessItIsOnTheDisk(t *testing.T) {
	t.Parallel()
	p, s, next := grown(t)
	broken := errors.New("input/output error")
	p.fs.FailSync("journal-*", broken)
	if err := s.append([]*raft.Log{{Index: next, Term: 1, Data: []byte("entry")}}); !errors.Is(err, broken) {
		t.Fatalf("%v", err)
	}
	s, err := p.open(func() {}) // the kernel still shows what it could not write
	if err != nil {
		t.Fatal(err)
	}
	seen := content(t, s)
	if len(seen) < int(next)-1 {
		t.Fatalf("%d entries", len(seen))
	}
	after := p.crash(nil)
	if s, err = after.open(func() {}); err != nil {
		t.Fatal(err)
	}
	if got := content(t, s); !sameLog(got, seen) {
		t.Errorf("%d entries were counted on, %d are on the disk", len(seen), len(got))
	}
}

func TestJournalThatHasLostAnEntryIsRefused(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		damage func(p *plate, s *logStore) error
		want   error
	}{
		"an entry in the middle": {func(p *plate, s *logStore) error {
			return p.fs.Flip(s.journal.name(s.journal.turn), journalBlock+frameHead+entryHead+1, 3)
		}, ErrLogCorrupt},
		"a head": {func(p *plate, s *logStore) error {
			return p.fs.Flip(s.journal.name(s.journal.turn), journalBlock+9, 3)
		}, ErrLogCorrupt},
		"the turn before": {func(p *plate, s *logStore) error {
			return p.fs.Flip(s.journal.name(s.journal.turn-1), 15*journalBlock+9, 3)
		}, ErrLogCorrupt},
		"the files": {func(p *plate, s *logStore) error {
			return errors.Join(p.fs.Remove(s.journal.name(0)), p.fs.Remove(s.journal.name(1)))
		}, ErrLogMissing},
		"what bolt knows of it": {func(p *plate, _ *logStore) error {
			delete(p.bolt.conf, keyJournal)
			return nil
		}, ErrLogCorrupt},
	} {
		t.Run(name, func(t *testing.T) {
			p, s, _ := grown(t)
			if s.journal.at < 3*journalBlock || s.young.moved+2 != s.journal.turn {
				t.Fatalf("turn %d, %d bytes", s.journal.turn-s.young.moved, s.journal.at)
			}
			if err := c.damage(p, s); err != nil {
				t.Fatal(err)
			}
			if _, err := p.open(func() {}); !errors.Is(err, c.want) {
				t.Errorf("%v", err)
			}
		})
	}
}

func TestJournalWithoutRoomKeepsWhatItHas(t *testing.T) {
	t.Parallel()
	p, s, next := grown(t)
	space, err := p.fs.Space(".")
	if err != nil {
		t.Fatal(err)
	}
	p.fs.SetTotal(space.Total - space.Free)
	for ; err == nil && next < 100; next++ { // recycled files need none
		err = s.append([]*raft.Log{{Index: next, Term: 1, Data: []byte("entry")}})
	}
	if err != nil {
		t.Fatalf("entry %d: %v", next, err)
	}
	if s, err = p.crash(nil).open(func() {}); err != nil {
		t.Fatal(err)
	}
	if got := content(t, s); len(got) != int(next)-1 {
		t.Errorf("%d entries of %d", len(got), next-1)
	}
}

func FuzzJournalFrame(f *testing.F) {
	f.Add(appendFrame(nil, 7, []raft.Log{{Index: 1, Term: 1, Data: []byte("a")}, {Index: 2, Term: 1}}))
	f.Fuzz(func(t *testing.T, b []byte) {
		fs := vfs.NewMem(1 << 20)
		file, err := fs.Create("journal-1")
		if err != nil {
			t.Fatal(err)
		}
		if _, err := file.WriteAt(b, 0); err != nil {
			t.Fatal(err)
		}
		j := journal{fs: fs, dir: ".", limit: journalLimit}
		if err := j.open(true); err != nil {
			t.Fatal(err)
		}
		if _, err := j.recover(6); err != nil {
			t.Fatal(err)
		}
	})
}
