package backup

import (
	"context"
	"errors"
	"fmt"
	"time"

	"hive/fsm"
	"hive/internal/reconcile"
	"hive/node/admin"
	"hive/node/backup/archive"
	"hive/node/cluster"
	"hive/node/timesync"
)

// updatePlan records what became of the plan's last backup.
func (m *Manager) updatePlan(ctx context.Context, change func(*fsm.BackupPlan)) error {
	return cluster.Update(ctx, m.cfg.Control, func(d *fsm.Draft) error {
		fsm.ChangeBackupPlan(d, change)
		return nil
	})
}

// Backups that the plan asks for.
const (
	checkEvery  = 10 * time.Second // between checks of the plan
	backupRetry = 5 * time.Minute  // after a failure, or sooner if the plan asks for more
)

// Run writes scheduled backups while this node leads the control group.
func (m *Manager) Run(ctx context.Context) error {
	return reconcile.Loop{
		Name: "backups", Log: m.cfg.Log, Interval: checkEvery,
		Leader: func() bool { return m.cfg.Control.IsLeader() && m.cfg.Clock.Steady() },
		Reconcile: func(ctx context.Context) error {
			if err := m.backupIfDue(ctx); !errors.Is(err, fsm.ErrConflict) {
				return err
			}
			return nil
		},
	}.Run(ctx)
}

func (m *Manager) backupIfDue(ctx context.Context) error {
	var plan fsm.BackupPlan
	if err := m.cfg.Control.View(func(v *fsm.View) error { plan = fsm.BackupPlanOf(v); return nil }); err != nil {
		return err
	}
	if plan.Suspended {
		return nil
	}
	if usable, err := m.checkDirectory(ctx, plan); !usable || err != nil {
		return err
	}
	now, every := m.cfg.Clock.Now(), time.Duration(plan.Every)*time.Second
	if every == 0 || recent(plan.Failed, min(every, backupRetry), now) {
		return nil
	}
	if err := m.shipper.begin(ctx); err != nil {
		m.cfg.Log.Info("cannot back up the log yet", "err", err) // a bad location fails the backup too
	}
	if recent(plan.Done, every, now) && !m.shipper.hasGap(plan) {
		return nil
	}
	_, err := m.Planned(ctx, plan, func(string) {})
	return err
}

// recent reports whether a Unix time is less than d ago. A time in the future comes from a wrong clock, and must not
// suspend the schedule until then.
func recent(unix int64, d time.Duration, now time.Time) bool {
	age := now.Sub(time.Unix(unix, 0))
	return age > -timesync.MaxSkew && age < d
}

// Planned writes a backup to the plan's location, records the result in the plan, and prunes old backups.
func (m *Manager) Planned(ctx context.Context, plan fsm.BackupPlan, progress func(string)) (admin.Backup, error) {
	created, err := m.Create(ctx, plan, progress)
	if err == nil {
		if plan.Every > 0 {
			progress("backing up the log")
			if late := m.flushLog(ctx); late != nil { // it is tried each minute anyway
				m.cfg.Log.Info("cannot back up the log yet", "err", late)
			}
		}
		err = m.prune(ctx, plan, progress)
	}
	if ctx.Err() != nil {
		return created, err // it was interrupted, which is no failure of the plan
	}
	return created, errors.Join(err, m.updatePlan(ctx, func(p *fsm.BackupPlan) {
		if p.Failed, p.Cause = 0, ""; created.Name != "" {
			p.Last, p.Done, p.Size = created.Name, created.Created.Unix(), created.Size
		}
		if err != nil {
			p.Failed, p.Cause = m.cfg.Clock.Now().Unix(), err.Error()
		}
	}))
}

func (m *Manager) prune(ctx context.Context, plan fsm.BackupPlan, progress func(string)) error {
	from, err := m.openLocation(ctx, plan)
	if err != nil {
		return err
	}
	all, err := archive.List(ctx, from)
	if err != nil {
		return fmt.Errorf("delete old backups: %w", err)
	}
	for _, x := range all {
		if plan.Keep > 0 && x.Time().Sub(m.cfg.Clock.Now()) > timesync.MaxSkew {
			plan.Keep++ // a backup that a wrong clock has dated in the future must not displace newer ones
		}
	}
	gone, err := archive.Prune(ctx, from, m.cfg.Cluster, plan.Keep)
	for _, name := range gone {
		progress("deleted " + name)
	}
	if err != nil {
		return fmt.Errorf("delete old backups: %w", err)
	}
	return nil
}
