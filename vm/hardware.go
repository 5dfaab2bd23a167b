package vm

import (
	"context"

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
