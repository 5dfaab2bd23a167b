package archive

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"hive/fsm"
	"hive/fsm/fsmtest"
)

// history writes a log in which an account is created each second.
type history struct {
	t     *testing.T
	cfg   LogConfig
	log   *Log
	index uint64 // of the last entry of the control group
	now   time.Time
	blob  byte // that the next segment names; 0: none
}

func newHistory(t *testing.T, to Store, key Key, now time.Time) *history {
	h := &history{t: t, cfg: LogConfig{To: to, Cluster: saved, Version: "1", Level: func() int { return fsm.Level },
		Recipient: key.Recipient(), Spool: t.TempDir()}, index: 1, now: now}
	h.cfg.SealKeys = func() []byte { return make([]byte, 32) }
	h.open()
	return h
}

func (h *history) check(err error) {
	h.t.Helper()
	if err != nil {
		h.t.Fatal(err)
	}
}

// open continues the log as a new leader does.
func (h *history) open() {
	h.t.Helper()
	var err error
	h.log, err = OpenLog(h.t.Context(), h.cfg)
	h.check(err)
}

// begin begins behind a gap.
func (h *history) begin() {
	h.t.Helper()
	s, err := h.log.Begin([]Span{{Group: fsm.ControlGroup, To: h.index}, {Group: "index-0"}}, h.now)
	h.check(err)
	h.check(errors.Join(s.Put(h.t.Context()), s.Close()))
}

func account(n uint64) fsm.AccountID { return fsm.AccountID(fmt.Sprintf("%012d", n)) }

// entry returns the next entry.
func (h *history) entry() fsm.Entry {
	h.t.Helper()
	h.index++
	h.now = h.now.Add(time.Second)
	raw, err := fsm.EncodeCommand(&fsm.CreateAccount{Account: fsm.Account{ID: account(h.index), Name: fmt.Sprint("a", h.index), Created: 1}})
	h.check(err)
	return fsm.Entry{Index: h.index, At: h.now, Data: raw}
}

// segment stores a segment of n entries.
func (h *history) segment(n int) {
	h.t.Helper()
	for range n {
		var blobs []fsm.BlobRef
		if h.blob != 0 {
			blobs = []fsm.BlobRef{{ID: fsm.BlobID{h.blob}, Size: 1}}
		}
		h.check(h.log.Add(0, h.entry(), blobs))
		h.log.Reached(0, h.index)
	}
	s, err := h.log.Seal(h.now, 0)
	h.check(err)
	h.check(errors.Join(s.Put(h.t.Context()), s.Close()))
}

// save writes a backup with everything so far.
func (h *history) save(key Key) Manifest {
	h.t.Helper()
	control := fsmtest.New(h.t, fsm.Control)
	for range h.index {
		h.check(control.Propose(h.t.Context(), &fsm.CreateAccount{Account: fsm.Account{ID: account(control.Applied()), Name: "b", Created: 1}}))
	}
	return saveGroups(h.t, h.cfg.To, key, h.now, control, fsmtest.New(h.t, fsm.Index))
}

// accountsAt restores a moment, and returns how many accounts there were.
func accountsAt(t *testing.T, from Store, key Key, to time.Time) (count int, err error) {
	t.Helper()
	m, err := ChooseAt(t.Context(), from, Latest, to)
	if err != nil {
		return 0, err
	}
	b, err := Open(t.Context(), from, m.Name, key)
	if err != nil {
		return 0, err
	}
	groups := map[fsm.GroupID]*fsm.Machine{}
	for _, p := range b.Groups() {
		state, err := OpenState(filepath.Join(t.TempDir(), "state"), p.Group)
		if err != nil {
			t.Fatal(err)
		}
		defer state.Close()
		if err := b.Load(t.Context(), p, state); err != nil {
			t.Fatal(err)
		}
		groups[p.Group] = state
	}
	states := func(id fsm.GroupID) (*fsm.Machine, error) { return groups[id], nil }
	if _, err := b.Replay(t.Context(), to, states, func(string) {}); err != nil {
		return 0, err
	}
	return count, groups[fsm.ControlGroup].View(func(v *fsm.View) error { count = len(fsm.Accounts(v, "")); return nil })
}

var began = time.Unix(1_800_000_000, 0)

func TestAnyMomentBehindABackupIsRestored(t *testing.T) {
	dir, key := Directory(t.TempDir()), newKey(t)
	h := newHistory(t, dir, key, began)
	h.begin()
	save(t, dir, key, began) // has one account, by entry 1
	h.segment(3)
	h.open() // another node leads
	h.segment(2)
	for seconds, want := range map[float64]int{0: 1, 0.9: 1, 1: 2, 3: 4, 3.5: 4, 4: 5, 5: 6} {
		got, err := accountsAt(t, dir, key, began.Add(time.Duration(seconds*float64(time.Second))))
		if err != nil || got != want {
			t.Errorf("%g s after the backup there are %d accounts, not %d (%v)", seconds, got, want, err)
		}
	}
	for _, seconds := range []time.Duration{-1, 6} {
		if _, err := accountsAt(t, dir, key, began.Add(seconds*time.Second)); !errors.Is(err, ErrMoment) || !strings.Contains(err.Error(), "at any point in time from") {
			t.Errorf("%d s: %v", seconds, err)
		}
	}
}

