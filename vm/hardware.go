package vm

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"hive/vm/qemu"
)

// A guest keeps its CPU model and offloads from its start to its stop. The source of a migration reads them from the
// running QEMU, so it does not matter which version of Hive or QEMU started the guest.

func (g *guest) property(ctx context.Context, path, name string, out any) error {
	return g.execute(ctx, "qom-get", map[string]any{"path": path, "property": name}, out)
}

// offloads returns the offloads of the network device at a QOM path.
func (g *guest) offloads(ctx context.Context, path string) (qemu.Offloads, error) {
	var properties []struct{ Name string }
	if err := g.execute(ctx, "qom-list", map[string]any{"path": path}, &properties); err != nil {
		return nil, err
	}
	out := qemu.Offloads{}
	for _, p := range properties {
		if !qemu.IsOffload(p.Name) {
			continue
		}
		var on bool
		if err := g.property(ctx, path, p.Name, &on); err != nil {
			return nil, err
		}
		out[p.Name] = on
	}
	return out, nil
}

// cpuProperties returns the identity and the features of an x86_64 guest's processor.
func (g *guest) cpuProperties(ctx context.Context) (map[string]string, error) {
	var cpus []struct {
		Path string `json:"qom-path"`
	}
	if err := g.execute(ctx, "query-cpus-fast", nil, &cpus); err != nil {
		return nil, err
	}
	if len(cpus) == 0 {
		return nil, errors.New("QEMU reports no CPUs")
	}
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
		if err := g.property(ctx, cpus[0].Path, name, &value); err != nil {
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

// checkCPU verifies that the waiting QEMU has the guest's processor. QEMU drops the features that the host lacks.
func (g *guest) checkCPU(ctx context.Context, want map[string]string) error {
	if len(want) == 0 {
		return nil
	}
	have, err := g.cpuProperties(ctx)
	if err != nil {
		return err
	}
	if have["vendor"] != want["vendor"] {
		return immovable("the CPU vendor is %s, but the instance requires %s", have["vendor"], want["vendor"])
	}
	lacks := slices.DeleteFunc(slices.Sorted(maps.Keys(want)), func(name string) bool {
		return want[name] != "on" || have[name] == "on"
	})
	if len(lacks) > 0 {
		return immovable("the CPU lacks %s; see the setting instances.cpu-baseline", strings.Join(lacks, ", "))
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
