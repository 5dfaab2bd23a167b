package raftnode

import (
	"cmp"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	bbolterrors "go.etcd.io/bbolt/errors"

	"hive/fsm"
	"hive/internal/boltfile"
)

// A group's directory:
//
//	group.json   whose it is; it stands from the moment that the log exists, so that a missing log is noticed
//	log.db       raft-boltdb: entries, term, vote
//	journal-*    the newest entries, while the group runs or when it was killed: see journal.go
//	snapshots/   raft's file snapshots
//	damaged/     snapshots that could not be read, for whoever wants to look at them
//	state.db     the state: see fsm.Machine
//	peers        what the other members had confirmed: see mark.go
const (
	fileMarker   = "group.json"
	fileLog      = "log.db"
	fileState    = "state.db"
	dirSnapshots = "snapshots"
	dirDamaged   = "damaged"
)

const (
	remedyJoin    = "remove the node from the cluster and rejoin it with an empty data directory"
	remedy        = remedyJoin + ", or restore the directory"
	remedyOldCopy = remedyJoin + ", or restore its most recent data directory"
)

// marker says whose a directory is.
//
// The first release knows no journal, and would take a log for whole whose last entries are there. So while there may be any,
// Node is not the node's id but a remedy: that version then refuses the directory and shows it. The same holds for packs.
type marker struct {
	Group fsm.GroupID `json:"group"`
	Class fsm.Class   `json:"class"`
	Node  fsm.NodeID  `json:"node"`
	// Journal is the node's id while entries may be in the journal only.
	Journal fsm.NodeID `json:"journal,omitempty"`
	// Packs is the node's id once the log may have packs.
	Packs fsm.NodeID `json:"packs,omitempty"`
}

const (
	remedyJournal = " (it was killed while running a later version of Hive: start and stop it once with that version)"
	remedyPacks   = " (its log was written by a later version of Hive: upgrade this node)"
)

func (g *Group) open() (err error) {
	if err := os.MkdirAll(g.cfg.Dir, 0o700); err != nil {
		return err
	}
	known, journal, err := g.readMarker()
	if err != nil {
		return err
	}
	if err := g.openLog(known, journal); err != nil {
		return err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, g.store.release())
		}
	}()
	if !known {
		if err := g.writeMarker(logForm{packs: g.store.bolt.on.Load()}); err != nil {
			return err
		}
	}
	if err := g.loadTombstone(); err != nil {
		return err
	}
	if err := g.openSnapshots(); err != nil {
		return err
	}
	g.machine, err = fsm.Open(fsm.Config{
		Path: g.path(fileState), Class: g.cfg.Class, BootID: g.cfg.BootID, Log: g.cfg.Log,
		Write: g.disk.write, Repair: g.rebuildState,
	})
	if errors.Is(err, fsm.ErrStateInUse) {
		err = fmt.Errorf("%w: %w", ErrInUse, err)
	}
	if err != nil {
		return err
	}
	base, err := g.reconcile()
	if err == nil {
		g.applier, err = newApplier(g.machine, g.fail)
	}
	if err != nil {
		return errors.Join(err, g.machine.Close())
	}
	g.applier.held.patience = g.cfg.patience
	g.store.noteConfig(config{base.ConfigurationIndex, base.Configuration})
	g.applier.restoring = g.noteReceived
	if g.marks, err = g.loadMarks(g.store.config().Configuration); err != nil {
		return errors.Join(err, g.machine.Close())
	}
	g.store.members = g.marks.keep
	g.opened = mark{g.store.terms.term.Load(), max(g.store.last, base.Index)}
	if had := (mark{g.former.Term, g.former.End.Index}); g.opened.before(had) {
		g.opened = had
	}
	if g.whole && !slices.ContainsFunc(g.store.config().Servers, func(s raft.Server) bool { return s.ID != raft.ServerID(g.cfg.Node) }) {
		g.nowReady() // there is nobody to ask
	}
	return nil
}

// noteReceived takes the index of the membership from the newest snapshot.
func (g *Group) noteReceived() error {
	all, err := g.snaps.List()
	if err == nil && len(all) > 0 {
		g.store.noteConfig(config{all[0].ConfigurationIndex, all[0].Configuration})
	}
	return err
}

