// Package service has the dependencies from which the AWS services below it are built. It knows none of them: the node
// lists them, and connects those that use each other.
package service

import (
	"context"
	"io"
	"log/slog"
	"time"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/fsm"
	"hive/internal/reconcile"
	"hive/service/kms/keystore"
)

// Group is the control group.
type Group interface {
	operation.Group
	// Changed returns a channel that is closed at the next change of one of the tables.
	Changed(tables ...fsm.AnyTable) <-chan struct{}
}

// Sealer encrypts secrets for the record that context names.
type Sealer interface {
	Seal(plain []byte, context string) ([]byte, error)
	Open(sealed []byte, context string) ([]byte, error)
}

// Env is what the node provides to every service. A constructor only stores it: generators construct services from
// the zero value to list their operations.
type Env struct {
	Region  string
	Control Group
	Leads   func() bool // reports whether this node leads Control

	Clock func() time.Time
	// ExpiryClock decides what has expired. It lags behind Clock while that is in doubt.
	ExpiryClock func() time.Time
	Rand        io.Reader // safe for concurrent use
	Log         *slog.Logger

	Sealer Sealer          // uses the cluster's seal key
	Keys   *keystore.Store // the accounts' keys

	// Assume returns a session of a role whose trust policy allows a service principal.
	Assume func(ctx context.Context, by principal.Service, role, session string) (*principal.Caller, error)
	// LinkRole creates an account's default service-linked role for a service principal, unless it exists.
	LinkRole     func(ctx context.Context, account fsm.AccountID, service string) error
	PublicDomain fsm.PublicDomain
}

// ResyncInterval is the time between a controller's passes while nothing changes.
const ResyncInterval = 10 * time.Second

// Controller returns a loop that calls pass on the leader when one of the tables changes, and every ResyncInterval.
func (e Env) Controller(name string, pass func(context.Context) error, tables ...fsm.AnyTable) reconcile.Loop {
	loop := reconcile.Loop{Name: name, Log: e.Log, Reconcile: pass, Leader: e.Leads, Interval: ResyncInterval}
	if len(tables) > 0 {
		loop.Changed = func() <-chan struct{} { return e.Control.Changed(tables...) }
	}
	return loop
}

// AssumeLinked returns a session of a service-linked role. It creates the default role if that is missing: an older
// release may have stored the resource, or the role was deleted.
func (e Env) AssumeLinked(ctx context.Context, by principal.Service, role, session string) (*principal.Caller, error) {
	if role == principal.LinkedRoleARN(by.SourceAccount, by.Name) {
		if err := e.LinkRole(ctx, fsm.AccountID(by.SourceAccount), by.Name); err != nil {
			return nil, err
		}
	}
	return e.Assume(ctx, by, role, session)
}
