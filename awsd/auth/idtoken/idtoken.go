// Package idtoken manages the keys of accounts' identity token issuers: it creates them, signs with them and publishes the public
// keys. Package sts decides who gets a token and what it says.
package idtoken

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rsa"
	"crypto/x509"
	"encoding/base64"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/go-jose/go-jose/v4"

	"hive/fsm"
)

// IssuerPath is the path of the front door under which issuers publish their documents. The issuer's id follows it.
const IssuerPath = "/-/oidc/"

const rsaBits = 2048

// maxLife is the longest validity of a token in seconds.
const maxLife = 3_600

// KeptFor is how long a public key stays published after its private key was deleted. It covers the last token and a verifier whose
// clock is slow.
const KeptFor = maxLife*time.Second + 5*time.Minute

// claimAWS is the claim with AWS's own information about the principal.
const claimAWS = "https://sts.amazonaws.com/"

// PublishedKeys returns the issuer's keys that may still be needed to verify a token.
func PublishedKeys(issuer fsm.TokenIssuer, now time.Time) []fsm.TokenKey {
	return slices.DeleteFunc(slices.Clone(issuer.Keys), func(k fsm.TokenKey) bool { return k.Until != 0 && k.Until <= now.Unix() })
}

// NewKeys creates a key for each supported signing algorithm. Creating them takes a tenth of a second.
func NewKeys(random io.Reader, sealer Sealer) ([]fsm.TokenKey, error) {
	slow, err := rsa.GenerateKey(random, rsaBits)
	if err != nil {
		return nil, fmt.Errorf("generate a token key: %w", err)
	}
	short, err := ecdsa.GenerateKey(elliptic.P384(), random)
	if err != nil {
		return nil, fmt.Errorf("generate a token key: %w", err)
	}
	first, err := tokenKey(jose.RS256, slow, sealer)
	if err != nil {
		return nil, fmt.Errorf("store a token key: %w", err)
	}
	second, err := tokenKey(jose.ES384, short, sealer)
	if err != nil {
		return nil, fmt.Errorf("store a token key: %w", err)
	}
	return []fsm.TokenKey{first, second}, nil
}

// tokenKey returns the record of a private key.
func tokenKey(algorithm jose.SignatureAlgorithm, private crypto.Signer, sealer Sealer) (fsm.TokenKey, error) {
	key := fsm.TokenKey{Algorithm: string(algorithm)}
	print, err := (&jose.JSONWebKey{Key: private.Public()}).Thumbprint(crypto.SHA256)
	if err != nil {
		return key, err
	}
	key.ID = base64.RawURLEncoding.EncodeToString(print)
	if key.Public, err = x509.MarshalPKIXPublicKey(private.Public()); err != nil {
		return key, err
	}
	der, err := x509.MarshalPKCS8PrivateKey(private)
	if err != nil {
		return key, err
	}
	key.Secret, err = sealer.Seal(der, key.SealContext())
	return key, err
}

// Signer returns a signer with the issuer's key for an algorithm.
func Signer(issuer fsm.TokenIssuer, algorithm string, sealer Sealer) (jose.Signer, error) {
	at := slices.IndexFunc(issuer.Keys, func(k fsm.TokenKey) bool { return k.Algorithm == algorithm && k.Until == 0 })
	if at < 0 {
		return nil, fmt.Errorf("no key for %s", algorithm)
	}
	key := issuer.Keys[at]
	der, err := sealer.Open(key.Secret, key.SealContext())
	if err != nil {
		return nil, err
	}
	private, err := x509.ParsePKCS8PrivateKey(der)
	if err != nil {
		return nil, err
	}
	with := jose.SigningKey{Algorithm: jose.SignatureAlgorithm(algorithm), Key: jose.JSONWebKey{Key: private, KeyID: key.ID}}
	return jose.NewSigner(with, (&jose.SignerOptions{}).WithType("JWT"))
}
