// Package rbin answers the operations of Recycle Bin, which are about retention rules. Rules are records. It never touches a retained resource:
// the state machine applies the rules when something is deleted (fsm/recyclebin.go), and EC2 lists, restores and expires what they keep.
package rbin

import (
	"context"
	"net/http"

	"hive/awsd/api/rbinapi"
	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/awsd/protocol"
	"hive/fsm"
	"hive/service"
)

// Service answers the operations: one method for each.
type Service struct {
	cfg   service.Env
	steps *operation.Steps
}

// New returns a Service.
func New(cfg service.Env) *Service {
	return &Service{cfg, operation.NewSteps(cfg.Control, rbinapi.API().Service, refusals)}
}

// Definition declares the service to the node.
func (s *Service) Definition() service.Definition {
	return service.Definition{
		API: rbinapi.API(), Handlers: rbinapi.Bind(s),
		Tags: service.TagSources{"rbin": s},
	}
}

var refusals = operation.Refusals{
	operation.On(fsm.ErrLimit, fsm.KindQuota, exceeded(
		"The account has reached the maximum number of retention rules: LIMIT. Contact your operator to request a"+
			" quota increase.")),
	operation.On(fsm.ErrConflict, "", protocol.Errorf(http.StatusInternalServerError, "InternalServerException",
		"The rules are being changed by other requests. Try again.")),
}

func invalid(format string, args ...any) *protocol.Error {
	return protocol.Errorf(http.StatusBadRequest, "ValidationException", format, args...)
}

func exceeded(format string, args ...any) *protocol.Error {
	return protocol.Errorf(http.StatusPaymentRequired, "ServiceQuotaExceededException", format, args...)
}

func conflict(format string, args ...any) *protocol.Error {
	return protocol.Errorf(http.StatusConflict, "ConflictException", format, args...)
}

// own returns the caller's rule with an identifier.
func own(v *fsm.View, c *principal.Caller, identifier string) (fsm.RetentionRule, error) {
	x, ok := fsm.RetentionRules.Get(v, fsm.RetentionRuleID(fsm.RetentionRulePrefix+identifier))
	if !ok || x.Account != fsm.AccountID(c.Account) {
		return fsm.RetentionRule{}, protocol.Errorf(http.StatusNotFound, "ResourceNotFoundException", "The retention rule %s does not exist.", identifier)
	}
	return x, nil
}

// read returns one of the caller's rules from the newest state.
func (s *Service) read(ctx context.Context, c *principal.Caller, identifier string) (x fsm.RetentionRule, err error) {
	err = s.steps.Read(ctx, func(v *fsm.View) (err error) {
		x, err = own(v, c, identifier)
		return err
	})
	return x, err
}

// change changes one of the caller's rules and returns it.
func (s *Service) change(ctx context.Context, c *principal.Caller, identifier string, change func(*fsm.Draft, *fsm.RetentionRule) error) (x fsm.RetentionRule, err error) {
	err = s.steps.Change(ctx, func(d *fsm.Draft) (err error) {
		if x, err = own(d.View(), c, identifier); err != nil {
			return err
		}
		if err := change(d, &x); err != nil {
			return err
		}
		fsm.RetentionRules.Save(d, x.ID, x)
		return nil
	})
	return x, err
}
