package secretsmanager

import (
	"cmp"
	"context"
	"regexp"
	"strconv"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/secretsmanager"
	"github.com/aws/aws-sdk-go-v2/service/secretsmanager/types"

	"hive/awsd/auth/principal"
	"hive/awsd/operation"
	"hive/fsm"
	"hive/internal/cron"
	"hive/service/secretsmanager/secretsfsm"
)

// Only the secrets that another service owns are rotated. The owner asks for Credential regularly, applies what it
// gets, and then calls Confirm.

// Limits of the time between two rotations.
const (
	shortestRotation = 4 * time.Hour
	longestRotation  = 1000 * 24 * time.Hour
)

var (
	rateSchedule = regexp.MustCompile(`^rate\((\d{1,4}) (hour|day)s?\)$`)
	errOwned     = bad("InvalidRequestException",
		"Operation is not allowed on secret owned by rds. Use modify-db-instance to change or delete it.")
	errNoRotation = bad("InvalidRequestException",
		"Only secrets that RDS manages can be rotated, because Hive has no Lambda. Use put-secret-value.")
)

// nextRotation returns the first time of a schedule after t, or the zero time if the schedule is invalid.
func nextRotation(r *secretsfsm.SecretRotation, t time.Time) time.Time {
	if r.Schedule == "" {
		return t.AddDate(0, 0, int(r.Days))
	}
	if m := rateSchedule.FindStringSubmatch(r.Schedule); m != nil {
		n, _ := strconv.Atoi(m[1]) // it has digits only
		if m[2] == "day" {
			n *= 24
		}
		return t.Add(time.Duration(n) * time.Hour)
	}
	if rule, ok := cron.ParseAWS(r.Schedule); ok {
		return rule.Next(t.UTC())
	}
	return time.Time{}
}

func (s *Service) setRules(r *secretsfsm.SecretRotation, in *types.RotationRulesType) error {
	r.Days, r.Schedule, r.Duration = aws.ToInt64(in.AutomaticallyAfterDays), aws.ToString(in.ScheduleExpression), aws.ToString(in.Duration)
	if (r.Days == 0) == (r.Schedule == "") {
		return invalid("You must specify either AutomaticallyAfterDays or ScheduleExpression.")
	}
	first := nextRotation(r, s.cfg.Clock())
	if gap := nextRotation(r, first).Sub(first); first.IsZero() || gap < shortestRotation || gap > longestRotation {
		return invalid("The ScheduleExpression must be a rate() or cron() expression with 4 hours to 1,000 days between rotations.")
	}
	return nil
}

// RotateSecret sets the schedule of a managed secret, and by default rotates it at once.
func (s *Service) RotateSecret(
	ctx context.Context, c *principal.Caller, in *sdk.RotateSecretInput,
) (*sdk.RotateSecretOutput, error) {
	if aws.ToString(in.RotationLambdaARN) != "" {
		return nil, errNoRotation
	}
	if err := s.supports(in, "SecretId", "ClientRequestToken", "RotationRules", "RotateImmediately"); err != nil {
		return nil, err
	}
	next, err := s.newVersion(in.ClientRequestToken, new(""), nil)
	if err != nil {
		return nil, err
	}
	now := in.RotateImmediately == nil || *in.RotateImmediately
	x, err := s.update(ctx, c, *in.SecretId, func(_ *fsm.Draft, x *secretsfsm.Secret) error {
		r := x.Rotation
		if r == nil {
			return errNoRotation
		}
		if x.Version(next.id) != nil { // a repeated request
			return nil
		}
		if in.RotationRules != nil {
			if err := s.setRules(r, in.RotationRules); err != nil {
				return err
			}
		}
		if r.Enabled, r.Next = true, nextRotation(r, s.cfg.Clock()).UnixMilli(); !now {
			return nil
		}
		if x.Staged(secretsfsm.StagePending) != nil {
			return bad("InvalidRequestException", "A previous rotation isn't complete. That rotation will be reattempted.")
		}
		r.Requested = next.id
		return nil
	})
	out := &sdk.RotateSecretOutput{ARN: &x.ARN, Name: &x.Name}
	if now {
		out.VersionId = &next.id
	}
	return out, err
}

