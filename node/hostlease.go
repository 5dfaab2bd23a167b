package node

import (
	"context"
	"crypto/rand"
	"errors"
	"math"
	"net/netip"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"hive/fsm"
	"hive/internal/tick"
	"hive/node/admin"
	"hive/node/lease"
)

// hostLease is this node's right to act for its instances: their volumes are read and their packets pass only while it holds. Other nodes start
// the instances of an absent node once its lease has certainly ended (fsm.HostLease, ec2/lostnode.go). The node renews the lease whenever a strong
// read shows that it does not count as absent. So nobody has to reach a lost node.
//
// Single guests can outlast it (guestlease.go, vm/DESIGN.md).
//
// A cluster of one node needs no lease, nor does one that has had no instances yet.
type hostLease struct {
	n     *Node
	began time.Time
	until atomic.Int64 // the end of the lease, in ns since began; forEver: none is needed

	witness *witness
	quiet   atomic.Bool                    // no guest of the cluster depends on a lease of this node
	keeping atomic.Bool                    // the lease keeper runs
	trouble atomic.Pointer[admin.Trouble]  // nil while the node has its lease
	routes  atomic.Pointer[[]netip.Prefix] // the node's public addresses

	// Set by run.
	holder  lease.Holder
	last    leaseStep // of the last renewal
	certain bool      // no proposal of this node for its record can commit any more

	mu      sync.Mutex    // guards the fields below, and changes of until
	again   chan struct{} // closed when a lease has changed
	renewed time.Duration // see lease.State
	grants  lease.State
	volumes map[fsm.VolumeID]time.Time // the ends of their guests' leases
	running []fsm.InstanceID
	failure string // of the last renewal that failed
}

const (
	forEver = math.MaxInt64
	// leasePause is the time between two attempts to get a lease.
	leasePause = 100 * time.Millisecond
	// farewellTime limits how long a node that stops waits for its absence to be recorded.
	farewellTime = 2 * time.Second
)

func newHostLease(n *Node) *hostLease {
	l := &hostLease{n: n, began: time.Now(), again: make(chan struct{})}
	l.until.Store(forEver) // until run begins, for a node that runs no instances
	l.witness = &witness{n: n, heard: map[fsm.NodeID]time.Time{}}
	return l
}

// holds reports whether the node has its own lease.
func (l *hostLease) holds() bool { return int64(time.Since(l.began)) < l.until.Load() }

