// Package elb answers the operations of Elastic Load Balancing, version 2, for network load balancers. It keeps what is wanted as records, and
// moves no packet: the nodes send connections to targets and examine their health by the same records.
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
	"hive/service"
)

// Network makes interfaces in the subnets of an account.
type Network interface {
	// AddManaged adds interfaces to a decision. They are given with subnet, manager, description and security groups, and with an address if they need
	// a certain one. With allocations each gets a public address: that of its allocation, or a free one where the allocation is "".
	AddManaged(d *fsm.Draft, c *principal.Caller, nics []fsm.Interface, allocations []string) error
}

// Config has the dependencies of a Service.
type Config struct {
	service.Env
	Network Network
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

var refusals = operation.Refusals{
	operation.On(fsm.ErrLimit, fsm.LoadBalancers.Is.Quota, bad("TooManyLoadBalancers",
		"The maximum number of load balancers has been reached: LIMIT. Contact your operator to request a quota "+
			"increase.")),
	operation.On(fsm.ErrLimit, fsm.TargetGroups.Is.Quota, bad("TooManyTargetGroups",
		"The maximum number of target groups has been reached: LIMIT. Contact your operator to request a quota "+
			"increase.")),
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
