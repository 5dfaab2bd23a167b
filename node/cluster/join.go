package cluster

import (
	"bytes"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"

	"hive/fsm"
)

// JoinPath is the path for join requests. It needs no client certificate.
const JoinPath = "/join"

// Announcement identifies a node that wants to join.
type Announcement struct {
	ClusterID fsm.ClusterID `json:"cluster_id"`
	NodeID    fsm.NodeID    `json:"node_id"`
	Addr      string        `json:"addr"` // host:port of its cluster port
	Version   string        `json:"version"`
	Caps      []string      `json:"caps"`
	TS        int64         `json:"ts"` // Unix seconds
}

// JoinRequest is the body of POST /join.
type JoinRequest struct {
	Announcement
	Region    string   `json:"region"`
	Zone      string   `json:"az"`
	Gossip    string   `json:"gossip"`     // host:port of its gossip port
	Names     []string `json:"names"`      // host names and addresses for its certificate
	Secret    []byte   `json:"secret"`     // of the join token
	PublicKey []byte   `json:"public_key"` // SPKI, DER
	Level     int      `json:"level"`      // fsm.Level of its version; the first release does not say it
}

// JoinAnswer has everything that a new member needs.
type JoinAnswer struct {
	Cert        []byte   `json:"cert"` // PEM
	CA          []byte   `json:"ca"`   // PEM; the first one has issued Cert, and a second one is trusted too while the CA is rotated
	SigningKey  []byte   `json:"signing_key"`
	Bundle      string   `json:"bundle"`   // the exact bytes of cluster.json
	SealKey     []byte   `json:"seal_key"` // two while it is rotated, one after the other; see seal.New
	GossipKey   []byte   `json:"gossip_key"`
	IndexGroups int      `json:"index_groups"`
	Seeds       []string `json:"seeds"` // gossip addresses of the members
	Era         int64    `json:"era,omitempty"`
}

func hash256(b []byte) []byte {
	sum := sha256.Sum256(b)
	return sum[:]
}

// refusal is the body of an answer whose status is not 200.
type refusal struct {
	Error string `json:"error"`
}

// ErrRefused means that the cluster rejected a join request. Its text says why.
var ErrRefused = errors.New("join refused")

// errNotFounded is the first node's answer until the cluster is founded. Join tokens exist only after that.
var errNotFounded = errors.New("it is still initializing")

const maxJoinBody = 64 << 10

// Door handles join requests on a member.
type Door struct {
	Registry *Registry
	Sealer   Sealer
	SealKeys func() []byte // see seal.New
}

// ServeHTTP handles POST /join.
func (d *Door) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var req JoinRequest
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxJoinBody)).Decode(&req); err != nil {
		answerJSON(w, http.StatusBadRequest, refusal{"invalid join request: " + err.Error()})
		return
	}
	answer, err := d.join(r.Context(), req)
	switch {
	case err == nil:
		answerJSON(w, http.StatusOK, answer)
	case errors.Is(err, ErrRefused):
		answerJSON(w, http.StatusForbidden, refusal{err.Error()})
	default:
		// The joiner retries on this status.
		answerJSON(w, http.StatusServiceUnavailable,
			refusal{"the cluster cannot accept new members right now: " + err.Error()})
	}
}

func answerJSON(w http.ResponseWriter, status int, v any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	// Encoding can only fail when the connection does, and the client notices that itself.
	_ = json.NewEncoder(w).Encode(v)
}

func refuse(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrRefused, fmt.Sprintf(format, args...))
}

// join checks the whole request before it changes anything.
func (d *Door) join(ctx context.Context, req JoinRequest) (JoinAnswer, error) {
	reg := d.Registry
	if err := reg.Group.ReadIndex(ctx); err != nil {
		return JoinAnswer{}, err
	}
	var c fsm.Cluster
	var known bool
	token := JoinToken{}
	copy(token.Secret[:], req.Secret)
	member := fsm.Member{
		ID: req.NodeID, Addr: req.Addr, Gossip: req.Gossip, Zone: req.Zone, Caps: req.Caps,
		Version: req.Version, Joined: reg.Clock().Unix(), KeyHash: hash256(req.PublicKey),
	}
	err := reg.Group.View(func(v *fsm.View) error {
		var founded bool
		if c, founded = fsm.TheCluster(v); !founded {
			return errNotFounded
		}
		var err error
		known, err = d.check(v, c, req, token, member)
		return err
	})
	if err != nil {
		return JoinAnswer{}, err
	}
	if !known {
		if err := reg.admit(ctx, member, token.ID()); err != nil {
			return JoinAnswer{}, admitRefusal(err, req.NodeID)
		}
	}
	return d.equip(req)
}

