package vm

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"hive/fsm"
	"hive/vm/qemu"
	"hive/vm/qmp"
)

// guest is one instance on this node. Only its own goroutine uses the fields that mu does not guard.
type guest struct {
	a       *Agent
	id      fsm.InstanceID
	dir     string
	wake    chan struct{}
	errands chan errand
	freezes chan struct{} // a semaphore: concurrent snapshots take turns
	mark    uint64        // markOf when it was last woken; guarded by the agent's mu
	log     *slog.Logger

	st      *state        // nil: the node has nothing of the instance
	proc    *qemu.Process // nil: no process is known
	tpm     *qemu.Process // swtpm, if this daemon has started it
	ending  ending
	check   statusCheck
	arrival *arrival // nil: the guest is not on its way here
	unplugs map[fsm.VolumeID]*unplug
	limited map[fsm.VolumeID]limited // what this daemon has seen or set
	leaving map[fsm.InterfaceID]*unplug
	seen    map[string]time.Time      // when each event was last recorded
	drained time.Time                 // when the console was last read
	kept    time.Time                 // the date of the firmware's variables that the cluster has
	keptAt  time.Time                 // when they were saved
	failure string                    // the last error, so that it is logged once
	open    bool                      // this daemon has opened the volumes of the guest that it adopted
	runs    atomic.Pointer[qemu.Mark] // of proc, for others; nil: none
	placed  bool                      // this daemon has seen to QEMU's cgroup
	left    bool                      // the guest was running when the goroutine ended; read after that

	halting    bool        // this step belongs to Halt
	halted     atomic.Bool // Halt has nothing left to do for it
	thawFailed time.Time   // the last attempt; zero: none has failed

	mu   sync.Mutex // guards the fields below
	mon  *qmp.Conn  // nil: not connected
	busy string     // for Busy
	line *line      // nil: nobody is connected to the serial console

	lining  sync.Mutex // held while the serial console changes hands
	console sync.Mutex // guards the console's file
}

// record is the desired state of an instance, read in one View.
type record struct {
	fsm.Instance
	exists bool
	mine   bool            // on this node, and needs a process
	nic    fsm.Interface   // the primary one
	more   []fsm.Interface // the others, in the order of their device indexes
	disks  []fsm.Volume    // the root device first

	variables fsm.UEFIVariables
	// newDevices allows the guest agent's port, multiqueue and vhost-net. With them, a guest cannot migrate to 0.2.0.
	newDevices bool
	// newCPU allows threads and the additions to a CPU baseline. With them, a guest cannot migrate to 0.3.0.
	newCPU bool

	recovered bool // the node made the last start, not the owner
	crashes   int  // consecutive crashes of QEMU before that start
}

func (g *guest) look() (record, error) { return g.lookAs(g.a.cfg.Node) }

// lookAs returns the desired state as a node has to see it.
func (g *guest) lookAs(node fsm.NodeID) (record, error) {
	var r record
	err := g.a.cfg.Control.View(func(v *fsm.View) error {
		r.Instance, r.exists = fsm.Instances.Get(v, g.id)
		r.mine = r.exists && r.Node == node && r.Runs()
		if r.mine {
			r.nic, _ = fsm.Interfaces.Get(v, r.Interface)
			r.more = secondary(v, r.Instance)
			r.disks = fsm.VolumesOf(v, g.id)
			r.variables, _ = fsm.VariablesOf.Get(v, g.id)
			r.newDevices, r.newCPU = fsm.LevelReached(v, 3), fsm.LevelReached(v, 4)
			var recovery fsm.Recovery
			recovery, r.recovered = fsm.Recoveries.Get(v, g.id)
			r.crashes = recovery.Crashes
		}
		return nil
	})
	slices.SortStableFunc(r.disks, func(x, y fsm.Volume) int { return r.rank(x) - r.rank(y) })
	return r, err
}

func (r record) rank(x fsm.Volume) int {
	if x.Attachment.Device == r.RootDevice {
		return 0
	}
	return 1
}

const (
	retry = time.Second     // after a step that failed
	soon  = time.Nanosecond // after a step that changed something
)

// run manages the guest until ctx ends or nothing of it is left on the node.
func (g *guest) run(ctx context.Context) {
	defer g.release()
	live, cancel := g.a.untilHalt(ctx)
	defer cancel()
	for finished := false; !finished && ctx.Err() == nil; {
		step, done := live, func() {}
		if g.halting = g.a.isHalting(); g.halting {
			step, done = context.WithTimeout(ctx, haltStep)
		}
		g.unlessQuarantined(step, func() { finished = g.iterate(step) })
		done()
	}
}

