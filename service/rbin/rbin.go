// Package rbin answers the operations of Recycle Bin, which are about retention rules. Rules are records. It never touches a retained resource:
// the state machine applies the rules when something is deleted (fsm/recyclebin.go), and EC2 lists, restores and expires what they keep.
package rbin

import (
	"context"
	"errors"
	"fmt"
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
	return &Service{cfg, operation.NewSteps(cfg.Control, rbinapi.API().Service, refusal)}
}

// refusal puts a refusal of the state machine into the words of Recycle Bin.
func refusal(err error) error {
	var refused *fsm.Error
	switch {
	case !errors.As(err, &refused):
		return err
	case errors.Is(err, fsm.ErrLimit) && refused.Kind == fsm.KindQuota:
		return exceeded("The account has reached the maximum number of retention rules: %d. Contact your operator to request a quota increase.", refused.Limit)
	case errors.Is(err, fsm.ErrConflict):
		return protocol.Errorf(http.StatusInternalServerError, "InternalServerException", "The rules are being changed by other requests. Try again.")
	}
	return fmt.Errorf("no Recycle Bin error code for: %w", err)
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

// decide lets choose decide on the newest state, and records what it has decided.
func (s *Service) decide(ctx context.Context, choose func(*fsm.Draft) error) error {
	return s.steps.Decide(ctx, func(v *fsm.View) (fsm.Command, error) {
		d := fsm.NewDraft(v)
		err := choose(d)
		return d.Command(), err
	})
}

// change changes one of the caller's rules and returns it.
func (s *Service) change(ctx context.Context, c *principal.Caller, identifier string, change func(*fsm.Draft, *fsm.RetentionRule) error) (x fsm.RetentionRule, err error) {
	err = s.decide(ctx, func(d *fsm.Draft) (err error) {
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
