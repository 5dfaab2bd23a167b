package raftnode

import (
	"errors"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"
)

// logFile is a boltStore whose file can be replaced by a smaller copy.
type logFile struct {
	path string

	mu   sync.RWMutex // held for writing while bolt is replaced
	bolt *raftboltdb.BoltStore
}

const compactSuffix = ".compact"

func logOptions() *bbolt.Options {
	return &bbolt.Options{
		NoFreelistSync: true, FreelistType: bbolt.FreelistMapType, Timeout: time.Second,
		InitialMmapSize: 1 << 30, // address space, so that an append never waits for readers to map it anew
	}
}

func (f *logFile) open() error {
	bolt, err := raftboltdb.New(raftboltdb.Options{Path: f.path, MsgpackUseNewTimeFormat: true, BoltOptions: logOptions()})
	if err == nil {
		f.bolt = bolt
	}
	return err
}

// free returns the bytes of the file's unused pages.
func (f *logFile) free() int64 {
	f.mu.RLock()
	defer f.mu.RUnlock()
	stats := f.bolt.Stats()
	return int64(stats.FreePageN+stats.PendingPageN) * int64(os.Getpagesize())
}

// compact returns the unused pages to the file system. All other calls wait meanwhile, because raft-boltdb does not share
// its file. After the second error the log is closed, and the group must end.
func (f *logFile) compact() (skipped, fatal error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if err := f.bolt.Close(); err != nil {
		return nil, err
	}
	smaller := f.path + compactSuffix
	if skipped = copyBolt(smaller, f.path); skipped == nil {
		skipped = os.Rename(smaller, f.path)
	}
	// No entry or vote may go to a file that a loss of power could replace with the old one.
	if err := errors.Join(os.RemoveAll(smaller), syncDir(filepath.Dir(f.path))); err != nil {
		return skipped, err
	}
	return skipped, f.open()
}

func copyBolt(to, from string) (err error) {
	source, err := bbolt.Open(from, 0o600, &bbolt.Options{ReadOnly: true, Timeout: time.Second})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, source.Close()) }()
	target, err := bbolt.Open(to, 0o600, logOptions())
	if err != nil {
		return err
	}
	target.NoSync = true
	return errors.Join(bbolt.Compact(target, source, moveBytes), target.Sync(), target.Close())
}

func (f *logFile) FirstIndex() (uint64, error) {
	f.mu.RLock()
	defer f.mu.RUnlock()
	return f.bolt.FirstIndex()
}

func (f *logFile) LastIndex() (uint64, error) {
	f.mu.RLock()
	defer f.mu.RUnlock()
	return f.bolt.LastIndex()
}

func (f *logFile) GetLog(index uint64, l *raft.Log) error {
	f.mu.RLock()
	defer f.mu.RUnlock()
	return f.bolt.GetLog(index, l)
}

func (f *logFile) StoreLog(l *raft.Log) error {
	f.mu.RLock()
	defer f.mu.RUnlock()
	return f.bolt.StoreLog(l)
}

func (f *logFile) StoreLogs(logs []*raft.Log) error {
	f.mu.RLock()
	defer f.mu.RUnlock()
	return f.bolt.StoreLogs(logs)
}

func (f *logFile) DeleteRange(low, high uint64) error {
	f.mu.RLock()
	defer f.mu.RUnlock()
	return f.bolt.DeleteRange(low, high)
}

func (f *logFile) Set(key, value []byte) error {
	f.mu.RLock()
	defer f.mu.RUnlock()
	return f.bolt.Set(key, value)
}

func (f *logFile) Get(key []byte) ([]byte, error) {
	f.mu.RLock()
	defer f.mu.RUnlock()
	return f.bolt.Get(key)
}

func (f *logFile) Close() error {
	f.mu.RLock()
	defer f.mu.RUnlock()
	return f.bolt.Close()
}
