package s3

import (
	"context"
	"errors"
	"slices"

	"hive/fsm"
	"hive/index"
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

// growth is what a write adds to a bucket.
type growth struct {
	target
	size     int64 // -1 while it is unknown
	replaced func(*fsm.View) int64
	stored   bool // the write's command is next
}

func objectGrowth(t target, size int64) growth {
	id := t.id
	return growth{target: t, size: size, replaced: func(v *fsm.View) int64 { return fsm.ReplacedBytes(v, id) }}
}

func (w growth) committing() growth {
	w.stored = true
	return w
}

// exactGroups is how many index groups a write may ask for their usage, unless the cluster has more keyspaces.
const exactGroups = 4

// byteLimits returns the limits for a write's command, or nil if it needs none. With many groups, and while a split
// moves bytes between meters, it decides by an estimate instead.
func (s *Service) byteLimits(ctx context.Context, sc scope, w growth) (limits *fsm.ByteLimits, _ error) {
	all, err := s.byteQuotas()
	key := estimateKey{usageRequest: usageRequest{w.bucket, ownerFor(sc.caller, w.bucket)}}
	limited := false
	if key.quota, limited = all.Of(key.Owner, w.bucket); err != nil || !limited {
		return nil, err
	}
	var span fsm.Span
	if key.quota.Account == fsm.NoLimit {
		span = fsm.BucketSpan(w.bucket)
	} else if s.cfg.OtherBytes != nil {
		err := s.inTime(ctx, func(ctx context.Context) error {
			other, err := s.cfg.OtherBytes(ctx, key.Owner)
			key.quota.Account = reduced(key.quota.Account, other)
			return err
		})
		if err != nil {
			return nil, err
		}
	}
	err = s.route(ctx, w.id, func(ctx context.Context, own index.Group) error {
		groups, err := s.cfg.Router.Groups(span)
		if err != nil {
			return err
		}
		if len(groups) > max(exactGroups, s.cfg.Router.Keyspaces()) || slices.ContainsFunc(groups, filling) {
			return s.chargeEstimate(ctx, key, groups, w)
		}
		if err := meter(ctx, own, w.bucket); err != nil {
			return err
		}
		others := slices.DeleteFunc(groups, func(g index.Group) bool { return g.ID() == own.ID() })
		used, err := s.usageIn(ctx, others, key.usageRequest)
		if err != nil {
			return err
		}
		limits = &fsm.ByteLimits{
			Bucket: reduced(key.quota.Bucket, used.Bucket), Account: reduced(key.quota.Account, used.Account),
		}
		return nil
	})
	return limits, quotaError(err, w.target)
}

func reduced(limit, by int64) int64 {
	if limit == fsm.NoLimit {
		return limit
	}
	return max(limit-by, 0)
}

// admitBytes refuses a write over a quota before its body is read. The write's command checks again, so concurrent
// writes cannot share the same free space.
func (s *Service) admitBytes(ctx context.Context, sc scope, w growth) error {
	limits, err := s.byteLimits(ctx, sc, w)
	if err != nil || limits == nil {
		return err
	}
	check := func(v *fsm.View) error { return limits.Check(v, w.bucket, w.size-w.replaced(v)) }
	if err := s.peekKey(ctx, w.id, check); !refused(err) {
		return err
	}
	return quotaError(s.viewKey(ctx, w.id, check), w.target) // another node may have freed space
}

func (s *Service) admitObject(ctx context.Context, sc scope, t target, size int64) error {
	return s.admitBytes(ctx, sc, objectGrowth(t, size))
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
func meter(ctx context.Context, g index.Group, bucket fsm.BucketName) error {
	for {
		cmd := &fsm.MeterBucket{Bucket: bucket}
		complete, err := meteredQuery.Peek(ctx, g, cmd)
		if err != nil || complete {
			return err
		}
		if err := g.Propose(ctx, cmd); err != nil {
			return err
		}
	}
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
		err = s.cfg.Router.Each(ctx, fsm.Span{}, func(ctx context.Context, g index.Group) error {
			return s.setMeters(ctx, g, with, without)
		})
		if err != nil {
			return err
		}
		done = with
	}
}

// setMeters has a deadline for each step, because a count can take long.
func (s *Service) setMeters(ctx context.Context, g index.Group, with, without []fsm.BucketName) error {
	for i, name := range slices.Concat(with, without) {
		cmd := &fsm.MeterBucket{Bucket: name, Remove: i >= len(with)}
		for done := !g.Overlaps(fsm.BucketSpan(name)); !done; {
			err := s.inTime(ctx, func(ctx context.Context) (err error) {
				if done, err = meteredQuery.Ask(ctx, g, cmd); err != nil || done {
					return err
				}
				return g.Propose(ctx, cmd)
			})
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// meteredQuery reports whether a command has nothing left to do.
var meteredQuery = index.NewQuery("s3.metered", func(v *fsm.View, cmd *fsm.MeterBucket) (bool, error) {
	if cmd.Remove {
		return !fsm.Metered(v, cmd.Bucket), nil
	}
	_, complete := fsm.MeteredBytes(v, cmd.Bucket)
	return complete, nil
})
