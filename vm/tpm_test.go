//go:build system

package vm

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"hive/fsm"
	"hive/vm/qemu"
	"hive/vm/swtpm"
)

func withTPM(i *fsm.Instance) { i.TPM = true }

func (w *world) tpmDir() string { return filepath.Join(w.cfg.Dir, string(instance), tpmDir) }

// tpmPID returns the process id of the instance's swtpm, or 0.
func (w *world) tpmPID() int {
	w.t.Helper()
	p, err := findTPM(w.tpmDir())
	if errors.Is(err, qemu.ErrGone) {
		return 0
	}
	if err != nil {
		w.t.Fatal(err)
	}
	defer p.Close() //nolint:errcheck // only inspected
	return p.Mark().PID
}

// tpm returns the record of the instance's TPM, and the state in it.
func (w *world) tpm() (kept fsm.TPM, state []byte) {
	w.t.Helper()
	w.until("the TPM's record", func(v *fsm.View) (ok bool) { kept, ok = fsm.TPMs.Get(v, instance); return ok })
	state, err := w.cfg.Sealer.Open(kept.State, fsm.TPMContext(instance))
	if err != nil {
		w.t.Fatal(err)
	}
	return kept, state
}

func (w *world) localTPM() []byte {
	w.t.Helper()
	state, err := swtpm.ReadState(w.tpmDir())
	if err != nil {
		w.t.Fatal(err)
	}
	return state
}

func TestATPMIsConfinedOutlivesTheDaemonAndEndsWithItsInstance(t *testing.T) {
	w := newWorld(t)
	w.start()
	w.launch(withTPM)
	w.booted()
	pid := w.tpmPID()
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		t.Fatal(err)
	}
	if w.agent.jails() {
		if user := tpmUserOf(instance); user == UserOf(instance) || !strings.Contains(string(status), fmt.Sprintf("Uid:\t%d\t", user)) {
			t.Errorf("swtpm is not a user of its own:\n%s", status)
		}
		line, err := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid))
		if !bytes.Contains(line, []byte("dir=/var/lib/swtpm/")) {
			t.Errorf("swtpm's AppArmor profile does not permit the directory in %q, %v", line, err)
		}
		for who, path := range map[int]string{pid: w.cfg.RunDir, w.pid(): w.tpmDir()} {
			if _, err := os.Stat(fmt.Sprintf("/proc/%d/root%s", who, path)); !errors.Is(err, os.ErrNotExist) {
				t.Errorf("process %d sees %s: %v", who, path, err)
			}
		}
	}
	kept, state := w.tpm()
	if len(kept.Keys) != 2 || bytes.Contains(kept.State, state[len(state)/2:][:64]) {
		t.Errorf("%d keys, or a state that is not sealed", len(kept.Keys))
	}

	w.shutdown()
	w.start()
	w.untilConsole("+")
	if now := w.tpmPID(); now != pid {
		t.Errorf("swtpm was process %d, and is %d", pid, now)
	}
	w.propose(stop(true))
	w.untilState(fsm.InstanceStopped)
	if _, state := w.tpm(); w.tpmPID() != 0 || !bytes.Equal(state, w.localTPM()) {
		t.Errorf("after the stop swtpm is process %d, or its last state is not saved", w.tpmPID())
	}

	w.propose(&fsm.TerminateInstance{ID: instance, Account: account})
	w.until("the record to go", func(v *fsm.View) bool { return !fsm.TPMs.Has(v, instance) })
	w.agent.sweep(w.agent.lifetime())
	w.untilTrue("the state to go", func() bool { _, err := os.Stat(w.tpmDir()); return errors.Is(err, os.ErrNotExist) })
}

func TestATPMFollowsItsInstance(t *testing.T) {
	here, there := twoWorldsOf(t, withTPM)
	first, _ := here.tpm()
	if _, err := here.agent.Move(t.Context(), instance, room(other), func(Moving) {}); err != nil {
		t.Fatal(err)
	}
	there.untilTrue("the guest's arrival", func() bool { return len(there.agent.Busy()) == 0 })
	if _, err := os.Stat(here.tpmDir()); !errors.Is(err, os.ErrNotExist) || here.tpmPID() != 0 || there.tpmPID() == 0 {
		t.Errorf("swtpm is process %d here and %d there; the state here: %v", here.tpmPID(), there.tpmPID(), err)
	}
	here.propose(stop(true))
	i := here.untilState(fsm.InstanceStopped)
	kept, state := there.tpm()
	if kept.Node != other || !bytes.Equal(state, there.localTPM()) || !reflect.DeepEqual(kept.Keys, first.Keys) {
		t.Errorf("%s has saved another state or other keys", kept.Node)
	}

	here.propose(&fsm.StartInstance{ID: instance, Account: account, Rev: i.Rev, Node: node, Capacity: []fsm.NodeCapacity{room(node)}})
	here.untilState(fsm.InstanceRunning)
	// A TPM keeps its endorsement keys in its state, so one with the modulus is the same TPM.
	modulus := first.Keys[0].TPMT[len(first.Keys[0].TPMT)-256:]
	if !bytes.Contains(here.localTPM(), modulus) {
		t.Error("the instance has another TPM after a start on another node")
	}
}

func TestAnInstanceWhoseTPMCannotBeOpenedGetsNoNewOne(t *testing.T) {
	w := newWorld(t)
	w.cfg.LaunchTimeout = 1
	w.launch(withTPM)
	w.decide(func(d *fsm.Draft) { fsm.TPMs.Save(d, instance, fsm.TPM{Node: other, State: []byte("damaged")}) })
	w.start()
	if i := w.untilState(fsm.InstanceTerminated); !strings.Contains(i.Reason.Message, "cannot decrypt") {
		t.Errorf("%+v", i.Reason)
	}
}
