// Package dataplane reconciles the network of one node with the state that vpc computes: a network namespace for each
// VPC with taps, routes, a tunnel, a firewall and the servers for its guests. It repairs changes that others make.
// Guests' traffic is not interrupted when the daemon ends or starts. The package never makes decisions, and never
// touches the host's own links, routes or rules.
package dataplane

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"

	"hive/fsm"
	"hive/internal/supervise"
	"hive/internal/tick"
	"hive/net/dns"
	"hive/net/vpc"
)

// Causes that a caller can act on.
var (
	ErrNotHere = errors.New("not on this node")
	ErrConfig  = errors.New("configuration")

	errNotYet = errors.New("the cluster state is not available yet")
)

// Group gives access to the records of the control Raft group.
type Group interface {
	View(fn func(*fsm.View) error) error
	Changed(tables ...fsm.AnyTable) <-chan struct{}
	ReadIndex(ctx context.Context) error
}

// Server serves the guests of a VPC on a listener inside its namespace until ctx ends, and closes the listener.
type Server interface {
	Serve(ctx context.Context, id fsm.VPCID, l net.Listener) error
}

// Config holds the dependencies and settings of a Dataplane.
type Config struct {
	Node       fsm.NodeID
	Tag        string // 8 hex digits for the cluster and the node, part of the name of everything it creates
	Control    Group
	Underlay   func() map[fsm.NodeID]vpc.Underlay // tunnel endpoints of the nodes, including this one
	Metadata   Server                             // HTTP at vpc.MetadataAddress
	API        Server                             // the AWS API at vpc.APIAddress, HTTP and HTTPS on each of its ports; nil: not served
	Resolvers  dns.Resolvers                      // for names that are not instances'
	Floating   func() netip.Addr                  // the floating address, which instances must not reach; may be nil
	Reachable  func() []netip.Prefix              // private ranges that instances reach outside of their VPC; nil: none
	Announce   func([]netip.Prefix)               // learns the public addresses of the node's instances and gateways, again at each check; nil: not told
	Every      time.Duration                      // interval between checks for drift; 0 means 5 s
	Patience   time.Duration                      // after which the gateways of a lost node move; 0 means 10 s
	Encryption *Encryption                        // nil: tunnels are never encrypted

	Clock func() time.Time // what guests get by NTP; nil means time.Now
	// Configured is closed once the settings are loaded. Nil means that they are.
	Configured <-chan struct{}
	// Conntrack returns the size of the host's connection tracking table. Nil asks the kernel.
	Conntrack func() (vpc.Conntrack, error)

	OpenVSwitch OpenVSwitch
	Log         *slog.Logger
	ClusterName func() string // see dns.Server
}

// Dataplane manages the network of one node.
type Dataplane struct {
	cfg    Config
	ns     netns.NsHandle // where New was called; the tunnels' sockets are in it
	home   *rtnetlink     // in ns
	bridge *bridge
	router *dns.Router
	ready  chan struct{} // closed once Run runs
	wake   chan struct{}
	bare   atomic.Pointer[Bare] // nil: nothing is to be encrypted
	lease  lease
	offLAN atomic.Pointer[map[fsm.SubnetID]error] // see BridgeProblems

	proxies proxyList

	mu       sync.Mutex // guards the fields below, and every change of the network
	spaces   map[fsm.VPCID]*space
	planner  vpc.Planner
	arrivals arrivals
	wire     *wire                       // nil: tunnels are not encrypted
	wired    []wirePeer                  // the nodes of the last complete setup; nil: unknown or none
	plain    bool                        // nothing of encryption is on the host
	done     *vpc.State                  // the last applied state; nil when unknown, which causes a full check
	known    map[fsm.NodeID]vpc.Underlay // the last known tunnel endpoints
	seen     map[fsm.NodeID]time.Time    // when gossip had the node last
	run      context.Context             // Run's context; the servers end with it
	hosted   bool                        // the host may have rules of ours; see applyHost
	pooled   bool                        // it may have those of applyPools
	began    time.Time                   // when Run began
	routed   bool                        // Config.Announce was called
	told     bool                        // the log says that the kernel has no IPv6
	caught   bool                        // the records include what others recorded while this node was away; see catchUp

	encrypted bool            // the setting, as encrypt has last seen it
	transit   *space          // nil: tunnels are not encrypted
	admitted  *vpc.TunnelPort // what admitTunnels has last applied; nil: unknown
	host      vpc.Host        // what admitUplinks has last applied
	conntrack vpc.Conntrack
	mtu       int    // of the VPCs, as last logged
	tapMode   uint16 // IFF_MULTI_QUEUE, once no rollback to 0.2.0 is possible, which cannot open such taps
}

