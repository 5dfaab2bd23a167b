package operator

import (
	"context"
	"errors"
	"fmt"
	"time"

	"hive/fsm"
)

// SetUpService creates a service's managed account, unless it exists.
func (o *Operator) SetUpService(ctx context.Context, m *fsm.Module) error {
	managed, name := m.Managed, "hive-"+m.Service
	if err := o.cfg.Control.ReadIndex(ctx); err != nil {
		return err
	}
	var have fsm.Account
	var upgraded bool
	err := o.cfg.Control.View(func(v *fsm.View) error {
		have, _ = fsm.AccountOf(v, managed.ID)
		upgraded = !managed.AwaitsLevel(v)
		return nil
	})
	switch {
	case err != nil || have.Name == name:
		return err
	case have.ID != "":
		return fmt.Errorf("%s requires the account ID %s, which the account %q has", managed.Title, have.ID, have.Name)
	case !upgraded:
		return fmt.Errorf("%s requires all nodes to run this version: complete the upgrade first", managed.Title)
	}
	a := fsm.Account{ID: managed.ID, Name: name, Created: o.cfg.Clock().Unix()}
	parameters := map[string]any{"accountId": a.ID, "name": a.Name}
	return o.operated(ctx, "", "CreateAccount", parameters, &fsm.CreateAccount{Account: a})
}

// checkDeletable refuses to delete a managed account while it has tenants' data, and the first account, whose rights would
// pass to the next oldest.
func (o *Operator) checkDeletable(account fsm.AccountID) error {
	return o.cfg.Control.View(func(v *fsm.View) error {
		if account == fsm.FirstAccount(v) {
			return fmt.Errorf("account %s is the first account, whose users operate the cluster: it cannot be deleted", account)
		}
		if m := fsm.ManagerOf(account); m != nil && m.HasManagedData(v) {
			return fmt.Errorf("account %s stores the %s of other accounts: delete those first", account, m.Managed.Content)
		}
		return nil
	})
}

// dropControlled has the services' controllers delete an account's resources, and waits for that.
func (o *Operator) dropControlled(ctx context.Context, account fsm.AccountID, say func(string)) error {
	for asked := false; ; asked = true {
		var left int
		var cmd fsm.Command
		err := o.cfg.Control.View(func(v *fsm.View) error {
			d := fsm.NewDraft(v)
			left = fsm.RetireOf(d, account)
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
			say(fmt.Sprintf("deleting %d resources of managed services", left))
		}
		select {
		case <-time.After(time.Second):
		case <-ctx.Done():
			return fmt.Errorf("%d resources of managed services are still being deleted: %w", left, ctx.Err())
		}
	}
}
