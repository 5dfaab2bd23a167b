package vm

import (
	"context"
	"fmt"

	"hive/fsm"
)

// growVolume shows the guest the new size of a volume and records that. Each step can be repeated, so a daemon that is
// killed in between leaves the rest to the next one.
//
// QEMU learns the size of an NBD export only when it connects, and refuses to resize the block node before. Attach has
// ended the old connection. QEMU connects again at its next request, for which an idle guest gives no reason, so a read
// of one sector does.
func (g *guest) growVolume(ctx context.Context, x fsm.Volume) error {
	name, size := g.deviceOf(x.ID, x.GuestGeneration()), x.Size<<30
	has, err := g.sizeOf(ctx, name)
	if err != nil {
		return err
	}
	if has < size && !x.InCDROM() {
		if _, _, err := g.a.cfg.Volumes.Attach(ctx, x.ID, x.GuestGeneration()); err != nil {
			return err
		}
		read := map[string]any{"command-line": "qemu-io " + name + ` "read 0 512"`}
		if err := g.execute(ctx, "human-monitor-command", read, nil); err != nil {
			return err
		}
		if err := g.execute(ctx, "block_resize", map[string]any{"node-name": name, "size": size}, nil); err != nil {
			return err
		}
		g.log.Info("guest notified of the new volume size", "volume", x.ID, "size_gib", x.Size)
	}
	return g.propose(ctx, &fsm.SetVolumeResized{ID: x.ID, Generation: x.GuestGeneration(), Size: x.Size, Now: g.a.now()})
}

// sizeOf returns the size in bytes that QEMU has for a block node.
func (g *guest) sizeOf(ctx context.Context, name string) (int64, error) {
	var nodes []struct {
		Name  string `json:"node-name"`
		Image struct {
			Size int64 `json:"virtual-size"`
		} `json:"image"`
	}
	if err := g.execute(ctx, "query-named-block-nodes", map[string]any{"flat": true}, &nodes); err != nil {
		return 0, err
	}
	for _, n := range nodes {
		if n.Name == name {
			return n.Image.Size, nil
		}
	}
	return 0, fmt.Errorf("QEMU has no block node %s", name)
}
