package dbagent

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"hive/internal/pki"
)

func (h host) keyFile() string         { return filepath.Join(h.etc, "server.key") }
func (h host) certificateFile() string { return filepath.Join(h.etc, "server.crt") }

// loadCertificate reports the server's public key and certificate. The private key is created here and never leaves
// the guest.
func (a *agent) loadCertificate() error {
	if pair, err := tls.LoadX509KeyPair(a.certificateFile(), a.keyFile()); err == nil {
		a.status.PublicKey, a.status.Certificate = pair.Leaf.RawSubjectPublicKeyInfo, pair.Leaf.Raw
		return nil
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return err
	}
	text, err := pki.EncodeKey(key)
	if err != nil {
		return err
	}
	if _, err := a.write(a.keyFile(), []byte(text)); err != nil {
		return err
	}
	a.status.PublicKey, err = x509.MarshalPKIXPublicKey(key.Public())
	return err
}

func (a *agent) setCertificateLocked(chain string) error {
	key, err := os.ReadFile(a.keyFile())
	if err != nil {
		return err
	}
	if _, err := tls.X509KeyPair([]byte(chain), key); err != nil {
		return fmt.Errorf("certificate: %w", err)
	}
	leaf, _ := pem.Decode([]byte(chain))
	if leaf == nil {
		return errors.New("certificate: not PEM")
	}
	if _, err := a.write(a.certificateFile(), []byte(chain)); err != nil {
		return err
	}
	a.status.Certificate = leaf.Bytes
	return nil
}
