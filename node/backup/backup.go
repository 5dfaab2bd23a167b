// Package backup writes the backups of a running cluster, ships its Raft logs between them, and refills a restored
// cluster with data. Package archive has the format. See DESIGN.md.
package backup

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"sync"
	"time"

	"hive/ebs"
	"hive/fsm"
	"hive/internal/clock"
	"hive/internal/seal"
	"hive/node/admin"
	"hive/node/backup/archive"
	"hive/node/cluster"
	"hive/node/internal/late"
	"hive/node/internal/replicas"
	"hive/shard"
)

// Control is the control group.
type Control interface {
	cluster.Proposer
	Changed(...fsm.AnyTable) <-chan struct{}
	IsLeader() bool
	Leader() (fsm.NodeID, bool)
	LeaderChanged() <-chan struct{}
}

// Group is this node's replica of a Raft group.
type Group interface {
	ReadIndex(context.Context) error
	Applied() uint64
	Copy() (*fsm.Copy, error)
	Entries(after uint64, yield func(fsm.Entry) error) (until uint64, err error)
}

// Config has the dependencies of Manager.
type Config struct {
	Node        fsm.NodeID
	Cluster     fsm.ClusterID
	Era         int64
	Region      string
	Spool       string // directory for temporary files
	Control     Control
	Replica     func(fsm.GroupID) (Group, error) // fails unless this node has a replica that serves
	Barrier     *Barrier
	Store       *late.Value[shard.Store]
	Volumes     *late.Value[ebs.Manager]
	Alive       func(fsm.NodeID) bool
	Client      *http.Client // for the cluster port
	Sealer      *seal.Box
	Clock       *clock.Clock
	ClockSpread func(context.Context) time.Duration // upper bound of the difference between the nodes' clocks
	Log         *slog.Logger
}

// Manager writes the backups of a running cluster. It implements operator.Backups.
type Manager struct {
	cfg     Config
	finder  *replicas.Finder
	pins    pins
	shipper *logShipper
	saving  sync.Mutex // held while this node writes a backup
}

// New returns a new Manager.
func New(cfg Config) *Manager {
	m := &Manager{cfg: cfg, finder: &replicas.Finder{Self: cfg.Node, Control: cfg.Control, Alive: cfg.Alive}}
	m.shipper = &logShipper{m: m, wake: make(chan struct{}, 1)}
	return m
}

// Register adds the routes of the cluster port.
func (m *Manager) Register(mux *http.ServeMux) {
	mux.HandleFunc("POST /hold", m.serveBarrier)
	mux.HandleFunc("DELETE /hold", m.serveBarrier)
	mux.HandleFunc("POST /savelog", m.servePeerFlush)
	m.registerReplicaCalls(mux)
}

// KeepPins lets backups pin this node's states until ctx ends. It must end before the groups close.
func (m *Manager) KeepPins(ctx context.Context) error { return m.pins.run(ctx) }

// CheckRecipient validates the public key for which backups are encrypted.
func (m *Manager) CheckRecipient(recipient string) error { return archive.CheckRecipient(recipient) }

// Create writes a backup from this node.
func (m *Manager) Create(
	ctx context.Context, plan fsm.BackupPlan, progress func(string),
) (out admin.Backup, err error) {
	if !m.saving.TryLock() {
		return out, errors.New("a backup is already in progress on this node: wait for it to finish")
	}
	defer m.saving.Unlock()
	to, err := m.openLocation(ctx, plan)
	if err != nil {
		return out, err
	}
	var data saveData
	var late []admin.LateVolume
	if plan.Data {
		var end func() error
		if end, err = archive.Begin(ctx, to, m.cfg.Cluster, m.cfg.Clock.Now()); err != nil {
			return out, err
		}
		defer func() { err = errors.Join(err, end()) }()
		if data, late, err = m.sendData(ctx, to, plan, progress); err != nil {
			return out, err
		}
	}
	created := m.cfg.Clock.Now()
	states, held, err := m.snapshot(ctx)
	if err != nil {
		return out, err
	}
	taken := m.cfg.Clock.Now()
	progress(fmt.Sprintf("reading the states of %d groups", len(states.pinned)))
	var retired []fsm.GroupID
	if err := m.cfg.Control.View(func(v *fsm.View) error { retired = fsm.KeysOf(v, fsm.RetiredGroups); return nil }); err != nil {
		return out, err
	}
	manifest, err := states.save(ctx, to, archive.Options{
		Cluster: m.cfg.Cluster, Region: m.cfg.Region, Version: cluster.Version, Recipient: plan.Recipient,
		SealKey: m.cfg.Sealer.Keys(), Data: data, Created: created, Taken: taken, Spool: m.cfg.Spool,
		Progress: progress, Level: m.level(), Retired: retired,
	})
	if err != nil {
		return out, err
	}
	m.cfg.Log.Info("backup", "name", manifest.Name, "to", to, "bytes", manifest.Size(), "held", held)
	out = admin.Backup{
		Name: manifest.Name, Cluster: string(manifest.Cluster), Version: manifest.Version, Created: manifest.Created,
		Size: manifest.Size(), Held: float64(held.Microseconds()) / 1000, Late: late, HasData: manifest.Data != nil,
	}
	for _, v := range late {
		m.cfg.Log.Warn("the backup has an earlier checkpoint of a volume", "volume", v.Volume, "cause", v.Cause)
	}
	if manifest.Data != nil {
		out.Blobs, out.Missing = manifest.Data.Blobs, manifest.Data.Missing
	}
	return out, nil
}

// level returns the lowest level that can read all that has been recorded so far.
func (m *Manager) level() int {
	var c fsm.Cluster
	if err := m.cfg.Control.View(func(v *fsm.View) error { c, _ = fsm.TheCluster(v); return nil }); err != nil {
		return fsm.Level // which is always enough
	}
	return max(c.Level, 2) // the first with backups
}
