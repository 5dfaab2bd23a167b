package node

import (
	"context"
	"crypto/rand"
	"maps"
	"net"
	"net/http"
	"time"

	"hive/awsd"
	"hive/awsd/api/acmapi"
	"hive/awsd/api/autoscalingapi"
	"hive/awsd/api/cloudtrailapi"
	"hive/awsd/api/cloudwatchapi"
	"hive/awsd/api/dlmapi"
	"hive/awsd/api/ebsapi"
	"hive/awsd/api/ec2api"
	"hive/awsd/api/elbapi"
	"hive/awsd/api/iamapi"
	"hive/awsd/api/instanceconnectapi"
	"hive/awsd/api/kmsapi"
	"hive/awsd/api/logsapi"
	"hive/awsd/api/rbinapi"
	"hive/awsd/api/rdsapi"
	"hive/awsd/api/route53api"
	"hive/awsd/api/s3api"
	"hive/awsd/api/s3controlapi"
	"hive/awsd/api/secretsmanagerapi"
	"hive/awsd/api/snsapi"
	"hive/awsd/api/sqsapi"
	"hive/awsd/api/ssmapi"
	"hive/awsd/api/stsapi"
	"hive/awsd/api/taggingapi"
	"hive/awsd/auth/access"
	"hive/awsd/operation"
	"hive/awsd/protocol"
	"hive/ebs"
	"hive/ec2"
	"hive/ec2/vmimport"
	"hive/fsm"
	"hive/index"
	"hive/internal/reconcile"
	"hive/node/acme"
	"hive/node/cluster"
	"hive/node/endpoint"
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
	"hive/service/instanceconnect"
	"hive/service/kms"
	"hive/service/logs"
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

// Service is the registration of an AWS service.
type Service struct {
	awsd.Service
	Controllers []reconcile.Loop // run while the node serves
	Tags        tagging.Sources  // its resources in the Tagging API
}

// WithTags adds a service's resources to the Tagging API. key is as in tagging.Sources.
func (s Service) WithTags(key string, source tagging.Source) Service {
	s.Tags[key] = source
	return s
}

// WithPages sets awsd.Service.Pages.
func (s Service) WithPages(pages http.Handler) Service {
	s.Pages = pages
	return s
}

// Register returns the registration of a service without special routing.
func Register(api *protocol.API, handlers protocol.Handlers, controllers ...reconcile.Loop) Service {
	return Service{awsd.Service{API: api, Handlers: handlers}, controllers, tagging.Sources{}}
}

// platform is what the services are built on: the parts that the node itself also uses. A new service adds no field.
type platform struct {
	zoneServer func(*fsm.View, fsm.HostedZone) string
	tuning     func(*fsm.View) cluster.Tuning
	acme       *acme.Manager
	apiURL     func() string
	mail       func() (sns.MailServer, error)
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
	notify   *notifications
	putLog   telemetry.PutFunc

	runsSchedules func() bool // env.Leads, while the clock is steady
	leaseGrace    func() time.Duration
}

// services builds all AWS services. The API server, the audit trail, IAM's reports, the admin socket and the
// generators derive their lists from this one.
func (p platform) services(extra []func(service.Env) Service) []Service {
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
		Env: env, Router: p.router, Blobs: p.blobs, MayUseKey: p.who.mayUseKey("logs"), PutMetrics: p.points.Put,
	})
	p.notify.logs.Client = p.who.client(logsapi.API(), logsapi.Bind(logging))
	zones, bin := route53.New(env), rbin.New(env)
	zones.PublishedBy, zones.Network = p.zoneServer, endpoint.NewProbeNetwork(env.Control, p.tuning)
	zones.ClusterName = func(v *fsm.View) string { return p.tuning(v).EndpointName }
	certificates := acm.New(acm.Config{
		Env: env, Order: p.acme.Order, Policy: func(v *fsm.View) acm.Policy { return p.tuning(v) },
	})
	databases := rds.New(rds.Config{
		Env: env, EC2: p.compute, Compute: compute.Handlers, S3: p.objects.Handlers(), Secrets: secrets,
		Certificates: certificates, Delegate: p.who.tokens.Delegate, ClusterCA: p.clusterCA, Dial: p.dialGuest,
		MayUseKey: p.who.mayUseKey("rds"), WriteLogs: p.notify.logs.Write, PutMetrics: p.points.Put,
	})
	all := []Service{
		p.s3(),
		Register(iamapi.API(), iamapi.Bind(p.who.users)).WithTags("iam", p.who.users),
		Register(stsapi.API(), stsapi.Bind(p.who.tokens)),
		Register(ec2api.API(), compute.Handlers, p.imports.Controllers()...).WithTags("ec2", p.compute),
		Register(ebsapi.API(), ebsapi.Bind(ebsdirect.New(p.compute.Core, p.compute, p.blocks))),
		Register(route53api.API(), route53api.Bind(zones), zones.Controllers()...).WithTags("route53", zones),
		Register(acmapi.API(), acmapi.Bind(certificates), certificates.Controllers()...).WithTags("acm", certificates),
		Register(cloudtrailapi.API(), cloudtrailapi.Bind(p.trail)),
		Register(ssmapi.API(), ssmapi.Bind(parameters)).WithTags("ssm", parameters),
		Register(secretsmanagerapi.API(), secretsmanagerapi.Bind(secrets), secrets.Controller()).
			WithTags("secretsmanager", secrets),
		Register(sqsapi.API(), sqsapi.Bind(queues), queues.Controllers()...).WithTags("sqs", queues),
		Register(snsapi.API(), snsapi.Bind(topics), topics.Controllers()...).WithTags("sns", topics).WithPages(topics),
		Register(kmsapi.API(), kmsapi.Bind(keys), keys.Controller()).WithTags("kms", keys),
		Register(cloudwatchapi.API(), cloudwatchapi.Bind(watch), watch.Controller(), watch.BucketController(p.bucketSizes)).
			WithTags("cloudwatch", watch),
		Register(logsapi.API(), logsapi.Bind(logging), logging.Controllers()...).WithTags("logs", logging),
		Register(autoscalingapi.API(), autoscalingapi.Bind(scaling), scaling.Controller(), scaling.Sender()).
			WithTags("autoscaling", scaling),
		Register(dlmapi.API(), dlmapi.Bind(lifecycle), lifecycle.Controller()).WithTags("dlm", lifecycle),
		Register(elbapi.API(), elbapi.Bind(balancing), balancing.Controller()).
			WithTags("elasticloadbalancing", balancing),
		Register(rdsapi.API(), rdsapi.Bind(databases), databases.Controllers()...).WithTags("rds", databases).WithPages(databases),
		Register(rbinapi.API(), rbinapi.Bind(bin)).WithTags("rbin", bin),
		Register(instanceconnectapi.API(), instanceconnectapi.Bind(instanceconnect.New(env))),
	}
	for _, build := range extra {
		all = append(all, build(env))
	}
	sources := tagging.Sources{}
	for _, s := range all {
		maps.Copy(sources, s.Tags)
	}
	all = append(all, Register(taggingapi.API(), taggingapi.Bind(tagging.New(env, sources))))
	p.compute.OfferEndpoints(operation.Each(all, func(s Service) string { return s.API.Service.Name }))
	return all
}

