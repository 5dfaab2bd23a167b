package raftnode

import (
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"
)

// commands returns sealed entries whose content follows from their index and term.
func commands(first, last, term uint64) (out []*raft.Log) {
	for i := first; i <= last; i++ {
		data := fmt.Appendf(nil, "%s %d of term %d", strings.Repeat("command ", 25), i, term)
		out = append(out, &raft.Log{Index: i, Term: term, Data: data, AppendedAt: time.Unix(int64(i), 0)})
	}
	return pointers(seal(out))
}

func openPacked(t *testing.T, path string) *packedStore {
	t.Helper()
	bolt, err := raftboltdb.New(raftboltdb.Options{Path: path, NoSync: true, MsgpackUseNewTimeFormat: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { bolt.Close() })
	p := &packedStore{boltStore: bolt}
	if err := p.load(); err != nil {
		t.Fatal(err)
	}
	p.on.Store(true)
	return p
}

func TestPackedEntriesAreWhatWasStoredWhateverOverlaps(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), fileLog)
	p := openPacked(t, path)
	r := rand.New(rand.NewPCG(1, 2))
	want := map[uint64]*raft.Log{}
	first, last := uint64(1), uint64(0)
	for step := range uint64(150) {
		var err error
		switch n := r.IntN(10); {
		case n == 0 && last > first:
			to := first + r.Uint64N(last-first)
			err, first = p.DeleteRange(first, to), to+1
		case n == 1 && last > first:
			from := last - r.Uint64N(min(last-first, 200))
			err, last = p.DeleteRange(from, last), from-1
		case n == 2:
			err = p.Close()
			p = openPacked(t, path)
		default:
			from := last + 1
			if n == 3 && last > first { // over entries that are there
				from = last - r.Uint64N(min(last-first, 300))
			}
			logs := commands(from, from+r.Uint64N(200), step+1)
			for _, l := range logs {
				want[l.Index], last = l, max(last, l.Index)
			}
			err = p.StoreLogs(logs)
		}
		if err != nil {
			t.Fatalf("step %d: %v", step, err)
		}
		if got, err := p.LastIndex(); got != last || err != nil {
			t.Fatalf("step %d: the last entry is %d, want %d: %v", step, got, last, err)
		}
		for i := first - 1; i <= last+1; i++ {
			var l raft.Log
			err := p.GetLog(i, &l)
			if i < first || i > last {
				if !errors.Is(err, raft.ErrLogNotFound) {
					t.Fatalf("step %d: entry %d is outside of %d to %d: %v", step, i, first, last, err)
				}
			} else if err != nil || !sameLog([]raft.Log{l}, []raft.Log{*want[i]}) {
				t.Fatalf("step %d: entry %d is %+v: %v", step, i, l, err)
			}
		}
	}
	if len(p.spans) == 0 {
		t.Error("nothing was packed")
	}
}

func TestEntriesStayReadableWhileTheirPacksAreSplit(t *testing.T) {
	t.Parallel()
	p := openPacked(t, filepath.Join(t.TempDir(), fileLog))
	const last = 600
	logs := commands(1, last, 1)
	if err := p.StoreLogs(logs); err != nil {
		t.Fatal(err)
	}
	var gone atomic.Uint64 // entries up to it may be deleted
	var readers sync.WaitGroup
	for range 2 {
		readers.Go(func() {
			for i := uint64(0); i < last; runtime.Gosched() {
				i = gone.Load() + 3
				var l raft.Log
				err := p.GetLog(i, &l)
				if i <= last && i > gone.Load() && (err != nil || !bytes.Equal(l.Data, logs[i-1].Data)) {
					t.Errorf("entry %d is %q: %v", i, l.Data, err)
					return
				}
			}
		})
	}
	for i := uint64(1); i < last; i++ {
		gone.Store(i)
		if err := p.DeleteRange(i, i); err != nil {
			t.Error(err)
		}
	}
	readers.Wait()
}

// The bytes are the format on disk: they must stay readable.
func TestAStoredPackStaysReadable(t *testing.T) {
	t.Parallel()
	data, err := hex.DecodeString("ea0300000901000209070400050900380000d400000004636f6d6d616e642011081500b03c2035206f66207465726d2032ff" +
		"6f26f90de411f50006090711f51500c000361500020c717cc413")
	if err != nil {
		t.Fatal(err)
	}
	got, err := unpack(&raft.Log{Index: 5, Term: 2, Type: 0xff, Data: data, Extensions: []byte{0x0, 0x0, 0x0, 0x2, 0xb6, 0xa1, 0x5e, 0xc3}})
	want := commands(5, 6, 2)
	if err != nil || !sameLog(got, []raft.Log{*want[0], *want[1]}) {
		t.Errorf("%+v, %v", got, err)
	}
}

