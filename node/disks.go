package node

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"hive/fsm"
	"hive/internal/vfs"
	"hive/node/admin"
	"hive/node/cluster"
	"hive/shard"
)

// Disk is a disk of the node in node.json.
type Disk struct {
	Dir     string `json:"dir,omitempty"`     // where it is mounted; "" stands for the node's own directory
	ID      string `json:"disk_id,omitempty"` // as in the file disk.json on it
	Leaving bool   `json:"leaving,omitempty"` // it is being emptied
}

// shardDir is the directory of the segment files on a disk, and in the node's directory.
const shardDir = "shard"

// disks has the node's disks while it runs.
type disks struct {
	mu    sync.Mutex // held while node.json is changed
	leave chan struct{}
}

// checkDisks refuses directories that cannot be disks of a node.
func checkDisks(own string, dirs []string) error {
	for i, dir := range dirs {
		info, err := os.Stat(dir)
		switch {
		case !filepath.IsAbs(dir):
			return fmt.Errorf("%w: disk %s: give the whole path", cluster.ErrBadInput, dir)
		case errors.Is(err, os.ErrNotExist) && dir != own:
			return fmt.Errorf("%w: disk %s: there is no such directory: mount the disk there first", cluster.ErrBadInput, dir)
		case err != nil && dir != own:
			return fmt.Errorf("%w: disk %s: %w", cluster.ErrBadInput, dir, err)
		case err == nil && !info.IsDir():
			return fmt.Errorf("%w: disk %s: give the directory where the disk is mounted", cluster.ErrBadInput, dir)
		case slices.Contains(dirs[:i], dir):
			return fmt.Errorf("%w: disk %s is given twice", cluster.ErrBadInput, dir)
		}
	}
	return nil
}

// prepareDisks marks directories as disks of a new node. own is the node's directory, which can be one of them.
func prepareDisks(own string, node fsm.NodeID, dirs []string, random io.Reader) (out []Disk, err error) {
	for _, dir := range dirs {
		disk := Disk{}
		if dir != own {
			if disk, err = newDisk(dir, random); err != nil {
				return nil, err
			}
			if err := shard.PrepareDisk(vfs.OS{}, filepath.Join(dir, shardDir), node, disk.ID); err != nil {
				return nil, fmt.Errorf("--disk %s: %w", dir, err)
			}
		}
		out = append(out, disk)
	}
	return out, nil
}

func newDisk(dir string, random io.Reader) (Disk, error) {
	id := make([]byte, 8)
	_, err := io.ReadFull(random, id)
	return Disk{Dir: dir, ID: "d-" + hex.EncodeToString(id)}, err
}

// spec returns the disk as the shard store knows it.
func (d Disk) spec(own Dir) shard.DiskSpec {
	if d.Dir == "" {
		return shard.DiskSpec{Dir: own.path(shardDir), Leaving: d.Leaving}
	}
	return shard.DiskSpec{Dir: filepath.Join(d.Dir, shardDir), ID: d.ID, Leaving: d.Leaving}
}

// diskSpecs returns the node's disks. A node that was made without --disk has one, and needs no list.
func (n *Node) diskSpecs() (out []shard.DiskSpec) {
	for _, d := range n.cfg.Disks {
		out = append(out, d.spec(n.dir))
	}
	return out
}

// moved applies the places at which disks are mounted now.
func (c *Config) moved(dirs []string) error {
	for _, dir := range dirs {
		id, err := shard.DiskID(vfs.OS{}, filepath.Join(dir, shardDir), c.Node)
		if err != nil {
			return fmt.Errorf("--disk %s: %w", dir, err)
		}
		i := slices.IndexFunc(c.Disks, func(d Disk) bool { return d.ID == id })
		if i < 0 {
			return fmt.Errorf("--disk %s: it is none of this node's disks: start the node without it, and then use `hive disk add %s`", dir, dir)
		}
		c.Disks[i].Dir = dir
	}
	return nil
}

// changeDisks changes the list of disks in node.json.
func (n *Node) changeDisks(change func([]Disk) []Disk) error {
	return n.dir.alone(func() error { return n.replaceDisks(change) })
}

