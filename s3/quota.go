package s3

import (
	"context"
	"errors"
	"slices"

	"hive/fsm"
)

// byteQuotas is cached until a quota changes, so a write without one costs two map lookups.
func (s *Service) byteQuotas() (all fsm.ByteQuotas, err error) {
	if s.watched == nil {
		err = s.local(s.cfg.Control, func(v *fsm.View) error { all = fsm.ByteQuotasIn(v); return nil })
		return all, err
	}
	read := func(v *fsm.View) (fsm.ByteQuotas, error) { return fsm.ByteQuotasIn(v), nil }
	return s.quotasKept.Get(s.watched, read, quotaTables...)
}

var quotaTables = []fsm.AnyTable{fsm.QuotaTable()}

// byteLimits returns the limits for a write to t's index group, or nil if no quota applies.
func (s *Service) byteLimits(ctx context.Context, sc scope, t target) (*fsm.ByteLimits, error) {
	all, err := s.byteQuotas()
	owner := ownerFor(sc.caller, t.bucket)
	quota, limited := all.Of(owner, t.bucket)
	if err != nil || !limited {
		return nil, err
	}
	own, elsewhere := s.groupNumber(t.id), make([]fsm.ByteLimits, len(s.cfg.Index))
	err = s.eachIndex(ctx, func(ctx context.Context, i int, g Group) error {
		if err := s.meter(ctx, g, t.bucket); err != nil || i == own { // a new bucket has no meter yet
			return err
		}
		return s.view(ctx, g, func(v *fsm.View) error {
			elsewhere[i].Bucket, _ = fsm.MeteredBytes(v, t.bucket)
			elsewhere[i].Account = fsm.UsedOf(v, owner, fsm.QuotaS3Bytes)
			return nil
		})
	})
	left := quota
	for _, used := range elsewhere {
		left.Bucket, left.Account = reduced(left.Bucket, used.Bucket), reduced(left.Account, used.Account)
	}
	return &left, err
}

func reduced(limit, by int64) int64 {
	if limit == fsm.NoLimit {
		return limit
	}
	return max(limit-by, 0)
}

// admitBytes refuses a write over a quota before its body is read. growth returns the bytes that it would add. The
// write's command checks again, so concurrent writes cannot share the same free space.
func (s *Service) admitBytes(ctx context.Context, sc scope, t target, growth func(*fsm.View) int64) error {
	limits, err := s.byteLimits(ctx, sc, t)
	if err != nil || limits == nil {
		return err
	}
	check := func(v *fsm.View) error { return limits.Check(v, t.bucket, growth(v)) }
	if s.local(t.group, check) == nil {
		return nil
	}
	return quotaError(s.view(ctx, t.group, check), t) // another node may have freed space
}

func (s *Service) admitObject(ctx context.Context, sc scope, t target, size int64) error {
	return s.admitBytes(ctx, sc, t, func(v *fsm.View) int64 { return size - fsm.ReplacedBytes(v, t.id) })
}

// quotaError translates the refusal of a write over a quota. AWS has no such error, so the code is that of Ceph.
func quotaError(err error, t target) error {
	refusal, ok := errors.AsType[*fsm.Error](err)
	if !ok || !errors.Is(err, fsm.ErrLimit) {
		return err
	}
	if refusal.Name == fsm.QuotaBucketBytes {
		return bucketQuotaExceeded.with("BucketName", string(t.bucket))
	}
	return ownerQuotaExceeded.with("BucketName", string(t.bucket))
}

// meter returns once an index group has counted a bucket.
func (s *Service) meter(ctx context.Context, g Group, bucket fsm.BucketName) error {
	for {
		complete := false
		err := s.local(g, func(v *fsm.View) error { _, complete = fsm.MeteredBytes(v, bucket); return nil })
		if err != nil || complete {
			return err
		}
		if err := g.Propose(ctx, &fsm.MeterBucket{Bucket: bucket}); err != nil {
			return err
		}
	}
}

func (s *Service) unmeter(ctx context.Context, g Group, bucket fsm.BucketName) error {
	metered := false
	err := s.local(g, func(v *fsm.View) error { metered = fsm.Metered(v, bucket); return nil })
	if err != nil || !metered {
		return err
	}
	return g.Propose(ctx, &fsm.MeterBucket{Bucket: bucket, Remove: true})
}

// SyncMeters gives meters to those buckets of an account that are under a quota, and removes the others. planned
// names a quota that is about to be set, or is "". Counting its buckets first keeps writes from waiting for the
// count.
func (s *Service) SyncMeters(ctx context.Context, account fsm.AccountID, planned string) error {
	var done []fsm.BucketName
	for first := true; ; first = false { // until no quota has changed meanwhile
		var with, without []fsm.BucketName
		err := s.view(ctx, s.cfg.Control, func(v *fsm.View) error {
			quotas := fsm.ByteQuotasIn(v)
			for name := range fsm.Buckets.KeysBy(v, fsm.ByAccount, string(account)) {
				if _, ok := quotas.Of(account, name); ok || planned == fsm.QuotaS3Bytes || planned == fsm.BucketQuota(name) {
					with = append(with, name)
				} else {
					without = append(without, name)
				}
			}
			return nil
		})
		if err != nil || !first && slices.Equal(with, done) {
			return err
		}
		err = s.eachIndex(ctx, func(ctx context.Context, _ int, g Group) error {
			return s.setMeters(ctx, g, with, without)
		})
		if err != nil {
			return err
		}
		done = with
	}
}

func (s *Service) setMeters(ctx context.Context, g Group, with, without []fsm.BucketName) error {
	if err := g.ReadIndex(ctx); err != nil {
		return err
	}
	for _, name := range with {
		if err := s.meter(ctx, g, name); err != nil {
			return err
		}
	}
	for _, name := range without {
		if err := s.unmeter(ctx, g, name); err != nil {
			return err
		}
	}
	return nil
}

// BucketBytes returns what a bucket counts toward quotas. Without a meter it scans the bucket's index.
func (s *Service) BucketBytes(ctx context.Context, bucket fsm.BucketName) (total int64, err error) {
	for _, g := range s.cfg.Index {
		count, complete := fsm.BucketCount{Bucket: bucket}, false
		for !complete {
			err := s.view(ctx, g, func(v *fsm.View) error {
				if bytes, ok := fsm.MeteredBytes(v, bucket); ok {
					count.Bytes, complete = bytes, true
				} else {
					complete = count.Step(v)
				}
				return nil
			})
			if err != nil {
				return 0, err
			}
		}
		total += count.Bytes
	}
	return total, nil
}