// held returns nil while a volume may answer reads, and otherwise a channel that is closed when that may have changed.
func (l *hostLease) held(id fsm.VolumeID) <-chan struct{} {
	if l.holds() {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.holds() || time.Now().Before(l.volumes[id]) {
		return nil
	}
	return l.again
}

func (l *hostLease) changed() <-chan struct{} {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.again
}

// set changes the end of the lease, and wakes those who wait for it.
func (l *hostLease) set(until int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.until.Store(until)
	l.wakeLocked()
}

func (l *hostLease) setQuiet(quiet bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.quiet.Swap(quiet) != quiet {
		l.wakeLocked()
	}
}

func (l *hostLease) wakeLocked() {
	close(l.again)
	l.again = make(chan struct{})
}

// install replaces all leases by the node's, which lasts until a reading of lease.Now.
func (l *hostLease) install(ctx context.Context, step leaseStep, until time.Duration) error {
	began := lease.Now()
	step.state.Until = until
	err := l.holder.Renew(ctx, step.state)
	if err != nil && !errors.Is(err, lease.ErrUnshared) {
		return err
	}
	l.mu.Lock()
	l.renewed, l.grants, l.volumes, l.running = began, lease.State{}, nil, step.running
	l.mu.Unlock()
	l.set(int64(lease.Deadline(until).Sub(l.began)))
	if err == nil && len(step.state.Guests) > 0 {
		err = l.startKeeper()
	}
	if err != nil {
		l.n.log.Warn("guests are fenced if the daemon or the quorum fails", "err", err)
	}
	return nil
}

// run keeps the lease until ctx ends. Then it records that the node will be away, with as much time as the operators permit.
func (l *hostLease) run(ctx context.Context) error {
	l.holder = lease.Holder{
		Node: l.n.cfg.Node, Daemon: rand.Text(), Dir: l.n.cfg.LeaseDir(), Fence: l.n.guests.network.Load(), InDaemon: true,
		Ask: func(ctx context.Context, node fsm.NodeID, _ string) ([]fsm.InstanceID, error) {
			return askWitness(ctx, l.n.port.Client(), node)
		},
	}
	l.set(0)
	ctx, cancel := context.WithCancel(ctx)
	// Unsupervised: leases are fail-stop, and the lease keeper takes over.
	var extending sync.WaitGroup
	defer extending.Wait()
	defer cancel()
	extending.Go(func() { l.extend(ctx) })
	extending.Go(func() { l.repeat(ctx, l.report) }) // on its own, because gossip may keep it waiting
	lost := false
	for ctx.Err() == nil {
		changed := l.n.control.Changed(fsm.HostLeases, fsm.Members, fsm.Instances)
		idle, err := l.renew(ctx)
		wait := tick.After(lease.RenewEvery)
		switch {
		case err == nil && lost:
			l.n.log.Info("this node acts for its instances again")
			lost = false
		case err == nil && idle:
			wait = tick.After(time.Minute)
		case err == nil:
			l.awaitNewTerms(ctx, wait)
			continue
		case ctx.Err() == nil:
			wait, changed = time.After(leasePause), nil
			l.noteFailure(err)
			if !l.holds() && !lost && !errors.Is(err, errStrays) {
				lost = true
				l.n.log.Warn("this node cannot renew its lease: guests without a lease of their own are fenced", "err", err)
				l.reannounce()
			}
		}
		select {
		case <-wait:
		case <-changed:
		case <-ctx.Done():
		}
	}
	return l.leave(context.WithoutCancel(ctx))
}

// awaitNewTerms returns when this node's record has to change, or at the next regular renewal.
func (l *hostLease) awaitNewTerms(ctx context.Context, due <-chan time.Time) {
	for {
		changed := l.n.control.Changed(fsm.Instances, fsm.HostLeases)
		same := false
		err := l.n.control.View(func(v *fsm.View) error { same = l.judge(v, l.last.essential).cmd == nil; return nil })
		if err != nil || !same { // the renewal reports the error
			return
		}
		select {
		case <-changed:
		case <-due:
			return
		case <-ctx.Done():
			return
		}
	}
}

// errStrays means that guests still run here that belong elsewhere by now.
var errStrays = errors.New("instances that other nodes have started still run here")

// renew renews the lease if one is needed. idle reports that nothing changes before the state does.
func (l *hostLease) renew(ctx context.Context) (idle bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, fsm.LeaseTime/2)
	defer cancel()
	for {
		began := lease.Now()
		next, err := l.nextStep(ctx)
		if err != nil {
			return false, err
		}
		switch {
		case next.returns:
			err = l.holder.Shorten(ctx)
		case next.needed: // before the proposal, because it ends the use of the terms that the proposal withdraws
			l.last, err = next, l.install(ctx, next, began+next.state.Term)
		case next.cmd != nil && l.until.Load() == forEver: // the promise counts from now on
			l.set(int64(lease.Deadline(began + fsm.LeaseTime).Sub(l.began)))
		case next.cmd == nil && l.until.Load() != forEver:
			if err = l.holder.Release(ctx); err == nil {
				l.set(forEver)
			}
		}
		if err != nil || next.cmd == nil {
			l.setQuiet(err == nil && (next.idle || !next.needed))
			return l.quiet.Load(), err
		}
		err = l.n.control.Propose(ctx, next.cmd)
		if l.certain = err == nil; err != nil && !errors.Is(err, fsm.ErrConflict) {
			return false, err
		}
	}
}

