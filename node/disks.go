package node

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"hive/internal/vfs"
	"hive/node/admin"
	"hive/node/internal/httpjson"
	"hive/node/nodedir"
	"hive/shard"
)

// disks has the node's disks while it runs.
type disks struct {
	mu    sync.Mutex // held while node.json is changed
	leave chan struct{}
}

// serveDisks answers requests of operators about the node's disks.
func (n *Node) serveDisks(w http.ResponseWriter, r *http.Request) {
	err := func() error {
		store, err := n.blobs.store.Wait(r.Context())
		if err != nil {
			return err
		}
		if r.Method == http.MethodPost {
			var in admin.DiskChange
			if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, 64<<10)).Decode(&in); err != nil {
				return err
			}
			if err := n.changeDisk(store, in); err != nil {
				return err
			}
		}
		httpjson.Write(w, n.log, diskList(store.Health()))
		return nil
	}()
	if err != nil {
		httpjson.Error(w, n.log, http.StatusConflict, err)
	}
}

func (n *Node) changeDisk(store *shard.Store, in admin.DiskChange) error {
	n.disks.mu.Lock()
	defer n.disks.mu.Unlock()
	have, err := n.dir.ListDisks()
	if err != nil {
		return err
	}
	at := slices.IndexFunc(have, func(d nodedir.Disk) bool { return d.Dir == in.Dir || d.Dir == "" && in.Dir == string(n.dir) })
	switch in.Action {
	case admin.DiskAdd:
		if err := nodedir.CheckDisks(string(n.dir), []string{in.Dir}); err != nil || in.Plan {
			return err
		}
		return n.addDisk(store, in.Dir, have, at)
	case admin.DiskRemove:
		if at < 0 {
			return fmt.Errorf("%s is no disk of this node: see `hive disk list`", in.Dir)
		}
		if !have[at].Leaving {
			if err := store.MayLeave(have[at].Spec(n.dir).Dir); err != nil {
				return fmt.Errorf("%s cannot be removed: %w", in.Dir, err)
			}
		}
		if in.Plan {
			return nil
		}
		if err := n.dir.ChangeDisks(func(all []nodedir.Disk) []nodedir.Disk { all[at].Leaving = true; return all }); err != nil {
			return err
		}
		select {
		case n.disks.leave <- struct{}{}:
		default:
		}
		return nil
	}
	return fmt.Errorf("unknown action %q", in.Action)
}

// addDisk uses a disk. at is its place in the list of those that the node has, or -1. The list in node.json changes first, so that a node
// that is killed in between finds the disk.
func (n *Node) addDisk(store *shard.Store, dir string, have []nodedir.Disk, at int) error {
	disk, fresh := nodedir.Disk{}, false
	if dir != string(n.dir) {
		path := filepath.Join(dir, nodedir.ShardDir)
		id, err := shard.DiskID(vfs.OS{}, path, n.cfg.Node)
		known := slices.IndexFunc(have, func(d nodedir.Disk) bool { return err == nil && d.ID == id })
		if known >= 0 { // it was away, or is mounted elsewhere now
			disk, at = nodedir.Disk{Dir: dir, ID: id, Leaving: have[known].Leaving}, known
		} else {
			if at >= 0 && !mounted(dir) {
				return fmt.Errorf("%s is to have a disk, and nothing is mounted there: mount one first. To do without it: hive disk remove %s", dir, dir)
			}
			if disk, err = nodedir.NewDisk(dir, rand.Reader); err != nil {
				return err
			}
			if err := shard.PrepareDisk(vfs.OS{}, path, n.cfg.Node, disk.ID); err != nil {
				return err
			}
			fresh = true
		}
	}
	save := func(list []nodedir.Disk) error {
		return n.dir.ChangeDisks(func([]nodedir.Disk) []nodedir.Disk { return list })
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
	if err := store.AddDisk(disk.Spec(n.dir), fresh); err != nil {
		return errors.Join(err, save(have))
	}
	return nil
}

// mounted reports whether a directory is on another file system than the one above it.
func mounted(dir string) bool {
	var here, above unix.Stat_t
	return errors.Join(unix.Stat(dir, &here), unix.Stat(filepath.Dir(dir), &above)) == nil && here.Dev != above.Dev
}

// emptyDisks moves the shards of disks that are to be removed to the others.
func (n *Node) emptyDisks(store *shard.Store) func(context.Context) error {
	return func(ctx context.Context) error {
		for {
			again := time.Duration(0)
			list, err := n.dir.ListDisks()
			for _, d := range list {
				if d.Leaving && err == nil {
					err = n.emptyDisk(ctx, store, d)
				}
			}
			if ctx.Err() != nil {
				return nil
			}
			var retry <-chan time.Time
			if err != nil {
				n.log.Warn("a disk is not empty yet: the rest is tried again", "cause", err)
				again = 30 * time.Second
				retry = time.After(again)
			}
			select {
			case <-ctx.Done():
				return nil
			case <-n.disks.leave:
			case <-retry:
			}
		}
	}
}

func (n *Node) emptyDisk(ctx context.Context, store *shard.Store, d nodedir.Disk) error {
	if err := store.RemoveDisk(ctx, d.Spec(n.dir).Dir); err != nil {
		return err
	}
	n.disks.mu.Lock()
	defer n.disks.mu.Unlock()
	n.log.Info("a disk is no longer used", "dir", d.Spec(n.dir).Dir)
	return n.dir.ChangeDisks(func(all []nodedir.Disk) []nodedir.Disk {
		return slices.DeleteFunc(all, func(x nodedir.Disk) bool { return x.Dir == d.Dir && x.ID == d.ID })
	})
}

// diskList returns the disks as operators see them.
func diskList(h shard.Health) []admin.NodeDisk {
	out := []admin.NodeDisk{}
	for _, d := range h.Disks {
		x := admin.NodeDisk{Dir: filepath.Dir(d.Dir), ID: d.ID, State: admin.DiskServes, Shards: d.Shards, Total: d.Total, Free: d.Free, Reserve: d.Reserve, Shared: d.Shared}
		switch {
		case d.Lost != nil:
			x.State, x.Cause = admin.DiskLost, d.Lost.Error()
		case !d.HangsSince.IsZero():
			x.State = admin.DiskHangs
		case errors.Is(d.Refuses, shard.ErrDiskFull):
			x.State = admin.DiskFull
		case d.Refuses != nil:
			x.State, x.Cause = admin.DiskFails, d.Refuses.Error()
		}
		if d.Leaving && d.Lost == nil {
			x.State = admin.DiskLeaving
		}
		out = append(out, x)
	}
	return out
}