// New returns a data plane whose tunnels reach the other nodes through the calling thread's network namespace.
func New(cfg Config) (*Dataplane, error) {
	if cfg.Clock == nil {
		cfg.Clock = time.Now
	}
	if ok := regexp.MustCompile(`^[0-9a-f]{8}$`).MatchString(cfg.Tag); !ok {
		return nil, fmt.Errorf("%w: tag %q is not 8 hex digits", ErrConfig, cfg.Tag)
	}
	if cfg.Every == 0 {
		cfg.Every = 5 * time.Second
	}
	if cfg.Patience == 0 {
		cfg.Patience = 10 * time.Second
	}
	if cfg.Conntrack == nil {
		cfg.Conntrack = conntrackMax
	}
	ns, err := netns.Get()
	if err != nil {
		return nil, fmt.Errorf("this network namespace: %w", err)
	}
	home, err := openRtnetlink(ns)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("netlink: %w", err), ns.Close())
	}
	return &Dataplane{cfg: cfg, ns: ns, home: home, bridge: newBridge(cfg, ns, home), ready: make(chan struct{}), wake: make(chan struct{}, 1),
		router: &dns.Router{Control: cfg.Control},
		spaces: map[fsm.VPCID]*space{}, hosted: true, pooled: true, lease: lease{bridged: map[string]bool{}}}, nil
}

// Run reconciles the network until ctx ends, and leaves it in place. It may be called once.
func (d *Dataplane) Run(ctx context.Context) error {
	if d.cfg.Configured != nil { // the defaults would turn encryption off
		select {
		case <-d.cfg.Configured:
		case <-ctx.Done():
		}
	}
	d.mu.Lock()
	d.run, d.began = ctx, time.Now()
	d.mu.Unlock()
	close(d.ready)
	var work supervise.WaitGroup
	work.Go(func() { supervise.Loop(ctx, worker, d.catchUp) })
	work.Go(func() { d.reannouncer().Run(ctx) }) //nolint:errcheck // always nil
	work.Go(func() {
		if err := supervise.Guard(ctx, worker, func() error { return d.watchTables(ctx) }); err != nil {
			d.cfg.Log.Warn("cannot watch nftables: deleted tables are restored by the periodic check", "error", err)
		}
	})
	said, look := "", true
	for ctx.Err() == nil {
		changed := d.cfg.Control.Changed(vpc.Tables()...)
		err := supervise.Guard(ctx, worker, func() error { return d.reconcile(look) })
		if text := fmt.Sprint(err); err != nil && !errors.Is(err, errNotYet) && text != said {
			d.cfg.Log.Error("cannot reconcile the network", "error", err)
			said = text
		} else if err == nil {
			said = ""
		}
		look = true
		select {
		case <-ctx.Done():
		case <-changed:
			look = err != nil
		case <-tick.After(d.cfg.Every):
		case <-d.wake:
		}
	}
	work.Wait()
	return d.close()
}

// close closes the handles of the namespaces. The namespaces stay.
func (d *Dataplane) close() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	var errs []error
	for id, s := range d.spaces {
		s.stopServers()
		errs = append(errs, s.close())
		delete(d.spaces, id)
	}
	errs = append(errs, d.closeWire())
	if d.transit != nil {
		errs = append(errs, d.transit.close())
		d.transit = nil
	}
	d.home.Close()
	return errors.Join(append(errs, d.arrivals.close(), d.ns.Close())...)
}

func (d *Dataplane) kick() {
	select {
	case d.wake <- struct{}{}:
	default:
	}
}

// wanted returns the desired network. The caller holds d.mu.
func (d *Dataplane) wanted() (vpc.State, error) {
	var s vpc.State
	err := d.cfg.Control.View(func(v *fsm.View) error {
		if _, ok := fsm.TheCluster(v); !ok {
			return errNotYet
		}
		if fsm.LevelReached(v, 3) {
			d.tapMode = unix.IFF_MULTI_QUEUE
		}
		s = d.plan(v)
		return nil
	})
	if err == nil && !d.caught {
		err = d.claimNothing(&s)
	}
	d.withoutSix(&s)
	return s, err
}

