// Package operator has the operations for the operators of a cluster: accounts and their deletion, the audit trail,
// status, membership and settings. Every user interface calls the same methods: the admin socket today, a web console
// later. The package speaks neither HTTP nor Raft and starts no service. The node passes its dependencies as small
// interfaces.
package operator

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"time"

	"hive/fsm"
	"hive/index"
	"hive/node/admin"
	"hive/node/cluster"
	"hive/service/iam"
)

// Control is the control group. Propose and ReadIndex wait for a leader, for a time that suits an interactive user.
type Control interface {
	View(fn func(*fsm.View) error) error
	ReadIndex(ctx context.Context) error
	// Propose returns once the change applies on every node.
	Propose(ctx context.Context, cmd fsm.Command) error
	Changed(tables ...fsm.AnyTable) <-chan struct{}
}

// Group is a Raft group, which may be on other nodes.
type Group interface {
	ID() fsm.GroupID
	Nodes() []fsm.NodeID    // on which it is placed; none: every member
	Ready() <-chan struct{} // closed once the state is restored
	// Part returns this node's progress, or the leader's if it has no replica, and the group's servers.
	Part(ctx context.Context) (admin.Group, []cluster.Server, error)
	Leader() (fsm.NodeID, bool)
	// TransferLeadership makes another server the leader: to, or the most up-to-date follower if to is "".
	TransferLeadership(ctx context.Context, to fsm.NodeID) error
}

// Nodes queries all nodes of the cluster, including this one. If a query fails, the Error field of the answer says
// why.
type Nodes interface {
	Alive(node fsm.NodeID) bool
	Seen(node fsm.NodeID) string // a value for admin.Member's Health
	Health(ctx context.Context, node fsm.NodeID) admin.NodeHealth
	Peer(ctx context.Context, group fsm.GroupID, node fsm.NodeID) admin.Peer
	Digest(ctx context.Context, group fsm.GroupID, node fsm.NodeID) admin.Digest
	Program(ctx context.Context, node fsm.NodeID) admin.Program
	Restart(ctx context.Context, node fsm.NodeID) error
}

// Self is the node that handles the request.
type Self interface {
	About() admin.Status // names, version and services; Status adds the rest
	Guests(v *fsm.View) *admin.Guests
	Waits() []string // work that must finish before the node can stop
	Stop()           // ends the node as a signal would
}

// Blobs is this node's part in the blob layer, which may not run yet.
type Blobs interface {
	Trouble() error                           // why this node accepts no writes
	Places() *admin.Places                    // nil while the blob layer does not run
	Damage() (rotten, unsafe int)             // numbers of shards and blobs to be repaired
	HeldBy(node fsm.NodeID) (Holdings, error) // zero until the cluster has formed
	// Placement tells which nodes keep objects, and what follows from a wish. It leaves the State to the caller.
	Placement(v *fsm.View, wish fsm.Placing) (admin.Placement, error)
	// Growth returns the command that gives objects as many shards as the nodes allow, or nil if they have them.
	Growth(v *fsm.View) (fsm.Command, error)
	// Cold returns the command that adds places for cold objects, or an error that says why there can be none.
	Cold(v *fsm.View) (fsm.Command, error)
	Scrub(ctx context.Context) (admin.Scrub, error)
}

// Holdings counts the partitions in which a node has a place.
type Holdings struct {
	Partitions int
	Needed     int // partitions that would have too few shards without the node
	Of         int // all partitions
	Giving     int // partitions whose place another node is still taking over from it
}

type Trail interface {
	// Operate runs change and records it as an event, unless it changed nothing. asked has the account, the name of
	// the operation, its parameters, and the identity and address of the operator.
	Operate(ctx context.Context, asked fsm.AuditEvent, change func(context.Context) error) error
	// Settle waits until the trail has the complete event of every call that was answered.
	Settle(ctx context.Context, account fsm.AccountID) error
}