func TestOnlyCommandsOfOneTermShareAPack(t *testing.T) {
	t.Parallel()
	logs := append(commands(1, 6, 1), commands(7, 9, 2)...)
	logs[3].Type = raft.LogConfiguration
	logs[8].Data = make([]byte, packBytes)
	var got []int
	for len(logs) > 0 {
		n := packable(logs)
		got, logs = append(got, n), logs[n:]
	}
	if fmt.Sprint(got) != "[3 1 2 2 1]" {
		t.Errorf("records of %v entries", got)
	}
}

func FuzzPack(f *testing.F) {
	f.Add(pack(commands(1, 3, 1)).Data, uint8(3))
	f.Fuzz(func(t *testing.T, data []byte, count uint8) {
		record := &raft.Log{Index: 1, Type: packType, Data: data}
		record.Extensions = packTrailer(record, uint32(count))
		if entries, err := unpack(record); err == nil && len(entries) != int(count) {
			t.Errorf("%d entries of %d", len(entries), count)
		}
	})
}

func proposeMany(t *testing.T, m *member, prefix string, count int) {
	t.Helper()
	ctx := testContext(t, time.Minute)
	var all sync.WaitGroup
	for i := range count {
		all.Go(func() {
			if err := m.Propose(ctx, set(fmt.Sprint(prefix, i), 7)); err != nil {
				t.Error(err)
			}
		})
	}
	all.Wait()
}

func TestALogGetsPacksOnlyAfterTheUpgradeAndThenRefusesTheFirstRelease(t *testing.T) {
	t.Parallel()
	var upgraded atomic.Bool
	r := newRig(t, func(c *Config) { c.Upgraded = upgraded.Load })
	m := r.form(1)[0]
	restart := func() {
		r.stop(m)
		m = r.start(m.id, m.dir, m.boot)
	}
	proposeMany(t, m, "before-", 200)
	restart()
	if m.store.bolt.on.Load() {
		t.Fatal("packs before the upgrade")
	}

	upgraded.Store(true)
	proposeMany(t, m, "after-", 200)
	upgraded.Store(false) // as after a start, before the node has read its cluster's level
	restart()
	if s, _ := m.store.bolt.find(350); s == nil {
		t.Fatal("no packs after the upgrade")
	}
	ctx := testContext(t, time.Minute)
	late := r.start("n-2", filepath.Join(t.TempDir(), "n-2"), "boot")
	r.join(ctx, m, late.id)
	r.compare()
	if get(t, late, "before-199") != 7 || get(t, late, "after-199") != 7 {
		t.Error("a new member lacks entries")
	}

	r.stop(late)
	r.stop(m)
	raw, err := os.ReadFile(filepath.Join(m.dir, fileMarker))
	if err != nil || !bytes.Contains(raw, []byte(`"node":"n-1`+remedyPacks+`"`)) {
		t.Errorf("the first release reads %s: %v", raw, err)
	}
}

func TestDamagedPacksAreRefused(t *testing.T) {
	t.Parallel()
	r := newRig(t, func(c *Config) { alone(c); c.Upgraded = func() bool { return true } })
	m := r.form(1)[0]
	proposeMany(t, m, "b", 1000)
	r.stop(m)
	for name, change := range map[string]func(*bbolt.Bucket) error{
		"a bit": func(b *bbolt.Bucket) error {
			k, v := b.Cursor().Last()
			v = bytes.Clone(v)
			v[len(v)/2] ^= 1
			return b.Put(k, v)
		},
		"a pack is gone": func(b *bbolt.Bucket) error {
			c := b.Cursor()
			c.Last()
			c.Prev()
			return c.Delete()
		},
		"a pack is in another's place": func(b *bbolt.Bucket) error {
			c := b.Cursor()
			k, _ := c.Last()
			_, v := c.Prev()
			return b.Put(k, bytes.Clone(v))
		},
	} {
		_, _, err := reopen(t, m.dir, "boot", func(dir string) {
			db, err := bbolt.Open(filepath.Join(dir, fileLog), 0o600, nil)
			if err != nil {
				t.Fatal(err)
			}
			err = db.Update(func(tx *bbolt.Tx) error { return change(tx.Bucket([]byte("logs"))) })
			if err := errors.Join(err, db.Close()); err != nil {
				t.Fatal(err)
			}
		})
		if !errors.Is(err, ErrLogCorrupt) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
