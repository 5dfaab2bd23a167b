package s3

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"hive/fsm"
	"hive/index"
	"hive/internal/supervise"
)

// usage is the bytes of a bucket, and those of all its owner's buckets that have a meter.
type usage struct{ Bucket, Account int64 }

type usageRequest struct {
	Bucket fsm.BucketName
	Owner  fsm.AccountID
}

type usageResponse struct {
	Used     usage
	Complete bool // the bucket is counted
}

// usageQuery reads a group's meters. It leaves out released records, because their new group counts them.
var usageQuery = index.NewQuery("s3.usage", func(v *fsm.View, q usageRequest) (out usageResponse, _ error) {
	out.Used.Bucket, out.Complete = fsm.MeteredBytes(v, q.Bucket)
	out.Used.Account = fsm.UsedOf(v, q.Owner, fsm.QuotaS3Bytes)
	for name, bytes := range fsm.ReleasedBytes(v) {
		if name == q.Bucket {
			out.Used.Bucket -= bytes
		}
		if gate, _ := fsm.Gates.Get(v, name); gate.Owner == q.Owner {
			out.Used.Account -= bytes
		}
	}
	return out, nil
})

// usageIn adds up the usage in some groups.
func (s *Service) usageIn(ctx context.Context, groups []index.Group, q usageRequest) (total usage, _ error) {
	found := make([]usageResponse, len(groups))
	all, ctx := supervise.WithContext(ctx)
	all.SetLimit(parallelCalls)
	for i, g := range groups {
		all.Go(func() (err error) {
			for { // a new bucket has no meter yet
				if found[i], err = usageQuery.Ask(ctx, g, q); err != nil || found[i].Complete {
					return err
				}
				if err := g.Propose(ctx, &fsm.MeterBucket{Bucket: q.Bucket}); err != nil {
					return err
				}
			}
		})
	}
	err := all.Wait()
	for _, x := range found {
		total = total.plus(x.Used)
	}
	return total, err
}

// parallelCalls limits the calls to index groups that one task makes at once.
const parallelCalls = 32

func (u usage) plus(more usage) usage { return usage{u.Bucket + more.Bucket, u.Account + more.Account} }

// check refuses more bytes as fsm.ByteLimits does.
func (u usage) check(quota fsm.ByteLimits, more int64) error {
	switch {
	case quota.Bucket != fsm.NoLimit && u.Bucket+more > quota.Bucket:
		return fsm.OverLimit(fsm.QuotaBucketBytes, quota.Bucket)
	case quota.Account != fsm.NoLimit && u.Account+more > quota.Account:
		return fsm.OverLimit(fsm.QuotaS3Bytes, quota.Account)
	}
	return nil
}

const (
	// estimateLifetime is how long an estimate admits writes. It bounds the excess over a quota.
	estimateLifetime = 10 * time.Second
	// refusalLifetime is how long an estimate refuses writes, so that retries do not load every group.
	refusalLifetime = time.Second
)

// estimateKey has the quota, because that decides which groups and buckets are counted.
type estimateKey struct {
	usageRequest
	quota fsm.ByteLimits
}

// estimate is a recent count of a bucket's usage, and this node's writes since.
type estimate struct {
	estimateKey
	lastUse time.Time // guarded by estimates.mu

	mu      sync.Mutex // guards the fields below; held during a count, so that concurrent writes share it
	counted time.Time
	used    usage
	added   int64 // may include bytes that replaced others
}

// estimates has those of the buckets that were written recently.
type estimates struct {
	mu    sync.Mutex // guards the fields below
	all   map[estimateKey]*estimate
	swept time.Time
}

func (c *estimates) get(key estimateKey, now time.Time) *estimate {
	c.mu.Lock()
	defer c.mu.Unlock()
	if now.Sub(c.swept).Abs() > estimateLifetime {
		maps.DeleteFunc(c.all, func(_ estimateKey, e *estimate) bool { return e.lastUse.Before(c.swept) })
		c.swept = now
	}
	if c.all[key] == nil {
		c.all[key] = &estimate{estimateKey: key}
	}
	c.all[key].lastUse = now
	return c.all[key]
}

