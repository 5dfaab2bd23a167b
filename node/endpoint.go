package node

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/netip"
	"strings"
	"sync/atomic"
	"time"

	"hive/awsd"
	"hive/fsm"
	"hive/internal/supervise"
	"hive/net/vpc"
	"hive/node/admin"
	"hive/node/cluster"
	"hive/node/endpoint"
	"hive/node/nodedir"
)

// handoverDrain is how long requests at the floating address may delay its move.
const handoverDrain = 500 * time.Millisecond

func (d *daemon) newEndpoint() {
	d.floating = &endpoint.Holder{
		Lease: endpoint.NewLease(d.cfg.Node, d.port.Client(), d.log), Candidacy: d.candidacy, Locate: endpoint.Locate,
		Changed: func() <-chan struct{} { return d.control.Changed(fsm.ClusterTable) }, Log: d.log,
	}
	d.nameServer = &endpoint.NameServer{
		Control: d.control, Tuning: d.tuning.At, NodeAddresses: d.apiAddresses, Log: d.log,
	}
}

// runEndpoint competes for the floating address. While the cluster has none, it serves DNS at this node's address.
func (d *daemon) runEndpoint(front *awsd.Server) func(context.Context) error {
	d.floating.Listen = func(a netip.Addr) (func(context.Context) error, error) { return d.listenFloating(front, a) }
	return func(ctx context.Context) error {
		return supervise.All(ctx, d.floating.Run, func(ctx context.Context) error {
			return d.nameServer.Run(ctx, cmp.Or(d.boundAddress(), d.cfg.Advertise), netip.Addr{})
		})
	}
}

// boundAddress returns the only address on which this node listens, or "" if it listens on all.
func (n *Node) boundAddress() string {
	if net.ParseIP(n.cfg.Bind).IsUnspecified() {
		return ""
	}
	return n.cfg.Bind
}

func (n *Node) candidacy() (c endpoint.Candidacy, err error) {
	err = n.control.View(func(v *fsm.View) error {
		c = endpoint.CandidacyOf(v, n.tuning.At(v), n.cfg.Node, n.alive)
		return nil
	})
	if err != nil {
		return c, err
	}
	c.Eligible = c.Eligible && n.ready() == nil
	servers, err := n.control.Servers()
	for _, s := range servers {
		if s.Voter {
			c.Voters = append(c.Voters, s.Node)
		}
	}
	return c, err
}

func (n *Node) checkFloatingAddress(a netip.Addr) error {
	c, err := n.candidacy()
	if err != nil || c.Address == a {
		return err
	}
	return endpoint.CheckAddress(a, c.Routed)
}

// listenFloating opens the ports that this node's own listeners do not cover at the floating address.
func (d *daemon) listenFloating(front *awsd.Server, a netip.Addr) (func(context.Context) error, error) {
	parts := []func(context.Context) error{
		func(ctx context.Context) error { return d.nameServer.Run(ctx, a.String(), a) },
	}
	if d.boundAddress() != "" {
		api, err := net.Listen("tcp", net.JoinHostPort(a.String(), cluster.APIPort))
		if err != nil {
			return nil, err
		}
		parts = append(parts, func(ctx context.Context) error {
			err := front.Run(ctx, []awsd.Listener{{Net: api, TLS: d.serverTLS(), Drain: handoverDrain}})
			if errors.Is(err, context.DeadlineExceeded) {
				return nil // clients retry the aborted requests at the next holder
			}
			return err
		}, func(ctx context.Context) error { return d.serveFloatingConsole(ctx, a) }, d.acme.Responder(a.String()).Run)
	}
	return func(ctx context.Context) error {
		d.routes.setFloating(a)
		defer d.routes.setFloating(netip.Addr{})
		return supervise.All(ctx, parts...)
	}, nil
}

// serveFloatingConsole waits for this node's console, which starts concurrently and not at all if its port is taken.
func (d *daemon) serveFloatingConsole(ctx context.Context, a netip.Addr) error {
	for {
		if server := d.web.server.Load(); server != nil {
			l, err := net.Listen("tcp", net.JoinHostPort(a.String(), cluster.ConsolePort))
			if err != nil {
				return err
			}
			return server.Run(ctx, l, d.serverTLS())
		}
		select {
		case <-time.After(pollEvery):
		case <-ctx.Done():
			return nil
		}
	}
}