// iterate takes one step and waits until the next one is due. It reports whether the goroutine is finished.
func (g *guest) iterate(ctx context.Context) bool {
	wait, done, err := g.step(ctx)
	g.tell()
	if ctx.Err() != nil {
		return false
	}
	if err != nil {
		g.complain(err)
		wait = retry
	} else {
		g.failure = ""
	}
	if done && g.a.forget(g) {
		return true
	}
	if g.monitor() != nil && !g.halting && g.since(g.drained) >= consoleEvery {
		g.keepConsole(ctx)
		g.boundLog()
		if err := errors.Join(g.keepVariables(ctx, false), g.keepTPM(ctx)); err != nil {
			g.complain(err)
		}
	}
	g.await(ctx, wait)
	return false
}

// complain logs an error, once for as long as it stays the same.
func (g *guest) complain(err error) {
	if err.Error() != g.failure {
		g.log.Warn("cannot reconcile instance; will retry", "err", err)
		g.failure = err.Error()
	}
}

// await returns when the guest must be checked again.
func (g *guest) await(ctx context.Context, wait time.Duration) {
	if wait <= 0 {
		wait = consoleEvery
	}
	timer := time.NewTimer(wait)
	defer timer.Stop()
	var events <-chan qmp.Event
	var ended <-chan struct{}
	if mon := g.monitor(); mon != nil {
		events = mon.Events()
	}
	if g.proc != nil && !g.proc.Gone() {
		ended = g.proc.Done()
	}
	select {
	case <-ctx.Done():
	case <-timer.C:
	case <-g.wake:
	case o := <-g.errands:
		g.do(o)
	case <-ended:
	case e, ok := <-events:
		if ok {
			g.heard(ctx, e)
		} else {
			g.hangUp()
		}
	}
}

// release closes the process handles and the monitor connection. QEMU and swtpm keep running.
func (g *guest) release() {
	g.hangUp()
	g.left = g.proc != nil && !g.proc.Gone()
	for _, p := range []*qemu.Process{g.proc, g.tpm} {
		if p == nil {
			continue
		}
		if err := p.Close(); err != nil {
			g.log.Warn("cannot release the process handle", "err", err)
		}
	}
}

// step brings the guest one step closer to its record. wait is the time until the next check if nothing happens; 0
// leaves it to the agent's periodic check. done means that nothing of the instance is left on the node, as intended.
func (g *guest) step(ctx context.Context) (wait time.Duration, done bool, err error) {
	if g.st == nil {
		if err := g.adopt(); err != nil {
			return 0, false, err
		}
	}
	r, err := g.look()
	switch {
	case err != nil:
		return 0, false, err
	case g.st != nil && g.st.Arriving:
		wait, err := g.arriving(ctx, r)
		return wait, false, err
	case g.st != nil && (!r.mine || r.Boot != g.st.Boot):
		return soon, false, g.fence(ctx)
	case !r.mine:
		g.set("")
		err := g.tidy(r)
		return 0, err == nil, err
	case g.halting:
		wait, err := g.halt(ctx, r)
		return wait, false, err
	case g.st == nil && r.State != fsm.InstancePending:
		g.st = stateOf(r) // the process has ended, and its resources were never closed
		return soon, false, g.settle(ctx, r)
	case g.st == nil || g.st.Process == nil && g.st.Failure == "" && r.State == fsm.InstancePending:
		return soon, false, g.launch(ctx, r)
	case g.proc == nil || g.proc.Gone():
		return soon, false, g.settle(ctx, r)
	}
	g.limitAdopted(r)
	openErr := errors.Join(g.reopen(ctx), g.thaw(ctx))
	wait, err = g.tend(ctx, r)
	if openErr != nil {
		wait = sooner(wait, retry)
	}
	return wait, false, errors.Join(openErr, err, g.checkStatus(ctx, r))
}

// reopen opens the volumes of an adopted guest. Until then the guest's I/O waits, which also blocks its shutdown. A
// volume that is being detached may refuse to open; tend removes it.
func (g *guest) reopen(ctx context.Context) error {
	if g.open {
		return nil
	}
	var errs []error
	for id, generation := range g.st.Volumes {
		if _, _, err := g.a.cfg.Volumes.Attach(ctx, id, generation); err != nil {
			errs = append(errs, fmt.Errorf("reopen volume %s: %w", id, err))
		}
	}
	g.open = len(errs) == 0
	return errors.Join(errs...)
}

// tend handles a guest whose process runs.
func (g *guest) tend(ctx context.Context, r record) (time.Duration, error) {
	switch r.State {
	case fsm.InstanceStopping, fsm.InstanceShuttingDown:
		return g.stop(ctx, r)
	}
	if g.st.Elsewhere != nil {
		return g.stop(ctx, r)
	}
	if !g.ending.quit.IsZero() { // the guest has powered itself off
		return g.pull(ctx)
	}
	status, err := g.observe(ctx)
	if err != nil {
		return 0, err
	}
	g.check.status = status
	switch {
	case status.heldByMigration(): // the daemon that was moving it has ended
		return soon, g.comeBack(ctx)
	case g.poweredItselfOff(r):
		g.log.Info("the guest has powered itself off")
		return g.pull(ctx)
	case r.State == fsm.InstancePending:
		return soon, g.running(ctx)
	case r.Reboots != g.st.Reboots, status == off, status == wasReset: // the latter: an earlier daemon was interrupted
		return g.reboot(ctx, r, status)
	}
	wait, err := g.plugVolumes(ctx, r)
	again, err2 := g.plugInterfaces(ctx, r)
	return sooner(wait, again), errors.Join(err, err2)
}

