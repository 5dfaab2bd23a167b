package cluster

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"hive/fsm"
)

// RejoinPath is where a joiner whose directory already holds a node asks who the members are. The body is the secret
// of its token.
const RejoinPath = JoinPath + "/roster"

// ErrNoRoster means that the member runs a version without RejoinPath.
var ErrNoRoster = errors.New("the member's version does not support listing members")

// ServeRoster handles POST RejoinPath. Only a node that knows the token answers, so nodes that were superseded
// together cannot confirm each other. The token may be used up, and no leader is needed: the quorum may depend on the
// node that asks.
func (d *Door) ServeRoster(w http.ResponseWriter, r *http.Request) {
	var token JoinToken
	if _, err := io.ReadFull(r.Body, token.Secret[:]); err != nil {
		answerJSON(w, http.StatusBadRequest, refusal{"the request has no join token"})
		return
	}
	var roster Roster
	known := false
	err := d.Registry.Group.View(func(v *fsm.View) error {
		record, _ := fsm.Tokens.Get(v, token.ID())
		if known = bytes.Equal(record.Hash, token.Hash()); known {
			roster = RosterOf(v)
		}
		return nil
	})
	switch {
	case err != nil:
		answerJSON(w, http.StatusServiceUnavailable, refusal{err.Error()})
	case !known:
		answerJSON(w, http.StatusForbidden, refusal{"unknown join token"})
	default:
		answerJSON(w, http.StatusOK, roster)
	}
}

// AskRoster returns the roster of the member at addr (host:port), which the token authenticates.
func AskRoster(ctx context.Context, addr string, token JoinToken) (r Roster, err error) {
	secret := bytes.NewReader(token.Secret[:])
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "https://"+addr+RejoinPath, secret)
	if err != nil {
		return r, err
	}
	status, body, err := exchange(req, pinnedTLS(token, time.Now()))
	switch {
	case err != nil:
		return r, fmt.Errorf("join through %s: %w", addr, err)
	case status == http.StatusNotFound:
		return r, ErrNoRoster
	case status == http.StatusForbidden:
		return r, refuse("%s does not recognize the join token: check --host, or run `hive token create`", addr)
	case status != http.StatusOK:
		return r, fmt.Errorf("join through %s: status %d: %s", addr, status, bytes.TrimSpace(body))
	}
	err = json.Unmarshal(body, &r)
	return r, err
}

// CheckCertificate returns nil if the node at addr accepts cert as that of a member. It replaces AskRoster after
// ErrNoRoster.
func CheckCertificate(ctx context.Context, addr string, token JoinToken, cert tls.Certificate) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+addr+"/health", nil)
	if err != nil {
		return err
	}
	config := pinnedTLS(token, time.Now())
	config.Certificates = []tls.Certificate{cert}
	status, _, err := exchange(req, config)
	if err == nil && status != http.StatusOK {
		err = fmt.Errorf("status %d", status)
	}
	if err != nil {
		return refuse("%s does not accept this node as a member (%v): upgrade it, or choose another --data-dir", addr, err)
	}
	return nil
}
