// Package login is the workstation's side of `hive login`: it verifies a cluster and obtains credentials from it. It
// sends no secret to a server that it has not verified.
package login

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"hive/internal/pki"
)

// InfoPath is where the API serves Info, without authentication.
const InfoPath = "/-/login"

// Info is what a client needs to know about a cluster.
type Info struct {
	Region string    `json:"region"`
	CA     string    `json:"ca"` // PEM: the CAs of all certificates that the cluster serves, its own first
	SSO    *Provider `json:"sso,omitempty"`
}

const (
	requestTimeout = 30 * time.Second
	maxResponse    = 1 << 20
)

// ParseEndpoint normalizes the URL of an API. A bare host gets https and the default port.
func ParseEndpoint(text, defaultPort string) (string, error) {
	bare := !strings.Contains(text, "://")
	if bare {
		text = "https://" + text
	}
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "https" || u.Hostname() == "" || u.User != nil || u.RequestURI() != "/" {
		return "", fmt.Errorf("invalid endpoint %q: expected an https URL such as https://cloud.example.com:%s",
			text, defaultPort)
	}
	if bare {
		u.Host = net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), defaultPort))
	}
	return "https://" + strings.ToLower(u.Host), nil
}

// trusting returns a TLS configuration that trusts only the CAs in a PEM bundle.
func trusting(bundle string) *tls.Config {
	roots := x509.NewCertPool()
	pki.AddCAs(roots, bundle)
	return &tls.Config{RootCAs: roots}
}

func httpClient(config *tls.Config) *http.Client {
	return &http.Client{
		Timeout:       requestTimeout,
		Transport:     &http.Transport{Proxy: http.ProxyFromEnvironment, TLSClientConfig: config, DisableKeepAlives: true},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
}

func fetchInfo(ctx context.Context, endpoint string, config *tls.Config) (info Info, err error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, endpoint+InfoPath, http.NoBody)
	if err != nil {
		return info, err
	}
	resp, err := httpClient(config).Do(req)
	if err != nil {
		return info, fmt.Errorf("cannot connect to the cluster: %w", err)
	}
	defer resp.Body.Close()
	if resp.StatusCode >= http.StatusInternalServerError {
		return info, fmt.Errorf("%s is unavailable (%s): try again shortly", endpoint, resp.Status)
	}
	err = json.NewDecoder(io.LimitReader(resp.Body, maxResponse)).Decode(&info)
	if err != nil || info.Region == "" || len(certificates(info.CA)) == 0 {
		return info, fmt.Errorf("%s is not the API of Hive 0.3 or later (%s): check the host and port", endpoint, resp.Status)
	}
	return info, nil
}
