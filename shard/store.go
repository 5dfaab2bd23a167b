package shard

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"hive/fsm"
	"hive/index"
	"hive/internal/fair"
	"hive/internal/vfs"
)

// Config configures a Store. Fields without a default must be set.
type Config struct {
	Node fsm.NodeID
	FS   vfs.FS
	Dir  string // directory of the segment files, if Disks is empty
	// Disks are the node's disks. One that is not there, or is another one, is left out: see Health.
	Disks   []DiskSpec
	Control Viewer        // the control group, which has the table of partitions
	Router  *index.Router // the index groups, which record garbage and pending shards
	Peers   Peers
	// Alive is gossip's view of a node. Nil means that all nodes are alive.
	Alive func(fsm.NodeID) bool
	// LowOnSpace reports whether a node is about to be full, so that new blobs should avoid it. Nil means never.
	LowOnSpace func(fsm.NodeID) bool
	// Live yields every blob of some partitions that a record refers to during the whole call. Repair and orphan
	// collection need it. Nil disables both.
	Live func(ctx context.Context, in index.PartitionSet, yield func(Ref) bool) error
	// Upgraded tells that this node will not run the first release again, which cannot read segments of format 2. Nil means never.
	Upgraded func() bool
	Now      func() time.Time
	// ExpiryClock decides what has expired. It stays behind Now while that is in doubt. The default is Now.
	ExpiryClock func() time.Time
	Rand        io.Reader
	Log         *slog.Logger

	SegmentSize int64         // bytes of a segment file; 128 MiB by default, at most 2 GiB
	Reserve     int64         // free bytes of the disk that no write may use; vfs.Reserve by default
	Memory      int64         // total size of all requests' buffers in bytes; 128 MiB by default
	HangsAfter  time.Duration // the disk counts as hanging when it has completed nothing for this time; 3 s
	LostAfter   time.Duration // a disk that hangs for this time is given up if the node has others; 5 min
	WriteHedge  time.Duration // how long a write waits for the last nodes after the others are done; 1.5 s
	ReadHedge   time.Duration // when a read asks another node too at the latest, unless all are slow; 150 ms
	// GarbageAfter is how long garbage stays readable for running requests; 10 s.
	GarbageAfter time.Duration
	// OrphanAfter is the age at which a shard without a record is deleted; 24 h. No write may take longer.
	OrphanAfter time.Duration
	ScrubEvery  time.Duration // interval of the scrubs; 7 days
	Schedule    string        // file that has the times of the periodic work; "" for none
	// RepairRate returns the bytes per second at which this node rebuilds, moves or scrubs shards; 64 MiB if nil or 0.
	RepairRate func() int64
}

func (c *Config) setDefaults() error {
	if c.Node == "" || c.FS == nil || c.Dir == "" && len(c.Disks) == 0 || c.Control == nil || c.Router == nil ||
		c.Peers == nil || c.Now == nil || c.Rand == nil || c.Log == nil {
		return errors.New("shard: Config is missing a required field")
	}
	if c.ExpiryClock == nil {
		c.ExpiryClock = c.Now
	}
	if c.Upgraded == nil {
		c.Upgraded = func() bool { return false }
	}
	if c.Alive == nil {
		c.Alive = func(fsm.NodeID) bool { return true }
	}
	if c.LowOnSpace == nil {
		c.LowOnSpace = func(fsm.NodeID) bool { return false }
	}
	if c.RepairRate == nil {
		c.RepairRate = func() int64 { return 0 }
	}
	c.SegmentSize = min(cmp.Or(c.SegmentSize, 128<<20), 2<<30)
	c.Memory = max(cmp.Or(c.Memory, 128<<20), maxShards*2*bandSize)
	c.HangsAfter = cmp.Or(c.HangsAfter, 3*time.Second)
	c.LostAfter = cmp.Or(c.LostAfter, 5*time.Minute)
	c.WriteHedge = cmp.Or(c.WriteHedge, 1500*time.Millisecond)
	c.ReadHedge = cmp.Or(c.ReadHedge, 150*time.Millisecond)
	c.GarbageAfter = cmp.Or(c.GarbageAfter, 10*time.Second)
	c.OrphanAfter = cmp.Or(c.OrphanAfter, 24*time.Hour)
	c.ScrubEvery = cmp.Or(c.ScrubEvery, 7*24*time.Hour)
	return nil
}

