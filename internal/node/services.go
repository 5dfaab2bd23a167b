package node

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"slices"
	"sync"
	"time"

	awskms "github.com/aws/aws-sdk-go-v2/service/kms"
	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"

	"hive/autoscaling"
	"hive/awsd"
	"hive/awsd/autoscalingapi"
	"hive/awsd/cloudtrailapi"
	"hive/awsd/cloudwatchapi"
	"hive/awsd/dlmapi"
	"hive/awsd/ebsapi"
	"hive/awsd/ec2api"
	"hive/awsd/elbapi"
	"hive/awsd/iamapi"
	"hive/awsd/instanceconnectapi"
	"hive/awsd/kmsapi"
	"hive/awsd/protocol"
	"hive/awsd/rbinapi"
	"hive/awsd/route53api"
	"hive/awsd/s3api"
	"hive/awsd/s3controlapi"
	"hive/awsd/ssmapi"
	"hive/awsd/stsapi"
	"hive/awsd/taggingapi"
	"hive/cloudwatch"
	"hive/dlm"
	"hive/ec2"
	"hive/elb"
	"hive/fsm"
	"hive/iam"
	"hive/iam/actions"
	"hive/iam/idtoken"
	"hive/iam/principal"
	"hive/iam/sts"
	"hive/iam/trail"
	"hive/internal/cluster"
	"hive/internal/vfs"
	"hive/kms"
	"hive/net/vpc"
	"hive/rbin"
	"hive/route53"
	"hive/s3"
	"hive/s3/batch"
	"hive/shard"
	"hive/ssm"
)

