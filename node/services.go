package node

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"time"

	"hive/fsm"
	"hive/internal/vfs"
	"hive/node/cluster"
	"hive/node/nodedir"
	"hive/s3"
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

// runServices starts the node's services once the cluster has formed.
func (n *Node) runServices(ctx context.Context) error {
	bundle, ok, err := n.waitFormed(ctx)
	if err != nil || !ok {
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
	if ok, err := n.waitPartitions(ctx); err != nil || !ok {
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
	compute, direct := n.openEC2(volumes, s3service)
	n.compute.Store(compute)
	n.objects.Store(s3service)
	logs := n.accessLogs()
	jobs := n.batchJobs(s3service)
	front := n.frontDoor(s3service, compute, direct, logs, jobs)
	instances, err := n.openInstances(volumes, compute, front)
	if err != nil {
		return errors.Join(err, closeAll(listeners), store.Close())
	}
	parts := []worker{
		restartable("s3-notifications", n.runNotifier(s3service)),
		failStop(store.Run),
		restartable("disk-drain", n.emptyDisks(store)),
		restartable("shard-placement", n.keepPlaces(store)),
		failStop(volumes.Run),
		failStop(func(ctx context.Context) error { return volumes.Serve(ctx, n.guests.logs) }),
		restartable("volume-log-placement", n.keepLogs),
		restartable("lease-witness", n.lease.witness.run),
		restartable("ssh-signer", n.prepareSigner),
		failStop(func(ctx context.Context) error { return volumes.ServeHubs(ctx, n.guests.hubs) }),
	}
	parts = append(append(parts, instances...),
		restartable("ec2-controller", compute.Run),
		restartable("iam-last-used", n.who.uses.Run),
		restartable("audit-trail", n.trail.Run),
		restartable("kms", n.kms.Run),
		restartable("s3-lifecycle", n.lifecycle(s3service, store).Run),
		restartable("leader-records", n.recordLeaders),
		restartable("leader-watch", n.followLeaders),
		restartable("events", n.runEvents),
		restartable("hints", n.keepHints),
		restartable("s3-access-logs", logs.Run),
		restartable("s3-batch", jobs.Run),
		restartable("s3-inventory", n.inventories(s3service).Run),
		restartable("s3-replication", n.replication(s3service, front).Run),
		failStop(n.watch.points.Run),
		restartable("instance-metrics", n.measure),
		restartable("bucket-metrics", n.measureBuckets(s3service)),
		restartable("alarms", n.watch.service.Run),
		restartable("auto-scaling", n.scaling.Run),
		restartable("dlm", n.lifecycles.Run),
		restartable("elb", n.balancing.Run),
	)
	n.awsAsRoot.set(asRoot(front, n.rootCaller))
	parts = append(parts, selfSupervised(n.runConsole(front)))
	if len(listeners) > 0 {
		parts = append(parts, selfSupervised(func(ctx context.Context) error { return front.Run(ctx, listeners) }))
	}
	err = inReverse(ctx, parts)
	n.serving.set(nil)
	n.awsAsRoot.to.Store(nil)
	n.compute.Store(nil)
	n.objects.Store(nil)
	n.guests.forget()
	n.blobs.handler.Store(nil)
	n.blobs.store.Store(nil)
	return errors.Join(err, store.Close())
}

// inReverse runs parts until ctx ends, and then ends them from the last to the first.
func inReverse(ctx context.Context, parts []worker) error {
	if len(parts) == 0 {
		<-ctx.Done()
		return nil
	}
	rest, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	first := make(chan error, 1)
	// Unsupervised: a panic that a worker lets through must end the process.
	go func() { first <- parts[0].run(rest) }()
	own, stop := context.WithCancel(ctx)
	defer stop()
	others := make(chan error, 1)
	// Unsupervised: as above.
	go func() { others <- inReverse(own, parts[1:]) }()
	select {
	case err := <-first: // one has ended early
		stop()
		return errors.Join(err, <-others)
	case err := <-others:
		cancel()
		return errors.Join(err, <-first)
	}
}

// waitFormed waits until the cluster has its target size and this node has the settings that say so. It returns false
// if ctx ends first.
func (n *Node) waitFormed(ctx context.Context) (cluster.Bundle, bool, error) {
	for {
		changed := n.control.Changed(fsm.ClusterTable)
		var c fsm.Cluster
		err := n.afterReplay(ctx, func(context.Context) error {
			return n.control.View(func(v *fsm.View) error { c, _ = fsm.TheCluster(v); return nil })
		})
		if err != nil {
			return cluster.Bundle{}, false, err
		}
		if c.Formed && n.epoch.Load() >= c.Settings.Epoch {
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

// waitPartitions waits for the partition table, which the control group's leader creates.
func (n *Node) waitPartitions(ctx context.Context) (bool, error) {
	for began := time.Now(); ; {
		changed := n.control.Changed(fsm.PlacementTables...)
		there := false
		var plan *fsm.InstallPartitions
		err := n.control.View(func(v *fsm.View) (err error) {
			if _, there = fsm.PartitioningOf(v); !there && n.control.IsLeader() && (n.knowsSizes(v) || time.Since(began) > sizePatience) {
				plan, err = n.planPartitions(v)
			}
			return err
		})
		if err != nil || there {
			return there, err
		}
		if plan != nil {
			if err := n.propose(ctx, plan); err != nil && !errors.Is(err, fsm.ErrExists) && ctx.Err() == nil {
				return false, fmt.Errorf("place partitions: %w", err)
			}
		}
		select {
		case <-changed:
		case <-time.After(pollEvery): // this node may become the leader
		case <-ctx.Done():
			return false, nil
		}
	}
}

func (n *Node) planPartitions(v *fsm.View) (*fsm.InstallPartitions, error) {
	c, _ := fsm.TheCluster(v)
	nodes := objectNodes(v)
	if len(nodes) == 0 {
		return nil, errors.New("no node of the cluster has the capability s3: objects have nowhere to be")
	}
	shard.Weigh(nodes, shard.Sizes(nil, idsOf(nodes), n.holds))
	return shard.PlanFirst(nodes, shard.ProfileFor(len(nodes)), c.Partitions)
}

func (n *Node) openBlobs(ctx context.Context) (*shard.Store, *s3.Service, error) {
	var groups []shard.Index
	var index []s3.Group
	for _, g := range n.index {
		groups, index = append(groups, indexGroup{g}), append(index, hopeful{g})
	}
	s3cfg := s3.Config{
		Region: n.cfg.Region, Control: everywhere{hopeful{n.control}}, Index: index, Clock: n.clock.Now, Rand: rand.Reader, Log: n.log,
		MayList: n.mayList(), MaySee: n.maySee(), Agreed: n.expiryTime, Keys: n.keys,
		PublicBuckets: func() bool { return n.tuningNow().PublicBuckets },
	}
	var service *s3.Service
	store, err := shard.Open(ctx, shard.Config{
		Node: n.cfg.Node, FS: vfs.Metered(vfs.OS{}, &n.meters.objects), Dir: n.dir.Path(nodedir.ShardDir), Disks: n.cfg.DiskSpecs(n.dir), Control: n.control, Index: groups,
		Peers: shard.NewHTTPPeers(n.port.Client()), Alive: n.keepsShards, Upgraded: n.knownUpgraded, Now: n.clock.Now, ExpiryClock: n.clock.Expiry, Rand: rand.Reader, Log: n.log,
		Live: n.live(func(ctx context.Context, yield func(fsm.BlobRef) bool) error { return service.Live(ctx, yield) }),
	})
	if err != nil {
		return nil, nil, fmt.Errorf("shard store: %w", err)
	}
	s3cfg.Blobs, s3cfg.MayUseKey = store, n.mayUseKey("s3")
	service = s3.New(s3cfg)
	n.who.authorizer.ObjectTags, n.who.authorizer.ObjectACL = service.ObjectTags, service.ObjectACL
	handler := store.Handler()
	n.blobs.handler.Store(&handler)
	n.blobs.store.Store(store)
	n.blobs.objects.Store(service)
	return store, service, nil
}