func (n *Node) replaceDisks(change func([]Disk) []Disk) error {
	cfg, err := n.dir.LoadConfig()
	if err != nil {
		return err
	}
	if len(cfg.Disks) == 0 {
		cfg.Disks = []Disk{{}}
	}
	if cfg.Disks = change(cfg.Disks); slices.Equal(cfg.Disks, []Disk{{}}) {
		cfg.Disks = nil
	}
	return n.dir.writeJSON(fileNode, cfg)
}

func (n *Node) listDisks() ([]Disk, error) {
	cfg, err := n.dir.LoadConfig()
	if len(cfg.Disks) == 0 {
		cfg.Disks = []Disk{{}}
	}
	return cfg.Disks, err
}

// serveDisks answers requests of operators about the node's disks.
func (n *Node) serveDisks(w http.ResponseWriter, r *http.Request) {
	err := func() error {
		store, err := started(r.Context(), &n.blobs.store)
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
		n.sendJSON(w, diskList(store.Health()))
		return nil
	}()
	if err != nil {
		n.refuseJSON(w, err)
	}
}

// refuseJSON answers a client of the admin socket with an error.
func (n *Node) refuseJSON(w http.ResponseWriter, why error) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(http.StatusConflict)
	if err := json.NewEncoder(w).Encode(admin.Error{Message: why.Error()}); err != nil {
		n.log.Debug("admin answer", "err", err)
	}
}

func (n *Node) changeDisk(store *shard.Store, in admin.DiskChange) error {
	n.disks.mu.Lock()
	defer n.disks.mu.Unlock()
	have, err := n.listDisks()
	if err != nil {
		return err
	}
	at := slices.IndexFunc(have, func(d Disk) bool { return d.Dir == in.Dir || d.Dir == "" && in.Dir == string(n.dir) })
	switch in.Action {
	case admin.DiskAdd:
		if err := checkDisks(string(n.dir), []string{in.Dir}); err != nil || in.Plan {
			return err
		}
		return n.addDisk(store, in.Dir, have, at)
	case admin.DiskRemove:
		if at < 0 {
			return fmt.Errorf("%s is no disk of this node: see `hive disk list`", in.Dir)
		}
		if !have[at].Leaving {
			if err := store.MayLeave(have[at].spec(n.dir).Dir); err != nil {
				return fmt.Errorf("%s cannot be removed: %w", in.Dir, err)
			}
		}
		if in.Plan {
			return nil
		}
		if err := n.changeDisks(func(all []Disk) []Disk { all[at].Leaving = true; return all }); err != nil {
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
func (n *Node) addDisk(store *shard.Store, dir string, have []Disk, at int) error {
	disk, fresh := Disk{}, false
	if dir != string(n.dir) {
		path := filepath.Join(dir, shardDir)
		id, err := shard.DiskID(vfs.OS{}, path, n.cfg.Node)
		known := slices.IndexFunc(have, func(d Disk) bool { return err == nil && d.ID == id })
		if known >= 0 { // it was away, or is mounted elsewhere now
			disk, at = Disk{Dir: dir, ID: id, Leaving: have[known].Leaving}, known
		} else {
			if at >= 0 && !mounted(dir) {
				return fmt.Errorf("%s is to have a disk, and nothing is mounted there: mount one first. To do without it: hive disk remove %s", dir, dir)
			}
			if disk, err = newDisk(dir, rand.Reader); err != nil {
				return err
			}
			if err := shard.PrepareDisk(vfs.OS{}, path, n.cfg.Node, disk.ID); err != nil {
				return err
			}
			fresh = true
		}
	}
	save := func(list []Disk) error { return n.changeDisks(func([]Disk) []Disk { return list }) }
	next := slices.Clone(have)
	if at < 0 {
		next = append(next, disk)
	} else {
		next[at] = disk
	}
	if err := save(next); err != nil {
		return err
	}
	if err := store.AddDisk(disk.spec(n.dir), fresh); err != nil {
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
			list, err := n.listDisks()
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

func (n *Node) emptyDisk(ctx context.Context, store *shard.Store, d Disk) error {
	if err := store.RemoveDisk(ctx, d.spec(n.dir).Dir); err != nil {
		return err
	}
	n.disks.mu.Lock()
	defer n.disks.mu.Unlock()
	n.log.Info("a disk is no longer used", "dir", d.spec(n.dir).Dir)
	return n.changeDisks(func(all []Disk) []Disk {
		return slices.DeleteFunc(all, func(x Disk) bool { return x.Dir == d.Dir && x.ID == d.ID })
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
