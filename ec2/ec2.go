// Package ec2 is what the operations of Amazon EC2 and EBS mean: instances, volumes, snapshots, images, key pairs, tags
// and the default network, over the records of the control group. It never parses a request, evaluates a policy, starts
// a guest, moves a block or touches a network: it decides and records, and the nodes' agents do what the records say.
//
// A handler reads a View that sees every write acknowledged before, decides, and proposes one command; a decision that
// another has overtaken is made again.
package ec2

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"slices"
	"time"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/ec2/base"
	"hive/ec2/network"
	"hive/fsm"
)

// Group is what this package needs of the control group.
type Group interface {
	operation.Group
	// Changed is closed when the next entries have been applied.
	Changed(tables ...fsm.AnyTable) <-chan struct{}
}

// CapEC2 is the capability of nodes that run instances.
const CapEC2 = "ec2"

// NodeInfo is what gossip tells of a member.
type NodeInfo struct {
	ID         fsm.NodeID
	Zone       string
	Caps       []string
	Alive      bool
	Unleased   bool           // it cannot renew its lease
	NoGuests   string         // why it runs no instances in spite of its capabilities
	VCPUs      int            // that instances can have
	MemoryMiB  int64          // that instances can have
	Archs      []string       // that its guests can have; none means x86_64 alone
	TPM        bool           // its guests can have one
	SecureBoot []string       // architectures for which it has such firmware
	GPUs       map[string]int // how many it has for each family of types
}

// hosts tells whether instances can be started on the node.
func (n NodeInfo) hosts() bool { return n.Alive && n.NoGuests == "" && slices.Contains(n.Caps, CapEC2) }

// runs tells whether the node's guests can have an architecture.
func (n NodeInfo) runs(arch string) bool {
	if len(n.Archs) == 0 {
		return arch == archX86
	}
	return slices.Contains(n.Archs, arch)
}

// Storage is what this package needs of the volumes' engine, from any node.
type Storage interface {
	// Freeze returns once the content of a pending snapshot of a volume is decided.
	Freeze(ctx context.Context, id fsm.SnapshotID) error
	// WriteBuilder writes into a pending snapshot that has a builder; durable at return.
	WriteBuilder(ctx context.Context, id fsm.SnapshotID, p []byte, off int64) error
	// FinishBuilder ends what WriteBuilder began: the snapshot becomes completed.
	FinishBuilder(ctx context.Context, id fsm.SnapshotID) error
}

// ObjectName names an object of S3, and the account whose rights are used for it.
type ObjectName struct {
	Account     fsm.AccountID
	Bucket, Key string
}

// Store is what exports need of S3.
type Store interface {
	// Check refuses a bucket that the account does not have, or whose KMS key the caller may not use.
	Check(ctx context.Context, c *principal.Caller, o ObjectName) error
	// Has tells whether an object is there.
	Has(ctx context.Context, o ObjectName) (bool, error)
	// Write makes an object of a file. It calls told with the number of bytes that are stored, at last just before the object appears; an
	// error of told ends it. After an error, Abandon removes what is left.
	Write(ctx context.Context, o ObjectName, file io.ReaderAt, size int64, told func(done int64) error) error
	// Abandon removes what unfinished writes have left.
	Abandon(ctx context.Context, o ObjectName) error
}

// ErrNoScreen means that an instance has no screen now.
var ErrNoScreen = errors.New("the instance has no screen")

