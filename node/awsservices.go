package node

import (
	"context"
	"crypto/rand"
	"maps"
	"net"
	"time"

	"hive/awsd"
	"hive/awsd/api/cloudtrailapi"
	"hive/awsd/api/ec2api"
	"hive/awsd/api/iamapi"
	"hive/awsd/api/logsapi"
	"hive/awsd/api/s3api"
	"hive/awsd/api/s3controlapi"
	"hive/awsd/api/secretsmanagerapi"
	"hive/awsd/api/snsapi"
	"hive/awsd/api/sqsapi"
	"hive/awsd/api/stsapi"
	"hive/awsd/auth/access"
	"hive/awsd/operation"
	"hive/awsd/protocol"
	"hive/ebs"
	"hive/ec2"
	"hive/ec2/vmimport"
	"hive/fsm"
	"hive/index"
	"hive/internal/mailer"
	"hive/internal/reconcile"
	"hive/node/acme"
	"hive/node/cluster"
	"hive/node/endpoint"
	"hive/node/space"
	"hive/node/usage"
	"hive/s3"
	"hive/s3/batch"
	"hive/service"
	"hive/service/acm"
	"hive/service/autoscaling"
	"hive/service/cloudtrail"
	"hive/service/cloudwatch"
	"hive/service/cloudwatch/points"
	"hive/service/dlm"
	"hive/service/ebsdirect"
	"hive/service/elb"
	"hive/service/elb/telemetry"
	"hive/service/iam"
	"hive/service/iam/actions"
	"hive/service/instanceconnect"
	"hive/service/kms"
	"hive/service/logs"
	"hive/service/managed"
	"hive/service/rbin"
	"hive/service/rds"
	"hive/service/route53"
	"hive/service/secretsmanager"
	"hive/service/sns"
	"hive/service/sqs"
	"hive/service/sqs/messages"
	"hive/service/ssm"
	"hive/service/tagging"
)

// platform is what the services are built on: the parts that the node itself also uses. A new service adds no field.
type platform struct {
	zoneServer func(*fsm.View, fsm.HostedZone) string
	tuning     func(*fsm.View) cluster.Tuning
	acme       *acme.Manager
	apiURL     func() string
	mail       *mailer.Mailer
	clusterCA  func() []byte
	dialGuest  func(context.Context, fsm.Instance, int) (net.Conn, error)

	env      service.Env
	who      *identity
	trail    *cloudtrail.Trail
	objects  *s3.Service
	jobs     *batch.Service
	compute  *ec2.Service
	imports  *vmimport.Manager
	blocks   ebsdirect.Blocks
	points   *points.Store
	messages *messages.Store
	router   *index.Router
	blobs    service.Blobs
	space    *space.Guard
	ledger   *usage.Ledger
	notify   *notifications
	putLog   telemetry.PutFunc

	runsSchedules func() bool // env.Leads, while the clock is steady
	leaseGrace    func() time.Duration
}

