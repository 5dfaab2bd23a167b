// Package awscall configures the AWS SDK's clients for the commands of `hive`. It never uses the SDK's default chain,
// so a command reaches no metadata service and no endpoint but the given one.
package awscall

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/aws/ratelimit"
	"github.com/aws/aws-sdk-go-v2/aws/retry"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/credentials/processcreds"
	"github.com/aws/smithy-go"
	"github.com/aws/smithy-go/middleware"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"hive/internal/pki"
	"hive/internal/textfile"
)

// Config describes the endpoint and the credentials. Either Socket is set, or Endpoint, Region and the keys are.
type Config struct {
	Endpoint  string // "https://10.0.0.1:9999"
	Region    string
	AccessKey string
	SecretKey string
	Token     string // session token
	Process   string // a profile's credential_process, which is used if there is no AccessKey
	CAFile    string // PEM; "" means the host's trusted CAs
	Socket    string // of a node's daemon; requests are unsigned and have the root user's rights
	// SocketPath selects whose root user that is. The default, "/aws", is the first account's.
	SocketPath string
}

// Error is an answer with an error status.
type Error struct {
	Status  int
	Code    string
	Message string
}

func (e *Error) Error() string { return fmt.Sprintf("%s (%s)", e.Message, e.Code) }

// Ignore returns nil if err is an Error with the code, and otherwise err.
func Ignore(err error, code string) error {
	if e, ok := errors.AsType[*Error](err); ok && e.Code == code {
		return nil
	}
	return err
}

// Client is the connection that the SDK's clients share. It is safe for concurrent use.
type Client struct {
	// Explain may rewrite the error of a failed operation. Set it before the first call.
	Explain func(error) error

	cfg       Config
	transport *http.Transport
	reached   atomic.Bool // a response has arrived, so a refused connection means that the node is restarting
}

const maxResponse = 16 << 20 // bytes

// New returns a Client.
func New(cfg Config) (*Client, error) {
	transport := &http.Transport{MaxIdleConnsPerHost: 32, ForceAttemptHTTP2: false}
	if cfg.Socket != "" {
		transport.DialContext = func(ctx context.Context, _, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "unix", cfg.Socket)
		}
		cfg.Endpoint, cfg.Region = "http://node"+cmp.Or(cfg.SocketPath, "/aws"), "local" // the SDK requires a region
	}
	if u, err := url.Parse(cfg.Endpoint); err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" {
		return nil, fmt.Errorf("the endpoint %q is not an http or https URL", cfg.Endpoint)
	}
	if cfg.CAFile != "" {
		pem, err := textfile.Read(cfg.CAFile)
		if err != nil {
			return nil, fmt.Errorf("CA bundle: %w", err)
		}
		roots := x509.NewCertPool()
		if !pki.AddCAs(roots, string(pem)) {
			return nil, fmt.Errorf("CA bundle %s contains no certificate", cfg.CAFile)
		}
		transport.TLSClientConfig = &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12}
	}
	cfg.Endpoint = strings.TrimSuffix(cfg.Endpoint, "/")
	return &Client{cfg: cfg, transport: transport, Explain: func(err error) error { return err }}, nil
}

// For returns the SDK's configuration for the service with a signing name.
func (c *Client) For(service string) aws.Config {
	cfg := aws.Config{
		BaseEndpoint: &c.cfg.Endpoint, Region: c.cfg.Region, HTTPClient: c.HTTP(time.Minute), Retryer: c.retryer,
		Credentials: credentials.NewStaticCredentialsProvider(c.cfg.AccessKey, c.cfg.SecretKey, c.cfg.Token),
	}
	if c.cfg.AccessKey == "" && c.cfg.Process != "" {
		cfg.Credentials = aws.NewCredentialsCache(processcreds.NewProvider(c.cfg.Process),
			func(o *aws.CredentialsCacheOptions) { o.ExpiryWindow = time.Minute })
	}
	if c.cfg.Socket != "" {
		cfg.BaseEndpoint, cfg.Credentials = new(c.cfg.Endpoint+"/"+service+"/"), aws.AnonymousCredentials{}
	}
	cfg.APIOptions = append(cfg.APIOptions, func(s *middleware.Stack) error {
		return s.Initialize.Add(middleware.InitializeMiddlewareFunc("hive", c.call), middleware.Before)
	})
	return cfg
}

