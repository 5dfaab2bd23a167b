package rds

import (
	"context"
	"time"

	"hive/fsm"
	"hive/service/managed"
	"hive/service/rds/dbagent"
	"hive/service/rds/rdsfsm"
)

// credentialLife limits how long one backup or restore can take, because pgBackRest reads its credentials once.
const credentialLife = 36 * time.Hour

// repository returns a guest's access to backups. It creates their bucket if that is missing.
func (s *Service) repository(ctx context.Context, id string, may managed.Access) (out dbagent.Repository, err error) {
	var x rdsfsm.DBBackup
	var bucket fsm.Bucket
	err = s.cfg.Control.View(func(v *fsm.View) (err error) {
		x, _ = rdsfsm.DBBackupByID(v, id)
		bucket, _ = fsm.Buckets.Get(v, fsm.BucketName(x.Bucket))
		out.Passphrase, err = s.openPassphrase(v, &x)
		return err
	})
	if err == nil && bucket.Owner != rdsfsm.Account {
		err = s.account().CreateBucket(ctx, x.Bucket)
	}
	if err != nil {
		return out, err
	}
	keys, err := s.account().Credentials(x.ID, x.Bucket, may, credentialLife)
	if err != nil {
		return out, err
	}
	out.Bucket, out.Region, out.CA = x.Bucket, s.cfg.Region, string(s.cfg.ClusterCA())
	out.AccessKey, out.SecretKey, out.SessionToken = *keys.AccessKeyId, *keys.SecretAccessKey, *keys.SessionToken
	return out, nil
}

// expired reports whether retained backups have outlived their retention period.
func (s *Service) expired(x *rdsfsm.DBBackup) bool {
	return x.Status == backupsRetained && time.UnixMilli(x.Latest).AddDate(0, 0, int(x.Source.Config.Retention)).Before(s.cfg.ExpiryClock())
}

// removeBackup takes one step toward deleting backups that were deleted or have expired. A restore from them ends first.
func (s *Service) removeBackup(ctx context.Context, x *rdsfsm.DBBackup) error {
	var stored bool
	err := s.steps.Change(ctx, func(d *fsm.Draft) error {
		now, ok := rdsfsm.DBBackups.Read(d, x.Key())
		bucket, _ := fsm.Buckets.Get(d.View(), fsm.BucketName(x.Bucket))
		switch stored = false; {
		case !ok || isOrigin(d.View(), x.Account, func(db *rdsfsm.DBInstance) bool { return db.Origin.Backup == x.ID }):
		case now.Status != deleting: // no further restore may begin
			now.Status = deleting
			backups.save(d, &now)
		case bucket.Owner == rdsfsm.Account:
			stored = true
		default:
			rdsfsm.DBBackups.Remove(d, x.Key())
		}
		return nil
	})
	if err != nil || !stored {
		return err
	}
	return s.account().EmptyBucket(ctx, &x.Bucket)
}
