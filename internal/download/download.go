// Package download fetches files over HTTP and HTTPS, resumes interrupted transfers and verifies checksums. It uses
// the host's trusted CAs and proxy settings. It does not restrict destinations, so it must never get a tenant's URL.
package download

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"time"
)

var (
	// ErrChecksum means that the content differs from what its publisher announced.
	ErrChecksum = errors.New("checksum mismatch: the file is damaged or has changed")

	errStalled = errors.New("the server stopped responding")
)

const (
	stallTimeout = 30 * time.Second
	maxRedirects = 10
)

// Bytes returns a small file of at most limit bytes.
func Bytes(ctx context.Context, source string, limit int64) ([]byte, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, stallTimeout, errStalled)
	defer cancel()
	resp, err := get(ctx, source, http.Header{}, false)
	if err != nil {
		return nil, explain(source, err)
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return nil, explain(source, statusError(resp))
	}
	body, err := io.ReadAll(io.LimitReader(resp.Body, limit+1))
	if err == nil && int64(len(body)) > limit {
		err = fmt.Errorf("the file is larger than %d bytes", limit)
	}
	return body, explain(source, err)
}

// get sends a request. Only content that the caller verifies may be redirected from HTTPS to HTTP.
func get(ctx context.Context, source string, header http.Header, verified bool) (*http.Response, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, source, http.NoBody)
	if err != nil {
		return nil, err
	}
	req.Header = header
	client := http.Client{
		// Checksums and offsets refer to the stored bytes, even if the server labels a .gz file as encoded.
		Transport: &http.Transport{Proxy: http.ProxyFromEnvironment, DisableCompression: true, DisableKeepAlives: true},
		CheckRedirect: func(next *http.Request, via []*http.Request) error {
			switch {
			case len(via) > maxRedirects:
				return errors.New("too many redirects")
			case !verified && req.URL.Scheme == "https" && next.URL.Scheme != "https":
				return errors.New("refusing a redirect from HTTPS to HTTP")
			}
			return nil
		},
	}
	return client.Do(req)
}

func statusError(resp *http.Response) error {
	return fmt.Errorf("the server returned %d %s", resp.StatusCode, http.StatusText(resp.StatusCode))
}

// explain names the source in an error, without the password or signature that its URL may contain.
func explain(source string, err error) error {
	if err == nil {
		return nil
	}
	if wrapped, ok := errors.AsType[*url.Error](err); ok {
		err = wrapped.Err
	}
	if _, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		err = fmt.Errorf("%w (check the server's name and this host's clock, or add the CA to its trust store)", err)
	}
	u, invalid := url.Parse(source)
	if invalid != nil {
		return fmt.Errorf("invalid URL: %w", err)
	}
	return fmt.Errorf("cannot download %s://%s%s: %w", u.Scheme, u.Host, u.Path, err)
}
