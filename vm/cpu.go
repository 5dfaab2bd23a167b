package vm

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/bits"
	"slices"
	"strconv"
	"strings"

	"hive/vm/qemu"
)

// chooseCPU returns the processor of a starting guest.
func (a *Agent) chooseCPU(r record, accel string) (cpu qemu.CPU, err error) {
	if r.Arch != qemu.X86 {
		return cpu, nil
	}
	own := a.Abilities().Processor
	if r.Nests() && !own.Nests {
		return cpu, fmt.Errorf("%w: this node has no nested virtualization", qemu.ErrSpec)
	}
	if a.cfg.Baseline != nil && !r.Nests() { // a hypervisor needs far more of the host's features than any baseline has
		cpu.Baseline = a.cfg.Baseline()
	}
	if !r.newCPU {
		return cpu, nil
	}
	cpu.NoNesting = r.Nested != nil && !*r.Nested
	cpu.HyperV = r.Hardware.HyperV && accel == qemu.KVM
	if a.cfg.Threads != nil {
		cpu.Threads = cmp.Or(r.CPU.Threads, a.cfg.Threads(r.Type))
	}
	if cpu.Threads > 1 && own.Vendor == qemu.AMD {
		cpu.Flags = append(cpu.Flags, "topoext") // without it, guests take AMD's threads for cores
	}
	if cpu.Baseline != "" {
		if a.cfg.Processors != nil {
			own = own.SharedWith(a.cfg.Processors())
		}
		cpu.Flags = append(cpu.Flags, own.Flags()...)
		// The additional bit leaves room for devices, and for the hole that AMD has below 1 TiB.
		cpu.AddressBits = max(cmp.Or(own.AddressBits, qemu.DefaultAddressBits), bits.Len64(uint64(r.Memory)<<20)+1)
	}
	return cpu, nil
}

// runningCPU returns the processor that the guest has, for the target of a migration.
func (g *guest) runningCPU(ctx context.Context, arch string) (_ *qemu.CPU, err error) {
	cpu := g.st.CPU
	cpu.Baseline = g.st.Baseline
	if arch == qemu.ARM {
		return &cpu, g.property(ctx, "/machine", "gic-version", &cpu.GIC)
	}
	var cpus []struct {
		Path string `json:"qom-path"`
	}
	if err := g.execute(ctx, "query-cpus-fast", nil, &cpus); err != nil {
		return nil, err
	}
	if len(cpus) == 0 {
		return nil, errors.New("QEMU reports no CPUs")
	}
	if cpu.Baseline == "" || cpu.AddressBits != 0 { // otherwise it has QEMU's default on every host
		if err := g.property(ctx, cpus[0].Path, "phys-bits", &cpu.AddressBits); err != nil {
			return nil, err
		}
	}
	cpu.Properties, err = g.cpuProperties(ctx, cpus[0].Path)
	return &cpu, err
}

// cpuProperties returns the identity and the features of the x86_64 processor at a QOM path.
func (g *guest) cpuProperties(ctx context.Context, path string) (map[string]string, error) {
	// The static expansion of any model names the properties that define a model.
	var expansion struct {
		Model struct{ Props map[string]any }
	}
	query := map[string]any{"type": "static", "model": map[string]any{"name": "qemu64"}}
	if err := g.execute(ctx, "query-cpu-model-expansion", query, &expansion); err != nil {
		return nil, err
	}
	out := map[string]string{}
	for name := range expansion.Model.Props {
		var value any
		if err := g.property(ctx, path, name, &value); err != nil {
			return nil, err
		}
		switch value := value.(type) {
		case bool:
			out[name] = qemu.OnOff(value)
		case float64:
			out[name] = strconv.FormatFloat(value, 'f', 0, 64)
		default:
			out[name] = fmt.Sprint(value)
		}
	}
	return out, nil
}

// checkCPU verifies that the waiting QEMU has the guest's processor. QEMU silently drops what the host lacks.
func (g *guest) checkCPU(ctx context.Context, want qemu.CPU) error {
	if len(want.Properties) == 0 {
		return nil
	}
	have, err := g.runningCPU(ctx, qemu.X86)
	if err != nil {
		return err
	}
	return compareCPUs(*have, want)
}

func compareCPUs(have, want qemu.CPU) error {
	lacks := slices.DeleteFunc(slices.Sorted(maps.Keys(want.Properties)), func(name string) bool {
		return want.Properties[name] != "on" || have.Properties[name] == "on"
	})
	switch vendor := want.Properties["vendor"]; {
	case have.Properties["vendor"] != vendor:
		return immovable("the CPU vendor is %s, but the instance requires %s", have.Properties["vendor"], vendor)
	case len(lacks) > 0:
		return immovable("the CPU lacks %s; see the setting instances.cpu-baseline", strings.Join(lacks, ", "))
	case have.AddressBits < want.AddressBits:
		return immovable("the CPU has %d physical address bits, but the instance has %d; see the setting "+
			"instances.cpu-baseline", have.AddressBits, want.AddressBits)
	}
	return nil
}

// CheckBaseline returns an error unless this node's x86_64 guests can have a CPU baseline.
func (a *Agent) CheckBaseline(ctx context.Context, baseline string) error {
	select {
	case <-a.probed:
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	binary, err := qemu.FindEmulator(qemu.X86)
	if err != nil {
		return nil //nolint:nilerr // the node has no such guests
	}
	accel, _ := a.Accel()
	if qemu.HostArch() != qemu.X86 {
		accel = qemu.TCG
	}
	return qemu.CheckBaseline(ctx, binary, accel, baseline)
}
