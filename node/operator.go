package node

import (
	"context"
	"crypto/rand"
	"errors"
	"net/http"

	"hive/fsm"
	"hive/internal/download"
	"hive/node/admin"
	"hive/node/admin/socket"
	"hive/node/cluster"
	"hive/node/console"
	"hive/node/disks"
	"hive/node/operator"
	"hive/node/s3import"
	"hive/node/sso"
	"hive/s3"
)

func (d *daemon) newOperators() *operator.Service {
	return operator.New(operator.Config{
		APIPort: cluster.APIPort, Cluster: d.cfg.ClusterID, Region: d.cfg.Region,
		JoinCommand: func(token string) string { return d.cfg.JoinCommand(d.dir, token) },
		Control:     retrying{d.control, d.Node}, Groups: d.operatorGroups, Router: d.router, Placer: d.placer,
		Registry: d.registry, Sealer: d.box, CA: d.identity.CA, Keys: d.keys, KeyRing: d.rotator,
		Nodes: peers{d}, Self: self{d}, Instruments: instruments{d},
		Blobs: d.shards, VolumeLogs: d.logs.Status, Backups: d.backups, Restores: d.restores, Recovery: d.recovery,
		Dial: d.guests.tunnels.DialPort, Move: d.moveInstance, LacksBaseline: d.lacksBaseline, Trace: d.traceWithHosts,
		Download: download.Bytes,
		Trail:    d.trail, Providers: d.who.users, Tenants: d.tenants, Events: d.events.credentials,
		Meters: func() (operator.Meters, error) { return d.objectService() }, ImportKey: d.who.users.ImportKey,
		RegisterACME: d.acme.Register, ProbeSSO: sso.Probe,
		ProbeIssuer: func(ctx context.Context, url, ca string) error { _, err := sso.FetchKeys(ctx, url, ca); return err },
		SSORedirect: func() string { return d.consoleURL() + console.SSORedirectPath },
		TestTarget:  d.notify.test, Replication: replication{d.Node},
		CheckFloating: d.checkFloatingAddress, Usage: d.ledger.Count, Shutdown: d.shutdown, TestAlerts: d.alerts.Test,
		Clock: d.clock.Now, Rand: rand.Reader, Log: d.log,
	})
}

// serveAdmin serves operators on the node's unix socket.
func (d *daemon) serveAdmin(ctx context.Context) error {
	unreadable := &disks.Unreadable{
		Store: &d.blobs.store, Objects: &d.blobs.objects, Volumes: &d.guests.volumes, Log: d.log,
		Router: d.router, View: d.control.View,
	}
	imports := &s3import.Receiver{S3: d.objectService, Audit: d.operator.ImportBucket, Log: d.log}
	cfg := socket.Config{
		Operator: d.operator, Log: d.log,
		Others: map[string]http.Handler{
			"GET /v1/events":                 &d.events,
			"POST /v1/console":               http.HandlerFunc(d.serveConsoleLink),
			"/aws/{service}/":                &d.awsAsRoot,
			"GET /v1/backup/lost":            http.HandlerFunc(d.backups.ServeLostBlobs),
			"POST /v1/backup/blobs":          http.HandlerFunc(d.backups.ServePutBlob),
			"GET /v1/backup/files":           http.HandlerFunc(d.backups.ServeFiles),
			"GET /v1/backup/files/{name...}": http.HandlerFunc(d.backups.ServeFiles),
			"POST /v1/backup/log":            http.HandlerFunc(d.backups.ServeFlushLog),
			s3import.Route:                   imports,
			"GET /v1/unreadable":             unreadable,
			"GET /v1/clock":                  http.HandlerFunc(d.timesync.ServeSkew),
			"GET /v1/metrics":                http.HandlerFunc(d.sendMetrics),
			"GET /v1/disks":                  d.disks,
			"POST /v1/disks":                 d.disks,
		},
	}
	for _, m := range fsm.Managers() {
		cfg.Others["/v1/"+m.Service+"/aws/{service}/"] = &d.awsAsRoot
	}
	return socket.Serve(ctx, d.dir.Path(admin.Socket), socket.Handler(cfg))
}

// retrying is the control group for operators, whose requests wait for a leader.
type retrying struct {
	*group
	n *Node
}

// Propose waits for a leader, and returns once the change applies on every node.
func (p retrying) Propose(ctx context.Context, cmd fsm.Command) error { return p.n.propose(ctx, cmd) }

// ReadIndex fails if there is no leader for a while.
func (p retrying) ReadIndex(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, cluster.ProposeTimeout)
	defer cancel()
	return p.group.ReadIndex(ctx)
}

// self implements operator.Self.
type self struct{ d *daemon }

// About needs neither a group nor the disk.
func (s self) About() admin.Status {
	n := s.d
	out := admin.Status{
		ClusterID: n.cfg.ClusterID, Region: n.cfg.Region, Node: n.cfg.Node, Version: cluster.Version,
		Epoch: n.tuning.Epoch(), Serving: n.serving.list(), Endpoint: n.endpointStatus(),
	}
	if also := n.alsoAt.Load(); also != nil {
		out.AlsoAt = *also
	}
	return out
}

// Guests returns nil if the node runs no instances.
func (s self) Guests(v *fsm.View) *admin.Guests { return s.d.guestStatus(v) }

// Waits lists the pending work of the instances' agent and of a shutdown.
func (s self) Waits() []string { return append(s.d.guests.waits(), s.d.shutdown.Waits()...) }

// Stop ends the daemon.
func (s self) Stop() { s.d.stop() }

// tenants returns the services that hold accounts' resources.
func (n *Node) tenants() (operator.Compute, operator.Objects, error) {
	compute, objects := n.compute.Load(), n.objects.Load()
	if compute == nil || objects == nil {
		return nil, nil, errors.New("this node's services are not running yet: try again in a moment")
	}
	return compute, objects, nil
}

func (n *Node) objectService() (*s3.Service, error) {
	if objects := n.objects.Load(); objects != nil {
		return objects, nil
	}
	return nil, errors.New("this node's S3 service is not running yet: try again in a moment")
}