func (g *Group) path(name string) string { return filepath.Join(g.cfg.Dir, name) }

func (g *Group) marker() marker {
	return marker{Group: g.cfg.Group, Class: g.cfg.Class, Node: g.cfg.Node}
}

// readMarker tells whether the directory is a member's already, and whether entries may be in its journal only.
func (g *Group) readMarker() (known, journal bool, err error) {
	raw, err := os.ReadFile(g.path(fileMarker))
	if errors.Is(err, os.ErrNotExist) {
		return false, false, nil
	}
	if err != nil {
		return false, false, err
	}
	var have marker
	if err := json.Unmarshal(raw, &have); err != nil {
		return false, false, fmt.Errorf("%s cannot be read: %w", fileMarker, err)
	}
	journal = have.Journal != ""
	have.Node, have.Journal, have.Packs = cmp.Or(have.Journal, have.Packs, have.Node), "", ""
	if have != g.marker() {
		return false, false, fmt.Errorf("%w: node %s, group %s", ErrWrongDir, have.Node, have.Group)
	}
	return true, journal, nil
}

func (g *Group) writeMarker(form logForm) error {
	m, id := g.marker(), g.cfg.Node
	if form.journal {
		m.Node, m.Journal = id+remedyJournal, id
	}
	if form.packs {
		m.Node, m.Packs = id+remedyPacks, id
	}
	raw, err := json.Marshal(m)
	if err != nil {
		return err
	}
	return replaceFile(g.path(fileMarker), append(raw, '\n'))
}

// replaceFile makes a file anew: after a power cut it is the old one or the new one.
func replaceFile(path string, content []byte) error {
	tmp := path + ".new"
	f, err := os.OpenFile(tmp, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(content)
	if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
		return err
	}
	if err := os.Rename(tmp, path); err != nil {
		return err
	}
	return syncDir(filepath.Dir(path))
}

func syncDir(path string) error {
	d, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}

func (g *Group) openLog(known, journal bool) error {
	path := g.path(fileLog)
	if err := checkLogFile(path, known); err != nil {
		return err
	}
	g.file = &logFile{path: path}
	err := g.file.open()
	if errors.Is(err, bbolterrors.ErrTimeout) {
		err = ErrInUse
	}
	if err != nil {
		return fmt.Errorf("%s: %w", fileLog, err)
	}
	g.store = newLogStore(g.file, g.cfg.FS, g.cfg.Dir)
	g.store.disk, g.store.fail, g.store.announce, g.store.upgraded = g.disk, g.fail, g.writeMarker, g.cfg.Upgraded
	if err := errors.Join(g.store.load(journal), os.RemoveAll(path+compactSuffix), syncDir(g.cfg.Dir)); err != nil {
		return errors.Join(fmt.Errorf("%s: %w; %s", fileLog, err, remedy), g.store.release())
	}
	return nil
}

// checkLogFile tells a log file that may be opened from one that must not.
func checkLogFile(path string, known bool) error {
	f, err := os.Open(path)
	if errors.Is(err, os.ErrNotExist) {
		if known {
			return fmt.Errorf("%w: the record of this node's vote is lost: %s", ErrLogMissing, remedy)
		}
		return nil
	}
	if err != nil {
		return err
	}
	defer f.Close() //nolint:errcheck // it was only read
	info, err := f.Stat()
	if err != nil {
		return err
	}
	if info.Size() == 0 && !known {
		return nil
	}
	err = boltfile.Check(f, info.Size(), func([]byte, []byte, []byte) error { return nil })
	switch {
	case errors.Is(err, boltfile.ErrTruncated):
		return fmt.Errorf("%w: %w: %s", ErrLogTruncated, err, remedy)
	case err != nil:
		return fmt.Errorf("%w: %w: %s", ErrLogCorrupt, err, remedy)
	}
	return nil
}

