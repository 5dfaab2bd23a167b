package node

import (
	"context"
	"maps"
	"slices"
	"time"

	"hive/ebs"
	"hive/fsm"
	"hive/internal/metrics"
	"hive/net/dataplane"
	"hive/node/admin"
	"hive/node/cluster"
	"hive/node/disks"
)

// ownHealth lists the troubles of this node. It never waits for a disk.
func (d *daemon) ownHealth() admin.NodeHealth {
	out := admin.NodeHealth{Node: d.cfg.Node, Stays: d.drainer.Blocked(context.Background())}
	add := func(t admin.Trouble) { out.Troubles = append(out.Troubles, t) }
	hangs := false
	if store := d.blobs.store.Load(); store != nil {
		h := store.Health()
		hangs = !h.HangsSince.IsZero()
		if h.Total > 0 {
			out.Disk = &admin.Disk{Total: h.Total, Free: h.Free, Reserve: h.Reserve, Shards: store.Used()}
		}
		out.Troubles, out.Disks = disks.Troubles(h), disks.List(h)
	}
	out.Troubles = slices.Concat(out.Troubles, d.space.Troubles(), d.placer.Troubles(), d.timesync.Troubles())
	for _, g := range d.localGroups() {
		if err := g.Trouble(); err != nil {
			add(admin.Trouble{Kind: admin.TroubleRaft, Group: g.id, Cause: err.Error()})
		}
	}
	noSwitch := dataplane.OpenVSwitch{}.Present()
	if out.Switch = noSwitch == nil; noSwitch != nil && d.guests.network.Load() != nil && d.tuning.Load().Switched {
		add(admin.Trouble{Kind: admin.TroubleSwitch, Cause: noSwitch.Error()})
	}
	if agent := d.guests.agent.Load(); agent != nil {
		if cause := agent.Abilities().AwaitsKVM; cause != "" {
			add(admin.Trouble{Kind: admin.TroubleKVM, Cause: cause})
		}
	}
	if volumes := d.guests.volumes.Load(); volumes != nil {
		for _, t := range volumes.Health() {
			if !hangs || t.Kind != ebs.DiskHangs { // a hanging disk is already reported
				add(volumeTrouble(d.cfg.Node, t))
			}
		}
	}
	out.Troubles = append(out.Troubles, d.monitor.Troubles()...)
	out.Troubles = append(out.Troubles, d.lease.Troubles()...)
	d.addEndpointHealth(&out)
	out.Troubles = append(out.Troubles, d.bridgeTroubles()...)
	out.BGP = d.bgpSessions()
	for _, s := range out.BGP {
		if !s.Up && d.clock.Now().Sub(s.Since) > bgpPatience {
			add(admin.Trouble{Kind: admin.TroubleBGP, Since: s.Since, Cause: s.Address + ": " + s.Problem})
		}
	}
	if w := d.replicas.Load(); w != nil {
		for _, t := range w.Troubles() {
			if d.clock.Now().Sub(t.Since) > replicaPatience {
				add(admin.Trouble{
					Kind: admin.TroubleReplica, Since: t.Since,
					Cause: string(t.Bucket) + " to " + string(t.To) + ": " + t.Cause,
				})
			}
		}
	}
	out.Troubles = append(out.Troubles, d.alerts.Troubles()...)
	out.Troubles = append(out.Troubles, d.workerTroubles()...)
	out.Troubles = append(out.Troubles, d.encryptionTroubles()...)
	return out
}

// encryptionTroubles tells which nodes do not encrypt although the setting asks for it.
func (n *Node) encryptionTroubles() (out []admin.Trouble) {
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

// bridgeTroubles lists the bridged subnets that this node cannot connect to their LANs.
func (n *Node) bridgeTroubles() (out []admin.Trouble) {
	network := n.guests.network.Load()
	if network == nil {
		return nil
	}
	problems := network.BridgeProblems()
	for _, id := range slices.Sorted(maps.Keys(problems)) {
		out = append(out, admin.Trouble{Kind: admin.TroubleBridge, Resource: string(id), Cause: problems[id].Error()})
	}
	return out
}

// volumeKinds maps the volumes' troubles to the kinds that operators see.
var volumeKinds = map[ebs.TroubleKind]string{
	ebs.WritesWait: admin.TroubleWritesWait, ebs.FlushesWait: admin.TroubleFlushesWait,
	ebs.DiskHangs: admin.TroubleDiskHangs,
	ebs.CopyAway:  admin.TroubleCopyAway, ebs.CopySilent: admin.TroubleCopyAway, ebs.CopyLost: admin.TroubleCopyLost,
}

func volumeTrouble(self fsm.NodeID, t ebs.VolumeTrouble) admin.Trouble {
	out := admin.Trouble{Kind: volumeKinds[t.Kind], Volume: t.Volume, Since: t.Since, Cause: t.Cause}
	if t.Node != self {
		out.Copy = t.Node
	}
	return out
}

func (n *Node) tellClock(p *metrics.Page) {
	jump, _ := n.clock.Held()
	p.Set("hive_clock_skew_seconds", n.clock.Skew().Seconds())
	p.Flag("hive_clock_expiry_held", jump != 0)
}

const (
	// panicReported is how long the status shows a worker's last panic. The slowest worker runs once an hour.
	panicReported = 90 * time.Minute
	// maxQuarantinedListed bounds the size of the status.
	maxQuarantinedListed = 100
)

// workerTroubles lists the quarantined resources and the workers that have panicked recently.
func (n *Node) workerTroubles() (out []admin.Trouble) {
	report := n.workers.Report()
	for _, q := range report.Quarantined[:min(len(report.Quarantined), maxQuarantinedListed)] {
		out = append(out, admin.Trouble{
			Kind: admin.TroubleQuarantine, Resource: q.Kind + " " + q.ID, Since: q.Since, Cause: q.Cause,
			Total: int64(len(report.Quarantined)),
		})
	}
	for _, f := range report.Failures {
		if time.Since(f.Last) < panicReported {
			out = append(out, admin.Trouble{
				Kind: admin.TroublePanic, Worker: f.Worker, Since: f.Last, Count: f.Count, Cause: f.Cause,
			})
		}
	}
	return out
}

// tellWorkers adds the supervisor's metrics.
func (n *Node) tellWorkers(p *metrics.Page) {
	report := n.workers.Report()
	p.Set("hive_worker_panics_total", float64(report.Panics))
	p.Set("hive_quarantined_resources", float64(len(report.Quarantined)))
}
