package node

import (
	"errors"
	"path/filepath"
	"slices"

	"hive/ebs"
	"hive/fsm"
	"hive/net/dataplane"
	"hive/node/admin"
	"hive/node/cluster"
	"hive/shard"
)

// ownHealth lists the troubles of this node. It never waits for a disk.
func (n *Node) ownHealth() admin.NodeHealth {
	out := admin.NodeHealth{Node: n.cfg.Node, Stays: n.stayReasons()}
	add := func(t admin.Trouble) { out.Troubles = append(out.Troubles, t) }
	hangs := false
	if store := n.blobs.store.Load(); store != nil {
		h := store.Health()
		hangs = !h.HangsSince.IsZero()
		if h.Total > 0 {
			out.Disk = &admin.Disk{Total: h.Total, Free: h.Free, Reserve: h.Reserve}
		}
		out.Troubles = shardTroubles(h)
	}
	out.Troubles = append(out.Troubles, n.clockTroubles()...)
	for _, g := range n.groups {
		if err := g.Trouble(); err != nil {
			add(admin.Trouble{Kind: admin.TroubleRaft, Group: g.id, Cause: err.Error()})
		}
	}
	noSwitch := dataplane.OpenVSwitch{}.Present()
	if out.Switch = noSwitch == nil; noSwitch != nil && n.guests.network.Load() != nil && n.tuning.Load().Switched {
		add(admin.Trouble{Kind: admin.TroubleSwitch, Cause: noSwitch.Error()})
	}
	if volumes := n.guests.volumes.Load(); volumes != nil {
		for _, t := range volumes.Health() {
			if !hangs || t.Kind != ebs.DiskHangs { // a hanging disk is already reported
				add(volumeTrouble(n.cfg.Node, t))
			}
		}
	}
	out.Troubles = append(out.Troubles, n.addressTroubles()...)
	out.Troubles = append(out.Troubles, n.lease.troubles()...)
	out.BGP = n.bgpSessions()
	for _, s := range out.BGP {
		if !s.Up && n.clock.Now().Sub(s.Since) > bgpPatience {
			add(admin.Trouble{Kind: admin.TroubleBGP, Since: s.Since, Cause: s.Address + ": " + s.Problem})
		}
	}
	if w := n.replicas.Load(); w != nil {
		for _, t := range w.Troubles() {
			if n.clock.Now().Sub(t.Since) > replicaPatience {
				add(admin.Trouble{Kind: admin.TroubleReplica, Since: t.Since, Cause: string(t.Bucket) + " to " + string(t.To) + ": " + t.Cause})
			}
		}
	}
	out.Troubles = append(out.Troubles, n.workerTroubles()...)
	out.Troubles = append(out.Troubles, n.bareTroubles()...)
	return out
}

// bareTroubles tells which nodes do not encrypt although the setting asks for it.
func (n *Node) bareTroubles() (out []admin.Trouble) {
	network := n.guests.network.Load()
	if network == nil {
		return nil
	}
	bare := network.Bare()
	if bare.Cause != nil {
		out = append(out, admin.Trouble{Kind: admin.TroubleBare, Cause: bare.Cause.Error()})
	}
	for _, id := range bare.Nodes {
		if m, ok := n.gossip.Member(id); ok && slices.Contains(m.Meta.Caps, cluster.CapVPC) && n.alive(id) {
			out = append(out, admin.Trouble{Kind: admin.TroubleBare, Peer: id})
		}
	}
	return out
}

// shardTroubles returns the troubles of the disk and of its shards.
func shardTroubles(h shard.Health) (out []admin.Trouble) {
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

// volumeKinds maps the volumes' troubles to the kinds that operators see.
var volumeKinds = map[ebs.TroubleKind]string{
	ebs.WritesWait: admin.TroubleWritesWait, ebs.FlushesWait: admin.TroubleFlushesWait, ebs.DiskHangs: admin.TroubleDiskHangs,
	ebs.CopyAway: admin.TroubleCopyAway, ebs.CopySilent: admin.TroubleCopyAway, ebs.CopyLost: admin.TroubleCopyLost,
}

func volumeTrouble(self fsm.NodeID, t ebs.VolumeTrouble) admin.Trouble {
	out := admin.Trouble{Kind: volumeKinds[t.Kind], Volume: t.Volume, Since: t.Since, Cause: t.Cause}
	if t.Node != self {
		out.Copy = t.Node
	}
	return out
}
