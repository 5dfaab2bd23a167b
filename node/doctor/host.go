package doctor

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// clock looks whether a daemon such as chrony keeps the clock right.
func clock() Finding {
	var t unix.Timex
	state, err := unix.Adjtimex(&t)
	if err != nil {
		return unknown("clock", err)
	}
	if state == unix.TIME_ERROR || t.Status&unix.STA_UNSYNC != 0 {
		return Finding{Check: "clock", Grade: Warning, What: "the kernel reports that the clock is not synchronized",
			Costs: "With a clock skew of 5 minutes, a node cannot join and rejects AWS requests.",
			Do: "Install chrony or enable systemd-timesyncd: `timedatectl set-ntp true`. " +
				"A virtual machine may be synchronized by its host without the kernel reporting it."}
	}
	return fine("clock", "synchronized")
}

const (
	// leastMemory is needed by a node without instances: it and all its requests together.
	leastMemory = 512 << 10
	// littleMemory leaves hardly any cache for the disks.
	littleMemory = 2 << 20
)

func memory() Finding {
	kib, err := meminfo()
	if err != nil {
		return unknown("memory", err)
	}
	total, free := kib["MemTotal"], kib["MemAvailable"]
	f := fine("memory", "%s total, %s available", gib(total<<10), gib(free<<10))
	switch {
	case total < leastMemory:
		f.Grade, f.Costs, f.Do = Problem, "The daemon may run out of memory under load.", "Provide at least 1 GiB of memory."
	case total < littleMemory:
		f.Grade, f.Costs, f.Do = Warning, "This is enough for object storage, but not for instances.",
			"Add memory, or remove the ec2 capability from the node."
	}
	return f
}

// meminfo returns the sizes in /proc/meminfo, in KiB (proc_meminfo(5)).
func meminfo() (map[string]uint64, error) {
	raw, err := os.ReadFile("/proc/meminfo")
	if err != nil {
		return nil, err
	}
	out := map[string]uint64{}
	for line := range strings.Lines(string(raw)) {
		name, value, _ := strings.Cut(line, ":")
		if out[name], err = strconv.ParseUint(strings.TrimSuffix(strings.TrimSpace(value), " kB"), 10, 64); err != nil {
			return nil, fmt.Errorf("/proc/meminfo: %w", err)
		}
	}
	return out, nil
}

// enoughFiles is for many connections, volumes and segment files at once.
const enoughFiles = 65536

// openFiles looks at the limit of the daemon, or of this process if none runs.
func openFiles(daemon int) Finding {
	whose, path := "a daemon started from this shell", "/proc/self/limits"
	if daemon != 0 {
		whose, path = "the daemon", fmt.Sprintf("/proc/%d/limits", daemon)
	}
	limit, err := hardLimit(path, "Max open files")
	if err != nil {
		return unknown("open files", err)
	}
	f := fine("open files", "the limit for %s is %s", whose, limit)
	if n, err := strconv.Atoi(limit); err == nil && n < enoughFiles {
		f.Grade, f.Costs, f.Do = Warning, "With many clients, connections are refused.",
			"Run the node with systemd, whose unit raises the limit, or set `ulimit -n 65536` before starting it."
	}
	return f
}

// hardLimit reads a limit of proc_pid_limits(5): name, soft and hard limit, unit.
func hardLimit(path, name string) (string, error) {
	file, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer file.Close()
	lines := bufio.NewScanner(file)
	for lines.Scan() {
		if rest, ok := strings.CutPrefix(lines.Text(), name); ok {
			if words := strings.Fields(rest); len(words) > 1 {
				return words[1], nil
			}
		}
	}
	return "", errors.Join(lines.Err(), fmt.Errorf("%s has no %q", path, name))
}