// chargeEstimate refuses a write that would exceed a quota by this node's estimate. With enough space left, it calls
// no group.
func (s *Service) chargeEstimate(ctx context.Context, key estimateKey, groups []index.Group, w growth) error {
	e := s.estimates.get(key, s.cfg.Clock())
	if e.chargeIfRecent(s.cfg.Clock(), w) {
		return nil
	}
	var replaced int64
	if err := s.viewKey(ctx, w.id, func(v *fsm.View) error { replaced = w.replaced(v); return nil }); err != nil {
		return err
	}
	if w.size -= replaced; w.size <= 0 {
		return nil
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	now := s.cfg.Clock()
	if age := now.Sub(e.counted).Abs(); age < estimateLifetime {
		if err := e.chargeLocked(w); err == nil || age < refusalLifetime && e.added == 0 {
			return err
		}
	}
	used, err := s.totalUsage(ctx, groups, key.usageRequest)
	if err != nil {
		return err
	}
	e.counted, e.used, e.added = now, used, 0
	return e.chargeLocked(w)
}

func (e *estimate) chargeIfRecent(now time.Time, w growth) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return now.Sub(e.counted).Abs() < estimateLifetime && e.chargeLocked(w) == nil
}

func (e *estimate) chargeLocked(w growth) error {
	err := e.used.check(e.quota, e.added+w.size)
	if err == nil && w.stored {
		e.added += w.size
	}
	return err
}

// totalUsage reads the new groups of splits before their sources. So it may miss a moving record, but does not count
// one twice, which could refuse a write that fits.
func (s *Service) totalUsage(ctx context.Context, groups []index.Group, q usageRequest) (usage, error) {
	filled := func(g index.Group) bool { return !filling(g) }
	moved, err := s.usageIn(ctx, slices.DeleteFunc(slices.Clone(groups), filled), q)
	if err != nil {
		return moved, err
	}
	rest, err := s.usageIn(ctx, slices.DeleteFunc(slices.Clone(groups), filling), q)
	return moved.plus(rest), err
}

// MeteredBytes returns the bytes of those buckets of an account that are under a quota.
func (s *Service) MeteredBytes(ctx context.Context, account fsm.AccountID) (int64, error) {
	groups, err := s.cfg.Router.Groups(fsm.Span{})
	if err != nil {
		return 0, err
	}
	used, err := s.totalUsage(ctx, groups, usageRequest{Bucket: "+", Owner: account}) // no bucket has this name
	return used.Account, err
}

func filling(g index.Group) bool { return g.Source != "" }

type countResponse struct {
	Count    fsm.BucketCount
	Complete bool
}

// countQuery takes one step in counting a bucket's bytes, or reads its meter.
var countQuery = index.NewQuery("s3.count", func(v *fsm.View, count fsm.BucketCount) (countResponse, error) {
	bytes, complete := fsm.MeteredBytes(v, count.Bucket)
	if complete {
		count.Bytes = bytes - fsm.ReleasedBytes(v)[count.Bucket]
	} else {
		complete = count.Step(v)
	}
	return countResponse{count, complete}, nil
})

// BucketBytes returns what a bucket counts toward quotas. Without a meter it scans the bucket's index. The result is
// approximate while a split moves the bucket's keys.
func (s *Service) BucketBytes(ctx context.Context, bucket fsm.BucketName) (total int64, err error) {
	err = s.cfg.Router.EachInOrder(ctx, fsm.BucketSpan(bucket), func(ctx context.Context, g index.Group) error {
		found := countResponse{Count: fsm.BucketCount{Bucket: bucket}}
		for !found.Complete {
			err := s.inTime(ctx, func(ctx context.Context) (err error) {
				found, err = countQuery.Ask(ctx, g, found.Count)
				return err
			})
			if err != nil {
				return err
			}
		}
		total += found.Count.Bytes
		return nil
	})
	return total, err
}
