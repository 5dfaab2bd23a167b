package iam

import (
	"context"
	"crypto/ecdsa"
	"crypto/rsa"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/go-jose/go-jose/v4"

	"hive/fsm"
)

// ErrBadKeys means that a set of keys cannot verify tokens or must not be recorded.
var ErrBadKeys = errors.New("invalid provider keys")

// minRSABits is the length of the shortest accepted RSA key (RFC 7518, 3.3).
const minRSABits = 2048

// RecordProviderKeys replaces the signing keys of an OIDC provider, which is named by ARN or URL, and returns their number. The
// keys are the JWKS (RFC 7517) that the provider publishes at its jwks_uri. The operator is responsible
// for their authenticity and must record new keys before the provider uses them.
//
// Keys for other purposes than signatures are ignored. ErrBadKeys means that the text is not a JWKS, that a key is private,
// symmetric, weak or of an unknown algorithm, that a key id is not unique, or that no key is left. fsm.ErrNotFound means that there
// is no such provider.
func (s *Service) RecordProviderKeys(ctx context.Context, account fsm.AccountID, provider string, jwks []byte) (int, error) {
	keys, err := signingKeys(jwks)
	if err != nil {
		return 0, err
	}
	text, err := json.Marshal(jose.JSONWebKeySet{Keys: keys})
	if err != nil {
		return 0, fmt.Errorf("encode keys: %w", err)
	}
	url := strings.TrimPrefix(provider, fsm.OIDCProvider{Account: account}.ARN())
	url = strings.TrimPrefix(url, "https://")
	err = s.cfg.Group.Propose(ctx, &fsm.PutProviderKeys{Account: account, URL: url, Keys: string(text), At: s.cfg.Clock().Unix()})
	if err != nil {
		return 0, err
	}
	s.cfg.Log.InfoContext(ctx, "OIDC provider keys recorded", "account", account, "provider", url, "keys", len(keys))
	return len(keys), nil
}

// signingKeys returns the keys of a JWKS that can verify tokens.
func signingKeys(jwks []byte) ([]jose.JSONWebKey, error) {
	var set struct {
		Keys []json.RawMessage `json:"keys"`
	}
	if err := json.Unmarshal(jwks, &set); err != nil || set.Keys == nil {
		return nil, fmt.Errorf("not a JWKS, {\"keys\": [...]}: %w", ErrBadKeys)
	}
	var out []jose.JSONWebKey
	seen := map[string]bool{}
	for i, raw := range set.Keys {
		var key jose.JSONWebKey
		if err := json.Unmarshal(raw, &key); err != nil {
			return nil, fmt.Errorf("key %d: not a JWK of a known type: %w", i+1, ErrBadKeys) // the wrapped error could contain the key
		}
		if key.Use != "" && key.Use != "sig" {
			continue
		}
		if err := CheckSigningKey(key); err != nil {
			return nil, fmt.Errorf("key %d %q: %w: %w", i+1, key.KeyID, err, ErrBadKeys)
		}
		if seen[key.KeyID] {
			return nil, fmt.Errorf("key %d: duplicate ID %q: %w", i+1, key.KeyID, ErrBadKeys)
		}
		seen[key.KeyID] = true
		out = append(out, jose.JSONWebKey{Key: key.Key, KeyID: key.KeyID, Algorithm: key.Algorithm, Use: key.Use})
	}
	if len(out) == 0 {
		return nil, fmt.Errorf("no signing key: %w", ErrBadKeys)
	}
	return out, nil
}

// CheckSigningKey accepts the keys that AWS accepts: those for RS256, RS384, RS512, ES256, ES384 and ES512.
func CheckSigningKey(key jose.JSONWebKey) error {
	if !key.Valid() || !key.IsPublic() {
		return errors.New("not a public key: specify only the provider's public keys")
	}
	family := ""
	switch k := key.Key.(type) {
	case *rsa.PublicKey:
		if family = "RS"; k.N.BitLen() < minRSABits {
			return fmt.Errorf("the RSA key has %d bits (minimum %d)", k.N.BitLen(), minRSABits)
		}
	case *ecdsa.PublicKey:
		family = "ES"
	default:
		return errors.New("neither an RSA nor an elliptic curve key")
	}
	switch {
	case key.Algorithm == "":
	case len(key.Algorithm) != 5 || !strings.HasPrefix(key.Algorithm, family), !strings.Contains("256 384 512", key.Algorithm[2:]):
		return fmt.Errorf("algorithm %q does not match the key", key.Algorithm)
	}
	return nil
}
