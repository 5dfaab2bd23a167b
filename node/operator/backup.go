package operator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"hive/fsm"
	"hive/internal/pki"
	"hive/node/admin"
)

// Backups writes the cluster's backups.
type Backups interface {
	// CheckRecipient refuses what backups cannot be encrypted for.
	CheckRecipient(recipient string) error
	// Claim makes the cluster the only writer of a place. create permits an empty directory, and takeOver the place of
	// another cluster.
	Claim(ctx context.Context, place fsm.BackupPlace, create, takeOver bool) error
	// Create writes a backup as the plan says, now.
	Create(ctx context.Context, plan fsm.BackupPlan, did func(step string)) (admin.Backup, error)
	// Planned is Create, and also deletes those that the plan does not keep.
	Planned(ctx context.Context, plan fsm.BackupPlan, did func(step string)) (admin.Backup, error)
}

// SetBackupRecipient has later backups encrypted for a recipient.
func (o *Operator) SetBackupRecipient(ctx context.Context, recipient string) error {
	if err := o.cfg.Backups.CheckRecipient(recipient); err != nil {
		return err
	}
	return o.decided(ctx, "SetBackupRecipient", map[string]any{"recipient": recipient}, func(d *fsm.Draft) error {
		fsm.ChangeBackupPlan(d, func(p *fsm.BackupPlan) {
			p.Untested = p.Untested || p.Recipient != recipient && fsm.LevelReached(d.View(), 4)
			p.Recipient = recipient
		})
		return nil
	})
}

// BackupKeyTested records that a recipient's private key has opened a backup. Other keys than the current one are ignored.
func (o *Operator) BackupKeyTested(ctx context.Context, recipient string) error {
	if plan, err := o.currentPlan(ctx); err != nil || !plan.Untested || plan.Recipient != recipient {
		return err
	}
	return o.decided(ctx, "TestBackupKey", map[string]any{"recipient": recipient}, func(d *fsm.Draft) error {
		fsm.ChangeBackupPlan(d, func(p *fsm.BackupPlan) { p.Untested = p.Untested && p.Recipient != recipient })
		return nil
	})
}

// Backup writes a backup now.
func (o *Operator) Backup(ctx context.Context, in admin.BackupRequest, say func(admin.Progress)) error {
	plan, err := o.currentPlan(ctx)
	if err == nil {
		plan.To, err = o.claimPlace(ctx, plan, in.To, in.TakeOver)
	}
	if in.To != nil {
		plan.Suspended = false
		plan.Remember(plan.To)
	}
	plan.Data = plan.Data && in.To == nil || in.Data
	if err != nil {
		return err
	}
	create := o.cfg.Backups.Planned
	if in.To != nil {
		create = o.cfg.Backups.Create
	}
	return o.operate(ctx, "", "CreateBackup", map[string]any{"to": shownPlace(plan.To)}, func(ctx context.Context) error {
		made, err := create(ctx, plan, func(step string) { say(admin.Progress{Step: step}) })
		if err == nil {
			say(admin.Progress{Step: "backup " + made.Name, Done: true, Backup: &made})
		}
		return err
	})
}

func (o *Operator) currentPlan(ctx context.Context) (plan fsm.BackupPlan, err error) {
	if err := o.cfg.Control.ReadIndex(ctx); err != nil {
		return plan, err
	}
	err = o.cfg.Control.View(func(v *fsm.View) error { plan = fsm.BackupPlanOf(v); return nil })
	return plan, err
}

// claimPlace checks and claims the place that an operator named. Without one, it returns that of the plan.
func (o *Operator) claimPlace(
	ctx context.Context, plan fsm.BackupPlan, named *admin.BackupPlace, takeOver bool,
) (fsm.BackupPlace, error) {
	if named == nil {
		if takeOver {
			return plan.To, errors.New("--take-over requires a location: specify it with --to")
		}
		return plan.To, planned(plan)
	}
	to, err := o.backupPlace(*named)
	if err == nil {
		err = planned(fsm.BackupPlan{Recipient: plan.Recipient, To: to})
	}
	if err == nil {
		err = o.cfg.Backups.Claim(ctx, to, takeOver || !plan.HasUsed(to.Directory), takeOver)
	}
	if err != nil || !takeOver && (to.Directory == "" || slices.Contains(plan.Used, to.Directory)) {
		return to, err
	}
	parameters := map[string]any{"to": shownPlace(to), "takeOver": takeOver}
	return to, o.decided(ctx, "ClaimBackupPlace", parameters, func(d *fsm.Draft) error {
		if fsm.LevelReached(d.View(), 3) {
			fsm.ChangeBackupPlan(d, func(p *fsm.BackupPlan) { p.Remember(to) })
		}
		return nil
	})
}

// minEvery is the shortest time between two backups of a schedule.
const minEvery = time.Minute

