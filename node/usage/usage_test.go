package usage

import (
	"context"
	"errors"
	"testing"

	"hive/fsm"
	"hive/fsm/fsmtest"
	"hive/index/indextest"
	"hive/service/rds/rdsfsm"
)

// sizes implements Buckets. The key "" has the account's own.
type sizes map[fsm.BucketName]int64

func (s sizes) BucketBytes(_ context.Context, name fsm.BucketName) (int64, error) {
	return s[name], nil
}
func (s sizes) MeteredBytes(context.Context, fsm.AccountID) (int64, error) { return s[""], nil }

func TestDatabaseBackupsCountTowardTheirTenantsQuota(t *testing.T) {
	g := fsmtest.WithAccount(t)
	g.Must(t, &fsm.SetQuota{Account: fsmtest.Account, Name: fsm.QuotaS3Bytes, Limit: 1000})
	g.Decide(t, func(d *fsm.Draft) {
		for bucket, account := range map[string]fsm.AccountID{"own": fsmtest.Account, "foreign": "000000000001"} {
			x := rdsfsm.DBBackup{Bucket: bucket}
			x.ID, x.Account = "ab-"+bucket, account
			rdsfsm.DBBackups.Save(d, fsm.Key(string(account), x.ID), x)
		}
	})
	buckets := func() (Buckets, error) { return sizes{"": 100, "own": 600, "foreign": 5000}, nil }
	l := New(Config{Control: g, Router: indextest.New(t, g).Router, Buckets: buckets})
	if err := l.Charge(t.Context(), fsmtest.Account, 301); !errors.Is(err, fsm.ErrLimit) {
		t.Errorf("over the quota: %v", err)
	}
	if err := l.Charge(t.Context(), fsmtest.Account, 300); err != nil {
		t.Errorf("within the quota: %v", err)
	}
}
