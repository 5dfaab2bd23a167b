// Package pki validates certificates from CAs other than the cluster's, and connects to servers that have one. It
// issues none.
package pki

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// MaxPEM is the size limit of a chain or a key, in bytes.
const MaxPEM = 64 << 10

// Fingerprint returns "sha256:" and the hash of a certificate's DER in hexadecimal.
func Fingerprint(der []byte) string { return fmt.Sprintf("sha256:%x", sha256.Sum256(der)) }

// Encode returns a certificate in PEM.
func Encode(der []byte) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
}

// roots returns the system's CAs and further ones.
func roots(extra string) *x509.CertPool {
	pool, err := x509.SystemCertPool()
	if err != nil {
		pool = x509.NewCertPool() // a private CA works without a system store
	}
	pool.AppendCertsFromPEM([]byte(extra))
	return pool
}

// Bundle is a server certificate as an operator or a CA supplies it, in PEM.
type Bundle struct {
	Chain string // in any order; a root in it is trusted
	Key   string
	CA    string // trusted besides the system's CAs
}

// Verified is a server certificate that clients can verify, in DER.
type Verified struct {
	Leaf  *x509.Certificate
	Chain [][]byte // in the order in which TLS sends it
	Key   []byte   // PKCS #8
	Root  []byte
}

// Verify checks the key, the host name, the dates and the chain.
func (b Bundle) Verify(host string, now time.Time) (v Verified, err error) {
	certs, err := parse(b.Chain)
	if err != nil {
		return v, fmt.Errorf("invalid certificate: %w", err)
	}
	leaf, key, err := findLeaf(certs, b.Key)
	if err != nil {
		return v, err
	}
	if err := checkLeaf(leaf, now); err != nil {
		return v, err
	}
	if leaf.VerifyHostname(host) != nil {
		return v, fmt.Errorf("the certificate does not cover %s: its subject alternative names are %q", host, leaf.DNSNames)
	}
	if b.CA != "" {
		cas, err := parseCAs(b.CA)
		if err != nil {
			return v, err
		}
		certs = append(certs, cas...)
	}
	// Only a self-signed certificate can be a root: OpenSSL does not accept an intermediate as one by default.
	options := x509.VerifyOptions{Roots: roots(""), Intermediates: x509.NewCertPool(), CurrentTime: now}
	for _, cert := range certs {
		if bytes.Equal(cert.RawSubject, cert.RawIssuer) {
			options.Roots.AddCert(cert)
		} else {
			options.Intermediates.AddCert(cert)
		}
	}
	paths, err := leaf.Verify(options)
	if errors.As(err, new(x509.UnknownAuthorityError)) {
		return v, fmt.Errorf("the chain from %q does not lead to a trusted root: "+
			"include the intermediate certificates, and specify a private root with --ca-file", leaf.Issuer)
	}
	if err != nil {
		return v, fmt.Errorf("invalid certificate chain: %w", err)
	}
	// The longest path includes cross-signed certificates, which older clients need.
	path := slices.MaxFunc(paths, func(a, b []*x509.Certificate) int { return len(a) - len(b) })
	v = Verified{Leaf: leaf, Root: path[len(path)-1].Raw}
	for _, cert := range path[:max(1, len(path)-1)] {
		v.Chain = append(v.Chain, cert.Raw)
	}
	v.Key, err = x509.MarshalPKCS8PrivateKey(key)
	return v, err
}

// findLeaf returns the certificate that belongs to the key.
func findLeaf(certs []*x509.Certificate, key string) (*x509.Certificate, crypto.PrivateKey, error) {
	switch {
	case len(key) > MaxPEM || !strings.Contains(key, "PRIVATE KEY-"):
		return nil, nil, errors.New("no PEM private key found: specify its file with --key")
	case strings.Contains(key, "ENCRYPTED"):
		return nil, nil, errors.New("the private key is encrypted: decrypt it with `openssl pkey`")
	}
	for _, cert := range certs {
		if pair, err := tls.X509KeyPair([]byte(Encode(cert.Raw)), normalize(key)); err == nil {
			return cert, pair.PrivateKey, nil
		}
	}
	return nil, nil, errors.New("the private key does not match the certificate, or is damaged")
}

func checkLeaf(leaf *x509.Certificate, now time.Time) error {
	supported := false
	switch key := leaf.PublicKey.(type) {
	case *rsa.PublicKey:
		supported = key.N.BitLen() >= 2048 && key.N.BitLen() <= 8192
	case *ecdsa.PublicKey:
		supported = key.Params().BitSize == 256 || key.Params().BitSize == 384
	}
	switch {
	case !supported:
		return errors.New("browsers reject this key: use RSA with 2048 to 8192 bits, or ECDSA with P-256 or P-384")
	case now.Before(leaf.NotBefore):
		return fmt.Errorf("the certificate is not valid before %s", leaf.NotBefore.Format(time.RFC3339))
	case now.After(leaf.NotAfter):
		return fmt.Errorf("the certificate expired at %s", leaf.NotAfter.Format(time.RFC3339))
	}
	return nil
}
