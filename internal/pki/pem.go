package pki

import (
	"crypto/x509"
	"encoding/asn1"
	"encoding/pem"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

const (
	// MaxBundle is the size limit of a file with CAs, in bytes. It is often the system's bundle with a root appended.
	MaxBundle = 2 << 20
	// maxCleaned limits its certificates alone, which are replicated.
	maxCleaned = 512 << 10
)

var boundary = regexp.MustCompile(`-----(BEGIN|END) [A-Z0-9 ]+-----`)

// normalize repairs PEM that was indented, joined into one line, or copied out of a JSON string.
func normalize(text string) []byte {
	text = strings.NewReplacer("\r", "\n", `\r`, "\n", `\n`, "\n").Replace(text)
	var out []byte
	for line := range strings.Lines(boundary.ReplaceAllString(text, "\n$0\n")) {
		if line = strings.TrimSpace(line); line != "" {
			out = append(append(out, line...), '\n')
		}
	}
	return out
}

// errUnusable marks a well-formed certificate that cannot verify a TLS server.
var errUnusable = errors.New("a certificate is distrusted for TLS servers, or has a negative serial number")

// parse returns the certificates of a chain, and ignores other blocks.
func parse(text string) ([]*x509.Certificate, error) { return parsePEM(text, MaxPEM, false) }

// parseCAs omits unusable certificates, which systems' bundles contain.
func parseCAs(text string) ([]*x509.Certificate, error) {
	certs, err := parsePEM(text, MaxBundle, true)
	if err != nil {
		return nil, fmt.Errorf("invalid CA file: %w", err)
	}
	return certs, nil
}

func parsePEM(text string, limit int, omitUnusable bool) (certs []*x509.Certificate, err error) {
	if len(text) > limit {
		return nil, fmt.Errorf("larger than %d KiB", limit>>10)
	}
	blocks := 0
	for block, rest := pem.Decode(normalize(text)); block != nil; block, rest = pem.Decode(rest) {
		if block.Type == "PKCS7" {
			return nil, errors.New("it has a PKCS #7 block: convert it with `openssl pkcs7 -print_certs`")
		}
		if !strings.HasSuffix(block.Type, "CERTIFICATE") {
			continue
		}
		blocks++
		if cert, err := parseBlock(block.Bytes); err == nil {
			certs = append(certs, cert)
		} else if !omitUnusable || !errors.Is(err, errUnusable) {
			return nil, err
		}
	}
	switch {
	case 2*blocks < strings.Count(text, " CERTIFICATE-"):
		return nil, errors.New("a PEM block is damaged or truncated")
	case blocks == 0:
		return nil, errors.New("no PEM certificate found: convert DER with `openssl x509`, or PFX with `openssl pkcs12`")
	case len(certs) == 0:
		return nil, errUnusable
	}
	return certs, nil
}

// parseBlock also reads OpenSSL's TRUSTED CERTIFICATE, where trusted and rejected purposes may follow the certificate.
func parseBlock(der []byte) (*x509.Certificate, error) {
	var first asn1.RawValue
	var purposes struct {
		Trusted  []asn1.ObjectIdentifier `asn1:"optional"`
		Rejected []asn1.ObjectIdentifier `asn1:"optional,tag:0"`
	}
	rest, err := asn1.Unmarshal(der, &first)
	if len(rest) > 0 {
		_, err = asn1.Unmarshal(rest, &purposes)
	}
	if err != nil {
		return nil, errors.New("a certificate is damaged or truncated")
	}
	servers := func(id asn1.ObjectIdentifier) bool { // serverAuth or anyExtendedKeyUsage
		return id.String() == "1.3.6.1.5.5.7.3.1" || id.String() == "2.5.29.37.0"
	}
	cert, err := x509.ParseCertificate(first.FullBytes)
	if slices.ContainsFunc(purposes.Rejected, servers) || purposes.Trusted != nil && !slices.ContainsFunc(purposes.Trusted, servers) ||
		err != nil && strings.Contains(err.Error(), "negative serial") {
		return nil, errUnusable
	}
	return cert, err
}

// CleanCAs validates optional CAs and returns only their certificates, because a file may also contain a private key.
func CleanCAs(text string) (string, error) {
	if text == "" {
		return "", nil
	}
	certs, err := parseCAs(text)
	var cleaned strings.Builder
	for _, cert := range certs {
		cleaned.WriteString(Encode(cert.Raw))
	}
	if cleaned.Len() > maxCleaned {
		return "", fmt.Errorf("the CA file has more than %d KiB of certificates: keep only those you need", maxCleaned>>10)
	}
	return cleaned.String(), err
}

// AddCAs is AppendCertsFromPEM for a file as people have it. Like that, it skips what it cannot read.
func AddCAs(pool *x509.CertPool, text string) (added bool) {
	for block, rest := pem.Decode(normalize(text)); block != nil; block, rest = pem.Decode(rest) {
		if cert, err := parseBlock(block.Bytes); err == nil {
			pool.AddCert(cert)
			added = true
		}
	}
	return added
}
