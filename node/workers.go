package node

import (
	"context"
	"slices"
	"time"

	"hive/fsm"
	"hive/index"
	"hive/internal/reconcile"
	"hive/net/health"
	"hive/node/bootstrap"
	"hive/node/cluster"
	"hive/node/internal/follow"
	"hive/node/systemd"
)

// workerTable lists all background work of a node. Workers start from the top and stop from the bottom, so the API
// drains while Raft still runs, and Raft transfers leadership while the cluster port still works. The status and the
// log report panics under these names.
func (d *daemon) workerTable() []worker {
	replayed := d.control.Ready()
	return []worker{
		failStop("cluster port", func(ctx context.Context) error {
			return d.port.Run(ctx, d.traces.Handler(d.peerHandler()))
		}),
		failStop("raft", func(ctx context.Context) error {
			return runTogether(ctx, []worker{failStop("control", d.control.Run), failStop("index", d.indexHost.Run)})
		}),
		// Gossip announces the node's departure while Raft still runs, so that the other nodes learn of it in time.
		failStop("gossip", func(ctx context.Context) error { return d.gossip.Run(ctx, d.monitor.Seeds) }),
		selfSupervised("index-server", d.serveIndex),
		// From here on, an operator can query the status, even before the cluster has formed.
		selfSupervised("admin socket", d.serveAdmin),

		d.onceFounded("membership", []worker{
			restartable("quarantine", d.workers.Run),
			restartable("settings", d.tuning.Run).after(replayed),
			restartable("address", d.monitor.PublishAddress).after(replayed),
			restartable("certificate", d.tuning.OnceCaughtUp(d.renewer.Run)).after(replayed),
			restartable("endpoint-certificate", d.runCertificates).after(replayed),
			restartable("level", d.gate.Run).after(replayed),
			restartable("key-rotation", d.tuning.OnceCaughtUp(d.rotator.Run)).after(replayed),
			restartable("backups", d.backups.Run).after(replayed),
			restartable("backup-pins", d.backups.KeepPins),
			restartable("log-backup", d.backups.ShipLog).after(replayed),
			restartable("recovery", d.recovery.Finish).after(replayed),
			restartable("index-repair", d.recovery.RepairIndex).after(replayed),
			failStop("recovery-watch", d.recovery.Run),
			restartable("roster", d.monitor.PublishRoster).after(replayed),
			restartable("peer-search", d.monitor.SearchPeers),
			restartable("host-address", d.monitor.WatchAddress),
			restartable("link-mtu", reconcile.Loop{
				Name: "link-mtu", Log: d.log, Interval: 10 * time.Second, Reconcile: d.publishMTU,
			}.Run),
			restartable("lan-addresses",
				follow.Loop("lan-addresses", d.control, d.log, d.publishLANAddresses, fsm.Subnets).Run).after(replayed),
			restartable("disk-space", d.space.Run),
			restartable("alerts", d.alerts.Run),
			restartable("traces", d.traces.Run),
			restartable("clock", d.timesync.Run),
			restartable("discovery", d.monitor.AnswerDiscovery),
			restartable("membership", d.reconciler(d.control).Run),
			restartable("index-placement", d.placer.Run).after(replayed),
		}),

		d.onceFormed("services", func(s *serviceSet) []worker {
			rows := []worker{
				restartable("s3-notifications", d.runNotifier(s.objects)),
				failStop("shard-store", s.store.Run),
				restartable("index-split", (&index.Mover{Router: d.router, Log: d.log}).Run),
				restartable("disk-drain", d.disks.Run),
				restartable("shard-placement", d.runPlacement),
				failStop("volumes", s.volumes.Run),
				failStop("volume-logs", func(ctx context.Context) error { return s.volumes.Serve(ctx, d.guests.logs) }),
				restartable("volume-log-placement", d.logs.Run),
				restartable("lease-witness", d.lease.Witness.Run),
				restartable("ssh-signer", d.guests.signer.Run),
				restartable("identity-signer", d.runIdentitySigner),
				failStop("volume-hubs", func(ctx context.Context) error { return s.volumes.ServeHubs(ctx, d.guests.hubs) }),
			}
			if agent, network := d.guests.agent.Load(), d.guests.network.Load(); agent != nil {
				targets := health.Checker{Node: d.cfg.Node, Control: d.control, Dial: network.DialVPC, Log: d.log}
				rows = append(rows,
					restartable("elb-health-checks", targets.Run),
					selfSupervised("network", network.Run),
					restartable("elb-proxies", d.runProxies(network)),
					restartable("bgp", d.guests.speaker.Load().Run),
					selfSupervised("instances", agent.Run),
					selfSupervised("instance-connect", d.guests.tunnels.Run),
					restartable("flow-logs", d.flowLogs(network).Run),
					restartable("evacuation", func(ctx context.Context) error { return d.drainer.Run(ctx, s.compute, agent) }),
					failStop("host-lease", d.lease.Run),
				)
			} else {
				rows = append(rows, restartable("bgp", d.guests.speaker.Load().Run))
			}
			rows = append(rows,
				restartable("elb-failover", d.balancerFailover().Run),
				restartable("ec2-controller", s.compute.Run),
				restartable("iam-last-used", d.who.uses.Run),
				restartable("audit-trail", d.trail.Run),
				restartable("s3-lifecycle", d.lifecycle(s.objects, s.store).Run),
				restartable("leader-records", reconcile.Loop{
					Name: "leader-records", Log: d.log, Interval: time.Second, Reconcile: d.recordLeaders,
				}.Run),
				restartable("leader-watch", d.control.followLeader),
				restartable("events", d.runEvents),
				restartable("hints", d.writeHints),
				restartable("s3-access-logs", s.accessLogs.Run),
				restartable("s3-batch", s.jobs.Run),
				restartable("s3-inventory", d.inventories(s.objects).Run),
				restartable("s3-renames", s.objects.SettleRenames),
				restartable("s3-replication", d.replication(s.objects, s.front).Run),
				failStop("metric-store", d.points.Run),
				restartable("instance-metrics", d.measure),
				restartable("elb-logs", d.elb.logs.Run),
				restartable("elb-metrics", d.elb.metrics.Run),
				restartable("queue-watcher", s.messages.Watcher().Run),
				restartable("service-controllers", d.untilClusterShutdown(runControllers(s.registered))),
				restartable("usage-history", d.usageHistory(s.objects).Run),
				restartable("restores", d.runRestores(s)),
				selfSupervised("console", d.runConsole(s.front)),
			)
			if len(s.listeners) > 0 {
				rows = append(rows, selfSupervised("api", func(ctx context.Context) error { return s.front.Run(ctx, s.listeners) }))
			}
			if slices.Contains(d.caps(), cluster.CapAPI) {
				// The floating address moves away before the API stops.
				rows = append(rows, selfSupervised("endpoint", d.runEndpoint(s.front)))
			}
			return rows
		}),

		failStop("shutdown", d.shutdown.Run),
		failStop("systemd", (&systemd.Notifier{
			Dir: d.opts.Dir, Ready: d.ready, Restarting: d.restarter.Requested, Stopping: d.shutdown.Stopping, Log: d.log,
		}).Run),
	}
}

// onceFounded returns a worker that runs others together. On the first node, it founds the cluster before.
func (d *daemon) onceFounded(name string, workers []worker) worker {
	return failStop(name, func(ctx context.Context) error {
		if err := bootstrap.ProposeGenesis(ctx, d.dir, d.propose); err != nil {
			return err
		}
		d.tuning.ReadFile(d.cfg)
		return runTogether(ctx, workers)
	})
}

// onceFormed returns a worker that waits for the cluster to form, opens the services and runs their workers in order.
func (d *daemon) onceFormed(name string, workers func(*serviceSet) []worker) worker {
	return failStop(name, func(ctx context.Context) error { return d.runServices(ctx, workers) })
}
