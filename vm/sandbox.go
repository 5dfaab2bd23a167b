package vm

import (
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"hive/fsm"
	"hive/vm/jail"
	"hive/vm/qemu"
)

const (
	jailDir   = "jail"     // empty: each guest's view of the host is put together on it, in mounts of the guest's own
	kvmDevice = "/dev/kvm" // shown only to guests that use it
)

// UserOf returns the id of the user as whom an instance's QEMU runs. Two instances on a node practically never share one.
func UserOf(id fsm.InstanceID) int {
	h := fnv.New32a()
	h.Write([]byte(id)) //nolint:errcheck // it never fails
	return jail.FirstUser + int(h.Sum32()>>4)
}

// confinement finds out how well this host can confine guests, and returns what keeps it from doing all.
func (a *Agent) confinement(ctx context.Context, binary string, h *host) (why error) {
	for _, way := range []host{{jail: true, sandbox: true}, {jail: true}, {sandbox: true}, {}} {
		var wrap []string
		if way.jail {
			if len(a.cfg.Wrap) == 0 || os.Geteuid() != 0 {
				continue // QEMU runs as the user of this process
			}
			words, err := a.jailed(jail.Jail{User: jail.FirstUser}, h.accel)
			if err != nil {
				why = errors.Join(why, err)
				continue
			}
			wrap = words
		}
		err := qemu.Works(ctx, wrap, binary, h.accel, way.sandbox)
		if err == nil {
			h.jail, h.sandbox = way.jail, way.sandbox
			return why
		}
		why = errors.Join(why, fmt.Errorf("with jail %t and sandbox %t: %w", way.jail, way.sandbox, err))
	}
	return why
}

// jailed returns the words before the command line of a guest that runs in this jail, to which it adds what every QEMU needs.
func (a *Agent) jailed(j jail.Jail, accel string) ([]string, error) {
	j.Paths = append(j.Paths, a.cfg.RunDir)
	if accel == qemu.KVM {
		info, err := os.Stat(kvmDevice)
		if err != nil {
			return nil, err
		}
		if st, ok := info.Sys().(*syscall.Stat_t); ok && info.Mode()&0o006 != 0o006 {
			j.Group = int(st.Gid)
		}
		j.Paths = append(j.Paths, kvmDevice)
	}
	// The sockets in it belong to the guests that may use them. Only their names can be read by all guests.
	if err := os.Chmod(a.cfg.RunDir, 0o711); err != nil { //nolint:gosec // as the line above says
		return nil, err
	}
	return a.wrapIn(j)
}

// wrapIn returns the words before the command line of a program that runs in a jail.
func (a *Agent) wrapIn(j jail.Jail) ([]string, error) {
	j.Root = filepath.Join(a.cfg.Dir, jailDir)
	if err := os.MkdirAll(j.Root, 0o700); err != nil {
		return nil, err
	}
	words, err := j.Words()
	return slices.Concat(a.cfg.Wrap, words), err
}

// jails tells whether this host can put guests into jails.
func (a *Agent) jails() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.host.jail
}

// confine returns the words before the guest's command line, and gives the guest's user the files that QEMU writes.
func (g *guest) confine(spec qemu.Spec) ([]string, error) {
	if !g.a.jails() {
		return g.a.cfg.Wrap, nil
	}
	user := UserOf(g.id)
	pids, err := os.OpenFile(spec.PIDFile, os.O_CREATE, 0o600)
	if err == nil {
		err = pids.Close()
	}
	if err != nil {
		return nil, err
	}
	own, paths := []string{spec.PIDFile}, []string(nil)
	if spec.Firmware.Code != "" {
		own, paths = append(own, spec.Firmware.Vars), append(paths, spec.Firmware.Code)
	}
	if spec.Seed != "" {
		own = append(own, spec.Seed)
	}
	for _, file := range own {
		if err := os.Chown(file, user, user); err != nil {
			return nil, err
		}
	}
	dirs, devices := spec.HostFiles()
	return g.a.jailed(jail.Jail{User: user, Paths: slices.Concat(paths, own, dirs), Devices: devices, Locked: spec.Locked()}, spec.Accel)
}