// drainTime is how long the front door waits for running requests when the node stops.
const drainTime = 10 * time.Second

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
	if err := os.Remove(n.dir.path(fileGenesis)); err != nil && !errors.Is(err, os.ErrNotExist) {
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
	parts := []func(context.Context) error{
		n.runNotifier(s3service),
		store.Run, n.emptyDisks(store), n.keepPlaces(store), volumes.Run, func(ctx context.Context) error { return volumes.Serve(ctx, n.guests.logs) },
		n.keepLogs, n.prepareSigner, func(ctx context.Context) error { return volumes.ServeHubs(ctx, n.guests.hubs) },
	}
	parts = append(append(parts, instances...), compute.Run, n.who.uses.Run, n.trail.Run, n.kms.Run, n.lifecycle(s3service).Run, n.recordLeaders, n.followLeaders, n.runEvents, n.keepHints, logs.Run, jobs.Run, n.inventories(s3service).Run)
	parts = append(parts, n.replication(s3service, front).Run, n.watch.points.Run, n.measure, n.measureBuckets(s3service), n.watch.service.Run, n.scaling.Run, n.lifecycles.Run, n.balancing.Run)
	n.awsAsRoot.set(asRoot(front, n.rootCaller))
	parts = append(parts, n.runConsole(front))
	if len(listeners) > 0 {
		parts = append(parts, func(ctx context.Context) error { return front.Run(ctx, listeners) })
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
func inReverse(ctx context.Context, parts []func(context.Context) error) error {
	if len(parts) == 0 {
		<-ctx.Done()
		return nil
	}
	rest, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	first := make(chan error, 1)
	go func() { first <- parts[0](rest) }()
	own, stop := context.WithCancel(ctx)
	defer stop()
	others := make(chan error, 1)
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
		Region: n.cfg.Region, Control: everywhere{hopeful{n.control}}, Index: index, Clock: time.Now, Rand: rand.Reader, Log: n.log,
		MayList: n.mayList(), MaySee: n.maySee(), Agreed: n.commonTime, Keys: n.keys,
		PublicBuckets: func() bool { return n.tuning.Load().PublicBuckets },
	}
	var service *s3.Service
	store, err := shard.Open(ctx, shard.Config{
		Node: n.cfg.Node, FS: vfs.Metered(vfs.OS{}, &n.meters.objects), Dir: n.dir.path(shardDir), Disks: n.diskSpecs(), Control: n.control, Index: groups,
		Peers: shard.NewHTTPPeers(n.port.Client()), Alive: n.keepsShards, Now: time.Now, Rand: rand.Reader, Log: n.log,
		Live: n.live(func(ctx context.Context, yield func(fsm.BlobRef) bool) error { return service.Live(ctx, yield) }),
	})
	if err != nil {
		return nil, nil, fmt.Errorf("shard store: %w", err)
	}
	s3cfg.Blobs, s3cfg.MayUseKey = store, n.mayUseKey()
	service = s3.New(s3cfg)
	n.who.authorizer.ObjectTags, n.who.authorizer.ObjectACL = service.ObjectTags, service.ObjectACL
	handler := store.Handler()
	n.blobs.handler.Store(&handler)
	n.blobs.store.Store(store)
	n.blobs.objects.Store(service)
	return store, service, nil
}

// mayList returns a function that tells whether a caller may list a bucket (s3:ListBucket).
func (n *Node) mayList() func(ctx context.Context, c *principal.Caller, bucket, key string) (bool, error) {
	may := n.may("ListObjectsV2")
	return func(ctx context.Context, c *principal.Caller, bucket, key string) (bool, error) {
		return may(ctx, c, &awss3.ListObjectsV2Input{Bucket: &bucket, Prefix: &key})
	}
}

// maySee returns a function that tells whether a caller may see the lock of a version. in is the input of the operation
// that would read it.
func (n *Node) maySee() func(ctx context.Context, c *principal.Caller, in any) (bool, error) {
	retention, hold := n.may("GetObjectRetention"), n.may("GetObjectLegalHold")
	return func(ctx context.Context, c *principal.Caller, in any) (bool, error) {
		if _, is := in.(*awss3.GetObjectRetentionInput); is {
			return retention(ctx, c, in)
		}
		return hold(ctx, c, in)
	}
}

// may returns a function that tells whether a caller may call an operation of S3 with an input.
func (n *Node) may(operation string) func(ctx context.Context, c *principal.Caller, in any) (bool, error) {
	service, needs := s3api.API().Service, actions.New(n.cfg.Region, n.control.View).Of("s3", operation)
	return func(ctx context.Context, c *principal.Caller, in any) (bool, error) {
		err := n.who.authorizer.Authorize(ctx, service, c, needs(c, in))
		if no := (*protocol.Error)(nil); errors.As(err, &no) {
			return false, nil
		}
		return err == nil, err
	}
}

// mayUseKey returns a function that tells whether a caller may use a key of KMS for an object or a volume.
func (n *Node) mayUseKey() func(ctx context.Context, c *principal.Caller, operation, key string) (bool, error) {
	service, needs := kmsapi.API().Service, actions.New(n.cfg.Region, n.control.View).Access("kms")
	return func(ctx context.Context, c *principal.Caller, operation, key string) (bool, error) {
		var input any = &awskms.DecryptInput{KeyId: &key}
		switch operation {
		case "GenerateDataKey":
			input = &awskms.GenerateDataKeyInput{KeyId: &key}
		case "GenerateDataKeyWithoutPlaintext":
			input = &awskms.GenerateDataKeyWithoutPlaintextInput{KeyId: &key}
		}
		err := n.who.authorizer.Authorize(ctx, service, c, needs(c, operation, input))
		if no := (*protocol.Error)(nil); errors.As(err, &no) {
			return false, nil
		}
		return err == nil, err
	}
}

// backends has the implementations of the AWS services.
type backends struct {
	objects *s3.Service
	users   *iam.Service
	tokens  *sts.Service
	compute *ec2.Service
	direct  *ec2.Direct
	names   *route53.Service
	trail   *trail.Trail
	params  *ssm.Service
	keys    *kms.Service
	jobs    *batch.Service
	watch   *cloudwatch.Service
	scaling *autoscaling.Service
	cycles  *dlm.Service
	balance *elb.Service
	bin     *rbin.Service
}

// control has the operations of S3 Control.
type control struct {
	*s3.Control
	*batch.Service
}

// services returns Hive's AWS services. Everything that handles services generically reads this list, so a new
// service is a new row.
func (r *backends) services() []awsd.Service {
	return []awsd.Service{
		{
			API: s3api.API(), Handlers: r.objects.Handlers(), Denied: r.objects.Denied, Region: r.objects.BucketRegion,
			CrossOrigin: r.objects.CrossOrigin, Website: r.objects.Website, AccessPoint: r.objects.AccessPoint,
			Control: &awsd.Service{API: s3controlapi.API(), Handlers: s3controlapi.Bind(control{s3.NewControl(r.objects), r.jobs})},
		},
		{API: iamapi.API(), Handlers: iamapi.Bind(r.users)},
		{API: stsapi.API(), Handlers: stsapi.Bind(r.tokens)},
		{API: ec2api.API(), Handlers: ec2api.Bind(r.compute)},
		{API: ebsapi.API(), Handlers: ebsapi.Bind(r.direct)},
		{API: route53api.API(), Handlers: route53api.Bind(r.names)},
		{API: cloudtrailapi.API(), Handlers: cloudtrailapi.Bind(r.trail)},
		{API: ssmapi.API(), Handlers: ssmapi.Bind(r.params)},
		{API: kmsapi.API(), Handlers: kmsapi.Bind(r.keys)},
		{API: cloudwatchapi.API(), Handlers: cloudwatchapi.Bind(r.watch)},
		{API: autoscalingapi.API(), Handlers: autoscalingapi.Bind(r.scaling)},
		{API: dlmapi.API(), Handlers: dlmapi.Bind(r.cycles)},
		{API: elbapi.API(), Handlers: elbapi.Bind(r.balance)},
		{API: rbinapi.API(), Handlers: rbinapi.Bind(r.bin)},
		{API: instanceconnectapi.API(), Handlers: instanceconnectapi.Bind(ec2.NewInstanceConnect(r.compute))},
		{API: taggingapi.API(), Handlers: taggingapi.Bind(ec2.NewTagging(r.compute, r.users))},
	}
}

// Services returns the AWS services for generating documentation. Their handlers must not be called.
func Services() []awsd.Service {
	compute := ec2.New(ec2.Config{})
	r := backends{s3.New(s3.Config{}), iam.New(iam.Config{}), &sts.Service{}, compute, ec2.NewDirect(compute, nil), route53.New(route53.Config{}), &trail.Trail{}, &ssm.Service{}, &kms.Service{}, &batch.Service{}, &cloudwatch.Service{}, autoscaling.New(autoscaling.Config{}), dlm.New(dlm.Config{}), elb.New(elb.Config{}), &rbin.Service{}}
	return r.services()
}

// descriptions returns the values that describe the services.
func (n *Node) descriptions() []*protocol.Service {
	var out []*protocol.Service
	for _, s := range append(Services(), n.opts.Services...) {
		out = append(out, s.API.Service)
	}
	return out
}

func (n *Node) frontDoor(objects *s3.Service, compute *ec2.Service, direct *ec2.Direct, logs protocol.AccessLog, jobs *batch.Service) *awsd.Server {
	who := n.who
	names := route53.New(route53.Config{Region: n.cfg.Region, Control: everywhere{hopeful{n.control}}, Clock: time.Now, Rand: rand.Reader, Log: n.log})
	params := ssm.New(ssm.Config{Region: n.cfg.Region, Control: everywhere{hopeful{n.control}}, Sealer: n.box, Clock: time.Now, Rand: rand.Reader, Log: n.log})
	bin := rbin.New(rbin.Config{Region: n.cfg.Region, Control: everywhere{hopeful{n.control}}, Clock: time.Now, Rand: rand.Reader})
	r := backends{objects, who.users, who.tokens, compute, direct, names, n.trail, params, n.kms, jobs, n.watch.service, n.scaling, n.lifecycles, n.balancing, bin}
	services, needs := append(r.services(), n.opts.Services...), actions.New(n.cfg.Region, n.control.View)
	for i := range services {
		s := &services[i]
		s.Access = needs.Access(s.API.Service.Name)
		if s.API.Service.Objects {
			s.AccessLog = logs
		}
		if s.Control != nil {
			s.Control.Access = func(c *principal.Caller, op string, in any) []protocol.Access {
				return s.Access(c, actions.ControlRow(op), in)
			}
		}
	}
	return awsd.New(awsd.Config{
		Region: n.cfg.Region, Keys: who.keys, Authorizer: who.authorizer, Used: who.uses.Note,
		Pages: n.box, Log: n.log, Drain: drainTime, Audit: n.trail.Begin, Limits: n.limits,
		Ready: n.ready, Metrics: http.HandlerFunc(n.serveMetrics), Answered: n.requests.Note, Traces: n.traces,
		Issuers: &idtoken.Issuers{Group: leased{n.control}, Clock: time.Now, Log: n.log},
		Domains: []string{
			"s3.localhost", "s3." + n.cfg.Advertise, "s3." + n.cfg.Name, "s3." + n.cfg.Name + ".local", "s3." + vpc.APIDomain, vpc.APIDomain,
		},
		Services: services,
	})
}

// asRoot serves unsigned AWS requests below /aws/SERVICE/. Clients of the admin socket act as the root user of the
// cluster's first account.
func asRoot(front *awsd.Server, root func(context.Context) (principal.Caller, error)) http.Handler {
	mux := http.NewServeMux()
	for _, s := range front.Services {
		name := s.API.Service.Name
		prefix := "/aws/" + name
		mux.Handle(prefix+"/", http.StripPrefix(prefix, front.ServeAs(name, root)))
	}
	return mux
}

// rootCaller returns the root user of the account that init created.
func (n *Node) rootCaller(context.Context) (principal.Caller, error) {
	account, err := n.operator.FirstAccount()
	id := string(account)
	return principal.Caller{Account: id, ARN: "arn:aws:iam::" + id + ":root", UserID: id, Root: true, Region: n.cfg.Region}, err
}

// apiListeners opens the AWS ports for this node's capabilities: one for all services, and one each for EC2 and S3 as
// the settings say. Each serves http and https.
func (n *Node) apiListeners(b cluster.Bundle) ([]awsd.Listener, error) {
	var out []awsd.Listener
	for _, want := range []struct {
		capability, bind string
		services         []string
	}{
		{cluster.CapAPI, ":" + APIPort, nil},
		{cluster.CapEC2, b.Services.EC2.APIBind, []string{"ec2"}},
		{cluster.CapS3, b.Services.S3.APIBind, []string{"s3"}},
	} {
		if !slices.Contains(n.caps(), want.capability) {
			continue
		}
		l, err := net.Listen("tcp", n.bindAddr(want.bind))
		if err != nil {
			return nil, errors.Join(fmt.Errorf("AWS API: %w", err), closeAll(out))
		}
		out = append(out, awsd.Listener{Net: l, Services: want.services, TLS: n.serverTLS()})
		if want.capability == cluster.CapAPI && n.cfg.AlsoBind != "" {
			out = n.listenAlso(out)
		}
	}
	return out, nil
}

// listenAlso adds the other address of the AWS API. If its port is in use, the node does without that address.
func (n *Node) listenAlso(out []awsd.Listener) []awsd.Listener {
	addr := net.JoinHostPort(n.cfg.AlsoBind, APIPort)
	l, err := net.Listen("tcp", addr)
	if err != nil {
		n.log.Info("the AWS API does without its other address", "address", addr, "err", err)
		return out
	}
	n.alsoAt.Store(&addr)
	return append(out, awsd.Listener{Net: l, TLS: n.serverTLS()})
}

// serverTLS returns the TLS configuration for ports of AWS clients.
func (n *Node) serverTLS() *tls.Config {
	return &tls.Config{
		MinVersion:     tls.VersionTLS12,
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return n.identity.Certificate(), nil },
	}
}

// bindAddr completes a bind address without a host with this node's address.
func (n *Node) bindAddr(bind string) string {
	host, port, err := net.SplitHostPort(bind)
	if err != nil || host != "" {
		return bind
	}
	return net.JoinHostPort(n.cfg.Bind, port)
}

func closeAll(listeners []awsd.Listener) error {
	var errs []error
	for _, l := range listeners {
		errs = append(errs, l.Net.Close())
	}
	return errors.Join(errs...)
}
