package operator

import (
	"context"
	"errors"

	"hive/fsm"
	"hive/node/admin"
)

// Restores restores single resources from backups.
type Restores interface {
	Browse(context.Context, fsm.BackupPlace, admin.BrowseRequest) (admin.BackupContent, error)
	// Start begins a job, which calls audit before it changes anything.
	Start(from fsm.BackupPlace, in admin.RestoreRequest,
		audit func(context.Context, admin.RestoreJob) error) (admin.RestoreJob, error)
	Jobs() []admin.RestoreJob
	Cancel(id string) error
}

func (o *Operator) sourcePlace(ctx context.Context, in admin.BackupSource) (fsm.BackupPlace, error) {
	if _, _, err := o.cfg.Tenants(); err != nil {
		return fsm.BackupPlace{}, err
	}
	if in.From != nil {
		return o.backupPlace(*in.From)
	}
	plan, err := o.currentPlan(ctx)
	if err == nil && shownPlace(plan.To) == "" {
		err = errors.New("no backup location is configured: specify one with --from")
	}
	return plan.To, err
}

// BrowseBackup lists what a backup contains.
func (o *Operator) BrowseBackup(ctx context.Context, in admin.BrowseRequest) (admin.BackupContent, error) {
	from, err := o.sourcePlace(ctx, in.Source)
	if err != nil {
		return admin.BackupContent{}, err
	}
	return o.cfg.Restores.Browse(ctx, from, in)
}

// StartRestore begins or resumes the restore of a resource on this node.
func (o *Operator) StartRestore(ctx context.Context, in admin.RestoreRequest) (admin.RestoreJob, error) {
	from, err := o.sourcePlace(ctx, in.Source)
	if err != nil {
		return admin.RestoreJob{}, err
	}
	if in.ToAccount != "" {
		to, err := o.account(ctx, in.ToAccount)
		if err != nil {
			return admin.RestoreJob{}, err
		}
		in.ToAccount = string(to.ID)
	}
	return o.cfg.Restores.Start(from, in, func(ctx context.Context, j admin.RestoreJob) error {
		parameters := map[string]any{"backup": j.Backup, "resourceType": j.Type, "resource": j.Source}
		return o.operate(ctx, j.Account, "StartRestoreJob", parameters, func(context.Context) error { return nil })
	})
}

// RestoreJobs returns the latest restores of this node.
func (o *Operator) RestoreJobs() []admin.RestoreJob { return o.cfg.Restores.Jobs() }

// CancelRestore interrupts a restore.
func (o *Operator) CancelRestore(id string) error { return o.cfg.Restores.Cancel(id) }
