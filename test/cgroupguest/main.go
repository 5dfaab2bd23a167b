// Command cgroupguest is the first process of a guest. It mounts cgroup v2 with all controllers, which the host of a test may lack, and uses
// package cgroup there as the agent for instances does. It prints one line of JSON, and powers off.
package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"hive/vm/cgroup"
)

// Report is the program's output.
type Report struct {
	Error    string
	Light    int64  // µs of processor time of a guest with 1 vCPU, while one with 3 vCPUs wants all, too
	Heavy    int64  // the other one's
	Hog      string // how the guest ended that took more and more memory
	Kills    string // how often the kernel ended a process in the hog's cgroup
	Others   bool   // the other guests were still there
	Busy     string // why the cgroup of a running guest could not be removed
	Adopted  string // cgroup of a process that was put there while it ran
	Left     []string
	Settings map[string]string // of a guest with 1 vCPU and 1 MiB
}

func main() {
	if os.Getpid() != 1 {
		work()
	}
	var r Report
	if err := run(&r); err != nil {
		r.Error = err.Error()
	}
	raw, err := json.Marshal(r)
	fmt.Println("REPORT", string(raw), err)
	unix.Sync()
	fmt.Println(unix.Reboot(unix.LINUX_REBOOT_CMD_POWER_OFF))
}

// work is what a guest's process does.
func work() {
	words, err := cgroup.Enter(os.Args[1:])
	if err != nil {
		fmt.Println(err)
		os.Exit(1)
	}
	switch words[0] {
	case "spin":
		for begin := time.Now(); time.Since(begin) < time.Hour; { // it asks the clock without a pause
		}
	case "hog":
		block := make([]byte, 700<<20) // its limit is 513 MiB; the kernel gives a page when it is written to
		for i := 0; i < len(block); i += 4096 {
			block[i] = 1
		}
	}
	time.Sleep(time.Hour)
}

func start(words ...string) (*exec.Cmd, error) {
	cmd := exec.Command("/proc/self/exe", words...)
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	return cmd, cmd.Start()
}

func run(r *Report) error {
	for _, m := range [][2]string{{"proc", "/proc"}, {"sysfs", "/sys"}, {"devtmpfs", "/dev"}, {"cgroup2", "/sys/fs/cgroup"}} {
		if err := errors.Join(os.MkdirAll(m[1], 0o755), unix.Mount(m[0], m[1], m[0], 0, "")); err != nil {
			return fmt.Errorf("mount %s: %w", m[1], err)
		}
	}
	if err := cgroup.Supported(); err != nil {
		return err
	}
	// This is what systemd does for hive-guests.service.
	const dir = "/sys/fs/cgroup/guests"
	err := errors.Join(os.WriteFile("/sys/fs/cgroup/cgroup.subtree_control", []byte("+cpu +memory +pids +io"), 0o600), os.Mkdir(dir, 0o755))
	if err != nil {
		return err
	}
	here, other := cgroup.Parent{Dir: dir, Tag: "n1"}, cgroup.Parent{Dir: dir, Tag: "n2"}
	guests := map[string]*exec.Cmd{}
	for name, vcpus := range map[string]int{"light": 1, "heavy": 3} {
		if err := here.Make(name, cgroup.Limits{VCPUs: vcpus, Memory: 1}); err != nil {
			return err
		}
		if guests[name], err = start(append(cgroup.Words(here.Of(name)), "spin")...); err != nil {
			return err
		}
	}
	if err := other.Make("light", cgroup.Limits{VCPUs: 1, Memory: 1}); err != nil {
		return err
	}
	if r.Settings, err = settings(here.Of("light")); err != nil {
		return err
	}
	if err := share(r, here); err != nil {
		return err
	}
	if err := hog(r, here); err != nil {
		return err
	}
	if err := adopt(r, here); err != nil {
		return err
	}
	r.Busy = fmt.Sprint(here.Remove("light"))
	r.Others = true
	for name, cmd := range guests {
		r.Others = r.Others && cmd.Process.Signal(unix.Signal(0)) == nil
		if err := cmd.Process.Kill(); err != nil {
			return err
		}
		if err := cmd.Wait(); cmd.ProcessState == nil {
			return err
		}
		if err := here.Remove(name); err != nil {
			return err
		}
	}
	r.Left, err = filepath.Glob(dir + "/*.n?")
	return err
}

// share measures how two guests share the processor that both want.
func share(r *Report, p cgroup.Parent) error {
	for _, guest := range []string{"light", "heavy"} { // a process enters its cgroup itself, which takes seconds on a busy host
		for used(p, guest) == 0 {
			time.Sleep(10 * time.Millisecond)
		}
	}
	before := [2]int64{used(p, "light"), used(p, "heavy")}
	time.Sleep(3 * time.Second)
	r.Light, r.Heavy = used(p, "light")-before[0], used(p, "heavy")-before[1]
	if before[0] < 0 {
		return errors.New("cpu.stat cannot be read")
	}
	return nil
}

// used returns the processor time of a guest in µs, or -1.
func used(p cgroup.Parent, guest string) int64 {
	raw, err := os.ReadFile(filepath.Join(p.Of(guest), "cpu.stat"))
	if err != nil {
		return -1
	}
	words := strings.Fields(string(raw)) // usage_usec is the first
	n, err := strconv.ParseInt(words[1], 10, 64)
	if err != nil {
		return -1
	}
	return n
}

// hog lets a guest take memory until the kernel ends it.
func hog(r *Report, p cgroup.Parent) error {
	if err := p.Make("hog", cgroup.Limits{VCPUs: 100, Memory: 1}); err != nil {
		return err
	}
	cmd, err := start(append(cgroup.Words(p.Of("hog")), "hog")...)
	if err != nil {
		return err
	}
	r.Hog = fmt.Sprint(cmd.Wait())
	events, err := os.ReadFile(filepath.Join(p.Of("hog"), "memory.events"))
	if err != nil {
		return err
	}
	for line := range strings.Lines(string(events)) {
		if n, ok := strings.CutPrefix(line, "oom_kill "); ok {
			r.Kills = strings.TrimSpace(n)
		}
	}
	return p.Remove("hog")
}

// adopt puts a process that runs into a cgroup.
func adopt(r *Report, p cgroup.Parent) error {
	cmd, err := start("sleep")
	if err != nil {
		return err
	}
	if err := p.Adopt("old", cmd.Process.Pid, cgroup.Limits{VCPUs: 1, Memory: 1}); err != nil {
		return err
	}
	raw, err := os.ReadFile(fmt.Sprintf("/proc/%d/cgroup", cmd.Process.Pid))
	if err != nil {
		return err
	}
	r.Adopted = strings.TrimSpace(string(raw))
	if err := cmd.Process.Kill(); err != nil {
		return err
	}
	if err := cmd.Wait(); cmd.ProcessState == nil {
		return err
	}
	return p.Remove("old")
}

// settings reads what the kernel has made of the limits.
func settings(dir string) (map[string]string, error) {
	out := map[string]string{}
	for _, file := range []string{"cpu.weight", "cpu.max", "memory.max", "memory.oom.group", "pids.max", "io.weight"} {
		raw, err := os.ReadFile(filepath.Join(dir, file))
		if err != nil {
			return nil, err
		}
		out[file] = strings.TrimSpace(string(raw))
	}
	return out, nil
}
