package disks

import (
	"errors"
	"path/filepath"
	"slices"
	"strings"

	"hive/internal/vfs"
	"hive/node/admin"
	"hive/node/nodedir"
	"hive/shard"
)

// List returns the disks as operators see them.
func List(h shard.Health) []admin.NodeDisk {
	out := []admin.NodeDisk{}
	for _, d := range h.Disks {
		x := admin.NodeDisk{
			Dir: filepath.Dir(d.Dir), ID: d.ID, State: admin.DiskServes, Shards: d.Shards, Total: d.Total,
			Free: d.Free, Reserve: d.Reserve, Shared: d.Shared,
		}
		switch {
		case d.Lost != nil:
			x.State, x.Cause = admin.DiskLost, d.Lost.Error()
		case !d.HangsSince.IsZero():
			x.State = admin.DiskHangs
		case errors.Is(d.Refuses, shard.ErrDiskFull):
			x.State = admin.DiskFull
		case d.Refuses != nil:
			x.State, x.Cause = admin.DiskFails, d.Refuses.Error()
		}
		if d.Leaving && d.Lost == nil {
			x.State = admin.DiskLeaving
		}
		out = append(out, x)
	}
	return out
}

// Troubles returns the troubles of the disk and of its shards.
func Troubles(h shard.Health) (out []admin.Trouble) {
	for _, work := range h.Overdue {
		out = append(out, admin.Trouble{Kind: admin.TroubleOverdue, Worker: work.What, Since: work.Since})
	}
	switch {
	case !h.HangsSince.IsZero():
		out = append(out, admin.Trouble{Kind: admin.TroubleDiskHangs, Since: h.HangsSince})
	case errors.Is(h.Refuses, shard.ErrDiskFull):
		out = append(out, admin.Trouble{Kind: admin.TroubleDiskFull, Cause: h.Refuses.Error()})
	case h.Refuses != nil:
		out = append(out, admin.Trouble{Kind: admin.TroubleDisk, Cause: h.Refuses.Error()})
	}
	for _, d := range h.Disks {
		t := admin.Trouble{Disk: filepath.Dir(d.Dir)}
		switch {
		case d.Lost != nil:
			t.Kind, t.Cause = admin.TroubleDiskLost, d.Lost.Error()
		case h.Refuses != nil: // told of the whole node
			continue
		case !d.HangsSince.IsZero():
			t.Kind, t.Since = admin.TroubleDiskHangs, d.HangsSince
		case d.Refuses != nil && !errors.Is(d.Refuses, shard.ErrDiskFull): // the others take the new shards of a full disk
			t.Kind, t.Cause = admin.TroubleDisk, d.Refuses.Error()
		default:
			continue
		}
		out = append(out, t)
	}
	if h.Repairing != "" {
		t := admin.Trouble{Kind: admin.TroubleRepair, Cause: h.Repairing}
		if h.Repair.Running {
			t.Since, t.Count, t.Total = h.Repair.Began, h.Repair.Done, h.Repair.Total
		}
		out = append(out, t)
	}
	if h.Unmendable > 0 {
		out = append(out, admin.Trouble{Kind: admin.TroubleLost, Count: int64(h.Unmendable)})
	}
	return out
}

// InitialCapacity returns how much the disks of a new node can hold, before the shard store runs. It returns 0 for a
// node that has shards, because only the store knows how much they take.
func InitialCapacity(own nodedir.Dir, specs []shard.DiskSpec) (holds int64) {
	if len(specs) == 0 {
		specs = []shard.DiskSpec{nodedir.Disk{}.Spec(own)}
	}
	seen := map[uint64]bool{}
	for _, spec := range specs {
		names, err := vfs.OS{}.List(spec.Dir)
		if slices.ContainsFunc(names, func(name string) bool { return strings.HasPrefix(name, "obj.") }) {
			return 0
		}
		dir := spec.Dir
		if err != nil { // the store makes its directory later
			dir = string(own)
		}
		space, err := vfs.OS{}.Space(dir)
		if err == nil && !seen[space.ID] {
			seen[space.ID] = true
			holds += max(0, space.Free-vfs.Reserve(space))
		}
	}
	return holds
}