// services builds all AWS services. The API server, the audit trail, IAM's reports, the admin socket and the
// generators derive their lists from this one.
func (p platform) services(extra []func(service.Env) service.Definition) []service.Definition {
	env, scheduled := p.env, p.env
	scheduled.Leads = p.runsSchedules
	compute := p.who.client(ec2api.API(), ec2api.Bind(struct {
		*ec2.Service
		*vmimport.Manager
	}{p.compute, p.imports}))

	keys := kms.New(kms.Config{Env: env, ReadPolicy: access.ReadKeyPolicy, MayPutPolicy: p.who.mayPutKeyPolicy})
	balancing := elb.New(elb.Config{
		Env: env, Network: p.compute, PutLog: p.putLog, S3: p.who.client(s3api.API(), p.objects.Handlers()),
	})
	lifecycle := dlm.New(dlm.Config{Env: scheduled, Compute: dlm.EC2{Client: compute, Snapshots: p.compute}})
	watch := cloudwatch.New(cloudwatch.Config{
		Env: env, Points: p.points, Actions: cloudwatch.Executor{Env: env, EC2: compute, Send: p.notify.send, Messenger: &p.notify.messenger},
	})
	scaling := autoscaling.New(autoscaling.Config{
		Env: env, Types: p.compute, Metrics: watch, Targets: balancing, Send: p.notify.messenger.Send,
		Compute: autoscaling.EC2{Env: env, Client: compute, Instances: p.compute, Grace: p.leaseGrace},
	})
	parameters := ssm.New(ssm.Config{Env: env, MayUseKey: p.who.mayUseKey("ssm")})
	secrets := secretsmanager.New(secretsmanager.Config{
		Env: env, Authorize: p.who.client(secretsmanagerapi.API(), nil).Authorize,
		MayUseKey: p.who.mayUseKey("secretsmanager"), MayPutPolicy: p.who.mayPutSecretPolicy,
	})
	queues := sqs.New(sqs.Config{
		Env: env, Messages: p.messages, PutMetrics: p.points.Put,
		Authorize: p.who.client(sqsapi.API(), nil).Authorize, MayUseKey: p.who.mayUseKey("sqs"),
	})
	p.notify.messenger.SQS = p.who.client(sqsapi.API(), sqsapi.Bind(queues))
	topics := sns.New(sns.Config{
		Env: env, Messages: p.messages, PutMetrics: p.points.Put, SQS: p.notify.messenger.SQS, MayUseKey: p.who.mayUseKey("sns"),
		Endpoint: p.apiURL, Dial: endpoint.NewGuestNetwork(env.Control, p.tuning).Dial, Mail: p.mail,
	})
	p.notify.messenger.SNS = p.who.client(snsapi.API(), snsapi.Bind(topics))
	logging := logs.New(logs.Config{
		Env: env, Router: p.router, Blobs: p.blobs, Charge: p.ledger.Charge,
		MayUseKey: p.who.mayUseKey("logs"), PutMetrics: p.points.Put,
	})
	p.notify.logs.Client = p.who.client(logsapi.API(), p.space.Protect(logging.Definition()))
	zones, bin := route53.New(env), rbin.New(env)
	zones.PublishedBy, zones.Network = p.zoneServer, endpoint.NewProbeNetwork(env.Control, p.tuning)
	zones.ClusterName = func(v *fsm.View) string { return p.tuning(v).EndpointName }
	certificates := acm.New(acm.Config{
		Env: env, Order: p.acme.Order, Policy: func(v *fsm.View) acm.Policy { return p.tuning(v) },
		RenewalAdvised: p.acme.RenewalAdvised,
	})
	host := managed.Host{
		Compute: compute.Handlers, S3: p.objects.Handlers(), Delegate: p.who.tokens.Delegate, ClusterCA: p.clusterCA,
		Dial: p.dialGuest,
	}
	databases := rds.New(rds.Config{
		Env: env, EC2: p.compute, Host: host, Secrets: secrets, Certificates: certificates,
		MayUseKey: p.who.mayUseKey("rds"), WriteLogs: p.notify.logs.Write, PutMetrics: p.points.Put,
	})
	all := []service.Definition{
		{
			API: s3api.API(), Handlers: p.objects.Handlers(),
			Tags:   service.TagSources{"s3": s3.NewControl(p.objects), "s3:job": p.jobs},
			Growth: service.NoGrowth("CompleteMultipartUpload", "PutBucketLifecycle", "PutObjectLegalHold"),
		},
		{API: iamapi.API(), Handlers: iamapi.Bind(p.who.users), Tags: service.TagSources{"iam": p.who.users}},
		{API: stsapi.API(), Handlers: stsapi.Bind(p.who.tokens), Growth: service.NoGrowth("")},
		{
			API: ec2api.API(), Handlers: compute.Handlers, Tags: service.TagSources{"ec2": p.compute},
			Controllers: p.imports.Controllers(), Growth: service.NoGrowth("StartInstances"),
		},
		ebsdirect.New(p.compute.Core, p.compute, p.blocks).Definition(),
		zones.Definition(),
		certificates.Definition(),
		{API: cloudtrailapi.API(), Handlers: cloudtrailapi.Bind(p.trail)},
		parameters.Definition(),
		secrets.Definition(),
		queues.Definition(),
		topics.Definition(),
		keys.Definition(),
		watch.Definition(p.bucketSizes),
		logging.Definition(),
		scaling.Definition(),
		lifecycle.Definition(),
		balancing.Definition(),
		databases.Definition(),
		bin.Definition(),
		instanceconnect.New(env).Definition(),
	}
	for _, build := range extra {
		all = append(all, build(env))
	}
	sources := service.TagSources{}
	for _, s := range all {
		maps.Copy(sources, s.Tags)
	}
	all = append(all, tagging.New(env, sources).Definition())
	p.compute.OfferEndpoints(operation.Each(all, func(s service.Definition) string { return s.API.Service.Name }))
	return all
}

