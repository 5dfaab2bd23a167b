// Package secretsmanager implements AWS Secrets Manager. Secrets are records of the control group, and their values are
// never stored in the clear.
package secretsmanager

import (
	"context"
	"net/http"

	"hive/awsd/api/secretsmanagerapi"
	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/awsd/protocol"
	"hive/fsm"
	"hive/internal/reconcile"
	"hive/service"
	"hive/service/secretsmanager/secretsfsm"
)

// Config has the dependencies of a Service.
type Config struct {
	service.Env
	// Authorize returns the denial of one of this service's operations, or nil.
	Authorize func(ctx context.Context, c *principal.Caller, operation string, in any) error
	// MayUseKey reports whether the service may use a KMS key on behalf of a caller.
	MayUseKey func(context.Context, *principal.Caller, principal.KeyUse) (bool, error)
	// MayPutPolicy reports whether the caller could replace the policy of a secret once it is stored as given.
	MayPutPolicy func(v *fsm.View, c *principal.Caller, x *secretsfsm.Secret) (bool, error)
}

// Service answers the operations of Secrets Manager.
type Service struct {
	cfg   Config
	steps *operation.Steps
}

// New returns a Service.
func New(cfg Config) *Service {
	return &Service{cfg, operation.NewSteps(cfg.Control, secretsmanagerapi.API().Service, refusals)}
}

// Definition declares the service to the node.
func (s *Service) Definition() service.Definition {
	return service.Definition{
		API: secretsmanagerapi.API(), Handlers: secretsmanagerapi.Bind(s), State: secretsfsm.Module, Permissions: permissions,
		Tags: service.TagSources{"secretsmanager": s}, Controllers: []reconcile.Loop{s.Controller()},
		Secrets: []string{"SecretString", "RotationToken"},
	}
}

var refusals = operation.Refusals{
	operation.On(fsm.ErrLimit, "", bad("LimitExceededException",
		"The account has reached its quota NAME of LIMIT. Delete secrets, or ask your operator for an increase.")),
	operation.On(fsm.ErrConflict, "", bad("ThrottlingException", "Rate exceeded")), // clients retry this code
}

func bad(code, format string, args ...any) *protocol.Error {
	return protocol.Errorf(http.StatusBadRequest, code, format, args...)
}

func invalid(format string, args ...any) error {
	return bad("InvalidParameterException", format, args...)
}

var (
	errNotFound = bad("ResourceNotFoundException", "Secrets Manager can't find the specified secret.")
	errDeleted  = bad("InvalidRequestException",
		"You can't perform this operation on the secret because it was marked for deletion.")
)

// supports refuses a request that sets other members than the named ones.
func (s *Service) supports(in any, members ...string) error {
	return operation.Constants{}.Supports(&s.steps.Service.Parameters, in, members...)
}

func (s *Service) now() int64 { return s.cfg.Clock().UnixMilli() }

// find returns a secret of the caller's account, even if it is scheduled for deletion.
func find(v *fsm.View, c *principal.Caller, id string) (secretsfsm.Secret, error) {
	x, ok := secretsfsm.FindSecret(v, fsm.AccountID(c.Account), id)
	if !ok {
		return x, errNotFound
	}
	return x, nil
}

// findActive is find for the operations that a scheduled deletion prevents.
func findActive(v *fsm.View, c *principal.Caller, id string) (secretsfsm.Secret, error) {
	x, err := find(v, c, id)
	if err == nil && x.Deletion != 0 {
		err = errDeleted
	}
	return x, err
}

func (s *Service) read(ctx context.Context, c *principal.Caller, id string) (x secretsfsm.Secret, err error) {
	err = s.steps.Read(ctx, func(v *fsm.View) error {
		x, err = find(v, c, id)
		return err
	})
	return x, err
}

// update changes a secret that is not scheduled for deletion, and returns it.
func (s *Service) update(
	ctx context.Context, c *principal.Caller, id string, change func(*fsm.Draft, *secretsfsm.Secret) error,
) (x secretsfsm.Secret, err error) {
	err = s.steps.Change(ctx, func(d *fsm.Draft) error {
		if x, err = findActive(d.View(), c, id); err != nil {
			return err
		}
		if err := change(d, &x); err != nil {
			return err
		}
		x.Changed = s.now()
		secretsfsm.Secrets.Save(d, x.Key(), x)
		return nil
	})
	return x, err
}

// updateValue is update for what only its owner may do to a managed secret.
func (s *Service) updateValue(
	ctx context.Context, c *principal.Caller, id string, change func(*fsm.Draft, *secretsfsm.Secret) error,
) (secretsfsm.Secret, error) {
	return s.update(ctx, c, id, func(d *fsm.Draft, x *secretsfsm.Secret) error {
		if x.Owner != "" {
			return errOwned
		}
		return change(d, x)
	})
}
