// Package iam answers the operations of IAM on accounts' users, groups, roles, policies, identity providers and credentials.
//
// It keeps no state of its own: it reads from and proposes to the control group. Secrets are stored encrypted, and only the
// operation that creates a secret returns it. Package access decides which requests are allowed. Package sts issues temporary
// credentials.
package iam

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"time"

	"hive/awsd/api/iamapi"
	"hive/awsd/auth/access"
	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/awsd/protocol"
	"hive/fsm"
	"hive/internal/budget"
	"hive/service/iam/draw"
)

// Config holds the dependencies of a Service.
type Config struct {
	Group  access.Group
	Sealer access.Sealer
	// Issuer returns the URL under which the accounts' identity token issuers are: https://HOST.
	Issuer func() string
	// Services has all services, for reports of the services that an entity can use.
	Services []*protocol.Service
	Clock    func() time.Time
	Rand     io.Reader
	Log      *slog.Logger
}

// Service answers the operations of IAM, each with the method of its name.
type Service struct {
	cfg   Config
	steps operation.Steps

	mu sync.Mutex // guards cfg.Rand, which need not be safe for concurrent use

	tries codeTries
	cores budget.Pool // for simulations
}

// New returns a Service.
func New(cfg Config) *Service {
	service := iamapi.API().Service
	cfg.Group = operation.InTime(cfg.Group, service.InDoubt)
	return &Service{cfg: cfg, steps: operation.Steps{Group: cfg.Group, Service: service, Refusal: func(err error) error { return refusal(err, "") }}}
}

// read runs fn on a View that contains every write that was acknowledged on any node.
func (s *Service) read(ctx context.Context, fn func(*fsm.View) error) error {
	return s.steps.Read(ctx, fn)
}

// propose proposes a change and converts a refusal to AWS's error. The name is that of the user concerned, "" for the root user.
func (s *Service) propose(ctx context.Context, c *principal.Caller, cmd fsm.Command, name string) error {
	if err := s.cfg.Group.Propose(ctx, cmd); err != nil {
		return refusal(err, name)
	}
	s.cfg.Log.InfoContext(ctx, "IAM changed", "change", fmt.Sprintf("%T", cmd), "account", c.Account, "user", name, "by", c.ARN)
	return nil
}

// newID returns an id: the prefix and n random characters of base32.
func (s *Service) newID(prefix string, n int) (string, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return draw.ID(s.cfg.Rand, prefix, n)
}

func (s *Service) newSecret() (string, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return draw.Secret(s.cfg.Rand)
}

func (s *Service) newUUID() (string, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return draw.UUID(s.cfg.Rand)
}

func text(s *string) string {
	if s == nil {
		return ""
	}
	return *s
}

// Limits of names and documents. Source: the IAM API reference.
const (
	maxNewUserName = 64
	maxUserName    = 128
	maxPolicyName  = 128
	maxDocument    = 131_072
)

// Lengths of the random part of ids, as in AWS.
const (
	entityIDLength = 17
	keyIDLength    = 16
)
