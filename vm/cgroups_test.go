//go:build system

package vm

import (
	"os"
	"path/filepath"
	"strconv"
	"testing"

	"hive/fsm"
	"hive/vm/cgroup"
)

// delegate gives agents a directory in the place of a delegated cgroup.
func delegate(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "cgroup.controllers"), []byte("cpu memory pids\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	return dir
}

// cgroup returns the directory of the guest's cgroup.
func (w *world) cgroup() string {
	w.t.Helper()
	p, err := cgroupsOf(w.cfg.Cgroups, w.cfg.Dir)
	if err != nil {
		w.t.Fatal(err)
	}
	return p.Of(string(instance))
}

// member returns what was written to put a process into the guest's cgroup: its id, or 0 if it did so itself.
func (w *world) member() string {
	w.t.Helper()
	raw, err := os.ReadFile(filepath.Join(w.cgroup(), "cgroup.procs"))
	if err != nil {
		w.t.Fatal(err)
	}
	return string(raw)
}

// untilRemoved waits until the agent removes the guest's cgroup. The kernel removes the files with it, and here the test does.
func (w *world) untilRemoved() {
	w.t.Helper()
	files, err := filepath.Glob(w.cgroup() + "/*")
	if err != nil || len(files) == 0 {
		w.t.Fatalf("the cgroup has the files %v, %v", files, err)
	}
	for _, file := range files {
		if err := os.Remove(file); err != nil {
			w.t.Fatal(err)
		}
	}
	w.untilTrue("the end of the cgroup", func() bool { _, err := os.Stat(w.cgroup()); return os.IsNotExist(err) })
}

func TestAGuestIsInItsCgroupFromItsStartToItsEnd(t *testing.T) {
	w := newWorld(t)
	w.cfg.Cgroups = delegate(t)
	w.launch(nil)
	w.start()
	w.untilState(fsm.InstanceRunning)
	if got := w.member(); got != "0" {
		t.Errorf("QEMU did not begin in its cgroup: %q", got)
	}
	w.propose(stop(true))
	w.untilState(fsm.InstanceStopped)
	w.untilRemoved()
}

func TestAGuestOfAnEarlierVersionGetsItsCgroup(t *testing.T) {
	w := newWorld(t)
	w.cfg.Cgroups = filepath.Join(t.TempDir(), "none")
	w.launch(nil)
	w.start()
	w.untilState(fsm.InstanceRunning)
	pid := w.pid()
	w.shutdown()
	w.cfg.Cgroups = delegate(t)
	w.start()
	w.untilTrue("the guest's cgroup", func() bool { _, err := os.Stat(filepath.Join(w.cgroup(), "cgroup.procs")); return err == nil })
	w.untilTrue("the guest in it", func() bool { return w.member() == strconv.Itoa(pid) })
	if w.pid() != pid {
		t.Error("the guest did not survive it")
	}
}

func TestAGuestThatMovesBeginsInItsCgroup(t *testing.T) {
	here, there := twoWorlds(t, func(c *Config) { c.Cgroups = delegate(t) })
	if _, err := here.agent.Move(t.Context(), instance, room(other), func(Moving) {}); err != nil {
		t.Fatal(err)
	}
	here.untilRemoved()
	if got := there.member(); got != "0" { // both nodes have their cgroups in the same one
		t.Errorf("QEMU did not begin in its cgroup: %q", got)
	}
}

func TestAHostWithoutCgroupsTellsWhatThatMeans(t *testing.T) {
	w := newWorld(t)
	w.cfg.Cgroups = filepath.Join(t.TempDir(), "none")
	w.start()
	const words = "; a busy instance can slow down the others: run `hive doctor`"
	var why string
	w.untilTrue("the probe", func() bool { _, why = w.agent.Accel(); return why != "" })
	if len(why) <= len(words) || why[len(why)-len(words):] != words {
		t.Errorf("hive status says %q", why)
	}
	if err := (cgroup.Parent{Dir: w.cfg.Cgroups}).Check(); err == nil {
		t.Error("a directory that is not there passes as a cgroup")
	}
}
