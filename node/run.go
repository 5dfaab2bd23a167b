package node

import (
	"context"
	"crypto/rand"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"hive/awsd"
	"hive/awsd/auth/access"
	"hive/ec2"
	"hive/fsm"
	"hive/gossip"
	"hive/internal/clock"
	"hive/internal/metrics"
	"hive/internal/seal"
	"hive/internal/supervise"
	"hive/internal/trace"
	"hive/node/cluster"
	"hive/node/console"
	"hive/node/nodedir"
	"hive/node/operator"
	"hive/node/peer"
	"hive/s3"
	"hive/s3/replicate"
	"hive/service/autoscaling"
	"hive/service/cloudtrail"
	"hive/service/dlm"
	"hive/service/elb"
	"hive/service/kms"
	"hive/service/kms/keystore"
)

// Options has the options of `hive run`.
type Options struct {
	Dir             string
	Bind, Advertise string   // override node.json after the host's address has changed
	Peers           []string // in addition to Config.Peers
	Disks           []string // where disks are mounted from now on, if that has changed
	Caps            []string // start only these of the node's capabilities
	Log             *slog.Logger
	Level           *slog.LevelVar         // of Log; nil: it cannot be changed
	LogEnd          func() ([]byte, error) // the end of Log; nil: it is not kept
	Ready           func()                 // called once the services run; may be nil
	Program         string                 // the file that this process runs, for Run's ErrAgain and for guests; "" if it is not hive

	// Services are served in addition to Hive's own. Tests use them.
	Services []awsd.Service
	// SystemClock replaces time.Now as the host's clock. Tests use it.
	SystemClock func() time.Time
}

// Run is the daemon. It returns after ctx has ended and everything is closed, or when the node cannot continue.
//
// A node starts in three steps. It opens its directory, its ports and its groups (open). It runs the stages below,
// which wait for each other where necessary. The last stage waits until the cluster has formed, and then starts the
// services of the node's capabilities (runServices). A node stops in reverse order: each stage ends once all later
// ones have ended (runStages).
func Run(ctx context.Context, opts Options) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	n := &Node{dir: nodedir.Dir(opts.Dir), opts: opts, log: opts.Log, stop: stop, began: time.Now(), disks: disks{leave: make(chan struct{}, 1)}}
	n.workers = supervise.New(n.log)
	ctx = n.workers.Context(ctx)
	if err := n.open(ctx); err != nil {
		return errors.Join(err, n.close())
	}
	n.log.Info("node", "id", n.cfg.Node, "cluster", n.cfg.ClusterID, "version", cluster.Version, "dir", opts.Dir)
	err := runStages(ctx, n.log, []stage{
		// Everything else communicates through the port, so it ends last.
		{"cluster port", func(ctx context.Context) error { return n.port.Run(ctx, n.traces.Handler(n.peerHandler())) }},
		// Every later stage may propose, so Raft ends after them.
		{"raft", n.runGroups},
		// Gossip announces the node's departure while Raft still runs, so that the other nodes learn of it in time.
		{"gossip", func(ctx context.Context) error { return n.gossip.Run(ctx, n.seeds) }},
		// From here on, an operator can query the status, even before the cluster has formed.
		{"admin socket", n.serveAdmin},
		{"membership", n.runMembership},
		{"services", n.runServices},
		{"systemd", n.runSupervised},
	})
	if err = errors.Join(err, n.close()); err == nil && n.beginsAgain.Load() {
		return ErrAgain
	}
	return err
}

