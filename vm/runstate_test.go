//go:build system

package vm

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"

	"hive/fsm"
)

func terminatesOnShutdown(i *fsm.Instance) { i.OnShutdown = "terminate" }

// behindTheAgent ends the agent and sends commands to QEMU, until that reports a run state.
func (w *world) behindTheAgent(want runState, commands ...string) {
	w.t.Helper()
	w.shutdown()
	g := &guest{a: w.agent, id: instance}
	err := g.connect(w.t.Context())
	defer g.hangUp()
	for _, command := range commands {
		err = errors.Join(err, g.execute(w.t.Context(), command, nil, nil))
	}
	if err != nil {
		w.t.Fatal(err)
	}
	w.untilTrue(string(want), func() bool { status, _ := g.status(w.t.Context()); return status == want })
}

func (w *world) untilBoots(n int) {
	w.t.Helper()
	w.untilTrue("another boot", func() bool {
		text, _, err := w.agent.Console(w.t.Context(), instance)
		return err == nil && bytes.Count(text, []byte("+")) == n
	})
}

func TestOnlyTheGuestsOwnPowerOffEndsAnInstance(t *testing.T) {
	w := newWorld(t)
	w.launch(terminatesOnShutdown)
	w.start()
	w.booted()

	w.behindTheAgent(wasReset, "stop", "system_reset")
	w.start()
	w.untilBoots(2)

	w.behindTheAgent(off, "system_powerdown")
	w.change(func(st *state) { st.Pressed = true })
	w.start()
	w.untilBoots(3)

	// The host fails during a reboot, which 0.3.0 saves as a power-off.
	w.losePower()
	w.propose(&fsm.RebootInstance{ID: instance, Account: account})
	w.change(func(st *state) { st.Off = true })
	w.start()
	w.untilBoot(2, fsm.InstanceRunning)

	w.disks.tell('o')
	w.untilState(fsm.InstanceTerminated)
}

// mutable is a control group whose requests wait for a quorum once it is muted.
type mutable struct {
	Group
	muted, waited atomic.Bool
}

func (m *mutable) Propose(ctx context.Context, cmd fsm.Command) error {
	if !m.muted.Load() {
		return m.Group.Propose(ctx, cmd)
	}
	m.waited.Store(true)
	<-ctx.Done()
	return ctx.Err()
}

func TestAGuestIsHaltedWithoutAQuorumAndReturns(t *testing.T) {
	w := newWorld(t)
	control := &mutable{Group: w.group}
	w.cfg.Control = control
	w.launch(terminatesOnShutdown)
	w.start()
	w.booted()
	control.muted.Store(true)
	w.disks.tell('p') // an event that the agent wants to record
	w.untilTrue("a blocked proposal", control.waited.Load)
	if err := w.agent.Halt(t.Context(), patience); err != nil {
		t.Fatal(err)
	}
	w.nothingLeft()
	w.untilConsole("!")
	w.shutdown()
	control.muted.Store(false)
	w.start()
	w.untilBoot(2, fsm.InstanceRunning)
}

func TestAMigrationKeepsTheCPUAndTheSeedDisk(t *testing.T) {
	here, there := twoAgents(t, func(c *Config) { c.Threads = func(string) int { return 2 } })
	here.propose(&fsm.RaiseLevel{Level: fsm.Level})
	here.launch(func(i *fsm.Instance) { i.VCPUs, i.Nested, i.Hardware.Seed = 2, new(false), fsm.SeedCloudInit })
	here.booted()
	if _, err := here.agent.Move(t.Context(), instance, room(other), func(Moving) {}); err != nil {
		t.Fatal(err)
	}
	line, err := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", there.pid()))
	for _, want := range []string{"cores=1,threads=2", ",svm=off", ",phys-bits=40", "serial=cidata"} {
		if !bytes.Contains(line, []byte(want)) {
			t.Errorf("the target's QEMU lacks %s: %q, %v", want, line, err)
		}
	}
	if left, err := filepath.Glob(filepath.Join(here.cfg.Dir, "*", seedFile+"*")); len(left) > 0 || err != nil {
		t.Errorf("user data remains on the source: %v, %v", left, err)
	}
}
