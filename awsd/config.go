package awsd

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"time"

	"hive/awsd/auth/principal"
	"hive/awsd/protocol"
	"hive/internal/metrics"
	"hive/internal/pagetoken"
	"hive/internal/seal"
	"hive/internal/trace"
)

// Service is an AWS service that this server answers: its API with its properties, the handlers of its operations, and functions
// of its implementation.
type Service struct {
	API      *protocol.API
	Handlers protocol.Handlers
	// Access returns the permissions that a request needs. The default is "service:Operation" on "*".
	Access func(c *principal.Caller, op string, input any) []protocol.Access
	// Region returns the region of a bucket, or "" if the bucket does not exist. It is nil for services without buckets.
	Region func(bucket string) string
	// AccessPoint returns the access point of S3 that a request names in the place of a bucket, or nil. It is nil for services without
	// buckets.
	AccessPoint func(name string) *principal.AccessPoint
	// CrossOrigin returns the headers by which a browser lets a page of another origin read an answer, or the error for a preflight
	// request. It is nil for services that no page may call.
	CrossOrigin func(protocol.CrossOrigin) (http.Header, error)
	// Website returns how the website of a bucket answers, or S3's error if the bucket has none. It is nil for services without buckets.
	Website func(bucket string) (*protocol.Website, error)
	// AccessLog is told of requests to buckets. It is nil for services without buckets.
	AccessLog protocol.AccessLog
	// Pages serves unsigned GET requests below /-/NAME/, where NAME is the signing name. It may be nil.
	Pages http.Handler
	// Control is S3 Control, a second API whose requests are signed for S3. Only S3 has it.
	Control *Service
	// Denied replaces the Authorizer's error for a call without permission. It may be nil.
	Denied func(ctx context.Context, c *principal.Caller, input any, denial *protocol.Error) error
}

// Keys looks up access keys.
type Keys interface {
	// Lookup returns the secret of an access key and its owner. token is the request's session token, or "". The client is told of
	// access.ErrNoSuchKey, access.ErrInactiveKey, access.ErrBadToken and access.ErrExpiredToken. Any other error is a server fault.
	Lookup(ctx context.Context, accessKeyID, token string) (secret string, caller principal.Caller, err error)
}

// Authorizer checks permissions.
type Authorizer interface {
	// Authorize returns nil, or a *protocol.Error with status 403 in the words of the called service.
	Authorize(ctx context.Context, service *protocol.Service, c *principal.Caller, need []protocol.Access) error
}

// Config holds the dependencies and settings of a Server. Region, Services, Keys and Authorizer are required.
type Config struct {
	Region     string
	Services   []Service
	Keys       Keys
	Authorizer Authorizer
	// AcceptUSEast1 reports whether S3 accepts signatures for us-east-1. Policies still see Region. It is optional.
	AcceptUSEast1 func() bool
	// Pages encrypts page tokens. By default the key lasts as long as the server, and other servers refuse its tokens.
	Pages pagetoken.Sealer
	// Limits returns the rate limit of an operation for each account. A rate of 0 means no limit. By default nothing is limited.
	Limits func(service, op string) (perSecond float64, burst int)
	// Audit is called before each call, which then runs with the returned context. The server calls end before it sends the answer.
	// end may wait until the call is recorded. Audit is optional.
	Audit func(context.Context, *protocol.Call) (_ context.Context, end func())
	// Issuers serves the public keys of identity tokens, unsigned, below idtoken.IssuerPath. It is optional.
	Issuers http.Handler
	// Ready returns an error while the server cannot answer requests. The server then refuses them at once and shows the error on its
	// health page. Ready is optional.
	Ready func() error
	// Metrics serves the node's metrics to whoever has the token. It is optional.
	Metrics http.Handler
	// Login serves `hive login`, unsigned, at /-/login and below. It is optional.
	Login http.Handler
	// HTTPSOnly reports whether plain HTTP is refused, except for health checks and inside VPCs. It is optional.
	HTTPSOnly func() bool
	// Answered is called for each request after its answer. It must return quickly and not keep the request. It is optional.
	Answered func(*metrics.Request)
	// Traces records where requests spend their time. It is optional.
	Traces *trace.Recorder
	// Used is called for each authenticated request with the service's signing name. It must return quickly.
	Used     func(c *principal.Caller, service string)
	Clock    func() time.Time // time.Now unless given
	Log      *slog.Logger     // access log and faults; slog.DiscardHandler unless given
	Rand     io.Reader        // of request ids; crypto/rand unless given
	Domains  func() []string  // a host below one of these names an S3 bucket: "s3.localhost"; the first that fits counts
	Progress time.Duration    // the longest that a client may keep us waiting; a minute unless given
	Drain    time.Duration    // how long Run waits for requests to end; 30 s unless given
}

// setDefaults sets the fields without a value.
func (c *Config) setDefaults() {
	if c.Domains == nil {
		c.Domains = func() []string { return nil }
	}
	if c.Audit == nil {
		c.Audit = func(ctx context.Context, _ *protocol.Call) (context.Context, func()) { return ctx, func() {} }
	}
	if c.Used == nil {
		c.Used = func(*principal.Caller, string) {}
	}
	if c.Ready == nil {
		c.Ready = func() error { return nil }
	}
	if c.Clock == nil {
		c.Clock = time.Now
	}
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}
	if c.Rand == nil {
		c.Rand = rand.Reader
	}
	if c.Pages == nil {
		c.Pages = ownSealer(rand.Reader)
	}
	if c.Progress == 0 {
		c.Progress = time.Minute
	}
	if c.Drain == 0 {
		c.Drain = 30 * time.Second
	}
}

// ownSealer returns a sealer with a new random key.
func ownSealer(random io.Reader) pagetoken.Sealer {
	key := make([]byte, seal.KeySize)
	_, err := io.ReadFull(random, key)
	box, err2 := seal.New(key, random)
	if err = errors.Join(err, err2); err != nil {
		panic(fmt.Sprintf("awsd: no key for page tokens: %v", err)) // nothing else could be random either
	}
	return box
}
