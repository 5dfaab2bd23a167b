package sso

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/json"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"hive/awsd/auth/principal"
	"hive/fsm"
	"hive/fsm/fsmtest"
	"hive/internal/bubble"
	"hive/internal/login"
	"hive/internal/pki"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// newProvider starts a provider whose access tokens are its users' names, and returns a function that signs claims.
func newProvider(t *testing.T) (*Service, func(map[string]any) string) {
	key := must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		url := "https://" + r.Host
		must(0, json.NewEncoder(w).Encode(map[string]any{
			"issuer": url, "jwks_uri": url, "userinfo_endpoint": url, "id_token_signing_alg_values_supported": []string{"ES256"},
			"keys": []jose.JSONWebKey{{Key: key.Public()}}, "groups": []string{"admins"},
			"sub": strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer "),
		}))
	}))
	t.Cleanup(server.Close)
	control, ca := fsmtest.New(t, fsm.Control), pki.Encode(server.Certificate().Raw)
	provider := fsm.SSOProvider{Issuer: server.URL, CLIClientID: "cli", GroupsClaim: "groups", CA: ca}
	control.Must(t, fsm.SSOProviders.Insertion(fsm.Singleton, provider))
	control.Must(t, fsm.AllowedIssuers.Insertion(server.URL, fsm.AllowedIssuer{CA: ca}))
	s := &Service{
		Control: control, Clock: time.Now, Log: slog.New(slog.DiscardHandler),
		Denied: func(context.Context, *principal.Caller, string) {},
	}
	signer := must(jose.NewSigner(jose.SigningKey{Algorithm: jose.ES256, Key: key}, nil))
	usual := map[string]any{"iss": server.URL, "aud": "cli", "sub": "ann", "exp": time.Now().Unix() + 600}
	return s, func(more map[string]any) string {
		return must(jwt.Signed(signer).Claims(usual).Claims(more).Serialize())
	}
}

func TestUserInfoSuppliesOnlyTheUsersOwnMissingGroups(t *testing.T) {
	s, sign := newProvider(t)
	for _, c := range []struct {
		claims       map[string]any
		access, want string
	}{
		{nil, "ann", `["admins"]`},
		{map[string]any{"groups": "staff"}, "ann", `["staff"]`},
		{nil, "bob", "cannot be verified"},
		{map[string]any{"at_hash": "of-another-token"}, "ann", "cannot be verified"},
		{map[string]any{"hasgroups": true}, "ann", "overage"},
	} {
		// No group is mapped, so the refusal lists the groups.
		_, err := s.Roles(t.Context(), principal.Caller{}, login.Tokens{ID: sign(c.claims), Access: c.access}.Proof("groups"))
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%v: %v", c, err)
		}
	}
}

func TestOnlyAnAllowedIssuerIsContacted(t *testing.T) {
	s, _ := newProvider(t)
	url := must(s.Provider()).Issuer
	for issuer, want := range map[string]int{url: 1, url + "/other": 0} {
		if keys, err := s.IssuerKeys(t.Context(), issuer, ""); err != nil || len(keys) != want {
			t.Errorf("%s: %d keys, %v", issuer, len(keys), err)
		}
	}
}

func TestIssuerKeysFollowRotationsAndBridgeOutages(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var cache issuerKeys
		for _, step := range []struct {
			after                  time.Duration
			published, asked, want string
		}{
			{0, "a", "a", "a"}, {time.Second, "b", "b", "a"}, {refetchAfter, "b", "b", "b"}, {time.Minute, "c", "b", "b"},
			{discoveryLife, "c", "b", "c"}, {time.Hour, "", "c", "c"}, {staleLife, "", "c", ""},
		} {
			time.Sleep(step.after)
			keys, err := cache.get(step.asked, func() ([]jose.JSONWebKey, error) {
				if step.published == "" {
					return nil, io.EOF
				}
				return []jose.JSONWebKey{{KeyID: step.published}}, nil
			})
			if (err != nil) != (step.want == "") || err == nil && keys[0].KeyID != step.want {
				t.Errorf("%v: %v, %v", step, keys, err)
			}
		}
	})
}
