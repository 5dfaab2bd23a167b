// Package vm is a node's agent for its instances. It reconciles the guests on the node with their records and
// proposes the states that it observes. It never chooses a node, an address or a volume. Guests outlive the daemon:
// the next daemon adopts those that are still running.
package vm

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"hive/fsm"
	"hive/internal/supervise"
	"hive/internal/tick"
	"hive/vm/cgroup"
	"hive/vm/qemu"
)

// Group is the Raft group "control".
type Group interface {
	Propose(ctx context.Context, cmd fsm.Command) error
	ReadIndex(ctx context.Context) error
	View(fn func(*fsm.View) error) error
	Changed(tables ...fsm.AnyTable) <-chan struct{}
}

// Volumes opens and closes volumes on this node. All methods are idempotent. Attach fails when the generation is no
// longer the guest's current one (fsm.Volume.GuestGeneration). Detach of a volume that is not open succeeds.
type Volumes interface {
	Attach(ctx context.Context, id fsm.VolumeID, generation uint64) (socket, export string, err error)
	Detach(ctx context.Context, id fsm.VolumeID, generation uint64) error
	// Forward serves a volume that another node has open, until Attach or Detach. Clients then connect again, to the same socket. dial connects
	// to the export of that node.
	Forward(ctx context.Context, id fsm.VolumeID, dial func(context.Context) (net.Conn, error)) (socket, export string, err error)
	// Freeze durably fixes the content of a pending snapshot.
	Freeze(ctx context.Context, id fsm.SnapshotID) error
}

// Network connects interfaces on this node. All methods are idempotent. A tap has a descriptor for each queue,
// which the caller closes.
type Network interface {
	// Plug returns a tap with at most so many queues, and its MTU. A maxMTU of 0 means no limit.
	Plug(ctx context.Context, id fsm.InterfaceID, queues, maxMTU int) (tap []*os.File, mtu int, err error)
	Unplug(ctx context.Context, id fsm.InterfaceID) error
	// Await returns a tap for an interface whose guest is still on another node. It is connected once the guest is here by the records.
	Await(ctx context.Context, id fsm.InterfaceID, queues, mtu int) (tap []*os.File, err error)
}

// Sealer encrypts secrets for the records. context binds a value to its record.
type Sealer interface {
	Seal(plain []byte, context string) ([]byte, error)
	Open(sealed []byte, context string) ([]byte, error)
}

// Peers reaches the agents of other nodes.
type Peers interface {
	Client() *http.Client // asks their Handlers: https://NODE/instance/…
	// Open is Agent.Open on another node.
	Open(ctx context.Context, node fsm.NodeID, id fsm.InstanceID, way string) (net.Conn, error)
}

// ErrNotHere means that the instance is not on this node.
var ErrNotHere = errors.New("instance is not on this node")

// Defaults for Config.
const (
	DefaultStopTimeout      = time.Minute
	DefaultTerminateTimeout = 3 * time.Second
	DefaultLaunchTimeout    = 2 * time.Minute
	DefaultLaunches         = 4
)

const (
	lookEvery = 5 * time.Second // each guest is checked at least this often
	sweep     = time.Minute     // each instance directory is checked this often
)

// Config holds an agent's dependencies and settings. Durations and counts of 0 mean the default.
type Config struct {
	Node     fsm.NodeID
	Dir      string // state files, firmware variables, consoles
	RunDir   string // sockets; at most 70 bytes long
	Control  Group
	Volumes  Volumes
	Network  Network
	Sealer   Sealer
	Peers    Peers               // nil: instances stay where they are
	Wrap     []string            // put before QEMU's command line; the wrapper must exec QEMU, not fork it
	GPUs     map[string][]string // PCI addresses of the devices for each family of instance types
	Baseline func() string       // the CPU baseline of guests that start now; nil or "": none
	Clock    func() time.Time
	Log      *slog.Logger

	Unthrottled func() bool // whether volumes may exceed the performance of their type; nil: never
	Integration func() bool // whether guests that start now get guest integration; nil: never

	// Reach probes the primary interface of a guest, and counts the packets that came from it. nil: no probes.
	Reach func(fsm.InstanceID) (replied bool, sent uint64, err error)
	// Threads returns the threads per core of an instance type. nil: one.
	Threads func(instanceType string) int
	// Processors returns those of all nodes with KVM, for a CPU baseline. nil: only this host's counts.
	Processors func() []qemu.Processor
	// Probed is called when Abilities have changed. It may be nil.
	Probed func()

	StopTimeout      time.Duration // from the power button to the kill, for a stop or a reboot; default 1 minute
	TerminateTimeout time.Duration // the same for a termination; default 3 s
	LaunchTimeout    time.Duration // how long a launch is retried; default 2 minutes
	Launches         int           // how many run at once; default 4
	MoveRate         int64         // bytes per second for each guest that moves; default: what the network takes
	Accel            string        // kvm or tcg; empty: a probe decides
	Cgroups          string        // the cgroup in which each guest gets its own; default cgroup.Delegated
}

