package usage

import (
	"context"
	"errors"
	"sync"
	"time"

	"hive/fsm"
)

const (
	// lifetime is how long a count admits writes. It bounds the excess over a quota.
	lifetime = 5 * time.Second
	// refusalLifetime is how long a count refuses writes, so that retries do not load the index groups.
	refusalLifetime = time.Second
)

// estimate has the recent counts of an account.
type estimate struct {
	mu            sync.Mutex // guards the fields below; held during a count, so that concurrent writes share it
	s3, elsewhere count
	added         int64 // by this node since elsewhere was counted
}

type count struct {
	bytes int64
	at    time.Time
}

// refresh counts again if the last count is older than age.
func (c *count) refresh(age time.Duration, again func() (int64, error)) error {
	if time.Since(c.at) < age {
		return nil
	}
	bytes, err := again()
	if err == nil {
		*c = count{bytes, time.Now()}
	}
	return err
}

func (l *Ledger) estimateOf(account fsm.AccountID) *estimate {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.accounts[account] == nil {
		l.accounts[account] = new(estimate)
	}
	return l.accounts[account]
}

func (l *Ledger) refreshLocked(ctx context.Context, account fsm.AccountID, e *estimate, age time.Duration) error {
	return e.elsewhere.refresh(age, func() (int64, error) {
		bytes, _, err := l.Count(ctx, account)
		if err == nil {
			e.added = 0
		}
		return bytes, err
	})
}

// BeyondS3 returns what S3 has to subtract from an account's quota.
func (l *Ledger) BeyondS3(ctx context.Context, account fsm.AccountID) (int64, error) {
	e := l.estimateOf(account)
	e.mu.Lock()
	defer e.mu.Unlock()
	age := lifetime
	if e.added > 0 {
		age = refusalLifetime
	}
	if err := l.refreshLocked(ctx, account, e, age); !errors.Is(err, fsm.ErrNewer) {
		return e.elsewhere.bytes, err
	}
	return 0, nil
}

// Charge implements service.Charge.
func (l *Ledger) Charge(ctx context.Context, account fsm.AccountID, bytes int64) error {
	limit := int64(fsm.NoLimit)
	err := l.cfg.Control.View(func(v *fsm.View) error {
		if set := fsm.QuotaOf(v, account, fsm.QuotaS3Bytes); set != fsm.NoLimit && fsm.LevelReached(v, level) {
			limit = set
		}
		return nil
	})
	if err != nil || limit == fsm.NoLimit {
		return err
	}
	buckets, err := l.cfg.Buckets()
	if err != nil {
		return err
	}
	e := l.estimateOf(account)
	e.mu.Lock()
	defer e.mu.Unlock()
	beforeRefusal := refusalLifetime
	if e.added > 0 { // consumers may have deleted all of that
		beforeRefusal = 0
	}
	for _, age := range []time.Duration{lifetime, beforeRefusal} {
		err := e.s3.refresh(age, func() (int64, error) { return buckets.MeteredBytes(ctx, account) })
		if err := errors.Join(err, l.refreshLocked(ctx, account, e, age)); err != nil {
			return err
		}
		if e.s3.bytes+e.elsewhere.bytes+e.added+bytes <= limit {
			e.added += bytes
			return nil
		}
	}
	return fsm.OverLimit(fsm.QuotaS3Bytes, limit)
}
