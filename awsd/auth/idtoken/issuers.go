package idtoken

import (
	"context"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"time"

	"github.com/go-jose/go-jose/v4"

	"hive/fsm"
)

// Group is the part of the control group that Issuers uses.
type Group interface {
	ReadIndex(ctx context.Context) error
	View(fn func(*fsm.View) error) error
}

// Sealer encrypts private keys in the state.
type Sealer interface {
	Seal(plain []byte, context string) ([]byte, error)
	Open(sealed []byte, context string) ([]byte, error)
}

// Issuers serves the discovery document (OpenID Connect Discovery 1.0) and the public keys of each account's issuer, below
// IssuerPath. Anybody can request them without a signature, so Group.ReadIndex should be cheap.
type Issuers struct {
	Group Group
	Clock func() time.Time
	Log   *slog.Logger
}

// Documents of an issuer, relative to its URL.
const (
	discoveryDocument = "/.well-known/openid-configuration"
	keysDocument      = "/.well-known/jwks.json"
)

// ServeHTTP serves one of the documents.
func (i *Issuers) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.Method != http.MethodGet && r.Method != http.MethodHead {
		w.Header().Set("Allow", "GET, HEAD")
		http.Error(w, "GET this document", http.StatusMethodNotAllowed)
		return
	}
	id, document, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, IssuerPath), "/")
	var issuer fsm.TokenIssuer
	known := false
	err := i.Group.ReadIndex(r.Context())
	if err == nil {
		err = i.Group.View(func(v *fsm.View) error {
			issuer, known = fsm.TokenIssuerByID(v, id)
			return nil
		})
	}
	var answer any
	switch "/" + document {
	case discoveryDocument:
		answer = discovery(issuer)
	case keysDocument:
		if err == nil {
			answer, err = publicKeys(issuer, i.Clock())
		}
	default:
		known = false
	}
	if err != nil {
		i.Log.ErrorContext(r.Context(), "issuer document", "issuer", id, "err", err)
		http.Error(w, "try again", http.StatusInternalServerError)
		return
	}
	if !known {
		http.NotFound(w, r)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Cache-Control", "public, max-age=300")
	_ = json.NewEncoder(w).Encode(answer) // a client that has closed the connection needs no answer
}

// discovery returns the discovery document of an issuer.
func discovery(issuer fsm.TokenIssuer) any {
	return map[string]any{
		"issuer": issuer.URL, "jwks_uri": issuer.URL + keysDocument,
		"response_types_supported": []string{"id_token"}, "subject_types_supported": []string{"public"},
		"id_token_signing_alg_values_supported": []jose.SignatureAlgorithm{jose.RS256, jose.ES384},
		"claims_supported":                      []string{"aud", "exp", "iat", "iss", "jti", "sub", claimAWS},
	}
}

// publicKeys returns the public keys of an issuer as a JWKS.
func publicKeys(issuer fsm.TokenIssuer, now time.Time) (jose.JSONWebKeySet, error) {
	set := jose.JSONWebKeySet{Keys: []jose.JSONWebKey{}}
	for _, key := range PublishedKeys(issuer, now) {
		public, err := x509.ParsePKIXPublicKey(key.Public)
		if err != nil {
			return set, fmt.Errorf("key %s: %w", key.ID, err)
		}
		set.Keys = append(set.Keys, jose.JSONWebKey{Key: public, KeyID: key.ID, Algorithm: key.Algorithm, Use: "sig"})
	}
	return set, nil
}