// BackupPlan returns when and where backups are written, and what became of the last one.
func (o *Operator) BackupPlan(ctx context.Context) (admin.BackupPlan, error) {
	plan, err := o.currentPlan(ctx)
	return toldPlan(plan), err
}

func toldPlan(p fsm.BackupPlan) admin.BackupPlan {
	out := admin.BackupPlan{Recipient: p.Recipient, To: shownPlace(p.To), Every: p.Every, Keep: p.Keep, Data: p.Data, Last: p.Last, Size: p.Size, Cause: p.Cause}
	out.Suspended, out.Untested = p.Suspended, p.Untested
	if p.Done > 0 {
		out.Done = time.Unix(p.Done, 0).UTC()
	}
	if p.Failed > 0 {
		out.Failed = time.Unix(p.Failed, 0).UTC()
	}
	return out
}

// ScheduleBackups changes when and where backups are written.
func (o *Operator) ScheduleBackups(ctx context.Context, in admin.BackupSchedule) (admin.BackupPlan, error) {
	plan, err := o.currentPlan(ctx)
	if err != nil {
		return admin.BackupPlan{}, err
	}
	reschedule(&plan, in)
	every := time.Duration(plan.Every) * time.Second
	if every != 0 && every < minEvery || plan.Keep < 0 {
		return admin.BackupPlan{}, fmt.Errorf("invalid schedule (every %s, keep %d): "+
			"the interval must be at least %s and the count must not be negative", every, plan.Keep, minEvery)
	}
	to, err := o.claimPlace(ctx, plan, in.To, in.TakeOver)
	if err != nil {
		return admin.BackupPlan{}, err
	}
	err = o.decided(ctx, "ScheduleBackups", map[string]any{"every": every.String(), "keep": plan.Keep, "to": shownPlace(to)}, func(d *fsm.Draft) error {
		var missing error
		fsm.ChangeBackupPlan(d, func(p *fsm.BackupPlan) {
			if in.To != nil {
				p.To, p.Suspended, p.Failed, p.Cause = to, false, 0, ""
			}
			if in.TakeOver { // the place may have no backup of this cluster, so one is due
				p.Done = 0
			}
			if missing = planned(*p); missing == nil {
				reschedule(p, in)
			}
		})
		return missing
	})
	if err != nil {
		return admin.BackupPlan{}, err
	}
	return o.BackupPlan(ctx)
}

func reschedule(p *fsm.BackupPlan, in admin.BackupSchedule) {
	p.Every, p.Keep, p.Data = *cmp.Or(in.Every, &p.Every), *cmp.Or(in.Keep, &p.Keep), *cmp.Or(in.Data, &p.Data)
}

// planned returns what a plan lacks.
func planned(p fsm.BackupPlan) error {
	switch {
	case p.Recipient == "":
		return errors.New("no backup encryption key is configured: create one with `hive backup key`")
	case p.To.Directory == "" && p.To.Bucket == "":
		return errors.New("no backup location is configured: specify one with --to")
	}
	return nil
}

// backupPlace checks a place that an operator named, and seals its secret.
func (o *Operator) backupPlace(in admin.BackupPlace) (out fsm.BackupPlace, err error) {
	if in.Directory != "" {
		if in.Bucket != "" || !filepath.IsAbs(in.Directory) {
			return out, fmt.Errorf("the directory %q must be an absolute path", in.Directory)
		}
		return fsm.BackupPlace{Directory: filepath.Clean(in.Directory)}, nil
	}
	u, err := url.Parse(in.Endpoint)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || strings.Trim(u.Path, "/") != "" {
		return out, fmt.Errorf("the endpoint %q must be a URL such as https://s3.eu-west-1.amazonaws.com", in.Endpoint)
	}
	if in.Bucket == "" || in.AccessKey == "" || in.SecretKey == "" {
		return out, errors.New("an S3 location requires a bucket, an access key ID and a secret access key")
	}
	out = fsm.BackupPlace{
		Endpoint: strings.TrimSuffix(in.Endpoint, "/"), Bucket: in.Bucket, Region: in.Region, AccessKey: in.AccessKey,
	}
	if out.CA, err = pki.CleanCAs(in.CA); err != nil {
		return out, err
	}
	if prefix := strings.Trim(in.Prefix, "/"); prefix != "" {
		out.Prefix = prefix + "/"
	}
	out.Secret, err = o.cfg.Sealer.Seal([]byte(in.SecretKey), fsm.BackupSecret)
	return out, err
}

// shownPlace names a place for people.
func shownPlace(p fsm.BackupPlace) string {
	if p.Bucket == "" {
		return p.Directory
	}
	return "s3://" + p.Bucket + "/" + p.Prefix
}

func hasData(v *fsm.View) bool {
	return fsm.Buckets.Count(v)+fsm.Volumes.Count(v)+fsm.Snapshots.Count(v) > 0
}
