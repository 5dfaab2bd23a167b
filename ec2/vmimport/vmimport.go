// Package vmimport implements VM Import/Export: EC2's operations that turn disk files in S3 into snapshots and images,
// and back, and the workers that run their tasks. It parses no disk format and stores no block itself.
package vmimport

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"time"

	"hive/awsd/auth/principal"
	"hive/ec2/base"
	"hive/ec2/scheduler"
	"hive/fsm"
	"hive/internal/reconcile"
)

// Blocks is the volume engine, from any node.
type Blocks interface {
	// WriteBuilder writes durably into a pending snapshot, and FinishBuilder completes it.
	WriteBuilder(ctx context.Context, id fsm.SnapshotID, p []byte, off int64) error
	FinishBuilder(ctx context.Context, id fsm.SnapshotID) error
	ReadSnapshot(ctx context.Context, id fsm.SnapshotID, p []byte, off int64) error
	// SnapshotExtents yields the allocated ranges within [off, off+n), in order.
	SnapshotExtents(ctx context.Context, id fsm.SnapshotID, off, n int64, yield func(off, n int64) bool) error
}

// ObjectName identifies an S3 object, and the account that accesses it.
type ObjectName struct {
	Account     fsm.AccountID
	Bucket, Key string
}

// Store is the destination of exports.
type Store interface {
	// Check refuses a bucket that the account does not own, or whose KMS key the caller may not use.
	Check(ctx context.Context, c *principal.Caller, o ObjectName) error
	Has(ctx context.Context, o ObjectName) (bool, error)
	// Write uploads a file. It reports the bytes stored, for the last time just before the object appears. An error
	// from progress aborts it.
	Write(ctx context.Context, o ObjectName, file io.ReaderAt, size int64, progress func(done int64) error) error
	// Abandon removes incomplete uploads.
	Abandon(ctx context.Context, o ObjectName) error
}

// Config has the dependencies of a Manager.
type Config struct {
	Node    fsm.NodeID // this one
	Cluster scheduler.Cluster
	Leader  func() bool
	Changed func(...fsm.AnyTable) <-chan struct{}
	// NodeLostAfter is how long a node must be down, by Monotonic, before the leader takes over its tasks.
	NodeLostAfter time.Duration
	Monotonic     func() time.Time

	PrepareSnapshot func(context.Context, fsm.AccountID, base.SnapshotSpec) (*fsm.CreateSnapshot, error)
	Blocks          Blocks
	// Objects opens the source of an import, and returns its size.
	Objects func(ctx context.Context, c *principal.Caller, bucket, key string) (io.ReadCloser, int64, error)
	Store   Store

	// Decompress expands a compressed file into dir and returns its path. It returns src for any other file.
	Decompress func(ctx context.Context, src, dir string, progress func(done, total int64)) (string, error)
	// Detect returns the format of a file's content.
	Detect func(file string) (string, error)
	// Unpack extracts the disks of an appliance, the root disk first. It removes them after an error.
	Unpack func(ctx context.Context, ova, dir string, progress func(done, total int64)) (disks []string, err error)
	// ToRaw and FromRaw convert disk files. ToRaw detects the format if it is "".
	ToRaw, FromRaw func(ctx context.Context, src, format, dst string, progress func(done, total int64)) error
	Scratch        string       // directory for temporary files
	CheckSpace     func() error // fails once the disk of Scratch is down to the node's reserve
}

// Manager implements the operations and runs their tasks.
type Manager struct {
	*base.Core
	cfg Config
}

// New returns a Manager.
func New(core *base.Core, cfg Config) *Manager { return &Manager{core, cfg} }

// resync is the interval at which the leader checks for tasks of lost nodes.
const resync = 10 * time.Second

// downSince maps the members that are down to the time when that was first seen.
type downSince = map[fsm.NodeID]time.Time

// Controllers returns the loops that run this node's imports and exports.
func (m *Manager) Controllers() []reconcile.Loop {
	return []reconcile.Loop{
		worker(m, importsDirName, fsm.ImportTasks, m.nextImport, m.runImport),
		worker(m, exportsDirName, fsm.ExportTasks, m.nextExport, m.runExport),
	}
}

// worker returns a loop that runs the tasks of a table one at a time, in the scratch directory with that name.
func worker[T any](
	m *Manager, name string, table fsm.AnyTable,
	next func(context.Context, downSince) (T, bool), run func(ctx context.Context, task T, dir string),
) reconcile.Loop {
	dir, down := filepath.Join(m.cfg.Scratch, name), downSince{}
	return reconcile.Loop{
		Name: "ec2-" + name, Log: m.Log, Interval: resync,
		Changed: func() <-chan struct{} { return m.cfg.Changed(table) },
		Reset: func() {
			if err := os.RemoveAll(dir); err != nil {
				m.Log.Error("cannot remove the files of interrupted tasks", "dir", dir, "err", err)
			}
		},
		Reconcile: func(ctx context.Context) error {
			for task, ok := next(ctx, down); ok && ctx.Err() == nil; task, ok = next(ctx, down) {
				run(ctx, task, dir)
			}
			return nil
		},
	}
}

// responsibleFor reports whether this node runs a node's tasks: its own, and on the leader those of a lost node.
func (m *Manager) responsibleFor(v *fsm.View, node fsm.NodeID, down downSince) bool {
	since, dead := down[node]
	lost := dead && m.cfg.Monotonic().Sub(since) >= m.cfg.NodeLostAfter || !fsm.Members.Has(v, node)
	return node == m.cfg.Node || lost && m.cfg.Leader()
}
