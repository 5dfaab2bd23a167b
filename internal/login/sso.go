package login

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"

	"hive/internal/pki"
)

// RolesPath is where the API serves Roles to the bearer of an ID token.
const RolesPath = InfoPath + "/roles"

// Roles lists the roles that a user's groups are mapped to.
type Roles struct {
	ARNs []string `json:"roles"`
}

// Provider is the OpenID Connect provider with the CLI's public client.
type Provider struct {
	Issuer       string   `json:"issuer"`
	ClientID     string   `json:"client_id"`
	Scopes       []string `json:"scopes"`
	CA           string   `json:"ca,omitempty"`            // PEM
	ClientSecret string   `json:"client_secret,omitempty"` // which Google requires of public clients too
	GroupsClaim  string   `json:"groups_claim,omitempty"`
}

// Tokens are the result of a sign-in.
type Tokens struct {
	ID      string `json:"id_token"`
	Refresh string `json:"refresh_token,omitempty"`
	Access  string `json:"access_token,omitempty"`
}

// proofSeparator cannot occur in an ID token.
const proofSeparator = "~"

// Proof returns what the cluster gets: the ID token, and the access token only if it must ask UserInfo for the groups.
func (t Tokens) Proof(groupsClaim string) string {
	_, rest, _ := strings.Cut(t.ID, ".")
	encoded, _, _ := strings.Cut(rest, ".")
	payload, err := base64.RawURLEncoding.DecodeString(encoded)
	var claims map[string]json.RawMessage
	if err != nil || json.Unmarshal(payload, &claims) != nil || groupsClaim == "" || claims[groupsClaim] != nil {
		return t.ID
	}
	return t.ID + proofSeparator + t.Access
}

// ParseProof is the inverse of Proof. It verifies nothing.
func ParseProof(proof string) (t Tokens) {
	t.ID, t.Access, _ = strings.Cut(proof, proofSeparator)
	return t
}

const signInTimeout = 10 * time.Minute

// client is a Provider after discovery.
type client struct {
	oauth2.Config
	verifier *oidc.IDTokenVerifier
}

// discover also returns the context for calls to the provider.
func (p Provider) discover(ctx context.Context) (context.Context, *client, error) {
	ctx = oidc.ClientContext(ctx, pki.Client(p.CA))
	provider, err := oidc.NewProvider(ctx, p.Issuer)
	if err != nil {
		return ctx, nil, fmt.Errorf("cannot reach the identity provider: %w", err)
	}
	endpoint := provider.Endpoint()
	endpoint.AuthStyle = oauth2.AuthStyleInParams
	return ctx, &client{
		Config:   oauth2.Config{ClientID: p.ClientID, ClientSecret: p.ClientSecret, Scopes: p.Scopes, Endpoint: endpoint},
		verifier: provider.Verifier(&oidc.Config{ClientID: p.ClientID}),
	}, nil
}

func tokensOf(token *oauth2.Token, err error) (Tokens, error) {
	if err != nil {
		return Tokens{}, fmt.Errorf("the identity provider issued no token: %w", err)
	}
	id, ok := token.Extra("id_token").(string)
	if !ok {
		return Tokens{}, errors.New("the identity provider returned no ID token")
	}
	return Tokens{ID: id, Refresh: token.RefreshToken, Access: token.AccessToken}, nil
}

// SignInWithDevice runs the device flow (RFC 8628), for a host without a browser.
func (p Provider) SignInWithDevice(ctx context.Context, show func(url, code string)) (Tokens, error) {
	ctx, cancel := context.WithTimeout(ctx, signInTimeout)
	defer cancel()
	ctx, c, err := p.discover(ctx)
	if err != nil {
		return Tokens{}, err
	}
	if c.Endpoint.DeviceAuthURL == "" {
		return Tokens{}, errors.New("the identity provider does not support the device flow: omit --use-device-code")
	}
	verifier := oauth2.GenerateVerifier()
	device, err := c.DeviceAuth(ctx, oauth2.S256ChallengeOption(verifier))
	if err != nil {
		return Tokens{}, fmt.Errorf("cannot start the device flow: %w", err)
	}
	show(cmp.Or(device.VerificationURIComplete, device.VerificationURI), device.UserCode)
	return tokensOf(c.DeviceAccessToken(ctx, device, oauth2.VerifierOption(verifier)))
}