// call runs an operation and shortens its error for the terminal.
func (c *Client) call(ctx context.Context, in middleware.InitializeInput, next middleware.InitializeHandler,
) (middleware.InitializeOutput, middleware.Metadata, error) {
	out, metadata, err := next.HandleInitialize(smithyhttp.DisableEndpointHostPrefix(ctx, true), in)
	if err != nil {
		err = c.Explain(cause(err))
	}
	return out, metadata, err
}

// cause returns the *Error or the network error inside the SDK's wrappers.
func cause(err error) error {
	if send, ok := errors.AsType[*smithyhttp.RequestSendError](err); ok {
		return send.Err
	}
	response, ok := errors.AsType[*smithyhttp.ResponseError](err)
	if !ok || response.HTTPStatusCode() < 300 {
		return err
	}
	if api, ok := errors.AsType[smithy.APIError](err); ok && api.ErrorCode() != "UnknownError" {
		return &Error{response.HTTPStatusCode(), api.ErrorCode(), api.ErrorMessage()}
	}
	return &Error{response.HTTPStatusCode(), response.Response.Status, "the request was refused"}
}

// HTTP returns an HTTP client with a timeout for each attempt. It buffers responses, so that the SDK also retries an
// interrupted download.
func (c *Client) HTTP(timeout time.Duration) aws.HTTPClient {
	return smithyhttp.ClientDoFunc(func(req *http.Request) (*http.Response, error) {
		resp, err := (&http.Client{Transport: c.transport, Timeout: timeout}).Do(req)
		if err != nil {
			return nil, err
		}
		defer resp.Body.Close()
		c.reached.Store(true)
		body, err := io.ReadAll(io.LimitReader(resp.Body, maxResponse))
		if err != nil {
			return nil, err
		}
		var admin struct{ Error string } // the admin socket's own format
		if resp.StatusCode >= 400 && json.Unmarshal(body, &admin) == nil && admin.Error != "" {
			return nil, &Error{resp.StatusCode, resp.Status, admin.Error}
		}
		resp.Body = io.NopCloser(bytes.NewReader(body))
		return resp, nil
	})
}

// retryer outlasts the restart of a node. Every operation that the commands call is safe to repeat.
func (c *Client) retryer() aws.Retryer {
	return retry.NewStandard(func(o *retry.StandardOptions) {
		o.MaxAttempts, o.RateLimiter = 10, ratelimit.None
		o.Backoff = retry.BackoffDelayerFunc(func(attempt int, _ error) (time.Duration, error) {
			return min(100*time.Millisecond<<attempt, 5*time.Second), nil
		})
		o.Retryables = []retry.IsErrorRetryable{retry.NoRetryCanceledError{}, retry.IsErrorRetryableFunc(
			func(err error) aws.Ternary { return aws.BoolTernary(c.retryable(err)) })}
	})
}

func (c *Client) retryable(err error) bool {
	if e, ok := errors.AsType[*Error](cause(err)); ok {
		return e.Status >= 500 && e.Status != http.StatusNotImplemented || e.Status == http.StatusTooManyRequests
	}
	if !errors.As(err, new(*smithyhttp.RequestSendError)) || errors.As(err, new(x509.UnknownAuthorityError)) {
		return false
	}
	dns, ok := errors.AsType[*net.DNSError](err)
	absent := ok && dns.IsNotFound || errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, syscall.ENOENT)
	return c.reached.Load() || !absent
}