// running records that the guest runs.
func (g *guest) running(ctx context.Context) error {
	err := g.a.cfg.Control.Propose(ctx, &fsm.ObserveInstance{
		ID: g.id, Boot: g.st.Boot, State: fsm.InstanceRunning, Accel: g.st.Accel, Now: g.a.now(),
	})
	if stale(err) {
		return g.a.cfg.Control.ReadIndex(ctx) // the guest is then checked again
	}
	if err == nil {
		g.set("")
		g.log.Info("instance is running", "pid", g.st.Process.PID, "accel", g.st.Accel)
	}
	return err
}

// stale tells whether a proposal was refused because the record has changed. The guest is then checked again.
func stale(err error) bool {
	return errors.Is(err, fsm.ErrConflict) || errors.Is(err, fsm.ErrInvalid) || errors.Is(err, fsm.ErrNotFound)
}

// adopt finds the process that an earlier daemon started for the guest.
func (g *guest) adopt() error {
	st, err := g.load()
	if err != nil || st == nil {
		return err
	}
	var proc *qemu.Process
	if st.Process != nil {
		proc, err = qemu.Open(*st.Process)
	} else {
		proc, err = qemu.FindByPIDFile(g.file(pidFile)) // the daemon was killed before it wrote the mark
	}
	if err != nil && !errors.Is(err, qemu.ErrGone) {
		return err
	}
	if proc == nil {
		st.Since = 0 // the launch timeout does not include the time without a daemon
		g.st = st
		return nil
	}
	mark := proc.Mark()
	st.Process, g.st, g.proc = &mark, st, proc
	g.check.sent = new(uint64) // whatever is on the tap came from this boot
	g.log.Info("adopted a running guest", "pid", mark.PID)
	return g.save()
}

// stateOf reconstructs the local state from the record.
func stateOf(r record) *state {
	st := &state{Boot: r.Boot, Interface: r.Interface, Reboots: r.Reboots, Volumes: map[fsm.VolumeID]uint64{}, Interfaces: map[fsm.InterfaceID]string{}}
	for _, x := range r.disks {
		st.Volumes[x.ID] = x.GuestGeneration()
	}
	for _, n := range r.more {
		st.Interfaces[n.ID] = n.AttachmentID()
	}
	return st
}

// fence kills a guest that must not run on this node.
func (g *guest) fence(ctx context.Context) error {
	if g.proc != nil && !g.proc.Gone() {
		g.log.Warn("guest killed: the instance is no longer assigned to this node", "boot", g.st.Boot)
		g.set("is being stopped: it is no longer assigned to this node")
		return g.kill(ctx)
	}
	if err := g.close(ctx); err != nil {
		return err
	}
	return g.drop()
}

// kill ends the process and waits for its end.
func (g *guest) kill(ctx context.Context) error {
	if err := g.proc.Kill(); err != nil {
		return err
	}
	select {
	case <-g.proc.Done():
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// close releases the TPM, the volumes and the interfaces after the process has ended.
func (g *guest) close(ctx context.Context) error {
	g.hangUp()
	if g.proc != nil {
		if err := g.proc.Close(); err != nil && !errors.Is(err, fs.ErrClosed) {
			return err
		}
		g.proc = nil
	}
	if err := g.unplugTPM(ctx); err != nil {
		return err
	}
	for id, generation := range g.st.Volumes {
		g.set("is waiting for volume " + string(id) + " to be closed")
		if err := g.a.cfg.Volumes.Detach(ctx, id, generation); err != nil {
			return err
		}
	}
	for _, id := range append(slices.Collect(maps.Keys(g.st.Interfaces)), g.st.Interface) {
		if id == "" {
			continue
		}
		if err := g.a.cfg.Network.Unplug(ctx, id); err != nil {
			return err
		}
	}
	g.ending, g.unplugs, g.leaving, g.placed = ending{}, nil, nil, false
	g.check = statusCheck{}
	g.set("")
	return nil
}

// tidy removes the cgroup of a guest that has ended, and the files of an instance that has moved to another node or was
// deleted. The console stays as long as the record exists, the TPM's secrets until the instance is terminated.
func (g *guest) tidy(r record) error {
	err := g.a.cgroups.Remove(string(g.id))
	if r.State == fsm.InstanceTerminated {
		err = errors.Join(err, os.RemoveAll(g.file(tpmDir)))
	}
	if r.exists && r.Node == g.a.cfg.Node {
		return err
	}
	return errors.Join(err, os.RemoveAll(g.dir))
}

// set describes the work in progress, for Busy.
func (g *guest) set(words string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.busy = words
}

func (g *guest) doing() string {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.busy
}
