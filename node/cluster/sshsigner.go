package cluster

import (
	"crypto"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"time"

	"golang.org/x/crypto/ocsp"
)

// stapleLife is how long a guest may rely on an OCSP response. It gets a new one for each login.
const stapleLife = time.Hour

// IssueSigner returns a certificate for a key that signs SSH keys for guests. Its extended key usage keeps it from being accepted in TLS.
func (a *Authority) IssueSigner(name string, pub crypto.PublicKey, now time.Time) (*x509.Certificate, error) {
	serial, err := newSerial()
	if err != nil {
		return nil, err
	}
	der, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{
		SerialNumber: serial,
		Subject:      pkix.Name{CommonName: name},
		NotBefore:    now.Add(-backdate),
		NotAfter:     now.Add(nodeLife),
		KeyUsage:     x509.KeyUsageDigitalSignature,
		ExtKeyUsage:  []x509.ExtKeyUsage{x509.ExtKeyUsageCodeSigning},
	}, a.Cert, pub, a.key)
	if err != nil {
		return nil, fmt.Errorf("issue certificate for %s: %w", name, err)
	}
	return x509.ParseCertificate(der)
}

// Staple returns an OCSP response (RFC 6960, DER) which says that a certificate of this CA is not revoked.
func (a *Authority) Staple(cert *x509.Certificate, now time.Time) ([]byte, error) {
	status := ocsp.Response{Status: ocsp.Good, SerialNumber: cert.SerialNumber, ThisUpdate: now.Add(-backdate), NextUpdate: now.Add(stapleLife)}
	der, err := ocsp.CreateResponse(a.Cert, a.Cert, status, a.key)
	if err != nil {
		return nil, fmt.Errorf("OCSP response for %s: %w", cert.Subject.CommonName, err)
	}
	return der, nil
}
