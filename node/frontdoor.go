package node

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"time"

	"hive/awsd"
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
	"hive/awsd/api/rbinapi"
	"hive/awsd/api/route53api"
	"hive/awsd/api/s3api"
	"hive/awsd/api/s3controlapi"
	"hive/awsd/api/ssmapi"
	"hive/awsd/api/stsapi"
	"hive/awsd/api/taggingapi"
	"hive/awsd/auth/idtoken"
	"hive/awsd/auth/principal"
	"hive/awsd/protocol"
	"hive/ec2"
	"hive/net/vpc"
	"hive/node/cluster"
	"hive/s3"
	"hive/s3/batch"
	"hive/service/autoscaling"
	"hive/service/cloudtrail"
	"hive/service/cloudwatch"
	"hive/service/dlm"
	"hive/service/elb"
	"hive/service/iam"
	"hive/service/iam/actions"
	"hive/service/kms"
	"hive/service/rbin"
	"hive/service/route53"
	"hive/service/ssm"
	"hive/service/sts"
)

// drainTime is how long the front door waits for running requests when the node stops.
const drainTime = 10 * time.Second

// backends has the implementations of the AWS services.
type backends struct {
	objects *s3.Service
	users   *iam.Service
	tokens  *sts.Service
	compute *ec2.Service
	direct  *ec2.Direct
	names   *route53.Service
	trail   *cloudtrail.Trail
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
	r := backends{s3.New(s3.Config{}), iam.New(iam.Config{}), &sts.Service{}, compute, ec2.NewDirect(compute, nil), route53.New(route53.Config{}), &cloudtrail.Trail{}, &ssm.Service{}, &kms.Service{}, &batch.Service{}, &cloudwatch.Service{}, autoscaling.New(autoscaling.Config{}), dlm.New(dlm.Config{}), elb.New(elb.Config{}), &rbin.Service{}}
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
	names := route53.New(route53.Config{Region: n.cfg.Region, Control: everywhere{hopeful{n.control}}, Clock: n.clock.Now, Rand: rand.Reader, Log: n.log})
	params := ssm.New(ssm.Config{
		Region: n.cfg.Region, Control: everywhere{hopeful{n.control}}, Sealer: n.box,
		Keys: n.keys, MayUseKey: n.mayUseKey("ssm"), Clock: n.clock.Now, Rand: rand.Reader, Log: n.log,
	})
	bin := rbin.New(rbin.Config{Region: n.cfg.Region, Control: everywhere{hopeful{n.control}}, Clock: n.clock.Now, ExpiryClock: n.clock.Expiry, Rand: rand.Reader})
	r := backends{objects, who.users, who.tokens, compute, direct, names, n.trail, params, n.kms, jobs, n.watch.service, n.scaling, n.lifecycles, n.balancing, bin}
	services, needs := append(r.services(), n.opts.Services...), who.needs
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
		Pages: n.box, Clock: n.clock.Now, Log: n.log, Drain: drainTime, Audit: n.trail.Begin, Limits: n.limits,
		Ready: n.ready, Metrics: http.HandlerFunc(n.serveMetrics), Answered: n.requests.Note, Traces: n.traces,
		Issuers: &idtoken.Issuers{Group: leased{n.control}, Clock: n.clock.Now, Log: n.log},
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
		{cluster.CapAPI, ":" + cluster.APIPort, nil},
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
	addr := net.JoinHostPort(n.cfg.AlsoBind, cluster.APIPort)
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
