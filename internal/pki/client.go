package pki

import (
	"crypto/tls"
	"errors"
	"net/http"
	"time"
)

const maxResponse = 1 << 20

// Client returns an HTTP client for a CA or an identity provider. It trusts the given CAs (PEM) besides the system's.
// Such servers supply further URLs, so it refuses plain HTTP, and it limits the time and size of responses.
func Client(cas string) *http.Client {
	return &http.Client{Timeout: 15 * time.Second, Transport: strictTransport{&http.Transport{
		Proxy: http.ProxyFromEnvironment, TLSClientConfig: &tls.Config{RootCAs: roots(cas)}, DisableKeepAlives: true,
	}}}
}

type strictTransport struct{ next http.RoundTripper }

// RoundTrip implements http.RoundTripper.
func (t strictTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	if req.URL.Scheme != "https" {
		if req.Body != nil {
			defer req.Body.Close()
		}
		return nil, errors.New("an https URL is required")
	}
	resp, err := t.next.RoundTrip(req)
	if err == nil {
		resp.Body = http.MaxBytesReader(nil, resp.Body, maxResponse)
	}
	return resp, err
}
