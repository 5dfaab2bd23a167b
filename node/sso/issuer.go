package sso

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"github.com/go-jose/go-jose/v4"
	"golang.org/x/sync/singleflight"

	"hive/fsm"
	"hive/internal/pki"
	"hive/service/iam"
)

const (
	// refetchAfter limits the requests that tokens with unknown key IDs can cause.
	refetchAfter = 5 * time.Second
	// staleLife is how long known keys bridge an outage of their issuer.
	staleLife = 24 * time.Hour
)

// issuerKeys caches the signing keys of an allowed issuer.
type issuerKeys struct {
	fetching singleflight.Group

	mu             sync.Mutex // guards the fields below
	set            jose.JSONWebKeySet
	fetched, tried time.Time
	err            error
}

// IssuerKeys returns the current keys of an issuer for workloads, or nil unless the operator has allowed it.
func (s *Service) IssuerKeys(ctx context.Context, url, keyID string) ([]jose.JSONWebKey, error) {
	var issuer fsm.AllowedIssuer
	var allowed bool
	err := s.Control.View(func(v *fsm.View) error { issuer, allowed = fsm.AllowedIssuers.Get(v, url); return nil })
	if err != nil || !allowed {
		return nil, err
	}
	cached, _ := s.issuers.LoadOrStore([2]string{url, issuer.CA}, new(issuerKeys))
	keys, err := cached.(*issuerKeys).get(keyID, func() ([]jose.JSONWebKey, error) {
		return FetchKeys(context.WithoutCancel(ctx), url, issuer.CA) // other callers share the result
	})
	if err != nil {
		return nil, s.unreachable(err)
	}
	return keys, nil
}

func (k *issuerKeys) due(keyID string) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return time.Since(k.tried) > refetchAfter && (time.Since(k.fetched) > discoveryLife || len(k.set.Key(keyID)) == 0)
}

func (k *issuerKeys) get(keyID string, fetch func() ([]jose.JSONWebKey, error)) ([]jose.JSONWebKey, error) {
	if k.due(keyID) {
		k.fetching.Do("", func() (any, error) { k.record(fetch()); return nil, nil }) //nolint:errcheck // k has the error
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if time.Since(k.fetched) > staleLife {
		return nil, k.err
	}
	return k.set.Keys, nil
}

func (k *issuerKeys) record(keys []jose.JSONWebKey, err error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.tried, k.err = time.Now(), err
	if err == nil {
		k.set.Keys, k.fetched = keys, k.tried
	}
}

// FetchKeys returns the published keys of an issuer that STS can use. There is at least one.
func FetchKeys(ctx context.Context, issuer, ca string) ([]jose.JSONWebKey, error) {
	client := pki.Client(ca)
	var metadata struct {
		Keys string `json:"jwks_uri"`
	}
	provider, err := oidc.NewProvider(oidc.ClientContext(ctx, client), issuer)
	if err == nil {
		err = provider.Claims(&metadata)
	}
	if err != nil {
		return nil, fmt.Errorf("discovery at %s failed: %.500s", issuer, err.Error())
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, metadata.Keys, nil)
	if err != nil {
		return nil, err
	}
	resp, err := client.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	var set struct{ Keys []json.RawMessage }
	err = json.NewDecoder(resp.Body).Decode(&set)
	var keys []jose.JSONWebKey
	for _, raw := range set.Keys {
		var key jose.JSONWebKey
		if key.UnmarshalJSON(raw) == nil && key.Use != "enc" && iam.CheckSigningKey(key) == nil {
			keys = append(keys, key)
		}
	}
	if err != nil || resp.StatusCode != http.StatusOK || len(keys) == 0 {
		return nil, fmt.Errorf("%s returned status %d and no RSA or EC signing key", metadata.Keys, resp.StatusCode)
	}
	return keys, nil
}
