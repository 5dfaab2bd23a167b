package secretsmanager

import (
	"cmp"
	"context"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/secretsmanager"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/fsm"
	"hive/internal/reconcile"
	"hive/service/secretsmanager/secretsfsm"
)

// Limits of the recovery window, in days. The longest is the default.
const (
	shortestWindow = 7
	longestWindow  = 30
)

// DeleteSecret schedules the deletion of a secret, or deletes it at once.
func (s *Service) DeleteSecret(
	ctx context.Context, c *principal.Caller, in *sdk.DeleteSecretInput,
) (*sdk.DeleteSecretOutput, error) {
	force, days := aws.ToBool(in.ForceDeleteWithoutRecovery), *cmp.Or(in.RecoveryWindowInDays, aws.Int64(longestWindow))
	switch {
	case force && in.RecoveryWindowInDays != nil:
		return nil, invalid("You can't use ForceDeleteWithoutRecovery in conjunction with RecoveryWindowInDays.")
	case force:
		return s.deleteNow(ctx, c, *in.SecretId)
	case days < shortestWindow || days > longestWindow:
		return nil, invalid("The RecoveryWindowInDays value must be between %d and %d days (inclusive).",
			shortestWindow, longestWindow)
	}
	x, err := s.setDeletion(ctx, c, *in.SecretId, s.cfg.Clock().Add(time.Duration(days)*24*time.Hour).UnixMilli())
	return &sdk.DeleteSecretOutput{ARN: &x.ARN, Name: &x.Name, DeletionDate: operation.Time(x.Deletion)}, err
}

// deleteNow also succeeds for a secret that does not exist, as in AWS.
func (s *Service) deleteNow(ctx context.Context, c *principal.Caller, id string) (*sdk.DeleteSecretOutput, error) {
	out := &sdk.DeleteSecretOutput{DeletionDate: operation.Time(s.now())}
	if strings.HasPrefix(id, "arn:") {
		out.ARN = &id
	} else {
		out.Name = &id
	}
	return out, s.steps.Change(ctx, func(d *fsm.Draft) error {
		if x, ok := secretsfsm.FindSecret(d.View(), fsm.AccountID(c.Account), id); x.Owner != "" {
			return errOwned
		} else if ok {
			out.ARN, out.Name = &x.ARN, &x.Name
			secretsfsm.Secrets.Remove(d, x.Key())
		}
		return nil
	})
}

// RestoreSecret cancels the deletion of a secret.
func (s *Service) RestoreSecret(
	ctx context.Context, c *principal.Caller, in *sdk.RestoreSecretInput,
) (*sdk.RestoreSecretOutput, error) {
	x, err := s.setDeletion(ctx, c, *in.SecretId, 0)
	return &sdk.RestoreSecretOutput{ARN: &x.ARN, Name: &x.Name}, err
}

// setDeletion schedules a deletion, or cancels it if at is 0. A scheduled deletion keeps its date, so that a request can
// be repeated.
func (s *Service) setDeletion(ctx context.Context, c *principal.Caller, id string, at int64) (x secretsfsm.Secret, err error) {
	err = s.steps.Change(ctx, func(d *fsm.Draft) error {
		if x, err = find(d.View(), c, id); err != nil || (x.Deletion == 0) == (at == 0) {
			return err
		}
		if x.Owner != "" {
			return errOwned
		}
		x.Deletion, x.Changed = at, s.now()
		secretsfsm.Secrets.Save(d, x.Key(), x)
		return nil
	})
	return x, err
}

// Controller deletes the secrets whose recovery window has ended.
func (s *Service) Controller() reconcile.Loop {
	loop := s.cfg.Controller("secretsmanager", s.deleteExpired)
	loop.Interval = time.Hour
	return loop
}

func (s *Service) deleteExpired(ctx context.Context) error {
	now := s.cfg.ExpiryClock().UnixMilli()
	expired := func(x *secretsfsm.Secret) bool { return x.Deletion != 0 && x.Deletion <= now }
	var due []string
	err := s.cfg.Control.View(func(v *fsm.View) error {
		for key, x := range secretsfsm.Secrets.Scan(v, "") {
			if expired(&x) {
				due = append(due, key)
			}
		}
		return nil
	})
	for _, key := range due {
		if err != nil {
			break
		}
		err = s.steps.Change(ctx, func(d *fsm.Draft) error {
			if x, _ := secretsfsm.Secrets.Read(d, key); expired(&x) {
				secretsfsm.Secrets.Remove(d, key)
			}
			return nil
		})
	}
	return err
}