// TestSecretsOpenAfterTheirKeyHasChanged restores a moment while the secrets are sealed again: some have the backup's key, others the new one.
func TestSecretsOpenAfterTheirKeyHasChanged(t *testing.T) {
	dir, key := Directory(t.TempDir()), newKey(t)
	h := newHistory(t, dir, key, began)
	h.begin()
	save(t, dir, key, began)
	later := bytes.Repeat([]byte{7}, 32)
	h.cfg.SealKeys = func() []byte { return later }
	h.open()
	h.segment(1)
	b, err := Open(t.Context(), dir, Latest, key)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := b.Replay(t.Context(), began, nil, func(string) {}); err != nil {
		t.Fatal(err)
	}
	if want := append(bytes.Clone(later), make([]byte, 32)...); !bytes.Equal(b.SealKey, want) {
		t.Errorf("the keys %x", b.SealKey)
	}
}

func TestMissingEntriesAreNoticedUntilTheNextBackup(t *testing.T) {
	dir, key := Directory(t.TempDir()), newKey(t)
	h := newHistory(t, dir, key, began)
	h.begin()
	save(t, dir, key, began)
	h.segment(2)
	h.entry() // the log was cut before this one could be saved
	gap := h.now
	h.begin()
	h.segment(2)
	if n, err := accountsAt(t, dir, key, began.Add(2*time.Second)); err != nil || n != 3 {
		t.Errorf("before the gap: %d, %v", n, err)
	}
	if _, err := accountsAt(t, dir, key, h.now); !errors.Is(err, ErrMoment) {
		t.Errorf("behind the gap: %v", err)
	}
	if !h.log.Since().Equal(gap) {
		t.Errorf("entries are there since %s, not %s", h.log.Since(), gap)
	}
	h.save(key)
	h.segment(1)
	if n, err := accountsAt(t, dir, key, h.now); err != nil || n != int(h.index) {
		t.Errorf("after another backup: %d, %v", n, err)
	}

	h.cfg.Recipient = newKey(t).Recipient()
	h.open()
	if len(h.log.Groups()) > 0 {
		t.Error("a log goes on for another key, which does not open the backup before it")
	}
	last := h.now
	h.begin()
	h.segment(1)
	m, err := Choose(t.Context(), dir, Latest)
	if err != nil {
		t.Fatal(err)
	}
	if until, _, err := CheckLog(t.Context(), dir, m, &key, func(string) {}); err != nil || !until.Equal(last) {
		t.Errorf("the log for the former key ends at %s, not at %s (%v)", until, last, err)
	}

	h.cfg.Cluster = "c-ffffffff" // was restored from the first one, and goes on saving itself at the same place
	other := newHistory(t, dir, key, last.Add(-time.Second))
	other.cfg.Cluster = h.cfg.Cluster
	other.open()
	other.begin()
	copied := *m
	copied.Name, copied.Cluster = nameOf(h.cfg.Cluster, m.Created), h.cfg.Cluster
	if err := putJSON(t.Context(), dir, copied.Name+"/"+fileManifest, copied); err != nil {
		t.Fatal(err)
	}
	other.segment(1)
	if _, err := ChooseAt(t.Context(), dir, Latest, last); err == nil || !strings.Contains(err.Error(), copied.Name) || !strings.Contains(err.Error(), m.Name) {
		t.Errorf("a moment of two clusters: %v", err)
	}
	if got, err := ChooseAt(t.Context(), dir, m.Name, last); err != nil || got.Cluster != saved {
		t.Errorf("with the name of a backup: %v, %v", got, err)
	}
}

func TestADamagedSegmentIsNoticed(t *testing.T) {
	dir, key := Directory(t.TempDir()), newKey(t)
	h := newHistory(t, dir, key, began)
	h.begin()
	m := save(t, dir, key, began)
	h.segment(2)
	h.segment(1)
	until, entries, err := CheckLog(t.Context(), dir, &m, &key, func(string) {})
	if err != nil || entries != 3 || !until.Equal(h.now) {
		t.Fatal(until, entries, err)
	}
	m.Parts[0].Index = 0
	if until, _, err := CheckLog(t.Context(), dir, &m, nil, func(string) {}); err != nil || !until.IsZero() {
		t.Errorf("a backup from before the log was begun: %s, %v", until, err)
	}
	m.Parts[0].Index = 1
	all, _, err := logFiles(t.Context(), dir, logPrefix)
	if err != nil || len(all) != 3 {
		t.Fatal(all, err)
	}
	path := dir.path(all[1].Name)
	whole, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	for what, content := range map[string][]byte{"cut": whole[:len(whole)-1], "without a head": whole[10:], "empty": nil, "longer": append(whole[:len(whole):len(whole)], 0)} {
		if err := os.WriteFile(path, content, 0o600); err != nil {
			t.Fatal(err)
		}
		if _, _, err := CheckLog(t.Context(), dir, &m, nil, func(string) {}); !errors.Is(err, ErrDamaged) {
			t.Errorf("%s: %v", what, err)
		}
		if _, err := accountsAt(t, dir, key, h.now); !errors.Is(err, ErrDamaged) {
			t.Errorf("%s, restored: %v", what, err)
		}
	}
	if err := os.Remove(path); err != nil {
		t.Fatal(err)
	}
	if _, err := accountsAt(t, dir, key, h.now); !errors.Is(err, ErrMoment) {
		t.Errorf("missing: %v", err)
	}
}

