package node

import (
	"net"
	"net/http"
	"slices"

	"hive/ebs"
	"hive/fsm"
	"hive/internal/trace"
	"hive/node/alert"
	"hive/node/cluster"
	"hive/node/peer"
	"hive/node/tunnel"
)

// listen opens the cluster port. Connections wait until its worker runs.
func (n *Node) listen() error {
	var err error
	n.port, err = peer.Listen(net.JoinHostPort(n.cfg.Bind, cluster.Port), peer.Config{
		Identity: n.identity.Identity, Admit: n.admit, Resolve: n.resolve, Log: n.log, Around: trace.Transport,
		Public: []string{cluster.JoinPath, cluster.RosterPath}, ExpiryClock: n.clock.Expiry,
	})
	if err != nil {
		return err
	}
	n.guests.tunnels = tunnel.New(tunnel.Config{Node: n.cfg.Node, Port: n.port, Local: n.guests.enter})
	n.guests.logs = n.port.Stream(ebs.Proto)
	n.guests.hubs = n.port.Stream(ebs.HubProto)
	return nil
}

// admit tells whether a node with a certificate of this cluster may use the port. It must be a member. A new node
// learns the members from the log, which other nodes send to this port. So until then, a certificate is enough.
func (n *Node) admit(node fsm.NodeID) bool {
	members, err := n.keptMembers()
	if err == nil && slices.ContainsFunc(members, func(m fsm.Member) bool { return m.ID == node }) {
		return true // without a view of the state, because every request of a peer calls this
	}
	admitted := true
	err = n.control.Recall(func(v *fsm.View) error {
		if admitted = fsm.Members.Has(v, node); !admitted {
			_, known := fsm.TheCluster(v)
			admitted = !known
		}
		return nil
	})
	return admitted || err != nil
}

// keptMembers returns the members. The list must not be changed.
func (n *Node) keptMembers() ([]fsm.Member, error) {
	return n.members.Get(n.control, func(v *fsm.View) (out []fsm.Member, err error) {
		for _, m := range fsm.Members.Scan(v, "") {
			out = append(out, m)
		}
		return out, nil
	}, fsm.Members)
}

// resolve returns the address of a node from gossip, or else from its member record.
func (n *Node) resolve(node fsm.NodeID) (addr string, ok bool) {
	if addr, ok = n.gossip.ClusterAddr(node); ok {
		return addr, true
	}
	err := n.control.Recall(func(v *fsm.View) error {
		m, known := fsm.Members.Get(v, node)
		addr, ok = m.Addr, known
		return nil
	})
	return addr, ok && err == nil
}

// peerHandler returns the HTTP API between nodes. Each package has its own path.
func (d *daemon) peerHandler() http.Handler {
	mux := http.NewServeMux()
	door := &cluster.Door{Registry: d.registry, Sealer: d.box, SealKeys: d.box.Keys}
	mux.Handle("POST "+cluster.JoinPath, door)
	mux.HandleFunc("POST "+cluster.RejoinPath, door.ServeRoster)
	mux.HandleFunc("/raft/{group}/", d.serveRaft)
	d.indexHost.Register(mux)
	mux.Handle("/shard/", http.HandlerFunc(d.blobs.ServeHTTP))
	mux.Handle("/volume/", &d.guests.volumeCalls)
	mux.Handle("/instance/", &d.guests.instanceCalls)
	mux.HandleFunc("GET /cpu-baseline/{name}", d.serveBaseline)
	mux.Handle("/points/", d.points)
	mux.HandleFunc("GET /digest/{group}", d.serveDigest)
	mux.HandleFunc(shutdownPath, d.serveShutdown)
	mux.HandleFunc("GET /health", d.serveHealth)
	mux.HandleFunc("POST "+traceHostPath, d.serveTraceHost)
	mux.HandleFunc("POST /observe/{what}", d.serveObserve)
	mux.Handle("POST "+alert.Path, d.alerts)
	d.monitor.Register(mux)
	d.timesync.Register(mux)
	d.rotator.Register(mux)
	d.recovery.Register(mux)
	d.restarter.Register(mux)
	d.backups.Register(mux)
	d.lease.Witness.Register(mux)
	d.floating.Lease.Register(mux)
	mux.HandleFunc("POST "+redeemLinkPath, d.serveRedeemLink)
	return mux
}

// keepsShards tells whether a node is alive and a member. A removed node may still run and take part in gossip.
func (n *Node) keepsShards(node fsm.NodeID) bool { return n.alive(node) && n.admit(node) }
