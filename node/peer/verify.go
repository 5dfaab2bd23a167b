package peer

import (
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"time"
)

// Nodes learn the cluster time from each other, and repair their certificates with the replicated state. So a wrong
// clock, now or when a certificate was issued, must not keep them apart. Among nodes, the only date that counts is the
// end of a node's certificate. The dates are changed in parsed copies, which signatures do not depend on.

// Authorities returns the trust anchors in a PEM file. They are trusted until they are replaced, whatever their dates.
func Authorities(raw []byte) (*x509.CertPool, error) {
	block, rest := pem.Decode(raw)
	if block == nil {
		return nil, errors.New("no CA certificate found")
	}
	roots := x509.NewCertPool()
	for ; block != nil; block, rest = pem.Decode(rest) {
		ca, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, fmt.Errorf("CA certificate: %w", err)
		}
		ca.NotBefore, ca.NotAfter = time.Time{}, time.Date(9999, 12, 31, 23, 59, 59, 0, time.UTC)
		roots.AddCert(ca)
	}
	return roots, nil
}

// verify checks that a trusted authority has issued a certificate for a usage, and that it has not expired.
func (p *Port) verify(cert *x509.Certificate, usage x509.ExtKeyUsage) error {
	leaf := *cert
	leaf.NotBefore = time.Time{}
	opts := x509.VerifyOptions{Roots: p.cfg.Identity.Roots(), KeyUsages: []x509.ExtKeyUsage{usage}}
	if p.cfg.ExpiryClock != nil {
		opts.CurrentTime = p.cfg.ExpiryClock()
	}
	_, err := leaf.Verify(opts)
	return err
}