func admitRefusal(err error, node fsm.NodeID) error {
	var e *fsm.Error
	switch {
	case errors.Is(err, fsm.ErrExists):
		return refuse("the node name %s is already in use: choose another with --node, "+
			"or remove the old node with `hive node remove %s`", node, node)
	case errors.Is(err, fsm.ErrDenied) && errors.As(err, &e):
		return refuse("%s: create another with `hive token create`", e.Name)
	default:
		return err
	}
}

// check rejects nodes that may not join. known is true for a node that was admitted before with the same key. Its
// join was interrupted and is resumed.
func (d *Door) check(v *fsm.View, c fsm.Cluster, req JoinRequest, token JoinToken, m fsm.Member) (known bool, err error) {
	now := d.Registry.Clock()
	record, ok := fsm.Tokens.Get(v, token.ID())
	if !ok || len(req.Secret) != secretSize || !bytes.Equal(record.Hash, token.Hash()) {
		return false, refuse("the join token is invalid: create one with `hive token create`")
	}
	if req.ClusterID != c.ID {
		return false, refuse("this is cluster %s, but the token is for %s", c.ID, req.ClusterID)
	}
	if req.Region != c.Region {
		return false, refuse("this cluster's region is %s, not %s: join with --region %s", c.Region, req.Region, c.Region)
	}
	if skew := now.Sub(time.Unix(req.TS, 0)); skew.Abs() > MaxClockSkew {
		return false, refuse("the node's clock is %s off: at most %s is allowed; synchronize it (NTP) and join again",
			skew.Abs().Round(time.Second), MaxClockSkew)
	}
	if err := checkAnnouncement(req); err != nil {
		return false, refuse("%v", err)
	}
	if req.Level < c.Level {
		return false, refuse("hive %s is older than the cluster: join with the version that its nodes run; see `hive status`",
			req.Version)
	}
	if have, ok := fsm.Members.Get(v, req.NodeID); ok {
		if bytes.Equal(have.KeyHash, m.KeyHash) && !record.Revoked {
			return true, nil
		}
		return false, admitRefusal(fsm.RefuseID(fsm.ErrExists, req.NodeID), req.NodeID)
	}
	if state := record.State(now.Unix()); state != fsm.TokenValid {
		return false, refuse("the join token is %s: create another with `hive token create`", state)
	}
	if extra := record.Forbids(req.Caps); extra != "" {
		return false, refuse("the join token does not permit the capability %s", extra)
	}
	return false, nil
}

func checkAnnouncement(req JoinRequest) error {
	if len(req.NodeID) < 3 {
		return fmt.Errorf("%w: node id %q", ErrBadInput, req.NodeID)
	}
	if id, err := NodeID(string(req.NodeID[2:])); err != nil || id != req.NodeID {
		return fmt.Errorf("%w: node id %q", ErrBadInput, req.NodeID)
	}
	if err := CheckPlace(req.Region, req.Zone); err != nil {
		return err
	}
	if _, err := CheckCaps(req.Caps); err != nil {
		return err
	}
	for _, addr := range []string{req.Addr, req.Gossip} {
		if _, _, err := net.SplitHostPort(addr); err != nil {
			return fmt.Errorf("%w: address %q: %w", ErrBadInput, addr, err)
		}
	}
	if _, err := x509.ParsePKIXPublicKey(req.PublicKey); err != nil {
		return fmt.Errorf("%w: public key: %w", ErrBadInput, err)
	}
	return nil
}

// equip returns the answer for a node that is now a member.
func (d *Door) equip(req JoinRequest) (JoinAnswer, error) {
	var out JoinAnswer
	err := d.Registry.Group.View(func(v *fsm.View) error {
		c, _ := fsm.TheCluster(v)
		authority, err := OpenAuthority(c, d.Sealer)
		if err != nil {
			return err
		}
		gossipKey, err := d.Sealer.Open(c.GossipKey, sealGossip)
		if err != nil {
			return err
		}
		pub, err := x509.ParsePKIXPublicKey(req.PublicKey)
		if err != nil {
			return err
		}
		cert, err := authority.Issue(req.NodeID, pub, CertNames(req.NodeID, req.Names...), d.Registry.Clock())
		if err != nil {
			return err
		}
		out = JoinAnswer{
			Cert: cert, CA: TrustedCAs(c, v), SigningKey: c.SigningKey, Bundle: string(c.Settings.Bundle),
			SealKey: d.SealKeys(), GossipKey: gossipKey, IndexGroups: c.IndexGroups, Era: c.Era,
		}
		for _, m := range membersOf(v) {
			if m.ID != req.NodeID {
				out.Seeds = append(out.Seeds, m.Gossip)
			}
		}
		return nil
	})
	return out, err
}

