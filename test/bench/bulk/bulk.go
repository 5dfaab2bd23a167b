// Package bulk records very many objects in the state of a stopped node, for measurements that no client could prepare in
// reasonable time. It applies the same commands as requests do, with the product's own state machine, and writes the
// snapshot that a node would have written. Only the log's entries are left out: they are in the snapshot.
package bulk

import (
	"crypto/md5"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"hive/fsm"
)

// Objects describes the objects to record. All of them are empty, because bytes are not in the state.
type Objects struct {
	Bucket string // has at least one object already, so the group knows it
	Count  int
	Key    func(i int) string // in the order of keys, which is the quickest
	Age    time.Duration      // since their last modification
}

// batchSize is the number of entries that one transaction of the state contains. In larger ones, bbolt moves more memory for each record.
const batchSize = 1000

// Record adds the objects to an index group of a node that does not run. dir is the group's directory.
func Record(dir string, o Objects, progress func(done int)) error {
	meta, err := membership(filepath.Join(dir, "log.db"))
	if err != nil {
		return err
	}
	boot, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if err != nil {
		return err
	}
	m, err := fsm.Open(fsm.Config{
		Path: filepath.Join(dir, "state.db"), Class: fsm.Index, BootID: strings.TrimSpace(string(boot)), Log: slog.Default(),
	})
	if err != nil {
		return err
	}
	if m.Rebuilt() {
		return errors.Join(errors.New("the group has no state: stop its node cleanly first"), m.Close())
	}
	if err = apply(m, meta.Term, o, progress); err == nil {
		meta.Index = m.Applied()
		err = snapshot(dir, m, meta)
	}
	return errors.Join(err, m.Close())
}

// membership returns the last term of a log, and the voters that it names.
func membership(path string) (meta raft.SnapshotMeta, err error) {
	log, err := raftboltdb.New(raftboltdb.Options{Path: path, MsgpackUseNewTimeFormat: true})
	if err != nil {
		return meta, err
	}
	defer func() { err = errors.Join(err, log.Close()) }()
	first, err := log.FirstIndex()
	if err != nil {
		return meta, err
	}
	last, err := log.LastIndex()
	if err != nil {
		return meta, err
	}
	for i := first; i <= last; i++ {
		var l raft.Log
		if err := log.GetLog(i, &l); errors.Is(err, raft.ErrLogNotFound) {
			continue // it is in the pack before it, which has commands of one term only
		} else if err != nil {
			return meta, err
		}
		if meta.Term = l.Term; l.Type == raft.LogConfiguration {
			meta.Configuration, meta.ConfigurationIndex = raft.DecodeConfiguration(l.Data), i
		}
	}
	if len(meta.Configuration.Servers) == 0 {
		return meta, fmt.Errorf("%s names no members", path)
	}
	return meta, nil
}

func apply(m *fsm.Machine, term uint64, o Objects, progress func(int)) error {
	var born uint64
	if err := m.View(func(v *fsm.View) error {
		gate, ok := fsm.Gates.Get(v, fsm.BucketName(o.Bucket))
		if born = gate.Born; !ok {
			return fmt.Errorf("the group does not know bucket %s", o.Bucket)
		}
		return nil
	}); err != nil {
		return err
	}
	empty, modified := md5.Sum(nil), time.Now().Add(-o.Age).UnixMilli()
	index := m.Applied()
	for done := 0; done < o.Count; {
		entries := make([]*raft.Log, 0, batchSize)
		for ; len(entries) < batchSize && done < o.Count; done++ {
			put := &fsm.PutObject{Bucket: fsm.BucketName(o.Bucket), Born: born, Key: o.Key(done)}
			put.Object.MD5, put.Object.Modified, put.Object.ContentType = empty[:], modified, "binary/octet-stream"
			data, err := fsm.EncodeCommand(put)
			if err != nil {
				return err
			}
			index++
			entries = append(entries, &raft.Log{Index: index, Term: term, Type: raft.LogCommand, Data: data, AppendedAt: time.Now()})
		}
		for _, answer := range m.ApplyBatch(entries) {
			if err, refused := answer.(error); refused {
				return err
			}
		}
		progress(done)
	}
	return nil
}

func snapshot(dir string, m *fsm.Machine, meta raft.SnapshotMeta) error {
	store, err := raft.NewFileSnapshotStore(dir, 1, io.Discard)
	if err != nil {
		return err
	}
	s, err := m.Snapshot()
	if err != nil {
		return err
	}
	defer s.Release()
	sink, err := store.Create(raft.SnapshotVersionMax, meta.Index, meta.Term, meta.Configuration, meta.ConfigurationIndex, byID{})
	if err != nil {
		return err
	}
	return s.Persist(sink)
}

// byID encodes the addresses of members, which are the ids of their nodes.
type byID struct{ raft.Transport }

func (byID) EncodePeer(_ raft.ServerID, addr raft.ServerAddress) []byte { return []byte(addr) }
