package vm

import "context"

// runState is QEMU's RunState of a guest.
type runState string

const (
	executing runState = "running"
	off       runState = "shutdown"  // the only state that proves a power-off
	wasReset  runState = "prelaunch" // reset while it was not executing, and not resumed yet

	incoming runState = "inmigrate"
	leaving  runState = "finish-migrate" // stopped for the last part of a migration, or while one is canceled
	paused   runState = "paused"         // stopped by the agent for a migration
	stayed   runState = "postmigrate"    // the copying has ended, and QEMU waits for a command
)

// heldByMigration reports whether a migration has stopped the guest.
func (s runState) heldByMigration() bool { return s == leaving || s == paused || s == stayed }

// stalled reports whether the guest stands still for a reason that the agent did not cause: internal-error, io-error,
// guest-panicked, watchdog, suspended, debug, save-vm, restore-vm, colo, or a state of a later QEMU. Such a guest is
// impaired and cannot react to the power button. The agent leaves it alone until its owner reboots or stops it.
func (s runState) stalled() bool {
	return s != "" && s != executing && s != off && s != wasReset && s != incoming && !s.heldByMigration()
}

func (g *guest) status(ctx context.Context) (runState, error) {
	var answer struct {
		Status runState `json:"status"`
	}
	err := g.execute(ctx, "query-status", nil, &answer)
	return answer.Status, err
}

// observe returns the run state, and saves whether the guest has powered off without being asked to.
func (g *guest) observe(ctx context.Context) (runState, error) {
	if err := g.connect(ctx); err != nil {
		return "", err
	}
	status, err := g.status(ctx)
	if unasked := status == off && !g.st.Pressed; err == nil && unasked != g.st.Off {
		g.st.Off = unasked
		err = g.save()
	}
	return status, err
}

// poweredItselfOff reports whether the instance's shutdown behavior applies, which can delete its volumes.
func (g *guest) poweredItselfOff(r record) bool { return g.st.Off && r.Reboots == g.st.Reboots }
