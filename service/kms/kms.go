// Package kms implements the Key Management Service: keys, their aliases, policies and grants, and the cryptographic
// operations. It never returns or logs the secret material of a key, and leaves authorization to package access.
package kms

import (
	"context"
	"fmt"
	"net/http"
	"runtime"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"

	"hive/awsd/api/kmsapi"
	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/awsd/protocol"
	"hive/fsm"
	"hive/internal/reconcile"
	"hive/service"
)

// Config is what a Service needs.
type Config struct {
	service.Env
	// ReadPolicy parses and checks the policy of a key. Errors are *policy.MalformedError.
	ReadPolicy func(v *fsm.View, text string) ([]fsm.Trusted, error)
	// MayPutPolicy tells whether the caller could replace the policy of a key, once the key is stored as given.
	MayPutPolicy func(v *fsm.View, c *principal.Caller, x *fsm.CustomerKey) (bool, error)
}

// Service answers the operations: one method for each.
type Service struct {
	cfg   Config
	steps *operation.Steps
	// generating limits how many key pairs are generated at once, because an RSA key can take seconds of CPU time.
	generating chan struct{}
}

// New returns a Service.
func New(cfg Config) *Service {
	return &Service{
		cfg: cfg, steps: operation.NewSteps(cfg.Control, kmsapi.API().Service, refusals),
		generating: make(chan struct{}, max(1, runtime.GOMAXPROCS(0)/4)),
	}
}

// Definition declares the service to the node.
func (s *Service) Definition() service.Definition {
	return service.Definition{
		API: kmsapi.API(), Handlers: kmsapi.Bind(s),
		Tags: service.TagSources{"kms": s}, Controllers: []reconcile.Loop{s.Controller()},
		Growth: service.NoGrowth("Encrypt", "Decrypt", "ReEncrypt", "Generate", "Derive", "Sign", "Verify", "Schedule", "EnableKey"),
	}
}

var refusals = operation.Refusals{
	operation.On(fsm.ErrLimit, fsm.KindQuota, bad("LimitExceededException",
		"You have exceeded the number of keys for this account: LIMIT. Contact your operator to request a quota "+
			"increase.")),
	operation.On(fsm.ErrConflict, "", bad("ConflictException",
		"The request failed because another operation changed the key at the same time. Please try again.")),
}

func bad(code, format string, args ...any) *protocol.Error {
	return protocol.Errorf(http.StatusBadRequest, code, format, args...)
}

func invalid(format string, args ...any) *protocol.Error {
	return bad("ValidationException", format, args...)
}

// supports refuses members of a request that Hive does not support.
func supports(in any, members ...string) error {
	codes := kmsapi.API().Service.Parameters
	return operation.Constants{}.Supports(&codes, in, members...)
}

func account(c *principal.Caller) fsm.AccountID { return fsm.AccountID(c.Account) }

func (s *Service) arn(owner fsm.AccountID, resource string) *string {
	return aws.String(s.keyScope(owner).ARN(resource))
}

func (s *Service) keyARN(x *fsm.CustomerKey) *string { return s.arn(x.Account, "key/"+string(x.ID)) }

func (s *Service) keyScope(owner fsm.AccountID) fsm.KeyScope {
	return fsm.KeyScope{Region: s.cfg.Region, Account: owner}
}

// serviceKey returns the account's ring in the form of a key, and whether a text names it. Each account has one ring for all services.
func (s *Service) serviceKey(v *fsm.View, owner fsm.AccountID, text string) (fsm.CustomerKey, bool) {
	ring, ok := fsm.KeyRings.Get(v, owner)
	if !ok || len(ring.Versions) == 0 {
		return fsm.CustomerKey{}, false
	}
	x := fsm.CustomerKey{
		ID: fsm.CustomerKeyID(ring.ID), Account: owner, Description: "Key that Hive's services use for the data of this account", Created: ring.Versions[0].Created,
	}
	customer, ok := s.keyScope(owner).Resolve(v, text)
	return x, ok && customer == nil
}

// find returns the key that a request names.
func (s *Service) find(v *fsm.View, c *principal.Caller, id *string) (fsm.CustomerKey, error) {
	text := aws.ToString(id)
	if x, _ := s.keyScope(account(c)).Resolve(v, text); x != nil {
		if materialExpired(x, s.cfg.ExpiryClock().UnixMilli()) { // the controller has not deleted it yet
			dropMaterial(x)
		}
		return *x, nil
	}
	if _, ok := s.serviceKey(v, account(c), text); ok {
		return fsm.CustomerKey{}, bad("UnsupportedOperationException", "The key %s can be used only by services. Create a customer managed key.", text)
	}
	return fsm.CustomerKey{}, s.notFound(c, text)
}

// read is find in a view of its own.
func (s *Service) read(ctx context.Context, c *principal.Caller, id *string) (*fsm.CustomerKey, error) {
	var x fsm.CustomerKey
	return &x, s.steps.Read(ctx, func(v *fsm.View) (err error) {
		x, err = s.find(v, c, id)
		return err
	})
}

// inspect is find for operations that only read. They also answer for the AWS managed key.
func (s *Service) inspect(v *fsm.View, c *principal.Caller, id *string) (fsm.CustomerKey, error) {
	x, ok := s.serviceKey(v, account(c), aws.ToString(id))
	if !ok {
		return s.find(v, c, id)
	}
	x.Policy = fmt.Sprintf(managedPolicy, c.Account, s.cfg.Region)
	return x, nil
}

func (s *Service) notFound(c *principal.Caller, text string) error {
	if i := strings.Index(text, "alias/"); i >= 0 {
		return bad("NotFoundException", "Alias %s is not found.", *s.arn(account(c), text[i:]))
	}
	if !strings.HasPrefix(text, "arn:") {
		text = *s.arn(account(c), "key/"+text)
	}
	return bad("NotFoundException", "Key '%s' does not exist", text)
}

// usable refuses a key that neither encrypts nor decrypts now.
func (s *Service) usable(x *fsm.CustomerKey) error {
	if err := s.hasMaterial(x); err != nil {
		return err
	}
	if x.Disabled {
		return bad("DisabledException", "%s is disabled.", *s.keyARN(x))
	}
	return nil
}

// hasMaterial refuses a key that is pending deletion or import.
func (s *Service) hasMaterial(x *fsm.CustomerKey) error {
	if x.Deletion == 0 && x.PendingImport() {
		return bad("KMSInvalidStateException", "%s is pending import.", *s.keyARN(x))
	}
	return s.notPending(x)
}

func (s *Service) notPending(x *fsm.CustomerKey) error {
	if x.Deletion != 0 {
		return bad("KMSInvalidStateException", "%s is pending deletion.", *s.keyARN(x))
	}
	return nil
}

// change changes a key of the caller. If change returns false, the key stays as it is.
func (s *Service) change(ctx context.Context, c *principal.Caller, id *string, change func(*fsm.Draft, *fsm.CustomerKey) (bool, error)) (x fsm.CustomerKey, err error) {
	return x, s.steps.Change(ctx, func(d *fsm.Draft) error {
		var err error
		if x, err = s.find(d.View(), c, id); err != nil {
			return err
		}
		if changed, err := change(d, &x); err != nil || !changed {
			return err
		}
		fsm.CustomerKeys.Save(d, x.ID, x)
		return nil
	})
}

// page cuts a listing. Its token is the key of the last row.
func page[T any](s *Service, rows []T, limit *int32, marker *string, key func(T) string) ([]T, *string, error) {
	p, err := s.steps.Page(marker, limit, 100)
	rows, next := operation.Cut(p, rows, key)
	return rows, next, err
}