// load reads every entry and value once: all must be whole, and the entries without a gap. journal says that there may be
// entries in the journal only.
func (s *logStore) load(journal bool) error {
	if err := s.bolt.load(); err != nil {
		return err
	}
	first, err := s.bolt.FirstIndex()
	if err != nil {
		return err
	}
	if s.last, err = s.bolt.LastIndex(); err != nil {
		return err
	}
	s.young.setInBolt(s.last)
	if err := s.loadMoved(); err != nil {
		return err
	}
	if journal {
		if err := s.openJournal(); err != nil {
			return err
		}
	}
	term, opened := uint64(0), time.Now()
	for i := first; i <= s.last && first > 0; i++ {
		var l raft.Log
		if err := s.readLog(i, &l); errors.Is(err, raft.ErrLogNotFound) {
			return fmt.Errorf("%w: entry %d is missing", ErrLogCorrupt, i)
		} else if err != nil {
			return err
		}
		if l.Term < term {
			return fmt.Errorf("%w: term of entry %d", ErrLogCorrupt, i)
		}
		term = l.Term
		s.sizes.add(opened, &l)
		if l.Type == raft.LogConfiguration {
			s.noteConfig(config{i, raft.DecodeConfiguration(l.Data)})
		}
	}
	for _, key := range []string{keyCurrentTerm, keyVote} {
		value, err := s.readValue([]byte(key))
		if errors.Is(err, raftboltdb.ErrKeyNotFound) {
			continue
		}
		if err != nil {
			return err
		}
		if key == keyCurrentTerm {
			current, err := decodeUint64([]byte(key), value)
			if err != nil {
				return err
			}
			s.terms.term.Store(current)
		}
	}
	if s.terms.term.Load() < term {
		return fmt.Errorf("%w: entries of term %d, current term %d", ErrLogCorrupt, term, s.terms.term.Load())
	}
	return nil
}

// openSnapshots opens the snapshot store and removes what an interrupted snapshot has left.
func (g *Group) openSnapshots() (err error) {
	if g.snaps, err = raft.NewFileSnapshotStoreWithLogger(g.cfg.Dir, g.cfg.Snapshots.Retain, newHclog(g.cfg.Log)); err != nil {
		return err
	}
	entries, err := os.ReadDir(g.path(dirSnapshots))
	if err != nil {
		return err
	}
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), ".tmp") {
			if err := os.RemoveAll(filepath.Join(g.path(dirSnapshots), e.Name())); err != nil {
				return err
			}
		}
	}
	return nil
}

// reconcile makes snapshot, log and state agree, or refuses. raft is told not to restore snapshots at
// start: it would throw the state away, and trusts the newest snapshot's index whatever the state holds.
func (g *Group) reconcile() (base raft.SnapshotMeta, err error) {
	base, holds, damaged, err := g.newestSnapshot()
	if err != nil {
		return base, err
	}
	if g.store.last > 0 && g.store.last < base.Index {
		// A snapshot was installed, and the node went down before its log was cut: all of it is in the snapshot.
		if err := g.store.deleteRange(0, g.store.last); err != nil {
			return base, err
		}
	}
	first, err := g.store.FirstIndex()
	if err != nil {
		return base, err
	}
	applied, end := g.machine.Applied(), max(g.store.last, base.Index)
	if applied > end {
		return base, fmt.Errorf("%w: the state is at entry %d, but the log and snapshot end at %d; %s", ErrStateLost, applied, end, remedy)
	}
	if first > base.Index+1 {
		if base, err = g.snapshotAgain(first, damaged); err != nil {
			return base, err
		}
		holds = applied
	}
	g.whole = !g.machine.Rebuilt() || end == 0
	if applied >= holds {
		return base, nil
	}
	_, source, err := g.snaps.Open(base.ID)
	if err == nil {
		err = g.machine.Restore(source)
	}
	if err != nil {
		return base, fmt.Errorf("restore snapshot %s: %w", base.ID, err)
	}
	return base, nil
}