// CancelRotateSecret turns the schedule off. A rotation that has begun is completed.
func (s *Service) CancelRotateSecret(
	ctx context.Context, c *principal.Caller, in *sdk.CancelRotateSecretInput,
) (*sdk.CancelRotateSecretOutput, error) {
	x, err := s.update(ctx, c, *in.SecretId, func(_ *fsm.Draft, x *secretsfsm.Secret) error {
		if x.Rotation != nil {
			x.Rotation.Enabled, x.Rotation.Next = false, 0
		}
		return nil
	})
	return &sdk.CancelRotateSecretOutput{ARN: &x.ARN, Name: &x.Name}, err
}

func describeRotation(x *secretsfsm.Secret, e *types.SecretListEntry) {
	r := x.Rotation
	if e.OwningService = operation.Optional(x.Owner); r == nil {
		return
	}
	e.RotationEnabled, e.LastRotatedDate, e.NextRotationDate = &r.Enabled, operation.Time(r.Last), operation.Time(r.Next)
	e.RotationRules = &types.RotationRulesType{ScheduleExpression: operation.Optional(r.Schedule), Duration: operation.Optional(r.Duration)}
	if r.Days != 0 {
		e.RotationRules.AutomaticallyAfterDays = &r.Days
	}
}

// asOwner returns a crypter that needs no permission: the owner has checked that of whoever chose the key.
func (s *Service) asOwner(account fsm.AccountID) *crypter {
	return &crypter{Service: s, caller: principal.RootOf(string(account), s.cfg.Region), trusted: true}
}

// Credential returns the version of a managed secret that its owner has to apply. It stores a value from generate if the
// secret has none, or if a rotation is due.
func (s *Service) Credential(
	ctx context.Context, account fsm.AccountID, name string, generate func() (string, error),
) (version, text string, err error) {
	k := s.asOwner(account)
	err = s.steps.Change(ctx, func(d *fsm.Draft) error {
		x, ok := secretsfsm.Secrets.Get(d.View(), secretsfsm.SecretKey(account, name))
		if !ok || x.Rotation == nil {
			return errNotFound
		}
		r, pending := x.Rotation, x.Staged(secretsfsm.StagePending)
		due := r.Requested != "" || r.Enabled && r.Next <= s.cfg.ExpiryClock().UnixMilli()
		if have := cmp.Or(pending, x.Staged(secretsfsm.StageCurrent)); pending != nil || have != nil && !due {
			content, err := k.open(d.View(), &x, have)
			version, text = have.ID, string(content.data)
			return err
		}
		if text, err = generate(); err != nil {
			return err
		}
		next, err := s.newVersion(operation.Optional(r.Requested), &text, nil)
		if err == nil {
			err = k.addVersion(d, &x, next, []string{secretsfsm.StagePending}) // the first one also becomes current
		}
		if err != nil {
			return err
		}
		version, r.Requested, x.Changed = next.id, "", s.now()
		secretsfsm.Secrets.Save(d, x.Key(), x)
		return nil
	})
	return version, text, err
}

// Confirm makes a version current once the owner has applied it.
func (s *Service) Confirm(ctx context.Context, account fsm.AccountID, name, version string) error {
	return s.steps.Change(ctx, func(d *fsm.Draft) error {
		x, _ := secretsfsm.Secrets.Get(d.View(), secretsfsm.SecretKey(account, name))
		pending := x.Staged(secretsfsm.StagePending)
		if pending == nil || pending.ID != version {
			return nil
		}
		if err := cmp.Or(moveStage(&x, secretsfsm.StagePending, nil), moveStage(&x, secretsfsm.StageCurrent, pending)); err != nil {
			return err
		}
		if x.Changed, x.Rotation.Last = s.now(), s.now(); x.Rotation.Enabled {
			x.Rotation.Next = nextRotation(x.Rotation, s.cfg.Clock()).UnixMilli()
		}
		secretsfsm.Secrets.Save(d, x.Key(), x)
		return nil
	})
}
