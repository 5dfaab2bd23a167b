package node

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"hive/ec2"
	"hive/fsm"
	"hive/gossip"
	"hive/index"
	"hive/index/remote"
	"hive/internal/clock"
	"hive/internal/metrics"
	"hive/internal/seal"
	"hive/internal/supervise"
	"hive/internal/trace"
	"hive/node/acme"
	"hive/node/alert"
	"hive/node/backup"
	"hive/node/backup/restore"
	"hive/node/certs"
	"hive/node/cluster"
	"hive/node/console"
	"hive/node/disks"
	"hive/node/drain"
	"hive/node/endpoint"
	"hive/node/indexhost"
	"hive/node/indexplacer"
	"hive/node/lease"
	"hive/node/membership"
	"hive/node/nodedir"
	"hive/node/operator"
	"hive/node/peer"
	"hive/node/placement"
	"hive/node/recovery"
	"hive/node/rotation"
	"hive/node/settings"
	"hive/node/shutdown"
	"hive/node/space"
	"hive/node/support"
	"hive/node/timesync"
	"hive/node/upgrade"
	"hive/node/usage"
	"hive/s3"
	"hive/s3/replicate"
	"hive/service"
	"hive/service/cloudtrail"
	"hive/service/cloudwatch/points"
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
	Program         string                 // path of this binary; "" if it is not hive

	// Services are served in addition to Hive's own. Tests use them.
	Services []func(service.Env) service.Definition
	// SystemClock replaces time.Now as the host's clock. Tests use it.
	SystemClock func() time.Time
}

// stopTimeout limits how long each top-level worker may take to stop. Without a quorum, the services use up their
// grace periods one after another, almost 40 s in all. `hive stop` waits for a minute.
const stopTimeout = 50 * time.Second

// Run is the daemon. It returns after signal has ended and everything is closed, or when the node cannot continue.
func Run(signal context.Context, opts Options) error {
	ctx, stop := context.WithCancel(context.WithoutCancel(signal))
	defer stop()
	opening := context.AfterFunc(signal, stop)
	defer opening()
	d := &daemon{Node: &Node{dir: nodedir.Dir(opts.Dir), opts: opts, log: opts.Log, began: time.Now()}, stop: stop}
	d.metrics = metrics.NewRegistry()
	d.guard = membership.NewGuard(membership.GuardConfig{Dir: d.dir, Peers: opts.Peers, Stop: stop, Log: d.log})
	d.workers = supervise.New(d.log)
	ctx = d.workers.Context(ctx)
	if err := d.open(ctx); err != nil {
		return errors.Join(err, d.close())
	}
	opening()
	defer context.AfterFunc(signal, func() { d.signaled(ctx) })()
	d.log.Info("node", "id", d.cfg.Node, "cluster", d.cfg.ClusterID, "version", cluster.Version, "dir", opts.Dir)
	err := runInOrder(ctx, d.log, stopTimeout, d.workerTable())
	if err = errors.Join(err, d.close()); err == nil && d.restarter.Requested() {
		return ErrRestart
	}
	return err
}

// open prepares everything that the workers run. Each step depends on the steps before it.
func (d *daemon) open(ctx context.Context) (err error) {
	if d.unlock, err = d.dir.Lock(); err != nil {
		return err
	}
	d.clock = timesync.OpenClock(d.dir, d.opts.SystemClock, d.log)
	if err := d.loadIdentity(); err != nil {
		return err
	}
	formerAddress, err := membership.ResolveAddress(d.dir, &d.cfg, d.opts.Advertise != "", d.log)
	if err != nil {
		return err
	}
	if err := d.guard.CheckPeers(ctx, d.cfg); err != nil {
		return err
	}
	for _, step := range []func() error{d.listen, d.openGroups, func() error { return d.openGossip(ctx) }} {
		if err := step(); err != nil {
			return err
		}
	}
	d.keys = keystore.New(keystore.Config{Group: d.control, Sealer: d.box, Clock: d.clock.Now, Rand: rand.Reader})
	d.traces = trace.NewRecorder(string(d.cfg.Node), cluster.Version, d.log)
	d.newClusterComponents(formerAddress)
	d.newDataComponents()
	d.newEndpoint()
	d.who, d.trail = d.newIdentity(), d.newTrail()
	d.points = d.newPoints()
	d.elb = d.newBalancerTelemetry()
	d.newCertificates()
	d.operators = d.newOperators()
	d.operator = d.operators.As(operator.Identity{Name: "operator", From: "admin socket"})
	return nil
}

