package cluster

import (
	"bytes"
	"cmp"
	"context"
	"crypto/ed25519"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"time"

	"hive/fsm"
)

// RosterPath is where a node publishes its SignedRoster. It needs no client certificate, because a node that was
// removed before a rotation of the CA has none that is accepted.
const RosterPath = "/roster"

// ErrBadRoster means that a roster is not signed by the cluster.
var ErrBadRoster = errors.New("the list of members is not signed by a key that this node trusts")

// Roster lists a cluster's members at one point of its history. It contains no secret and no expiry.
type Roster struct {
	Cluster fsm.ClusterID `json:"cluster_id"`
	Era     int64         `json:"era"`
	Epoch   uint64        `json:"epoch"`
	// Members has each member's fsm.Member.KeyHash, which tells a node from its replacement with the same name.
	Members map[fsm.NodeID][]byte `json:"members"`
}

// RosterOf returns the roster of a state.
func RosterOf(v *fsm.View) Roster {
	c, _ := fsm.TheCluster(v)
	r := Roster{Cluster: c.ID, Era: c.Era, Epoch: c.Settings.Epoch, Members: map[fsm.NodeID][]byte{}}
	for id, m := range fsm.Members.Scan(v, "") {
		r.Members[id] = m.KeyHash
	}
	return r
}

// Compare orders rosters by era and then by epoch. Epochs of different eras are unrelated.
func (r Roster) Compare(other Roster) int {
	return cmp.Or(cmp.Compare(r.Era, other.Era), cmp.Compare(r.Epoch, other.Epoch))
}

// Lists reports whether a node is a member. A nil keyHash matches every node of that name.
func (r Roster) Lists(node fsm.NodeID, keyHash []byte) bool {
	have, ok := r.Members[node]
	return ok && (keyHash == nil || bytes.Equal(have, keyHash))
}

// Evicts reports whether r proves that a node has lost the membership that it had in known. An older roster proves
// nothing, so neither a lagging member nor a replay can stop a node. Epoch 0 in known means that it is unknown.
func (r Roster) Evicts(node fsm.NodeID, known Roster) bool {
	current := r.Era > known.Era || known.Epoch > 0 && r.Compare(known) >= 0
	return r.Cluster == known.Cluster && current && !r.Lists(node, known.Members[node])
}

// SignedRoster is a roster that can be verified with the cluster's current signing key or any earlier one.
type SignedRoster struct {
	Body      []byte        `json:"roster"` // JSON
	Signature []byte        `json:"signature"`
	Chain     []fsm.KeyLink `json:"chain,omitempty"`
}

// message has a prefix that separates it from everything else that the key signs.
func (s SignedRoster) message() []byte { return slices.Concat([]byte("hive: roster\n"), s.Body) }

// SignRoster signs the roster of a state.
func SignRoster(v *fsm.View, sealer Sealer) (SignedRoster, error) {
	c, _ := fsm.TheCluster(v)
	key, err := openSigning(c, sealer)
	if err != nil {
		return SignedRoster{}, err
	}
	rotation, _ := fsm.KeyRotations.Get(v, fsm.KeySettings)
	s := SignedRoster{Chain: rotation.Chain}
	if s.Body, err = json.Marshal(RosterOf(v)); err != nil {
		return SignedRoster{}, err
	}
	s.Signature = ed25519.Sign(key, s.message())
	return s, nil
}

// Verify returns the roster if one of the trusted keys, or a successor of one, has signed it. Trust only extends
// forward along the chain, so a retired key has no power over nodes that have dropped it.
func (s SignedRoster) Verify(id fsm.ClusterID, trusted ...[]byte) (Roster, error) {
	keys := trusted
	for _, link := range s.Chain {
		if Vouched(id, keys, link.Key, link.Signature) {
			keys = append(slices.Clone(trusted), link.Key)
		}
	}
	signed := slices.ContainsFunc(keys, func(key []byte) bool {
		return len(key) == ed25519.PublicKeySize && ed25519.Verify(key, s.message(), s.Signature)
	})
	var r Roster
	if !signed || json.Unmarshal(s.Body, &r) != nil || r.Cluster != id {
		return Roster{}, ErrBadRoster
	}
	return r, nil
}

const (
	maxRoster = 1 << 20 // bytes
	// rosterDial allows one retransmitted SYN. A host that is down delays the start of a node by this time.
	rosterDial = 1500 * time.Millisecond
)

// FetchRoster downloads the roster of the node at addr (host:port). The caller must verify it.
func FetchRoster(ctx context.Context, addr string) (s SignedRoster, err error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+addr+RosterPath, nil)
	if err != nil {
		return s, err
	}
	//nolint:gosec // the request has no secret, and the answer is signed
	status, body, err := exchange(req, &tls.Config{MinVersion: tls.VersionTLS13, InsecureSkipVerify: true})
	if err != nil {
		return s, err
	}
	if status != http.StatusOK {
		return s, fmt.Errorf("%s responded with status %d", addr, status)
	}
	err = json.Unmarshal(body, &s)
	return s, err
}

// exchange sends one request on a connection of its own, and follows no redirect.
func exchange(req *http.Request, config *tls.Config) (status int, body []byte, err error) {
	transport := &http.Transport{TLSClientConfig: config, DialContext: (&net.Dialer{Timeout: rosterDial}).DialContext}
	defer transport.CloseIdleConnections()
	req.Close = true
	resp, err := transport.RoundTrip(req)
	if err != nil {
		return 0, nil, err
	}
	defer resp.Body.Close()
	body, err = io.ReadAll(io.LimitReader(resp.Body, maxRoster))
	return resp.StatusCode, body, err
}
