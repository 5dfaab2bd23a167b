package node

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"sync"
	"time"

	"hive/awsd"
	"hive/awsd/protocol"
	"hive/ebs"
	"hive/ec2"
	"hive/fsm"
	"hive/internal/vfs"
	"hive/node/backup/restore"
	"hive/node/cluster"
	"hive/node/nodedir"
	"hive/node/placement"
	"hive/node/recovery"
	"hive/s3"
	"hive/service"
	"hive/service/sqs/messages"
	"hive/shard"
)

// services has the names of this node's running services, for the status.
type services struct {
	mu    sync.Mutex // guards the fields below
	names []string
}

func (s *services) set(names []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.names = names
}

func (s *services) list() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.names)
}

// caps returns the capabilities whose services this run starts.
func (n *Node) caps() []string {
	if len(n.opts.Caps) == 0 {
		return n.cfg.Caps
	}
	return slices.DeleteFunc(slices.Clone(n.opts.Caps), func(c string) bool { return !slices.Contains(n.cfg.Caps, c) })
}

// serviceSet has the services that exist only once the cluster has formed.
type serviceSet struct {
	store            *shard.Store
	volumes          *ebs.Manager
	objects          *s3.Service
	compute          *ec2.Service
	messages         *messages.Store
	accessLogs, jobs interface{ Run(context.Context) error }
	front            *awsd.Server
	listeners        []awsd.Listener
	registered       []service.Definition
}

// runServices starts the node's services once the cluster has formed.
func (n *Node) runServices(ctx context.Context, workers func(*serviceSet) []worker) error {
	bundle, ok, err := n.waitFormed(ctx)
	if err != nil || !ok {
		return err
	}
	if err := recovery.AwaitSpans(ctx, n.control, n.cfg.Era); ctx.Err() != nil {
		return nil
	} else if err != nil {
		return err
	}
	// The cluster has formed, so from now on init refuses this directory.
	if err := os.Remove(n.dir.Path(nodedir.FileGenesis)); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	// The AWS ports are opened first, so that a port in use is reported at once.
	listeners, err := n.apiListeners(bundle)
	if err != nil {
		return err
	}
	if ok, err := n.shards.AwaitTable(ctx, n.propose); err != nil || !ok {
		return errors.Join(err, closeAll(listeners))
	}
	store, s3service, err := n.openBlobs(ctx)
	if err != nil {
		return errors.Join(err, closeAll(listeners))
	}
	names := n.caps()
	n.log.Info("serving", "services", names)
	n.serving.set(names)
	if n.opts.Ready != nil {
		n.opts.Ready()
	}
	volumes, err := n.openVolumes(store)
	if err != nil {
		return errors.Join(err, closeAll(listeners), store.Close())
	}
	compute := n.openEC2(volumes)
	n.compute.Store(compute)
	n.objects.Store(s3service)
	logs := n.accessLogs()
	jobs := n.batchJobs(s3service)
	queued := n.openMessages(store)
	p := n.platform(s3service, jobs, compute, volumes, queued, serviceBlobs{store})
	registered := p.services(n.opts.Services)
	front := n.frontDoor(p.endpoints(registered), logs)
	if err := n.openInstances(volumes, compute, front); err != nil {
		return errors.Join(err, closeAll(listeners), store.Close())
	}
	rows := workers(&serviceSet{store, volumes, s3service, compute, queued, logs, jobs, front, listeners, registered})
	n.awsAsRoot.set(asRoot(front, n.rootCaller))
	err = runInOrder(ctx, n.log, 0, rows) // without a limit, because the store must not close under a worker
	n.serving.set(nil)
	n.awsAsRoot.to.Store(nil)
	n.compute.Store(nil)
	n.objects.Store(nil)
	n.guests.forget()
	n.blobs.handler.Store(nil)
	n.blobs.store.Store(nil)
	return errors.Join(err, store.Close())
}

// waitFormed waits until the cluster has its target size and this node has the settings that say so. It returns false
// if ctx ends first.
func (n *Node) waitFormed(ctx context.Context) (cluster.Bundle, bool, error) {
	select {
	case <-n.indexHost.Ready(): // implies that the control group is ready
	case <-ctx.Done():
		return cluster.Bundle{}, false, nil
	}
	for {
		changed := n.control.Changed(fsm.ClusterTable)
		var c fsm.Cluster
		err := n.control.View(func(v *fsm.View) error { c, _ = fsm.TheCluster(v); return nil })
		if err != nil {
			return cluster.Bundle{}, false, err
		}
		if c.Formed && n.tuning.Epoch() >= c.Settings.Epoch {
			b, err := cluster.VerifyBundle(c.Settings.Bundle, c.SigningKey)
			return b, true, err
		}
		select {
		case <-changed:
		case <-time.After(pollEvery): // the keeper may lag a little behind the state
		case <-ctx.Done():
			return cluster.Bundle{}, false, nil
		}
	}
}