// Config has the dependencies of a Service.
type Config struct {
	Cluster     fsm.ClusterID
	CA          func() []byte // certificate, PEM; the first one is in use
	Region      string
	JoinCommand func(token string) string // returns the command for people to copy
	APIPort     string                    // of all AWS services, on nodes with the capability for it

	Control   Control
	Groups    func() []Group // the control group first, then the index groups
	Router    *index.Router
	Placer    IndexPlacer
	Registry  *cluster.Registry
	Sealer    cluster.Sealer
	Nodes     Nodes
	Self      Self
	Blobs     Blobs
	Trail     Trail
	Providers Providers
	Keys      Keys                             // nil: nothing is told of keys
	Tenants   func() (Compute, Objects, error) // the services that hold accounts' resources; an error until they run
	// CheckFloating refuses a new floating address that is in use or that this host cannot hold.
	CheckFloating func(netip.Addr) error
	// Meters returns an error until S3 runs.
	Meters    func() (Meters, error)
	ImportKey func(context.Context, fsm.AccountID, iam.ImportedKey) error
	// LacksBaseline returns why the guests of a node cannot have a CPU baseline, or "".
	LacksBaseline func(ctx context.Context, node fsm.NodeID, baseline string) (string, error)
	// Move has a running instance go on on another node. tell gets how much of it has been copied, in percent. pause is how long the guest stood
	// still, in ms.
	Move   func(ctx context.Context, i fsm.Instance, to fsm.NodeCapacity, tell func(percent int)) (pause int64, err error)
	Events func(context.Context, admin.EventCredentialsRequest) (admin.EventCredentials, error)
	// RegisterACME creates an account at an ACME CA.
	RegisterACME func(context.Context, admin.ACMERequest) (fsm.ACMEAccount, error)
	// ProbeSSO checks an identity provider and returns the scopes to request from it.
	ProbeSSO    func(context.Context, fsm.SSOProvider) ([]string, error)
	ProbeIssuer func(ctx context.Context, url, ca string) error
	// SSORedirect returns the console's redirect URI.
	SSORedirect func() string
	// TestTarget sends a test message to a notification target, and returns why the target has not taken it.
	TestTarget func(ctx context.Context, target fsm.NotificationTarget) error
	// Download returns the content of a URL, up to limit bytes.
	Download func(ctx context.Context, url string, limit int64) ([]byte, error)
	// Dial opens a connection to a port of a running instance.
	Dial func(ctx context.Context, i fsm.Instance, port int) (net.Conn, error)
	// Trace says why a packet passes the networks of the cluster, or where it stops.
	Trace       func(ctx context.Context, q fsm.TraceQuestion) (fsm.Trace, error)
	Replication Replication
	Instruments Instruments
	// VolumeLogs counts the volumes whose logs are not where they should be; nil if there are none. The function may be nil.
	VolumeLogs func(v *fsm.View) *admin.VolumeLogs
	Backups    Backups
	Restores   Restores
	TestAlerts func(context.Context) (destinations []string, err error)
	Recovery   Recovery
	KeyRing    KeyRing

	Clock func() time.Time
	Rand  io.Reader
	Log   *slog.Logger
	// Usage is usage.Ledger.Count.
	Usage    func(context.Context, fsm.AccountID) (bytes int64, largest map[string]int64, err error)
	Shutdown Shutdown
}

// Keys is the key store of the accounts' data.
type Keys interface {
	// Trouble describes what is lost or damaged.
	Trouble(v *fsm.View) []string
	// Rotation returns the command that gives an account a new key.
	Rotation(v *fsm.View, account fsm.AccountID) (fsm.Command, error)
}

// patience is the time limit for recording a change of the cluster.
const patience = 10 * time.Second

// Service implements the operations. As returns it for one operator.
type Service struct {
	cfg     Config
	state   question
	debts   debts
	repairs remoteRepairs
}

func New(cfg Config) *Service { return &Service{cfg: cfg} }

// Identity identifies an operator in the audit trail.
type Identity struct {
	Name string
	From string // the operator's address, or the interface in use
}

// Operator is the Service for one operator. The audit trail records the operator's changes under their Identity.
type Operator struct {
	*Service
	who Identity
}

// As returns the service for one operator.
func (s *Service) As(who Identity) *Operator { return &Operator{s, who} }

// Waits lists the work that must finish before this node can stop.
func (o *Operator) Waits() []string { return o.cfg.Self.Waits() }

// Stop ends this node as a signal would.
func (o *Operator) Stop() { o.cfg.Self.Stop() }

// Scrub verifies every shard of this node, and repairs damaged and missing ones.
func (o *Operator) Scrub(ctx context.Context) (admin.Scrub, error) { return o.cfg.Blobs.Scrub(ctx) }

// operate runs a change to an account and records it in the account's audit trail. account is "" for a change to the
// cluster and for the deletion of an account. Those are recorded in the trail of the account that init created.
func (o *Operator) operate(ctx context.Context, account fsm.AccountID, name string, parameters map[string]any, change func(context.Context) error) error {
	if account == "" {
		var err error
		if account, err = o.FirstAccount(); err != nil {
			return err
		}
	}
	raw, err := json.Marshal(parameters)
	if err != nil {
		return fmt.Errorf("parameters of %s: %w", name, err)
	}
	err = o.cfg.Trail.Operate(ctx, fsm.AuditEvent{
		Account: account, Name: name, Parameters: raw, PrincipalID: o.who.Name, SourceIP: o.who.From,
	}, change)
	if err == nil {
		o.cfg.Log.Info("operator made a change", "operator", o.who.Name, "account", account, "change", name, "parameters",
			parameters)
	}
	return err
}

// operated is operate for a change that is a single command.
func (o *Operator) operated(ctx context.Context, account fsm.AccountID, name string, parameters map[string]any, cmd fsm.Command) error {
	return o.operate(ctx, account, name, parameters, func(ctx context.Context) error { return o.cfg.Control.Propose(ctx, cmd) })
}

// FirstAccount returns the oldest account, which init created.
func (s *Service) FirstAccount() (id fsm.AccountID, err error) {
	err = s.cfg.Control.View(func(v *fsm.View) error {
		if id = fsm.FirstAccount(v); id == "" {
			return errors.New("the cluster has no account")
		}
		return nil
	})
	return id, err
}