func (c *Config) repairRate() int64 { return cmp.Or(c.RepairRate(), 64<<20) }

// reserve returns how much of a disk must stay free.
func (c *Config) reserve(space vfs.Space) int64 {
	if c.Reserve > 0 {
		return c.Reserve
	}
	return vfs.Reserve(space)
}

// Store reads and writes the blobs of the cluster, and stores this node's shards.
type Store struct {
	cfg    Config
	log    *slog.Logger
	tables *tables
	coders *coders
	pools  *pools
	health *health
	pace   pace
	memory *fair.Semaphore
	// uploads limits the part of memory that admitted uploads can use. The rest is for requests that have begun.
	uploads  *fair.Semaphore
	local    local
	couriers sync.Map // *courier by fsm.NodeID
	absent   absences
	// returned says that a disk may have come back with shards that were deleted or made again meanwhile.
	returned atomic.Bool
	repair   repairs
	clients  activity

	reminders reminders
	schedule  schedule

	background sync.WaitGroup // cleaning up after failed requests
	stop       context.CancelFunc
	stopped    context.Context // ends with Close; for work that outlives its request
}

// Open opens the node's segments. Run does the background work, and Close ends everything. Open refuses the segments of
// another node or of a newer version.
func Open(ctx context.Context, cfg Config) (*Store, error) {
	if err := cfg.setDefaults(); err != nil {
		return nil, err
	}
	s := &Store{
		cfg: cfg, log: cfg.Log, tables: &tables{control: cfg.Control}, coders: newCoders(), pools: &pools{},
		health: newHealth(cfg.Alive, cfg.Log), pace: newPace(cfg.ReadHedge),
		memory: fair.NewSemaphore(cfg.Memory), uploads: fair.NewSemaphore(cfg.Memory * 3 / 4),
	}
	s.repair.init()
	if live := cfg.Live; live != nil {
		s.cfg.Live = func(ctx context.Context, in index.PartitionSet, yield func(Ref) bool) error {
			return live(ctx, in, func(ref Ref) bool { return yield(s.grown(ref)) })
		}
	}
	s.local.mend, s.local.gone = s.repair.add, s.repair.found
	s.stopped, s.stop = context.WithCancel(context.WithoutCancel(ctx))
	if err := s.openDisks(); err != nil {
		return nil, err
	}
	s.loadSchedule()
	return s, nil
}

// Close writes the last sidecars and closes the files. Run must have returned.
func (s *Store) Close() error {
	s.stop()
	ctx := context.WithoutCancel(s.stopped)
	errs := []error{s.local.wait(ctx, func() error { s.background.Wait(); return nil })}
	for _, d := range s.local.all() {
		errs = append(errs, d.watch.Wait(ctx, true, d.close))
	}
	return errors.Join(errs...)
}

// put sends a record to a node, which can be this one.
func (s *Store) put(ctx context.Context, node fsm.NodeID, p *Put) error {
	if node == s.cfg.Node {
		return s.local.put(ctx, p)
	}
	return s.note(ctx, node, s.cfg.Peers.Put(ctx, node, p))
}

func (s *Store) get(ctx context.Context, node fsm.NodeID, g Get) (Pieces, error) {
	if node == s.cfg.Node {
		return s.local.get(g)
	}
	r, err := s.cfg.Peers.Get(ctx, node, g)
	return r, s.note(ctx, node, err)
}

func (s *Store) deleteOn(ctx context.Context, node fsm.NodeID, dels []Deletion) error {
	if node == s.cfg.Node {
		return s.local.delete(ctx, dels)
	}
	return s.note(ctx, node, s.cfg.Peers.Delete(ctx, node, dels))
}