// reconcile updates every namespace and removes those that are no longer wanted. A failure in one does not stop the
// others. Unless look is set, it skips namespaces whose desired state has not changed.
func (d *Dataplane) reconcile(look bool) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	want, err := d.wanted()
	if err != nil {
		return err
	}
	unprepared := d.prepareHost(want, look) // the rest of the network works without it
	if unprepared == nil && !look && d.done != nil && reflect.DeepEqual(*d.done, want) {
		return d.checkLANs()
	}
	d.done = nil
	errs := []error{unprepared}
	d.lease.notePorts(want.Spaces)
	names, whole := map[string]bool{}, len(want.Skipped) == 0
	for _, id := range want.Skipped {
		names[d.spaceName(id)], names[d.spaceName(id)+proxySuffix] = true, true
	}
	for _, w := range want.Spaces {
		names[d.spaceName(w.VPC)], names[d.spaceName(w.VPC)+proxySuffix] = true, len(w.Proxies) > 0
		if s := d.spaces[w.VPC]; !look && s != nil && reflect.DeepEqual(s.want, w) {
			continue
		}
		if err := d.ensureUnlessQuarantined(w, look); err != nil {
			errs, whole = append(errs, fmt.Errorf("%s: %w", w.VPC, err)), false
		}
	}
	for id, s := range d.spaces {
		if !names[s.name] {
			errs = append(errs, d.remove(s))
			delete(d.spaces, id)
			d.cfg.Log.Info("VPC removed from this node", "vpc", id, "namespace", s.name)
			continue
		}
		errs = append(errs, s.endConnections())
	}
	spaces, err := d.withFormerTargets(want.Spaces, look)
	errs = append(errs, err, d.publishProxies(want.Spaces), d.removeStrays(names), d.checkLANs())
	unopened, err := d.bridge.connect(spaces, look)
	if len(unopened) > 0 {
		err = errors.Join(err, unopenedError(unopened))
	}
	err = errors.Join(append(errs, err, d.applyHost(want, whole), d.applyPools(want.Pools))...)
	if err == nil {
		d.done = &want
	}
	return err
}

// prepareHost does what has to come before any change of a namespace. The caller holds d.mu.
func (d *Dataplane) prepareHost(want vpc.State, look bool) error {
	size, err := d.cfg.Conntrack()
	if err != nil {
		size, err = defaultConntrack, fmt.Errorf("size of the connection tracking table: %w", err)
	}
	d.conntrack, d.bridge.conntrack = size, size
	return errors.Join(err, d.restoreLease(), d.encrypt(look), d.admitTunnels(want, look))
}

// ensure updates the namespace of a VPC. Unless look is set, it checks only what has changed. The caller holds d.mu.
func (d *Dataplane) ensure(want vpc.Space, look bool) (*space, error) {
	s, err := d.spaceOf(want.VPC)
	if err != nil {
		return nil, err
	}
	if err := d.leaseLAN(s, want); err != nil {
		return s, fmt.Errorf("nft table %s: %w", lanLeaseTable, err)
	}
	s.tapMode = d.tapMode
	if err := s.apply(want, d.conntrack, look); err != nil {
		return s, err
	}
	return s, d.startServers(s)
}

// spaceOf returns the namespace of a VPC, and makes it if there is none. The caller holds d.mu.
func (d *Dataplane) spaceOf(id fsm.VPCID) (*space, error) {
	if s := d.spaces[id]; s != nil {
		return s, nil
	}
	s, err := d.open(id)
	if err != nil {
		return nil, err
	}
	s.peer, s.socket = d.spaceOf, d.tunnelHome
	d.spaces[id] = s
	d.cfg.Log.Info("VPC added to this node", "vpc", id, "namespace", s.name)
	return s, nil
}

