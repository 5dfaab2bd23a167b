// Package elb answers the operations of Elastic Load Balancing, version 2. It validates and records the desired state,
// and moves no packet: the nodes forward traffic and check targets by the same records.
package elb

import (
	"context"
	"encoding/hex"
	"fmt"
	"io"
	"net/http"

	"hive/awsd/api/elbapi"
	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/awsd/protocol"
	"hive/fsm"
	"hive/internal/reconcile"
	"hive/service"
	"hive/service/elb/telemetry"
)

// Network makes interfaces in the subnets of an account.
type Network interface {
	// PutManaged creates or updates interfaces within a decision. See network.Service.PutManaged.
	PutManaged(d *fsm.Draft, c *principal.Caller, nics []fsm.Interface, allocations []string) error
}

// Config has the dependencies of a Service.
type Config struct {
	service.Env
	Network Network
	PutLog  telemetry.PutFunc
	S3      service.Client // reads the files of trust stores
}

// Service answers the operations: one method for each.
type Service struct {
	cfg   Config
	steps *operation.Steps
}

// New returns a Service.
func New(cfg Config) *Service {
	return &Service{cfg, operation.NewSteps(cfg.Control, elbapi.API().Service, refusals)}
}

// Definition declares the service to the node.
func (s *Service) Definition() service.Definition {
	return service.Definition{
		API: elbapi.API(), Handlers: elbapi.Bind(s), Permissions: permissions,
		Tags: service.TagSources{"elasticloadbalancing": s}, Controllers: []reconcile.Loop{s.Controller()},
	}
}

var errTooManyBalancers = bad("TooManyLoadBalancers",
	"The maximum number of load balancers has been reached: LIMIT. Contact your operator to request a quota increase.")

var refusals = operation.Refusals{
	operation.On(fsm.ErrLimit, fsm.QuotaALBs, errTooManyBalancers),
	operation.On(fsm.ErrLimit, fsm.QuotaNLBs, errTooManyBalancers),
	operation.On(fsm.ErrLimit, fsm.TargetGroups.Is.Quota, bad("TooManyTargetGroups",
		"The maximum number of target groups has been reached: LIMIT. Contact your operator to request a quota "+
			"increase.")),
	operation.On(fsm.ErrLimit, fsm.TrustStores.Is.Quota, bad("TooManyTrustStores",
		"The maximum number of trust stores has been reached: LIMIT. Contact your operator to request a quota increase.")),
	operation.On(fsm.ErrConflict, "", protocol.Errorf(http.StatusServiceUnavailable, "ServiceUnavailable",
		"The resource is being changed by other requests. Try again.")),
	operation.On(fsm.ErrInvalid, fsm.KindCommand, invalid("The request is too large. Specify fewer resources.")),
}

func bad(code, format string, args ...any) *protocol.Error {
	return protocol.Errorf(http.StatusBadRequest, code, format, args...)
}

func invalid(format string, args ...any) *protocol.Error {
	return bad("ValidationError", format, args...)
}

// unsuitable refuses a configuration that this region does not have, or that does not fit together.
func unsuitable(format string, args ...any) *protocol.Error {
	return bad("InvalidConfigurationRequest", format, args...)
}

// proxyLevel is the cluster level from which all nodes have the proxy. Propose refuses new fields below it, but not new
// values of old fields.
const proxyLevel = 3

func errUpgrading() error {
	return protocol.Errorf(http.StatusServiceUnavailable, "ServiceUnavailable",
		"TLS and Proxy Protocol require all nodes to be upgraded. Try again after the upgrade.")
}

func account(c *principal.Caller) fsm.AccountID { return fsm.AccountID(c.Account) }

// newID draws the 16 hex digits of an ARN.
func (s *Service) newID() (string, error) {
	var b [8]byte
	if _, err := io.ReadFull(s.cfg.Rand, b[:]); err != nil {
		return "", fmt.Errorf("generate an ID: %w", err)
	}
	return hex.EncodeToString(b[:]), nil
}

// read lets look read the newest state.
func (s *Service) read(ctx context.Context, look func(*fsm.Draft) error) error {
	return s.steps.Read(ctx, func(v *fsm.View) error { return look(fsm.NewDraft(v)) })
}

// supports refuses a request that sets a member besides the named ones.
func (s *Service) supports(always operation.Constants, in any, members ...string) error {
	return always.Supports(&s.steps.Service.Parameters, in, members...)
}