// endpoints returns the services as the API server needs them. S3 has routes of its own, and shares its signing name
// with S3 Control.
func (p platform) endpoints(all []service.Definition) []awsd.Service {
	return operation.Each(all, func(d service.Definition) awsd.Service {
		s := awsd.Service{API: d.API, Handlers: p.space.Protect(d), Pages: d.Pages}
		if d.API.Service.Objects {
			s.Denied, s.Region, s.CrossOrigin = p.objects.Denied, p.objects.BucketRegion, p.objects.CrossOrigin
			s.Website, s.AccessPoint = p.objects.Website, p.objects.AccessPoint
			control := service.Definition{API: s3controlapi.API(), Handlers: s3controlapi.Bind(struct {
				*s3.Control
				*batch.Service
			}{s3.NewControl(p.objects), p.jobs})}
			s.Control = &awsd.Service{API: control.API, Handlers: p.space.Protect(control)}
		}
		return s
	})
}

// bucketSizes implements cloudwatch.BucketSizes.
func (p platform) bucketSizes(ctx context.Context, report func(string, string, int64, map[string]int64) error) error {
	all, err := p.objects.Sizes(ctx)
	for name, b := range all {
		if err == nil {
			err = report(string(b.Owner), string(name), b.Objects, b.Bytes)
		}
	}
	return err
}

// platform returns that of a running node.
func (n *Node) platform(
	objects *s3.Service, jobs *batch.Service, compute *ec2.Service, volumes *ebs.Manager, queued *messages.Store,
	blobs service.Blobs,
) platform {
	return platform{
		zoneServer: n.zoneServer, tuning: n.tuning.At, acme: n.acme,
		apiURL: func() string { return n.publicURL(cluster.APIPort) }, mail: &n.notify.mail, router: n.router, blobs: blobs,
		clusterCA: n.identity.CA, dialGuest: n.guests.tunnels.DialPort, space: n.space, ledger: n.ledger,
		env: service.Env{
			Region: n.cfg.Region, Control: appliedOnAll{failFast{n.control}}, Leads: n.control.IsLeader,
			Clock: n.clock.Now, ExpiryClock: n.clock.Expiry, Rand: rand.Reader, Log: n.log, PublicDomain: n.clusterName,
			Sealer: n.box, Keys: n.keys, Assume: n.who.tokens.AsService, LinkRole: n.who.users.EnsureLinkedRole,
		},
		who: n.who, trail: n.trail, objects: objects, jobs: jobs, compute: compute, putLog: n.putBalancerLog,
		imports: n.newImports(compute, objects, volumes), blocks: snapshotBlocks{volumes},
		points: n.points, messages: queued, notify: &n.notify, runsSchedules: n.runsSchedules, leaseGrace: n.lease.Witness.Grace,
	}
}

// idlePlatform builds services that can only describe themselves.
func idlePlatform() platform {
	p := platform{
		who: &identity{users: iam.New(iam.Config{})}, objects: s3.New(s3.Config{}), compute: ec2.New(ec2.Config{}),
		notify: new(notifications), space: space.New(space.Config{}),
	}
	p.imports = vmimport.New(p.compute.Core, vmimport.Config{})
	return p
}

// Definitions lists the AWS services without a node. Their handlers and controllers must not be called.
func Definitions(extra ...func(service.Env) service.Definition) []service.Definition {
	return idlePlatform().services(extra)
}

// Services is Definitions in the form of the API server.
func Services() []awsd.Service { return idlePlatform().endpoints(Definitions()) }

// declarations has what the node needs of the definitions before the services start.
type declarations struct {
	apis        []*protocol.Service
	permissions []*actions.Rules
	secrets     []string
}

func (o Options) declarations() (out declarations) {
	for _, d := range Definitions(o.Services...) {
		out.apis, out.secrets = append(out.apis, d.API.Service), append(out.secrets, d.Secrets...)
		if d.Permissions != nil {
			out.permissions = append(out.permissions, d.Permissions)
		}
	}
	return out
}

// runControllers returns the worker that runs the controllers of all services.
func runControllers(all []service.Definition) func(context.Context) error {
	var loops []reconcile.Loop
	for _, s := range all {
		loops = append(loops, s.Controllers...)
	}
	return func(ctx context.Context) error { return reconcile.RunAll(ctx, loops...) }
}
