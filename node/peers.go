package node

import (
	"context"
	"encoding/hex"
	"fmt"
	"net/http"

	"hive/fsm"
	"hive/gossip"
	"hive/node/admin"
	"hive/node/internal/httpjson"
)

// peers implements operator.Nodes. It asks all of the cluster's nodes, including this one.
type peers struct{ n *Node }

// Alive tells whether gossip considers a node alive.
func (p peers) Alive(node fsm.NodeID) bool { return p.n.alive(node) }

// Seen returns the state of a node in gossip.
func (p peers) Seen(node fsm.NodeID) string {
	m, ok := p.n.gossip.Member(node)
	switch {
	case node == p.n.cfg.Node:
		return string(gossip.Alive)
	case !ok:
		return "unknown" // gossip has never heard of it
	default:
		return string(m.State)
	}
}

// Health returns the health that a node reports.
func (p peers) Health(ctx context.Context, node fsm.NodeID) admin.NodeHealth {
	if node == p.n.cfg.Node {
		return p.n.ownHealth()
	}
	out := admin.NodeHealth{Node: node}
	if err := httpjson.Get(ctx, p.n.port.Client(), "https://"+string(node)+"/health", &out); err != nil {
		out.Error = err.Error()
	}
	return out
}

// Peer returns a node's part in a group, as the node reports it.
func (p peers) Peer(ctx context.Context, id fsm.GroupID, node fsm.NodeID) admin.Peer {
	ctx, cancel := context.WithTimeout(ctx, httpjson.Timeout)
	defer cancel()
	out := admin.Peer{Node: node, State: "unreachable"}
	g, err := p.n.groupOf(id)
	if err != nil {
		out.Error = err.Error()
		return out
	}
	have, err := g.StatusOf(ctx, node)
	if err != nil {
		out.Error = err.Error()
		return out
	}
	out.State, out.Term, out.Commit, out.Applied = have.State, have.Term, have.Commit, have.Applied
	return out
}

// Digest returns the digest of a group's state on one node.
func (p peers) Digest(ctx context.Context, id fsm.GroupID, node fsm.NodeID) admin.Digest {
	if node == p.n.cfg.Node {
		return p.n.ownDigest(ctx, id)
	}
	out := admin.Digest{Group: id, Node: node}
	if err := httpjson.Get(ctx, p.n.port.Client(), fmt.Sprintf("https://%s/digest/%s", node, id), &out); err != nil {
		out.Error = err.Error()
	}
	return out
}

func (n *Node) ownDigest(ctx context.Context, id fsm.GroupID) admin.Digest {
	out := admin.Digest{Group: id, Node: n.cfg.Node}
	g, err := n.groupOf(id)
	if err == nil {
		var sum [32]byte
		out.Index, sum, err = g.Digest(ctx)
		out.Sum = hex.EncodeToString(sum[:])
	}
	if err != nil {
		out.Error = err.Error()
	}
	return out
}

func (n *Node) groupOf(id fsm.GroupID) (*group, error) {
	for _, g := range n.groups {
		if g.id == id {
			return g, nil
		}
	}
	return nil, fmt.Errorf("there is no group %q", id)
}

// Handlers for such calls by other nodes.
func (n *Node) serveHealth(w http.ResponseWriter, _ *http.Request) {
	httpjson.Write(w, n.log, n.ownHealth())
}

func (n *Node) serveDigest(w http.ResponseWriter, r *http.Request) {
	httpjson.Write(w, n.log, n.ownDigest(r.Context(), fsm.GroupID(r.PathValue("group"))))
}
