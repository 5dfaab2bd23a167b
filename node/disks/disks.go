// Package disks adds, drains and lists a node's disks, and reports their faults and the data that is unreadable.
package disks

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"hive/fsm"
	"hive/internal/reconcile"
	"hive/internal/vfs"
	"hive/node/admin"
	"hive/node/internal/httpjson"
	"hive/node/internal/late"
	"hive/node/nodedir"
	"hive/shard"
)

// Config has the dependencies of Manager.
type Config struct {
	Node  fsm.NodeID
	Dir   nodedir.Dir
	Store *late.Value[shard.Store]
	Log   *slog.Logger
}

// Manager changes this node's disks while it runs.
type Manager struct {
	cfg   Config
	mu    sync.Mutex    // held while the list of disks changes
	leave chan struct{} // wakes Run
}

// New returns a new Manager.
func New(cfg Config) *Manager { return &Manager{cfg: cfg, leave: make(chan struct{}, 1)} }

// ServeHTTP answers requests of operators about the node's disks.
func (m *Manager) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	err := func() error {
		store, err := m.cfg.Store.Wait(r.Context())
		if err != nil {
			return err
		}
		if r.Method == http.MethodPost {
			var in admin.DiskChange
			if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, 64<<10)).Decode(&in); err != nil {
				return err
			}
			if err := m.changeDisk(store, in); err != nil {
				return err
			}
		}
		httpjson.Write(w, m.cfg.Log, List(store.Health()))
		return nil
	}()
	if err != nil {
		httpjson.Error(w, m.cfg.Log, http.StatusConflict, err)
	}
}

func (m *Manager) changeDisk(store *shard.Store, in admin.DiskChange) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	have, err := m.cfg.Dir.ListDisks()
	if err != nil {
		return err
	}
	at := slices.IndexFunc(have, func(d nodedir.Disk) bool {
		return d.Dir == in.Dir || d.Dir == "" && in.Dir == string(m.cfg.Dir)
	})
	switch in.Action {
	case admin.DiskAdd:
		if err := nodedir.CheckDisks(string(m.cfg.Dir), []string{in.Dir}); err != nil || in.Plan {
			return err
		}
		return m.addDisk(store, in.Dir, have, at)
	case admin.DiskRemove:
		if at < 0 {
			return fmt.Errorf("%s is not a disk of this node: see `hive disk list`", in.Dir)
		}
		if !have[at].Leaving {
			if err := store.MayLeave(have[at].Spec(m.cfg.Dir).Dir); err != nil {
				return fmt.Errorf("%s cannot be removed: %w", in.Dir, err)
			}
		}
		if in.Plan {
			return nil
		}
		if err := m.cfg.Dir.ChangeDisks(func(all []nodedir.Disk) []nodedir.Disk {
			all[at].Leaving = true
			return all
		}); err != nil {
			return err
		}
		select {
		case m.leave <- struct{}{}:
		default:
		}
		return nil
	}
	return fmt.Errorf("unknown action %q", in.Action)
}

// addDisk adds a disk. at is its index in have, or -1. node.json changes first, so that the node finds the disk after a
// crash.
func (m *Manager) addDisk(store *shard.Store, dir string, have []nodedir.Disk, at int) error {
	disk, fresh := nodedir.Disk{}, false
	if dir != string(m.cfg.Dir) {
		path := filepath.Join(dir, nodedir.ShardDir)
		id, err := shard.DiskID(vfs.OS{}, path, m.cfg.Node)
		known := slices.IndexFunc(have, func(d nodedir.Disk) bool { return err == nil && d.ID == id })
		if known >= 0 { // it was away, or is mounted elsewhere now
			disk, at = nodedir.Disk{Dir: dir, ID: id, Leaving: have[known].Leaving}, known
		} else {
			if at >= 0 && !mounted(dir) {
				return fmt.Errorf("no disk is mounted at %s: mount it, or remove it with: hive disk remove %s", dir, dir)
			}
			if disk, err = nodedir.NewDisk(dir, rand.Reader); err != nil {
				return err
			}
			if err := shard.PrepareDisk(vfs.OS{}, path, m.cfg.Node, disk.ID); err != nil {
				return err
			}
			fresh = true
		}
	}
	save := func(list []nodedir.Disk) error {
		return m.cfg.Dir.ChangeDisks(func([]nodedir.Disk) []nodedir.Disk { return list })
	}
	next := slices.Clone(have)
	if at < 0 {
		next = append(next, disk)
	} else {
		next[at] = disk
	}
	if err := save(next); err != nil {
		return err
	}
	if err := store.AddDisk(disk.Spec(m.cfg.Dir), fresh); err != nil {
		return errors.Join(err, save(have))
	}
	return nil
}

// mounted reports whether a directory is on another file system than the one above it.
func mounted(dir string) bool {
	var here, above unix.Stat_t
	return errors.Join(unix.Stat(dir, &here), unix.Stat(filepath.Dir(dir), &above)) == nil && here.Dev != above.Dev
}

// Run moves the shards of disks that are to be removed to the others.
func (m *Manager) Run(ctx context.Context) error {
	return reconcile.Loop{
		Name: "disk-drain", Log: m.cfg.Log, Retry: 30 * time.Second,
		Wake: func() <-chan struct{} { return m.leave },
		Reconcile: func(ctx context.Context) error {
			list, err := m.cfg.Dir.ListDisks()
			for _, d := range list {
				if d.Leaving && err == nil {
					err = m.drain(ctx, m.cfg.Store.Load(), d)
				}
			}
			return err
		},
	}.Run(ctx)
}

func (m *Manager) drain(ctx context.Context, store *shard.Store, d nodedir.Disk) error {
	if err := store.RemoveDisk(ctx, d.Spec(m.cfg.Dir).Dir); err != nil {
		return err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.cfg.Log.Info("disk removed", "dir", d.Spec(m.cfg.Dir).Dir)
	return m.cfg.Dir.ChangeDisks(func(all []nodedir.Disk) []nodedir.Disk {
		return slices.DeleteFunc(all, func(x nodedir.Disk) bool { return x.Dir == d.Dir && x.ID == d.ID })
	})
}
