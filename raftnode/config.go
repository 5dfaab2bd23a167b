package raftnode

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"time"

	"github.com/hashicorp/raft"

	"hive/fsm"
	"hive/internal/vfs"
)

// Config is what a Group needs.
type Config struct {
	Group fsm.GroupID
	Class fsm.Class
	Node  fsm.NodeID
	Dir   string // of this group alone; made if need be
	FS    vfs.FS // of the log's journal; vfs.OS unless given
	// BootID is the machine's boot id: see fsm.Config.
	BootID string
	// Era is the cluster's recovery generation: see mark.go and tombstone.go.
	Era int64
	// Dial opens a raw connection to a node for a group; the node is authenticated.
	Dial func(ctx context.Context, node fsm.NodeID, group fsm.GroupID) (net.Conn, error)
	// Listener gives the raw connections of other nodes for this group; they are authenticated. Run closes it.
	Listener net.Listener
	// HTTP reaches other nodes' Handlers at https://<node-id>/raft/<group>/.
	HTTP *http.Client
	// Alive tells whether a node seems alive, for what a change does to quorum. A leader also knows whom it
	// reaches itself; nil means that only.
	Alive func(fsm.NodeID) bool
	// Admit refuses log entries that some nodes could not read; nil admits all.
	Admit func(entry []byte) error
	// Clock gives log entries their time. The default is time.Now.
	Clock func() time.Time
	// Upgraded tells, without waiting, that no member will run an older version again. Only then does the group write formats that the first
	// release cannot read. nil means never.
	Upgraded  func() bool
	Log       *slog.Logger
	Timing    Timing
	Snapshots Snapshots

	patience time.Duration // see held; applyWithin for index groups
}

// Timing is how patient a group is. What is zero takes its default.
type Timing struct {
	// Heartbeat is how long a follower waits for its leader before it asks for votes, times 1 to 2 at random.
	Heartbeat time.Duration
	// Lease is how long a leader goes on without reaching a majority.
	Lease time.Duration
	// Commit is raft's CommitTimeout: how often an idle leader repeats the commit index and retries replication.
	Commit time.Duration
	// RPC is the deadline of one request between nodes; a follower's disk lies within it.
	RPC time.Duration
	// Disk is how long a write to the node's own disk may take before the node gives up leadership.
	Disk time.Duration
}

// Snapshots is when the log is cut. What is zero takes its default.
type Snapshots struct {
	Threshold uint64        // entries since the last one; more in a large state, see spacing.go
	Interval  time.Duration // between looks at the threshold, times 1 to 2 at random
	// Trailing is how many entries are kept behind a snapshot, so that a node that was away a short time, or
	// whose newest snapshot is damaged, can do without it.
	Trailing uint64
	Retain   int // how many are kept
	// LogBytes is the most that the entries behind a snapshot may take. The default depends on the disk.
	LogBytes int64
	// Recent is how long entries stay within that limit even if the state is much smaller, so that backups can read them.
	Recent time.Duration
}

func (c *Config) defaults() {
	if c.Clock == nil {
		c.Clock = time.Now
	}
	if c.Upgraded == nil {
		c.Upgraded = func() bool { return false }
	}
	if c.FS == nil {
		c.FS = vfs.OS{}
	}
	set := func(d *time.Duration, v time.Duration) {
		if *d == 0 {
			*d = v
		}
	}
	set(&c.Timing.Heartbeat, 600*time.Millisecond)
	set(&c.Timing.Lease, c.Timing.Heartbeat)
	// raft's 50 ms would cost an idle leader half as much CPU time again, and no request waits for it.
	set(&c.Timing.Commit, 250*time.Millisecond)
	set(&c.Timing.RPC, 5*time.Second)
	set(&c.Timing.Disk, 2*time.Second)
	set(&c.Snapshots.Interval, 30*time.Second)
	set(&c.Snapshots.Recent, time.Minute)
	if c.Class == fsm.Index {
		set(&c.patience, applyWithin)
	}
	if c.Snapshots.Threshold == 0 {
		c.Snapshots.Threshold = 16 << 10
	}
	if c.Snapshots.Trailing == 0 {
		c.Snapshots.Trailing = 2 * c.Snapshots.Threshold
	}
	if c.Snapshots.Retain == 0 {
		c.Snapshots.Retain = 2
	}
}

func (c *Config) validate() error {
	switch {
	case c.Group == "" || c.Node == "" || c.Dir == "" || c.BootID == "":
		return errors.New("group, node, directory and boot ID are required")
	case c.Dial == nil || c.Listener == nil || c.HTTP == nil || c.Log == nil:
		return errors.New("dial, listener, HTTP client and log are required")
	}
	if err := raft.ValidateConfig(c.raft()); err != nil {
		return fmt.Errorf("timing: %w", err)
	}
	return nil
}

// maxBatch is how many entries go into one append, one message and one transaction.
const maxBatch = 128

func (c *Config) raft() *raft.Config {
	return &raft.Config{
		ProtocolVersion: raft.ProtocolVersionMax, LocalID: raft.ServerID(c.Node),
		HeartbeatTimeout: c.Timing.Heartbeat, ElectionTimeout: c.Timing.Heartbeat,
		LeaderLeaseTimeout: c.Timing.Lease, CommitTimeout: c.Timing.Commit,
		MaxAppendEntries: maxBatch, BatchApplyCh: true,
		SnapshotInterval: c.Snapshots.Interval, SnapshotThreshold: c.Snapshots.Threshold,
		TrailingLogs: c.Snapshots.Trailing, NoSnapshotRestoreOnStart: true,
		NoLegacyTelemetry: true, Logger: newHclog(c.Log),
	}
}