// TestContentStaysWhileAMomentNeedsIt deletes the log with the backup before it, and the blobs that only that log names.
func TestContentStaysWhileAMomentNeedsIt(t *testing.T) {
	dir, key := Directory(t.TempDir()), newKey(t)
	h := newHistory(t, dir, key, began)
	h.begin()
	backup := func(blobs memory) {
		t.Helper()
		sender, err := NewSender(t.Context(), dir, key.Recipient(), t.TempDir())
		h.check(err)
		h.check(sender.Send(t.Context(), blobs, func(string) {}))
		m := h.save(key)
		m.Data, err = sender.List(t.Context(), m.Name)
		h.check(errors.Join(err, putJSON(t.Context(), dir, m.Name+"/"+fileManifest, m)))
	}
	backup(memory{1: true})
	for h.blob = 2; h.blob <= 4; h.blob++ { // each exists for a moment between two backups
		left, err := SendBlobs(t.Context(), h.cfg, memory{h.blob: true}, []fsm.BlobRef{{ID: fsm.BlobID{h.blob}, Size: 1}})
		if err != nil || len(left) > 0 {
			t.Fatal(left, err)
		}
		h.segment(1)
	}
	h.blob = 0
	there := func(want string) {
		t.Helper()
		got := ""
		for b := byte(1); b <= 5; b++ {
			if _, err := os.Stat(dir.path(blobFile(dataDir(key.Recipient()), fsm.BlobID{b}))); err == nil {
				got += fmt.Sprint(b)
			} else if !errors.Is(err, fs.ErrNotExist) {
				t.Fatal(err)
			}
		}
		if got != want {
			t.Errorf("there are the blobs %s, not %s", got, want)
		}
	}
	backup(memory{5: true})
	if _, err := Prune(t.Context(), dir, saved, 2); err != nil {
		t.Fatal(err)
	}
	there("12345")
	h.segment(1)
	h.segment(1)
	if _, err := Prune(t.Context(), dir, "c-ffffffff", 1); err != nil { // another cluster's backups are at the same place
		t.Fatal(err)
	}
	there("12345")
	if _, err := Prune(t.Context(), dir, saved, 1); err != nil {
		t.Fatal(err)
	}
	there("345") // the last two segments before a backup stay, for they may have more than the backup
	if n, err := accountsAt(t, dir, key, h.now); err != nil || n != int(h.index) {
		t.Errorf("after the older log was deleted: %d, %v", n, err)
	}
}

func TestTheStatesOfGroupsFitTogetherAlthoughClocksDiffer(t *testing.T) {
	at := func(ms int, group fsm.GroupID) nearEntry {
		return nearEntry{group: group, time: began.Add(time.Duration(ms) * time.Millisecond)}
	}
	entries := []nearEntry{at(0, "a"), at(100, "a"), at(105, "b"), at(110, "a"), at(300, "b"), at(301, "b")}
	for _, c := range []struct{ to, apart, want int }{
		{107, 0, 3},  // one clock: exactly what was appended until then
		{107, 20, 1}, // an entry of b may be the effect of the one of a that is 5 ms later: before all of them
		{200, 20, 4},
		{300, 20, 5}, // in the middle of a group's entries
		{999, 20, 6},
		{107, 1000, 0},
	} {
		if got := cut(entries, began.Add(time.Duration(c.to)*time.Millisecond), time.Duration(c.apart)*time.Millisecond); got != c.want {
			t.Errorf("until %d ms with clocks %d ms apart: %d entries, not %d", c.to, c.apart, got, c.want)
		}
	}
	var busy []nearEntry
	for i := range 250 {
		pause := 0
		if i >= 120 {
			pause = 5
		}
		busy = append(busy, at(i*10+pause, fsm.GroupID(rune('a'+i%2))))
	}
	if got := cut(busy, began.Add(2*time.Second), 50*time.Millisecond); got != 120 {
		t.Errorf("without a calm moment: %d entries, not those before the longest pause", got)
	}
}

func TestTheLogBeginsAgainAfterOneThatANewerVersionHasWritten(t *testing.T) {
	dir, key := Directory(t.TempDir()), newKey(t)
	h := newHistory(t, dir, key, began)
	h.cfg.Level = func() int { return fsm.Level + 1 }
	h.open()
	h.begin()
	h.segment(1)
	if h.open(); len(h.log.Groups()) > 0 {
		t.Error("it continues a log that it cannot read")
	}
}
