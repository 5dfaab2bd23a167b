package operator

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"hive/fsm"
	"hive/node/admin"
	"hive/service/iam"
)

// Providers records the keys of accounts' OpenID Connect providers, which Hive never fetches, and creates roles for
// single sign-on.
type Providers interface {
	RecordProviderKeys(ctx context.Context, account fsm.AccountID, provider string, jwks []byte) (keys int, err error)
	CreateSSORole(ctx context.Context, account fsm.AccountID, name, policy string) error
}

// Account returns one account, by id or name, with its keys, quotas and resources.
func (o *Operator) Account(ctx context.Context, text string) (admin.Account, error) {
	a, err := o.account(ctx, text)
	if err != nil {
		return admin.Account{}, err
	}
	return o.accountDetails(ctx, a.ID)
}

// account finds an account by id or name. It waits until the local state has every acknowledged write.
func (o *Operator) account(ctx context.Context, text string) (fsm.Account, error) {
	if err := o.cfg.Control.ReadIndex(ctx); err != nil {
		return fsm.Account{}, fmt.Errorf("cannot look up accounts: the control group has no leader: %w", err)
	}
	var found []fsm.Account
	err := o.cfg.Control.View(func(v *fsm.View) error {
		for _, a := range fsm.Accounts(v, "") {
			if string(a.ID) == text {
				found = []fsm.Account{a}
				return nil
			}
			if a.Name == text {
				found = append(found, a)
			}
		}
		return nil
	})
	switch {
	case err != nil:
		return fsm.Account{}, err
	case len(found) == 0:
		return fsm.Account{}, fmt.Errorf("account %q not found: see `hive account list`", text)
	case len(found) > 1:
		return fsm.Account{}, fmt.Errorf("%d accounts are named %q: specify the account ID; see `hive account list`",
			len(found), text)
	}
	return found[0], nil
}

// accountRow returns an account in the form that operators see. If all is set, it includes keys, quotas and
// resources.
func (o *Operator) accountRow(id fsm.AccountID, all bool) (row admin.Account, err error) {
	err = o.cfg.Control.View(func(v *fsm.View) error {
		a, ok := fsm.AccountOf(v, id)
		if !ok {
			return fmt.Errorf("account %s no longer exists", id)
		}
		row = admin.Account{ID: a.ID, Name: a.Name, Created: time.Unix(a.Created, 0).UTC(), State: "active"}
		if a.Suspended {
			row.State = "suspended"
		}
		row.Resources = fsm.AccountHolds(v, id)
		if !all {
			return nil
		}
		for _, k := range fsm.AccessKeysOf(v, id, "") {
			row.RootKeys = append(row.RootKeys, string(k.ID))
		}
		for _, q := range fsm.Quotas(v, id) {
			row.Quotas = append(row.Quotas, admin.Quota{Name: q.Name, Used: q.Used, Limit: q.Limit, Default: !q.Set})
		}
		return nil
	})
	return row, err
}

// Accounts returns all accounts without their keys and quotas.
func (o *Operator) Accounts(ctx context.Context) ([]admin.Account, error) {
	if err := o.cfg.Control.ReadIndex(ctx); err != nil {
		return nil, err
	}
	var ids []fsm.AccountID
	err := o.cfg.Control.View(func(v *fsm.View) error {
		for _, a := range fsm.Accounts(v, "") {
			ids = append(ids, a.ID)
		}
		return nil
	})
	out := []admin.Account{}
	for _, id := range ids {
		row, rowErr := o.accountRow(id, false)
		if rowErr != nil {
			return nil, rowErr
		}
		out = append(out, row)
	}
	return out, err
}

// maxAccountName is AWS's limit, in characters.
const maxAccountName = 50

// CreateAccount creates an account and the first access key of its root user.
func (o *Operator) CreateAccount(ctx context.Context, req admin.NewAccount) (admin.RootKey, error) {
	if req.Name = strings.TrimSpace(req.Name); req.Name == "" || len(req.Name) > maxAccountName || strings.ContainsFunc(req.Name, func(c rune) bool { return c < ' ' || c > '~' }) {
		return admin.RootKey{}, fmt.Errorf("invalid account name %q: expected 1 to %d printable ASCII characters",
			req.Name, maxAccountName)
	}
	if m := fsm.ManagerOf(fsm.AccountID(req.ID)); m != nil {
		return admin.RootKey{}, fmt.Errorf("account ID %s is reserved for %s: choose another", req.ID, m.Managed.Title)
	}
	if err := o.cfg.Control.ReadIndex(ctx); err != nil {
		return admin.RootKey{}, err
	}
	taken, created := false, o.cfg.Clock().Unix()
	err := o.cfg.Control.View(func(v *fsm.View) error {
		for _, a := range fsm.Accounts(v, "") {
			taken = taken || a.Name == req.Name
		}
		// The oldest account is the operator's, so a clock that was set back must not make a tenant's older.
		if first, ok := fsm.AccountOf(v, fsm.FirstAccount(v)); ok {
			created = max(created, first.Created+1)
		}
		return nil
	})
	if err != nil {
		return admin.RootKey{}, err
	}
	if taken {
		return admin.RootKey{}, fmt.Errorf("an account named %q already exists: see `hive account list`", req.Name)
	}
	made, err := iam.Bootstrap(iam.BootstrapOptions{
		AccountID: req.ID, Name: req.Name, Sealer: o.cfg.Sealer, Now: time.Unix(created, 0), Rand: o.cfg.Rand,
	})
	if err != nil {
		return admin.RootKey{}, err
	}
	err = o.operate(ctx, made.AccountID, "CreateAccount", map[string]any{"accountId": made.AccountID, "name": req.Name}, func(ctx context.Context) error {
		for _, cmd := range made.Commands {
			if err := o.cfg.Control.Propose(ctx, cmd); err != nil {
				return err
			}
		}
		return nil
	})
	if errors.Is(err, fsm.ErrExists) {
		return admin.RootKey{}, fmt.Errorf("account %s already exists: see `hive account list`", made.AccountID)
	}
	if err != nil {
		return admin.RootKey{}, err
	}
	return admin.RootKey{
		AccountID: made.AccountID, Name: req.Name, AccessKey: made.AccessKeyID, Secret: made.SecretAccessKey,
		Region: o.cfg.Region,
	}, nil
}

