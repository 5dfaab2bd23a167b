package rds

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"hive/fsm"
	"hive/internal/dbagent"
)

// credentialLife limits how long one backup or restore can take, because pgBackRest reads its credentials once.
const credentialLife = 36 * time.Hour

// What a guest may do to the bucket of its own backups, and to that of its source.
const (
	readActions  = `"s3:ListBucket","s3:GetObject"`
	writeActions = readActions + `,"s3:PutObject","s3:DeleteObject","s3:AbortMultipartUpload"`
)

// repository returns a guest's access to backups. It creates their bucket if that is missing.
func (s *Service) repository(ctx context.Context, id, actions string) (out dbagent.Repository, err error) {
	var x fsm.DBBackup
	var bucket fsm.Bucket
	err = s.cfg.Control.View(func(v *fsm.View) (err error) {
		x, _ = fsm.DBBackupByID(v, id)
		bucket, _ = fsm.Buckets.Get(v, fsm.BucketName(x.Bucket))
		out.Passphrase, err = s.openPassphrase(v, &x)
		return err
	})
	if err == nil && bucket.Owner != fsm.DatabaseAccount {
		where := &types.CreateBucketConfiguration{LocationConstraint: types.BucketLocationConstraint(s.cfg.Region)}
		if s.cfg.Region == "us-east-1" {
			where = nil
		}
		err = s.call(ctx, s.cfg.S3, &s3.CreateBucketInput{Bucket: &x.Bucket, CreateBucketConfiguration: where})
	}
	if err != nil {
		return out, err
	}
	policy := fmt.Sprintf(`{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":[%s],`+
		`"Resource":["arn:aws:s3:::%[2]s","arn:aws:s3:::%[2]s/*"]}}`, actions, x.Bucket)
	keys, err := s.cfg.Delegate(string(fsm.DatabaseAccount), x.ID, policy, credentialLife)
	if err != nil {
		return out, err
	}
	out.Bucket, out.Region, out.CA = x.Bucket, s.cfg.Region, string(s.cfg.ClusterCA())
	out.AccessKey, out.SecretKey, out.SessionToken = *keys.AccessKeyId, *keys.SecretAccessKey, *keys.SessionToken
	return out, nil
}

// expired reports whether retained backups have outlived their retention period.
func (s *Service) expired(x *fsm.DBBackup) bool {
	return x.Status == backupsRetained && time.UnixMilli(x.Latest).AddDate(0, 0, int(x.Source.Config.Retention)).Before(s.cfg.ExpiryClock())
}

// removeBackup takes one step toward deleting backups that were deleted or have expired. A restore from them ends first.
func (s *Service) removeBackup(ctx context.Context, x *fsm.DBBackup) error {
	var stored bool
	err := s.steps.Change(ctx, func(d *fsm.Draft) error {
		now, ok := fsm.DBBackups.Read(d, x.Key())
		bucket, _ := fsm.Buckets.Get(d.View(), fsm.BucketName(x.Bucket))
		switch stored = false; {
		case !ok || isOrigin(d.View(), x.Account, func(db *fsm.DBInstance) bool { return db.Origin.Backup == x.ID }):
		case now.Status != deleting: // no further restore may begin
			now.Status = deleting
			backups.save(d, &now)
		case bucket.Owner == fsm.DatabaseAccount:
			stored = true
		default:
			fsm.DBBackups.Remove(d, x.Key())
		}
		return nil
	})
	if err != nil || !stored {
		return err
	}
	return s.emptyBucket(ctx, &x.Bucket)
}

// emptyBucket deletes a page of objects, or else the unfinished uploads and the bucket.
func (s *Service) emptyBucket(ctx context.Context, bucket *string) error {
	objects, err := ask[s3.ListObjectsV2Output](ctx, s, s.cfg.S3, &s3.ListObjectsV2Input{Bucket: bucket})
	if err != nil {
		return err
	}
	if len(objects.Contents) > 0 {
		all := &types.Delete{Quiet: new(true)}
		for _, o := range objects.Contents {
			all.Objects = append(all.Objects, types.ObjectIdentifier{Key: o.Key})
		}
		return s.call(ctx, s.cfg.S3, &s3.DeleteObjectsInput{Bucket: bucket, Delete: all})
	}
	uploads, err := ask[s3.ListMultipartUploadsOutput](ctx, s, s.cfg.S3, &s3.ListMultipartUploadsInput{Bucket: bucket})
	if err != nil {
		return err
	}
	for _, u := range uploads.Uploads {
		err = errors.Join(err, s.call(ctx, s.cfg.S3, &s3.AbortMultipartUploadInput{Bucket: bucket, Key: u.Key, UploadId: u.UploadId}))
	}
	return errors.Join(err, s.call(ctx, s.cfg.S3, &s3.DeleteBucketInput{Bucket: bucket}))
}