// Agent manages the instances of a node.
type Agent struct {
	cfg      Config
	cgroups  cgroup.Parent
	launches chan struct{} // a semaphore for concurrent launches
	probed   chan struct{} // closed when host is known
	workers  supervise.WaitGroup

	halting   chan struct{} // closed by beginHalt
	beginHalt func()
	haltLimit atomic.Int64 // a time.Duration

	mu      sync.Mutex      // guards the fields below
	life    context.Context // Run's; nil before
	host    host
	guests  map[fsm.InstanceID]*guest
	failure string // the last error of reading the state, so that it is logged once
	// loadErrors has the last output of each QEMU that ended while its guest was arriving, until the source asks.
	loadErrors map[fsm.InstanceID]string
}

// host describes how guests run on this node.
type host struct {
	binary    string // the QEMU that was probed
	accel     string // empty until the probe has ended
	why       string
	sandbox   bool // QEMU may make only some system calls
	jail      bool // QEMU runs as a user of its own; see package jail
	awaitsKVM bool // the node has had KVM, and starts no guests of its architecture without it
	processor qemu.Processor
}

// New returns an agent and creates its directories.
func New(cfg Config) (*Agent, error) {
	if cfg.Control == nil || cfg.Volumes == nil || cfg.Network == nil || cfg.Sealer == nil || cfg.Clock == nil || cfg.Log == nil {
		return nil, errors.New("vm: control, volumes, network, sealer, clock and log are needed")
	}
	if len(cfg.RunDir) > 70 {
		return nil, fmt.Errorf("vm: %s: path is too long for a socket directory", cfg.RunDir)
	}
	for _, dir := range []string{cfg.Dir, cfg.RunDir} {
		if err := os.MkdirAll(dir, 0o700); err != nil {
			return nil, err
		}
	}
	set := func(d *time.Duration, value time.Duration) {
		if *d == 0 {
			*d = value
		}
	}
	set(&cfg.StopTimeout, DefaultStopTimeout)
	set(&cfg.TerminateTimeout, DefaultTerminateTimeout)
	set(&cfg.LaunchTimeout, DefaultLaunchTimeout)
	if cfg.Launches == 0 {
		cfg.Launches = DefaultLaunches
	}
	if cfg.MoveRate == 0 {
		cfg.MoveRate = 1 << 36 // more than any network has, while QEMU's own default is 1 Gbit/s
	}
	cgroups, err := cgroupsOf(cmp.Or(cfg.Cgroups, cgroup.Delegated), cfg.Dir)
	if err != nil {
		return nil, err
	}
	halting := make(chan struct{})
	return &Agent{
		cfg: cfg, cgroups: cgroups, launches: make(chan struct{}, cfg.Launches), probed: make(chan struct{}), guests: map[fsm.InstanceID]*guest{},
		loadErrors: map[fsm.InstanceID]string{}, halting: halting, beginHalt: sync.OnceFunc(func() { close(halting) }),
	}, nil
}

// Run manages the instances until ctx ends, and leaves the guests running. It may be called once.
func (a *Agent) Run(ctx context.Context) error {
	// Guests that already run need not wait for the probe.
	a.workers.Go(func() { supervise.Loop(ctx, worker, func(ctx context.Context) { a.probe(ctx, a.detect) }) })
	a.catchUp(ctx)
	a.mu.Lock()
	a.life = ctx
	a.mu.Unlock()
	supervise.Loop(ctx, worker, func(context.Context) { a.dispatch(ctx) }) // the guests' goroutines outlive a restart
	a.workers.Wait()
	if left := a.left(); len(left) > 0 {
		a.cfg.Log.Info("instances keep running without the daemon", "count", len(left), "instances", left)
	}
	return nil
}

// dispatch wakes the goroutines of instances whose records change, until ctx ends.
func (a *Agent) dispatch(ctx context.Context) {
	var swept time.Time
	for all := true; ctx.Err() == nil; {
		changed := a.cfg.Control.Changed(fsm.Instances, fsm.Volumes, fsm.Interfaces)
		if now := a.cfg.Clock(); now.Sub(swept) >= sweep {
			a.sweep(ctx)
			swept = now
		}
		a.wakeAll(ctx, all)
		all = false
		select {
		case <-ctx.Done():
		case <-changed:
		case <-tick.After(lookEvery):
			all = true
		}
	}
}

// pause waits for d or until ctx ends.
func pause(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}

// Accel returns the accelerator that guests use on this node, and the reason. Both are empty until the probe has
// ended.
func (a *Agent) Accel() (accel, why string) {
	a.mu.Lock()
	accel, why = a.host.accel, a.host.why
	if a.host.awaitsKVM {
		accel = "waiting for kvm"
	}
	a.mu.Unlock()
	if accel != "" && a.cgroups.Check() != nil {
		why += "; a busy instance can slow down the others: run `hive doctor`"
	}
	return accel, why
}