func (s *Store) heldOn(ctx context.Context, node fsm.NodeID, blobs []ID) ([][]Held, error) {
	if node == s.cfg.Node {
		return s.local.held(ctx, blobs)
	}
	h, err := s.cfg.Peers.Held(ctx, node, blobs)
	if err == nil && len(h) != len(blobs) {
		err = fmt.Errorf("node %s returned results for %d of %d blobs: %w", node, len(h), len(blobs), ErrUnavailable)
	}
	return h, s.note(ctx, node, err)
}

// note trips the circuit breaker for a node that did not answer. Errors that the node reported itself do not count, nor
// does the end of ctx.
func (s *Store) note(ctx context.Context, node fsm.NodeID, err error) error {
	if err == nil || ctx.Err() != nil || answered(err) {
		return err
	}
	s.health.trip(node, err)
	return err
}

// takes reports whether to send a write to a node.
func (s *Store) takes(node fsm.NodeID) bool {
	if node == s.cfg.Node {
		return s.local.refuses() == nil
	}
	return s.health.takes(node)
}

// answers pings a node that is slow to find out whether it is up. If it does not answer, requests skip it from then on.
func (s *Store) answers(ctx context.Context, node fsm.NodeID) bool {
	if node == s.cfg.Node {
		return true
	}
	limited, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	err := s.cfg.Peers.Ping(limited, node)
	if err == nil {
		s.health.good(node)
	} else if ctx.Err() == nil {
		s.health.trip(node, err)
	}
	return err == nil
}

// doubt pings a slow node in the background.
func (s *Store) doubt(node fsm.NodeID) {
	s.background.Go(func() { s.answers(s.stopped, node) })
}

// answered reports whether an error came from a node's store, which means that the node is up.
func answered(err error) bool {
	for _, cause := range []error{ErrDiskFull, ErrNotFound, ErrCorrupt, ErrFailed, ErrHangs, fsm.ErrInvalid} {
		if errors.Is(err, cause) {
			return true
		}
	}
	return false
}

// Table returns the table of partitions as this node's state has it. It must not be changed.
func (s *Store) Table() (*Table, error) { return s.tables.get() }

// partition returns the places of a blob's shards.
func (s *Store) partition(ref Ref) (places, error) {
	table, err := s.tables.get()
	if err != nil {
		return places{}, err
	}
	return table.of(ref.Partition, int(ref.K)+int(ref.M))
}

// Delete deletes a blob's shards on every node that may have any. done is true when all nodes have answered. Otherwise,
// or when err is not nil, Delete can be called again.
func (s *Store) Delete(ctx context.Context, ref Ref) (done bool, err error) {
	if ref.Size == 0 {
		return true, nil
	}
	ref = s.grown(ref)
	p, err := s.partition(ref)
	if err != nil {
		return false, err
	}
	err = s.deleteEverywhere(ctx, p.everywhere(), []Deletion{{Ref: ref, Shard: WholeBlob}})
	return err == nil, err
}

// deleteEverywhere returns an error that wraps ErrUnavailable if a node did not answer.
func (s *Store) deleteEverywhere(ctx context.Context, nodes []fsm.NodeID, dels []Deletion) error {
	limited, cancel := context.WithTimeout(ctx, s.cfg.WriteHedge)
	defer cancel()
	errs := make([]error, len(nodes))
	var wg sync.WaitGroup
	for i, node := range nodes {
		if node != s.cfg.Node && !s.health.up(node) {
			errs[i] = fmt.Errorf("node %s: %w", node, ErrUnavailable)
			continue
		}
		wg.Go(func() {
			if err := s.deleteOn(limited, node, dels); err != nil {
				if ctx.Err() == nil && limited.Err() != nil && node != s.cfg.Node {
					s.doubt(node)
				}
				errs[i] = fmt.Errorf("node %s: %w: %w", node, ErrUnavailable, err)
			}
		})
	}
	wg.Wait()
	return errors.Join(errs...)
}
