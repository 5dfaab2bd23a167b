package natsd

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
)

// RouteTLS returns the TLS configuration for both sides of a route. Each side presents its node's certificate. It
// accepts a certificate that roots have signed for a node that member accepts. It does not check host names: the
// certificate identifies the node, whatever its address.
func RouteTLS(cert func() *tls.Certificate, roots func() *x509.CertPool, member func(node string) bool) *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS13, ClientAuth: tls.RequireAnyClientCert, SessionTicketsDisabled: true,
		GetCertificate:       func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return cert(), nil },
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return cert(), nil },
		// The standard check of the server's certificate needs a host name, and that of the client's a fixed set of roots.
		// VerifyConnection does the whole check on both sides instead.
		InsecureSkipVerify: true, //nolint:gosec // see above
		VerifyConnection:   func(state tls.ConnectionState) error { return verifyNode(state, roots(), member) },
	}
}

// ErrNotMember means that the certificate at the other end does not belong to a node of this cluster.
var ErrNotMember = errors.New("the peer certificate does not belong to a member of this cluster")

func verifyNode(state tls.ConnectionState, roots *x509.CertPool, member func(string) bool) error {
	if len(state.PeerCertificates) == 0 {
		return ErrNotMember
	}
	opts := x509.VerifyOptions{Roots: roots, Intermediates: x509.NewCertPool(), KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny}}
	for _, c := range state.PeerCertificates[1:] {
		opts.Intermediates.AddCert(c)
	}
	leaf := state.PeerCertificates[0]
	if _, err := leaf.Verify(opts); err != nil {
		return err
	}
	if !member(leaf.Subject.CommonName) {
		return fmt.Errorf("%q: %w", leaf.Subject.CommonName, ErrNotMember)
	}
	return nil
}
