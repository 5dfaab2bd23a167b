package node

import (
	"context"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"sync"
	"time"

	"hive/fsm"
	"hive/net/imds"
	"hive/node/cluster"
)

// sshSigner signs the keys of EC2 Instance Connect for this node's guests. Guests accept only RSA, and they fetch the certificate at each login. So
// each node draws a key of its own, and keeps it in memory alone.
type sshSigner struct {
	mu   sync.Mutex // guards the fields below
	key  *rsa.PrivateKey
	cert *x509.Certificate
}

const sshSignerBits = 2048

// keySigner returns this node's signer. Its certificate stays the same for as long as possible, because a guest asks for it and for its staple
// in two requests.
func (n *Node) keySigner() (imds.KeySigner, error) {
	have, err := n.keyRecords()
	if err != nil {
		return imds.KeySigner{}, err
	}
	authority, err := cluster.OpenAuthority(have.cluster, n.box)
	if err != nil {
		return imds.KeySigner{}, err
	}
	return n.sshSigner.under(authority, n.cfg.Region, n.clock.Now())
}

func (s *sshSigner) under(authority *cluster.Authority, region string, now time.Time) (imds.KeySigner, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.cert == nil || !certificateHolds(s.cert, nil, now) || s.cert.CheckSignatureFrom(authority.Cert) != nil {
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

// prepareSigner has the signer ready before the first guest asks: a guest waits only a second for an answer, and drawing an RSA key can take that
// long. A cluster in which nobody pushes keys draws none.
func (n *Node) prepareSigner(ctx context.Context) error {
	for {
		changed, pushed := n.control.Changed(fsm.PushedKeys), false
		err := n.control.View(func(v *fsm.View) error {
			pushed = fsm.PushedKeys.Count(v) > 0
			return nil
		})
		if err == nil && pushed {
			_, err = n.keySigner()
		}
		if err != nil && ctx.Err() == nil {
			n.log.Warn("the signer of SSH keys is not ready; a login tries again", "err", err)
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil
		}
	}
}
