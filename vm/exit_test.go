//go:build system

package vm

import (
	"errors"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"hive/fsm"
)

// untilBoot waits until the start with that number has reached a state.
func (w *world) untilBoot(boot uint64, state string) fsm.Instance {
	w.t.Helper()
	var i fsm.Instance
	w.until("the start to be "+state, func(v *fsm.View) bool {
		i, _ = fsm.Instances.Get(v, instance)
		return i.Boot == boot && i.State == state
	})
	return i
}

// losePower kills the guest and the agent, so that neither sees the other's end, as when a host loses power.
func (w *world) losePower() {
	w.t.Helper()
	w.shutdown()
	w.killAll()
	w.disks.killAll()
}

// change edits the local state of the instance while no agent runs.
func (w *world) change(fn func(*state)) {
	w.t.Helper()
	g := &guest{a: w.agent, id: instance, dir: filepath.Join(w.cfg.Dir, string(instance)), log: w.cfg.Log}
	st, err := g.load()
	if err != nil {
		w.t.Fatal(err)
	}
	fn(st)
	g.st = st
	if err := g.save(); err != nil {
		w.t.Fatal(err)
	}
}

func TestGuestThatItsHostLostRunsAgainWithAllThatItHad(t *testing.T) {
	w := newWorld(t)
	w.launch(nil)
	w.start()
	before := w.booted()
	w.losePower()
	w.change(func(st *state) { st.Process.BootID = "an earlier boot of the host" })
	w.start()
	after := w.untilBoot(2, fsm.InstanceRunning)
	if after.Address != before.Address || after.Interface != before.Interface || after.Launched != before.Launched {
		t.Errorf("before %+v, after %+v", before, after)
	}
	w.until("its volume", func(v *fsm.View) bool {
		x, _ := fsm.Volumes.Get(v, root)
		return x.Attachment != nil && x.Attachment.Instance == instance && x.Attachment.State == fsm.Attached
	})
	w.propose(stop(true))
	w.untilBoot(2, fsm.InstanceStopped)
	w.nothingLeft()
}

func TestGuestThatItsHostLostWaitsForItsVolumesHoweverLate(t *testing.T) {
	w := newWorld(t)
	w.cfg.LaunchTimeout = time.Nanosecond
	w.launch(nil)
	w.start()
	w.untilState(fsm.InstanceRunning)
	w.losePower()
	w.disks.refuse = errors.New("no replica answers")
	w.start()
	w.untilTrue("a try that fails", func() bool { return w.disks.refused() > 2 })
	w.disks.mu.Lock()
	w.disks.refuse = nil
	w.disks.mu.Unlock()
	w.untilBoot(2, fsm.InstanceRunning)
}

func TestGuestThatWasEndedStaysSoWhenItsHostIsBack(t *testing.T) {
	for name, c := range map[string]struct {
		end  func(*world)
		code string
	}{
		"by itself":    {func(w *world) { w.change(func(st *state) { st.Off = true }) }, "Client.InstanceInitiatedShutdown"},
		"by its owner": {func(w *world) { w.propose(stop(false)) }, "Client.UserInitiatedShutdown"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			w.launch(nil)
			w.start()
			w.untilState(fsm.InstanceRunning)
			w.losePower()
			c.end(w)
			w.start()
			if i := w.untilState(fsm.InstanceStopped); i.Boot != 1 || i.Reason.Code != c.code {
				t.Errorf("start %d, reason %+v", i.Boot, i.Reason)
			}
			w.nothingLeft()
		})
	}
}

func TestQEMUThatCrashesAgainAndAgainStaysStopped(t *testing.T) {
	w := newWorld(t)
	w.launch(nil)
	w.start()
	for boot := uint64(1); boot <= maxCrashes+1; boot++ {
		w.untilBoot(boot, fsm.InstanceRunning)
		if err := syscall.Kill(w.pid(), syscall.SIGKILL); err != nil {
			t.Fatal(err)
		}
	}
	i := w.untilState(fsm.InstanceStopped)
	if i.Reason.Code != "Server.InternalError" || !strings.Contains(i.Reason.Message, "killed") || !strings.Contains(i.Reason.Message, "4 crashes") {
		t.Errorf("reason is %+v", i.Reason)
	}
	w.nothingLeft()
	w.startAgain()
	w.untilBoot(maxCrashes+2, fsm.InstanceRunning)
	if err := syscall.Kill(w.pid(), syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	w.untilBoot(maxCrashes+3, fsm.InstanceRunning) // the owner's start has reset the count
}
