package vm

import (
	"errors"
	"fmt"
	"hash/fnv"
	"path/filepath"
	"slices"

	"hive/vm/cgroup"
	"hive/vm/qemu"
)

// cgroupsOf returns where the guests of an agent with this Dir have their cgroups. Each node on a host has a Dir of its own.
func cgroupsOf(parent, dir string) (cgroup.Parent, error) {
	dir, err := filepath.Abs(dir)
	h := fnv.New32a()
	h.Write([]byte(dir)) //nolint:errcheck // it never fails
	return cgroup.Parent{Dir: parent, Tag: fmt.Sprintf("%08x", h.Sum32())}, err
}

// limit makes the guest's cgroup, and adds the words by which QEMU starts in it to those before its command line. Without a cgroup, the guest
// runs all the same.
func (g *guest) limit(wrap []string, spec qemu.Spec) []string {
	own := len(g.a.cfg.Wrap)
	if own == 0 {
		return wrap
	}
	g.placed = true
	if err := g.a.cgroups.Make(string(g.id), cgroup.Limits{VCPUs: spec.VCPUs, Memory: spec.Memory, Emulated: spec.Accel == qemu.TCG}); err != nil {
		g.tellUnlimited(err)
		return wrap
	}
	return slices.Insert(slices.Clone(wrap), own, cgroup.Words(g.a.cgroups.Of(string(g.id)))...)
}

// limitAdopted puts a guest that this daemon has not started into its cgroup, unless it is there.
func (g *guest) limitAdopted(r record) {
	if g.placed {
		return
	}
	g.placed = true
	limits := cgroup.Limits{VCPUs: r.GuestVCPUs(), Memory: r.Memory, Emulated: g.st.Accel != qemu.KVM}
	if err := g.a.cgroups.Adopt(string(g.id), g.proc.Mark().PID, limits); err != nil {
		g.tellUnlimited(err)
	}
}

// tellUnlimited logs why a guest has no cgroup, unless no guest here has one: the agent has logged that at its start.
func (g *guest) tellUnlimited(err error) {
	if !errors.Is(err, cgroup.ErrNone) {
		g.log.Warn("instance is running without resource limits", "err", err)
	}
}
