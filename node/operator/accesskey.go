package operator

import (
	"context"
	"fmt"

	"hive/fsm"
	"hive/node/admin"
	"hive/service/iam"
)

// ImportAccessKey adds an access key that was issued elsewhere. Importing the same key again changes nothing.
func (o *Operator) ImportAccessKey(ctx context.Context, account string, in admin.KeyImport) error {
	a, err := o.account(ctx, account)
	if err != nil {
		return err
	}
	if err := o.needLevel(3); err != nil { // older nodes would reject IDs that AWS does not issue
		return err
	}
	key := iam.ImportedKey{
		ID: in.ID, Secret: in.Secret, User: in.User, Inactive: in.Inactive, NewUser: (*iam.Permissions)(in.NewUser),
	}
	return o.operate(ctx, a.ID, "ImportAccessKey", map[string]any{"accessKeyId": in.ID, "userName": in.User},
		func(ctx context.Context) error { return o.cfg.ImportKey(ctx, a.ID, key) })
}

// AccessKeys lists the access keys of an account's root user and users.
func (o *Operator) AccessKeys(ctx context.Context, account string) ([]admin.AccessKey, error) {
	a, err := o.account(ctx, account)
	if err != nil {
		return nil, err
	}
	rows := []admin.AccessKey{}
	err = o.cfg.Control.View(func(v *fsm.View) error {
		for _, k := range fsm.AccessKeysIn(v, a.ID) {
			user, _ := fsm.UserByID(v, a.ID, k.User)
			rows = append(rows, admin.AccessKey{ID: string(k.ID), User: user.Name, Inactive: k.Inactive})
		}
		return nil
	})
	return rows, err
}

// UpdateAccessKey activates or deactivates an access key.
func (o *Operator) UpdateAccessKey(ctx context.Context, account, id string, inactive bool) error {
	k, err := o.accessKey(ctx, account, id)
	if err != nil {
		return err
	}
	return o.operated(ctx, k.Account, "UpdateAccessKey", map[string]any{"accessKeyId": id, "inactive": inactive},
		&fsm.UpdateAccessKey{Account: k.Account, User: k.User, ID: k.ID, Inactive: inactive})
}

// DeleteAccessKey deletes an access key.
func (o *Operator) DeleteAccessKey(ctx context.Context, account, id string) error {
	k, err := o.accessKey(ctx, account, id)
	if err != nil {
		return err
	}
	return o.operated(ctx, k.Account, "DeleteAccessKey", map[string]any{"accessKeyId": id},
		&fsm.DeleteAccessKey{Account: k.Account, User: k.User, ID: k.ID})
}

func (o *Operator) accessKey(ctx context.Context, account, id string) (k fsm.AccessKey, err error) {
	a, err := o.account(ctx, account)
	if err != nil {
		return k, err
	}
	err = o.cfg.Control.View(func(v *fsm.View) error {
		if k, _ = fsm.AccessKeyByID(v, fsm.AccessKeyID(id)); k.Account != a.ID {
			return fmt.Errorf("access key %q not found: see `hive account access-key list %s`", id, a.ID)
		}
		return nil
	})
	return k, err
}
