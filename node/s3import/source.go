package s3import

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"sync/atomic"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"

	"hive/internal/awscall"
	"hive/internal/pki"
	"hive/internal/textfile"
	"hive/s3/replicate"
)

// source reads a bucket of another S3 service. It sends only GET and HEAD, and follows no redirect. It does not use the
// SDK's client, which loses the order of versions and delete markers in a listing.
type source struct {
	replicate.Client
	reached    *atomic.Bool // a response has arrived, so a network error is worth retrying
	versioned  bool
	objectLock bool
}

const (
	stallTimeout = 2 * time.Minute
	maxDocument  = 32 << 20 // bytes
)

// impatientConn fails when the peer stalls. A time limit for whole requests would cut off large objects.
type impatientConn struct{ net.Conn }

func (c impatientConn) Read(p []byte) (int, error) {
	if err := c.SetReadDeadline(time.Now().Add(stallTimeout)); err != nil {
		return 0, err
	}
	return c.Conn.Read(p)
}

func newTransport(caFile string) (*http.Transport, error) {
	t := &http.Transport{
		Proxy:               http.ProxyFromEnvironment,
		DisableCompression:  true, // objects with Content-Encoding must stay as they are
		MaxIdleConnsPerHost: MaxParallel, IdleConnTimeout: 30 * time.Second, TLSHandshakeTimeout: 30 * time.Second,
		DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
			conn, err := (&net.Dialer{Timeout: 15 * time.Second}).DialContext(ctx, network, address)
			if err != nil {
				return nil, err
			}
			return impatientConn{conn}, nil
		},
	}
	if caFile == "" {
		return t, nil
	}
	pem, err := textfile.Read(caFile)
	if err != nil {
		return nil, fmt.Errorf("the source's CA certificate: %w", err)
	}
	t.TLSClientConfig = &tls.Config{RootCAs: x509.NewCertPool(), MinVersion: tls.VersionTLS12}
	if !pki.AddCAs(t.TLSClientConfig.RootCAs, string(pem)) {
		return nil, fmt.Errorf("%s contains no PEM certificate", caFile)
	}
	return t, nil
}

func newSource(cfg awscall.Config, transport http.RoundTripper) (source, error) {
	u, err := url.Parse(strings.TrimSuffix(cfg.Endpoint, "/"))
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || u.String() != u.Scheme+"://"+u.Host {
		return source{}, errors.New("invalid source URL: expected https://HOST[:PORT] without a bucket or credentials")
	}
	return source{reached: new(atomic.Bool), Client: replicate.Client{
		HTTP: transport, Endpoint: u.String(), Region: cmp.Or(cfg.Region, "us-east-1"), Clock: time.Now,
		Keys: aws.Credentials{AccessKeyID: cfg.AccessKey, SecretAccessKey: cfg.SecretKey, SessionToken: cfg.Token},
	}}, nil
}

// sourceError is an error response of the source.
type sourceError struct {
	Code, Message, Region string
	status                int
}

func (e *sourceError) Error() string {
	text := strings.TrimSpace(fmt.Sprintf("the source returned %d %s: %s", e.status, e.Code, e.Message))
	if e.Code == "InvalidAccessKeyId" || e.Code == "SignatureDoesNotMatch" {
		text += " (check the source's access key and secret key)"
	}
	return strings.TrimSuffix(text, ":")
}

func (e *sourceError) severity() severity {
	switch e.Code {
	case "InvalidAccessKeyId", "ExpiredToken", "RequestTimeTooSkewed", "NoSuchBucket":
		return fatal
	}
	if (&replicate.Refusal{Status: e.status, Code: e.Code}).Passing() {
		return transient
	}
	return failed
}

func hasStatus(err error, status int) bool {
	e, ok := errors.AsType[*sourceError](err)
	return ok && e.status == status && e.Code != "NoSuchBucket"
}

// absent reports whether the source has no such configuration, or lacks the feature.
func absent(err error) bool {
	return hasStatus(err, http.StatusNotFound) || hasStatus(err, http.StatusNotImplemented) ||
		hasStatus(err, http.StatusMethodNotAllowed)
}

func (s *source) networkError(err error) error {
	if _, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return &problem{fatal, fmt.Sprintf("cannot verify the source's certificate: %v: "+
			"check the host name, or specify its CA with --source-ca", err)}
	}
	p := &problem{fatal, fmt.Sprintf("cannot reach the source %s: %v", s.Endpoint, err)}
	if s.reached.Load() {
		p.Severity = offline
	}
	return p
}

// send returns a successful response, whose body the caller closes.
func (s *source) send(ctx context.Context, method, key string, q url.Values, h http.Header) (*http.Response, error) {
	req, err := s.NewRequest(ctx, method, key, q, h)
	if err != nil {
		return nil, err
	}
	resp, err := s.HTTP.RoundTrip(req)
	if err != nil {
		return nil, s.networkError(err)
	}
	if s.reached.Store(true); resp.StatusCode/100 == 2 {
		return resp, nil
	}
	defer resp.Body.Close()
	e := &sourceError{status: resp.StatusCode, Region: resp.Header.Get("X-Amz-Bucket-Region")}
	if xml.NewDecoder(io.LimitReader(resp.Body, 64<<10)).Decode(e) != nil || e.Code == "" {
		e.Code = http.StatusText(e.status)
	}
	return nil, e
}

func (s *source) head(ctx context.Context, key string, q url.Values) (*http.Response, error) {
	resp, err := s.send(ctx, http.MethodHead, key, q, nil)
	if err != nil {
		return nil, err
	}
	return resp, resp.Body.Close()
}

func (s *source) document(ctx context.Context, key string, q url.Values) ([]byte, error) {
	resp, err := s.send(ctx, http.MethodGet, key, q, nil)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxDocument+1))
	if err != nil {
		return nil, s.networkError(err)
	}
	if len(body) > maxDocument {
		return nil, fmt.Errorf("the source returned a document of more than %d MiB", maxDocument>>20)
	}
	return body, nil
}

func (s *source) decode(ctx context.Context, key string, q url.Values, into any) error {
	body, err := s.document(ctx, key, q)
	if err != nil {
		return err
	}
	if err := xml.Unmarshal(body, into); err != nil {
		return fmt.Errorf("the source did not return a valid S3 response: check the URL and its port: %w", err)
	}
	return nil
}

// locate runs the first request to a bucket or the service, and adopts the region that an error names.
func (s *source) locate(ctx context.Context, try func() error) error {
	err := retry(ctx, try)
	if e, ok := errors.AsType[*sourceError](err); ok && e.Region != "" && e.Region != s.Region {
		s.Region, s.Endpoint = e.Region, regionalEndpoint(s.Endpoint, e.Region)
		return retry(ctx, try)
	}
	return err
}

var (
	awsEndpoint = regexp.MustCompile(`^(https?://s3(?:-fips)?(?:\.dualstack)?)(?:[.-][a-z0-9-]+)?(\.amazonaws\.com(?:\.cn)?)$`)
	regionName  = regexp.MustCompile(`^[a-z0-9-]+$`)
)

// regionalEndpoint returns AWS's endpoint for a region. Other services have one for all, as far as is known.
func regionalEndpoint(endpoint, region string) string {
	if m := awsEndpoint.FindStringSubmatch(endpoint); m != nil && regionName.MatchString(region) {
		return m[1] + "." + region + m[2]
	}
	return endpoint
}
