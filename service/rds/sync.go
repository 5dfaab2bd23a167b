package rds

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"time"

	"hive/awsd/protocol"
	"hive/fsm"
	"hive/service/managed"
	"hive/service/rds/dbagent"
	"hive/service/rds/rdsfsm"
)

const (
	statusTimeout = 3 * time.Second // a guest that is still booting drops packets
	minFreeSpace  = 32 << 20
	maxProblem    = 512
)

// sync gives the agent its desired state, and records what it reports.
func (s *Service) sync(ctx context.Context, x site) error {
	agent, err := s.agentOf(x)
	if err != nil {
		return err
	}
	limited, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	seen, err := agent.Status(limited)
	if err != nil {
		if x.Status != available { // it is booting
			return nil
		}
		return errors.Join(err, s.update(ctx, x.DBInstance, func(_ *fsm.Draft, x *rdsfsm.DBInstance) error {
			x.Problem = "The database's host does not respond."
			return nil
		}))
	}
	spec, err := s.specOf(ctx, x, &seen)
	if err != nil {
		return err
	}
	// A secret whose key is disabled must not keep the rest from being applied.
	spec.Password, err = s.wantedPassword(ctx, x.DBInstance)
	if refusal, ok := errors.AsType[*protocol.Error](err); ok && strings.HasSuffix(refusal.Code, "cryptionFailure") {
		seen.Problem, spec.Password.ID, err = "The master password's secret cannot be used. "+refusal.Message, seen.PasswordID, nil
	}
	if err := cmp.Or(err, agent.Apply(ctx, spec)); err != nil {
		return err
	}
	done := seen.Ready && seen.Revision == x.Revision && (spec.Password.ID == "" || seen.PasswordID == spec.Password.ID)
	if done && x.Secret != "" {
		if err := s.cfg.Secrets.Confirm(ctx, x.Account, x.Secret, seen.PasswordID); err != nil {
			return err
		}
	}
	return s.update(ctx, x.DBInstance, func(d *fsm.Draft, db *rdsfsm.DBInstance) error {
		conclude(db, &seen, done)
		if db.Status == available || db.Status == storageFull {
			s.maintain(d, db, x.guest.Image, &seen)
		}
		return s.recordBackups(d, db, seen.Backups)
	})
}

func (s *Service) specOf(ctx context.Context, x site, seen *dbagent.Status) (spec dbagent.Spec, err error) {
	spec = dbagent.Spec{Revision: x.Revision, Port: int(x.Config.Port), MasterUser: x.Config.MasterUser}
	if !x.resized() || x.growing { // so the revision is not reported before the file system can grow
		spec.Revision = seen.Revision
	}
	t, err := typeFor(x.Config.Shape.Class, x.Config.Arch)
	if err != nil {
		return spec, err
	}
	err = s.cfg.Control.View(func(v *fsm.View) error {
		group, err := findParameterGroup(fsm.NewDraft(v), s.scopeOf(x.Account), x.ParameterGroup)
		if err == nil {
			spec.Parameters = parametersFor(group, machine{t.Memory << 20, int64(t.VCPUs), int64(x.Config.Shape.Storage) << 30})
		}
		return err
	})
	if err == nil {
		spec.Certificate, err = s.renewedCertificate(ctx, x.DBInstance, seen)
	}
	if err == nil && x.Backup != "" {
		daily, _ := parseWindow(x.Config.BackupWindow, dayMinutes)
		spec.Backups = &dbagent.Backups{Days: int(x.Config.Retention), From: daily.from, To: daily.to}
		spec.Backups.Repository, err = s.repository(ctx, x.Backup, managed.Write)
	}
	if x.Origin == nil || err != nil {
		return spec, err
	}
	spec.Origin = &dbagent.Origin{Database: x.Config.Database, Snapshot: x.Origin.Snapshot != ""}
	if x.Origin.Backup != "" {
		source, err := s.repository(ctx, x.Origin.Backup, managed.Read)
		spec.Origin.Restore, spec.Origin.Time = &source, time.UnixMilli(x.Origin.Time)
		return spec, err
	}
	return spec, nil
}

