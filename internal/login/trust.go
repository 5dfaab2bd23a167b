package login

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"hive/internal/pki"
)

// Trust says how to verify a cluster.
type Trust struct {
	// Fingerprint identifies the cluster's CA. If it is set, nothing else can vouch for the cluster.
	Fingerprint string
	// Known has CAs, in PEM, that the user already trusts besides the system's.
	Known string
	// Confirm asks the user about an unknown CA.
	Confirm func(fingerprint string) error
}

// Cluster is a verified cluster.
type Cluster struct {
	Info
	Endpoint string
	// Bundle has the cluster's CAs and the system's, in PEM. With the latter, a profile keeps working when the operator
	// installs a certificate from a public or company CA.
	Bundle string
}

// Verify connects to an endpoint and verifies its identity.
func Verify(ctx context.Context, endpoint string, trust Trust) (Cluster, error) {
	system := systemRoots()
	info, err := trust.fetch(ctx, endpoint, system)
	if err != nil {
		return Cluster{}, err
	}
	c := Cluster{Info: info, Endpoint: endpoint, Bundle: info.CA + "\n" + system}
	_, err = fetchInfo(ctx, endpoint, trusting(c.Bundle)) // as the profile's users will connect
	if unknownCA(err) && trust.Known != "" {              // a load balancer terminates TLS
		c.Bundle = trust.Known
		_, err = fetchInfo(ctx, endpoint, trusting(c.Bundle))
	}
	return c, err
}

func unknownCA(err error) bool { return errors.As(err, new(x509.UnknownAuthorityError)) }

// fetch returns the Info from a connection that t vouches for.
func (t Trust) fetch(ctx context.Context, endpoint, system string) (Info, error) {
	if t.Fingerprint == "" {
		if info, err := fetchVerified(ctx, endpoint, t.Known+"\n"+system); !unknownCA(err) {
			return info, err
		}
	}
	// This response only supplies candidates. Everything is fetched again under the CA that the user identifies.
	offer, err := fetchInfo(ctx, endpoint, &tls.Config{InsecureSkipVerify: true})
	if err != nil {
		return Info{}, err
	}
	candidates := certificates(offer.CA)
	if t.Fingerprint == "" {
		t.Fingerprint = pki.Fingerprint(candidates[0].Bytes)
		if err := t.Confirm(t.Fingerprint); err != nil {
			return Info{}, err
		}
	}
	i := slices.IndexFunc(candidates, func(b *pem.Block) bool { return pki.Fingerprint(b.Bytes) == t.Fingerprint })
	if i < 0 {
		return Info{}, fmt.Errorf("the CA of %s does not match the fingerprint: "+
			"check the URL, and compare the fingerprint with `hive certificate show` on a node", endpoint)
	}
	return fetchVerified(ctx, endpoint, string(pem.EncodeToMemory(candidates[i])))
}

// fetchVerified fetches the Info under the given CAs. If the cluster's name has a certificate from another CA, it asks
// for the node's own certificate, which every node serves for the name localhost.
func fetchVerified(ctx context.Context, endpoint, bundle string) (Info, error) {
	info, err := fetchInfo(ctx, endpoint, trusting(bundle))
	if unknownCA(err) {
		config := trusting(clusterCAs(bundle))
		config.ServerName = "localhost"
		if info, err := fetchInfo(ctx, endpoint, config); err == nil {
			return info, nil
		}
	}
	return info, err
}

// clusterCAs keeps the CAs of Hive clusters. Other CAs may have certified localhost for anybody.
func clusterCAs(bundle string) (kept string) {
	for _, block := range certificates(bundle) {
		ca, err := x509.ParseCertificate(block.Bytes)
		if err == nil && strings.HasPrefix(ca.Subject.CommonName, "Hive cluster ") {
			kept += string(pem.EncodeToMemory(block))
		}
	}
	return kept
}

func certificates(bundle string) (blocks []*pem.Block) {
	for block, rest := pem.Decode([]byte(bundle)); block != nil; block, rest = pem.Decode(rest) {
		if block.Type == "CERTIFICATE" {
			blocks = append(blocks, block)
		}
	}
	return blocks
}

// ParseFingerprint normalizes a fingerprint. It also accepts OpenSSL's upper case and colons.
func ParseFingerprint(text string) (string, error) {
	digits := strings.ReplaceAll(strings.TrimPrefix(strings.ToLower(strings.TrimSpace(text)), "sha256:"), ":", "")
	if sum, err := hex.DecodeString(digits); err != nil || len(sum) != sha256.Size {
		return "", fmt.Errorf("invalid fingerprint %q: expected sha256: and 64 hexadecimal digits", text)
	}
	return "sha256:" + digits, nil
}

// systemRoots returns the host's trusted CAs in PEM, which crypto/x509 does not export. A host may have none.
func systemRoots() string {
	for _, path := range []string{
		os.Getenv("SSL_CERT_FILE"), "/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt",
		"/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem", "/etc/ssl/ca-bundle.pem", "/etc/ssl/cert.pem",
	} {
		if content, err := os.ReadFile(path); err == nil {
			return string(content)
		}
	}
	return ""
}