// apiAddresses returns the addresses of the nodes that should serve the endpoint.
func (n *Node) apiAddresses() (out []netip.Addr, err error) {
	underlay := n.underlay()
	err = n.control.View(func(v *fsm.View) error {
		for _, id := range endpoint.Servers(v, n.alive) {
			if u, ok := underlay[id]; ok {
				out = append(out, u.IP)
			}
		}
		return nil
	})
	return out, err
}

// publicURL returns the URL at which users reach a port. A standby's endpoint still leads to the original cluster, so
// a standby uses its own address.
func (n *Node) publicURL(port string) string {
	if n.checkPromoted() != nil {
		return n.ownURL(port)
	}
	return n.tuning.Current().EndpointURL(n.cfg.Advertise, port)
}

func (n *Node) ownURL(port string) string {
	return "https://" + net.JoinHostPort(n.cfg.Advertise, port)
}

func (n *Node) certHosts() []string {
	own := nodedir.CertHosts(n.cfg.Name, n.cfg.Bind, n.cfg.Advertise)
	return append(own, n.tuning.Current().EndpointHosts(n.cfg.Region)...)
}

// bucketDomains returns the domains below which a host names a bucket. Every request needs them, so they are cached.
func (n *Node) bucketDomains() func() []string {
	type cached struct {
		of      *cluster.Tuning
		domains []string
	}
	var last atomic.Pointer[cached]
	return func() []string {
		t := n.tuning.Load()
		if c := last.Load(); c != nil && c.of == t {
			return c.domains
		}
		domains := []string{
			"s3.localhost", "s3." + n.cfg.Advertise, "s3." + n.cfg.Name, "s3." + n.cfg.Name + ".local",
			"s3." + vpc.APIDomain, vpc.APIDomain,
		}
		if t.EndpointName != "" {
			domains = append(domains, "s3."+t.EndpointName, t.EndpointName)
		}
		issuer, _, _ := strings.Cut(strings.TrimPrefix(t.Issuer, "https://"), ":")
		for _, host := range []string{n.cfg.Advertise, issuer} {
			if host = strings.ToLower(host); t.InEndpointZone(host) {
				domains = append(domains, host) // a domain itself is never a bucket
			}
		}
		last.Store(&cached{t, domains})
		return domains
	}
}

// zoneServer returns the cluster's name if its name server answers for a hosted zone, or else "".
func (n *Node) zoneServer(v *fsm.View, z fsm.HostedZone) string {
	if t := n.tuning.At(v); t.EndpointName != "" && t.Publishes(z, fsm.FirstAccount(v)) {
		return t.EndpointName
	}
	return ""
}

// endpointStatus waits for no disk.
func (n *Node) endpointStatus() admin.Endpoint {
	t := n.tuning.Load()
	out := admin.Endpoint{
		Name: t.EndpointName, URL: t.EndpointURL(n.cfg.Advertise, cluster.APIPort),
		CAFingerprint: cluster.CAFingerprint(n.identity.CA()),
	}
	if t.EndpointAddress.IsValid() {
		out.Address = t.EndpointAddress.String()
	}
	return out
}

func (d *daemon) addEndpointHealth(h *admin.NodeHealth) {
	h.HoldsAddress = d.floating.Holds()
	t := d.tuning.Load()
	if err := d.floating.Trouble(); err != nil && t.EndpointAddress.IsValid() {
		h.Troubles = append(h.Troubles, admin.Trouble{Kind: admin.TroubleFloating, Cause: err.Error()})
	}
	if err := d.nameServer.Trouble(); err != nil && t.EndpointName != "" {
		h.Troubles = append(h.Troubles, admin.Trouble{Kind: admin.TroubleNameServer, Cause: err.Error()})
	}
}

func (n *Node) clusterName(v *fsm.View) string { return n.tuning.At(v).EndpointName }