// conclude derives the status of a DB instance from what its agent reports.
func conclude(x *rdsfsm.DBInstance, seen *dbagent.Status, done bool) {
	problem := cmp.Or(seen.Problem, seen.Backups.Problem)
	x.Problem = strings.ToValidUTF8(problem[:min(len(problem), maxProblem)], "")
	if done {
		x.Origin, x.NeedsReboot, x.NewPassword = nil, seen.Pending, false
	}
	switch {
	case seen.Usage.Storage > 0 && seen.Usage.FreeStorage < minFreeSpace && (done || seen.Failed):
		x.Status = storageFull
	case done:
		x.Status = available
	case !seen.Failed:
	case x.Origin != nil && *x.Origin != rdsfsm.DBOrigin{}:
		x.Status = badRestore
	case !strings.HasPrefix(x.ParameterGroup, defaultGroupPrefix):
		x.Status = badParameters
	default:
		x.Status = failed
	}
}

// maintain grows storage that is nearly full. In the maintenance window it applies pending changes and new images.
func (s *Service) maintain(d *fsm.Draft, x *rdsfsm.DBInstance, running fsm.ImageID, seen *dbagent.Status) {
	next, v := *x, d.View()
	if size := x.Config.Shape.Storage; size < x.MaxStorage && seen.Usage.FreeStorage < seen.Usage.Storage/10 && seen.Revision == x.Revision {
		next.Config.Shape.Storage = min(size+max(10, size/10), x.MaxStorage)
		if x.Pending != nil {
			next.Pending = new(*x.Pending)
			next.Pending.Storage = max(next.Pending.Storage, next.Config.Shape.Storage)
		}
	}
	weekly, _ := parseWindow(x.MaintenanceWindow, weekMinutes)
	keys := keyUser{region: s.cfg.Region, account: x.Account}
	if weekly.has(minuteOfWeek(s.cfg.Clock())) && keys.useStorage(v, &x.Config) == nil {
		if next.EndsBackups {
			next.Config.Retention, next.EndsBackups = 0, false
		}
		if next.Pending != nil {
			applyPending(&next)
		}
		if e, err := findEngine(v, majorOf(x.Config.Shape.Version), x.Config.Arch); err == nil && x.AutoUpgrade && e.image != running {
			next.Config.Shape.Version, next.Launch = e.version, x.Launch+1
		}
	}
	if next.Config == x.Config && next.Launch == x.Launch {
		return
	}
	if err := rdsfsm.SaveDBInstance(fsm.NewDraft(v), &next); err != nil { // only to check the quotas
		x.Problem = "A change of class or storage would exceed the account's quota of vCPUs or storage."
		return
	}
	next.Status, next.Revision = modifying, x.Revision+1
	if *x = next; x.Config.Retention == 0 {
		releaseBackups(d, x, false)
	}
}

// recordBackups records which times can be restored. Backups that no longer match the data are retained and replaced.
func (s *Service) recordBackups(d *fsm.Draft, db *rdsfsm.DBInstance, seen dbagent.BackupStatus) error {
	x, ok := rdsfsm.DBBackupByID(d.View(), db.Backup)
	switch {
	case !ok || x.Bucket != seen.Bucket || x.Status != backupsActive:
	case seen.Diverged:
		releaseBackups(d, db, true)
		return s.followRetention(d, db)
	case !seen.Earliest.IsZero() && seen.Latest.UnixMilli() > x.Latest && !seen.Latest.Before(seen.Earliest):
		x.Earliest, x.Latest = seen.Earliest.UnixMilli(), seen.Latest.UnixMilli()
		backups.save(d, &x)
	}
	return nil
}