// removeStrays removes namespaces that carry the tag and are not in keep. An earlier process left them. The caller
// holds d.mu.
func (d *Dataplane) removeStrays(keep map[string]bool) error {
	names, err := d.namespaces()
	errs := []error{err}
	for _, name := range names {
		if !keep[name] {
			s, err := d.openNamed("", name)
			if err == nil {
				err = d.remove(s)
			}
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}

// Plug opens at most so many queues of an interface's tap for QEMU, and returns the guest's MTU, which is at most
// maxMTU unless that is 0. The descriptors are non-blocking and have the flags TAP, NO_PI and, unless the userspace
// datapath of Open vSwitch has the tap, VNET_HDR. The error is ErrNotHere if the interface's instance is not meant to
// run on this node. It wraps unix.EBUSY if another process has the tap.
func (d *Dataplane) Plug(ctx context.Context, id fsm.InterfaceID, queues, maxMTU int) ([]*os.File, int, error) {
	select {
	case <-ctx.Done():
		return nil, 0, ctx.Err()
	case <-d.ready:
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if err := d.run.Err(); err != nil {
		return nil, 0, err
	}
	want, err := d.wanted()
	if err != nil {
		return nil, 0, err
	}
	for _, w := range want.Spaces {
		i := slices.IndexFunc(w.Taps, func(t vpc.Tap) bool { return t.Interface == id })
		if i < 0 {
			continue
		}
		if err := d.prepareHost(want, false); err != nil {
			d.cfg.Log.Warn("an instance may not reach other nodes yet", "interface", id, "error", err)
		}
		s, err := d.ensure(w, true)
		if err == nil && s.twins[w.Taps[i].Name] != d.bridge.chosen() {
			if err = s.dropLink(w.Taps[i]); err == nil {
				_, err = d.ensure(w, true)
			}
		}
		if err == nil && d.bridge.chosen() {
			var spaces []vpc.Space
			if spaces, err = d.withFormerTargets(want.Spaces, false); err == nil {
				err = d.bridge.connectOne(spaces, id)
			}
		}
		if err != nil {
			return nil, 0, err
		}
		tap, err := s.open(w.Taps[i], queues)
		if err != nil {
			return nil, 0, err
		}
		mtu := min(w.MTU, cmp.Or(maxMTU, w.MTU))
		if err := d.resizeTap(s, w.Taps[i], mtu); err != nil {
			return nil, 0, errors.Join(err, closeQueues(tap))
		}
		return tap, mtu, nil
	}
	return nil, 0, fmt.Errorf("%w: %s", ErrNotHere, id)
}

// Unplug reports that nobody holds the tap any more. The tap is removed when, by the records, the instance no longer
// runs on this node. One that waits for its guest is removed.
func (d *Dataplane) Unplug(ctx context.Context, id fsm.InterfaceID) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if err := d.arrivals.drop(id); err != nil {
		return err
	}
	d.kick()
	return ctx.Err()
}

// Dial connects to a TCP port of an instance on this node from inside its VPC. It returns ErrNotHere if the instance
// is not on this node.
func (d *Dataplane) Dial(ctx context.Context, id fsm.InstanceID, port int) (net.Conn, error) {
	ns, address, err := d.find(id)
	if err != nil {
		return nil, err
	}
	defer ns.Close()
	var conn net.Conn
	err = inside(ns, func() error {
		var dialer net.Dialer
		conn, err = dialer.DialContext(ctx, "tcp4", net.JoinHostPort(address.String(), strconv.Itoa(port)))
		return err
	})
	return conn, err
}

// namespaceOf returns a handle of a VPC's namespace, which the caller closes.
func (d *Dataplane) namespaceOf(id fsm.VPCID) (netns.NsHandle, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	s := d.spaces[id]
	if s == nil {
		return netns.None(), fmt.Errorf("%w: %s", ErrNotHere, id)
	}
	fd, err := unix.FcntlInt(uintptr(s.ns), unix.F_DUPFD_CLOEXEC, 0)
	return netns.NsHandle(fd), err
}

// find returns a handle of the namespace of the instance's primary interface, which the caller closes, and its address.
func (d *Dataplane) find(id fsm.InstanceID) (netns.NsHandle, netip.Addr, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, s := range d.spaces {
		for _, t := range s.want.Taps {
			if t.Instance == id && t.Device == 0 {
				fd, err := unix.FcntlInt(uintptr(s.ns), unix.F_DUPFD_CLOEXEC, 0)
				return netns.NsHandle(fd), t.Address, err
			}
		}
	}
	return netns.None(), netip.Addr{}, fmt.Errorf("%w: %s", ErrNotHere, id)
}

// Clear removes everything that carries the tag, even if another process created it. It serves to delete a node,
// after Run has returned.
func (d *Dataplane) Clear(ctx context.Context) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if err := ctx.Err(); err != nil {
		return err
	}
	return errors.Join(d.removeStrays(nil), d.bridge.clear(), d.Unlease(), d.leaveHost(), d.applyPools(nil), d.unwire(),
		removeTable(d.ns, d.tunnelTable()))
}
