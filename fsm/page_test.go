package fsm

import (
	"errors"
	"fmt"
	"log/slog"
	"math/rand"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"
)

// spoil changes a byte of a state file that is in use. bbolt maps the file and sees the change.
func spoil(t *testing.T, f *os.File, at int64, by byte) {
	t.Helper()
	b := make([]byte, 1)
	if _, err := f.ReadAt(b, at); err != nil {
		t.Fatal(err)
	}
	b[0] ^= by
	if _, err := f.WriteAt(b, at); err != nil {
		t.Fatal(err)
	}
}

// stateFile opens the file of a Machine that is in use.
func stateFile(t *testing.T, m *Machine) *os.File {
	t.Helper()
	f, err := os.OpenFile(m.cfg.Path, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { f.Close() })
	return f
}

// readAll reads each token by its key, and all of them in order. It returns whether a read reported damage, and which
// tokens were missing without a report.
func readAll(m *Machine, n int) (damaged bool, missing string) {
	read := func(what string, fn func(*View) bool) {
		found := true
		err := m.View(func(v *View) error { found = fn(v); return nil })
		if errors.Is(err, ErrStateCorrupt) {
			damaged = true
		} else if err != nil || !found {
			missing = what
		}
	}
	for i := 1; i <= n; i++ {
		key := fmt.Sprintf("t-%06d", i)
		read(key, func(v *View) bool { got, ok := Tokens.Get(v, key); return ok && got.ID == key })
	}
	read("a scan", func(v *View) bool {
		count := 0
		for range Tokens.Scan(v, "") {
			count++
		}
		return count == n
	})
	return damaged, missing
}

func TestDamageUnderARunningNodeHidesNoRecord(t *testing.T) {
	const n, trials = 300, 1500
	m := newMachine(t)
	fill(t, m, n)
	var size, root int64
	err := m.db.View(func(tx *bbolt.Tx) error {
		size, root = tx.Size(), int64(tx.Cursor().Bucket().Root())
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	f, seed := stateFile(t, m), time.Now().UnixNano()
	random, noticed, late := rand.New(rand.NewSource(seed)), 0, 0
	for range trials {
		page, at, bit := 2+random.Int63n(size/4096-2), random.Int63n(4096), byte(1)<<random.Intn(8)
		if random.Intn(2) == 0 {
			at %= 64 // headers of pages and of their elements matter most
		}
		if leadsOn(t, f, page, at) || page == root && at >= 64 {
			continue // a wrong child page: see page.go
		}
		spoil(t, f, page*4096+at, bit)
		damaged, missing := readAll(m, n)
		if damaged {
			noticed++
		}
		if missing != "" {
			if at != 10 && at != 11 { // only the digest can detect a lower element count
				late++
			}
			if _, _, err := m.Digest(); !errors.Is(err, ErrStateCorrupt) {
				t.Errorf("seed %d, bit %#x of byte %d in page %d: %s is not found, and nothing notices", seed, bit, at, page, missing)
			}
		}
		spoil(t, f, page*4096+at, bit)
	}
	t.Logf("%d of %d were noticed by reads, %d by the sum", noticed, trials, late)
	if noticed < trials/4 || late > trials/200 {
		t.Error("too little is noticed by reads")
	}
	if damaged, missing := readAll(m, n); damaged || missing != "" {
		t.Errorf("damage is seen that is not there any more: %s", missing)
	}
}

// leadsOn reports whether a byte of a page belongs to the list of pages below a branch: their number or their ids.
func leadsOn(t *testing.T, f *os.File, page, at int64) bool {
	t.Helper()
	head := make([]byte, 16)
	if _, err := f.ReadAt(head, page*4096); err != nil {
		t.Fatal(err)
	}
	return head[8] == 1 && (at == 10 || at == 11 || at >= 16 && at%16 >= 8)
}

func TestTruncatedStateUnderARunningNodeEndsTheViewWithAnError(t *testing.T) {
	m := newMachine(t)
	fill(t, m, 3000)
	f := stateFile(t, m)
	info, err := f.Stat()
	if err != nil {
		t.Fatal(err)
	}
	if err := f.Truncate(2 * 4096); err != nil {
		t.Fatal(err)
	}
	err = m.View(func(v *View) error {
		Tokens.Get(v, "t-000001")
		return nil
	})
	if !errors.Is(err, ErrStateCorrupt) {
		t.Errorf("%v", err)
	}
	if err := f.Truncate(info.Size()); err != nil { // so that it can be closed
		t.Fatal(err)
	}
}

func TestDamagedStateIsBuiltAgain(t *testing.T) {
	const n = 2000
	entries := make([]*raft.Log, n+1)
	for i := range entries {
		entries[i] = entry(t, uint64(i+1), token(i+1))
	}
	var m *Machine
	repaired := 0
	refill := func(fresh *Machine) error {
		fresh.ApplyBatch(entries[:n])
		return nil
	}
	cfg := Config{
		Path: filepath.Join(t.TempDir(), "state.db"), Class: Control, BootID: "boot", Log: slog.New(slog.DiscardHandler),
		Repair: func(error) error {
			repaired++
			return m.Rebuild(refill)
		},
	}
	m, err := Open(cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer closeMachine(t, m)
	m.ApplyBatch(entries[:n])
	wipe := func() { // the pages with records
		f := stateFile(t, m)
		info, err := f.Stat()
		if err != nil {
			t.Fatal(err)
		}
		if _, err := f.WriteAt(make([]byte, info.Size()-2*4096), 2*4096); err != nil {
			t.Fatal(err)
		}
	}
	wipe()
	if damaged, _ := readAll(m, 1); !damaged {
		t.Fatal("no damage was noticed")
	}
	select {
	case <-m.Damaged():
	default:
		t.Fatal("a read has met damage, and nobody is told")
	}
	if err := m.Rebuild(refill); err != nil {
		t.Fatal(err)
	}
	if damaged, missing := readAll(m, n); damaged || missing != "" {
		t.Errorf("the state is still damaged: %s", missing)
	}
	wipe()
	if answers := m.ApplyBatch(entries[n:]); answers[0] != nil || repaired != 1 {
		t.Errorf("the entry behind the damage: %v, repaired %d times", answers[0], repaired)
	}
	if damaged, missing := readAll(m, n+1); damaged || missing != "" {
		t.Errorf("the state is still damaged: %s", missing)
	}
}

func TestRecordsThatAreLostAreInNoSnapshot(t *testing.T) {
	m := newMachine(t)
	fill(t, m, 10)
	err := m.db.Update(func(tx *bbolt.Tx) error { return tx.Bucket([]byte(Tokens.Name)).Delete([]byte("t-000004")) })
	if err != nil {
		t.Fatal(err)
	}
	if _, _, err := m.Digest(); !errors.Is(err, ErrStateCorrupt) {
		t.Errorf("%v", err)
	}
	if err := os.Remove(m.cfg.Path); err != nil { // a closed file is not checked again
		t.Fatal(err)
	}
}

func BenchmarkGetOfNothing(b *testing.B) {
	m := newMachine(b)
	fill(b, m, 20_000)
	for _, c := range []struct{ name, key string }{{"between records", "t-010000x"}, {"at the end", "z"}} {
		b.Run(c.name, func(b *testing.B) {
			err := m.View(func(v *View) error {
				for b.Loop() {
					Tokens.Has(v, c.key)
				}
				return nil
			})
			if err != nil {
				b.Fatal(err)
			}
		})
	}
}
