package operator

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"hive/fsm"
	"hive/node/admin"
)

// Meters counts the bytes of buckets. s3.Service implements it.
type Meters interface {
	SyncMeters(ctx context.Context, account fsm.AccountID, planned string) error
	BucketBytes(ctx context.Context, bucket fsm.BucketName) (int64, error)
}

// needLevel returns fsm.ErrNewer while a member is too old for a level.
func (o *Operator) needLevel(level int) error {
	return o.cfg.Control.View(func(v *fsm.View) error {
		if !fsm.LevelReached(v, level) {
			return fsm.ErrNewer
		}
		return nil
	})
}

// setQuotas checks all limits before it sets the first.
func (o *Operator) setQuotas(ctx context.Context, account fsm.AccountID, limits map[string]int64) error {
	for name, limit := range limits {
		if fsm.IsStorageQuota(name) {
			if err := o.needLevel(3); err != nil {
				return err
			}
		}
		err := o.cfg.Control.View((&fsm.SetQuota{Account: account, Name: name, Limit: limit}).Check)
		if errors.Is(err, fsm.ErrInvalid) {
			return fmt.Errorf("invalid quota %s=%d: "+
				"expected a name from `hive account quota %s` and a number, or -1 for the default", name, limit, account)
		}
		if err != nil {
			return err
		}
	}
	for name, limit := range limits {
		if err := o.setQuota(ctx, &fsm.SetQuota{Account: account, Name: name, Limit: limit}); err != nil {
			return err
		}
	}
	return nil
}

func (o *Operator) setQuota(ctx context.Context, cmd *fsm.SetQuota) error {
	parameters := map[string]any{"quota": cmd.Name, "limit": cmd.Limit}
	if !fsm.IsStorageQuota(cmd.Name) || cmd.Name == fsm.QuotaSnapshotGiB {
		return o.operated(ctx, cmd.Account, "SetQuota", parameters, cmd)
	}
	meters, err := o.cfg.Meters()
	if err == nil && cmd.Limit != fsm.NoLimit {
		err = meters.SyncMeters(ctx, cmd.Account, cmd.Name)
	}
	if err != nil {
		return err
	}
	err = o.operated(ctx, cmd.Account, "SetQuota", parameters, cmd)
	return errors.Join(err, meters.SyncMeters(context.WithoutCancel(ctx), cmd.Account, ""))
}

// countFor limits how long an account's details wait for a scan of its buckets, which is needed if it has no quota.
const countFor = 3 * time.Second

// accountDetails returns an account with its quotas. A usage that cannot be counted now is -1.
func (o *Operator) accountDetails(ctx context.Context, id fsm.AccountID) (admin.Account, error) {
	row, err := o.accountRow(id, true)
	if err != nil {
		return row, err
	}
	limited, cancel := context.WithTimeout(ctx, countFor)
	defer cancel()
	bytes, largest, uncounted := o.cfg.Usage(limited, id)
	for i := range row.Quotas {
		q := &row.Quotas[i]
		if slices.ContainsFunc(fsm.Modules(), func(m *fsm.Module) bool { return m.Store != nil && m.Store.Quota == q.Name }) {
			if q.Used = largest[q.Name]; uncounted != nil {
				q.Used = -1
			}
		}
		if q.Name != fsm.QuotaS3Bytes {
			continue
		}
		if q.Default {
			ctx = limited
		}
		buckets, err := o.BucketQuotas(ctx, string(id), "")
		if err != nil && !q.Default {
			return row, err
		}
		for _, b := range buckets {
			bytes += b.Used
		}
		if q.Used = bytes; err != nil || uncounted != nil && !errors.Is(uncounted, fsm.ErrNewer) {
			q.Used = -1
		}
	}
	return row, nil
}

// BucketQuotas returns the usage and limits of buckets. account and bucket select some, unless they are empty.
func (o *Operator) BucketQuotas(ctx context.Context, account string, bucket fsm.BucketName,
) ([]admin.BucketQuota, error) {
	rows, err := o.bucketLimits(ctx, account, bucket)
	if err != nil {
		return nil, err
	}
	meters, err := o.cfg.Meters()
	for i := 0; err == nil && i < len(rows); i++ {
		rows[i].Used, err = meters.BucketBytes(ctx, rows[i].Bucket)
	}
	return rows, err
}

func (o *Operator) bucketLimits(ctx context.Context, account string, bucket fsm.BucketName,
) ([]admin.BucketQuota, error) {
	var owner fsm.Account
	err := o.cfg.Control.ReadIndex(ctx)
	if err == nil && account != "" {
		owner, err = o.account(ctx, account)
	}
	if err != nil {
		return nil, err
	}
	rows := []admin.BucketQuota{}
	err = o.cfg.Control.View(func(v *fsm.View) error {
		quotas := fsm.ByteQuotasIn(v)
		for name, b := range fsm.Buckets.Scan(v, bucket) {
			if (bucket == "" || name == bucket) && (account == "" || b.Owner == owner.ID) {
				limits, _ := quotas.Of(b.Owner, name)
				rows = append(rows, admin.BucketQuota{Bucket: name, Account: b.Owner, Limit: limits.Bucket})
			}
		}
		if bucket != "" && len(rows) == 0 {
			return fmt.Errorf("bucket %q not found: see `hive s3 quota`", bucket)
		}
		return nil
	})
	return rows, err
}

// SetBucketQuota sets or removes the byte quota of a bucket, and returns its row.
func (o *Operator) SetBucketQuota(ctx context.Context, account string, q admin.BucketQuota,
) ([]admin.BucketQuota, error) {
	if q.Bucket == "" {
		return nil, errors.New("a bucket is required")
	}
	rows, err := o.bucketLimits(ctx, account, q.Bucket)
	if err != nil {
		return nil, err
	}
	if err := o.setQuotas(ctx, rows[0].Account, map[string]int64{fsm.BucketQuota(q.Bucket): q.Limit}); err != nil {
		return nil, err
	}
	return o.BucketQuotas(ctx, account, q.Bucket)
}