// snapshotAgain makes a snapshot of a whole state in place of damaged ones, where the log begins at first
// behind them. It needs to know the membership: from the log, or from what describes the damaged one.
func (g *Group) snapshotAgain(first uint64, damaged *raft.SnapshotMeta) (raft.SnapshotMeta, error) {
	lost := fmt.Errorf("%w: the log starts at %d, and no readable snapshot covers the earlier entries; %s", ErrStateLost, first, remedy)
	index := min(g.machine.Applied(), g.store.last)
	if g.machine.Rebuilt() || index < first {
		return raft.SnapshotMeta{}, lost
	}
	meta := raft.SnapshotMeta{Index: index}
	if damaged != nil && strings.HasPrefix(damaged.ID, fmt.Sprintf("%d-%d-", damaged.Term, damaged.Index)) {
		meta.Configuration, meta.ConfigurationIndex = damaged.Configuration, damaged.ConfigurationIndex
	}
	for i := first; i <= index; i++ {
		var l raft.Log
		if err := g.store.readLog(i, &l); err != nil {
			return meta, err
		}
		if meta.Term = l.Term; l.Type == raft.LogConfiguration {
			meta.Configuration, meta.ConfigurationIndex = raft.DecodeConfiguration(l.Data), i
		}
	}
	if len(meta.Configuration.Servers) == 0 {
		return meta, lost
	}
	g.cfg.Log.Warn("replacing corrupt snapshots with a snapshot of the current state",
		"group", g.cfg.Group, "index", index)
	return meta, g.writeSnapshot(&meta)
}

func (g *Group) writeSnapshot(meta *raft.SnapshotMeta) error {
	snapshot, err := g.machine.Snapshot()
	if err != nil {
		return err
	}
	defer snapshot.Release()
	sink, err := g.snaps.Create(raft.SnapshotVersionMax, meta.Index, meta.Term, meta.Configuration, meta.ConfigurationIndex, noPeers{})
	if err != nil {
		return err
	}
	meta.ID = sink.ID()
	return snapshot.Persist(sink)
}

// noPeers stands for the transport, of which a snapshot wants the encoding of addresses: ours are node ids.
type noPeers struct{ raft.Transport }

// EncodePeer is the address itself.
func (noPeers) EncodePeer(_ raft.ServerID, addr raft.ServerAddress) []byte { return []byte(addr) }

// newestSnapshot is the newest snapshot that can be read to its end, and the index of the state in it.
// Damaged ones are put aside, for raft would believe that the state contains them; damaged is the newest.
func (g *Group) newestSnapshot() (meta raft.SnapshotMeta, holds uint64, damaged *raft.SnapshotMeta, err error) {
	for {
		all, err := g.snaps.List()
		if err != nil || len(all) == 0 {
			return meta, 0, damaged, err
		}
		newest := all[0]
		if holds, err = g.snapshotIndex(newest.ID); err == nil {
			return *newest, holds, damaged, nil
		}
		g.cfg.Log.Error("snapshot is corrupt; moving it aside",
			"group", g.cfg.Group, "snapshot", newest.ID, "cause", err)
		if damaged == nil {
			damaged = newest
		}
		if err := g.putAside(newest.ID); err != nil {
			return meta, 0, damaged, fmt.Errorf("move snapshot %s aside: %w", newest.ID, err)
		}
	}
}

func (g *Group) putAside(id string) error {
	to := filepath.Join(g.path(dirDamaged), id)
	if err := errors.Join(os.MkdirAll(g.path(dirDamaged), 0o700), os.RemoveAll(to)); err != nil {
		return err
	}
	return os.Rename(filepath.Join(g.path(dirSnapshots), id), to)
}

// stateHead is the length of a saved state's head, as fsm/snapshot.go draws it: 8 bytes magic, format, class, 8 bytes applied index.
const stateHead = 18

func stateIndex(head []byte) uint64 { return binary.BigEndian.Uint64(head[10:]) }

// snapshotIndex checks a snapshot's checksum and reads the applied index from its head.
func (g *Group) snapshotIndex(id string) (index uint64, err error) {
	_, source, err := g.snaps.Open(id)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, source.Close()) }()
	head := make([]byte, stateHead)
	if _, err := io.ReadFull(source, head); err != nil {
		return 0, err
	}
	return stateIndex(head), nil
}
