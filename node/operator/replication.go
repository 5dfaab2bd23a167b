package operator

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"
	"time"

	"hive/fsm"
	"hive/internal/pki"
	"hive/node/admin"
)

// Replication is the part of S3 that copies versions to other buckets.
type Replication interface {
	// Test returns an error unless the bucket of a target admits Hive and has versioning.
	Test(ctx context.Context, t fsm.ReplicationTarget) error
	// Resync begins to copy the existing versions of a bucket.
	Resync(ctx context.Context, bucket fsm.BucketName, again bool) error
}

// ReplicationTargets returns the targets of all accounts.
func (o *Operator) ReplicationTargets(ctx context.Context) ([]admin.ReplicationTarget, error) {
	if err := o.cfg.Control.ReadIndex(ctx); err != nil {
		return nil, err
	}
	out := []admin.ReplicationTarget{}
	return out, o.cfg.Control.View(func(v *fsm.View) error {
		for _, t := range fsm.ReplicationTargets.Scan(v, "") {
			out = append(out, toldTarget(t))
		}
		return nil
	})
}

func toldTarget(t fsm.ReplicationTarget) admin.ReplicationTarget {
	return admin.ReplicationTarget{Bucket: t.Bucket, Account: t.Account, Endpoint: t.Endpoint, Region: t.Region, AccessKey: t.AccessKey, CA: t.CA, Name: fsm.BucketName(t.Name)}
}

// AddReplicationTarget registers a bucket elsewhere, or replaces its registration, after it has answered.
func (o *Operator) AddReplicationTarget(ctx context.Context, in admin.ReplicationTarget) (admin.ReplicationTarget, error) {
	u, err := url.Parse(in.Endpoint)
	switch {
	case in.Bucket == "" || len(in.Bucket) > 63 || strings.ContainsAny(string(in.Bucket+in.Name), "/\x00 "):
		return in, fmt.Errorf("invalid bucket name %q", in.Bucket)
	case err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || u.User != nil || strings.Trim(u.Path, "/") != "" || u.RawQuery != "":
		return in, fmt.Errorf("invalid endpoint %q: "+
			"expected a URL such as https://s3.eu-west-1.amazonaws.com or http://10.0.0.1:9999", in.Endpoint)
	case in.AccessKey == "" || in.SecretKey == "":
		return in, errors.New("an access key ID and a secret access key for the destination are required")
	case in.CA != "" && !pki.AddCAs(x509.NewCertPool(), in.CA):
		return in, errors.New("the CA file contains no PEM certificate")
	}
	if in.Account, err = o.targetAccount(in.Account); err != nil {
		return in, err
	}
	made := fsm.ReplicationTarget{
		Account: in.Account, Bucket: in.Bucket, Endpoint: strings.TrimSuffix(in.Endpoint, "/"), Region: cmp.Or(in.Region, "us-east-1"), AccessKey: in.AccessKey, CA: in.CA, Name: string(in.Name),
	}
	if made.Secret, err = o.cfg.Sealer.Seal([]byte(in.SecretKey), made.SealContext()); err != nil {
		return in, err
	}
	if err := o.cfg.Replication.Test(ctx, made); err != nil {
		return in, err
	}
	told := map[string]any{"bucket": made.Bucket, "account": made.Account, "endpoint": made.Endpoint, "accessKeyId": made.AccessKey} // without the secret
	return toldTarget(made), o.decided(ctx, "AddReplicationTarget", told, func(d *fsm.Draft) error {
		if _, here := fsm.Buckets.Read(d, made.Bucket); here {
			return fmt.Errorf("bucket %s is in this cluster: replication rules can use it without a target", made.Bucket)
		}
		key := fsm.NewTargetKey(made.Account, made.Bucket)
		fsm.ReplicationTargets.Read(d, key)
		fsm.ReplicationTargets.Save(d, key, made)
		return nil
	})
}

// targetAccount returns the account of a request, or the first one.
func (o *Operator) targetAccount(id fsm.AccountID) (fsm.AccountID, error) {
	if id == "" {
		return o.FirstAccount()
	}
	return id, o.cfg.Control.View(func(v *fsm.View) error {
		if _, ok := fsm.AccountOf(v, id); !ok {
			return fmt.Errorf("account %s not found: see `hive account list`", id)
		}
		return nil
	})
}

// replicationTarget returns the record of a registered target.
func (o *Operator) replicationTarget(ctx context.Context, account fsm.AccountID, bucket fsm.BucketName) (t fsm.ReplicationTarget, err error) {
	if err = o.cfg.Control.ReadIndex(ctx); err != nil {
		return t, err
	}
	if account, err = o.targetAccount(account); err != nil {
		return t, err
	}
	return t, o.cfg.Control.View(func(v *fsm.View) error {
		var ok bool
		if t, ok = fsm.ReplicationTargets.Get(v, fsm.NewTargetKey(account, bucket)); !ok {
			return fmt.Errorf("target %s not found in account %s: see `hive replication-target list`", bucket, account)
		}
		return nil
	})
}