// SignInWithBrowser runs the authorization code flow with a loopback redirect (RFC 8252). Port 0 selects a free one.
func (p Provider) SignInWithBrowser(ctx context.Context, port int, open func(url string)) (Tokens, error) {
	ctx, cancel := context.WithTimeout(ctx, signInTimeout)
	defer cancel()
	ctx, c, err := p.discover(ctx)
	if err != nil {
		return Tokens{}, err
	}
	listener, err := net.Listen("tcp", "127.0.0.1:"+strconv.Itoa(port))
	if err != nil {
		return Tokens{}, fmt.Errorf("cannot listen for the browser's redirect: %w", err)
	}
	c.RedirectURL = "http://" + listener.Addr().String() + "/callback"
	state, nonce, verifier := rand.Text(), rand.Text(), oauth2.GenerateVerifier()
	open(c.AuthCodeURL(state, oidc.Nonce(nonce), oauth2.S256ChallengeOption(verifier)))
	code, err := awaitCode(ctx, listener, state)
	if err != nil {
		return Tokens{}, err
	}
	tokens, err := tokensOf(c.Exchange(ctx, code, oauth2.VerifierOption(verifier)))
	if err != nil {
		return Tokens{}, err
	}
	id, err := c.verifier.Verify(ctx, tokens.ID)
	if err != nil {
		return Tokens{}, fmt.Errorf("invalid ID token: %w", err)
	}
	if id.Nonce != nonce {
		return Tokens{}, errors.New("the ID token belongs to another sign-in")
	}
	return tokens, nil
}

// awaitCode serves the listener until the redirect with the right state arrives, and closes it.
func awaitCode(ctx context.Context, listener net.Listener, state string) (string, error) {
	ctx, done := context.WithCancel(ctx)
	defer done()
	results := make(chan url.Values, 1)
	server := &http.Server{ReadHeaderTimeout: requestTimeout}
	server.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Get("state") != state {
			http.Error(w, "This request does not belong to the running sign-in.", http.StatusBadRequest)
			return
		}
		const page = "You can close this window and return to the terminal.\n"
		w.Header().Set("Content-Length", strconv.Itoa(len(page)))
		fmt.Fprint(w, page)
		_ = http.NewResponseController(w).Flush() // the code is valid even if the window was closed
		select {
		case results <- r.URL.Query():
			done()
		default:
		}
	})
	context.AfterFunc(ctx, func() { server.Close() })
	err := server.Serve(listener)
	select {
	case result := <-results:
		if result.Has("error") {
			return "", fmt.Errorf("the identity provider refused the sign-in: %q",
				cmp.Or(result.Get("error_description"), result.Get("error")))
		}
		return result.Get("code"), nil
	default:
		return "", fmt.Errorf("the sign-in was not completed: %w", cmp.Or(ctx.Err(), err))
	}
}

// Roles returns the ARNs of the roles that a user can assume. It is an error if there is none.
func (c Cluster) Roles(ctx context.Context, tokens Tokens) ([]string, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, c.Endpoint+RolesPath, http.NoBody)
	if err != nil {
		return nil, err
	}
	req.Header.Set("Authorization", "Bearer "+tokens.Proof(c.SSO.GroupsClaim))
	resp, err := httpClient(trusting(c.Bundle)).Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	var out struct {
		Roles
		Error string
	}
	if err := json.NewDecoder(io.LimitReader(resp.Body, maxResponse)).Decode(&out); err != nil || len(out.ARNs) == 0 {
		return nil, fmt.Errorf("sign-in failed: %s", cmp.Or(out.Error, resp.Status))
	}
	return out.ARNs, nil
}
