package cluster

import (
	"context"
	"crypto/ed25519"
	"crypto/x509"
	"encoding/base64"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"hive/fsm"
)

// GossipKeys returns the keys that gossip needs while a rotation is where r says. The first one encrypts, and all decrypt.
func GossipKeys(c fsm.Cluster, r fsm.KeyRotation, sealer Sealer) (keys [][]byte, err error) {
	for _, sealed := range [][]byte{c.GossipKey, r.Other} {
		if sealed == nil {
			continue
		}
		key, err := sealer.Open(sealed, sealGossip)
		if err != nil {
			return nil, fmt.Errorf("decrypt a gossip key: %w", err)
		}
		keys = append(keys, key)
	}
	return keys, nil
}

// NewGossipKey returns a new key, sealed.
func NewGossipKey(sealer Sealer, random io.Reader) ([]byte, error) {
	key := make([]byte, gossipKeySize)
	if _, err := io.ReadFull(random, key); err != nil {
		return nil, err
	}
	return sealer.Seal(key, sealGossip)
}

// NextAuthority creates another CA for the cluster. It returns the certificate (PEM) and the sealed key.
func NextAuthority(id fsm.ClusterID, now time.Time, sealer Sealer) (cert, key []byte, err error) {
	a, err := NewAuthority(id, now)
	if err != nil {
		return nil, nil, err
	}
	plain, err := a.KeyDER()
	if err != nil {
		return nil, nil, err
	}
	key, err = sealer.Seal(plain, sealCAKey)
	return a.PEM(), key, err
}

// Issued reports whether a is the authority of a node's certificate, and has issued it after since, a time in whole seconds.
func (a *Authority) Issued(cert *x509.Certificate, since time.Time) bool {
	return cert.CheckSignatureFrom(a.Cert) == nil && cert.NotAfter.After(since.Add(nodeLife))
}

// TrustedCAs returns the certificate of the CA, in PEM. While the CA is rotated, that of the other one follows.
func TrustedCAs(c fsm.Cluster, v *fsm.View) []byte {
	r, _ := fsm.KeyRotations.Get(v, fsm.KeyCA)
	return slices.Concat(c.CA, r.Known)
}

// NextSigning creates another key for settings, and has the present one vouch for it. It returns the public key, the sealed private one and the
// signature.
func NextSigning(c fsm.Cluster, sealer Sealer, random io.Reader) (public, private, vouched []byte, err error) {
	have, err := openSigning(c, sealer)
	if err != nil {
		return nil, nil, nil, err
	}
	public, next, err := ed25519.GenerateKey(random)
	if err != nil {
		return nil, nil, nil, err
	}
	private, err = sealer.Seal(next.Seed(), sealSigning)
	return public, private, ed25519.Sign(have, vouchFor(c.ID, public)), err
}

// vouchFor returns what a key signs to name the one that follows it. It is no settings bundle, which begins with a brace.
func vouchFor(id fsm.ClusterID, next ed25519.PublicKey) []byte {
	return slices.Concat([]byte("hive: the next key for the settings of "+id+"\n"), next)
}

// Vouched reports whether one of the keys has vouched for the next one.
func Vouched(id fsm.ClusterID, by [][]byte, next, vouched []byte) bool {
	return slices.ContainsFunc(by, func(key []byte) bool {
		return len(key) == ed25519.PublicKeySize && len(next) == ed25519.PublicKeySize && ed25519.Verify(key, vouchFor(id, next), vouched)
	})
}

// SignAgain signs the settings with the cluster's present key, under the next epoch. old is the key that has signed them before.
func SignAgain(c *fsm.Cluster, old ed25519.PublicKey, sealer Sealer) error {
	b, err := VerifyBundle(c.Settings.Bundle, old)
	if err != nil {
		return err
	}
	key, err := openSigning(*c, sealer)
	if err != nil {
		return err
	}
	b.Epoch++
	c.Settings, err = b.Sign(key)
	return err
}

// Reseal seals the secrets in the settings again. renew returns nil for a value that needs it not.
func (r *Registry) Reseal(ctx context.Context, renew func(sealed []byte, context string) ([]byte, error)) error {
	again := false
	err := r.Group.View(func(v *fsm.View) error {
		c, _ := fsm.TheCluster(v)
		b, err := VerifyBundle(c.Settings.Bundle, c.SigningKey)
		if err == nil {
			again, err = b.Tuning.renewURLs(renew)
		}
		return err
	})
	if err != nil || !again {
		return err
	}
	return r.Tune(ctx, func(t *Tuning) (err error) {
		_, err = t.renewURLs(renew)
		return err
	})
}

func (t *Tuning) renewURLs(renew func(sealed []byte, context string) ([]byte, error)) (changed bool, err error) {
	for key, value := range t.secretURLs() {
		next, err := renewURL(key, *value, renew)
		if err != nil {
			return false, err
		}
		changed, *value = changed || next != *value, next
	}
	return changed, nil
}

func renewURL(key, kept string, renew func(sealed []byte, context string) ([]byte, error)) (string, error) {
	text, sealed := strings.CutPrefix(kept, sealedURL)
	if !sealed {
		return kept, nil
	}
	raw, err := base64.RawURLEncoding.DecodeString(text)
	if err != nil {
		return "", fmt.Errorf("setting %s: %w", key, err)
	}
	next, err := renew(raw, sealedURLFor(key))
	if err != nil || next == nil {
		return kept, err
	}
	return sealedURL + base64.RawURLEncoding.EncodeToString(next), nil
}