// pollEvery is the interval for checking things that do not signal their changes.
const pollEvery = 100 * time.Millisecond

func (n *Node) openBlobs(ctx context.Context) (*shard.Store, *s3.Service, error) {
	s3cfg := s3.Config{
		Region: n.cfg.Region, Control: appliedOnAll{failFast{n.control}}, Clock: n.clock.Now, Rand: rand.Reader, Log: n.log,
		MayList: n.who.mayList(), MaySee: n.who.maySee(), Agreed: n.timesync.ExpiryTime, Keys: n.keys,
		Router: n.router, OtherBytes: n.ledger.BeyondS3,
		Notify:        n.notify.fromBucket(n.cfg.Region),
		AcceptUSEast1: func() bool { return n.tuning.Current().AcceptUSEast1 },
		PublicBuckets: func() bool { return n.tuning.Current().PublicBuckets },
	}
	store, err := shard.Open(ctx, shard.Config{
		Node: n.cfg.Node, FS: vfs.Metered(vfs.OS{}, n.metrics.ObjectDisk), Dir: n.dir.Path(nodedir.ShardDir), Disks: n.cfg.DiskSpecs(n.dir), Control: n.control, Router: n.router,
		Peers: shard.NewHTTPPeers(n.port.Client()), Alive: n.keepsShards, Upgraded: n.gate.KnownUpgraded, Now: n.clock.Now, ExpiryClock: n.clock.Expiry, Rand: rand.Reader, Log: n.log,
		Live: n.live, Schedule: n.dir.Path("scrub.json"),

		LowOnSpace: func(id fsm.NodeID) bool { return placement.LowOnSpace(n.gossip, id) },
		RepairRate: func() int64 { return n.tuning.Load().RepairRate << 20 },
	})
	if err != nil {
		return nil, nil, fmt.Errorf("shard store: %w", err)
	}
	s3cfg.Blobs, s3cfg.MayUseKey = store, n.who.mayUseKey("s3")
	objects := s3.New(s3cfg)
	n.who.authorizer.ObjectTags, n.who.authorizer.ObjectACL = objects.ObjectTags, objects.ObjectACL
	handler := store.Handler()
	n.blobs.handler.Store(&handler)
	n.blobs.objects.Store(objects) // before anyone can reach the store, which calls live
	n.blobs.store.Store(store)
	return store, objects, nil
}

// serviceBlobs implements service.Blobs.
type serviceBlobs struct{ *shard.Store }

func (b serviceBlobs) Write(ctx context.Context, key string, r io.Reader, size int64) (fsm.BlobRef, []fsm.Owed, error) {
	ref, owed, err := b.Store.Write(ctx, key, r, size)
	if errors.Is(err, shard.ErrDiskFull) {
		err = service.ErrNoSpace
	}
	return ref, owed, err
}

func (b serviceBlobs) Lost(ctx context.Context, ref fsm.BlobRef) (bool, error) {
	found, err := b.Presence(ctx, []fsm.BlobRef{ref})
	return err == nil && found[0] == shard.Lost, err
}

func (n *Node) openMessages(store *shard.Store) *messages.Store {
	return messages.New(messages.Config{
		Control: n.control, Keys: n.keys,
		Router: n.router, Blobs: serviceBlobs{store}, Clock: n.clock.Now, Rand: rand.Reader, Log: n.log,
		Room: n.space.Backlog, Charge: n.ledger.Charge,
	})
}

// runRestores returns the worker that restores resources from backups.
func (d *daemon) runRestores(s *serviceSet) func(context.Context) error {
	return func(ctx context.Context) error {
		handlers := map[string]protocol.Handlers{}
		for _, x := range s.registered {
			handlers[x.API.Service.Name] = d.space.Protect(x)
		}
		return d.restores.Run(ctx, restore.Services{Handlers: handlers, EC2: s.compute, S3: s.objects, Volumes: s.volumes})
	}
}