// s3 registers S3, and S3 Control, which shares its signing name.
func (p platform) s3() Service {
	control := struct {
		*s3.Control
		*batch.Service
	}{s3.NewControl(p.objects), p.jobs}
	return Service{Tags: tagging.Sources{"s3": control.Control, "s3:job": p.jobs}, Service: awsd.Service{
		API: s3api.API(), Handlers: p.objects.Handlers(), Denied: p.objects.Denied, Region: p.objects.BucketRegion,
		CrossOrigin: p.objects.CrossOrigin, Website: p.objects.Website, AccessPoint: p.objects.AccessPoint,
		Control: &awsd.Service{API: s3controlapi.API(), Handlers: s3controlapi.Bind(control)},
	}}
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

// awsServices builds the services of a running node.
func (n *Node) awsServices(
	objects *s3.Service, jobs *batch.Service, compute *ec2.Service, volumes *ebs.Manager, queued *messages.Store,
	blobs service.Blobs,
) []Service {
	return platform{
		zoneServer: n.zoneServer, tuning: n.tuning.At, acme: n.acme,
		apiURL: func() string { return n.publicURL(cluster.APIPort) }, mail: n.mailServer, router: n.router, blobs: blobs,
		clusterCA: n.identity.CA, dialGuest: n.guests.tunnels.DialPort,
		env: service.Env{
			Region: n.cfg.Region, Control: appliedOnAll{failFast{n.control}}, Leads: n.control.IsLeader,
			Clock: n.clock.Now, ExpiryClock: n.clock.Expiry, Rand: rand.Reader, Log: n.log,
			Sealer: n.box, Keys: n.keys, Assume: n.who.tokens.AsService, LinkRole: n.who.users.EnsureLinkedRole,
		},
		who: n.who, trail: n.trail, objects: objects, jobs: jobs, compute: compute, putLog: n.putBalancerLog,
		imports: n.newImports(compute, objects, volumes), blocks: snapshotBlocks{volumes},
		points: n.points, messages: queued, notify: &n.notify, runsSchedules: n.runsSchedules, leaseGrace: n.lease.Witness.Grace,
	}.services(n.opts.Services)
}

// Services lists the AWS services without a node, for their descriptions. Their handlers must not be called.
func Services(extra ...func(service.Env) Service) []awsd.Service {
	p := platform{
		who: &identity{users: iam.New(iam.Config{})}, objects: s3.New(s3.Config{}), compute: ec2.New(ec2.Config{}),
		notify: new(notifications),
	}
	p.imports = vmimport.New(p.compute.Core, vmimport.Config{})
	return endpoints(p.services(extra))
}

func endpoints(all []Service) []awsd.Service {
	return operation.Each(all, func(s Service) awsd.Service { return s.Service })
}

func (o Options) descriptions() []*protocol.Service {
	return operation.Each(Services(o.Services...), func(s awsd.Service) *protocol.Service { return s.API.Service })
}

// runControllers returns the worker that runs the controllers of all services.
func runControllers(all []Service) func(context.Context) error {
	var loops []reconcile.Loop
	for _, s := range all {
		loops = append(loops, s.Controllers...)
	}
	return func(ctx context.Context) error { return reconcile.RunAll(ctx, loops...) }
}