// Config is what a Service needs.
type Config struct {
	Witnesses Witnesses
	// Monotonic measures leases, and never jumps. The default is Clock, for tests.
	Monotonic func() time.Time

	Region  string
	Node    fsm.NodeID // this one
	Control Group
	Nodes   func() []NodeInfo // every member, as gossip sees it now
	// NodesChanged is closed at the next change of what Nodes returns. Nil: it is looked at regularly.
	NodesChanged func() <-chan struct{}
	// OtherZones tells whether the instances of a lost node may start in other zones if their own has no room.
	OtherZones func() bool
	Storage    Storage
	Keys       Keys // nil: no volume can be encrypted
	// MayUseKey reports whether the service may use a KMS key on behalf of a caller.
	MayUseKey func(context.Context, *principal.Caller, principal.KeyUse) (bool, error)
	// Console is the last output of an instance's serial console and when it was written, asked of its node.
	Console func(ctx context.Context, i fsm.Instance) ([]byte, time.Time, error)
	// Screen is a picture of an instance's screen as JPEG, asked of its node. With wake, a key is pressed before. The error is ErrNoScreen if
	// it has none now.
	Screen func(ctx context.Context, i fsm.Instance, wake bool) ([]byte, error)
	// Interrupt sends an instance that runs a non-maskable interrupt. Variables returns its UEFI variables, which are empty if it has none. Both ask
	// the instance's node.
	Interrupt func(ctx context.Context, i fsm.Instance) error
	Variables func(ctx context.Context, i fsm.Instance) ([]byte, error)
	// Dictionary returns the dictionary with which AWS compresses UefiData, or nil if this node has none.
	Dictionary func() ([]byte, error)
	// Objects opens an object of S3 for an import, with its size. Nil where this node serves none.
	Objects func(ctx context.Context, c *principal.Caller, bucket, key string) (io.ReadCloser, int64, error)
	// Unpack writes the image files of an appliance's disks to a directory, the root disk first, and removes them after an error.
	Unpack func(ctx context.Context, ova, dir string, progress func(done, total int64)) (disks []string, err error)
	// ToRaw makes a raw disk of an image file, which must have the named format unless that is "", told in bytes as it goes on.
	ToRaw func(ctx context.Context, src, format, dst string, progress func(done, total int64)) error
	// Store is where exports go. Nil where this node serves no S3.
	Store Store
	// Blocks reads the snapshots of exports.
	Blocks Blocks
	// FromRaw makes a file of a format (VMDK, VHD) of a raw disk.
	FromRaw func(ctx context.Context, src, format, dst string, progress func(done, total int64)) error
	Scratch string // directory for files of imports and exports
	// Room refuses to go on with an import or an export when their files have filled the disk of Scratch up to what the node needs itself. Nil
	// refuses nothing.
	Room     func() error
	Leader   func() bool // whether this node leads the control group
	Replicas int         // copies of a volume's log
	Clock    func() time.Time
	// ExpiryClock decides what has expired. It stays behind Clock while that is in doubt. The default is Clock.
	ExpiryClock func() time.Time
	Rand        io.Reader
	Log         *slog.Logger

	// Upgraded tells whether every node knows the records of this version; see base.Config.
	Upgraded func() bool
	// ClosedDefaultVPC reports whether default VPCs stay without an internet gateway. Nil: they get one.
	ClosedDefaultVPC func(*fsm.View) bool
	// InstanceIDNames reports whether the IDs of new instances have A records by default. Nil: they do not.
	InstanceIDNames func(*fsm.View) bool
	// Trace says why a packet passes the networks; see base.Config.
	Trace func(v *fsm.View, q fsm.TraceQuestion) (fsm.Trace, error)
	// NodeLostAfter is how long a node must be dead before another carries out its imports and exports, and, while some nodes have an older version, before
	// what it was to end is ended without it; 0 means a minute.
	NodeLostAfter time.Duration
	// Stalled asks the nodes which volumes' I/O does not go on now. Nil knows of none.
	Stalled func(ctx context.Context) Stalled
}

// Service answers the operations of EC2: one method for each; see awsd/api/ec2api.
type Service struct {
	*base.Core
	*network.Service
	cfg Config
}

// New is a Service.
func New(cfg Config) *Service {
	if cfg.ExpiryClock == nil {
		cfg.ExpiryClock = cfg.Clock
	}
	core := base.New(base.Config{
		Region: cfg.Region, Control: cfg.Control, Clock: cfg.Clock, Rand: cfg.Rand, Log: cfg.Log,
		Upgraded: cfg.Upgraded, Trace: cfg.Trace, ClosedDefaultVPC: cfg.ClosedDefaultVPC,
	})
	cfg.Control = inTime{core.Control, cfg.Control}
	if cfg.Monotonic == nil {
		cfg.Monotonic = cfg.Clock
	}
	if cfg.NodeLostAfter == 0 {
		cfg.NodeLostAfter = time.Minute
	}
	if cfg.NodesChanged == nil {
		cfg.NodesChanged = func() <-chan struct{} { return nil }
	}
	if cfg.Room == nil {
		cfg.Room = func() error { return nil }
	}
	if cfg.OtherZones == nil {
		cfg.OtherZones = func() bool { return false }
	}
	return &Service{core, network.New(core), cfg}
}

// inTime is the control group, whose answers come in time or are refused.
type inTime struct {
	operation.Group
	all Group
}

// Changed is the group's.
func (g inTime) Changed(tables ...fsm.AnyTable) <-chan struct{} { return g.all.Changed(tables...) }

// node is what gossip tells of a node; not alive when it tells nothing.
func (s *Service) node(id fsm.NodeID) NodeInfo {
	for _, n := range s.cfg.Nodes() {
		if n.ID == id {
			return n
		}
	}
	return NodeInfo{ID: id}
}