// nextStep judges the current state of the cluster.
func (l *hostLease) nextStep(ctx context.Context) (next leaseStep, err error) {
	if l.until.Load() != forEver {
		if err := l.n.control.ReadIndex(ctx); err != nil {
			return next, err
		}
	}
	essential, err := l.essential(ctx)
	if err == nil {
		err = l.n.control.View(func(v *fsm.View) error { next = l.judge(v, essential); return nil })
	}
	if err == nil && !next.member {
		err = lease.ErrRemoved
	}
	if err != nil || !next.returns && l.holds() {
		return next, err
	}
	strays, err := l.n.guests.agent.Load().Strays()
	if err == nil && len(strays) > 0 {
		err = errStrays // the agent ends them
	}
	return next, err
}

// leaseStep is what follows from the state for the lease.
type leaseStep struct {
	cmd       fsm.Command // to be recorded
	returns   bool        // there is no lease before cmd is recorded, and no cmd while guests run here that belong elsewhere
	needed    bool        // the node acts only under a lease
	idle      bool        // no instance runs in the cluster
	member    bool
	essential bool
	state     lease.State
	running   []fsm.InstanceID
}

func (l *hostLease) judge(v *fsm.View, essential bool) leaseStep {
	node := l.n.cfg.Node
	self, promised := fsm.HostLeases.Get(v, node)
	members, instances := 0, false
	for range fsm.Members.Scan(v, "") {
		members++
	}
	for range fsm.Instances.Values(v, fsm.ByNode) {
		instances = true
		break
	}
	wanted := fsm.WantedTerms(v, node, l.n.tuning.Load().Lease, essential)
	out := leaseStep{
		needed: promised, idle: !runningAnywhere(v), member: fsm.Members.Has(v, node), essential: essential,
		state: l.leaseState(v, self.Terms, wanted), running: runningOn(v, node),
	}
	d := fsm.NewDraft(v)
	switch {
	case promised && (self.Absent || self.Terms != nil && !l.certain): // the new Rev makes delayed proposals fail
		fsm.HostLeases.Save(d, node, fsm.HostLease{Node: node, Terms: self.Terms})
		out.returns = true
	case promised && members == 1: // nobody else could start its instances
		fsm.HostLeases.Remove(d, node)
	case promised && !wanted.Equal(self.Terms), !promised && members > 1 && instances && fsm.LevelReached(v, 2):
		fsm.HostLeases.Save(d, node, fsm.HostLease{Node: node, Terms: wanted})
	}
	out.cmd = d.Command()
	return out
}

func runningAnywhere(v *fsm.View) bool {
	for _, state := range []string{fsm.InstancePending, fsm.InstanceRunning, fsm.InstanceStopping, fsm.InstanceShuttingDown} {
		for range fsm.Instances.By(v, fsm.ByState, state) {
			return true
		}
	}
	return false
}

// leave records that the node will be away, so that its guests go on for a while without the daemon.
func (l *hostLease) leave(ctx context.Context) error {
	if l.until.Load() == forEver {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, farewellTime)
	defer cancel()
	away, began := l.witness.Grace(), lease.Now()
	var cmd fsm.Command
	runs := false
	err := l.n.control.View(func(v *fsm.View) error {
		d := fsm.NewDraft(v)
		self, promised := fsm.HostLeases.Read(d, l.n.cfg.Node)
		// A node that is absent, or has not renewed its lease yet, may have guests that run elsewhere by now.
		if runs = len(runningOn(v, l.n.cfg.Node)) > 0; runs && promised && !self.Absent && l.last.needed {
			self.Absent, self.For = true, away.Milliseconds()
			fsm.HostLeases.Save(d, self.Node, self)
		}
		cmd = d.Command()
		return nil
	})
	if err == nil && !runs {
		return os.RemoveAll(l.holder.Dir)
	}
	if err != nil || cmd == nil {
		return err
	}
	if err := l.n.control.Propose(ctx, cmd); err != nil {
		l.n.log.Warn("the others do not know that this node stops on purpose: they may soon start its instances", "err", err)
		return nil
	}
	return l.install(ctx, l.last, began+max(away, l.last.state.Term))
}
