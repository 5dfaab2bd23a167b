package node

import (
	"context"
	"time"

	"hive/fsm"
	"hive/internal/supervise"
	"hive/internal/trace"
	"hive/node/backup"
	"hive/node/backup/restore"
	"hive/node/certs"
	"hive/node/cluster"
	"hive/node/disks"
	"hive/node/drain"
	"hive/node/indexplacer"
	"hive/node/internal/follow"
	"hive/node/lease"
	"hive/node/membership"
	"hive/node/placement"
	"hive/node/rotation"
	"hive/node/settings"
	"hive/node/shutdown"
	"hive/node/support"
	"hive/node/timesync"
	"hive/node/upgrade"
)

// newClusterComponents creates the components that maintain this node's membership, settings, time and keys.
func (d *daemon) newClusterComponents(formerAddress string) {
	self, client := d.cfg.Node, d.port.Client()
	d.registry = &cluster.Registry{Group: d.control, Sealer: d.box, Clock: d.clock.Now}
	d.gate.Init(upgrade.GateConfig{Control: d.control, Gossip: d.gossip, Registry: d.registry, Log: d.log})
	d.restarter = upgrade.NewRestarter(upgrade.RestarterConfig{
		Node: self, Binary: d.opts.Program, Stop: d.stop, Log: d.log,
	})
	d.logLevel = &support.LogLevel{Node: self, Level: d.opts.Level, Log: d.log}
	d.tuning = settings.New(settings.Config{
		Node: self, Dir: d.dir, Control: d.control, OnMembers: d.guard.SetMembers, Log: d.log,
		OnTuning: func(t *cluster.Tuning) { d.traces.Send(trace.Collector{URL: t.TracesURL, Percent: t.TracesPercent()}) },
	})
	d.monitor = membership.NewMonitor(membership.MonitorConfig{
		Self: d.cfg, FormerAddress: formerAddress, Guard: d.guard, Dir: d.dir, Control: d.control, Gossip: d.gossip,
		Registry: d.registry, Sealer: d.box, Log: d.log,
	})
	d.timesync = timesync.New(timesync.Config{
		Node: self, Dir: d.dir, Clock: d.clock, Control: d.control, Alive: d.alive, Client: client, CA: d.identity.CA,
		Log: d.log,
	})
	d.renewer = certs.NewRenewer(certs.RenewerConfig{
		Node: self, Store: d.identity, Control: d.control, Sealer: d.box, Clock: d.clock, Log: d.log,
		Hosts: d.certHosts,
	})
	d.rotator = rotation.New(rotation.Config{
		Node: self, Dir: d.dir, Control: d.control,
		Replica: func(id fsm.GroupID) (rotation.Group, error) { return d.servingGroup(id) },
		Gossip:  d.gossip, Client: client, Registry: d.registry, Sealer: d.box, Keys: d.keys,
		Certificate: d.identity.Certificate, RenewCertificate: d.renewer.Renew, Clock: d.clock, Log: d.log,
	})
	d.recovery = d.newRecovery()
}

// newDataComponents creates the components that look after stored data and guests.
func (d *daemon) newDataComponents() {
	self, client, store := d.cfg.Node, d.port.Client(), &d.blobs.store
	d.backups = backup.New(backup.Config{
		Node: self, Cluster: d.cfg.ClusterID, Region: d.cfg.Region, Spool: d.opts.Dir, Control: d.control,
		Replica: func(id fsm.GroupID) (backup.Group, error) { return d.servingGroup(id) },
		Era:     d.cfg.Era, Barrier: &d.barrier,
		Store: store, Volumes: &d.guests.volumes, Alive: d.alive, Client: client, Sealer: d.box,
		Clock: d.clock, ClockSpread: d.timesync.Spread, Log: d.log,
	})
	d.restores = restore.New(restore.Config{
		Region: d.cfg.Region, Dir: d.dir.Path("restores"), Control: retrying{d.control, d.Node}, Open: d.backups.OpenStore,
		Sealer: d.box, Clock: d.clock.Now,
	})
	d.alerts = d.newAlerts()
	d.space, d.ledger = d.newSpaceGuard(), d.newLedger()
	d.disks = disks.New(disks.Config{Node: self, Dir: d.dir, Store: store, Log: d.log})
	d.shards = placement.NewShards(placement.ShardsConfig{
		Node: self, Control: d.control, Gossip: d.gossip, Announce: d.announce, Store: store, Tuning: d.tuning.Load,
		Log: d.log,
	})
	d.placer = indexplacer.New(indexplacer.Config{
		Era: d.cfg.Era, Control: failFast{d.control}, Router: d.router, Gossip: d.gossip, Survey: d.indexHost.Survey,
		Tuning: d.tuning.At, Serving: func() bool { return d.objects.Load() != nil }, Log: d.log,
	})
	d.logs = placement.NewLogs(placement.LogsConfig{
		Control: d.control, Alive: d.alive, Health: peers{d}.Health, Tuning: d.tuning.Load, Log: d.log,
	})
	d.lease = lease.New(lease.Config{
		Node: self, Dir: d.dir, SharedDir: d.cfg.LeaseDir(), Binary: d.opts.Program, Control: d.control, Client: client,
		Tuning: d.tuning.Load, Announce: d.announce, Log: d.log,
	})
	d.drainer = drain.New(drain.Config{Node: self, Control: d.control, Log: d.log})
	d.shutdown = shutdown.New(shutdown.Config{Peers: peers{d}, Guests: ownGuests{d}, Stop: d.stop, Log: d.log})
	d.guests.signer = &certs.SSHSigner{Region: d.cfg.Region, Control: d.control, Sealer: d.box, Clock: d.clock, Log: d.log}
}

// reconciler returns the component that keeps a group's servers in line with the members.
func (d *daemon) reconciler(g *group) *cluster.Reconciler {
	return &cluster.Reconciler{
		ID: g.id, Raft: g, Control: d.control, Alive: d.alive, Elsewhen: d.inOtherEra, Log: d.log,
	}
}

// runPlacement runs the placement of shards and the two loops that track its progress.
func (d *daemon) runPlacement(ctx context.Context) error {
	// Regular counts let the status report since when the number of pending shards has not fallen.
	countPending := func(ctx context.Context) error {
		d.operator.RefreshRepairs(ctx, time.Minute)
		_, err := d.operator.Repair()
		return err
	}
	return supervise.All(ctx, d.shards.Run, d.backups.WatchFill,
		follow.Loop("shard-placement", d.control, d.log, countPending, fsm.PlacementTables...).Run)
}
