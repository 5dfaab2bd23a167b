package sso

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/time/rate"

	"hive/fsm"
	"hive/internal/pki"
)

const (
	// discoveryLife bounds how long a signing key is accepted after the provider has withdrawn it.
	discoveryLife = 15 * time.Minute
	// fetchInterval limits the requests to the provider that unauthenticated callers can cause.
	fetchInterval = time.Second
)

// Probe checks a provider's discovery document, and returns the scopes to request: the configured ones, or else the
// usual ones that the provider supports.
func Probe(ctx context.Context, p fsm.SSOProvider) ([]string, error) {
	provider, err := oidc.NewProvider(oidc.ClientContext(ctx, pki.Client(p.CA)), p.Issuer)
	if err != nil {
		return nil, fmt.Errorf("discovery failed, check --issuer and --ca-file: %.500s", err.Error())
	}
	var metadata struct {
		Keys   string   `json:"jwks_uri"`
		Scopes []string `json:"scopes_supported"`
	}
	if err := provider.Claims(&metadata); err != nil {
		return nil, fmt.Errorf("invalid discovery document: %w", err)
	}
	for _, url := range []string{provider.Endpoint().AuthURL, provider.Endpoint().TokenURL, metadata.Keys} {
		if !strings.HasPrefix(url, "https://") {
			return nil, errors.New("the provider must publish https URLs for authorization, tokens and keys")
		}
	}
	scopes := p.Scopes
	if len(scopes) == 0 {
		scopes = slices.DeleteFunc([]string{"email", "profile", "groups", oidc.ScopeOfflineAccess},
			func(scope string) bool { return !slices.Contains(metadata.Scopes, scope) })
	}
	if !slices.Contains(scopes, oidc.ScopeOpenID) {
		scopes = append([]string{oidc.ScopeOpenID}, scopes...)
	}
	return scopes, nil
}

// discovery caches the provider's metadata and keys, and briefly also a failure to get them.
type discovery struct {
	mu         sync.Mutex // guards the fields below, and is held during a request
	issuer, ca string
	expires    time.Time
	provider   *oidc.Provider
	err        error
}

func (d *discovery) get(ctx context.Context, p fsm.SSOProvider) (*oidc.Provider, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.issuer == p.Issuer && d.ca == p.CA && time.Now().Before(d.expires) {
		return d.provider, d.err
	}
	client := pki.Client(p.CA)
	client.Transport = throttled{client.Transport, rate.NewLimiter(rate.Every(fetchInterval), 3)}
	// Other callers share the result, so this one's cancellation must not become it.
	d.provider, d.err = oidc.NewProvider(oidc.ClientContext(context.WithoutCancel(ctx), client), p.Issuer)
	d.issuer, d.ca, d.expires = p.Issuer, p.CA, time.Now().Add(discoveryLife)
	if d.err != nil {
		d.expires = time.Now().Add(fetchInterval)
	}
	return d.provider, d.err
}

// throttled delays requests. The library fetches the keys again for every token that it cannot verify.
type throttled struct {
	next  http.RoundTripper
	limit *rate.Limiter
}

// RoundTrip implements http.RoundTripper.
func (t throttled) RoundTrip(req *http.Request) (*http.Response, error) {
	if err := t.limit.Wait(req.Context()); err != nil {
		return nil, err
	}
	return t.next.RoundTrip(req)
}
