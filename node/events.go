package node

import (
	"context"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"hive/node/admin"
	"hive/node/cluster"
	"hive/service/events"
)

// Ports of the embedded NATS on a node's bind address.
const (
	NATSPort      = "4222" // clients
	natsRoutePort = "6222" // the servers of other nodes
)

// eventBridge holds the bridge while it runs.
type eventBridge struct{ now atomic.Pointer[events.Bridge] }

// errNoEvents is the answer while the bridge does not run.
var errNoEvents = errors.New("events are not available on this node yet: try again in a moment")

// ServeHTTP streams events.
func (e *eventBridge) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if b := e.now.Load(); b != nil {
		b.ServeTail(w, r)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(http.StatusConflict)
	fmt.Fprintf(w, "{\"error\":%q}\n", errNoEvents.Error())
}

func (e *eventBridge) credentials(
	ctx context.Context, req admin.EventCredentialsRequest,
) (admin.EventCredentials, error) {
	b := e.now.Load()
	if b == nil {
		return admin.EventCredentials{}, errNoEvents
	}
	c, err := b.Credentials(ctx, events.CredentialsRequest(req))
	return admin.EventCredentials(c), err
}

// runEvents publishes events until ctx ends. It restarts when the seal key changes, from which NATS passwords derive.
func (n *Node) runEvents(ctx context.Context) error {
	for {
		changed := n.box.Changed()
		bridge, stop := context.WithCancel(ctx)
		// Unsupervised: it only waits.
		go func() {
			defer stop()
			select {
			case <-changed:
			case <-bridge.Done():
			}
		}()
		err := n.runBridge(bridge)
		stop()
		if err != nil || ctx.Err() != nil {
			return err
		}
	}
}

func (n *Node) runBridge(ctx context.Context) error {
	bridge, err := n.newBridge()
	if err != nil {
		return fmt.Errorf("events: %w", err)
	}
	n.events.now.Store(bridge)
	defer n.events.now.Store(nil)
	return bridge.Run(ctx)
}

func (n *Node) newBridge() (*events.Bridge, error) {
	secret, err := hkdf.Key(sha256.New, n.sealSecret(), nil, "credentials for events", sha256.Size)
	if err != nil {
		return nil, err
	}
	return events.New(events.Config{
		Node: n.cfg.Node, Realm: events.Realm{Cluster: n.cfg.ClusterID, Region: n.cfg.Region}, Control: n.control,
		Router: n.router, Nodes: n.natsNodes, Serve: slices.Contains(n.caps(), cluster.CapNATS),
		Secret: secret, CA: n.identity.CA, Listen: n.bindAddr(":" + NATSPort),
		RouteListen: n.bindAddr(":" + natsRoutePort), Advertise: net.JoinHostPort(n.cfg.Advertise, NATSPort),
		RouteAdvertise: net.JoinHostPort(n.cfg.Advertise, natsRoutePort), Certificate: n.identity.Certificate,
		Roots: n.identity.Roots, External: n.natsURL, Clock: time.Now, Rand: rand.Reader, Log: n.log,
	})
}

// natsURL returns the URL of the external NATS in the settings, or "" if events go to the cluster's own. If the URL
// cannot be unsealed, it returns the sealed text: sending then fails, and no event goes to the wrong server.
func (n *Node) natsURL() string {
	kept := n.tuning.Load().NATSURL
	if kept != "" && errors.Is(n.checkPromoted(), errStandby) {
		return ""
	}
	text, err := cluster.OpenURL(n.box, cluster.KeyNATSURL, kept)
	if err != nil {
		n.log.Error("events cannot be sent", "err", err)
		return kept
	}
	return text
}

// natsNodes lists the members for the bridge.
func (n *Node) natsNodes() []events.Node {
	members, err := n.keptMembers()
	if err != nil {
		n.log.Warn("event bridge cannot list members", "err", err)
		return nil
	}
	out := make([]events.Node, 0, len(members))
	for _, m := range members {
		host, _, err := net.SplitHostPort(m.Addr)
		if err != nil {
			n.log.Warn("event bridge cannot resolve a member's address", "node", m.ID, "err", err)
			continue
		}
		out = append(out, events.Node{
			ID: m.ID, Alive: m.ID == n.cfg.Node || n.alive(m.ID), Serves: slices.Contains(m.Caps, cluster.CapNATS),
			Route: net.JoinHostPort(host, natsRoutePort), Clients: net.JoinHostPort(host, NATSPort),
		})
	}
	return out
}