// close closes the groups and releases the lock, even if open has failed halfway. The workers of the port and of
// gossip close those.
func (d *daemon) close() error {
	if d.indexClient != nil {
		d.indexClient.Close()
	}
	errs := []error{d.clearEvicted()}
	if d.control != nil {
		errs = append(errs, d.control.Close(), d.indexHost.Close())
	}
	if d.unlock != nil {
		errs = append(errs, d.unlock())
	}
	return errors.Join(errs...)
}

// daemon owns a Node's lifecycle, and the components that only operators and other nodes reach.
type daemon struct {
	*Node
	stop   context.CancelFunc // ends the node as a signal would
	unlock func() error

	indexClient *remote.Client

	floating   *endpoint.Holder
	nameServer *endpoint.NameServer

	registry  *cluster.Registry
	guard     *membership.Guard
	monitor   *membership.Monitor
	renewer   *certs.Renewer
	rotator   *rotation.Rotator
	recovery  *recovery.Coordinator
	restarter *upgrade.Restarter
	barrier   backup.Barrier
	backups   *backup.Manager
	alerts    *alert.Manager
	restores  *restore.Manager
	disks     *disks.Manager
	placer    *indexplacer.Placer
	drainer   *drain.Drainer
	logLevel  *support.LogLevel
	web       struct { // the web console
		server  atomic.Pointer[console.Server]
		trouble atomic.Pointer[error] // why there is none
	}
}

// Node has what the services are built from.
type Node struct {
	dir     nodedir.Dir
	opts    Options
	log     *slog.Logger
	workers *supervise.Supervisor
	began   time.Time

	// The directory.
	clock    *clock.Clock
	cfg      nodedir.Config
	box      *seal.Box
	identity *certs.Store

	endpointCert *certs.Endpoint

	// The cluster.
	port       *peer.Port
	control    *group
	members    fsm.Kept[[]fsm.Member] // of control
	router     *index.Router
	indexHost  *indexhost.Host
	gossip     *gossip.Gossip
	announcing sync.Mutex // held while this node changes its gossip metadata
	gate       upgrade.Gate
	tuning     *settings.Cache
	timesync   *timesync.Syncer
	shards     *placement.Shards
	logs       *placement.Logs
	keys       *keystore.Store
	traces     *trace.Recorder
	who        *identity
	trail      *cloudtrail.Trail
	points     *points.Store
	elb        balancerTelemetry
	operators  *operator.Service
	operator   *operator.Operator // the operator as which clients of the admin socket act

	acme *acme.Manager

	// The services, while they run.
	serving   services
	blobs     blobHolder
	objects   atomic.Pointer[s3.Service]
	replicas  atomic.Pointer[replicate.Worker]
	compute   atomic.Pointer[ec2.Service]
	guests    guests
	lease     *lease.Host
	shutdown  *shutdown.Coordinator
	routes    announcedRoutes
	events    eventBridge
	notify    notifications
	metrics   *metrics.Registry
	awsAsRoot lateHandler            // the AWS API for clients of the admin socket
	alsoAt    atomic.Pointer[string] // the other address of the AWS API, if there is one

	space  *space.Guard
	ledger *usage.Ledger
}

// clearEvicted kills the guests of an evicted node and removes their networks and public addresses. Guests outlive the
// daemon, and the cluster runs these instances elsewhere.
func (d *daemon) clearEvicted() error {
	if !d.guard.Evicted() {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), stopTimeout)
	defer cancel()
	if err := lease.ClearHost(ctx, d.opts.Dir, d.log); err != nil {
		return fmt.Errorf("stop the instances of a removed node: %w", err)
	}
	return nil
}

// ErrRestart means that the caller of Run should execute the installed binary.
var ErrRestart = errors.New("the node is restarting")
