package operator

import (
	"context"
	"errors"
	"fmt"
	"time"

	"hive/fsm"
)

const databaseAccountName = "hive-rds"

// SetUpDatabases creates the account in which RDS runs, unless it exists.
func (o *Operator) SetUpDatabases(ctx context.Context) error {
	if err := o.cfg.Control.ReadIndex(ctx); err != nil {
		return err
	}
	var have fsm.Account
	var upgraded bool
	err := o.cfg.Control.View(func(v *fsm.View) error {
		have, _ = fsm.AccountOf(v, fsm.DatabaseAccount)
		upgraded = fsm.LevelReached(v, 3)
		return nil
	})
	switch {
	case err != nil || have.Name == databaseAccountName:
		return err
	case have.ID != "":
		return fmt.Errorf("RDS requires the account ID %s, which the account %q has", have.ID, have.Name)
	case !upgraded:
		return errors.New("RDS requires all nodes to run this version: complete the upgrade first")
	}
	a := fsm.Account{ID: fsm.DatabaseAccount, Name: databaseAccountName, Created: o.cfg.Clock().Unix()}
	parameters := map[string]any{"accountId": a.ID, "name": a.Name}
	return o.operated(ctx, "", "CreateAccount", parameters, &fsm.CreateAccount{Account: a})
}

// checkDeletable refuses to delete the account of RDS while it has tenants' data.
func (o *Operator) checkDeletable(account fsm.AccountID) error {
	return o.cfg.Control.View(func(v *fsm.View) error {
		if account == fsm.DatabaseAccount && fsm.HasDatabases(v) {
			return fmt.Errorf("account %s stores the DB instances, snapshots and backups of other accounts: delete those first", account)
		}
		return nil
	})
}

// dropDatabases has RDS delete everything of an account, and waits for that.
func (o *Operator) dropDatabases(ctx context.Context, account fsm.AccountID, say func(string)) error {
	for asked := false; ; asked = true {
		var left int
		var cmd fsm.Command
		err := o.cfg.Control.View(func(v *fsm.View) error {
			d := fsm.NewDraft(v)
			left = fsm.DeleteDatabases(d, account)
			cmd = d.Command()
			return nil
		})
		if err == nil && cmd != nil {
			err = o.cfg.Control.Propose(ctx, cmd)
		}
		if err != nil && !errors.Is(err, fsm.ErrConflict) || left == 0 {
			return err
		}
		if !asked {
			say(fmt.Sprintf("deleting %d DB instances, snapshots and backups", left))
		}
		select {
		case <-time.After(time.Second):
		case <-ctx.Done():
			return fmt.Errorf("%d DB instances, snapshots and backups are still being deleted: %w", left, ctx.Err())
		}
	}
}
