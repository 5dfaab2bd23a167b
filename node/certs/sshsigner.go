package certs

import (
	"context"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"log/slog"
	"sync"
	"time"

	"hive/fsm"
	"hive/internal/clock"
	"hive/internal/seal"
	"hive/net/imds"
	"hive/node/cluster"
)

// SSHSigner signs the keys of EC2 Instance Connect for this node's guests. Guests accept only RSA and fetch the
// certificate at each login, so each node generates its own key and keeps it only in memory.
type SSHSigner struct {
	Region  string
	Control Control
	Sealer  *seal.Box
	Clock   *clock.Clock
	Log     *slog.Logger

	mu   sync.Mutex // guards the fields below
	key  *rsa.PrivateKey
	cert *x509.Certificate
}

const sshSignerBits = 2048

// KeySigner returns this node's signer. Its certificate stays the same for as long as possible, because a guest asks
// for it and for its staple in two requests.
func (s *SSHSigner) KeySigner() (imds.KeySigner, error) {
	var c fsm.Cluster
	err := s.Control.View(func(v *fsm.View) error { c, _ = fsm.TheCluster(v); return nil })
	if err != nil {
		return imds.KeySigner{}, err
	}
	authority, err := cluster.OpenAuthority(c, s.Sealer)
	if err != nil {
		return imds.KeySigner{}, err
	}
	return s.issuedBy(authority, s.Region, s.Clock.Now())
}

func (s *SSHSigner) issuedBy(authority *cluster.Authority, region string, now time.Time) (imds.KeySigner, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.cert == nil || !isFresh(s.cert, nil, now) || s.cert.CheckSignatureFrom(authority.Cert) != nil {
		key, err := rsa.GenerateKey(rand.Reader, sshSignerBits)
		if err != nil {
			return imds.KeySigner{}, err
		}
		cert, err := authority.IssueSigner(imds.SignerName(region), key.Public(), now)
		if err != nil {
			return imds.KeySigner{}, err
		}
		s.key, s.cert = key, cert
	}
	staple, err := authority.Staple(s.cert, now)
	return imds.KeySigner{Key: s.key, Cert: s.cert, CA: authority.Cert, Staple: staple}, err
}

// Run generates the key as soon as anybody pushes an SSH key. A guest waits only a second for a response, and
// generating an RSA key can take that long.
func (s *SSHSigner) Run(ctx context.Context) error {
	for {
		changed, pushed := s.Control.Changed(fsm.PushedKeys), false
		err := s.Control.View(func(v *fsm.View) error {
			pushed = fsm.PushedKeys.Count(v) > 0
			return nil
		})
		if err == nil && pushed {
			_, err = s.KeySigner()
		}
		if err != nil && ctx.Err() == nil {
			s.Log.Warn("the SSH key signer is not ready; will retry at the next login", "err", err)
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil
		}
	}
}
