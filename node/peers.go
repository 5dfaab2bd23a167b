package node

import (
	"bytes"
	"context"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"hive/fsm"
	"hive/gossip"
	"hive/node/admin"
)

// askTimeout is the time limit for a request to one peer.
const askTimeout = 10 * time.Second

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
	if err := p.n.getJSON(ctx, "https://"+string(node)+"/health", &out); err != nil {
		out.Error = err.Error()
	}
	return out
}

// Peer returns a node's part in a group, as the node reports it.
func (p peers) Peer(ctx context.Context, id fsm.GroupID, node fsm.NodeID) admin.Peer {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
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
	if err := p.n.getJSON(ctx, fmt.Sprintf("https://%s/digest/%s", node, id), &out); err != nil {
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

// statusError is the answer of a peer that is not what was asked for. An older version answers 404 to what it does not know.
type statusError struct {
	code int
	text string
}

func (e statusError) Error() string { return e.text }

// getJSON calls a peer's internal HTTP API.
func (n *Node) getJSON(ctx context.Context, url string, out any) error {
	return n.callPeer(ctx, http.MethodGet, url, nil, out)
}

// postJSON calls a peer's internal HTTP API with a body. out may be nil.
func (n *Node) postJSON(ctx context.Context, url string, in, out any) error {
	body, err := json.Marshal(in)
	if err != nil {
		return err
	}
	return n.callPeer(ctx, http.MethodPost, url, bytes.NewReader(body), out)
}

func (n *Node) callPeer(ctx context.Context, method, url string, body io.Reader, out any) error {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, method, url, body)
	if err != nil {
		return err
	}
	resp, err := n.port.Client().Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode/100 != 2 {
		why, err := io.ReadAll(io.LimitReader(resp.Body, 1<<10))
		if err != nil {
			return err
		}
		return statusError{resp.StatusCode, strings.TrimSpace(fmt.Sprintf("%s: %s %s", url, resp.Status, why))}
	}
	if out == nil {
		return nil
	}
	return json.NewDecoder(resp.Body).Decode(out)
}

// Handlers for such calls by other nodes.
func (n *Node) serveHealth(w http.ResponseWriter, _ *http.Request) { n.sendJSON(w, n.ownHealth()) }

func (n *Node) serveDigest(w http.ResponseWriter, r *http.Request) {
	n.sendJSON(w, n.ownDigest(r.Context(), fsm.GroupID(r.PathValue("group"))))
}

func (n *Node) sendJSON(w http.ResponseWriter, out any) {
	w.Header().Set("Content-Type", "application/json")
	if err := json.NewEncoder(w).Encode(out); err != nil {
		n.log.Debug("answer to a peer", "err", err)
	}
}
