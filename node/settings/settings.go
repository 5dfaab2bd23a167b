// Package settings keeps a node's verified copy of the cluster's settings, in memory and in cluster.json.
package settings

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"sync"
	"sync/atomic"

	"hive/fsm"
	"hive/node/cluster"
	"hive/node/nodedir"
)

// Control is the control group.
type Control interface {
	cluster.Group
	Recall(func(*fsm.View) error) error
}

// Config has the dependencies of Cache.
type Config struct {
	Node      fsm.NodeID
	Dir       nodedir.Dir
	Control   Control
	OnTuning  func(*cluster.Tuning)
	OnMembers func([]cluster.BundleMember)
	Log       *slog.Logger
}

// Cache holds the settings that this node has verified and stored.
type Cache struct {
	cfg       Config
	tuning    atomic.Pointer[cluster.Tuning]
	epoch     atomic.Uint64
	fileEpoch uint64 // as ReadFile found it
	loaded    chan struct{}
	once      sync.Once // closes loaded
}

// New returns a new Cache.
func New(cfg Config) *Cache {
	s := &Cache{cfg: cfg, loaded: make(chan struct{})}
	s.tuning.Store(&cluster.Tuning{})
	return s
}

// Load returns the stored settings, which may lag behind the state.
func (s *Cache) Load() *cluster.Tuning { return s.tuning.Load() }

// Epoch returns the epoch of the stored settings.
func (s *Cache) Epoch() uint64 { return s.epoch.Load() }

// Loaded is closed once Load returns the cluster's settings instead of defaults.
func (s *Cache) Loaded() <-chan struct{} { return s.loaded }

func (s *Cache) set(t *cluster.Tuning) {
	s.tuning.Store(t)
	s.once.Do(func() { close(s.loaded) })
	s.cfg.OnTuning(t)
}

// Run stores and acknowledges new settings until ctx ends.
func (s *Cache) Run(ctx context.Context) error {
	keeper := &cluster.Keeper{
		Group: s.cfg.Control, Node: s.cfg.Node, Epoch: s.fileEpoch, Log: s.cfg.Log,
		Write: func(raw []byte) error { return s.cfg.Dir.Write(nodedir.FileBundle, raw, 0o644) },
		Believed: func(b cluster.Bundle) {
			s.set(&b.Tuning) // before the epoch: see At
			s.epoch.Store(b.Epoch)
			s.cfg.OnMembers(b.Members)
			s.cfg.Log.Info("settings", "epoch", b.Epoch, "members", len(b.Members))
		},
	}
	return keeper.Run(ctx)
}

// ReadFile loads the settings that the node wrote earlier, if their signature is valid.
func (s *Cache) ReadFile(self nodedir.Config) {
	b, err := s.cfg.Dir.Bundle(self)
	if errors.Is(err, os.ErrNotExist) {
		return // it is written again from the state
	}
	if err != nil {
		s.cfg.Log.Warn("the settings on disk failed verification and will be rewritten",
			"file", s.cfg.Dir.Path(nodedir.FileBundle), "err", err)
		return
	}
	s.set(&b.Tuning)
	s.epoch.Store(b.Epoch)
	s.fileEpoch = b.Epoch
}

// OnceCaughtUp delays a worker until the state is as new as the settings that ReadFile found. A new node replays the
// cluster's history, but has the current keys from its join. A worker that installed the keys of an older state would
// lock the node out permanently.
func (s *Cache) OnceCaughtUp(run func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		for {
			changed := s.cfg.Control.Changed(fsm.ClusterTable)
			var c fsm.Cluster
			if err := s.cfg.Control.View(func(v *fsm.View) error { c, _ = fsm.TheCluster(v); return nil }); err != nil {
				return err
			}
			if c.Settings.Epoch >= s.fileEpoch {
				return run(ctx)
			}
			select {
			case <-changed:
			case <-ctx.Done():
				return nil
			}
		}
	}
}

// At returns the settings that belong to a view. Load can lag behind the state, and in that moment an
// upgraded cluster would act on new defaults that its operator has not chosen.
func (s *Cache) At(v *fsm.View) cluster.Tuning {
	c, _ := fsm.TheCluster(v)
	if !fsm.LevelReached(v, 2) {
		return s.Load().WithFirstDefaults()
	}
	if c.Settings.Epoch > s.epoch.Load() {
		if b, err := cluster.VerifyBundle(c.Settings.Bundle, c.SigningKey); err == nil { // else Run stops the node
			return b.Tuning
		}
	}
	return *s.Load()
}

// Current is At for callers outside of a view.
func (s *Cache) Current() (t cluster.Tuning) {
	if err := s.cfg.Control.Recall(func(v *fsm.View) error { t = s.At(v); return nil }); err != nil {
		return *s.Load() // the state is being rebuilt, so nothing newer is known
	}
	return t
}
