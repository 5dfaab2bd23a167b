package vm

import (
	"context"

	"hive/fsm"
	"hive/vm/qemu"
)

// driveOf returns the id of the CD-ROM drive that a volume is attached to, or "" for a hard disk.
func driveOf(x fsm.Volume) string {
	if n, ok := fsm.CDROMDrive(x.Attachment.Device); ok {
		return qemu.CDROM(n)
	}
	return ""
}

// eject empties a drive. It overrides the guest's lock, because a read-only medium has nothing to lose.
func (g *guest) eject(ctx context.Context, drive string) error {
	if err := g.execute(ctx, "blockdev-open-tray", map[string]any{"id": drive, "force": true}, nil); err != nil {
		return err
	}
	return g.execute(ctx, "blockdev-remove-medium", map[string]any{"id": drive}, nil)
}

// insert puts a medium, whose block node exists, into its drive.
func (g *guest) insert(ctx context.Context, medium qemu.Disk) error {
	if err := g.eject(ctx, medium.Drive); err != nil {
		return err
	}
	args := map[string]any{"id": medium.Drive, "node-name": medium.Name}
	if err := g.execute(ctx, "blockdev-insert-medium", args, nil); err != nil {
		return err
	}
	return g.execute(ctx, "blockdev-close-tray", map[string]any{"id": medium.Drive}, nil)
}