// catchUp waits until the local state is as new as the cluster's. On an older state, the agent could kill a guest
// that is wanted.
func (a *Agent) catchUp(ctx context.Context) {
	for {
		err := a.cfg.Control.ReadIndex(ctx)
		if err == nil || ctx.Err() != nil {
			return
		}
		a.complain("cannot reconcile instances yet: the control group is not responding", err)
		pause(ctx, retry)
	}
}

// complain logs an error of the main loop, once for as long as it stays the same.
func (a *Agent) complain(what string, err error) {
	a.mu.Lock()
	known := a.failure == err.Error()
	a.failure = err.Error()
	a.mu.Unlock()
	if !known {
		a.cfg.Log.Error(what, "err", err)
	}
}

// wakeAll wakes the goroutines of this node's instances, and of instances that left something on this node. Unless
// all is set, it skips instances whose records have not changed.
func (a *Agent) wakeAll(ctx context.Context, all bool) {
	a.mu.Lock()
	marks := map[fsm.InstanceID]uint64{}
	for id := range a.guests {
		marks[id] = 0
	}
	a.mu.Unlock()
	err := a.cfg.Control.View(func(v *fsm.View) error {
		for id := range marks {
			if i, ok := fsm.Instances.Get(v, id); ok {
				marks[id] = markOf(v, i)
			}
		}
		for id, i := range fsm.Instances.By(v, fsm.ByNode, string(a.cfg.Node)) {
			if i.Runs() {
				marks[id] = markOf(v, i)
			}
		}
		return nil
	})
	if err != nil {
		a.complain("cannot reconcile instances", err)
		return
	}
	for id, mark := range marks {
		a.wake(ctx, id, mark, all)
	}
}

// markOf returns a number that changes with the records of the instance, its volumes and its interfaces. If two states
// ever have the same number, the next periodic check sees the change.
func markOf(v *fsm.View, i fsm.Instance) uint64 {
	mark := i.Rev
	for _, x := range fsm.VolumesOf(v, i.ID) {
		mark = mark*31 + x.Rev
	}
	for _, n := range secondary(v, i) {
		mark = mark*31 + n.Rev
	}
	return mark
}

// sweep wakes each instance that has a directory on this node.
func (a *Agent) sweep(ctx context.Context) {
	here, err := os.ReadDir(a.cfg.Dir)
	if err != nil {
		a.complain("cannot reconcile instances", err)
		return
	}
	for _, e := range here {
		if strings.HasPrefix(e.Name(), "i-") {
			a.wake(ctx, fsm.InstanceID(e.Name()), 0, true)
		}
	}
}

// wake starts the instance's goroutine if it has none. It wakes a running one if the mark has changed or always is
// set.
func (a *Agent) wake(ctx context.Context, id fsm.InstanceID, mark uint64, always bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.wakeLocked(ctx, id, mark, always)
}

func (a *Agent) wakeLocked(ctx context.Context, id fsm.InstanceID, mark uint64, always bool) *guest {
	g, ok := a.guests[id]
	if !ok {
		g = &guest{
			a: a, id: id, dir: filepath.Join(a.cfg.Dir, string(id)), wake: make(chan struct{}, 1), errands: make(chan errand, 1),
			freezes: make(chan struct{}, 1), log: a.cfg.Log.With("instance", string(id)),
		}
		a.guests[id] = g
		a.workers.Go(func() { supervise.Loop(ctx, worker, func(context.Context) { g.run(ctx) }) })
	} else if !always && g.mark == mark {
		return g
	}
	g.mark = mark
	select {
	case g.wake <- struct{}{}:
	default:
	}
	return g
}

// forget removes an instance's entry. It returns false if the instance was woken meanwhile and must be checked again.
func (a *Agent) forget(g *guest) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(g.wake)+len(g.errands) > 0 {
		return false
	}
	delete(a.guests, g.id)
	return true
}

// left returns the instances whose guests were running when their goroutines ended.
func (a *Agent) left() []fsm.InstanceID {
	a.mu.Lock()
	defer a.mu.Unlock()
	var ids []fsm.InstanceID
	for id, g := range a.guests {
		if g.left {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

// Busy describes the work that must finish before the daemon ends: starts, stops, and volumes that are being attached
// or detached. It is empty if there is none.
func (a *Agent) Busy() []string {
	a.mu.Lock()
	defer a.mu.Unlock()
	var words []string
	for id, g := range a.guests {
		if w := g.doing(); w != "" {
			words = append(words, "instance "+string(id)+" "+w)
		}
	}
	slices.Sort(words)
	return words
}

// now returns the time in Unix milliseconds.
func (a *Agent) now() int64 { return a.cfg.Clock().UnixMilli() }
