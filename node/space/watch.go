// Package space keeps tenants from filling the file systems that have a node's metadata. Each node gossips how full they
// are, and every node limits the growth that it accepts accordingly. The shard store and the volumes guard their own data.
package space

import (
	"context"
	"io/fs"
	"log/slog"
	"math"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"hive/fsm"
	"hive/gossip"
	"hive/internal/reconcile"
	"hive/internal/vfs"
	"hive/node/admin"
)

// Pressure is how full a file system is. Nodes exchange its numbers.
type Pressure uint8

// The pressures, by the space that is free.
const (
	None      Pressure = iota
	Low                // less than twice the reserve and the next snapshot
	Critical           // less than half of the reserve
	Exhausted          // next to nothing, so the node counts as failed and is not protected any longer
)

func pressureOf(s vfs.Space, snapshot int64) Pressure {
	switch reserve := vfs.Reserve(s); {
	case s.Free < reserve/32:
		return Exhausted
	case s.Free < reserve/2:
		return Critical
	case s.Free < 2*reserve+snapshot:
		return Low
	}
	return None
}

// Config has the dependencies of a Guard.
type Config struct {
	Node     fsm.NodeID
	Dir      string // the node's; each directory in it may be a file system of its own
	RaftDir  string
	Space    func(dir string) (vfs.Space, error)
	Snapshot func() int64           // bytes that the next snapshot of a local Raft group may need
	Peers    func() []gossip.Member // the live ones
	Announce func(func(*gossip.Meta)) error
	Log      *slog.Logger
}

// Guard watches this node's file systems, and admits requests. It is safe for concurrent use.
type Guard struct {
	cfg      Config
	own      atomic.Pointer[reading]
	cluster  atomic.Pointer[outlook]
	accounts allowances
}

// reading is the state of this node's file systems.
type reading struct {
	level
	troubles []admin.Trouble
}

type level struct {
	pressure Pressure
	reserve  int64 // 0 without pressure
}

// New returns a Guard that admits everything until it runs.
func New(cfg Config) *Guard {
	g := &Guard{cfg: cfg}
	g.own.Store(new(reading))
	g.cluster.Store(new(outlook))
	return g
}

const (
	lookEvery = time.Second
	// Below closeBytes, writers could use up a reserve between two looks.
	closeBytes       = 2 << 30
	lookCloselyEvery = 100 * time.Millisecond
)

// Run watches until ctx ends. Disk and gossip have separate loops, because either can hang.
func (g *Guard) Run(ctx context.Context) error {
	wait, announced := lookEvery, level{}
	return reconcile.RunAll(ctx, reconcile.Loop{
		Name: "disk-space", Log: g.cfg.Log, Next: func() time.Duration { return wait },
		Reconcile: func(context.Context) error {
			least, err := g.look()
			if wait = lookEvery; least < closeBytes {
				wait = lookCloselyEvery
			}
			return err
		},
	}, reconcile.Loop{
		Name: "disk-space", Log: g.cfg.Log, Interval: lookEvery,
		Reconcile: func(context.Context) error {
			g.survey()
			if own := g.own.Load().level; own != announced {
				if err := g.cfg.Announce(func(m *gossip.Meta) { m.Pressure, m.Reserve = uint8(own.pressure), own.reserve }); err != nil {
					g.cfg.Log.Debug("cannot publish this node's free space yet", "err", err)
					return nil
				}
				announced = own
			}
			return nil
		},
	})
}

// look reads all file systems, and returns the least free space for metadata.
func (g *Guard) look() (least int64, err error) {
	entries, err := os.ReadDir(g.cfg.Dir)
	dirs := []string{g.cfg.RaftDir, g.cfg.Dir}
	metadata := len(dirs)
	for _, e := range entries {
		if e.Type()&(fs.ModeDir|fs.ModeSymlink) != 0 {
			dirs = append(dirs, filepath.Join(g.cfg.Dir, e.Name()))
		}
	}
	now, seen, snapshot := new(reading), map[uint64]bool{}, g.cfg.Snapshot()
	least = math.MaxInt64
	for i, dir := range dirs {
		s, failed := g.cfg.Space(dir)
		if failed != nil && i < metadata {
			return least, failed
		} else if failed != nil || seen[s.ID] { // its owner reports a directory that fails
			continue
		}
		seen[s.ID] = true
		trouble := admin.Trouble{Kind: admin.TroubleDirFull, Disk: dir, Count: s.Free, Total: s.Total}
		short := s.Free < vfs.Reserve(s)
		if i < metadata {
			p := pressureOf(s, snapshot)
			if p > now.pressure {
				now.level = level{p, vfs.Reserve(s)}
			}
			trouble.Kind, short, least, snapshot = admin.TroubleLowSpace, p != None, min(least, s.Free), 0
		}
		if short {
			now.troubles = append(now.troubles, trouble)
		}
	}
	if g.own.Swap(now).level != now.level {
		g.survey()
	}
	return least, err
}

// Troubles lists the file systems that are short of space. It never waits for one.
func (g *Guard) Troubles() []admin.Trouble { return g.own.Load().troubles }