// CreateRootKey creates another access key for an account's root user.
func (o *Operator) CreateRootKey(ctx context.Context, account string) (admin.RootKey, error) {
	a, err := o.account(ctx, account)
	if err != nil {
		return admin.RootKey{}, err
	}
	made, err := iam.Bootstrap(iam.BootstrapOptions{AccountID: a.ID, Sealer: o.cfg.Sealer, Now: o.cfg.Clock(), Rand: o.cfg.Rand})
	if err != nil {
		return admin.RootKey{}, err
	}
	create, ok := made.Commands[0].(*fsm.CreateAccount)
	if !ok {
		return admin.RootKey{}, fmt.Errorf("unexpected bootstrap command %T", made.Commands[0])
	}
	err = o.operated(ctx, a.ID, "CreateRootAccessKey", map[string]any{"accessKeyId": made.AccessKeyID}, &fsm.CreateAccessKey{Key: create.RootKeys[0]})
	if errors.Is(err, fsm.ErrLimit) {
		return admin.RootKey{}, fmt.Errorf("the root user of %s has reached the limit of %d access keys: "+
			"delete one with `aws iam delete-access-key`", a.ID, fsm.MaxAccessKeysPerOwner)
	}
	if err != nil {
		return admin.RootKey{}, err
	}
	return admin.RootKey{
		AccountID: a.ID, Name: a.Name, AccessKey: made.AccessKeyID, Secret: made.SecretAccessKey,
		Region: o.cfg.Region,
	}, nil
}

// RotateDataKey gives an account a new key, which seals the keys of the volumes that are made from now on.
func (o *Operator) RotateDataKey(ctx context.Context, account string) error {
	a, err := o.account(ctx, account)
	if err != nil {
		return err
	}
	if o.cfg.Keys == nil {
		return errors.New("this node has no key store")
	}
	var cmd fsm.Command
	err = o.cfg.Control.View(func(v *fsm.View) (err error) {
		cmd, err = o.cfg.Keys.Rotation(v, a.ID)
		return err
	})
	if err != nil {
		return err
	}
	return o.operated(ctx, a.ID, "RotateDataKey", map[string]any{}, cmd)
}

// ChangeAccount sets quotas, and suspends or resumes the account.
func (o *Operator) ChangeAccount(ctx context.Context, account string, req admin.AccountChange) (admin.Account, error) {
	a, err := o.account(ctx, account)
	if err != nil {
		return admin.Account{}, err
	}
	if err := o.setQuotas(ctx, a.ID, req.Quotas); err != nil {
		return admin.Account{}, err
	}
	if req.Suspended != nil && *req.Suspended != a.Suspended {
		a.Suspended = *req.Suspended
		if err := o.operated(ctx, a.ID, "UpdateAccount", map[string]any{"suspended": a.Suspended}, &fsm.UpdateAccount{Account: a}); err != nil {
			return admin.Account{}, err
		}
	}
	return o.accountDetails(ctx, a.ID)
}

// PutProviderKeys records the keys with which an OpenID Connect provider of an account signs its tokens.
func (o *Operator) PutProviderKeys(ctx context.Context, account string, req admin.ProviderKeys) (admin.ProviderKeysTaken, error) {
	a, err := o.account(ctx, account)
	if err != nil {
		return admin.ProviderKeysTaken{}, err
	}
	count := 0
	err = o.operate(ctx, a.ID, "PutProviderKeys", map[string]any{"provider": req.Provider}, func(ctx context.Context) (err error) {
		count, err = o.cfg.Providers.RecordProviderKeys(ctx, a.ID, req.Provider, []byte(req.JWKS))
		return err
	})
	if errors.Is(err, fsm.ErrNotFound) {
		return admin.ProviderKeysTaken{}, fmt.Errorf("account %s has no OpenID Connect provider %q: see `aws iam list-open-id-connect-providers`", a.ID, req.Provider)
	}
	return admin.ProviderKeysTaken{Provider: req.Provider, Keys: count}, err
}

// EventCredentials returns the credentials with which an account receives its own events. With Rotate, it creates new
// ones and invalidates the old ones.
func (o *Operator) EventCredentials(ctx context.Context, req admin.EventCredentialsRequest) (out admin.EventCredentials, err error) {
	if !req.Rotate {
		return o.cfg.Events(ctx, req)
	}
	err = o.operate(ctx, fsm.AccountID(req.Account), "RotateEventCredentials", map[string]any{}, func(ctx context.Context) (err error) {
		out, err = o.cfg.Events(ctx, req)
		return err
	})
	return out, err
}

// ImportBucket runs a change that `hive s3 import` makes to a bucket, and records it in the account's audit trail.
func (o *Operator) ImportBucket(ctx context.Context, account fsm.AccountID, bucket fsm.BucketName,
	change func(context.Context) error) error {
	return o.operate(ctx, account, "ImportBucket", map[string]any{"bucketName": bucket}, change)
}
