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
	"time"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/ec2/base"
	"hive/ec2/failover"
	"hive/ec2/network"
	"hive/ec2/scheduler"
	"hive/fsm"
)

// Group is what this package needs of the control group.
type Group interface {
	operation.Group
	// Changed is closed when the next entries have been applied.
	Changed(tables ...fsm.AnyTable) <-chan struct{}
}

// Storage is what this package needs of the volumes' engine, from any node.
type Storage interface {
	// Freeze returns once the content of a pending snapshot of a volume is decided.
	Freeze(ctx context.Context, id fsm.SnapshotID) error
	// FinishBuilder completes a snapshot that a hidden volume writes.
	FinishBuilder(ctx context.Context, id fsm.SnapshotID) error
}

// ErrNoScreen means that an instance has no screen now.
var ErrNoScreen = errors.New("the instance has no screen")

// Config is what a Service needs.
type Config struct {
	Witnesses failover.Witnesses
	// Monotonic measures leases, and never jumps. The default is Clock, for tests.
	Monotonic func() time.Time

	Region  string
	Node    fsm.NodeID // this one
	Control Group
	Nodes   func() []scheduler.Node // every member, as gossip sees it now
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
	// FreezeGuest freezes the file systems of a running instance until thaw is called. It does nothing for a guest
	// without a guest agent. Nil: no guest is frozen.
	FreezeGuest func(ctx context.Context, i fsm.Instance) (thaw func(), err error)
	// Dictionary returns the dictionary with which AWS compresses UefiData, or nil if this node has none.
	Dictionary func() ([]byte, error)
	Leader     func() bool // whether this node leads the control group
	Replicas   int         // copies of a volume's log
	Clock      func() time.Time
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
	// NodeLostAfter is that of failover.Config; 0 means a minute.
	NodeLostAfter time.Duration
	// Stalled asks the nodes which volumes' I/O does not go on now. Nil knows of none.
	Stalled      func(ctx context.Context) Stalled
	PublicDomain fsm.PublicDomain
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
		PublicDomain: cfg.PublicDomain,
		Region:       cfg.Region, Control: cfg.Control, Clock: cfg.Clock, Rand: cfg.Rand, Log: cfg.Log,
		Upgraded: cfg.Upgraded, Trace: cfg.Trace, ClosedDefaultVPC: cfg.ClosedDefaultVPC,
	})
	cfg.Control = inTime{core.Control, cfg.Control}
	if cfg.Monotonic == nil {
		cfg.Monotonic = cfg.Clock
	}
	if cfg.NodeLostAfter == 0 {
		cfg.NodeLostAfter = time.Minute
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

func (s *Service) cluster() scheduler.Cluster {
	return scheduler.Cluster{Nodes: s.cfg.Nodes, OtherZones: s.cfg.OtherZones}
}