// open prepares everything that the stages run. Each step depends on the steps before it.
func (n *Node) open(ctx context.Context) error {
	for _, step := range []func() error{
		n.lock, n.openClock, n.loadIdentity, n.followAddress, func() error { return n.checkStanding(ctx) },
		n.listen, n.beginEra, n.openGroups, func() error { return n.openGossip(ctx) },
	} {
		if err := step(); err != nil {
			return err
		}
	}
	// These depend on the control group only.
	n.registry = &cluster.Registry{Group: n.control, Sealer: n.box, Clock: n.clock.Now}
	n.keys = keystore.New(keystore.Config{Group: n.control, Sealer: n.box, Clock: n.clock.Now, Rand: rand.Reader})
	n.kms = kms.New(kms.Config{
		Region: n.cfg.Region, Control: everywhere{hopeful{n.control}}, Keys: n.keys, Clock: n.clock.Now, ExpiryClock: n.clock.Expiry, Rand: rand.Reader, Log: n.log, ReadPolicy: access.ReadKeyPolicy,
		MayPutPolicy: n.mayPutKeyPolicy,
	})
	n.traces = trace.NewRecorder(string(n.cfg.Node), cluster.Version, n.log)
	n.tuning.Store(&cluster.Tuning{})
	n.tuned = make(chan struct{})
	n.saver = newLogSaver(n)
	n.who, n.trail = n.newIdentity(), n.newTrail()
	n.watch = n.newWatching()
	n.balancing = n.newBalancing()
	n.scaling = n.newScaling()
	n.lifecycles = n.newLifecycles()
	n.lease = newHostLease(n)
	n.operators = n.newOperators()
	n.operator = n.operators.As(operator.Identity{Name: "operator", From: "admin socket"})
	return nil
}

// close closes the groups and releases the lock, even if open has failed halfway. The stages of the port and of
// gossip close those.
func (n *Node) close() error {
	errs := []error{n.clearEvicted()}
	for _, g := range n.groups {
		errs = append(errs, g.Close())
	}
	if n.unlock != nil {
		errs = append(errs, n.unlock())
	}
	return errors.Join(errs...)
}

// Node is a running node. Its fields are in the order in which they are opened.
type Node struct {
	dir  nodedir.Dir
	opts Options
	log  *slog.Logger
	stop context.CancelFunc // ends the node as a signal would

	workers     *supervise.Supervisor
	began       time.Time
	beginsAgain atomic.Bool // see again

	tuned     chan struct{} // closed once tuning has the cluster's settings
	tunedOnce sync.Once

	// The directory.
	unlock   func() error
	clock    *clock.Clock
	cfg      nodedir.Config
	box      *seal.Box
	ca       atomic.Pointer[[]byte] // see trusted
	identity *peer.Identity
	certify  sync.Mutex // held while the certificate is renewed

	// The node's place in the cluster.
	standing      standing
	search        peerSearch
	formerAddress string // see followAddress

	// The cluster.
	port       *peer.Port
	groups     []*group // control first, then index-0, index-1, …
	control    *group
	members    fsm.Kept[[]fsm.Member] // of control
	index      []*group
	gossip     *gossip.Gossip
	announcing sync.Mutex // held while this node changes what gossip tells of it
	registry   *cluster.Registry
	keys       *keystore.Store
	kms        *kms.Service
	epoch      atomic.Uint64 // of the settings that this node has written
	knownLevel atomic.Int64  // the cluster's level as last read; see reached
	tuning     atomic.Pointer[cluster.Tuning]
	traces     *trace.Recorder
	heldKeys   heldKeys
	disks      disks
	logs       logHosts
	leaving    evacuation
	who        *identity
	trail      *cloudtrail.Trail
	watch      watching
	scaling    *autoscaling.Service
	lifecycles *dlm.Service
	sshSigner  sshSigner
	balancing  *elb.Service
	operators  *operator.Service
	operator   *operator.Operator // the operator as which clients of the admin socket act
	saving     sync.Mutex         // held while this node writes a backup
	saver      *logSaver          // sends the log to the place of the backups
	held       hold               // keeps changes back while a backup reads the states

	// The services, while they run.
	serving   services
	blobs     blobHolder
	objects   atomic.Pointer[s3.Service]
	replicas  atomic.Pointer[replicate.Worker]
	compute   atomic.Pointer[ec2.Service]
	guests    guests
	lease     *hostLease
	events    eventBridge
	notify    notifications
	requests  metrics.Requests // to the AWS ports
	level     logLevel
	meters    struct{ raft, objects, volumes metrics.Disk }
	awsAsRoot lateHandler            // the AWS API for clients of the admin socket
	alsoAt    atomic.Pointer[string] // the other address of the AWS API, if there is one
	web       struct {               // the web console
		server  atomic.Pointer[console.Server]
		trouble atomic.Pointer[error] // why there is none
	}
}
