package node

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"time"

	"hive/awsd"
	"hive/awsd/auth/idtoken"
	"hive/awsd/auth/principal"
	"hive/awsd/protocol"
	"hive/fsm"
	"hive/node/cluster"
	"hive/service/iam/actions"
)

// drainTime is how long the front door waits for running requests when the node stops.
const drainTime = 10 * time.Second

func (n *Node) frontDoor(services []awsd.Service, logs protocol.AccessLog) *awsd.Server {
	who, needs := n.who, n.who.needs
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
		Login: n.loginHandler(), HTTPSOnly: func() bool { return n.tuning.Load().HTTPSOnly },
		Pages: n.box, Clock: n.clock.Now, Log: n.log, Drain: drainTime, Audit: n.trail.Begin, Limits: n.limits,
		Ready: n.ready, Metrics: http.HandlerFunc(n.serveMetrics), Answered: n.metrics.ObserveRequest, Traces: n.traces,
		Issuers:  &idtoken.Issuers{Group: leaseReads{n.control}, Clock: n.clock.Now, Log: n.log},
		Domains:  n.bucketDomains(),
		Services: services, AcceptUSEast1: func() bool { return n.tuning.Current().AcceptUSEast1 },
	})
}

// asRoot serves unsigned AWS requests below /aws/SERVICE/. Clients of the admin socket act as the root user of the
// cluster's first account, and below /v1/MANAGER/aws/SERVICE/ as that of a managed account.
func asRoot(front *awsd.Server, root func(context.Context) (principal.Caller, error)) http.Handler {
	mux := http.NewServeMux()
	for _, s := range front.Services {
		name := s.API.Service.Name
		mux.Handle("/aws/"+name+"/", http.StripPrefix("/aws/"+name, front.ServeAs(name, root)))
		for _, m := range fsm.Managers() {
			managed := func(context.Context) (principal.Caller, error) {
				return *principal.RootOf(string(m.Managed.ID), front.Region), nil
			}
			prefix := "/v1/" + m.Service + "/aws/" + name
			mux.Handle(prefix+"/", http.StripPrefix(prefix, front.ServeAs(name, managed)))
		}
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
		n.log.Info("the AWS API cannot listen on its secondary address", "address", addr, "err", err)
		return out
	}
	n.alsoAt.Store(&addr)
	return append(out, awsd.Listener{Net: l, TLS: n.serverTLS()})
}

// serverTLS returns the TLS configuration for ports of AWS clients.
func (n *Node) serverTLS() *tls.Config {
	return &tls.Config{
		MinVersion:     tls.VersionTLS12,
		GetCertificate: n.endpointCert.GetCertificate,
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