// RemoveReplicationTarget forgets a target. Copies that are due there then fail.
func (o *Operator) RemoveReplicationTarget(ctx context.Context, account fsm.AccountID, bucket fsm.BucketName) error {
	t, err := o.replicationTarget(ctx, account, bucket)
	if err != nil {
		return err
	}
	return o.decided(ctx, "RemoveReplicationTarget", map[string]any{"bucket": bucket, "account": t.Account}, func(d *fsm.Draft) error {
		key := fsm.NewTargetKey(t.Account, bucket)
		if _, ok := fsm.ReplicationTargets.Read(d, key); ok {
			fsm.ReplicationTargets.Remove(d, key)
		}
		return nil
	})
}

// TestReplicationTarget returns an error unless a registered target can be used.
func (o *Operator) TestReplicationTarget(ctx context.Context, in admin.ReplicationTarget) (admin.ReplicationTarget, error) {
	t, err := o.replicationTarget(ctx, in.Account, in.Bucket)
	if err != nil {
		return in, err
	}
	return toldTarget(t), o.cfg.Replication.Test(ctx, t)
}

// ResyncReplication begins to copy the existing versions of a bucket.
func (o *Operator) ResyncReplication(ctx context.Context, in admin.ReplicationResync) (admin.ReplicationResync, error) {
	account := fsm.AccountID("")
	err := o.cfg.Control.View(func(v *fsm.View) error {
		b, ok := fsm.Buckets.Get(v, in.Bucket)
		if account = b.Owner; !ok || !fsm.BucketConfigs.Has(v, fsm.NewBucketConfigKey(in.Bucket, "PutBucketReplication", "")) {
			return fmt.Errorf("bucket %s does not exist or has no replication rules", in.Bucket)
		}
		return nil
	})
	if err != nil {
		return in, err
	}
	return in, o.operate(ctx, account, "ResyncReplication", map[string]any{"bucket": in.Bucket, "again": in.Again}, func(ctx context.Context) error {
		return o.cfg.Replication.Resync(ctx, in.Bucket, in.Again)
	})
}

// maxCounted is how many copies that are due are counted for each destination and index group.
const maxCounted = 10_000

// replicationCount is the state of replication in one index group.
type replicationCount struct {
	Due     []dueCount
	Resyncs map[fsm.BucketName]fsm.Resync
}

type dueCount struct {
	Bucket, To fsm.BucketName
	Count      int
	More       bool
	Oldest     int64 // Unix time in ms
}

var replicationCounter = newIndexCounter("replication-count", func(v *fsm.View) replicationCount {
	out := replicationCount{Resyncs: maps.Collect(fsm.Resyncs.From(v, ""))}
	fsm.CountDueReplicas(v, maxCounted, func(bucket, to fsm.BucketName, count int, more bool, oldest int64) {
		out.Due = append(out.Due, dueCount{bucket, to, count, more, oldest})
	})
	return out
})

// Replications returns the state of the buckets' replication. Copies that a split is moving can be miscounted.
func (o *Operator) Replications(ctx context.Context) ([]admin.Replication, error) {
	counts, err := replicationCounter.all(ctx, o.cfg.Router)
	if err != nil {
		return nil, err
	}
	found := map[fsm.BucketName]*admin.Replication{}
	of := func(name fsm.BucketName) *admin.Replication {
		if found[name] == nil {
			found[name] = &admin.Replication{Bucket: name}
		}
		return found[name]
	}
	for _, count := range counts {
		for _, d := range count.Due {
			addDue(of(d.Bucket), admin.DueCopies{To: d.To, Count: d.Count, More: d.More, Oldest: time.UnixMilli(d.Oldest).UTC()})
		}
		for name, x := range count.Resyncs {
			r := of(name)
			if r.Resync == nil {
				r.Resync = &admin.Resync{Started: time.UnixMilli(x.Started).UTC(), Done: true}
			}
			r.Resync.Found += x.Queued
			r.Resync.Done = r.Resync.Done && x.Done
		}
	}
	out := []admin.Replication{}
	for _, r := range found {
		out = append(out, *r)
	}
	slices.SortFunc(out, func(a, b admin.Replication) int { return cmp.Compare(a.Bucket, b.Bucket) })
	return out, nil
}

func addDue(r *admin.Replication, d admin.DueCopies) {
	i := slices.IndexFunc(r.Due, func(x admin.DueCopies) bool { return x.To == d.To })
	if i < 0 {
		r.Due = append(r.Due, d)
		return
	}
	x := &r.Due[i]
	x.Count, x.More = x.Count+d.Count, x.More || d.More
	if d.Oldest.Before(x.Oldest) {
		x.Oldest = d.Oldest
	}
}