// Ask sends a join request to the member at addr (host:port). It checks the member's CA against the token before it
// sends anything secret, and verifies the bundle in the answer.
func Ask(ctx context.Context, addr string, token JoinToken, req JoinRequest) (JoinAnswer, Bundle, error) {
	req.ClusterID, req.Secret = token.Cluster, token.Secret[:]
	body, err := json.Marshal(req)
	if err != nil {
		return JoinAnswer{}, Bundle{}, err
	}
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: pinnedTLS(token, time.Unix(req.TS, 0))}}
	defer client.CloseIdleConnections()
	post, err := http.NewRequestWithContext(ctx, http.MethodPost, "https://"+addr+JoinPath, bytes.NewReader(body))
	if err != nil {
		return JoinAnswer{}, Bundle{}, err
	}
	resp, err := client.Do(post)
	if err != nil {
		return JoinAnswer{}, Bundle{}, fmt.Errorf("join through %s: %w", addr, err)
	}
	defer resp.Body.Close()
	raw, err := io.ReadAll(io.LimitReader(resp.Body, 4<<20))
	if err != nil {
		return JoinAnswer{}, Bundle{}, fmt.Errorf("join through %s: %w", addr, err)
	}
	return believeAnswer(resp.StatusCode, raw, token)
}

func believeAnswer(status int, raw []byte, token JoinToken) (JoinAnswer, Bundle, error) {
	var answer JoinAnswer
	if status != http.StatusOK {
		var no refusal
		if err := json.Unmarshal(raw, &no); err != nil || no.Error == "" {
			return answer, Bundle{}, fmt.Errorf("join: the member responded with status %d", status)
		}
		if status == http.StatusForbidden {
			return answer, Bundle{}, refusedBy(no.Error)
		}
		return answer, Bundle{}, errors.New(no.Error)
	}
	if err := json.Unmarshal(raw, &answer); err != nil {
		return answer, Bundle{}, fmt.Errorf("join: %w", err)
	}
	ca, err := ParseCert(answer.CA)
	if err != nil {
		return answer, Bundle{}, err
	}
	if !token.PinMatches(ca.Raw) {
		return answer, Bundle{}, errPin
	}
	b, err := VerifyBundle([]byte(answer.Bundle), answer.SigningKey)
	if err == nil && b.ClusterID != token.Cluster {
		err = ErrBadSignature
	}
	return answer, b, err
}

// Temporary tells whether a retry can help: the member was not reached, or its cluster has no leader at the moment.
func Temporary(err error) bool {
	return !errors.Is(err, ErrRefused) && !errors.Is(err, errPin) && !errors.Is(err, ErrBadSignature) && !errors.Is(err, ErrBadInput)
}

var errPin = errors.New("the host's CA does not match the join token: check --host, or create a new token")

func refusedBy(text string) error {
	prefix := ErrRefused.Error() + ": "
	if len(text) > len(prefix) && text[:len(prefix)] == prefix {
		text = text[len(prefix):]
	}
	return fmt.Errorf("%w: %s", ErrRefused, text)
}

func pinnedTLS(token JoinToken, now time.Time) *tls.Config {
	return &tls.Config{
		MinVersion:         tls.VersionTLS13,
		NextProtos:         []string{"http/1.1"},
		InsecureSkipVerify: true, //nolint:gosec // VerifyConnection checks the token's pin instead
		VerifyConnection: func(state tls.ConnectionState) error {
			roots := x509.NewCertPool()
			for _, c := range state.PeerCertificates {
				if token.PinMatches(c.Raw) {
					roots.AddCert(c)
				}
			}
			if _, err := state.PeerCertificates[0].Verify(x509.VerifyOptions{Roots: roots, CurrentTime: now}); err != nil {
				return errPin
			}
			return nil
		},
	}
}
