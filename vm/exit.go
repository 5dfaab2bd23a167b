package vm

import (
	"context"
	"errors"
	"fmt"
	"time"

	"hive/fsm"
	"hive/vm/swtpm"
)

const (
	maxCrashes = 3                // consecutive crashes of QEMU after which the instance is restarted; after one more it stays stopped
	steady     = 10 * time.Minute // a guest that ran for so long resets the count of crashes
)

// settle handles a guest without a process. If the guest was meant to keep running, it is started again. Otherwise
// its resources are closed and its end is recorded.
func (g *guest) settle(ctx context.Context, r record) error {
	if err := g.keepVariables(ctx, true); err != nil {
		g.complain(err) // the instance ends in any case
	}
	if err := g.keepTPM(ctx); errors.Is(err, swtpm.ErrState) {
		g.complain(err) // the next start has the state that was saved last
	} else if err != nil {
		return err // the next start may be on another node
	}
	if g.st.Elsewhere != nil && r.State == fsm.InstanceRunning {
		return g.startElsewhere(ctx, r)
	}
	if g.lost(r) {
		if crashes := g.crashes(r); crashes <= maxCrashes {
			return g.recover(ctx, r, crashes)
		}
	}
	if g.st.End == nil {
		g.st.End = g.verdict(r)
		if err := g.save(); err != nil {
			return err
		}
	}
	if g.st.End.State == fsm.InstanceTerminated {
		if err := g.completeSnapshots(ctx); ctx.Err() != nil {
			return err
		} else if err != nil {
			g.complain(err) // the instance ends in any case, and the image fails
		}
	}
	if err := g.close(ctx); err != nil {
		return err
	}
	end := g.st.End
	if err := g.propose(ctx, end); err != nil {
		return err
	}
	g.log.Info("instance shut down", "state", end.State, "reason", end.Reason)
	return g.drop()
}

// verdict returns the state to record for a process that has ended.
func (g *guest) verdict(r record) *fsm.ObserveInstance {
	o := &fsm.ObserveInstance{ID: g.id, Boot: r.Boot, State: fsm.InstanceStopped, Now: g.a.now()}
	internal := func(message string) *fsm.Reason {
		return &fsm.Reason{Code: "Server.InternalError", Message: "Server.InternalError: " + message}
	}
	switch {
	case r.State == fsm.InstanceStopping: // as requested
	case r.State == fsm.InstanceShuttingDown:
		o.State = fsm.InstanceTerminated
	case g.st.Failure != "":
		// A failed first launch leaves nothing worth keeping. An instance that was stopped before keeps its disks.
		if r.Boot == 1 {
			o.State = fsm.InstanceTerminated
		}
		o.Reason = internal("Internal error on launch: " + g.st.Failure)
	case g.poweredItselfOff(r):
		if r.OnShutdown == "terminate" {
			o.State = fsm.InstanceTerminated
		}
		o.Reason = &fsm.Reason{
			Code: "Client.InstanceInitiatedShutdown", Message: "Client.InstanceInitiatedShutdown: Instance initiated shutdown",
		}
	default:
		o.Reason = internal(fmt.Sprintf("QEMU %s: %s; not restarting after %d crashes, each within %v of starting",
			g.proc.Status(), g.lastWords(), g.crashes(r), steady))
	}
	return o
}

// lost tells whether the process ended although neither the owner nor the guest had asked for it.
func (g *guest) lost(r record) bool {
	wanted := r.State == fsm.InstanceRunning || r.State == fsm.InstancePending
	return wanted && g.st.Failure == "" && !g.poweredItselfOff(r) && g.st.End == nil
}

// crashes returns the number of consecutive crashes of QEMU, including this one. An end that no daemon saw does not
// count: the host was lost, or ended QEMU and the daemon together.
func (g *guest) crashes(r record) int {
	switch {
	case g.proc == nil:
		return 0
	case g.a.now()-r.Changed >= steady.Milliseconds():
		return 1
	}
	return r.crashes + 1
}

// recover proposes the next start of the instance. The old resources are closed when the agent sees the record of
// that start.
func (g *guest) recover(ctx context.Context, r record, crashes int) error {
	if crashes > 0 {
		g.log.Warn("QEMU crashed; restarting the instance", "status", g.proc.Status(), "words", g.lastWords(), "crashes", crashes)
	} else {
		g.log.Info("the guest exited while the daemon was down; restarting the instance")
	}
	return g.propose(ctx, &fsm.RecoverInstance{ID: g.id, Boot: r.Boot, Crashes: crashes, Now: g.a.now()})
}
